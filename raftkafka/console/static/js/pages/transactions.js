// Open transactions with their age, partitions and abort buttons. The search for hanging ones runs on request.

import { button, card, check, head, incomplete, pill, searchField, topicLink } from "../components/parts.js";
import { duration, number, time } from "../format.js";
import { get, post, segment } from "../api.js";
import { h, put } from "../dom.js";
import { Table } from "../components/table.js";
import { confirmByName } from "../components/dialog.js";
import { keepFresh } from "../fresh.js";
import { problem, say } from "../components/notice.js";
import { t } from "../i18n/texts.js";

const KINDS = { Ongoing: "warn", PrepareCommit: "warn", PrepareAbort: "warn", CompleteCommit: "good" };
const nameOf = ({ topic, partition }) => `${topic}-${partition}`;

export async function open({ root, signal, title }) {
  title(t("nav.transactions"));
  const asked = { search: "", open: true };
  const table = new Table({ label: t("nav.transactions"), key: (row) => row.id, columns: columns(() => line.refresh()), sorted: { name: "open", down: true }, empty: t("transactions.none") });
  const note = h("span");
  const line = await keepFresh(signal, async () => {
    const found = await get("/transactions", asked, signal);
    table.setRows(found.transactions);
    put(note, t("transactions.count", { count: found.total }), incomplete(found.complete));
  });
  put(root, head(t("nav.transactions")), line,
    card(t("nav.transactions"), table.element, { inside: false, note, actions: [
      check(t("transactions.open"), { checked: true, onchange: (event) => {
        asked.open = event.target.checked;
        line.refresh();
      } }),
      searchField(t("transactions.search"), (text) => {
        asked.search = text.trim();
        line.refresh();
      }),
    ] }),
    hanging());
}

/** The search scans every partition, which is too expensive for automatic refresh. */
function hanging() {
  const result = h("div.inside.muted", {}, t("hanging.text"));
  const search = button(t("hanging.search"), run, { kind: "small" });

  async function run() {
    search.disabled = true;
    try {
      const found = await get("/transactions/hanging");
      const table = new Table({ label: t("hanging.title"), key: nameOf, columns: hangingColumns(run), sorted: { name: "partition", down: false }, empty: t("hanging.none"), short: true });
      table.setRows(found.hanging);
      result.className = "";
      put(result, table.element);
    } catch (error) {
      put(result, problem(error));
    }
    search.disabled = false;
  }

  return card(t("hanging.title"), result, { inside: false, actions: [search] });
}

function columns(again) {
  const age = (row) => (row.started_ms === null ? -1 : Date.now() - row.started_ms);
  return [
    { name: "id", title: t("transactions.id"), width: "minmax(120px, 2fr)", show: (row) => row.id, sort: (row) => row.id },
    { name: "state", title: t("state"), width: "minmax(90px, 140px)", show: (row) => pill(row.state, KINDS[row.state] ?? ""), sort: (row) => row.state },
    { name: "open", title: t("transactions.age"), right: true, width: "minmax(70px, 110px)", show: (row) => (row.started_ms === null ? "–" : duration(age(row))), sort: age },
    { name: "ends", title: t("transactions.ends"), width: "minmax(120px, 200px)", show: (row) => (row.started_ms === null ? "–" : time(row.started_ms + row.timeout_ms)), sort: (row) => (row.started_ms ?? 0) + (row.timeout_ms ?? 0) },
    { name: "partitions", title: t("partitions"), width: "minmax(120px, 2fr)", show: (row) => (row.partitions ?? []).map(nameOf).join(", ") || "–" },
    { name: "coordinator", title: t("coordinator"), right: true, width: "96px", show: (row) => String(row.coordinator), sort: (row) => row.coordinator },
    { name: "abort", title: "", width: "90px", show: (row) => (row.state === "Ongoing" ? button(t("transactions.abort"), () => confirm(row.id, t("transactions.abort.text"), `/transactions/${segment(row.id)}/abort`, again), { kind: "small" }) : "") },
  ];
}

function hangingColumns(again) {
  return [
    { name: "partition", title: t("partition"), width: "minmax(120px, 2fr)", show: (row) => [topicLink(row.topic), ` ${row.partition}`], sort: nameOf },
    { name: "offset", title: t("offset"), right: true, width: "minmax(80px, 140px)", show: (row) => number(row.start_offset), sort: (row) => row.start_offset },
    { name: "producer", title: t("transactions.producer"), right: true, width: "minmax(80px, 140px)", show: (row) => String(row.producer_id), sort: (row) => row.producer_id },
    { name: "written", title: t("hanging.written"), width: "minmax(120px, 220px)", show: (row) => time(row.last_write_ms), sort: (row) => row.last_write_ms },
    { name: "abort", title: "", width: "90px", show: (row) => button(t("transactions.abort"), () => confirm(nameOf(row), t("hanging.abort.text"), `/topics/${segment(row.topic)}/partitions/${row.partition}/transactions/${row.start_offset}/abort`, again), { kind: "small" }) },
  ];
}

function confirm(name, text, path, again) {
  confirmByName({ title: t("transactions.abort.title"), text, name, label: t("type_name"), action: t("transactions.abort"), run: async () => {
    await post(path);
    say(t("transactions.aborted", { name }));
    again();
  } });
}
