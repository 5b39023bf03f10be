// The dead and unfinished jobs of a queue, and any job by its id, with buttons to retry and to cancel.

import { button, card, field, filled, head, pill } from "../components/parts.js";
import { get, post } from "../api.js";
import { h, put } from "../dom.js";
import { number, time } from "../format.js";
import { say, sayProblem } from "../components/notice.js";
import { Table } from "../components/table.js";
import { keepFresh } from "../fresh.js";
import { openDialog } from "../components/dialog.js";
import { t } from "../i18n/texts.js";

const LIMIT = 20;
const KINDS = { dead: "bad", retrying: "warn", running: "good", done: "good" };
const statePill = (job) => pill(t(`jobs.state.${job.state}`), KINDS[job.state] ?? "");

export async function open({ root, signal, title }) {
  title(t("nav.jobs"));
  const asked = { limit: LIMIT };
  const again = () => line.refresh();
  const show = (name) => get("/jobs/job", name, signal).then((job) => showJob(job, again), sayProblem);
  const table = new Table({ label: t("nav.jobs"), key: (row) => row.key, columns: columns(), onOpen: (row) => show({ id: row.id, queue: row.queue }), empty: t("jobs.none") });
  const chooser = h("div");
  let offered = null;
  const line = await keepFresh(signal, async () => {
    const { queues, queue, jobs } = await get("/jobs", asked, signal);
    table.setRows(jobs.map((job, at) => ({ ...job, key: `${at} ${job.id}` })));
    if (offered === queues.join(" ")) return;
    offered = queues.join(" ");
    put(chooser, field(t("jobs.queue"), { value: queue, options: queues.map((each) => [each, each]), onchange: (event) => {
      asked.queue = event.target.value;
      again();
    } }));
  });
  put(root, head(t("nav.jobs"), { actions: [button(t("jobs.find"), () => askForId(signal, again))] }), line,
    card(t("nav.jobs"), table.element, { inside: false, note: t("jobs.text", { count: LIMIT }), actions: [chooser] }));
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
  const name = { id: job.id, queue: job.queue };
  const facts = [
    [t("jobs.id"), job.id],
    [t("jobs.queue"), job.queue],
    [t("state"), statePill(job)],
    [t("jobs.arguments"), job.arguments || "–"],
    [t("jobs.attempts"), number(job.attempts)],
    [t("jobs.enqueued"), job.enqueued_ms && time(job.enqueued_ms)],
    [t("jobs.due"), job.due_ms && time(job.due_ms)],
    [t("jobs.error"), job.error],
    [t("jobs.result"), job.result],
  ];
  const retry = { label: t("jobs.retry"), kind: "primary", run: async () => {
    await post("/jobs/retry", name);
    say(t("jobs.retried", name));
  } };
  const cancel = { label: t(job.state === "dead" ? "jobs.discard" : "jobs.cancel"), kind: "danger", run: async () => {
    const { outcome, reason } = await post("/jobs/cancel", name);
    if (outcome !== "cancelled") throw new Error(t(`jobs.outcome.${outcome}`, { reason }));
    say(t("jobs.cancelled", name));
  } };
  const actions = { dead: [retry, cancel], done: [], cancelled: [] }[job.state] ?? [cancel];
  const { dialog } = openDialog({ title: job.task, wide: true, onClose, actions, body: h("dl.facts", {}, facts.filter(([, value]) => value).map(([label, value]) => [h("dt", {}, label), h("dd", {}, value)])) });
  dialog.querySelector("header button").focus(); // Enter must not retry or cancel the job
}
