// The offset reset dialog. Apply sends the offsets of the preview on screen, and any edit of the form drops that preview.

import { ask, post, segment } from "../api.js";
import { field, filled } from "./parts.js";
import { h, put } from "../dom.js";
import { moment, timeField, whole, wholes } from "./inputs.js";
import { problem, say } from "./notice.js";
import { Table } from "./table.js";
import { number } from "../format.js";
import { openDialog } from "./dialog.js";
import { t } from "../i18n/texts.js";

const TARGETS = ["earliest", "latest", "offset", "timestamp_ms", "shift"];
const HOUR_MS = 3_600_000;
const PARTITION_MAX = 2 ** 31 - 1;
const OFFSET_MAX = 2 ** 62;

const topicsOf = (rows) => [...new Set(rows.map(({ topic }) => topic))].sort();

/** Returns {follow}, which the caller gives each newer state of the group. */
export function resetOffsets(group, onDone) {
  const path = `/groups/${segment(group.id)}/reset`;
  const topics = topicsOf(group.offsets);
  const topic = field(t("topic"), { value: topics.length === 1 ? topics[0] : "", mono: true, list: "reset-topics", oninput: forget, ...(topics.length ? { placeholder: t("reset.all"), hint: t("reset.topic.hint") } : {}) });
  const partitions = field(t("partitions"), { placeholder: t("reset.all"), mono: true, hint: t("reset.partitions.hint"), oninput: forget });
  const target = field(t("reset.to"), { options: TARGETS.map((each) => [each, t(`reset.to.${each}`)]), onchange: showAmount });
  const amount = field(t("reset.offset"), { value: "0", mono: true, oninput: forget });
  const time = timeField(t("reset.moment"), Math.floor((Date.now() - HOUR_MS) / 1000) * 1000, { oninput: forget });
  const members = h("div.maybe");
  const preview = h("div.stack");
  let stored = []; // the topics in which the group has offsets
  let seen = null; // the previewed offsets, the only ones that may be applied
  let edits = 0;
  const { dialog } = openDialog({
    title: t("reset.title", { group: group.id }),
    wide: true,
    body: [
      h("p.muted", {}, t("reset.text")),
      group.progress_of === null ? null : h("p.warn", {}, t("group.progress", { owner: group.progress_of })),
      members,
      h("div.fields", {}, topic, partitions, target, amount, time), preview,
      h("datalist", { id: "reset-topics" }, topics.map((each) => h("option", { value: each }))),
    ],
    actions: [{ label: t("reset.preview"), kind: "primary", run: look }, { label: t("reset.run"), kind: "danger", run: apply }],
  });
  const run = dialog.querySelector("footer .danger");
  showAmount();
  follow(group);
  return { follow };

  function follow(now) {
    stored = topicsOf(now.offsets.filter(({ committed }) => committed !== null));
    const text = now.members.length ? t("reset.not_empty", { count: now.members.length }) : "";
    if (text !== members.textContent) put(members, text ? problem(text) : null);
  }

  function forget() {
    edits += 1;
    seen = null;
    put(preview);
    run.hidden = true;
  }

  function showAmount() {
    const chosen = target.input.value;
    amount.hidden = chosen !== "offset" && chosen !== "shift";
    time.hidden = chosen !== "timestamp_ms";
    amount.querySelector("label").textContent = t(chosen === "shift" ? "reset.shift" : "reset.offset");
    forget();
  }

  function wanted() {
    const name = topics.length ? topic.input.value.trim() || null : filled(topic);
    const numbers = wholes(partitions, { optional: true, most: PARTITION_MAX });
    if (name === null && numbers !== null) throw new Error(t("reset.needs_topic"));
    return { topic: name, partitions: numbers, to: to() };
  }

  function to() {
    const chosen = target.input.value;
    if (chosen === "timestamp_ms") return { timestamp_ms: moment(time) };
    if (chosen !== "offset" && chosen !== "shift") return { [chosen]: true };
    const value = whole(amount, { least: chosen === "offset" ? 0 : -Infinity });
    return { [chosen]: Math.abs(value) > OFFSET_MAX ? Math.sign(value) * OFFSET_MAX : value }; // either is beyond the log
  }

  function othersThan(offsets) {
    const reset = new Set(topicsOf(offsets));
    return stored.filter((each) => !reset.has(each)).join(", ");
  }

  async function look() {
    forget();
    const asked = edits;
    const { offsets } = await ask(path, { ...wanted(), dry_run: true });
    if (asked !== edits) return dialog.open && look(); // the form has changed meanwhile
    const table = new Table({ label: t("reset.preview"), key: (row) => `${row.topic}-${row.partition}`, short: true, columns: [
      { name: "topic", title: t("topic"), width: "minmax(90px, 2fr)", show: (row) => row.topic },
      { name: "partition", title: t("partition"), right: true, width: "68px", show: (row) => number(row.partition) },
      { name: "before", title: t("reset.before"), right: true, show: (row) => number(row.before) },
      { name: "after", title: t("reset.after"), right: true, show: (row) => h("b", {}, number(row.after)) },
    ] });
    table.setRows(offsets);
    const others = othersThan(offsets);
    put(preview, h("h3", {}, t("reset.preview")), h("div.card", {}, table.element), others ? h("p.warn", {}, t("reset.others", { topics: others })) : null);
    seen = offsets;
    run.hidden = false;
    return false;
  }

  async function apply() {
    const offsets = seen;
    await post(path, { offsets }).catch((error) => {
      if (error.code === "OFFSETS_CHANGED") forget();
      throw error;
    });
    const others = othersThan(offsets);
    say([t("reset.done", { group: group.id }), others ? t("reset.done.some", { topics: others }) : null].filter(Boolean).join(" "));
    onDone();
  }
}
