// One message in full: decoded, as text, or bytes in hex; and its short form for a row of a table.

import { bytes, number, zonedTime } from "../format.js";
import { h, put } from "../dom.js";
import { copy, resend } from "./resend.js";
import { coloured, hexDump, jsonParts, marked, octets, readable } from "./payload.js";
import { formatPill } from "./schema.js";
import { openDialog } from "./dialog.js";
import { problem } from "./notice.js";
import { t } from "../i18n/texts.js";
import { button, pill, tabs } from "./parts.js";
import { isCut, toJsonLine, whole } from "./export.js";

const PREVIEW_CHARACTERS = 300;
const BEFORE_MATCH = 14;

/** `pattern` is what the user has searched for, or null. The preview starts shortly before its first match. */
export function preview(part, pattern = null) {
  if (part === null) return h("span.muted", {}, "null");
  const text = readable(part);
  const reason = part.decoded?.problem;
  if (text === null) return h("span.muted", { title: reason }, t("message.binary", { size: bytes(part.size) }), reason ? h("span.warn", {}, ` · ${reason}`) : null);
  const at = pattern === null ? 0 : text.search(pattern);
  const start = at > 2 * BEFORE_MATCH ? at - BEFORE_MATCH : 0;
  const message = part.decoded?.message;
  return h("span", { title: text.slice(0, PREVIEW_CHARACTERS) }, message ? h(reason ? "span.warn" : "span.muted", { title: reason ?? message }, `${message.split(".").at(-1)} `) : null, start ? "…" : null, marked(text.slice(start, start + PREVIEW_CHARACTERS), pattern));
}

export const transactionPill = ({ transaction }) => (transaction ? pill(t(`message.transaction.${transaction}`), transaction === "open" ? "warn" : "bad") : null);

export const deliveryPill = ({ delivery }) => (delivery ? pill(t(`message.delivery.${delivery}`), delivery === "cancelled" ? "bad" : "") : null);

/** Calls `onResent()` after the message is resent. `patterns`: what to mark in the key, the value and the headers. */
export function showMessage(topic, message, onResent = () => {}, patterns = {}) {
  const value = h("div.stack");
  const show = (part) => put(value, origin(part), payload(part, patterns.value), isCut(part) ? h("div.bar", {}, h("span.small.muted", {}, t("message.truncated", { size: bytes(part.size) })), button(t("message.whole"), () => attempt(async () => show((await whole(topic, message)).value)), { kind: "small" })) : null);
  const line = h("span.small.muted", { role: "status" });
  async function attempt(act) {
    try {
      await act();
    } catch (error) {
      put(line, problem(error));
    }
  }
  const copied = (text) => attempt(async () => {
    await copy(text(await whole(topic, message)), opened.dialog);
    put(line, t("copy.done"));
  });
  show(message.value);
  const opened = openDialog({
    title: t("message.title", { partition: message.partition, offset: number(message.offset) }),
    wide: true,
    body: [
      h("dl.facts", {},
        h("dt", {}, t("topic")), h("dd.mono", {}, topic),
        h("dt", {}, t("time")), h("dd.num", {}, zonedTime(message.timestamp_ms)),
        message.transaction ? [h("dt", {}, t("message.transaction")), h("dd", {}, transactionPill(message))] : null,
        message.delivery ? [h("dt", {}, t("message.delivery")), h("dd", {}, deliveryPill(message))] : null,
        h("dt", {}, t("key")), h("dd", {}, origin(message.key), payload(message.key, patterns.key, !origin(message.key)), cutNote(message.key)),
        message.headers.map(([name, part]) => [h("dt.mono", {}, marked(name, patterns.headers)), h("dd", {}, payload(part, patterns.headers, true), cutNote(part))])),
      message.headers_omitted ? h("p.small.muted", {}, t("message.headers.omitted", { shown: number(message.headers_omitted) })) : null,
      h("h3", {}, t("value"), " ", h("span.small.muted", {}, message.value === null ? "" : bytes(message.value.size))),
      value,
      h("div.bar", {}, button(t("copy.value"), () => copied(({ value: part }) => (part === null ? "" : (part.decoded?.format === "json" ? part.text : named(part)) ?? part.text ?? part.base64))), button(t("copy.message"), () => copied(toJsonLine)),
        button(t("resend.action"), () => resend(topic, message, () => {
          opened.close();
          onResent();
        })), line),
    ],
  });
}

const cutNote = (part) => (isCut(part) ? h("p.small.muted", {}, t("message.start", { size: bytes(part.size) })) : null);

/** The text with the name of its Protobuf message, as the encoder reads it. Without that, a copy could become another message. */
function named(part) {
  const text = readable(part);
  if (!part.decoded?.message) return text;
  const members = text.startsWith("{") ? text.slice(1, -1) : `"@value":${text}`;
  return `{"@message":${JSON.stringify(part.decoded.message)}${members ? "," : ""}${members}}`;
}

/** The format and the schema of a key or value, and why it is shown as bytes or may differ from what was sent. */
function origin(part) {
  const { format = "json", schema_id: id, problem: reason, message = null } = part?.decoded ?? {};
  if (format === "json" && !reason) return null;
  return h("div.bar", {}, format === "bytes" ? h("span.warn", {}, t("message.undecoded", { reason })) : formatPill(format), message === null ? null : h("code", {}, message), id === null ? null : h("a", { href: `#/schemas/ids/${id}` }, t("schemas.numbered", { id })), reason && format !== "bytes" ? h("span.warn", {}, reason) : null);
}

/** Shows every applicable view of the bytes, or only the best one if `small`. Hex always shows the stored bytes. */
function payload(part, pattern, small = false) {
  if (part === null) return h("span.muted", {}, t("message.null"));
  if (part.size === 0) return h("span.muted", {}, t("message.empty"));
  const text = readable(part);
  if (small) return h("code", {}, text === null ? hexDump(octets(part)).trim() : marked(text, pattern));
  const json = text === null ? null : jsonParts(text);
  const box = (content) => h("pre.payload", { tabindex: "0" }, content);
  const ways = [];
  if (json !== null) ways.push(["json", "JSON", () => box(coloured(json, pattern))]);
  if (text !== null) ways.push(["text", t("message.text"), () => box(marked(text, pattern))]);
  if (part.text !== undefined && part.text !== text && (text === null || part.decoded.format === "json")) ways.push(["stored", t("message.stored"), () => box(part.text)]);
  ways.push(["hex", t("message.hex"), () => h("pre.payload.hex", { tabindex: "0" }, hexDump(octets(part)))]);
  return tabs(ways, { chosen: ways[0][0], onChoose: () => {} });
}
