// One link: its problems and notes, the state and lag of its topics, and what it copies. Pause and resume.

import { WATCH_MS, statePill, verdict } from "../components/link_state.js";
import { button, card, countTile, head, topicLink } from "../components/parts.js";
import { bytesRate, number } from "../format.js";
import { get, post, segment } from "../api.js";
import { h, put } from "../dom.js";
import { say, sayProblem } from "../components/notice.js";
import { pagedList } from "../components/list.js";
import { showOutcomes } from "../components/outcomes.js";
import { t } from "../i18n/texts.js";

const TOPIC_PROBLEMS_MAX = 10;

export async function open({ root, params, signal, title }) {
  const name = params.link;
  const base = `/links/${segment(name)}`;
  title(name);
  let shown = null;
  const [state, tiles, problems, facts] = [h("div"), h("div.tiles"), h("div.stack.maybe"), h("dl.facts")];
  const pause = button(t("links.pause"), () => change((seen) => post(`${base}/pause`, seen).then(() => say(t("links.paused", { name })))));
  const resume = button(t("links.resume"), () => change(resumeAndTell));
  const list = await pagedList(signal, {
    title: t("nav.topics"), search: t("links.topics.search"), fresh: { every_ms: WATCH_MS },
    load: (asked) => get(base, asked, signal), rows: "topics", onAnswer: show,
    table: { key: (row) => row.name, columns: columns(), sorted: { name: "problem", down: false }, empty: t("links.topics.none") },
  });

  function show(found) {
    const { link } = found;
    const { kind, text } = verdict(link);
    shown = link;
    pause.hidden = link.state !== "active";
    resume.hidden = link.state !== "paused" && !(link.state === "active" && link.stopped_topic_count);
    resume.textContent = link.state === "paused" ? t("links.resume") : t("links.retry");
    renew(state, h("p.verdict", { class: kind }, text));
    renew(problems, ...problemsOf(found).map((each) => h("div.problem", {}, each)), ...link.notes.map((each) => h("p.muted", {}, each)));
    renew(tiles, ...tilesOf(link));
    renew(facts, ...factsOf(found).flatMap(([term, value]) => [h("dt", {}, term), h("dd", {}, value)]));
  }

  async function change(step) {
    await step({ fingerprint: shown.fingerprint, state: shown.state }).catch((error) => {
      if (error.name !== "AbortError") sayProblem(error.code === "LINK_CHANGED" ? t("links.changed", { name }) : error);
    });
    list.refresh();
  }

  /** Resuming also gives the stopped topics another try. */
  async function resumeAndTell(seen) {
    const tried = shown.stopped_topic_count ? await stoppedTopics(base, signal) : new Map();
    await post(`${base}/resume`, seen);
    say(t(seen.state === "paused" ? "links.resumed" : "links.retried", { name }));
    if (tried.size === 0) return;
    const stopped = await stoppedTopics(base, signal);
    showOutcomes(t("links.retry"), [...tried.keys()].map((topic) => ({ name: topic, error: stopped.get(topic) ?? null, text: t("links.tried") })));
  }

  put(root, head(name, { trail: [[t("nav.links"), "/links"]], actions: [resume, pause] }), list.line, state, problems, tiles, list.element, card(t("configs"), facts));
}

/** The problem of each stopped topic, by its name. These topics come first. */
async function stoppedTopics(base, signal) {
  const found = new Map();
  for (let offset = 0; ;) {
    const { topics, link } = await get(base, { offset }, signal);
    for (const each of topics) if (each.state === "stopped") found.set(each.name, each.problem ?? t("links.state.stopped"));
    offset += topics.length;
    if (topics.length === 0 || offset >= link.stopped_topic_count) return found;
  }
}

/** Keeps content that has not changed, so that a selection of its text survives the refresh. */
function renew(element, ...children) {
  if (element.textContent !== children.map((each) => each.textContent).join("")) put(element, children);
}

/** A row of the table has room for only the beginning of a problem. */
function problemsOf({ link, topics }) {
  const troubled = topics.filter((each) => each.problem !== null).slice(0, TOPIC_PROBLEMS_MAX);
  const others = link.troubled_topic_count - troubled.length;
  return [...link.problems, ...troubled.map((each) => [h("code", {}, each.name), " ", each.problem]), ...(others > 0 ? [t("links.others", { count: others, shown: number(others) })] : [])];
}

function tilesOf(link) {
  return [
    countTile(t("lag"), link.state === "promoted" ? null : link.lag),
    countTile(t("nav.topics"), link.topic_count),
    countTile(t("links.stopped"), link.stopped_topic_count, { kind: link.stopped_topic_count ? "bad" : "" }),
    countTile(t("links.promoted"), link.promoted_topic_count),
    countTile(t("nav.groups"), link.group_count),
    countTile(t("links.acls"), link.acl_count),
    countTile(t("links.quotas"), link.quota_count),
  ];
}

function factsOf({ link, copies, throttle_bytes_per_s: rate }) {
  const listed = (patterns) => (patterns.length ? h("code", {}, patterns.join(", ")) : t("none"));
  const chosen = (included, excluded) => [listed(included), excluded.length ? [` · ${t("links.excluded")} `, listed(excluded)] : null];
  const copied = (wanted) => (wanted ? t("links.copied") : t("links.not_copied"));
  return [
    [t("links.source"), h("code", {}, link.source)],
    [t("links.source.id"), h("code", {}, link.source_cluster_id)],
    [t("links.protocol"), link.security_protocol],
    [t("nav.topics"), chosen(copies.topics, copies.excluded_topics)],
    [t("nav.groups"), chosen(copies.groups, copies.excluded_groups)],
    [t("links.acls"), copied(copies.acls)],
    [t("links.quotas"), copied(copies.quotas)],
    [t("links.throttle"), rate === null ? t("none") : bytesRate(rate)],
  ];
}

function columns() {
  return [
    { name: "name", title: t("topic"), width: "minmax(100px, 1.5fr)", show: (row) => topicLink(row.name), sort: true },
    { name: "state", title: t("state"), width: "90px", show: (row) => statePill(row.state), sort: true },
    { name: "partitions", title: t("partitions"), right: true, width: "80px", show: (row) => number(row.partitions), sort: true },
    { name: "lag", title: t("lag"), right: true, width: "minmax(60px, 110px)", show: (row) => number(row.lag), sort: true },
    { name: "problem", title: t("links.problem"), width: "minmax(160px, 3fr)", show: (row) => (row.problem === null ? "" : h("span.bad", { title: row.problem }, row.problem)), sort: true },
  ];
}
