// Balance, drain and remove: plan a goal, give it to the controller, watch it, cancel it.

import { brokerIds, button, card, field, head, pill, tile, topicLink } from "../components/parts.js";
import { bytes, bytesRate, number } from "../format.js";
import { confirmByName } from "../components/dialog.js";
import { del, get, post } from "../api.js";
import { h, put } from "../dom.js";
import { problem, say, sayProblem } from "../components/notice.js";
import { Table } from "../components/table.js";
import { keepFresh } from "../fresh.js";
import { picker } from "../components/picker.js";
import { t } from "../i18n/texts.js";

const WATCH_MS = 1_000;
const ACTIONS = ["balance", "drain", "remove"];

export async function open({ root, signal, title }) {
  title(t("nav.upkeep"));
  const goals = new Table({ label: t("upkeep.goals"), key: (row) => row.key, columns: goalColumns((row) => cancel(row).catch(sayProblem)), short: true, empty: t("upkeep.idle") });
  const note = h("span");
  const progress = h("div.stack.maybe");
  const form = planner(() => line.refresh());
  const line = await keepFresh(signal, async () => {
    const [found, cluster] = await Promise.all([get("/upkeep", {}, signal), get("/cluster", {}, signal)]);
    goals.setRows(goalRows(found));
    put(note, t(found.automatic ? "upkeep.automatic.on" : "upkeep.automatic.off"));
    put(progress, found.moving + found.queued ? tiles(found) : null, found.waiting_for === null ? null : h("p.verdict.warn", {}, t("upkeep.waiting", { what: found.waiting_for })), warning(found));
    form.offer(cluster.brokers);
  }, { every_ms: WATCH_MS });
  async function cancel({ id }) {
    try {
      await del("/upkeep", { brokers: id === null ? [] : [id] });
      say(t("upkeep.cancelled"));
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
function planner(onRun) {
  const result = h("div.maybe");
  const choice = h("div");
  const brokers = h("div.field", { hidden: true }, h("span.label", {}, t("nav.brokers")), choice);
  const explanation = h("p.muted", {}, t("upkeep.text.balance"));
  const action = field(t("upkeep.goal"), { options: ACTIONS.map((each) => [each, t(`upkeep.action.${each}`)]), onchange: () => {
    brokers.hidden = action.input.value === "balance";
    put(explanation, t(`upkeep.text.${action.input.value}`));
  } });
  const throttle = field(t("reassign.throttle"), { type: "number", min: "0.001", step: "any", placeholder: t("upkeep.default_rate") });
  let picked = picker([], []);
  let offered = "";
  let edits = 0;
  const show = button(t("upkeep.show"), async () => {
    if (!throttle.input.reportValidity()) return;
    const goal = { action: action.input.value, brokers: brokers.hidden ? [] : picked.chosen(), throttle_bytes_per_s: throttle.input.value === "" ? null : Math.round(Number(throttle.input.value) * 1024 * 1024) };
    if (!brokers.hidden && !goal.brokers.length) {
      put(result, problem(t("upkeep.choose")));
      return;
    }
    const asked = edits;
    show.disabled = true;
    try {
      const plan = await post("/upkeep/plan", goal);
      if (asked === edits) put(result, preview(goal, plan, () => {
        put(result);
        onRun();
      }));
    } catch (error) {
      put(result, problem(error));
    } finally {
      show.disabled = false;
    }
  }, { kind: "primary" });
  const inputs = h("div.stack", { oninput: () => {
    edits += 1;
    put(result);
  } }, h("div.fields", {}, action, throttle), explanation, brokers);
  function offer(all) {
    const entries = all.map(({ id, host, port, state }) => [id, `${id} · ${host}:${port} · ${t(`broker.${state}`)}`]);
    if (entries.join() === offered) return;
    offered = entries.join();
    picked = picker(entries, picked.chosen());
    put(choice, picked.element);
  }
  return { offer, element: card(t("reassign.plan"), h("div.stack", {}, inputs, h("div.bar", {}, show), result)) };
}

function preview(goal, plan, onStarted) {
  if (goal.action === "balance" && plan.partitions === 0) return warning(plan) ?? h("p.verdict", {}, t("upkeep.balanced"));
  const loads = new Table({ label: t("upkeep.loads"), key: (row) => row.id, columns: loadColumns(), short: true });
  loads.setRows(plan.brokers);
  const moves = new Table({ label: t("reassign.preview"), key: (row) => `${row.topic}-${row.partition}`, columns: moveColumns(), short: true });
  moves.setRows(plan.assignments);
  const voters = plan.brokers.filter(({ voter }) => voter);
  const lost = goal.action === "remove" ? voters.filter(({ id }) => goal.brokers.includes(id)) : [];
  const line = h("div.maybe");
  async function start() {
    await post("/upkeep", goal);
    say(t("upkeep.started"));
    onStarted();
  }
  const run = button(t("reassign.run"), async () => {
    if (goal.action === "remove") {
      confirmByName({ title: t("upkeep.action.remove"), text: t("upkeep.text.remove"), name: goal.brokers.join(","), label: t("upkeep.confirm"), action: t("upkeep.action.remove"), run: start });
      return;
    }
    run.disabled = true;
    await start().catch((error) => put(line, problem(error)));
    run.disabled = false;
  }, { kind: "primary" });
  return h("div.stack", { "data-part": "preview" },
    h("h3", {}, t("reassign.preview.note", { count: plan.partitions, bytes: bytes(plan.bytes_to_move) }), plan.copies && plan.throttle_bytes_per_s ? ` · ${t("reassign.limited", { rate: bytesRate(plan.throttle_bytes_per_s) })}` : null),
    warning(plan),
    lost.length ? h("p.verdict.warn", {}, t("upkeep.voters", { before: voters.length, after: voters.length - lost.length })) : null,
    h("div.card", {}, loads.element), plan.assignments.length ? h("div.card", {}, moves.element) : null, line, h("div.bar", {}, run));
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
    { name: "topic", title: t("topic"), width: "minmax(90px, 1.6fr)", show: (row) => topicLink(row.topic), sort: (row) => row.topic },
    { name: "partition", title: t("partition.short"), right: true, width: "34px", show: (row) => number(row.partition), sort: (row) => row.partition },
    { name: "before", title: t("reassign.before"), width: "minmax(90px, 1fr)", show: (row) => brokerIds(row.before) },
    { name: "after", title: t("reassign.after"), width: "minmax(90px, 1fr)", show: (row) => brokerIds(row.after) },
    { name: "bytes", title: t("reassign.bytes"), right: true, width: "90px", show: (row) => bytes(row.bytes_to_move), sort: (row) => row.bytes_to_move },
  ];
}
