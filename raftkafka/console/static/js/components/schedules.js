// The card of a schedule and of its target: how many delayed records wait, the next ones, and their cancellation.

import { button, card, pill, topicLink } from "./parts.js";
import { duration, number, time } from "../format.js";
import { get, post, segment } from "../api.js";
import { h, put } from "../dom.js";
import { problem, say } from "./notice.js";
import { Table } from "./table.js";
import { openDialog } from "./dialog.js";
import { preview } from "./message.js";
import { t } from "../i18n/texts.js";

const LATE_MS = 2_000; // a punctual delivery takes a moment too
const PADDED = { style: { padding: "12px" } };
const place = (row) => `${row.topic}-${row.partition}`;

/** `load` never fails: the card needs more brokers than the rest of the page, so it shows its own failure. */
export function scheduledRecords(name, signal) {
  const shown = (row, part) => (row.is_read ? preview(row[part]) : h("span.muted", {}, t("schedule.unread")));
  const table = new Table({ label: t("schedule.records"), key: (row) => `${place(row)}-${row.offset}`, short: true, empty: t("schedule.none"), columns: [
    { name: "due", title: t("schedule.due"), width: "minmax(110px, 1.9fr)", show: (row) => (row.refusal === null ? time(row.due_ms) : h("span", { title: row.refusal }, pill(t("schedule.refused"), "bad"), " ", time(row.due_ms))), sort: (row) => row.due_ms },
    { name: "partition", title: t("partition"), width: "minmax(80px, 1.1fr)", show: place, sort: place },
    { name: "offset", title: t("offset"), right: true, width: "minmax(60px, 100px)", show: (row) => number(row.offset), sort: (row) => row.offset },
    { name: "key", title: t("key"), mono: true, width: "minmax(70px, 0.8fr)", cut: true, show: (row) => shown(row, "key") },
    { name: "value", title: t("value"), mono: true, width: "minmax(100px, 1.8fr)", cut: true, show: (row) => shown(row, "value") },
    { name: "cancel", title: "", right: true, width: "120px", show: (row) => button(t("schedule.cancel"), () => cancel(row, load), { kind: "small", "aria-label": t("schedule.cancel.of", { offset: number(row.offset), partition: place(row) }) }) },
  ] });
  const note = h("span");
  const problems = h("div");
  const showProblems = (lines) => put(problems, lines.length ? h("div.stack", PADDED, lines.slice(0, 5).map((each) => problem(each))) : null);
  let latest = 0;

  async function load() {
    const own = ++latest;
    try {
      const { schedules, next } = await get(`/topics/${segment(name)}/schedules`, {}, signal);
      if (own !== latest) return;
      table.setRows(next);
      put(note, summary(name, schedules));
      showProblems(schedules.flatMap(problemsOf));
    } catch (error) {
      if (signal.aborted || own !== latest) return;
      table.setRows([]);
      put(note);
      showProblems([error]);
    }
  }

  return { element: card(t("schedule.records"), h("div", {}, problems, table.element), { inside: false, note }), load };
}

/** The count, and a link to the other side: from a schedule to its target, and from a target to its schedules. */
function summary(name, schedules) {
  const others = schedules.map((each) => (each.topic === name ? ["schedule.target", each.target] : ["schedule.source", each.topic]));
  return [
    t("schedule.waiting", { records: number(schedules.reduce((sum, each) => sum + each.waiting, 0)) }),
    ...others.filter(([, topic]) => topic !== null).flatMap(([text, topic]) => [" · ", t(text), " ", topicLink(topic)]),
  ];
}

function problemsOf({ topic, late_ms, obstacle, unanswered }) {
  return [
    late_ms < LATE_MS ? null : t("schedule.late", { topic, time: duration(late_ms) }),
    obstacle === null ? null : t("schedule.obstacle", { topic, why: obstacle }),
    unanswered.length ? t("schedule.unanswered", { topic, partitions: unanswered.slice(0, 10).join(", ") + (unanswered.length > 10 ? ", …" : "") }) : null,
  ].filter(Boolean);
}

function cancel(row, onDone) {
  const names = { offset: number(row.offset), partition: place(row), time: time(row.due_ms) };
  openDialog({
    title: t("schedule.cancel.of", names),
    body: h("p", {}, t("schedule.cancel.text", names)),
    onClose: onDone,
    actions: [{ label: t("schedule.cancel.run"), kind: "danger primary", run: async () => {
      await post(`/topics/${segment(row.topic)}/partitions/${row.partition}/scheduled/${row.offset}/cancel`, {});
      say(t("schedule.cancelled", names));
    } }],
  });
}
