// The links through which this cluster follows other clusters.

import { WATCH_MS, statePill, verdict } from "../components/link_state.js";
import { card, head, linkPath } from "../components/parts.js";
import { get, segment } from "../api.js";
import { h, put } from "../dom.js";
import { Table } from "../components/table.js";
import { go } from "../router.js";
import { keepFresh } from "../fresh.js";
import { number } from "../format.js";
import { t } from "../i18n/texts.js";

export async function open({ root, signal, title }) {
  title(t("nav.links"));
  const table = new Table({ label: t("nav.links"), key: (row) => row.name, columns: columns(), sorted: { name: "name", down: false }, onOpen: (row) => go(`/links/${segment(row.name)}`), empty: t("links.none") });
  const line = await keepFresh(signal, async () => {
    const { links } = await get("/links", {}, signal);
    table.setRows(links.map((link) => ({ name: link.name, state: link.state, source: link.source, topics: link.topic_count, lag: link.state === "promoted" ? null : link.lag, ...verdict(link) })));
  }, { every_ms: WATCH_MS });
  put(root, head(t("nav.links")), line, card(t("nav.links"), table.element, { inside: false, note: t("links.text") }));
}

function columns() {
  return [
    { name: "name", title: t("links.link"), width: "minmax(90px, 1fr)", show: (row) => h("a", { href: linkPath(row.name) }, row.name), sort: (row) => row.name },
    { name: "state", title: t("state"), width: "90px", show: (row) => statePill(row.state), sort: (row) => row.state },
    { name: "source", title: t("links.source"), mono: true, width: "minmax(120px, 1fr)", show: (row) => row.source, sort: (row) => row.source },
    { name: "topics", title: t("nav.topics"), right: true, width: "70px", show: (row) => number(row.topics), sort: (row) => row.topics },
    { name: "lag", title: t("lag"), right: true, width: "minmax(60px, 110px)", show: (row) => number(row.lag), sort: (row) => row.lag },
    { name: "health", title: t("links.health"), width: "minmax(160px, 2fr)", show: (row) => h("span", { class: row.kind || "muted" }, row.text) },
  ];
}
