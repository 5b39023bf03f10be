// The card of a schedule and of its target: the delayed records that wait, their search, and their cancellation.

import { button, card, pill, topicLink } from "./parts.js";
import { bytes, duration, number, time, zone, zonedTime } from "../format.js";
import { get, post, segment } from "../api.js";
import { h, put } from "../dom.js";
import { moment, timeField } from "./inputs.js";
import { problem, say, words } from "./notice.js";
import { rememberAlso, remembered } from "../router.js";
import { openDialog } from "./dialog.js";
import { pagedList } from "./list.js";
import { preview } from "./message.js";
import { t } from "../i18n/texts.js";

const LATE_MS = 2_000; // a punctual delivery takes a moment too
const SEARCH_KEPT_MS = 60_000;
const SHOWN_BYTES = 300; // a longer key or value may be cut, so the dialog tells its size
const PREFIX = "delayed_";
const PADDED = { style: { padding: "12px" } };
const place = (row) => `${row.topic}-${row.partition}`;
const shown = (row, part) => (row.is_read ? preview(row[part]) : h("span.muted", {}, t("schedule.unread")));

/** `load` opens the list, which then refreshes itself. It never fails: the card needs more brokers than the rest of the page. */
export function scheduledRecords(name, signal, onCancel) {
  const element = h("div");
  const about = h("div.stack", PADDED);
  const range = dueRange(() => list?.restart());
  const misses = new Map();
  let list = null;
  let isOpening = false;

  /** A search reads many records. The stretches without a match are not read again at every refresh. */
  async function ask(query) {
    const asked = { ...query, ...range.query() };
    const key = JSON.stringify(asked);
    for (const [each, { at }] of misses) if (performance.now() - at > SEARCH_KEPT_MS) misses.delete(each);
    if (misses.has(key)) return misses.get(key).answer;
    const answer = await get(`/topics/${segment(name)}/scheduled`, asked, signal);
    if (answer.next !== null && answer.complete && answer.records.length === 0) misses.set(key, { answer, at: performance.now() });
    put(about, h("div.small.muted", {}, summary(name, answer.schedules)), answer.schedules.flatMap((each) => problemsOf(each, query.search)).map((each) => problem(each)));
    return answer;
  }

  async function load() {
    if (list !== null || isOpening) return;
    isOpening = true;
    try {
      list = await pagedList(signal, {
        title: t("schedule.records"), rows: "records", search: t("schedule.search"), prefix: PREFIX, load: ask, fresh: { touches: () => false },
        table: { key: (row) => `${place(row)}-${row.offset}`, short: true, empty: t("schedule.none"), columns: columns(cancelled) },
        onAnswer: (answer) => answer.next === null && answer.complete && range.isSet() && list && put(list.table.nothing, t("schedule.none.due")),
      });
      list.table.element.before(about, range.element);
      put(element, list.element);
    } catch (error) {
      if (!signal.aborted) put(element, card(t("schedule.records"), [problem(error), button(t("again"), startOver, { kind: "small" })]));
    }
    isOpening = false;
  }

  function cancelled() {
    list.refresh();
    onCancel();
  }

  function startOver() {
    rememberAlso({ [`${PREFIX}after`]: null, [`${PREFIX}search`]: null });
    load();
  }

  return { element, load };
}

function columns(again) {
  return [
    { name: "due", title: t("schedule.due", { zone: zone() }), width: "minmax(110px, 1.9fr)", show: (row) => (row.refusal === null ? time(row.due_ms) : h("span", { title: row.refusal }, pill(t("schedule.refused"), "bad"), " ", time(row.due_ms))) },
    { name: "partition", title: t("partition"), width: "minmax(80px, 1.1fr)", show: place },
    { name: "offset", title: t("offset"), right: true, width: "minmax(60px, 100px)", show: (row) => number(row.offset) },
    { name: "key", title: t("key"), mono: true, width: "minmax(70px, 0.8fr)", cut: true, show: (row) => shown(row, "key") },
    { name: "value", title: t("value"), mono: true, width: "minmax(100px, 1.8fr)", cut: true, show: (row) => shown(row, "value") },
    { name: "cancel", title: "", right: true, width: "120px", show: (row) => button(t("schedule.cancel"), () => cancel(row, again), { kind: "small", "aria-label": t("schedule.cancel.of", { offset: number(row.offset), partition: place(row) }) }) },
  ];
}

/** The two fields that limit the due time. While one has no valid time, it says so, and the list keeps its last range. */
function dueRange(onChange) {
  const wrong = h("div.maybe");
  const fields = ["from", "before"].map((end) => {
    const made = timeField(t(`schedule.due.${end}`), NaN, { hint: null, placeholder: zonedTime(Date.now()).replace(/:\d\d\.\d+/, ""), onchange: () => {
      if (!read()) return;
      rememberAlso({ [`${PREFIX}from`]: inAddress(times[0]), [`${PREFIX}before`]: inAddress(times[1]) });
      onChange();
    } });
    const given = remembered()[PREFIX + end] ?? "";
    made.input.value = /^\d{13}$/.test(given) ? zonedTime(Number(given)) : given;
    return made;
  });
  const inAddress = (ms) => (ms === null ? null : zonedTime(ms));
  let times = [null, null];

  function read() {
    try {
      times = fields.map((each) => (each.input.value.trim() === "" ? null : moment(each)));
      put(wrong);
    } catch (error) {
      put(wrong, problem(error));
    }
    return !wrong.hasChildNodes();
  }

  read();
  return {
    element: h("div.stack", { style: { padding: "0 12px 12px" } }, h("div.fields", {}, fields), wrong),
    query: () => ({ due_from_ms: times[0], due_before_ms: times[1] }),
    isSet: () => times.some((each) => each !== null),
  };
}

/** The number of waiting records, or its lower bound while a leader is silent. */
function countOf(schedules) {
  const count = schedules.reduce((total, each) => total + each.waiting, 0);
  if (!schedules.some((each) => each.unanswered.length)) return number(count);
  return count ? t("schedule.at_least", { count: number(count) }) : t("schedule.unknown");
}

/** The count, and a link to the other side: from a schedule to its target, and from a target to its schedules. */
function summary(name, schedules) {
  const others = schedules.map((each) => (each.topic === name ? ["schedule.target", each.target] : ["schedule.source", each.topic]));
  return [
    t("schedule.waiting", { records: countOf(schedules) }),
    ...others.filter(([, topic]) => topic !== null).flatMap(([text, topic]) => [" · ", t(text), " ", topicLink(topic)]),
  ];
}

function problemsOf({ topic, late_ms, obstacle, unanswered, is_readable }, search) {
  return [
    late_ms < LATE_MS ? null : t("schedule.late", { topic, time: duration(late_ms) }),
    obstacle === null ? null : t("schedule.obstacle", { topic, why: obstacle }),
    unanswered.length ? t("schedule.unanswered", { topic, partitions: unanswered.slice(0, 10).join(", ") + (unanswered.length > 10 ? ", …" : "") }) : null,
    search && !is_readable ? t("schedule.unsearched", { topic }) : null,
  ].filter(Boolean);
}

/** The schedule's id goes with the request, because a schedule that is created again has other records at the same offsets. */
function cancel(row, onDone) {
  const names = { offset: number(row.offset), partition: place(row), time: time(row.due_ms), zone: zone() };
  const part = (key) => h("div.field", {}, h("span.label", {}, t(key)), h("div.mono", { style: { "overflow-wrap": "anywhere" } }, shown(row, key), row[key]?.size > SHOWN_BYTES ? h("span.muted", {}, ` (${bytes(row[key].size)})`) : null));
  openDialog({
    title: t("schedule.cancel.of", names),
    body: [h("p", {}, t("schedule.cancel.text", names)), part("key"), part("value")],
    onClose: onDone,
    actions: [{ label: t("schedule.cancel.run"), kind: "danger primary", run: async () => {
      await post(`/topics/${segment(row.topic)}/partitions/${row.partition}/scheduled/${row.offset}/cancel`, { topic_id: row.topic_id });
      say(t("schedule.cancelled", names));
    } }],
  });
}

/** For the dialog that deletes a topic: the deliveries that are lost with it. The element fills itself, and stays empty if there are none. */
export function lostDeliveries(name, isExpected = false) {
  const element = h("div.stack.maybe", { role: "status" }, isExpected ? h("p.muted", {}, t("schedule.lost.counting")) : null);
  const line = (schedule) => h("p.warn", {}, t(schedule.topic === name ? "schedule.lost.own" : "schedule.lost.target", { count: countOf([schedule]), topic: schedule.topic }));
  get(`/topics/${segment(name)}/scheduled`, { limit: 1 }).then(
    ({ schedules }) => put(element, schedules.filter((each) => each.waiting || each.unanswered.length).map(line)),
    (error) => put(element, h("p.warn", {}, t("schedule.lost.unknown", { why: words(error).text }))),
  );
  return element;
}
