// Open transactions with their age, partitions and abort buttons. The search for hanging ones runs on request.

import { button, card, check, head, pill, topicLink } from "../components/parts.js";
import { duration, number, time, zone } from "../format.js";
import { get, post, segment } from "../api.js";
import { h, put } from "../dom.js";
import { problem, say } from "../components/notice.js";
import { Table } from "../components/table.js";
import { confirmByName } from "../components/dialog.js";
import { pagedList } from "../components/list.js";
import { rememberAlso } from "../router.js";
import { t } from "../i18n/texts.js";

const KINDS = { Ongoing: "warn", PrepareCommit: "warn", PrepareAbort: "warn", CompleteCommit: "good" };
const NAMED_MAX = 10;
const PADDED = { style: { padding: "12px" } };
const nameOf = ({ topic, partition }) => `${topic}-${partition}`;
const names = (places) => places.slice(0, NAMED_MAX).map(nameOf).join(", ") + (places.length > NAMED_MAX ? ` ${t("transactions.others", { count: number(places.length - NAMED_MAX) })}` : "");

export async function open({ root, query, signal, title }) {
  title(t("nav.transactions"));
  const onlyOpen = check(t("transactions.open"), { checked: query.open !== "false", onchange: () => {
    rememberAlso({ open: onlyOpen.input.checked ? null : "false" });
    list.restart();
  } });
  let ahead_ms = 0; // the browser's clock may differ from the node's
  const age = (started_ms) => duration(Date.now() + ahead_ms - started_ms);
  const list = await pagedList(signal, {
    title: t("nav.transactions"), rows: "transactions", search: t("transactions.search"), actions: [onlyOpen],
    table: { key: (row) => row.id, columns: columns(age, () => list.refresh()), sorted: { name: "open", down: true }, empty: t("transactions.none") },
    load: async (asked) => {
      const found = await get("/transactions", { ...asked, open: onlyOpen.input.checked }, signal);
      ahead_ms = found.now_ms - Date.now();
      return found;
    },
  });
  // An unchanged row is not drawn again, so its age needs a timer.
  const tick = setInterval(() => {
    if (signal.aborted) clearInterval(tick);
    for (const each of list.element.querySelectorAll("[data-started]")) each.textContent = age(Number(each.dataset.started));
  }, 1_000);
  put(root, head(t("nav.transactions")), list.element, hanging(query.hanging === "true", signal));
}

function columns(age, again) {
  return [
    { name: "id", title: t("transactions.id"), width: "minmax(120px, 2fr)", show: (row) => row.id, sort: true },
    { name: "state", title: t("state"), width: "minmax(90px, 140px)", show: (row) => pill(row.state, KINDS[row.state] ?? ""), sort: true },
    { name: "open", title: t("transactions.age"), right: true, width: "minmax(96px, 110px)", show: (row) => (row.started_ms === null ? "–" : h("span", { "data-started": row.started_ms }, age(row.started_ms))), sort: true },
    { name: "ends", title: t("transactions.ends", { zone: zone() }), width: "minmax(120px, 200px)", show: (row) => (row.started_ms === null ? "–" : time(row.started_ms + row.timeout_ms)), sort: true },
    { name: "partitions", title: t("partitions"), width: "minmax(120px, 2fr)", show: (row) => names(row.partitions ?? []) || "–" },
    { name: "coordinator", title: t("coordinator"), right: true, width: "96px", show: (row) => String(row.coordinator), sort: true },
    { name: "abort", title: "", width: "90px", show: (row) => (row.state === "Ongoing" && row.started_ms !== null ? button(t("transactions.abort"), () => abortOpen(row, again), { kind: "small" }) : "") },
  ];
}

function abortOpen({ id, producer_id, producer_epoch, started_ms, partitions }, again) {
  const which = t("transactions.abort.which", { time: time(started_ms), zone: zone(), partitions: names(partitions) || "–" });
  confirm(id, { text: t("transactions.abort.text"), which, path: `/transactions/${segment(id)}/abort`, shown: { producer_id, producer_epoch, started_ms }, again });
}

/** The search scans every partition, which is too expensive for automatic refresh. So the result tells its time. */
function hanging(isWanted, signal) {
  const table = new Table({ label: t("hanging.title"), key: (row) => `${nameOf(row)}-${row.start_offset}`, columns: hangingColumns(run), sorted: { name: "partition", down: false }, short: true });
  const result = h("div", {}, h("div.muted", PADDED, t("hanging.text")));
  const failure = h("div");
  const note = h("span");
  const search = button(t("hanging.search"), run, { kind: "small" });
  let latest = 0;

  async function run() {
    if (signal.aborted) return;
    const own = ++latest;
    search.disabled = true;
    rememberAlso({ hanging: "true" });
    try {
      const found = await get("/transactions/hanging", {}, signal);
      if (own !== latest) return;
      const gaps = gapsOf(found);
      put(table.nothing, t(found.complete ? "hanging.none" : "hanging.unknown"));
      table.setRows([...found.hanging, ...found.recent].sort((one, other) => one.start_offset - other.start_offset));
      put(result, gaps.length ? h("div.stack", PADDED, gaps.map((each) => h("p.warn", { role: "status" }, each))) : null, table.element);
      put(note, t("hanging.searched", { time: time(Date.now()).slice(0, -4) }));
      put(failure);
    } catch (error) {
      if (own === latest && !signal.aborted) put(failure, h("div", PADDED, problem(error)));
    } finally {
      if (own === latest) search.disabled = false;
    }
  }

  if (isWanted) run();
  return card(t("hanging.title"), [failure, result], { inside: false, note, actions: [search] });
}

function gapsOf({ leaderless, hidden, all_topics }) {
  return [
    leaderless.length ? t("hanging.leaderless", { partitions: names(leaderless) }) : null,
    hidden ? t("hanging.hidden", { count: hidden }) : null,
    all_topics ? null : t("hanging.topics"),
  ].filter(Boolean);
}

function hangingColumns(again) {
  return [
    { name: "partition", title: t("partition"), width: "minmax(120px, 2fr)", show: (row) => [topicLink(row.topic), ` ${row.partition}`], sort: nameOf },
    { name: "offset", title: t("offset"), right: true, width: "minmax(80px, 140px)", show: (row) => number(row.start_offset), sort: (row) => row.start_offset },
    { name: "producer", title: t("transactions.producer"), right: true, width: "minmax(80px, 140px)", show: (row) => String(row.producer_id), sort: (row) => row.producer_id },
    { name: "written", title: t("hanging.written", { zone: zone() }), width: "minmax(120px, 220px)", show: (row) => time(row.last_write_ms), sort: (row) => row.last_write_ms },
    { name: "abort", title: "", width: "90px", show: (row) => button(t("transactions.abort"), () => abortHanging(row, again), { kind: "small" }) },
  ];
}

function abortHanging(row, again) {
  const { topic, partition, start_offset, producer_id, outcome } = row;
  const which = t("hanging.abort.which", { offset: number(start_offset), producer: String(producer_id) }) + (outcome === "commit" ? ` ${t("hanging.committed")}` : "");
  confirm(nameOf(row), { text: t("hanging.abort.text"), which, path: `/topics/${segment(topic)}/partitions/${partition}/transactions/${start_offset}/abort`, shown: { producer_id }, again });
}

/** `shown` identifies the transaction, so that the node refuses if another one has taken its place. */
function confirm(name, { text, which, path, shown, again }) {
  let isSent = false;
  confirmByName({ title: t("transactions.abort.title"), text, more: h("p", {}, which), name, label: t("type_name"), action: t("transactions.abort"), onClose: () => isSent && again(), run: async () => {
    isSent = true;
    await post(path, shown);
    say(t("transactions.aborted", { name }));
  } });
}
