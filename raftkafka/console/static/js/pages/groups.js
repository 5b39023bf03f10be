// All groups with their current lag and its history since the console was opened.

import { card, groupPath, head, incomplete, pill, searchField } from "../components/parts.js";
import { on, past } from "../events.js";
import { h, put } from "../dom.js";
import { Table } from "../components/table.js";
import { get, segment } from "../api.js";
import { go } from "../router.js";
import { keepFresh } from "../fresh.js";
import { number } from "../format.js";
import { t } from "../i18n/texts.js";

export const groupState = (state) => pill(state, { Stable: "good", Empty: "", Dead: "bad" }[state] ?? "warn");

export async function open({ root, signal, title }) {
  title(t("nav.groups"));
  let all = [];
  let complete = true;
  let wanted = "";
  const table = new Table({ label: t("nav.groups"), key: (row) => row.id, columns: columns(), sorted: { name: "lag", down: true }, empty: t("groups.none"), onOpen: (row) => go(`/groups/${segment(row.id)}`) });
  const note = h("span");
  const draw = () => {
    const now = past("lag").at(-1)?.groups ?? {};
    table.setRows(all.filter(({ id }) => id.toLowerCase().includes(wanted)).map((group) => ({ ...group, total_lag: now[group.id] ?? group.total_lag })));
    put(note, t("groups.count", { count: all.length }), incomplete(complete));
  };
  const line = await keepFresh(signal, async () => {
    ({ groups: all, complete } = await get("/groups", {}, signal));
    draw();
  });
  on("lag", draw, signal);
  put(root, head(t("nav.groups")), line, card(t("nav.groups"), table.element, { inside: false, note, actions: [searchField(t("groups.search"), (text) => {
    wanted = text.trim().toLowerCase();
    draw();
  })] }));
}

function columns() {
  return [
    { name: "id", title: t("group"), width: "minmax(120px, 2.4fr)", show: (row) => h("a", { href: groupPath(row.id) }, row.id), sort: (row) => row.id },
    { name: "state", title: t("state"), width: "minmax(84px, 140px)", show: (row) => groupState(row.state), sort: (row) => row.state },
    { name: "type", title: t("group.type"), width: "100px", show: (row) => row.type, sort: (row) => row.type },
    { name: "protocol", title: t("protocol"), width: "100px", show: (row) => row.protocol_type || "–", sort: (row) => row.protocol_type ?? "" },
    { name: "coordinator", title: t("coordinator"), right: true, width: "96px", show: (row) => String(row.coordinator ?? "–"), sort: (row) => row.coordinator },
    { name: "members", title: t("members"), right: true, width: "80px", show: (row) => number(row.members), sort: (row) => row.members },
    { name: "lag", title: t("lag"), right: true, width: "96px", show: (row) => number(row.total_lag), sort: (row) => row.total_lag ?? -1 },
  ];
}
