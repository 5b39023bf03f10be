// The part of the Produce dialog that decides whether a schema encodes the key and the value.

import { get, segment } from "../api.js";
import { h, put } from "../dom.js";
import { field } from "./parts.js";
import { formatName } from "./schema.js";
import { t } from "../i18n/texts.js";
import { words } from "./notice.js";

const PARTS = ["key", "value"];

/** For the key and the value: the latest schema, null if there is none, or {problem} if that is unknown. */
export const topicSchemas = (topic, seen = {}) => get(`/topics/${segment(topic)}/schemas`, seen)
  .catch((error) => Object.fromEntries(PARTS.map((part) => [part, { problem: words(error).text }])));

/**
 * `shown`: messages of the topic, which suggest a subject and a Protobuf message. `onFound()` is called if a schema applies.
 * `chosen(part)` gives the API's `key_schema` or `value_schema`, and throws if the user has yet to decide.
 */
export function schemaChoices(topic, shown, onFound) {
  const element = h("div.stack", { hidden: true });
  const seen = Object.fromEntries(PARTS.map((part) => [part, shown.map((each) => each[part]?.decoded).find((each) => each?.schema_id && !each.problem)]));
  const choices = topicSchemas(topic, { key_schema_id: seen.key?.schema_id, value_schema_id: seen.value?.schema_id }).then((found) => {
    const made = new Map(PARTS.filter((part) => found[part] !== null).map((part) => [part, choice(part, found[part], seen[part]?.message)]));
    put(element, [...made.values()].map((each) => each.element));
    element.hidden = made.size === 0;
    if (PARTS.some((part) => found[part]?.subject)) onFound();
    return made;
  });
  return { element, chosen: async (part) => (await choices).get(part)?.chosen() ?? null };
}

/** Raw bytes among encoded records break their consumers, so a schema that may exist never leads to them by default. */
function choice(part, { problem = null, subject, version, format, messages = [] }, seenMessage) {
  const first = problem === null ? ["schema", t("produce.encoded", { format: formatName(format), subject, version })] : ["", t("produce.undecided")];
  const message = field(t(`produce.message.${part}`), { options: messages.map((name) => [name, name]), value: seenMessage ?? "" });
  const how = field(t(`produce.format.${part}`), {
    options: [first, ["raw", t("produce.raw")]],
    hint: problem === null ? null : t("produce.unknown_schema", { problem }),
    onchange: () => {
      message.input.disabled = how.input.value === "raw";
    },
  });
  const hasSeveral = messages.length > 1;
  const chosen = () => {
    if (how.input.value === "") throw new Error(t(`produce.decide.${part}`));
    return how.input.value === "raw" ? null : { subject, version, message: hasSeveral ? message.input.value : null };
  };
  return { element: h("div.fields", {}, how, hasSeveral ? message : null), chosen };
}
