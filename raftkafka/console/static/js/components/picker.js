// Lists of check boxes: for brokers, and for topics, of which there may be thousands.

import { button, check, searchField } from "./parts.js";
import { h, put } from "../dom.js";
import { get } from "../api.js";
import { keepFresh } from "../fresh.js";
import { number } from "../format.js";
import { sayProblem } from "./notice.js";
import { t } from "../i18n/texts.js";

const UNFILTERED_MAX = 8;
const PAGE = 100;
const ANSWER_MAX = 1_000;

function box(picked, value, text, onChange) {
  return check(text, { checked: picked.has(value), "data-value": value, onchange: (event) => {
    if (event.target.checked) picked.add(value);
    else picked.delete(value);
    onChange();
  } });
}

/** `offer(brokers)` keeps the list current. `chosen` holds the ids that are checked at first. */
export function brokerPicker(chosen, onChange) {
  const picked = new Set(chosen);
  const list = h("div.pick", { tabindex: "-1" });
  let entries = [];
  return {
    element: list,
    chosen: () => entries.map(([id]) => id).filter((id) => picked.has(id)),
    offer(brokers) {
      const now = brokers.map(({ id, host, port, state, draining }) => [id, [id, `${host}:${port}`, t(`broker.${state}`), ...(draining ? [t("broker.draining")] : [])].join(" · ")]);
      if (now.join() === entries.join()) return;
      entries = now;
      put(list, entries.map(([id, text]) => box(picked, id, text, onChange)));
    },
  };
}

/** The node searches the topics, and the list grows on request. The chosen topics come first. */
export async function topicPicker(signal, chosen, onChange) {
  const picked = new Set(chosen);
  const list = h("div.pick", { tabindex: "-1" });
  const count = h("span.small.muted");
  const filter = searchField(t("filter"), (text) => turn({ search: text.trim(), length: PAGE }));
  const more = button(t("picker.more"), () => turn({ ...wanted, length: wanted.length + PAGE }), { kind: "small" });
  const all = button(t("picker.all"), () => chooseAll().catch(sayProblem), { kind: "small" });
  const none = button(t("picker.none"), () => choose([]), { kind: "small" });
  let wanted = { search: "", length: PAGE };
  let shown = null;
  let total = 0;

  function turn(next) {
    wanted = next;
    line.refresh();
  }

  async function load() {
    const asked = wanted;
    const found = { ...asked, ...(await matching(asked.search, asked.length, signal)) };
    if (asked !== wanted || JSON.stringify(found) === JSON.stringify(shown)) return;
    shown = found;
    draw();
  }

  async function chooseAll() {
    const { names } = await matching(filter.value.trim(), Infinity, signal);
    if (!signal.aborted) choose([...picked, ...names]);
  }

  function choose(names) {
    picked.clear();
    for (const name of names) picked.add(name);
    draw();
    onChange();
  }

  function draw() {
    const { search, length, names } = shown;
    const known = [...new Set([...[...picked].filter((name) => name.toLowerCase().includes(search.toLowerCase())), ...names])];
    const boxes = known.slice(0, length).map((name) => box(picked, name, name, () => {
      tell();
      onChange();
    }));
    put(list, boxes.length ? boxes : h("p.muted", {}, search ? t("list.no_match", { search }) : t("picker.empty")));
    total = Math.max(shown.total, known.length); // an address may name topics that do not exist
    more.hidden = length >= total;
    if (total > UNFILTERED_MAX) filter.hidden = false;
    tell();
  }

  function tell() {
    put(count, t("picker.count", { chosen: number(picked.size), shown: number(Math.min(shown.length, total)), total: number(total) }));
    none.hidden = picked.size === 0;
  }

  filter.hidden = true;
  const line = await keepFresh(signal, load, { touches: () => false }); // a reassignment changes topics, but not their names
  return { element: h("div.stack", {}, filter, h("div", {}, line, list), h("div.bar", {}, count, more, all, none)), chosen: () => [...picked] };
}

async function matching(search, most, signal) {
  const names = [];
  for (;;) {
    const { topics, total } = await get("/topics", { search, internal: true, figures: false, offset: names.length, limit: Math.min(ANSWER_MAX, most - names.length) }, signal);
    names.push(...topics.map(({ name }) => name));
    if (!topics.length || names.length >= Math.min(most, total)) return { names, total };
  }
}
