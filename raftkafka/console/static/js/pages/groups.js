// The list of all groups, and of those that read one topic.

import { get, segment } from "../api.js";
import { groupPath, head, pill } from "../components/parts.js";
import { h, put } from "../dom.js";
import { go } from "../router.js";
import { number } from "../format.js";
import { onceLoaded } from "../components/once_loaded.js";
import { pagedList } from "../components/list.js";
import { t } from "../i18n/texts.js";

export const groupState = (state) => pill(state, { Stable: "good", Empty: "", Dead: "bad" }[state] ?? "warn");

export async function open({ root, signal, title }) {
  title(t("nav.groups"));
  const list = await groupList(signal, null, { title: t("nav.groups") }, { columns: columns(), empty: t("groups.none") });
  put(root, head(t("nav.groups")), list.element);
}

/** The groups with an offset or a member in this topic, with their members and lag there. The element fills itself. */
export function topicReaders(name, signal) {
  const table = { columns: columns().filter((each) => ["id", "members", "lag"].includes(each.name)), empty: t("topic.groups.none") };
  const box = h("div", {}, h("div.loading", {}, t("loading")));
  const make = async () => (await groupList(signal, name, { title: t("topic.groups"), bare: true, prefix: "groups_", fresh: { every_ms: 10_000 } }, table)).element;
  onceLoaded(null, signal, make).then((element) => put(box, element));
  return box;
}

function groupList(signal, topic, options, table) {
  return pagedList(signal, {
    ...options,
    load: (query) => get("/groups", { ...query, topic }, signal),
    rows: "groups",
    search: t("groups.search"),
    table: { ...table, key: (row) => row.id, sorted: { name: "id", down: false }, onOpen: (row) => go(`/groups/${segment(row.id)}`) },
  });
}

function columns() {
  return [
    { name: "id", title: t("group"), width: "minmax(120px, 2.4fr)", show: (row) => h("a", { href: groupPath(row.id) }, row.id) },
    { name: "state", title: t("state"), width: "minmax(84px, 140px)", show: (row) => groupState(row.state) },
    { name: "type", title: t("group.type"), width: "100px", show: (row) => row.type },
    { name: "protocol", title: t("protocol"), width: "100px", show: (row) => row.protocol_type || "–" },
    { name: "coordinator", title: t("coordinator"), right: true, width: "96px", show: (row) => String(row.coordinator ?? "–") },
    { name: "members", title: t("members"), right: true, width: "80px", show: (row) => number(row.members) },
    { name: "lag", title: t("lag"), right: true, width: "96px", show: (row) => number(row.total_lag) },
  ].map((each) => ({ ...each, sort: true }));
}
