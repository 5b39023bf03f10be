// A list that the node searches, sorts and pages: see api/listing.py. The address holds the search, the order and the page.

import { button, card, pill, searchField } from "./parts.js";
import { h, put } from "../dom.js";
import { rememberAlso, remembered } from "../router.js";
import { Table } from "./table.js";
import { keepFresh } from "../fresh.js";
import { number } from "../format.js";
import { t } from "../i18n/texts.js";

const PAGE = 100;

/**
 * Resolves when the first answer is shown, to {element, table, search, line, refresh, restart}. Call `restart` when a filter of the page changes.
 * `load(query)` asks the node, and `rows` names the list in its answer. `onAnswer(answer)` follows each answer that is shown.
 * `table`: the options of a Table. A column with `sort: true` is sorted by the node, which gets the column's name.
 * `search`: the label of the search field, if the list has one. `prefix` starts this list's names in the address.
 * `fresh`: the options of `keepFresh`. With `bare`, the list has no card of its own.
 */
export async function pagedList(signal, { title, load, rows: name, table: options, search: label = null, actions = [], prefix = "", fresh = {}, bare = false, onAnswer = () => {} }) {
  const usual = { sort: options.sorted?.name ?? null, descending: options.sorted?.down ?? false };
  let wanted = fromAddress(prefix, usual, options.columns, label !== null);
  let shown = null;
  const before = []; // the `after` of each earlier page
  const table = new Table({ label: title, ...options, sorted: wanted.sort && { name: wanted.sort, down: wanted.descending }, onSort: (sorted) => restart({ sort: sorted.name, descending: sorted.down }) });
  const search = label === null ? null : searchField(label, (text) => restart({ search: text.trim() }), { value: wanted.search });
  const count = h("span");
  const first = button(t("list.first"), () => restart(), { kind: "small" });
  const previous = button(t("list.previous"), () => turn(shown.isCounted ? { offset: Math.max(0, shown.query.offset - PAGE) } : { after: before.pop() }), { kind: "small" });
  const next = button(t("list.next"), () => {
    if (!shown.isCounted && wanted === shown.query) before.push(wanted.after);
    turn(shown.isCounted ? { offset: shown.query.offset + PAGE } : { after: shown.answer.next });
  }, { kind: "small" });
  const pager = h("nav.bar.foot.pager", { "aria-label": t("list.pages", { title }) }, first, previous, next);

  function turn(change) {
    if (signal.aborted) return;
    wanted = { ...wanted, ...change };
    toAddress(prefix, usual, wanted);
    line.refresh();
  }

  function restart(change = {}) {
    before.length = 0;
    turn({ ...change, offset: 0, after: null });
  }

  function show(query, answer, rows, isSearching) {
    if (shown?.query !== query) table.element.scrollTop = 0;
    shown = { query, answer, isCounted: answer.next === undefined };
    const isFirst = query.offset === 0 && query.after === null;
    const isLast = shown.isCounted ? query.offset + rows.length >= answer.total : answer.next === null;
    put(table.nothing, isSearching ? t("list.searching") : answer.complete === false ? t("list.unknown") : query.search ? t("list.no_match", { search: query.search }) : table.empty);
    table.setRows(rows);
    put(count, countOf(query, answer, rows.length, isFirst && isLast), isSearching ? [" ", pill(t("list.searching"))] : null, answer.complete === false ? [" ", pill(t("list.incomplete"), "warn")] : null);
    pager.hidden = isFirst && (isLast || isSearching);
    first.disabled = isFirst;
    previous.disabled = isFirst || (!shown.isCounted && before.length === 0);
    next.disabled = isLast || isSearching;
    onAnswer(answer);
  }

  /** The node reads a bounded part of a log for one answer, so it may take many answers to fill a page. */
  async function fill() {
    const query = wanted;
    const isNew = shown?.query !== query;
    const asked = { search: query.search, sort: query.sort, descending: query.descending || null, offset: query.offset || null };
    let answer = await load({ ...asked, after: query.after, limit: PAGE });
    if (query === wanted && query.offset > 0 && query.offset >= answer.total) { // the list has shrunk
      wanted = { ...query, offset: Math.max(0, Math.ceil(answer.total / PAGE) - 1) * PAGE };
      if (!signal.aborted) toAddress(prefix, usual, wanted);
      return fill();
    }
    let rows = answer[name];
    while (query === wanted && answer.next && rows.length < PAGE) {
      const isOpening = shown === null;
      if (isNew) show(query, answer, rows, true);
      if (isOpening) return undefined; // the page opens, and the first refresh goes on
      const more = await load({ ...asked, after: answer.next, limit: PAGE - rows.length });
      rows = [...rows, ...more[name]];
      answer = { ...more, complete: answer.complete !== false && more.complete !== false };
    }
    return query === wanted ? show(query, answer, rows, false) : undefined;
  }

  const line = await keepFresh(signal, fill, fresh);
  if (shown.answer.next && table.given.length < PAGE) turn({});
  const controls = [...actions, search];
  const body = [line, table.element, pager];
  const element = bare ? h("div", {}, h("div.bar.list-bar", {}, h("span.small.muted", {}, count), h("div.bar.end", {}, controls)), body) : card(title, body, { inside: false, note: count, actions: controls });
  return { element, table, search, line, restart: () => restart(), refresh: () => line.refresh?.() };
}

function countOf({ offset }, { total, next }, length, isAll) {
  if (isAll) return t("list.count", { total: number(length) });
  if (next === undefined) return t("list.range", { first: number(offset + 1), last: number(offset + length), total: number(total) });
  return t(next === null ? "list.last" : "list.more", { shown: number(length) });
}

/** What the address does not have, or has wrong, is as usual. */
function fromAddress(prefix, usual, columns, isSearched) {
  const value = (key) => remembered()[prefix + key];
  const isSorted = columns.some(({ name, sort }) => sort && name === value("sort"));
  return {
    search: isSearched ? value("search") ?? "" : "",
    ...(isSorted ? { sort: value("sort"), descending: value("descending") === "true" } : usual),
    offset: /^\d{1,9}$/.test(value("skip")) ? Number(value("skip")) : 0,
    after: value("after") ?? null,
  };
}

function toAddress(prefix, usual, { search, sort, descending, offset, after }) {
  const isUsual = sort === usual.sort && descending === usual.descending;
  const values = { search, sort: isUsual ? null : sort, descending: (!isUsual && descending) || null, skip: offset || null, after };
  rememberAlso(Object.fromEntries(Object.entries(values).map(([key, value]) => [prefix + key, value])));
}
