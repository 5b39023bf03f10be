// Lossless display of bytes and JSON. JSON is reformatted from its source text, because parsing would round a 20-digit
// number. The only change is that escaped letters in strings are decoded.

const INDENT = "  ";
const MOST_HEX_BYTES = 16_384;
const TOKEN = /"(?:[^"\\]|\\.)*"|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null|[{}[\],:]/g;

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
    else parts.push([kindOf(token, after), token.startsWith("\"") ? JSON.stringify(JSON.parse(token)) : token]);
  });
  return parts;
}

const line = (depth) => `\n${INDENT.repeat(depth)}`;

function kindOf(token, after) {
  if (token.startsWith("\"")) return after === ":" ? "k" : "s";
  return /^[tfn]/.test(token) ? "w" : "n";
}

/** Like `hexdump -C`: address, 16 bytes, and their printable characters. */
export function hexDump(octets) {
  const lines = [];
  for (let at = 0; at < Math.min(octets.length, MOST_HEX_BYTES); at += 16) {
    const row = [...octets.slice(at, at + 16)];
    const hex = row.map((each) => each.toString(16).padStart(2, "0"));
    const left = hex.slice(0, 8).join(" ");
    const right = hex.slice(8).join(" ");
    const letters = row.map((each) => (each > 31 && each < 127 ? String.fromCharCode(each) : ".")).join("");
    lines.push(`${at.toString(16).padStart(8, "0")}  ${left.padEnd(23)}  ${right.padEnd(23)}  |${letters}|`);
  }
  if (octets.length > MOST_HEX_BYTES) lines.push("…");
  return `${lines.join("\n")}\n`;
}
