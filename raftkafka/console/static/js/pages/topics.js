// All topics: search, create and bulk actions.

import { button, check, field, filled, head, sizeCell, topicLink } from "../components/parts.js";
import { ask, get, post, segment } from "../api.js";
import { go, rememberAlso } from "../router.js";
import { h, put } from "../dom.js";
import { bytesRate, number, short } from "../format.js";
import { openDialog } from "../components/dialog.js";
import { lastAgreed } from "../components/history.js";
import { pagedList } from "../components/list.js";
import { say, words } from "../components/notice.js";
import { showOutcomes, stepThrough } from "../components/outcomes.js";
import { t } from "../i18n/texts.js";
import { unlessDoubted } from "../components/retention.js";
import { whole } from "../components/inputs.js";

const PARTITIONS_MAX = 10_000;
const RATES_MS = 5_000; // as often as the node measures them
const FIRST_RATES_MS = 1_500;

export async function open({ root, query, signal, title }) {
  title(t("nav.topics"));
  const internal = check(t("topics.internal"), { checked: query.internal === "true", onchange: () => {
    rememberAlso({ internal: internal.input.checked || null });
    list.restart();
  } });
  const chosen = h("div.bar");
  const agreed = h("div");
  // Unlike /cluster, the partition map names the brokers to every user.
  const brokers = (await get("/partition-map", { limit: 1 }, signal)).brokers.length;
  const list = await pagedList(signal, {
    title: t("nav.topics"), search: t("topics.search"), actions: [chosen, internal], fresh: { every_ms: RATES_MS },
    load: (asked) => get("/topics", { ...asked, internal: internal.input.checked }, signal), rows: "topics",
    onAnswer: (answer) => put(agreed, lastAgreed(answer.has_controller)),
    table: {
      key: (row) => row.name, columns: columns(brokers), selects: true, sorted: { name: "name", down: false }, empty: t("topics.none"),
      onOpen: (row) => go(`/topics/${segment(row.name)}`),
      onSelect: (rows) => put(chosen, rows.length ? [h("span.small.muted", {}, t("selected", { count: rows.length })), ...bulk(rows)] : null),
    },
  });
  if (list.table.given.some((row) => row.records_in_per_s === null)) setTimeout(list.refresh, FIRST_RATES_MS);
  put(root, head(t("nav.topics"), { actions: [button(t("topics.create"), () => createTopic(brokers), { kind: "primary", "data-key": "n" })] }), agreed, list.element);
  if (query.focus === "search") setTimeout(() => list.search.focus());
}

function columns(brokers) {
  return [
    { name: "name", title: t("name"), width: "minmax(120px, 3fr)", show: (row) => topicLink(row.name), sort: true },
    { name: "partitions", title: t("partitions"), right: true, width: "80px", show: (row) => number(row.partitions), sort: true },
    { name: "replication_factor", title: t("replication_factor"), right: true, width: "84px", show: (row) => number(row.replication_factor), sort: true },
    { name: "records", title: t("records"), right: true, width: "110px", show: (row) => number(row.records), sort: true },
    { name: "size", title: t("size"), right: true, width: "84px", show: sizeCell, sort: true },
    { name: "records_in", title: t("records_in"), right: true, width: "84px", show: (row) => short(row.records_in_per_s), sort: true },
    { name: "bytes_in", title: t("bytes_in"), right: true, width: "96px", show: (row) => bytesRate(row.bytes_in_per_s), sort: true },
    { name: "health", title: t("health"), width: "minmax(84px, 130px)", show: (row) => health(row, brokers), sort: true },
  ];
}

function health(row, brokers) {
  if (row.offline) return h("span.pill.bad", {}, t("health.offline", { count: row.offline }));
  if (row.under_replicated) return h("span.pill.warn", {}, t("health.under", { count: row.under_replicated }));
  if (row.replication_factor === 1) return h("span.pill", { class: brokers > 1 ? "warn" : "" }, t("health.single"));
  return h("span.pill.good", {}, t("health.in_sync"));
}

function bulk(rows) {
  const names = rows.map(({ name }) => name);
  return [
    button(t("grow.action"), () => growTopics(rows), { kind: "small" }),
    button(t("reassign.action"), () => go("/reassign", { topics: names.join(",") }), { kind: "small" }),
    button(t("election.action"), () => go("/election", { topics: names.join(",") }), { kind: "small" }),
  ];
}

function createTopic(brokers) {
  const name = field(t("name"), { mono: true, required: true, maxlength: "249" });
  const partitions = field(t("partitions"), { type: "number", value: "3", min: "1", required: true });
  const factor = field(t("replication_factor"), { type: "number", value: String(Math.min(3, brokers)), min: "1", required: true });
  const configs = field(t("configs"), { type: "textarea", hint: t("topics.configs.hint"), placeholder: "retention.ms=7d" });
  const wanted = (validate_only) => ({ name: filled(name), partitions: whole(partitions, { least: 1, most: PARTITIONS_MAX }), replication_factor: whole(factor, { least: 1, most: brokers }), configs: pairs(configs.input.value), validate_only });
  openDialog({
    title: t("topics.create"),
    body: [name, h("div.fields", {}, partitions, factor), configs],
    actions: [
      { label: t("create"), kind: "primary", run: () => {
        const topic = wanted(false);
        return unlessDoubted(topic.configs, async () => {
          await post("/topics", topic);
          say(t("topics.created", { name: topic.name }));
          go(`/topics/${segment(topic.name)}`);
        });
      } },
      { label: t("validate"), run: async () => {
        await ask("/topics", wanted(true));
        say(t("topics.valid"));
        return false;
      } },
    ],
  });
}

/** One key=value per line. */
function pairs(text) {
  const found = new Map();
  for (const line of text.split("\n").map((each) => each.trim()).filter(Boolean)) {
    const at = line.indexOf("=");
    if (at < 1) throw new Error(t("pairs.bad", { line }));
    const name = line.slice(0, at).trim();
    if (found.has(name)) throw new Error(t("pairs.twice", { name }));
    found.set(name, line.slice(at + 1).trim());
  }
  return Object.fromEntries(found);
}

/** Partitions can only be added. `topics`: [{name, id, partitions}]. None grows unless the cluster would let all grow. */
export function growTopics(topics) {
  const ids = new Map(topics.map(({ name, id }) => [name, id]));
  const widest = topics.reduce((one, other) => (other.partitions > one.partitions ? other : one));
  const title = topics.length === 1 ? t("grow.title", { name: widest.name }) : t("grow.title.many", { count: topics.length });
  const total = field(t("grow.total"), { type: "number", value: String(widest.partitions + 1), required: true, hint: t("grow.hint") });
  async function run() {
    const wanted = whole(total, { least: 1, most: PARTITIONS_MAX });
    if (wanted <= widest.partitions) throw new Error(t("grow.has", { name: widest.name, partitions: number(widest.partitions) }));
    const grow = (send, validate_only) => (name) => send(`/topics/${segment(name)}/partitions`, { total: wanted, topic_id: ids.get(name), validate_only });
    if (topics.length === 1) await grow(post, false)(widest.name);
    else {
      const refused = (await stepThrough(ids.keys(), grow(ask, true))).filter(({ error }) => error);
      if (refused.length) throw new Error(t("grow.refused", { why: refused.map(({ name, error }) => `${name}: ${words(error).text}`).join("; ") }));
      const outcomes = await stepThrough(ids.keys(), grow(post, false));
      if (outcomes.some(({ error }) => error)) return showOutcomes(title, outcomes);
    }
    return say(t("grow.done", { count: topics.length }));
  }
  openDialog({ title, body: [total], actions: [{ label: t("grow.action"), kind: "primary", run }] });
}
