// The dead and unfinished jobs of a queue, and any job by its id, with buttons to retry and to cancel.

import { button, field, filled, head, pill } from "../components/parts.js";
import { get, post } from "../api.js";
import { h, put } from "../dom.js";
import { number, zonedTime } from "../format.js";
import { problem, say, sayProblem } from "../components/notice.js";
import { openDialog } from "../components/dialog.js";
import { pagedList } from "../components/list.js";
import { rememberAlso } from "../router.js";
import { t } from "../i18n/texts.js";

const STATES = ["any", "dead", "running", "retrying", "waiting", "delayed"];
const PLACE = /^\d-\d{1,9}-\d{1,18}$/;
const KINDS = { dead: "bad", retrying: "warn", running: "good", done: "good" };
const statePill = (job) => pill(t(`jobs.state.${job.state}`), KINDS[job.state] ?? "");

export async function open({ root, query, signal, title }) {
  title(t("nav.jobs"));
  const asked = { queue: query.queue, state: STATES.includes(query.state) ? query.state : "any" };
  if (query.after && !PLACE.test(query.after)) rememberAlso({ after: null });
  const again = () => list.refresh();
  const show = (name) => get("/jobs/job", name, signal).then((job) => showJob(job, again), (error) => signal.aborted || sayProblem(error));
  function choose(change) {
    Object.assign(asked, change);
    rememberAlso({ queue: asked.queue, state: asked.state === "any" ? null : asked.state });
    list.restart();
  }
  const queue = field(t("jobs.queue"), { options: [], onchange: (event) => choose({ queue: event.target.value }) });
  const state = field(t("state"), { value: asked.state, options: STATES.map((each) => [each, t(`jobs.state.${each}`)]), onchange: (event) => choose({ state: event.target.value }) });
  const missing = h("div.maybe");
  let offered = null;

  async function load({ search, after, limit }) {
    try {
      const answer = await get("/jobs", { ...asked, search, after, limit }, signal);
      return { ...answer, jobs: answer.jobs.map((job, at) => ({ ...job, key: `${at} ${job.id}` })) };
    } catch (error) {
      if (!asked.queue || (error.status !== 404 && error.status !== 400)) throw error;
      const { queues } = await get("/jobs", { state: "running", limit: 1 }, signal);
      if (queues.includes(asked.queue)) throw error;
      return { queues, queue: null, jobs: [], next: null };
    }
  }

  function onAnswer(answer) {
    asked.queue ||= answer.queue; // a new queue that sorts first must not replace the one on screen
    if (answer.queue !== null) put(missing);
    else put(missing, asked.queue ? problem(t("jobs.no_queue", { name: asked.queue })) : h("p.muted", {}, t("jobs.no_queues")));
    const names = [...new Set([...answer.queues, asked.queue].filter(Boolean))];
    queue.hidden = !names.length;
    if (offered === names.join(" ")) return;
    offered = names.join(" ");
    put(queue.input, names.map((each) => h("option", { value: each, selected: each === asked.queue }, each)));
  }

  const list = await pagedList(signal, {
    title: t("nav.jobs"), load, rows: "jobs", search: t("jobs.search"), actions: [queue, state], onAnswer,
    table: { key: (row) => row.key, columns: columns(), onOpen: (row) => show({ id: row.id, queue: row.queue }), empty: t("jobs.none") },
  });
  put(root, head(t("nav.jobs"), { actions: [button(t("jobs.find"), () => askForId(signal, again))] }), missing, list.element);
}

function columns() {
  return [
    { name: "state", title: t("state"), width: "110px", show: statePill },
    { name: "task", title: t("jobs.task"), width: "minmax(110px, 1fr)", show: (row) => row.task },
    { name: "arguments", title: t("jobs.arguments"), mono: true, width: "minmax(110px, 1fr)", show: (row) => row.arguments },
    { name: "error", title: t("jobs.error"), width: "minmax(120px, 2fr)", show: (row) => row.error ?? "–" },
    { name: "id", title: t("jobs.id"), mono: true, width: "minmax(120px, 1fr)", show: (row) => row.id },
  ];
}

function askForId(signal, again) {
  const id = field(t("jobs.id"), { mono: true, required: true });
  openDialog({ title: t("jobs.find"), body: id, actions: [{ label: t("jobs.show"), kind: "primary", run: async () => showJob(await get("/jobs/job", { id: filled(id) }, signal), again) }] });
}

function showJob(job, onClose) {
  const seen = { id: job.id, queue: job.queue, state: job.state, attempts: job.attempts };
  const facts = [
    [t("jobs.id"), job.id],
    [t("jobs.queue"), job.queue],
    [t("state"), statePill(job)],
    [t("jobs.arguments"), job.arguments || "–"],
    [t("jobs.attempts"), number(job.attempts)],
    [t("jobs.enqueued"), job.enqueued_ms && zonedTime(job.enqueued_ms)],
    [t("jobs.due"), job.due_ms && zonedTime(job.due_ms)],
    [t("jobs.error"), job.error],
    [t("jobs.result"), job.result],
  ];
  const retry = { label: t("jobs.retry"), kind: "primary", run: async () => {
    await post("/jobs/retry", seen);
    say(t("jobs.retried", seen));
  } };
  const cancel = { label: t(job.state === "dead" ? "jobs.discard" : "jobs.cancel"), kind: "danger", run: async () => {
    const { outcome, reason } = await post("/jobs/cancel", seen);
    if (outcome !== "cancelled") throw new Error(t(`jobs.outcome.${outcome}`, { reason }));
    say(t("jobs.cancelled", seen));
  } };
  const actions = { dead: [retry, cancel], done: [], cancelled: [] }[job.state] ?? [cancel];
  const { dialog } = openDialog({ title: job.task, wide: true, onClose, actions, body: h("dl.facts", {}, facts.filter(([, value]) => value).map(([label, value]) => [h("dt", {}, label), h("dd", {}, value)])) });
  dialog.querySelector("header button").focus(); // Enter must not retry or cancel the job
}
