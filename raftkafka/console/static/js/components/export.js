// Messages as a file: CSV for spreadsheets, or JSON lines with the fields of POST /topics/{topic}/messages, and offset and time.
// Key and value are the stored bytes. What a schema has decoded, and the state of a transaction, come in further fields.

import { field } from "./parts.js";
import { get, segment } from "../api.js";
import { gapsOf, Reading } from "./reading.js";
import { h, put } from "../dom.js";
import { isDate, number } from "../format.js";
import { octets } from "./payload.js";
import { openDialog } from "./dialog.js";
import { say } from "./notice.js";
import { t } from "../i18n/texts.js";

const MOST = 5_000;
const PAGE = 500;
const NO_TIMESTAMP = -1;
const BYTE_ORDER_MARK = "\uFEFF"; // without it, Excel does not read UTF-8
const FORMULA = /^[' ]*[=+\-@\t\r\n]/; // as in operations/text_formats/offsets_file.py

const isText = (part) => part === null || typeof part.text === "string";
const base64 = (part) => part.base64 ?? btoa(Array.from(octets(part), (each) => String.fromCharCode(each)).join(""));
const parts = ({ key, value, headers }) => [key, value, ...headers.map(([, part]) => part)];
const hasSchema = (part) => (part?.decoded?.schema_id ?? null) !== null;
export const isCut = (part) => part?.truncated || part?.decoded?.truncated;

/** Fields that most messages lack. A file has them only if a message needs them. */
const EXTRAS = Object.entries({
  decoded_key: ({ key }) => (hasSchema(key) ? key.decoded.text : null),
  decoded_value: ({ value }) => (hasSchema(value) ? value.decoded.text : null),
  key_message: ({ key }) => key?.decoded?.message ?? null,
  value_message: ({ value }) => value?.decoded?.message ?? null,
  transaction: ({ transaction }) => transaction ?? null,
  delivery: ({ delivery }) => delivery ?? null,
  headers_omitted: ({ headers_omitted: count }) => count || null,
});
const extras = (messages) => EXTRAS.filter(([, read]) => messages.some((each) => read(each) !== null));

/** A cell that a spreadsheet would take for a formula gets an apostrophe, which makes it text. */
function cell(value) {
  const text = String(value ?? "");
  const safe = FORMULA.test(text) ? `'${text}` : text;
  return /[",;\r\n\t]|^\s|\s$/.test(safe) ? `"${safe.replaceAll("\"", "\"\"")}"` : safe;
}

export function toCsv(messages) {
  const isPlain = (part) => isText(part) && !hasSchema(part); // a schema id may be valid UTF-8, but has NUL bytes
  const written = (part, asText = isPlain(part)) => (part === null ? null : asText ? part.text : base64(part));
  const headersOf = ({ headers }) => {
    const asText = headers.every(([, part]) => isPlain(part)); // the column `base64` speaks for all of them
    return headers.length ? JSON.stringify(headers.map(([name, part]) => [name, written(part, asText)])) : "";
  };
  const timeOf = (ms) => (ms === NO_TIMESTAMP ? null : isDate(ms) ? new Date(ms).toISOString() : ms);
  const more = extras(messages);
  const rows = messages.map((each) => [
    each.partition, each.offset, timeOf(each.timestamp_ms), written(each.key), written(each.value), headersOf(each),
    [["key", [each.key]], ["value", [each.value]], ["headers", each.headers.map(([, part]) => part)]].filter(([, list]) => !list.every(isPlain)).map(([name]) => name).join(" "),
    ...more.map(([, read]) => read(each)),
  ]);
  return BYTE_ORDER_MARK + [["partition", "offset", "time", "key", "value", "headers", "base64", ...more.map(([name]) => name)], ...rows].map((row) => `${row.map(cell).join(",")}\r\n`).join("");
}

/** As in the API, `encoding` covers key, value and headers: all use base64 if any of them is binary. */
export function toJsonLine(message) {
  const encoding = parts(message).every(isText) ? "text" : "base64";
  const written = (part) => (part === null ? null : encoding === "text" ? part.text : base64(part));
  const { partition, offset, timestamp_ms, key, value, headers } = message;
  return JSON.stringify({ partition, offset, timestamp_ms, key: written(key), value: written(value), headers: headers.map(([name, part]) => [name, written(part)]), encoding, ...Object.fromEntries(extras([message]).map(([name, read]) => [name, read(message)])) });
}

/** The message with all its bytes: a list has only the beginning of large ones, and their first headers. */
export async function whole(topic, message, signal = undefined) {
  if (!parts(message).some(isCut) && !message.headers_omitted) return message;
  const found = await get(`/topics/${segment(topic)}/partitions/${message.partition}/messages/${message.offset}`, {}, signal);
  if (String(found.timestamp_ms) !== String(message.timestamp_ms)) throw new Error(t("messages.recreated"));
  return found;
}

/** `list`: the page's Reading or Following. The export reads on in a copy, so the page and its search are not affected. */
export function exportMessages(list) {
  const { topic } = list;
  const shown = { ...list };
  const reading = list instanceof Reading && !list.isAtEnd ? new Reading(list) : null;
  const count = shown.rows.length;
  const format = field(t("export.format"), { options: [["csv", t("export.csv")], ["jsonl", t("export.jsonl")]] });
  const which = field(t("export.which"), { options: [["shown", t("export.shown", { count, shown: number(count) })], ...(reading === null ? [] : [["all", t("export.all")]])] });
  const progress = h("p.small.muted", { role: "status" });
  const closing = new AbortController();

  async function firstMatches() {
    while (!reading.isAtEnd && reading.rows.length <= MOST) {
      await reading.step(PAGE, closing.signal);
      put(progress, t("export.progress", { shown: number(reading.rows.length), scanned: number(reading.scanned) }));
    }
    return { ...reading, rows: reading.rows.slice(0, MOST), cut: reading.rows.length > MOST ? t("export.cut", { shown: number(MOST) }) : null };
  }

  openDialog({
    title: t("export.title", { topic }),
    body: [format, which, progress],
    closingStops: true,
    onClose: () => closing.abort(),
    actions: [{ label: t("export.run"), kind: "primary", run: async () => {
      const found = which.input.value === "all" ? await firstMatches() : shown;
      const messages = [];
      for (const each of found.rows) messages.push(await whole(topic, each, closing.signal));
      closing.signal.throwIfAborted();
      const isCsv = format.input.value === "csv";
      download(`${topic}.${format.input.value}`, isCsv ? toCsv(messages) : messages.map((each) => `${toJsonLine(each)}\n`).join(""), isCsv ? "text/csv" : "application/x-ndjson");
      const lacks = [found.cut, ...Object.values(gapsOf(found))].filter(Boolean);
      if (lacks.length) say(lacks.join(" "), { key: "export", stays: true });
    } }],
  });
}

function download(name, text, type) {
  const address = URL.createObjectURL(new Blob([text], { type: `${type};charset=utf-8` }));
  const link = h("a", { href: address, download: name });
  document.body.append(link);
  link.click();
  link.remove();
  setTimeout(() => URL.revokeObjectURL(address), 60_000);
}
