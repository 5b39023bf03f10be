// Numbers, sizes and times as people read them, in the language of the page.

import { language, t } from "./i18n/texts.js";

const made = new Map();

function formatter(kind, options) {
  const key = `${language()} ${kind.name} ${JSON.stringify(options)}`;
  if (!made.has(key)) made.set(key, new kind(language(), options));
  return made.get(key);
}

const absent = (value) => value === null || value === undefined || Number.isNaN(value);

export const number = (value) => (absent(value) ? "–" : formatter(Intl.NumberFormat, {}).format(value instanceof Number ? String(value) : value));

/** The sum of figures. It is unknown if one of them is. */
export const sum = (values) => (values.some(absent) ? null : values.reduce((total, each) => total + each, 0));

/** 3 significant digits: 12, 1.23k, 45.6M. */
export const short = (value) => {
  if (absent(value)) return "–";
  if (Math.abs(value) < 1_000) return formatter(Intl.NumberFormat, { maximumSignificantDigits: 3 }).format(value);
  return formatter(Intl.NumberFormat, { notation: "compact", maximumSignificantDigits: 3 }).format(value);
};

/** Formats a fraction from 0 to 1, never rounding up to 100%. */
export const percent = (share) => formatter(Intl.NumberFormat, { style: "percent" }).format(Math.floor(Math.min(1, share) * 100) / 100);

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

export function bytes(value) {
  if (absent(value)) return "–";
  let index = 0;
  let size = value;
  while (Math.abs(size) >= 1024 && index < UNITS.length - 1) {
    size /= 1024;
    index += 1;
  }
  const digits = index === 0 || size >= 100 ? 0 : 1;
  return `${formatter(Intl.NumberFormat, { maximumFractionDigits: digits }).format(size)} ${UNITS[index]}`;
}

export const bytesRate = (value) => (absent(value) ? "–" : `${bytes(value)}/s`);

export function milliseconds(value) {
  if (absent(value)) return "–";
  const digits = value < 10 ? 2 : value < 100 ? 1 : 0;
  return `${formatter(Intl.NumberFormat, { maximumFractionDigits: digits }).format(value)} ms`;
}

const CLOCK = { hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" };

/** A producer may set any int64, such as nanoseconds. Dates end with the year 9999. */
export const isDate = (ms) => Math.abs(ms) < Date.UTC(10_000, 0);

const padded = (value, digits = 2) => String(value).padStart(digits, "0");

/** ISO 8601 in the browser's time zone and in every language, as in 2026-03-01 14:05:09.120. */
export function time(ms, { zoned = false } = {}) {
  if (absent(ms) || ms === -1) return "–";
  if (ms < 0 || !isDate(ms)) return String(ms);
  const at = new Date(Number(ms));
  const day = `${at.getFullYear()}-${padded(at.getMonth() + 1)}-${padded(at.getDate())}`;
  const hour = `${padded(at.getHours())}:${padded(at.getMinutes())}:${padded(at.getSeconds())}.${padded(at.getMilliseconds(), 3)}`;
  return zoned ? `${day}T${hour}${offsetOf(at)}` : `${day} ${hour}`;
}

function offsetOf(date) {
  const minutes = Math.round(-date.getTimezoneOffset());
  return `${minutes < 0 ? "-" : "+"}${padded(Math.floor(Math.abs(minutes) / 60))}:${padded(Math.abs(minutes) % 60)}`;
}

/** For a time that people pass on, in an address or to `rk`: one word, with its offset from UTC. */
export const zonedTime = (ms) => time(ms, { zoned: true });

const ISO = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?))? ?(Z|[+-]\d\d:\d\d)?$/i;

/** The milliseconds of an ISO 8601 time, or NaN. A time without an offset is in the browser's zone. */
export function parseTime(text) {
  const [, day, hour = "00:00", offset = ""] = ISO.exec(text.trim()) ?? [];
  const isDay = day !== undefined && new Date(day).getUTCDate() === Number(day.slice(-2)); // Date reads 30 February as March
  return isDay ? Date.parse(`${day}T${hour}${offset.toUpperCase()}`) : NaN;
}

/** The browser's time zone, for the title of a column of times. */
export const zone = () => formatter(Intl.DateTimeFormat, CLOCK).resolvedOptions().timeZone;

export const clock = (ms) => (isDate(ms) ? formatter(Intl.DateTimeFormat, CLOCK).format(ms) : String(ms));

/** Formats a duration in its two largest units. */
export function duration(ms) {
  if (absent(ms)) return "–";
  const s = Math.max(0, Math.round(ms / 1000));
  const parts = { d: Math.floor(s / 86_400), h: Math.floor(s / 3_600) % 24, min: Math.floor(s / 60) % 60, s: s % 60 };
  const names = Object.keys(parts);
  const first = Math.max(0, names.findIndex((name) => parts[name] > 0));
  if (s === 0) return t("duration.s", { s });
  return names.slice(first, first + 2).filter((name) => parts[name] > 0).map((name) => t(`duration.${name}`, parts)).join(" ");
}

const SPANS = [["day", 86_400_000], ["hour", 3_600_000], ["minute", 60_000], ["second", 1_000], ["millisecond", 1]];

/** A configured period in words, in the largest unit that it fills: 7 days, 1.5 hours. */
export function period(ms) {
  const [unit, size] = SPANS.find(([, each]) => ms >= each) ?? SPANS.at(-1);
  return formatter(Intl.NumberFormat, { style: "unit", unit, unitDisplay: "long", maximumFractionDigits: 1 }).format(ms / size);
}

/** Node ids start at 0. A missing node is null or -1. */
export const isNode = (id) => (id ?? -1) >= 0;
