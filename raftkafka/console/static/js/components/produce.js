// The dialog that writes one message.

import { field } from "./parts.js";
import { h, put } from "../dom.js";
import { openDialog } from "./dialog.js";
import { post, segment } from "../api.js";
import { say } from "./notice.js";
import { schemaChoices } from "./produce_schemas.js";
import { t } from "../i18n/texts.js";

/** `partitions`: how many the topic has. `onDone({partition, offset, timestamp_ms})` after each message. `shown`: messages of the topic. */
export function produce(topic, partitions, onDone = () => {}, shown = []) {
  const partition = field(t("partition"), { options: partitionOptions(partitions) });
  const encoding = field(t("produce.encoding"), { options: [["text", t("produce.text")], ["base64", "Base64"]] });
  const key = field(t("key"), { mono: true, placeholder: t("produce.no_key") });
  const value = field(t("value"), { type: "textarea" });
  const headers = field(t("headers"), { type: "textarea", hint: t("produce.headers.hint"), placeholder: "trace=abc" });
  const tombstone = h("input", { type: "checkbox", onchange: () => {
    value.input.disabled = tombstone.checked;
  } });
  const schemas = schemaChoices(topic, shown, () => put(encoding.querySelector("label"), t("produce.raw_encoding")));
  async function part(name, { input }, isNull) {
    const schema = isNull ? null : await schemas.chosen(name);
    const text = isNull ? null : schema === null && encoding.input.value === "base64" ? base64In(input) : input.value;
    return { [name]: text, [`${name}_schema`]: schema };
  }
  const send = async () => {
    const placed = await post(`/topics/${segment(topic)}/messages`, {
      partition: partition.input.value === "" ? null : Number(partition.input.value),
      ...(await part("key", key, key.input.value === "")),
      ...(await part("value", value, tombstone.checked)),
      encoding: encoding.input.value,
      headers: headerLines(headers.input.value),
      headers_encoding: "text",
    }).catch((error) => {
      throw writeFailure(error, t("produce.denied", { topic }));
    });
    say(t("produce.done", placed));
    onDone(placed);
  };
  openDialog({
    title: t("produce.title", { topic }),
    wide: true,
    body: [h("div.fields", {}, partition, encoding, key), schemas.element, value, h("label.check", {}, tombstone, t("produce.null")), headers],
    actions: [{ label: t("produce.send"), kind: "primary", run: send }, { label: t("produce.send_more"), run: async () => {
      await send();
      return false;
    } }],
  });
  value.input.focus();
}

export const partitionOptions = (count) => [["", t("produce.by_key")], ...Array.from({ length: count }, (_, each) => [each, String(each)])];

/** A failed write in the dialog's words. `denied` names the permissions that it needs. */
export function writeFailure(error, denied) {
  if (error.code === "TOPIC_AUTHORIZATION_FAILED") return Object.assign(new Error(denied), { code: error.code });
  if (!error.mayBeDone) return error;
  return new Error(error.status === 0 ? t("produce.unanswered") : t("produce.unsure", { why: error.message }));
}

/** Tools break Base64 into lines, so white space is dropped. */
function base64In(input) {
  const text = input.value.replace(/\s/g, "");
  if (text.length % 4 === 0 && /^[A-Za-z\d+/]*={0,2}$/.test(text)) return text;
  throw new Error(t("produce.not_base64", { label: input.labels[0].textContent }));
}

/** name=value per line; unlike settings, a name may come twice. */
function headerLines(text) {
  return text.split("\n").filter((line) => line.trim() !== "").map((line) => {
    const at = line.indexOf("=");
    if (at < 0 || line.slice(0, at).trim() === "") throw new Error(t("pairs.bad", { line }));
    return [line.slice(0, at).trim(), line.slice(at + 1)];
  });
}
