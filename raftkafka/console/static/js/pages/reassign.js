// Reassignment: choose, generate, look at what would move, run, watch, cancel.

import { ask, del, get } from "../api.js";
import { brokerIds, button, card, head, meter } from "../components/parts.js";
import { brokerPicker, topicPicker } from "../components/picker.js";
import { bytes, bytesRate, percent, sum } from "../format.js";
import { h, put } from "../dom.js";
import { idsOf, itemsOf, nameOf, partitionColumns } from "../components/moves.js";
import { inRequests, movePlan } from "../components/move_plan.js";
import { problem, say, sayProblem } from "../components/notice.js";
import { Table } from "../components/table.js";
import { keepFresh } from "../fresh.js";
import { openDialog } from "../components/dialog.js";
import { pagedList } from "../components/list.js";
import { rememberAlso } from "../router.js";
import { showOutcomes } from "../components/outcomes.js";
import { t } from "../i18n/texts.js";

const WATCH_MS = 1_000;

export async function open({ root, query, signal, title }) {
  title(t("nav.reassign"));
  const [running, form] = await Promise.all([moves(signal), planner(query, signal, () => running.refresh())]);
  put(root, head(t("nav.reassign")), running.element, form);
}

async function moves(signal) {
  const stop = button(t("reassign.cancel_all"), () => cancelAll().catch(sayProblem), { kind: "danger small" });
  const free = button(t("reassign.unlimit"), () => del("/reassignments/throttle").catch(sayProblem).finally(list.refresh), { kind: "small" });
  const note = h("span.small.muted");
  let isSearched = false;
  const list = await pagedList(signal, {
    title: t("reassign.running"), search: t("reassign.running.search"), actions: [note, free, stop], fresh: { every_ms: WATCH_MS }, rows: "partitions",
    load: (asked) => {
      isSearched = asked.search !== "";
      return get("/reassignments", asked, signal);
    },
    table: { key: nameOf, columns: [...moveColumns(), ...progressColumns((row) => cancel([row]).catch(sayProblem))], short: true, empty: t("reassign.idle") },
    onAnswer: ({ total, partitions, throttle_bytes_per_s: limit }) => {
      const of = (name) => bytes(sum(partitions.map((each) => each[name])));
      const isWhole = total > 0 && total === partitions.length;
      put(note, [isWhole && t("reassign.progress", { count: total, done: of("bytes_done"), total: of("bytes_total") }), limit !== null && t("reassign.limited", { rate: bytesRate(limit) })].filter(Boolean).join(" · "));
      stop.hidden = total === 0 && !isSearched;
      free.hidden = limit === null || !stop.hidden;
    },
  });

  /** The dialog lists the moves of all pages. One that begins later is not cancelled. */
  async function cancelAll() {
    const { partitions } = await get("/reassignments", {}, signal);
    if (!partitions.length) return say(t("reassign.idle"));
    const table = new Table({ label: t("reassign.cancel_all"), key: nameOf, columns: moveColumns(), short: true });
    table.setRows(partitions);
    const body = [h("p", {}, t("reassign.cancel.count", { count: partitions.length }), " ", t("reassign.cancel.text")), table.element];
    return openDialog({ title: t("reassign.cancel_all"), wide: true, body, actions: [{ label: t("reassign.cancel_all"), kind: "danger primary", run: () => cancel(partitions) }] });
  }

  async function cancel(rows) {
    const requests = inRequests(rows);
    const errors = new Map();
    for (const some of requests) {
      const partitions = some.map(({ topic, topic_id, partition, replicas, removing }) => ({ topic, topic_id, partition, target: replicas.filter((id) => !removing.includes(id)) }));
      try {
        for (const each of (await del("/reassignments", { partitions })).ended) errors.set(nameOf(each), t("reassign.ended"));
      } catch (error) {
        if (some === requests[0]) throw error;
        for (const each of some) errors.set(nameOf(each), error);
      } finally {
        list.refresh();
      }
    }
    if (errors.size === 0) say(t("reassign.cancelled", { count: rows.length }));
    else showOutcomes(t("reassign.cancelling"), rows.map((row) => ({ name: nameOf(row), error: errors.get(nameOf(row)) ?? null })));
  }

  return list;
}

/** A change of the form discards the plan, and so does each new request for one: Run starts only what is shown. */
async function planner(query, signal, onRun) {
  const result = h("div.maybe");
  let changes = 0;
  let brokers = [];
  let pickBrokers = null;

  function discard() {
    changes += 1;
    put(result);
  }

  function changed(parameter, picker) {
    rememberAlso({ [parameter]: picker.chosen().join(",") || (parameter === "brokers" ? "none" : null) });
    discard();
  }

  const [pickTopics, line] = await Promise.all([
    topicPicker(signal, itemsOf(query.topics), () => changed("topics", pickTopics)),
    keepFresh(signal, async () => {
      ({ brokers } = await get("/cluster", { sizes: false }, signal));
      const takers = brokers.filter(({ state, draining }) => state === "online" && !draining).map(({ id }) => id);
      pickBrokers ??= brokerPicker(query.brokers === undefined ? takers : idsOf(query.brokers), () => changed("brokers", pickBrokers));
      pickBrokers.offer(brokers);
    }),
  ]);
  const generate = button(t("reassign.generate"), async () => {
    discard();
    const asked = changes;
    generate.disabled = true;
    try {
      const wanted = { topics: pickTopics.chosen(), brokers: pickBrokers.chosen() };
      if (!wanted.topics.length) throw new Error(t("reassign.choose"));
      if (!wanted.brokers.length) throw new Error(t("upkeep.choose"));
      const plan = await ask("/reassignments/plan", wanted, signal);
      if (asked === changes) put(result, movePlan(plan, { brokers: () => brokers, onRun: () => {
        if (asked === changes) discard();
        onRun();
      } }));
    } catch (error) {
      if (asked === changes) put(result, problem(error));
    } finally {
      generate.disabled = false;
    }
  }, { kind: "primary" });
  return card(t("reassign.plan"), h("div.stack", {}, h("p.muted", {}, t("reassign.text")), line, h("div.columns", {},
    h("div.field", {}, h("span.label", {}, t("nav.topics")), pickTopics.element),
    h("div.field", {}, h("span.label", {}, t("reassign.brokers")), pickBrokers.element)), h("div.bar", {}, generate), result));
}

function progress({ bytes_done: done, bytes_total: total }) {
  const label = t("share.of", { used: bytes(done), whole: bytes(total) });
  return h("span.progress", {}, meter(done ?? 0, total ?? 0, { label }), h("span.num", {}, done !== null && total > 0 ? percent(done / total) : "–"));
}

function moveColumns() {
  return [
    ...partitionColumns({ sorts: false }),
    { name: "adding", title: t("reassign.adding"), width: "minmax(60px, .8fr)", show: (row) => brokerIds(row.adding) },
    { name: "removing", title: t("reassign.removing"), width: "minmax(60px, .8fr)", show: (row) => brokerIds(row.removing) },
  ];
}

function progressColumns(cancel) {
  return [
    { name: "progress", title: t("reassign.done"), width: "minmax(90px, 1.4fr)", show: progress },
    { name: "cancel", title: "", width: "78px", right: true, show: (row) => button(t("cancel"), () => cancel(row), { kind: "small", "aria-label": t("reassign.cancel.one", { name: nameOf(row) }) }) },
  ];
}
