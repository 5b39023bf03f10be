// A step on many things, and the dialog that says what became of each.

import { Table } from "./table.js";
import { h } from "../dom.js";
import { number } from "../format.js";
import { openDialog } from "./dialog.js";
import { pill } from "./parts.js";
import { t } from "../i18n/texts.js";
import { words } from "./notice.js";

/** Calls `step(name)` for one name after the other, also after a failure. Resolves to the outcomes for `showOutcomes`. */
export async function stepThrough(names, step) {
  const outcomes = [];
  for (const name of names) outcomes.push(await step(name).then((text) => ({ name, text, error: null }), (error) => ({ name, error })));
  return outcomes;
}

/** `outcomes`: [{name, error, text}]. `error` is null if the step was done, and `text` may then say what happened. */
export function showOutcomes(title, outcomes) {
  const failed = outcomes.filter(({ error }) => error);
  const rows = [...failed, ...outcomes.filter(({ error }) => !error)].map(({ name, error, text }) => ({
    name, state: error ? (error.mayBeDone ? "unknown" : "failed") : "done", text: error ? words(error).text : text ?? "",
  }));
  const table = new Table({ label: t("result"), key: (row) => row.name, short: true, columns: [
    { name: "name", title: t("name"), width: "minmax(120px, 1fr)", show: (row) => row.name },
    { name: "state", title: t("result"), width: "90px", show: ({ state }) => pill(t(`outcome.${state}`), { done: "good", unknown: "warn", failed: "bad" }[state]) },
    { name: "text", title: "", width: "minmax(160px, 2fr)", show: (row) => row.text },
  ] });
  table.setRows(rows);
  return openDialog({ title, wide: true, body: [h("p", { role: "status" }, t("outcome.count", { done: number(outcomes.length - failed.length), all: number(outcomes.length) })), table.element] });
}
