// Login by password or token. The browser stores only the cookie that the node sets.

import { field } from "../components/parts.js";
import { ask, session } from "../api.js";
import { h, put } from "../dom.js";
import { problem } from "../components/notice.js";
import { t } from "../i18n/texts.js";

export async function open({ root, query, title }) {
  title(t("login.title"));
  const byToken = !session.has_users;
  const user = byToken ? null : field(t("login.user"), { required: true, autocomplete: "username" });
  const secret = field(t(byToken ? "login.token" : "login.password"), { type: "password", required: true, autocomplete: "current-password" });
  const line = h("div");
  put(root, h("section.card.login", {}, h("header", {}, h("h2", {}, t("login.title"))), h("form.inside.stack", {
    onsubmit: async (event) => {
      event.preventDefault();
      put(line);
      try {
        await ask("/login", byToken ? { token: secret.input.value } : { user: user.input.value, password: secret.input.value });
        location.hash = `#${query.back?.startsWith("/") ? query.back : "/"}`;
        location.reload(); // a new session: everything starts again
      } catch (error) {
        put(line, problem(error));
        secret.input.select();
      }
    },
  }, byToken ? h("p.muted", {}, t("login.text")) : user, secret, line, h("button.button.primary", { type: "submit" }, t("login.action")))));
  setTimeout(() => (user ?? secret).input.focus());
}
