// The preview of a reassignment, with editable target replicas, and its start.
//
// The table makes its rows anew when it sorts or scrolls. So `targets` alone holds what was typed: the fields, the
// figures and the request all come from it.

import { ask, post } from "../api.js";
import { brokerIds, button, check, pill } from "./parts.js";
import { bytes, sum } from "../format.js";
import { h, put } from "../dom.js";
import { nameOf, partitionColumns, planSearch, rateField, rateOf } from "./moves.js";
import { problem, say } from "./notice.js";
import { Table } from "./table.js";
import { openDialog } from "./dialog.js";
import { showOutcomes } from "./outcomes.js";
import { t } from "../i18n/texts.js";
import { wholes } from "./inputs.js";

const REQUEST_ROWS = 10_000;
const REQUEST_BYTES = 2_000_000;

/** Splits the rows of a step into as few requests as the node takes: a later one finds the brokers busy with the earlier ones. */
export function inRequests(rows) {
  const requests = [];
  let size = Infinity;
  for (const row of rows) {
    const length = JSON.stringify(row).length + 1;
    if (size + length > REQUEST_BYTES || requests.at(-1).length === REQUEST_ROWS) {
      requests.push([]);
      size = 0;
    }
    requests.at(-1).push(row);
    size += length;
  }
  return requests;
}

const targetOf = (replicas) => ({ text: replicas.join(", "), replicas, error: null });

/** `brokers()` returns the cluster's brokers as they are now. `onRun` follows a start, after which the plan is spent. */
export function movePlan({ assignments }, { brokers, onRun }) {
  const targets = new Map(assignments.map((row) => [nameOf(row), targetOf(row.after)]));
  const target = (row) => targets.get(nameOf(row));
  const changes = (row) => target(row).replicas?.join() !== row.before.join();
  const loses = (row) => target(row).replicas?.length < row.before.length;
  const added = (row) => target(row).replicas?.filter((id) => !row.before.includes(id)) ?? null;
  const toCopy = (row) => (added(row)?.length === 0 ? 0 : added(row) === null || row.size_bytes === null ? null : added(row).length * row.size_bytes);
  const factor = (row) => (loses(row) ? pill(t("reassign.factor", { before: row.before.length, after: target(row).replicas.length }), "warn") : null);

  const table = new Table({ label: t("reassign.preview"), key: nameOf, short: true, empty: t("reassign.no_rows"), columns: [
    ...partitionColumns(),
    { name: "before", title: t("reassign.before"), width: "minmax(90px, 1fr)", show: (row) => brokerIds(row.before) },
    { name: "after", title: t("reassign.after"), width: "minmax(80px, 1fr)", show: input },
    { name: "bytes", title: t("reassign.bytes"), right: true, width: "minmax(90px, 1fr)", show: figures, sort: toCopy },
  ] });
  const search = planSearch(list);
  const staying = check(t("reassign.staying"), { checked: !assignments.some(changes), onchange: list });
  const keep = button(t("reassign.keep"), () => {
    for (const row of assignments) targets.set(nameOf(row), targetOf(row.before));
    staying.input.checked = true;
    table.setRows([]); // the table would keep the fields of rows that it already shows
    list();
  }, { kind: "small" });
  const summary = h("div");
  const warnings = h("div.stack.maybe");
  const limit = rateField({ placeholder: t("reassign.no_throttle") });
  const line = h("div.maybe");
  const run = button(t("reassign.run"), () => confirm().catch((error) => put(line, problem(error))), { kind: "primary" });
  const element = h("div.stack", { "data-part": "preview" }, summary,
    h("div.card", {}, h("div.bar.list-bar", {}, search.count, h("div.bar.end", {}, staying, keep, search.input)), table.element),
    h("div.fields", {}, limit), warnings, line, h("div.bar", {}, run));

  function figures(row) {
    return h("span", { "data-part": "figures" }, factor(row), loses(row) ? " " : null, bytes(toCopy(row)));
  }

  function input(row) {
    const label = t("reassign.after.of", { name: nameOf(row) });
    const mark = () => field.setCustomValidity(target(row).error?.message ?? "");
    const field = h("input.input.tight.mono", { value: target(row).text, "aria-label": label, autocomplete: "off", oninput: () => {
      targets.set(nameOf(row), read(field, label, row, brokers()));
      mark();
      field.closest(".grid-row").querySelector('[data-part="figures"]').replaceWith(figures(row));
      tell();
    } });
    mark();
    return field;
  }

  function list() {
    table.setRows(search.pick(staying.input.checked || search.text() ? assignments : assignments.filter(changes)));
    tell();
  }

  function tell() {
    const moving = assignments.filter(changes);
    const losing = moving.filter(loses);
    const hidden = moving.length - table.given.filter(changes).length;
    const down = brokers().filter(({ id, state }) => state !== "online" && moving.some((row) => added(row)?.includes(id)));
    put(summary, moving.length ? h("h3", {}, t("reassign.preview.note", { count: moving.length, bytes: bytes(sum(moving.map(toCopy))) })) : h("p.verdict", {}, t("reassign.nothing")));
    put(warnings, [
      losing.length ? lossOf(losing) : null,
      hidden ? t("reassign.hidden", { count: hidden }) : null,
      ...down.map(({ id }) => t("reassign.down", { id })),
    ].filter(Boolean).map((text) => h("p.verdict.warn", { role: "status" }, text)));
    put(line);
    run.disabled = moving.length === 0;
  }

  function lossOf(losing) {
    const [first] = losing;
    return t("reassign.loses", { count: losing.length, name: nameOf(first), before: first.before.length, after: target(first).replicas.length });
  }

  async function confirm() {
    put(line);
    const moving = assignments.filter(changes);
    const wrong = moving.find((row) => target(row).error);
    if (wrong) throw target(wrong).error;
    const rate = rateOf(limit);
    const wanted = moving.map((row) => ({ topic: row.topic, topic_id: row.topic_id, partition: row.partition, before: row.before, replicas: target(row).replicas }));
    async function begin() {
      element.inert = true;
      try {
        await start(wanted, rate);
        onRun();
      } finally {
        element.inert = false;
      }
    }
    const losing = moving.filter(loses);
    if (losing.length) openDialog({ title: t("reassign.lower"), body: h("p", {}, lossOf(losing)), actions: [{ label: t("reassign.lower.run"), kind: "danger primary", run: begin }] });
    else await begin();
  }

  list();
  return element;
}

function read(input, label, row, brokers) {
  try {
    const replicas = wholes({ input });
    for (const [at, id] of replicas.entries()) {
      const broker = brokers.find((each) => each.id === id);
      if (replicas.indexOf(id) < at) throw new Error(t("reassign.twice", { label, id }));
      if (broker === undefined) throw new Error(t("reassign.unknown", { label, id }));
      if (broker.draining && !row.before.includes(id)) throw new Error(t("reassign.draining", { label, id }));
    }
    return { text: input.value, replicas, error: null };
  } catch (error) {
    return { text: input.value, replicas: null, error };
  }
}

/** Throws if the first request fails. A plan that needs several is checked whole before any of it starts. */
async function start(wanted, rate) {
  const requests = inRequests(wanted);
  if (requests.length > 1) for (const assignments of requests) await ask("/reassignments", { assignments, validate_only: true });
  const errors = new Map();
  for (const assignments of requests) {
    try {
      const { refused } = await post("/reassignments", { assignments, throttle_bytes_per_s: rate, list_refused: true });
      for (const each of refused) errors.set(nameOf(each), each.message);
    } catch (error) {
      if (assignments === requests[0]) throw error;
      for (const each of assignments) errors.set(nameOf(each), error);
    }
  }
  if (errors.size === 0) say(t("reassign.started", { count: wanted.length }));
  else showOutcomes(t("nav.reassign"), wanted.map((each) => ({ name: nameOf(each), error: errors.get(nameOf(each)) ?? null, text: t("reassign.moves_to", { replicas: each.replicas.join(", ") }) })));
}
