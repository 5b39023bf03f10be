// The dialog that registers a schema. A refusal of the registry appears in it, and the text stays for a correction.

import { get, isDenied, post, segment } from "../api.js";
import { field, filled } from "./parts.js";
import { formatName, schemaText } from "./schema.js";
import { go, reopen } from "../router.js";
import { h } from "../dom.js";
import { openDialog } from "./dialog.js";
import { say } from "./notice.js";
import { t } from "../i18n/texts.js";

const FORMATS = ["AVRO", "PROTOBUF", "JSON"];
const REFERENCE = /^([^=]+)=(.+)\/(\d+)$/; // as `rk schema register --reference` takes it
const NAME_MAX = 4_000;
const VERSION_MAX = 2 ** 31 - 1;

/** A new version of `name` starts as a copy of its latest schema, `from`. The node refuses it if that is no longer the latest. */
export function registerSchema(name = "", from = null) {
  const subject = field(t("schemas.subject"), { value: name, mono: true, required: true, maxlength: String(NAME_MAX), readOnly: from !== null, hint: from === null ? t("register.subject.hint") : null });
  const format = field(t("export.format"), { value: from?.format ?? FORMATS[0], options: FORMATS.map((each) => [each, formatName(each)]) });
  const schema = field(t("schemas.schema"), { type: "textarea", rows: "12", required: true, value: from === null ? "" : schemaText(from) });
  const known = (from?.references ?? []).map(([used, each]) => `${used}=${each.subject}/${each.version}`);
  const references = field(t("schemas.references"), { type: "textarea", rows: "1", class: "brief", value: known.join("\n"), hint: t("register.references.hint") });
  const base = from && h("p.small.muted", {}, t("register.based_on", { version: from.versions[0].version }));
  openDialog({ title: t("register.action"), wide: true, body: [h("div.fields", {}, subject, format), base, schema, references], actions: [{ label: t("register.run"), kind: "primary", run: async () => {
    const chosen = from === null ? filled(subject) : name;
    const { id, version } = await post("/schemas", {
      subject: chosen, format: format.input.value, schema: schema.input.value, references: referencesIn(references.input.value),
      based_on: from && { id: from.id, version: from.versions[0].version },
    }).catch((error) => {
      throw error.code === "SUBJECT_CHANGED" ? new Error(t("register.changed", { subject: chosen, version: from.versions[0].version })) : error;
    });
    say(t("register.done", { subject: chosen, version, id }));
    // WRITE on a subject does not include READ, which its page needs.
    if (await get("/schemas/version", { subject: chosen, version }).then(() => false, isDenied)) reopen();
    else go(`/schemas/${segment(chosen)}`, { version });
  } }] });
  if (from !== null) schema.input.focus();
}

function referencesIn(text) {
  return text.split("\n").map((line) => line.trim()).filter(Boolean).map((line) => {
    const found = REFERENCE.exec(line);
    if (found === null) throw new Error(t("register.references.bad", { line }));
    const version = Number(found[3]);
    if (version < 1 || version > VERSION_MAX) throw new Error(t("register.references.version", { line }));
    return { name: found[1], subject: found[2], version };
  });
}
