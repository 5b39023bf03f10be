// Reads numbers and times from fields. Each reader throws an error that names the field, in the form's words.

import { number, parseTime, zone, zonedTime } from "../format.js";
import { field } from "./parts.js";
import { parse } from "../api.js";
import { t } from "../i18n/texts.js";

const labelOf = (input) => input.getAttribute("aria-label") ?? input.parentNode.querySelector("label").textContent;

/** A browser gives "" for a number field that holds `1e`, so that must not count as empty. */
const isEmpty = (input) => input.value.trim() === "" && !input.validity.badInput;

function wholeOf(text, label, { least = 0, most = Infinity }) {
  const value = /^[+-]?\d+$/.test(text.trim()) ? parse(String(BigInt(text))) : NaN;
  if (value >= least && value <= most) return value;
  throw new Error(most === Infinity ? t(least === -Infinity ? "field.whole" : "field.least", { label, least: number(least) }) : t("field.range", { label, least: number(least), most: number(most) }));
}

/** A whole number from `least` (0) to `most`. With `optional`, an empty field is null. */
export function whole({ input }, { optional = false, ...bounds } = {}) {
  return optional && isEmpty(input) ? null : wholeOf(input.value, labelOf(input), bounds);
}

/** Whole numbers with commas or spaces between them, such as broker ids. With `optional`, an empty field is null. */
export function wholes({ input }, { optional = false, ...bounds } = {}) {
  if (optional && isEmpty(input)) return null;
  const label = labelOf(input);
  if (!/^\d+(?:(?:\s*,\s*|\s+)\d+)*$/.test(input.value.trim())) throw new Error(t("field.wholes", { label }));
  return input.value.match(/\d+/g).map((each) => wholeOf(each, label, bounds));
}

/** A number above 0 that may have a fraction. With `optional`, an empty field is null. */
export function positive({ input }, { optional = false } = {}) {
  if (optional && isEmpty(input)) return null;
  const value = Number(input.value);
  if (value > 0 && Number.isFinite(value)) return value;
  throw new Error(t("field.positive", { label: labelOf(input) }));
}

/** A field for a time, which shows `ms` with its offset from UTC, as `rk` takes it. Read it with `moment`. */
export function timeField(label, ms, more = {}) {
  const element = field(label, { value: Number.isFinite(ms) ? zonedTime(ms).replace(".000", "") : "", mono: true, hint: t("field.time.hint", { zone: zone() }), ...more });
  element.classList.add("time");
  return element;
}

/** The milliseconds of a `timeField`. */
export function moment({ input }) {
  const ms = parseTime(input.value);
  if (ms >= 0) return ms;
  throw new Error(t("field.time", { label: labelOf(input), example: zonedTime(Date.now()).replace(/\.\d+/, "") }));
}
