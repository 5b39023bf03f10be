// Balance, drain and remove: plan a goal, give it to the controller, watch it, cancel it.

import { ask, del, get, post } from "../api.js";
import { brokerIds, button, card, field, head, pill, tile } from "../components/parts.js";
import { bytes, bytesRate, number } from "../format.js";
import { h, put } from "../dom.js";
import { hasChanged, idsOf, nameOf, partitionColumns, planSearch, rateField, rateOf } from "../components/moves.js";
import { problem, say, sayProblem } from "../components/notice.js";
import { Table } from "../components/table.js";
import { brokerPicker } from "../components/picker.js";
import { confirmByName } from "../components/dialog.js";
import { keepFresh } from "../fresh.js";
import { remember } from "../router.js";
import { t } from "../i18n/texts.js";

const WATCH_MS = 1_000;
const ACTIONS = ["balance", "drain", "remove"];
const ACTION_OF = { balancing: "balance", draining: "drain", drained: "drain", removing: "remove" };

export async function open({ root, query, signal, title }) {
  title(t("nav.upkeep"));
  const goals = new Table({ label: t("upkeep.goals"), key: (row) => row.key, columns: goalColumns(cancel), short: true, empty: t("upkeep.idle") });
  const note = h("span");
  const progress = h("div.stack.maybe");
  const form = planner(query, signal, () => line.refresh());
  const line = await keepFresh(signal, async () => {
    const [found, cluster] = await Promise.all([get("/upkeep", {}, signal), get("/cluster", { sizes: false }, signal)]);
    goals.setRows(goalRows(found));
    put(note, t(found.automatic ? "upkeep.automatic.on" : "upkeep.automatic.off"));
    put(progress, found.moving + found.queued ? tiles(found) : null, found.waiting_for === null ? null : h("p.verdict.warn", {}, t("upkeep.waiting", { what: found.waiting_for })), warning(found));
    form.offer(cluster.brokers);
  }, { every_ms: WATCH_MS });
  async function cancel({ id, kind }) {
    try {
      await del("/upkeep", { action: ACTION_OF[kind], brokers: id === null ? [] : [id] });
      say(id === null ? t("upkeep.cancelled") : `${t("upkeep.cancelled")} ${t("upkeep.refill", { id })}`);
    } catch (error) {
      sayProblem(hasChanged(error) ? t("upkeep.cancel.changed") : error);
    } finally {
      line.refresh();
    }
  }
  put(root, head(t("nav.upkeep")), line, progress, card(t("upkeep.goals"), goals.element, { inside: false, note }), form.element);
}

function warning(answer) {
  return answer.warning ? h("p.verdict.warn", {}, answer.warning) : null;
}

function goalRows(found) {
  const of = (kind) => found[kind].map(({ id, replicas }) => ({ key: `${kind}-${id}`, kind: kind === "draining" && replicas === 0 ? "drained" : kind, id, replicas }));
  return [...(found.balancing ? [{ key: "balancing", kind: "balancing", id: null, replicas: null }] : []), ...of("draining"), ...of("removing"), ...of("absent")];
}

function goalColumns(cancel) {
  const name = ({ kind, id }) => t(`upkeep.goal.${kind}`, { id });
  return [
    { name: "goal", title: t("upkeep.goal"), width: "minmax(120px, 3fr)", show: name },
    { name: "replicas", title: t("upkeep.replicas_left"), right: true, width: "110px", show: (row) => number(row.replicas) },
    { name: "cancel", title: "", width: "78px", right: true, show: (row) => (row.kind === "absent" ? "" : button(t("cancel"), () => cancel(row), { kind: "small", "aria-label": `${t("cancel")}: ${name(row)}` })) },
  ];
}

function tiles(found) {
  return h("div.tiles", {},
    tile(t("upkeep.moving"), number(found.moving), { href: "#/reassign" }),
    tile(t("upkeep.queued"), number(found.queued)),
    tile(t("reassign.bytes"), bytes(found.bytes_left)),
    tile(t("upkeep.rate"), bytesRate(found.throttle_bytes_per_s)));
}

/** `offer(brokers)` keeps the choice of brokers current. A change of the form discards the plan, so that Run starts what is shown. */
function planner(query, signal, onRun) {
  const result = h("div.maybe");
  const picker = brokerPicker(idsOf(query.brokers), changed);
  const brokers = h("div.field", {}, h("span.label", {}, t("nav.brokers")), picker.element);
  const explanation = h("p.muted");
  const action = field(t("upkeep.goal"), { value: query.goal, options: ACTIONS.map((each) => [each, t(`upkeep.action.${each}`)]), onchange: changed });
  const limit = rateField({ value: Number(query.limit) > 0 ? String(Number(query.limit)) : "", placeholder: t("upkeep.default_rate"), oninput: changed });
  const show = button(t("upkeep.show"), () => plan(), { kind: "primary" });
  const chosen = () => (brokers.hidden ? [] : picker.chosen());
  let edits = 0;

  function explain() {
    brokers.hidden = action.input.value === "balance";
    put(explanation, t(`upkeep.text.${action.input.value}`));
  }

  function changed() {
    edits += 1;
    put(result);
    explain();
    remember({ goal: brokers.hidden ? null : action.input.value, brokers: chosen().join(","), limit: limit.input.value });
  }

  /** `why` stands above the plan. */
  async function plan(why = null) {
    const asked = edits;
    put(result, why);
    show.disabled = true;
    try {
      const goal = { action: action.input.value, brokers: chosen(), throttle_bytes_per_s: rateOf(limit) };
      if (!brokers.hidden && !goal.brokers.length) throw new Error(t("upkeep.choose"));
      const found = await ask("/upkeep/plan", goal, signal);
      if (asked === edits) put(result, h("div.stack", {}, why, preview(goal, found, () => start({ ...goal, digest: found.digest }))));
    } catch (error) {
      if (asked === edits) put(result, problem(error));
    } finally {
      show.disabled = false;
    }
  }

  async function start(goal) {
    const asked = edits;
    try {
      await post("/upkeep", goal);
    } catch (error) {
      if (!hasChanged(error)) throw error;
      return plan(problem(t("upkeep.changed")));
    }
    say(t("upkeep.started"));
    if (asked === edits) put(result);
    return onRun();
  }

  explain();
  return { offer: picker.offer, element: card(t("reassign.plan"), h("div.stack", {}, h("div.fields", {}, action, limit), explanation, brokers, h("div.bar", {}, show), result)) };
}

function preview(goal, plan, start) {
  if (goal.action === "balance" && plan.partitions === 0) return warning(plan) ?? h("p.verdict", {}, t("upkeep.balanced"));
  const loads = new Table({ label: t("upkeep.loads"), key: (row) => row.id, columns: loadColumns(), short: true });
  loads.setRows(plan.brokers);
  const voters = plan.brokers.filter(({ voter }) => voter);
  const lost = goal.action === "remove" ? voters.filter(({ id }) => goal.brokers.includes(id)) : [];
  const filled = goal.action === "balance" ? plan.brokers.filter(({ before, after }) => before.replicas === 0 && after.replicas > 0) : [];
  const line = h("div.maybe");
  const run = button(t("reassign.run"), async () => {
    if (goal.action === "remove") {
      confirmByName({ title: t("upkeep.action.remove"), text: t("upkeep.text.remove"), name: goal.brokers.join(","), label: t("upkeep.confirm"), action: t("upkeep.action.remove"), run: start });
      return;
    }
    run.disabled = true;
    put(line);
    await start().catch((error) => put(line, problem(error)));
    run.disabled = false;
  }, { kind: "primary" });
  return h("div.stack", { "data-part": "preview" },
    h("h3", {}, t("reassign.preview.note", { count: plan.partitions, bytes: bytes(plan.bytes_to_move) }), plan.copies && plan.throttle_bytes_per_s ? ` · ${t("reassign.limited", { rate: bytesRate(plan.throttle_bytes_per_s) })}` : null),
    warning(plan),
    lost.length ? h("p.verdict.warn", {}, t("upkeep.voters", { before: voters.length, after: voters.length - lost.length })) : null,
    filled.map(({ id }) => h("p.verdict.calm", {}, t("upkeep.fills", { id }))),
    h("div.card", {}, loads.element),
    plan.assignments.length < plan.partitions ? h("p.verdict.calm", {}, t("upkeep.unlisted", { listed: number(plan.assignments.length), total: number(plan.partitions) })) : null,
    plan.assignments.length ? moves(plan.assignments) : null, line, h("div.bar", {}, run));
}

function moves(rows) {
  const table = new Table({ label: t("reassign.preview"), key: nameOf, columns: moveColumns(), short: true, empty: t("reassign.no_rows") });
  const list = () => table.setRows(search.pick(rows));
  const search = planSearch(list);
  list();
  return h("div.card", {}, h("div.bar.list-bar", {}, search.count, h("div.bar.end", {}, search.input)), table.element);
}

function loadColumns() {
  const change = (name, shown) => ({ before, after }) => (before[name] === after[name] ? shown(before[name]) : `${shown(before[name])} → ${shown(after[name])}`);
  return [
    { name: "id", title: t("broker"), width: "minmax(90px, 1fr)", show: (row) => h("span", {}, `${row.id} `, row.voter ? pill(t("upkeep.voter")) : null) },
    { name: "rack", title: t("rack"), width: "minmax(60px, 1fr)", show: (row) => row.rack ?? "–" },
    { name: "replicas", title: t("replicas"), right: true, width: "minmax(90px, 1fr)", show: change("replicas", number) },
    { name: "leaders", title: t("leaders"), right: true, width: "minmax(90px, 1fr)", show: change("leaders", number) },
    { name: "bytes", title: t("size"), right: true, width: "minmax(130px, 1.4fr)", show: change("bytes", bytes) },
  ];
}

function moveColumns() {
  return [
    ...partitionColumns(),
    { name: "before", title: t("reassign.before"), width: "minmax(90px, 1fr)", show: (row) => brokerIds(row.before) },
    { name: "after", title: t("reassign.after"), width: "minmax(90px, 1fr)", show: (row) => brokerIds(row.after) },
    { name: "bytes", title: t("reassign.bytes"), right: true, width: "90px", show: (row) => bytes(row.bytes_to_move), sort: (row) => row.bytes_to_move },
  ];
}
