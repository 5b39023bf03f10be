// The card of a share group's unfinished records.

import { card, pill } from "./parts.js";
import { h, put } from "../dom.js";
import { number, zonedTime } from "../format.js";
import { Table } from "./table.js";
import { get } from "../api.js";
import { keepFresh } from "../fresh.js";
import { onceLoaded } from "./once_loaded.js";
import { problem } from "./notice.js";
import { t } from "../i18n/texts.js";

const KINDS = { acquired: "good", backoff: "warn", archiving: "bad" };
const PROBLEMS_OPEN = 5;

export const place = (topic, partition) => (topic === null ? "–" : `${topic}-${partition}`);

export const unfinishedRecords = (base, signal) => onceLoaded(t("share.records"), signal, () => recordsCard(base, signal));

async function recordsCard(base, signal) {
  const table = new Table({ label: t("share.records"), key: (row) => `${row.topic}-${row.partition}-${row.first_offset}`, short: true, empty: t("share.records.none"), columns: [
    { name: "partition", title: t("partition"), width: "minmax(80px, 1.2fr)", show: (row) => place(row.topic, row.partition), sort: (row) => place(row.topic, row.partition) },
    { name: "offsets", title: t("offsets"), width: "minmax(70px, 1.2fr)", show: (row) => [...new Set([row.first_offset, row.last_offset])].map((each) => number(each)).join(" – "), sort: (row) => row.first_offset },
    { name: "state", title: t("state"), width: "minmax(100px, 1.2fr)", show: (row) => pill(t(`share.state.${row.state}`), KINDS[row.state]), sort: (row) => row.state },
    { name: "deliveries", title: t("share.deliveries"), right: true, width: "96px", show: (row) => number(row.delivery_count), sort: (row) => row.delivery_count },
    { name: "member", title: t("member"), width: "minmax(100px, 1.4fr)", mono: true, show: (row) => row.member_id ?? "–", sort: (row) => row.member_id },
    { name: "due", title: t("share.due"), right: true, width: "96px", show: (row) => (row.due_in_ms === null ? "–" : t("share.seconds", { seconds: Math.ceil(row.due_in_ms / 1000) })), sort: (row) => row.due_in_ms },
  ] });
  const note = h("span");
  const first = h("div.stack");
  const further = h("details");
  const blocked = h("div.inside", {}, first, further);
  const line = await keepFresh(signal, async () => {
    const found = await get(`${base}/records`, {}, signal);
    put(table.nothing, t(found.complete ? "share.records.none" : "list.unknown"));
    table.setRows(found.records);
    const waited = Math.floor(found.accounts.reduce((most, each) => Math.max(most, each.waiting_ms ?? 0), 0) / 1000);
    put(note, [
      found.truncated ? t("share.first", { count: found.records.length }) : null,
      found.complete ? null : t("share.incomplete"),
      waited ? t("share.oldest", { seconds: number(waited) }) : null,
    ].filter(Boolean).join(", "));
    const lines = [lost(found.accounts, "given_up"), lost(found.accounts, "expired"), ...found.blocked.flatMap(({ topic, partition, is_full, obstacle }) => [
      is_full ? t("share.full", { partition: place(topic, partition) }) : null,
      obstacle === null ? null : t("share.obstacle", { partition: place(topic, partition), why: obstacle }),
    ])].filter(Boolean);
    put(first, lines.slice(0, PROBLEMS_OPEN).map(problem));
    put(further, h("summary", {}, t("share.more_problems", { count: lines.length - PROBLEMS_OPEN })), lines.slice(PROBLEMS_OPEN).map(problem));
    further.hidden = lines.length <= PROBLEMS_OPEN;
    blocked.hidden = !lines.length;
  });
  return card(t("share.records"), h("div", {}, line, blocked, table.element), { inside: false, note });
}

function lost(accounts, outcome) {
  const hit = accounts.filter((each) => each[outcome]);
  if (!hit.length) return null;
  const last = hit.reduce((latest, each) => Math.max(latest, each.last_loss_ms), 0);
  return t(`share.lost.${outcome}`, { records: number(hit.reduce((sum, each) => sum + each[outcome], 0)), time: zonedTime(last) });
}
