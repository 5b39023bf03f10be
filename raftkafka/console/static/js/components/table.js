// A table that renders only the visible rows, so that 10,000 rows scroll smoothly.
//
// Columns fit their content. If the page is too narrow for that, the widest columns wrap their text, and such rows grow.
// On phones a row's cells flow over several lines, each with its title.
// An unchanged row keeps its element, and so its focus and typed input.
// Keys follow the WAI-ARIA grid pattern: arrows, Home, End, Page Up and Page Down move, Enter opens, Space selects.

import { ROW_PX, RowPositions, layOut } from "./table_sizes.js";
import { h, put } from "../dom.js";
import { t } from "../i18n/texts.js";

const SPARE_ROWS = 6;
const PASSES_MAX = 3; // rows that grow can bring a scroll bar, which makes others wrap
const REST_MS = 80; // rows that scroll past are not completed
const SELECT_PX = 18;
const CONTENT = new Range();
const NARROW = matchMedia("(max-width: 640px)");

/**
 * columns: [{name, title, show(row) -> Node or text, width, right, mono, sort(row), cut}].
 * `width`: the minimum width, "80px" or "minmax(80px, 2fr)".
 * `cut`: truncate long text with an ellipsis. A row whose `sort` value is unknown (null) comes last in both directions.
 * key(row): a stable row id. onOpen(row): called on Enter or a click. `selects`: rows have a check box.
 * onSort({name, down}): the caller sorts the rows, and the table shows them as given.
 * last(row): whether the row stays at the end in every sort order.
 * complete(row): fetches more fields of a row, once for each row object that stays in sight.
 */
export class Table {
  constructor({ label, columns, key, onOpen = null, selects = false, onSelect = () => {}, empty = t("table.empty"), sorted = null, onSort = null, short = false, last = () => false, complete = null }) {
    Object.assign(this, { columns, key, onOpen, onSort, selects, onSelect, empty, last, complete, completed: new WeakSet() });
    this.rows = [];
    this.given = [];
    this.sorted = sorted;
    this.selected = new Set();
    this.active = 0;
    this.made = new Map();
    this.fitted = new Map();
    this.positions = new RowPositions();
    this.head = h("div.grid-row.grid-head", { role: "row" });
    this.body = h("div.grid-body", { role: "rowgroup" });
    this.nothing = h("div.grid-empty", { hidden: true }, empty);
    this.element = h("div.grid", { role: "grid", "aria-label": label, class: short ? "short" : "", onscroll: () => this.#draw(), onkeydown: (event) => this.#onKey(event) },
      h("div", { role: "rowgroup" }, this.head), this.body, this.nothing);
    new ResizeObserver(() => {
      this.#layOut();
      this.#draw(true);
    }).observe(this.element);
    this.#restyle();
  }

  setRows(rows) {
    this.given = rows;
    if (this.selects) {
      const there = new Set(rows.map(this.key));
      for (const key of [...this.selected]) if (!there.has(key)) this.selected.delete(key);
      this.#tellSelected();
    }
    this.#sort();
  }

  selectedRows() {
    return this.given.filter((row) => this.selected.has(this.key(row)));
  }

  select(keys) {
    this.selected = new Set(keys);
    this.made.clear();
    this.#draw(true);
    this.#tellSelected();
  }

  /** Widens columns with clipped content. They never shrink, so that scrolling does not shift them. */
  #fit(passes = this.columns.length) {
    if (!this.element.clientWidth || NARROW.matches) return;
    const rows = [this.head, ...this.body.children];
    const first = this.selects ? 1 : 0;
    let wider = false;
    this.columns.forEach(({ name, cut }, index) => {
      const cells = (cut ? [this.head] : rows).map((row) => row.children[index + first]).filter(Boolean);
      const needed = Math.max(0, ...cells.filter(isClipped).map((cell) => cell.scrollWidth + 1));
      if (needed <= (this.fitted.get(name) ?? 0)) return;
      this.fitted.set(name, needed);
      wider = true;
    });
    if (!wider) return;
    this.#layOut();
    if (passes > 1) this.#fit(passes - 1); // the other columns may have lost room that they needed
  }

  #layOut() {
    const columns = this.columns.map(({ name, width }) => ({ width, content: this.fitted.get(name) }));
    if (this.selects) columns.unshift({ width: `${SELECT_PX}px` });
    this.layout = layOut(columns, NARROW.matches || !this.element.clientWidth ? Infinity : this.element.clientWidth);
    for (const each of [this.head, this.body]) each.style.setProperty("min-width", `${NARROW.matches ? 0 : this.layout.least}px`);
    for (const row of [this.head, ...this.body.children]) this.#shape(row);
  }

  #shape(row) {
    row.style.setProperty("grid-template-columns", this.layout.template);
    if (row !== this.head) for (const [index, each] of [...row.children].entries()) each.classList.toggle("wraps", this.layout.wraps[index]);
    return row;
  }

  #stack() {
    this.positions.stack(this.rows.map((row) => String(this.key(row))));
    this.body.style.setProperty("height", `${this.positions.tops.at(-1)}px`);
  }

  #restyle() {
    this.#layOut();
    this.all = h("input", { type: "checkbox", "aria-label": t("table.all"), onchange: (event) => this.select(event.target.checked ? this.rows.map(this.key) : []) });
    put(this.head, this.selects ? h("div.cell", { role: "columnheader" }, this.all) : null, this.columns.map((column) => this.#heading(column)));
    this.made.clear();
    this.#draw(true);
  }

  #heading(column) {
    const direction = this.sorted?.name === column.name ? (this.sorted.down ? "descending" : "ascending") : "none";
    const text = column.sort ? h("button", { type: "button", onclick: () => this.#sortBy(column) }, column.title) : column.title;
    return h("div.cell", { role: "columnheader", class: column.right ? "right" : "", "data-column": column.name, "aria-sort": column.sort ? direction : undefined }, text);
  }

  #sortBy(column) {
    const again = this.sorted?.name === column.name;
    this.sorted = { name: column.name, down: again ? !this.sorted.down : Boolean(column.right) };
    this.#restyle();
    this.#sort();
    this.onSort?.(this.sorted);
    this.head.querySelector(`[data-column="${column.name}"] button`).focus();
  }

  #sort() {
    const column = this.sorted && this.columns.find(({ name }) => name === this.sorted.name);
    if (column && !this.onSort) {
      const sign = this.sorted.down ? -1 : 1;
      this.rows = [...this.given].sort((one, other) => this.last(one) - this.last(other) || compare(column.sort(one), column.sort(other), sign));
    } else this.rows = this.given;
    this.nothing.hidden = this.rows.length > 0;
    this.active = Math.max(0, Math.min(this.active, this.rows.length - 1));
    this.element.setAttribute("aria-rowcount", String(this.rows.length + 1));
    this.#stack();
    this.#draw(true);
  }

  #draw(changed = false, passes = PASSES_MAX) {
    const height = this.element.clientHeight || 600;
    const first = Math.max(0, this.positions.above(this.element.scrollTop) - SPARE_ROWS);
    const end = Math.min(this.rows.length, this.positions.above(this.element.scrollTop + height) + SPARE_ROWS);
    if (!changed && first === this.first && end === this.end) return;
    Object.assign(this, { first, end });
    const wanted = new Map();
    for (let index = first; index < end; index += 1) this.#row(index, wanted);
    // Keep the focused row even when it is not visible, or the focus would return to the page.
    const focused = document.activeElement?.closest?.(".grid-body > .grid-row");
    if (focused && this.body.contains(focused) && !wanted.has(focused.dataset.key)) {
      const index = this.rows.findIndex((row) => this.key(row) === focused.dataset.key);
      if (index >= 0) this.#row(index, wanted);
    }
    for (const [key, { element }] of this.made) if (!wanted.has(key) || wanted.get(key).element !== element) element.remove();
    const lost = this.body.contains(document.activeElement) ? null : this.focusedKey;
    arrange(this.body, [...wanted.values()].sort((one, other) => one.index - other.index).map(({ element }) => element));
    wanted.get(lost)?.element.focus({ preventScroll: true });
    for (const each of [...this.body.children]) if (wanted.get(each.dataset.key)?.element !== each) each.remove();
    this.made = wanted;
    this.#fit();
    const resized = [...wanted].filter(([key, { element }]) => this.positions.note(key, element.offsetHeight));
    if (resized.length && passes > 0) {
      this.#stack();
      this.#draw(true, passes - 1);
    }
    clearTimeout(this.resting);
    if (this.complete) this.resting = setTimeout(() => this.#complete(), REST_MS);
  }

  #complete() {
    for (const row of this.rows.slice(this.first, this.end).filter((each) => !this.completed.has(each))) {
      this.completed.add(row);
      this.complete(row).then((more) => Object.assign(row, more) && this.#draw(true), () => {}); // a failure leaves the cells as they are
    }
  }

  #row(index, wanted) {
    const row = this.rows[index];
    const key = String(this.key(row));
    const print = JSON.stringify(row);
    let made = this.made.get(key);
    if (made === undefined || made.print !== print) {
      const hadFocus = made?.element.contains(document.activeElement);
      made = { print, element: this.#make(row, key) };
      if (hadFocus) this.focusedKey = key;
    }
    made.element.style.setProperty("top", `${this.positions.tops[index]}px`);
    made.element.setAttribute("aria-rowindex", String(index + 2));
    made.element.tabIndex = index === this.active ? 0 : -1;
    wanted.set(key, { ...made, index });
  }

  #make(row, key) {
    const mark = this.selects ? h("input", { type: "checkbox", tabindex: "-1", checked: this.selected.has(this.key(row)), "aria-label": t("table.select", { name: key }), onchange: () => this.#toggle(row) }) : null;
    const element = h("div.grid-row", {
      role: "row", "data-key": key, class: this.onOpen ? "opens" : "", "aria-selected": this.selects ? String(this.selected.has(this.key(row))) : undefined,
      onfocus: () => this.#activate(key),
      onclick: (event) => {
        if (this.onOpen && !event.target.closest("a, button, input, select, label") && String(getSelection()) === "") this.onOpen(row);
      },
    }, mark && h("div.cell", { role: "gridcell" }, mark), this.columns.map((column) => {
      const content = cell(column, row);
      return h("div.cell", { role: "gridcell", "data-title": column.title, class: [column.right && "right", column.mono && "mono", column.cut && "cut"].filter(Boolean).join(" "), title: typeof content === "string" ? content : undefined }, content);
    }));
    return this.#shape(element);
  }

  #activate(key) {
    this.focusedKey = key;
    this.active = Math.max(0, this.rows.findIndex((row) => String(this.key(row)) === key));
    for (const each of this.body.children) each.tabIndex = each.dataset.key === key ? 0 : -1;
  }

  #toggle(row) {
    const key = this.key(row);
    if (!this.selected.delete(key)) this.selected.add(key);
    const element = this.made.get(String(key))?.element;
    if (element) {
      element.setAttribute("aria-selected", String(this.selected.has(key)));
      element.querySelector("input").checked = this.selected.has(key);
    }
    this.#tellSelected();
  }

  #tellSelected() {
    this.all.checked = this.rows.length > 0 && this.selected.size === this.rows.length;
    this.all.indeterminate = this.selected.size > 0 && this.selected.size < this.rows.length;
    this.onSelect(this.selectedRows());
  }

  #onKey(event) {
    if (event.target.closest("input:not([type=checkbox]), select, textarea") || event.ctrlKey || event.metaKey || event.altKey) return;
    const page = Math.max(1, Math.floor(this.element.clientHeight / ROW_PX) - 2);
    const step = { ArrowDown: 1, ArrowUp: -1, PageDown: page, PageUp: -page, Home: -Infinity, End: Infinity }[event.key];
    const onRow = event.target.matches?.(".grid-body > .grid-row");
    if (step !== undefined && this.rows.length) {
      event.preventDefault();
      this.focusRow(event.target.closest(".grid-head") ? 0 : this.active + step);
    } else if (onRow && event.key === "Enter" && this.onOpen) {
      event.preventDefault();
      this.onOpen(this.rows[this.active]);
    } else if (onRow && event.key === " " && this.selects) {
      event.preventDefault();
      this.#toggle(this.rows[this.active]);
    }
  }

  focusRow(wanted) {
    const index = Math.max(0, Math.min(this.rows.length - 1, wanted));
    this.active = index;
    this.focusedKey = String(this.key(this.rows[index]));
    const [top, bottom] = this.positions.tops.slice(index, index + 2);
    const view = this.element.clientHeight - ROW_PX; // the head covers one row
    if (top < this.element.scrollTop) this.element.scrollTop = top;
    else if (bottom > this.element.scrollTop + view) this.element.scrollTop = bottom - view;
    this.#draw(true);
    this.made.get(this.focusedKey)?.element.focus({ preventScroll: true });
  }
}

/** `scrollWidth` is rounded, and an excess of a tenth of a pixel already ends a text with an ellipsis. */
function isClipped(element) {
  CONTENT.selectNodeContents(element);
  return element.scrollWidth > element.clientWidth || CONTENT.getBoundingClientRect().width > element.getBoundingClientRect().width + 0.01;
}

/** A value that cannot be shown spoils its own cell, and not the page. */
function cell(column, row) {
  try {
    return column.show(row);
  } catch (error) {
    return h("span.bad", { title: error.message }, "?");
  }
}

function compare(one, other, sign) {
  const isUnknown = (value) => value === null || value === undefined;
  if (isUnknown(one) || isUnknown(other)) return isUnknown(one) - isUnknown(other);
  return sign * (typeof one === "string" && typeof other === "string" ? one.localeCompare(other, undefined, { numeric: true }) : (one > other) - (one < other));
}

/** Gives `parent` these children in this order, which screen readers and copied text follow. A focused child is never moved: it would lose the focus. */
function arrange(parent, children) {
  let next = null;
  for (const child of children.toReversed()) {
    if (child.contains(document.activeElement)) while (child.nextSibling !== next) child.before(child.nextSibling);
    else if (child.parentNode !== parent || child.nextSibling !== next) parent.insertBefore(child, next);
    next = child;
  }
}
