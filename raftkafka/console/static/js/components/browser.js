// The message browser: shows a search, page by page, or the new messages as they come. A failure leaves the rows in place.

import { button } from "./parts.js";
import { number, time, zone, zonedTime } from "../format.js";
import { h, put } from "../dom.js";
import { inFormsWords, searchForm } from "./search.js";
import { deliveryPill, preview, showMessage, transactionPill } from "./message.js";
import { gapsOf, Reading } from "./reading.js";
import { Following } from "./following.js";
import { Table } from "./table.js";
import { exportMessages } from "./export.js";
import { formatName } from "./schema.js";
import { isDenied } from "../api.js";
import { problem } from "./notice.js";
import { rememberAlso } from "../router.js";
import { t } from "../i18n/texts.js";

const LIMIT = 100;
const MOST_ROUNDS = 20; // then the button asks whether to go on

/** `query` comes from the page's URL. With `only`, the form has no field for the topic. Nothing is read before `refresh`. */
export function messageBrowser(query, signal, only = null) {
  let shown = null; // the Reading or Following that the table shows
  let running = null; // the controller of the search that is under way; `isNew` until its first page is shown
  let isLive = query.follow === "true";
  const form = searchForm(query, only, signal, { onSubmit: () => begin(isLive), onEdit: draw });
  const table = new Table({ label: t("nav.messages"), key: (row) => `${row.partition}-${row.offset}`, columns: columns(() => shown.patterns), onOpen: (row) => showMessage(shown.topic, row, refresh, shown.patterns) });
  const failure = h("div.maybe.lines");
  const gaps = h("div.maybe.lines");
  const note = h("span.small.muted", { role: "status" });
  const more = button(t("messages.more"), () => readOn(shown));
  const follow = button(t("messages.follow"), () => (isLive ? halt() : begin(true)), { kind: "small" });
  const exporting = button(t("export.action"), () => exportMessages(shown), { kind: "small" });
  signal.addEventListener("abort", halt);

  function draw() {
    const rows = shown?.rows ?? [];
    const isEarlier = shown !== null && !running && !form.asks(shown, shown instanceof Following);
    table.setRows(rows);
    put(table.nothing, running ? t("loading") : shown ? t("messages.none") : t("messages.unread"), !running && shown?.asked.field ? h("p", {}, t("messages.field.hint")) : null);
    put(note, running?.isNew ? t(isLive ? "messages.follow.connecting" : "messages.searching") : statusOf(shown, running !== null), isEarlier ? [" ", h("span.warn", {}, t("messages.earlier"))] : null);
    put(gaps, shown && warningsOf(shown));
    more.hidden = !(shown instanceof Reading) || shown.isAtEnd || running?.isNew === true;
    exporting.disabled = rows.length === 0;
    follow.setAttribute("aria-pressed", String(isLive));
  }

  function show(source) {
    if (source !== shown) table.made.clear(); // the same rows get other marks
    shown = source;
    draw();
  }

  function setLive(now) {
    isLive = now;
    if (!signal.aborted) rememberAlso({ follow: now || null });
  }

  function halt() {
    running?.abort();
    running = null;
    if (shown instanceof Following) shown.stop();
    setLive(false);
    draw();
  }

  function fail(error) {
    if (error.name === "AbortError") return;
    put(failure, problem(inFormsWords(error)));
    if (isDenied(error)) show(null); // a right was withdrawn, so the old rows must go too
  }

  /** Starts what the form asks for. */
  async function begin(live) {
    if (signal.aborted) return;
    halt();
    put(failure);
    form.remember();
    try {
      const wanted = form.wanted(live);
      setLive(live);
      if (live) connect(wanted);
      else await readOn(new Reading(wanted));
    } catch (error) {
      fail(error);
    }
  }

  /** The rows stay until the stream is open. */
  function connect(wanted) {
    const mine = { abort: () => following.stop(), isNew: true };
    const following = new Following(wanted, () => {
      const isFirst = running === mine && following.hasOpened;
      if (isFirst) running = null;
      if (isFirst || shown === following) show(following);
    }, (error) => {
      halt();
      fail(error);
    });
    running = mine;
    draw();
  }

  /** Adds a page of messages. Rare matches take several requests. */
  async function readOn(reading) {
    running?.abort();
    const mine = Object.assign(new AbortController(), { isNew: reading !== shown });
    running = mine;
    const wanted = reading.rows.length + LIMIT;
    put(failure);
    draw();
    try {
      for (let round = 1; running === mine; round += 1) {
        await reading.step(LIMIT, mine.signal);
        mine.isNew = false;
        if (reading.isAtEnd || reading.rows.length >= wanted || round === MOST_ROUNDS) running = null;
        show(reading);
      }
    } catch (error) {
      if (running !== mine) return;
      running = null;
      draw();
      fail(error);
    }
  }

  /** Reads again, unless new messages arrive by themselves. */
  function refresh() {
    return isLive && shown !== null ? undefined : begin(isLive);
  }

  /** The topic was created again, so the rows are those of another one. */
  function startOver() {
    const wasLive = isLive;
    halt();
    show(null);
    return begin(wasLive);
  }

  draw();
  return {
    element: h("div.messages", {}, h("div.inside", {}, form.element), failure, gaps, h("div.bar.results", {}, note, h("div.bar.end", {}, follow, exporting)), table.element, h("div.more", {}, more)),
    form,
    refresh,
    startOver,
    dropDeleted: (partitions) => shown instanceof Following && shown.dropDeleted(partitions),
    rowsOf: (topic) => (shown?.topic === topic ? shown.rows : []),
    fail,
  };
}

function statusOf(shown, isSearching) {
  if (shown === null) return null;
  const count = shown.rows.length;
  if (shown instanceof Reading) {
    const figures = { count, shown: number(count), scanned: number(shown.scanned), reached: time(shown.reached_ms) };
    return t(isSearching ? "messages.searched" : shown.isAtEnd ? "messages.found.all" : "messages.found", figures);
  }
  return [
    shown.state === "connecting" && t("messages.follow.connecting"),
    shown.state === "open" && shown.arrived === 0 ? t("messages.following") : t("messages.followed", { count: shown.arrived, shown: number(shown.arrived) }),
    shown.isCut && t("messages.follow.newest", { shown: number(count) }),
    shown.skipped > 0 && t("messages.skipped", { count: number(shown.skipped) }),
  ].filter(Boolean).join(" · ");
}

function warningsOf(shown) {
  const { unread, undecoded } = gapsOf(shown);
  const { outage } = shown;
  const lost = outage && t(outage.to === null ? "messages.follow.lost" : "messages.follow.gap", { from: zonedTime(outage.from), to: zonedTime(outage.to) });
  return [unread && h("div.problem", {}, unread), [undecoded, lost].map((text) => text && h("div.problem.denied", { role: "status" }, text))];
}

const schemaLink = (decoded) => (decoded?.text && decoded.schema_id !== null ? h("a.pill", { href: `#/schemas/ids/${decoded.schema_id}`, tabindex: "-1" }, `${formatName(decoded.format)} #${decoded.schema_id}`) : null);

function columns(patterns) {
  return [
    { name: "partition", title: t("partition.short"), right: true, width: "20px", show: (row) => String(row.partition) },
    { name: "offset", title: t("offset"), right: true, width: "52px", show: (row) => number(row.offset) },
    { name: "time", title: `${t("time")} (${zone()})`, width: "160px", show: (row) => h("span.num", {}, time(row.timestamp_ms)) },
    { name: "key", title: t("key"), mono: true, cut: true, width: "minmax(110px, 1fr)", show: (row) => preview(row.key, patterns().key) },
    { name: "value", title: t("value"), mono: true, cut: true, width: "minmax(110px, 5fr)", show: (row) => [transactionPill(row), deliveryPill(row), schemaLink(row.value?.decoded), preview(row.value, patterns().value)] },
    { name: "headers", title: t("headers"), right: true, width: "56px", show: (row) => number(row.headers.length + row.headers_omitted) },
  ];
}
