// The dialog that deletes a group. It names what stays behind.

import { del, get, segment } from "../api.js";
import { h, put } from "../dom.js";
import { confirmByName } from "./dialog.js";
import { go } from "../router.js";
import { say } from "./notice.js";
import { t } from "../i18n/texts.js";

export function deleteGroup({ id, type, progress_of }) {
  const base = `/groups/${segment(id)}`;
  const leftovers = h("div.stack", { role: "status" }, h("p.muted", {}, t("group.leftovers.looking")));
  confirmByName({
    title: t("group.delete"),
    text: t(type === "share" ? "share.delete.text" : "group.delete.text"),
    more: [progress_of === null ? null : h("p.warn", {}, t("group.progress", { owner: progress_of })), leftovers],
    name: id,
    label: t("type_name"),
    action: t("delete"),
    run: async () => {
      await del(base, { confirm: id });
      say(t("group.deleted", { name: id }));
      go("/groups");
    },
  });
  get(`${base}/leftovers`).catch(() => ({ configs: null, acls: null })).then((found) => put(leftovers, ["configs", "acls"].map((kind) => named(kind, found[kind]))));
}

function named(kind, texts) {
  if (texts === null) return h("p.muted", {}, t(`group.leftovers.${kind}.unknown`));
  return texts.length ? [h("p", {}, t(`group.leftovers.${kind}`)), h("pre.payload", {}, texts.join("\n"))] : null;
}
