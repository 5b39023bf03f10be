// A list of check boxes, with a filter if it is long.

import { check } from "./parts.js";
import { h } from "../dom.js";
import { t } from "../i18n/texts.js";

/** `entries`: [[value, text], ...]. `chosen` holds the values that are checked at first. */
export function picker(entries, chosen) {
  const picked = new Set(chosen);
  const boxes = entries.map(([value, text]) => check(text, { checked: picked.has(value), "data-value": value, onchange: (event) => (event.target.checked ? picked.add(value) : picked.delete(value)) }));
  const list = h("div.pick", { tabindex: "-1" }, boxes);
  const filter = h("input.input.tight", { type: "search", placeholder: t("filter"), "aria-label": t("filter"), oninput: (event) => {
    const wanted = event.target.value.trim().toLowerCase();
    boxes.forEach((box, index) => {
      box.hidden = !entries[index][1].toLowerCase().includes(wanted);
    });
  } });
  return { element: h("div.stack", {}, entries.length > 8 ? filter : null, list), chosen: () => entries.map(([value]) => value).filter((value) => picked.has(value)) };
}
