// Small shared components: headings, tiles, replicas, meters, fields.

import { h } from "../dom.js";
import { bytes, isNode, number } from "../format.js";
import { segment } from "../api.js";
import { t } from "../i18n/texts.js";

export const topicPath = (topic) => `#/topics/${segment(topic)}`;
export const groupPath = (group) => `#/groups/${segment(group)}`;
export const linkPath = (link) => `#/links/${segment(link)}`;
export const runbookPath = (name) => `#/runbooks/${segment(name)}`;
export const subjectPath = (subject, version) => `#/schemas/${segment(subject)}${version ? `?version=${version}` : ""}`;
export const topicLink = (topic) => h("a", { href: topicPath(topic) }, topic);

/** `trail`: [[text, path], ...] above the heading. */
export function head(title, { trail = [], actions = [], mono = false } = {}) {
  return h("div.head", {},
    trail.length ? h("div.trail", {}, trail.map(([text, path]) => [h("a", { href: `#${path}` }, text), " / "])) : null,
    h("h1", { class: mono ? "mono" : "" }, title),
    h("div.bar.end", {}, actions));
}

export const button = (label, onclick, { kind = "", ...more } = {}) => h("button.button", { type: "button", class: kind, onclick, ...more }, label);

export function card(title, content, { actions = [], note = null, inside = true, id = undefined } = {}) {
  return h("section.card", { id, "aria-label": title }, h("header", {}, h("h2", {}, title), note === null ? null : h("span.small.muted", {}, note), h("div.bar.end", {}, actions)),
    inside ? h("div.inside", {}, content) : content);
}

/** A number with its name; `kind` is good, warn or bad. */
export function tile(name, value, { kind = "", href = undefined, ...more } = {}) {
  return h(href ? "a.tile" : "div.tile", { class: kind, href, ...more, "data-tile": name }, h("b", {}, value), h("span", {}, name));
}

/** "Node 2", so that the id does not read as a count. */
export const nodeTile = (name, id) => (isNode(id) ? tile(name, t("node.title", { id }), { href: `#/brokers/${id}` }) : tile(name, "–"));

/** A text of ours, in which `this` is code and [this] links to a runbook. */
export const rich = (text) => text.split(/(`[^`]+`|\[[a-z\d-]+\])/).map((part, at) => {
  if (at % 2 === 0) return part;
  const inner = part.slice(1, -1);
  return part.startsWith("`") ? h("code", {}, inner) : h("a", { href: runbookPath(inner) }, inner);
});

export const pill = (text, kind = "") => h("span.pill", { class: kind }, text);
export const incomplete = (isComplete) => (isComplete ? "" : h("span", {}, " ", pill(t("list.incomplete"), "warn")));

const STATES = { online: "good", draining: "warn", fenced: "warn", offline: "bad" };
export const brokerState = (state) => pill(t(`broker.${state}`), STATES[state]);

/** A partition's replicas in order: the leader filled, in-sync followers outlined, the others dashed. */
export function replicas({ replicas: ids, leader, isr, adding = [] }) {
  return h("span.replicas", {}, ids.map((id) => {
    const state = id === leader ? "leads" : adding.includes(id) && !isr.includes(id) ? "arriving" : isr.includes(id) ? "in-sync" : "behind";
    return h("span.replica", { class: state, title: t(`replica.${state}`, { id }) }, String(id));
  }));
}

export const brokerIds = (ids) => h("span.replicas", {}, ids.map((id) => h("span.replica", {}, String(id))));

/** `part` of `whole` as a bar, with a label for screen readers. */
export function meter(part, whole, { label, over = false }) {
  const share = whole > 0 ? Math.min(1, part / whole) : 0;
  return h("span.meter", { role: "img", "aria-label": label, title: label }, h("i", { class: over ? "over" : "", style: { width: `${(share * 100).toFixed(1)}%` } }));
}

let ids = 0;

/** A labelled input, select or textarea; `.input` is the control. */
export function field(label, { type = "text", value = "", options = null, hint = null, mono = false, oninput = undefined, onchange = undefined, ...more } = {}) {
  ids += 1;
  const id = `field-${ids}`;
  const shared = { id, oninput, onchange, class: mono ? "mono" : "", ...more };
  let input;
  if (options !== null) {
    input = h("select.input", shared, options.map(([key, text]) => h("option", { value: key, selected: String(key) === String(value) }, text)));
  } else if (type === "textarea") {
    input = h("textarea.input", { spellcheck: "false", ...shared }, value);
  } else {
    input = h("input.input", { type, autocomplete: "off", spellcheck: "false", ...shared, value });
  }
  const element = h("div.field", {}, h("label", { for: id }, label), input, hint === null ? null : h("span.hint", {}, hint));
  element.input = input;
  return element;
}

/** A field's text without the spaces around it. Throws if none is left: `required` accepts spaces. */
export function filled({ input }) {
  if (input.value.trim() === "") throw new Error(t("field.empty", { label: input.labels[0].textContent }));
  return input.value.trim();
}

export function check(label, { checked = false, onchange = undefined, ...more } = {}) {
  const input = h("input", { type: "checkbox", checked, onchange, ...more });
  const element = h("label.check", {}, input, label);
  element.input = input;
  return element;
}

/** A search field that the `/` key focuses. `act` runs after a pause in typing. */
export function searchField(label, act, { value = "", rest_ms = 150 } = {}) {
  let timer = 0;
  return h("input.input", {
    type: "search", value, placeholder: label, "aria-label": label, "data-search": true, autocomplete: "off", spellcheck: "false",
    oninput: (event) => {
      clearTimeout(timer);
      timer = setTimeout(() => act(event.target.value), rest_ms);
    },
    onkeydown: (event) => {
      if (event.key === "Escape" && event.target.value === "") event.target.blur();
    },
  });
}

/** `tabs`: [[key, label, build]]; what a tab shows is built when it is first opened. The element has `choose(key)`. */
export function tabs(entries, { chosen, onChoose }) {
  const built = new Map();
  const panel = h("div", { role: "tabpanel" });
  const bar = h("div.tabs", { role: "tablist" }, entries.map(([key, label]) =>
    h("button", { type: "button", role: "tab", "data-tab": key, onclick: () => choose(key, true) }, label)));
  bar.addEventListener("keydown", (event) => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (step === undefined) return;
    const keys = entries.map(([key]) => key);
    const next = keys[(keys.indexOf(current) + step + keys.length) % keys.length];
    choose(next, true);
    bar.querySelector(`[data-tab="${next}"]`).focus();
  });
  let current = null;
  function choose(key, told) {
    current = key;
    for (const each of bar.children) {
      const here = each.dataset.tab === key;
      each.setAttribute("aria-selected", String(here));
      each.tabIndex = here ? 0 : -1;
    }
    if (!built.has(key)) built.set(key, entries.find(([each]) => each === key)[2]());
    panel.replaceChildren(built.get(key));
    if (told) onChoose(key);
  }
  choose(entries.some(([key]) => key === chosen) ? chosen : entries[0][0], false);
  return Object.assign(h("div", {}, bar, panel), { choose: (key) => choose(key, true) });
}

export const sizeTile = (name, value) => tile(name, bytes(value));
export const TIERS = ["local_bytes", "remote_bytes", "waiting_bytes"];
export const sizeOf = (row) => row.tiers?.total_bytes ?? row.size_bytes;
export const sizeCell = (row) => h("span", { title: row.tiers ? TIERS.map((key) => `${t(`tier.${key}`)}: ${bytes(row.tiers[key])}`).join("\n") : undefined }, bytes(sizeOf(row)));
export const countTile = (name, value, options = {}) => tile(name, number(value), options);
