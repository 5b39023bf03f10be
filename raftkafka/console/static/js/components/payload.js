// Lossless display of bytes and JSON. JSON is indented from its source text, because parsing would round a 20-digit
// number. Only the white space between tokens changes.

import { bytes } from "../format.js";
import { h } from "../dom.js";
import { t } from "../i18n/texts.js";

const INDENT = "  ";
const MOST_INDENTS = 40;
const MOST_SPANS = 20_000; // beyond that, colours and marks would stall the page
const MOST_HEX_BYTES = 16_384;
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null|[{}[\],:]/g;

/**
 * Returns an indented object or array as [[kind, text], ...], or null if the text is not JSON.
 * Kinds: k (key), s (string), n (number), w (word), "" (the rest).
 */
export function jsonParts(text) {
  if (!/^\s*[[{]/.test(text)) return null;
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  const tokens = text.match(TOKEN);
  const parts = [];
  let depth = 0;
  tokens.forEach((token, index) => {
    const before = tokens[index - 1];
    const after = tokens[index + 1];
    if (token === "{" || token === "[") {
      depth += 1;
      parts.push(["", token + (after === "}" || after === "]" ? "" : line(depth))]);
    } else if (token === "}" || token === "]") {
      depth -= 1;
      parts.push(["", (before === "{" || before === "[" ? "" : line(depth)) + token]);
    } else if (token === ",") parts.push(["", `,${line(depth)}`]);
    else if (token === ":") parts.push(["", ": "]);
    else parts.push([kindOf(token, after), token]);
  });
  return parts;
}

const line = (depth) => `\n${INDENT.repeat(Math.min(depth, MOST_INDENTS))}`;

function kindOf(token, after) {
  if (token.startsWith("\"")) return after === ":" ? "k" : "s";
  return /^[tfn]/.test(token) ? "w" : "n";
}

/** The text of a key, value or header that the node searches; null if it is shown as bytes. */
export const readable = (part) => (part.decoded ? part.decoded.text : part.text) ?? null;

export const octets = (part) => (part.base64 === undefined ? new TextEncoder().encode(part.text) : Uint8Array.from(atob(part.base64), (character) => character.charCodeAt(0)));

/** Like the node's search, the pattern ignores case and the spaces around JSON's separators. */
export const patternOf = (text) => new RegExp(`(${text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&").replace(/ ?([,:]) ?/g, " ?$1 ?")})`, "iu");

/** The text with a <mark> around each match of `pattern`, which is null or comes from `patternOf`. */
export function marked(text, pattern) {
  const pieces = pattern ? text.split(pattern, MOST_SPANS) : [text];
  return [pieces.map((piece, index) => (index % 2 ? h("mark", {}, piece) : piece)), text.slice(pieces.join("").length)];
}

export const coloured = (parts, pattern) => (parts.length > MOST_SPANS ? marked(parts.map(([, text]) => text).join(""), pattern) : parts.map(([kind, text]) => (kind ? h(`span.${kind}`, {}, marked(text, pattern)) : text)));

/** Like `hexdump -C`: address, 16 bytes, and their printable characters. */
export function hexDump(content) {
  const lines = [];
  for (let at = 0; at < Math.min(content.length, MOST_HEX_BYTES); at += 16) {
    const row = [...content.slice(at, at + 16)];
    const hex = row.map((each) => each.toString(16).padStart(2, "0"));
    const left = hex.slice(0, 8).join(" ");
    const right = hex.slice(8).join(" ");
    const letters = row.map((each) => (each > 31 && each < 127 ? String.fromCharCode(each) : ".")).join("");
    lines.push(`${at.toString(16).padStart(8, "0")}  ${left.padEnd(23)}  ${right.padEnd(23)}  |${letters}|`);
  }
  if (content.length > MOST_HEX_BYTES) lines.push(t("message.hex.cut", { size: bytes(MOST_HEX_BYTES) }));
  return `${lines.join("\n")}\n`;
}
