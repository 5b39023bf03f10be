// Preferred election: lists partitions not led by their first replica, with a button to elect it.

import { ask, post } from "../api.js";
import { button, head, pill, replicas } from "../components/parts.js";
import { h, put } from "../dom.js";
import { hasChanged, itemsOf, nameOf, partitionColumns } from "../components/moves.js";
import { problem, say } from "../components/notice.js";
import { pagedList } from "../components/list.js";
import { showOutcomes } from "../components/outcomes.js";
import { t } from "../i18n/texts.js";

const NAMED_MAX = 10;
const REFUSALS = { PREFERRED_LEADER_NOT_AVAILABLE: "election.unavailable", UNKNOWN_TOPIC_OR_PARTITION: "election.deleted" };

export async function open({ root, query, signal, title }) {
  title(t("nav.election"));
  const topics = itemsOf(query.topics);
  const unknown = h("div.maybe");
  const line = h("div.maybe");
  const elect = button(t("election.run_all"), () => run(), { kind: "primary" });
  let shown = null;
  let isRunning = false;
  const list = await pagedList(signal, {
    title: t("election.list"), search: t("reassign.search"), rows: "partitions",
    load: async ({ search, sort, descending, offset, limit }) => ({ search, ...(await ask("/elections/plan", { topics, search, sort, descending: Boolean(descending), offset: offset ?? 0, limit }, signal)) }),
    table: {
      label: t("nav.election"), key: nameOf, columns: columns(), selects: true, sorted: { name: "topic", down: false }, empty: t("election.none"),
      onSelect: (chosen) => put(elect, chosen.length ? t("election.run", { count: chosen.length }) : t("election.run_all")),
    },
    onAnswer: (answer) => {
      shown = answer;
      elect.disabled = isRunning || answer.total === 0;
      put(unknown, answer.unknown_topics.length ? h("p.verdict.warn", {}, t("election.unknown", { topics: named(answer.unknown_topics) })) : null);
    },
  });

  async function run() {
    const chosen = list.table.selectedRows();
    const { search, digest, partitions } = shown;
    isRunning = true;
    elect.disabled = true;
    put(line);
    try {
      // "All" means the listed partitions of all pages, for which the digest stands.
      const wanted = chosen.length ? { partitions: chosen.map(({ topic, topic_id, partition, replicas: [preferred] }) => ({ topic, topic_id, partition, preferred })) } : { topics, search, digest };
      report((await post("/elections/preferred", wanted)).results, partitions);
    } catch (error) {
      put(line, problem(hasChanged(error) ? t("election.changed") : error));
    }
    isRunning = false;
    elect.disabled = shown.total === 0;
    list.refresh();
  }

  const only = topics.length ? h("p", {}, t("election.only", { topics: named(topics) }), " ", h("a", { href: "#/election" }, t("election.all_topics"))) : null;
  put(root, head(t("nav.election"), { actions: [elect] }), h("p.muted", {}, t("election.text")), only, unknown, line, list.element);
}

const named = (topics) => (topics.length > NAMED_MAX ? t("election.more", { topics: topics.slice(0, NAMED_MAX).join(", "), count: topics.length - NAMED_MAX }) : topics.join(", "));

const obstacleOf = (row) => (row?.obstacle ? t(`election.obstacle.${row.obstacle}`, { id: row.replicas[0] }) : null);

/** `rows` are those of the page, which tell why their preferred replicas cannot lead. */
function report(results, rows) {
  const listed = new Map(rows.map((row) => [nameOf(row), row]));
  const outcomes = results.map((each) => {
    const name = nameOf(each);
    if (each.error === null || each.error === "ELECTION_NOT_NEEDED") return { name, error: null, text: t(each.error ? "election.not_needed" : "election.elected") };
    const why = each.error === "PREFERRED_LEADER_NOT_AVAILABLE" ? obstacleOf(listed.get(name)) : null;
    return { name, error: why ?? (each.error in REFUSALS ? t(REFUSALS[each.error]) : t("election.refused", { code: each.error })) };
  });
  if (outcomes.some(({ error }) => error)) showOutcomes(t("nav.election"), outcomes);
  else say(t("election.done", { count: outcomes.length }));
}

function columns() {
  return [
    ...partitionColumns(),
    { name: "replicas", title: t("replicas"), width: "minmax(96px, 1fr)", show: replicas },
    { name: "preferred", title: t("preferred"), right: true, width: "84px", show: (row) => String(row.replicas[0]), sort: true },
    { name: "result", title: t("election.obstacle"), width: "minmax(90px, 1.4fr)", show: (row) => (row.obstacle ? pill(obstacleOf(row), "bad") : "") },
  ];
}
