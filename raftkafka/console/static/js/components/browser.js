// The message browser: read by offset, time or key, search, page and follow live.

import { button } from "./parts.js";
import { number, time, zone } from "../format.js";
import { get, isDenied, parse, segment, url } from "../api.js";
import { h, put } from "../dom.js";
import { problem, sayProblem } from "./notice.js";
import { preview, showMessage, transactionPill } from "./message.js";
import { Table } from "./table.js";
import { exportMessages } from "./export.js";
import { formatName } from "./schema.js";
import { searchForm } from "./search.js";
import { t } from "../i18n/texts.js";

const LIMIT = 100;
const MOST_ROUNDS = 20; // then the button asks whether to go on
const MOST_ROWS = 5_000; // following for a day must not fill the memory of the browser

/** `query` comes from the page's URL. With `only`, the form has no field for the topic. Nothing is read before `refresh`. */
export function messageBrowser(query, signal, only = null) {
  const form = searchForm(query, only, () => {
    form.remember();
    return follow.on ? start() : search();
  });
  const state = { topic: null, asked: {}, patterns: {}, rows: [], next: null, scanned: 0, undecoded: 0 };
  const table = new Table({ label: t("nav.messages"), key: (row) => `${row.partition}-${row.offset}`, columns: columns(state), empty: t("messages.none"), onOpen: (row) => showMessage(state.topic, row, () => !follow.on && search(), state.patterns) });
  const line = h("div.maybe.lines");
  const note = h("span.small.muted", { role: "status" });
  const more = button(t("messages.more"), () => attempt(() => readOn(LIMIT)), { hidden: true });
  const exporting = button(t("export.action"), () => exportMessages(state.topic, state.rows, {
    readOn: more.hidden ? null : async () => {
      await readOn(MOST_ROWS - state.rows.length);
      return state.rows;
    },
    cancel: () => running.abort(),
  }), { kind: "small" });
  const follow = { on: false, source: null, skipped: 0, pending: [], button: button(t("messages.follow"), () => (follow.on ? stop() : start()), { kind: "small", "aria-pressed": "false" }) };
  let running = new AbortController();
  signal.addEventListener("abort", () => {
    running.abort();
    follow.source?.close();
  });

  function show(rows) {
    state.rows = rows;
    table.setRows(rows);
    exporting.disabled = rows.length === 0;
  }

  async function search() {
    if (form.topic() === "") return;
    if (follow.on) stop();
    Object.assign(state, { topic: form.topic(), asked: { ...form.query(), limit: LIMIT }, patterns: form.patterns(), rows: [], next: null, scanned: 0, undecoded: 0 });
    table.made.clear(); // the same rows get other marks
    put(note, t("messages.searching"));
    put(table.nothing, t("loading"));
    await attempt(() => readOn(LIMIT));
    put(table.nothing, t("messages.none"));
  }

  async function attempt(read) {
    put(line);
    try {
      await read();
    } catch (error) {
      if (error.name === "AbortError") return;
      show([]);
      more.hidden = true;
      put(note);
      put(line, problem(error));
    }
  }

  /** Adds `wanted` messages. Each request scans a bounded number, so rare matches take several requests. */
  async function readOn(wanted) {
    running.abort();
    running = new AbortController();
    const { signal: mine } = running;
    for (let round = 1, found = 0; ; round += 1) {
      const page = await get(`/topics/${segment(state.topic)}/messages`, { ...state.asked, ...continued(state.next) }, mine);
      found += page.messages.length;
      Object.assign(state, { next: page.next, scanned: state.scanned + page.scanned, undecoded: state.undecoded + page.undecoded });
      show([...state.rows, ...page.messages].slice(-MOST_ROWS));
      put(line, page.without_leader.length ? h("div.problem", {}, t("messages.without_leader", { partitions: page.without_leader.join(", ") })) : null, blindSpots());
      more.hidden = page.end_reached;
      const done = page.end_reached || found >= wanted || (round === MOST_ROUNDS && wanted === LIMIT);
      put(note, t(!done ? "messages.searched" : page.end_reached ? "messages.found.all" : "messages.found", {
        count: state.rows.length, shown: number(state.rows.length), scanned: number(state.scanned), reached: page.reached_ms === null ? "–" : time(page.reached_ms),
      }));
      if (done) return;
    }
  }

  const blindSpots = () => (state.undecoded ? h("div.problem.denied", { role: "status" }, t("messages.undecoded", { count: state.undecoded, shown: number(state.undecoded) })) : null);

  function start() {
    if (form.topic() === "") return;
    stop();
    running.abort();
    form.remember();
    follow.on = true;
    Object.assign(state, { topic: form.topic(), patterns: form.patterns(), undecoded: 0 });
    follow.button.setAttribute("aria-pressed", "true");
    show([]);
    more.hidden = true;
    put(line);
    put(note, t("messages.following"));
    follow.source = new EventSource(url(`/topics/${segment(state.topic)}/follow`, { ...form.conditions(), partition: form.partition() }));
    for (const [name, act] of Object.entries({ message: arrived, skipped: tell, undecoded: tell, decided })) follow.source.addEventListener(name, (event) => act(parse(event.data)));
    follow.source.addEventListener("refused", (event) => {
      const error = { ...JSON.parse(event.data), status: 403 };
      if (!isDenied(error)) return; // the browser tries again by itself
      stop();
      put(line, problem(error));
    });
    follow.source.addEventListener("error", () => {
      if (follow.source?.readyState !== EventSource.CLOSED) return; // the browser tries again by itself
      stop();
      sayProblem(t("messages.follow.refused"));
    });
  }

  /** Renders at most once per frame. */
  function arrived(message) {
    if (follow.pending.push(message) > 1) return;
    requestAnimationFrame(() => {
      if (!follow.on) return;
      show([...follow.pending.reverse(), ...state.rows].slice(0, MOST_ROWS));
      follow.pending = [];
      tell();
    });
  }

  function decided({ partition, offset, transaction }) {
    for (const row of [...follow.pending, ...state.rows]) if (row.partition === partition && String(row.offset) === String(offset)) row.transaction = transaction;
    show(state.rows);
  }

  /** A live list is never read again, so it drops what the partitions have deleted. */
  function dropDeleted(partitions) {
    if (!follow.on) return;
    const isKept = (row) => row.offset >= (partitions[row.partition]?.earliest ?? 0);
    follow.pending = follow.pending.filter(isKept);
    if (state.rows.every(isKept)) return;
    show(state.rows.filter(isKept));
    tell();
  }

  function tell({ count = 0, undecoded = 0 } = {}) {
    follow.skipped += count;
    state.undecoded += undecoded;
    if (undecoded) put(line, blindSpots());
    put(note, t("messages.followed", { count: state.rows.length }), follow.skipped ? ` · ${t("messages.skipped", { count: number(follow.skipped) })}` : "");
  }

  function stop() {
    follow.source?.close();
    Object.assign(follow, { on: false, source: null, pending: [], skipped: 0 });
    follow.button.setAttribute("aria-pressed", "false");
    put(note);
  }

  show([]);
  return {
    element: h("div.messages", {}, h("div.inside", {}, form.element), line, h("div.bar.results", {}, note, h("div.bar.end", {}, follow.button, exporting)), table.element, h("div.more", {}, more)),
    form,
    /** Reads again, unless new messages arrive by themselves. */
    refresh: () => (follow.on ? undefined : search()),
    dropDeleted,
    rowsOf: (topic) => (state.topic === topic ? state.rows : []),
    fail: (error) => error.name !== "AbortError" && put(line, problem(error)),
  };
}

const schemaLink = (decoded) => (decoded?.text && decoded.schema_id !== null ? h("a.pill", { href: `#/schemas/ids/${decoded.schema_id}`, tabindex: "-1" }, `${formatName(decoded.format)} #${decoded.schema_id}`) : null);

const continued = (next) => (next === null ? {} : { from: `next:${Object.entries(next).map(([partition, offset]) => `${partition}:${offset}`).join(",")}` });

function columns(state) {
  return [
    { name: "partition", title: t("partition.short"), right: true, width: "20px", show: (row) => String(row.partition) },
    { name: "offset", title: t("offset"), right: true, width: "52px", show: (row) => number(row.offset) },
    { name: "time", title: `${t("time")} (${zone()})`, width: "160px", show: (row) => h("span.num", {}, time(row.timestamp_ms)) },
    { name: "key", title: t("key"), mono: true, cut: true, width: "minmax(110px, 1fr)", show: (row) => preview(row.key, state.patterns.key) },
    { name: "value", title: t("value"), mono: true, cut: true, width: "minmax(110px, 5fr)", show: (row) => [transactionPill(row), schemaLink(row.value?.decoded), preview(row.value, state.patterns.value)] },
    { name: "headers", title: t("headers"), right: true, width: "56px", show: (row) => number(row.headers.length) },
  ];
}
