// One link: its problems and notes, the state and lag of its topics, and what it copies. Pause and resume.

import { WATCH_MS, statePill, verdict } from "../components/link_state.js";
import { button, card, countTile, head, searchField, topicLink } from "../components/parts.js";
import { bytesRate, number } from "../format.js";
import { get, post, segment } from "../api.js";
import { h, put } from "../dom.js";
import { say, sayProblem } from "../components/notice.js";
import { Table } from "../components/table.js";
import { keepFresh } from "../fresh.js";
import { t } from "../i18n/texts.js";

const TOPIC_PROBLEMS_MAX = 10;

export async function open({ root, params, signal, title }) {
  const name = params.link;
  const base = `/links/${segment(name)}`;
  title(name);
  const asked = { search: "" };
  const table = new Table({ label: t("nav.topics"), key: (row) => row.name, columns: columns(), empty: t("links.topics.none") });
  const [state, tiles, problems, note, facts] = [h("div"), h("div.tiles"), h("div.stack.maybe"), h("span"), h("dl.facts")];
  const pause = button(t("links.pause"), () => change("pause", t("links.paused", { name })));
  const resume = button(t("links.resume"), () => change("resume", t("links.resumed", { name })));
  const line = await keepFresh(signal, async () => {
    const found = await get(base, asked, signal);
    const { link } = found;
    const { kind, text } = verdict(link);
    pause.hidden = link.state !== "active";
    resume.hidden = link.state !== "paused" && !(link.state === "active" && link.stopped_topic_count);
    resume.textContent = link.state === "paused" ? t("links.resume") : t("links.retry");
    renew(state, h("p.verdict", { class: kind }, text));
    renew(problems, ...problemsOf(found).map((each) => h("div.problem", {}, each)), ...link.notes.map((each) => h("p.muted", {}, each)));
    renew(tiles, ...tilesOf(link));
    renew(facts, ...factsOf(found).flatMap(([term, value]) => [h("dt", {}, term), h("dd", {}, value)]));
    put(note, found.total > found.topics.length ? t("links.topics.some", { shown: number(found.topics.length), total: number(found.total) }) : null);
    table.setRows(found.topics);
  }, { every_ms: WATCH_MS });

  async function change(action, done) {
    try {
      await post(`${base}/${action}`);
      say(done);
    } catch (error) {
      sayProblem(error);
    }
    line.refresh();
  }

  const search = searchField(t("links.topics.search"), (text) => {
    asked.search = text.trim();
    line.refresh();
  });
  put(root, head(name, { trail: [[t("nav.links"), "/links"]], actions: [resume, pause] }), line, state, problems, tiles,
    card(t("nav.topics"), table.element, { inside: false, note, actions: [search] }), card(t("configs"), facts));
}

/** Keeps content that has not changed, so that a selection of its text survives the refresh. */
function renew(element, ...children) {
  if (element.textContent !== children.map((each) => each.textContent).join("")) put(element, children);
}

/** A row of the table has room for only the beginning of a problem. */
function problemsOf({ link, topics }) {
  const troubled = topics.filter((each) => each.problem !== null).slice(0, TOPIC_PROBLEMS_MAX);
  return [...link.problems, ...troubled.map((each) => [h("code", {}, each.name), " ", each.problem])];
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
    { name: "name", title: t("topic"), width: "minmax(100px, 1.5fr)", show: (row) => topicLink(row.name), sort: (row) => row.name },
    { name: "state", title: t("state"), width: "90px", show: (row) => statePill(row.state), sort: (row) => row.state },
    { name: "partitions", title: t("partitions"), right: true, width: "80px", show: (row) => number(row.partitions), sort: (row) => row.partitions },
    { name: "lag", title: t("lag"), right: true, width: "minmax(60px, 110px)", show: (row) => number(row.lag), sort: (row) => row.lag },
    { name: "problem", title: t("links.problem"), width: "minmax(160px, 3fr)", show: (row) => (row.problem === null ? "" : h("span.bad", { title: row.problem }, row.problem)) },
  ];
}
