// The cards that only a share group has: unfinished records, and dead letters with their redrive.

import { button, card, pill, topicLink } from "./parts.js";
import { get, post } from "../api.js";
import { h, put } from "../dom.js";
import { number, time } from "../format.js";
import { problem, say } from "./notice.js";
import { Table } from "./table.js";
import { keepFresh } from "../fresh.js";
import { openDialog } from "./dialog.js";
import { preview } from "./message.js";
import { t } from "../i18n/texts.js";

const KINDS = { acquired: "good", backoff: "warn", archiving: "bad" };
const SKIPPED_SHOWN = 1_000;
const PADDED = { style: { padding: "12px" } };
const place = (topic, partition) => (topic === null ? "–" : `${topic}-${partition}`);

export async function unfinishedRecords(base, signal) {
  const table = new Table({ label: t("share.records"), key: (row) => `${row.topic}-${row.partition}-${row.first_offset}`, short: true, empty: t("share.records.none"), columns: [
    { name: "partition", title: t("partition"), width: "minmax(80px, 1.2fr)", show: (row) => place(row.topic, row.partition), sort: (row) => place(row.topic, row.partition) },
    { name: "offsets", title: t("offsets"), width: "minmax(70px, 1.2fr)", show: (row) => [...new Set([row.first_offset, row.last_offset])].map((each) => number(each)).join(" – "), sort: (row) => row.first_offset },
    { name: "state", title: t("state"), width: "minmax(100px, 1.2fr)", show: (row) => pill(t(`share.state.${row.state}`), KINDS[row.state]), sort: (row) => row.state },
    { name: "deliveries", title: t("share.deliveries"), right: true, width: "96px", show: (row) => number(row.delivery_count), sort: (row) => row.delivery_count },
    { name: "member", title: t("member"), width: "minmax(100px, 1.4fr)", mono: true, show: (row) => row.member_id ?? "–", sort: (row) => row.member_id ?? "" },
    { name: "due", title: t("share.due"), right: true, width: "96px", show: (row) => (row.due_in_ms === null ? "–" : t("share.seconds", { seconds: Math.ceil(row.due_in_ms / 1000) })), sort: (row) => row.due_in_ms ?? 0 },
  ] });
  const note = h("span");
  const blocked = h("div");
  const line = await fresh(signal, async () => {
    const found = await get(`${base}/records`, {}, signal);
    table.setRows(found.records);
    const waited = Math.floor(found.accounts.reduce((most, each) => Math.max(most, each.waiting_ms ?? 0), 0) / 1000);
    put(note, [
      found.truncated ? t("share.first", { count: found.records.length }) : null,
      waited ? t("share.oldest", { seconds: number(waited) }) : null,
    ].filter(Boolean).join(", "));
    const lines = [lost(found.accounts, "given_up"), lost(found.accounts, "expired"), ...found.blocked.flatMap(({ topic, partition, is_full, obstacle }) => [
      is_full ? t("share.full", { partition: place(topic, partition) }) : null,
      obstacle === null ? null : t("share.obstacle", { partition: place(topic, partition), why: obstacle }),
    ])].filter(Boolean);
    put(blocked, lines.length ? h("div.stack", PADDED, lines.slice(0, 5).map(problem)) : null);
  });
  return card(t("share.records"), h("div", {}, line, blocked, table.element), { inside: false, note });
}

function lost(accounts, outcome) {
  const hit = accounts.filter((each) => each[outcome]);
  if (!hit.length) return null;
  const last = hit.reduce((latest, each) => Math.max(latest, each.last_loss_ms), 0);
  return t(`share.lost.${outcome}`, { records: number(hit.reduce((sum, each) => sum + each[outcome], 0)), time: time(last) });
}

/** The worker's error, if the letter has it. The tooltip has the whole text, and the broker's cause. */
function reason({ cause, error_type, error_text }) {
  if (!error_type) return cause;
  const error = error_text ? `${error_type}: ${error_text}` : error_type;
  return h("span", { title: `${error}\n${cause}` }, error);
}

export async function deadLetters(id, base, signal) {
  const table = new Table({ label: t("share.letters"), key: (row) => `${row.partition}-${row.offset}`, short: true, empty: t("share.letters.none"), columns: [
    { name: "time", title: t("time"), width: "minmax(90px, 1fr)", show: (row) => time(row.timestamp_ms), sort: (row) => row.timestamp_ms },
    { name: "source", title: t("partition"), width: "minmax(80px, 1fr)", show: (row) => place(row.source_topic, row.source_partition) },
    { name: "offset", title: t("offset"), right: true, width: "minmax(60px, 100px)", show: (row) => number(row.source_offset), sort: (row) => row.source_offset ?? -1 },
    { name: "deliveries", title: t("share.deliveries"), right: true, width: "96px", show: (row) => number(row.delivery_count) },
    { name: "cause", title: t("group.cause"), width: "minmax(100px, 2.4fr)", cut: true, show: reason },
    { name: "value", title: t("value"), mono: true, width: "minmax(100px, 1.8fr)", cut: true, show: (row) => preview(row.value) },
  ] });
  const note = h("span");
  const action = button(t("redrive"), () => redrive(id, base, () => line.refresh()), { hidden: true });
  const line = await fresh(signal, async () => {
    const { topic, letters } = await get(`${base}/dead-letters`, {}, signal);
    table.setRows(letters);
    put(note, topic === null ? t("share.letters.no_topic") : topicLink(topic));
    action.hidden = topic === null;
  });
  return card(t("share.letters"), h("div", {}, line, table.element), { inside: false, note, actions: [action] });
}

/** As `keepFresh`, but a failure stays within the card: these need more rights and brokers than the rest of the page. */
async function fresh(signal, load) {
  const box = h("div");
  const line = await keepFresh(signal, () => load().then(() => put(box), (error) => {
    if (!signal.aborted) put(box, h("div", PADDED, problem(error)));
  }));
  box.refresh = line.refresh;
  return box;
}

/** Asks for a confirmation with the result of a dry run. Closing the dialog stops the run after the current request. */
function redrive(id, base, onDone) {
  const total = (found) => found.sent.reduce((sum, each) => sum + each.records, 0);
  const status = h("p", { role: "status" });
  const skipped = new Table({ label: t("redrive.skipped"), key: (row) => `${row.partition}-${row.offset}`, short: true, columns: [
    { name: "partition", title: t("partition"), right: true, width: "68px", show: (row) => number(row.partition) },
    { name: "offset", title: t("offset"), right: true, width: "90px", show: (row) => number(row.offset) },
    { name: "reason", title: t("group.cause"), width: "minmax(120px, 1fr)", show: (row) => row.reason },
  ] });
  const skippedBox = h("div.stack", { hidden: true }, h("h3", {}, t("redrive.skipped")), h("div.card", {}, skipped.element));
  const showSkipped = (rows) => {
    skipped.setRows(rows.slice(0, SKIPPED_SHOWN));
    skippedBox.hidden = !rows.length;
  };
  const passed = [];
  let sent = 0;
  let until = null;
  const { dialog } = openDialog({
    title: t("redrive.title", { group: id }),
    wide: true,
    body: [h("p.muted", {}, t("redrive.text")), status, skippedBox],
    closingStops: true,
    onClose: onDone,
    actions: [{ label: t("redrive.run"), kind: "primary", run: async () => {
      for (let found = null; dialog.open && !found?.end_reached;) {
        found = await post(`${base}/redrive`, { until });
        sent += total(found);
        passed.push(...found.skipped);
        put(status, t("redrive.done", { count: sent }));
        showSkipped(passed);
      }
      say(t("redrive.done", { count: sent }));
      run.hidden = true;
      return !passed.length; // the list of skipped letters stays until the user closes it
    } }],
  });
  const run = dialog.querySelector("footer .primary");
  run.disabled = true;
  post(`${base}/redrive`, { dry_run: true }).then((found) => {
    until = found.ends;
    put(status, t(found.end_reached ? "redrive.preview" : "redrive.preview.more", { count: total(found) }),
      found.sent.length ? ` (${found.sent.slice(0, 10).map((each) => place(each.topic, each.partition)).join(", ")}${found.sent.length > 10 ? ", …" : ""})` : null);
    showSkipped(found.skipped);
    run.disabled = false;
  }, (error) => put(status, problem(error)));
}
