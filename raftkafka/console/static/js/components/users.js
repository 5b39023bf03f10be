// The dialogs that set a password and delete a user. Both name the ACLs and quotas, which belong to the name and not to the password.

import { check, field, filled, rich } from "./parts.js";
import { confirmByName, openDialog } from "./dialog.js";
import { del, get, post, segment } from "../api.js";
import { distinct, typable } from "./names.js";
import { h, put } from "../dom.js";
import { say, sayProblem } from "./notice.js";
import { number } from "../format.js";
import { t } from "../i18n/texts.js";

const REST_MS = 300;

const details = (name) => get(`/users/${segment(name)}`);
const hasAccess = ({ rights, quotas }) => rights.length > 0 || quotas?.length > 0;
const counts = ({ rights, quotas }) => ({ rights: number(rights.length), quotas: number(quotas?.length) });

export function setPassword(again) {
  const note = h("div", { role: "status" });
  let resting = 0;
  const name = field(t("name"), { required: true, autocomplete: "off", oninput: () => {
    put(note);
    clearTimeout(resting);
    resting = setTimeout(tell, REST_MS);
  } });
  const password = field(t("rights.password"), { type: "password", required: true, autocomplete: "new-password" });

  /** A user who may not list users can still set passwords, so the note is optional. */
  const known = (wanted) => details(wanted).catch(() => null);

  async function tell() {
    const wanted = name.input.value.trim();
    const user = wanted && (await known(wanted));
    if (!user || name.input.value.trim() !== wanted) return;
    if (user.mechanisms.length > 0) put(note, h("p", {}, t("rights.user.exists")));
    else if (hasAccess(user)) put(note, h("p.warn", {}, t("rights.user.inherits")), accessList(user));
  }

  openDialog({ title: t("rights.user.set"), body: [name, password, note], onClose: () => clearTimeout(resting), actions: [{ label: t("save"), kind: "primary", run: async () => {
    const wanted = filled(name);
    const before = await known(wanted);
    await post("/users", { name: wanted, password: password.input.value });
    const inherits = before !== null && before.mechanisms.length === 0 && hasAccess(before);
    say(`${t("rights.user.done", { name: wanted })}${inherits ? ` ${t("rights.user.inherited", counts(before))}` : ""}`, { stays: inherits });
    again();
  } }] });
}

export async function deleteUser(name, again) {
  const user = await details(name).catch(sayProblem);
  if (!user || document.querySelector("dialog[open]")) return; // a double click asks twice
  const also = user.rights.length > 0 ? check(t("rights.user.delete.rights")) : null;
  const more = [
    hasAccess(user) ? [h("p.warn", {}, t("rights.user.left")), accessList(user), also] : null,
    user.quotas === null ? h("p.muted", {}, t("rights.user.quotas.unknown")) : null,
    user.quotas?.length > 0 ? h("p.muted", {}, rich(t("rights.user.quotas.remove"))) : null,
  ];
  confirmByName({
    title: t("rights.user.delete"), text: t("rights.user.delete.text"), more, name: typable(name), label: t("rights.user.delete.type"), action: t("delete"),
    run: () => del(`/users/${segment(name)}`, also?.input.checked ? { rights: user.rights } : {}).finally(again),
  });
}

function accessList({ rights, quotas }) {
  const lines = [
    ...rights.map((each) => `ACL ${each.permission} ${each.operation} ${each.resource_type} ${distinct(each.resource_name)}${each.pattern_type === "PREFIXED" ? "…" : ""}${each.host === "*" ? "" : ` (${each.host})`}`),
    ...(quotas ?? []).map(({ entity, limits }) => [
      t("rights.quota"),
      ...entity.filter(({ type }) => type !== "user").map(({ type, name }) => `${type} ${name ?? t("source.default")}`),
      ...Object.entries(limits).map(([key, value]) => `${key}=${value}`),
    ].join(" ")),
  ];
  return h("pre.payload", { tabindex: "0" }, lines.join("\n"));
}
