// Settings as a table, and the dialog that changes one.

import { field } from "./parts.js";
import { bytes, duration, period } from "../format.js";
import { h } from "../dom.js";
import { openDialog } from "./dialog.js";
import { t } from "../i18n/texts.js";

export function configColumns(edit = null) {
  return [
    { name: "name", title: t("name"), width: "minmax(150px, 1.4fr)", mono: true, show: (row) => row.name, sort: (row) => row.name },
    { name: "value", title: t("value"), width: "minmax(90px, 1.2fr)", mono: true, show: shown, sort: (row) => row.value },
    { name: "source", title: t("source"), width: "minmax(110px, .8fr)", show: (row) => sourceName(row), sort: (row) => row.source },
    ...(edit === null ? [] : [{ name: "edit", title: "", width: "72px", right: true, show: (row) => (row.read_only ? "" : h("button.button.small", { type: "button", "aria-label": t("configs.edit.one", { name: row.name }), onclick: () => edit(row) }, t("edit"))) }]),
  ];
}

const LONG_MAX = "9223372036854775807";

/** The raw value with a readable form next to it: 604800000 is seven days. */
function shown({ name, value }) {
  if (value === null || value === undefined) return "–";
  const words = meaning(name, value);
  return words === null ? value : h("span", { title: `${value} (${words})` }, value, h("span.muted.meaning", {}, words));
}

function meaning(name, value) {
  if (value === LONG_MAX) return t("configs.no_limit");
  const amount = Number(value);
  if (!/^\d+$/.test(value) || amount < 1_000) return null;
  if (/[.]bytes$/.test(name)) return bytes(amount);
  return /[.]ms$/.test(name) ? duration(amount) : null;
}

/** A value for a sentence. A user who meant 30 days reads "30 milliseconds". */
export function inWords(name, value) {
  const format = name.endsWith(".ms") ? period : name.endsWith(".bytes") ? bytes : null;
  if (!value) return t("none");
  if (format === null || value === "-2") return value; // -2: as much as the whole log
  return value === LONG_MAX || Number(value) < 0 ? t("configs.no_limit") : format(Number(value));
}

/** Translates Kafka's source names, to show whether a value is set here or inherited. */
function sourceName({ source }) {
  const text = { DYNAMIC_TOPIC_CONFIG: "source.topic", DYNAMIC_GROUP_CONFIG: "source.group", DEFAULT_CONFIG: "source.default", STATIC_BROKER_CONFIG: "source.file" }[source];
  return text ? t(text) : String(source ?? "–").toLowerCase().replaceAll("_", " ");
}

const unitHint = (name) => (/[.]ms$/.test(name) ? t("configs.hint.ms") : /[.]bytes$/.test(name) ? t("configs.hint.bytes") : null);

/** Calls `save({set, delete})` with the key and its new value, or with the key to reset. The dialog stays if that returns false. */
export function editConfig(row, save) {
  const value = field(t("value"), { value: row.value ?? "", mono: true, hint: unitHint(row.name) });
  const isOwn = /topic|group/i.test(row.source ?? "");
  openDialog({
    title: row.name,
    body: [row.documentation ? h("p.muted", {}, row.documentation) : null, value, row.default === null || row.default === undefined ? null : h("p.small.muted", {}, t("configs.default", { value: row.default === "" ? "\"\"" : row.default }))],
    actions: [
      { label: t("save"), kind: "primary", run: () => save({ set: { [row.name]: value.input.value.trim() }, delete: [] }) },
      ...(isOwn ? [{ label: t("configs.reset"), run: () => save({ set: {}, delete: [row.name] }) }] : []),
    ],
  });
}
