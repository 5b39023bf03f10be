// What has stopped, and what stops if any one node stops now: a banner, and each risk with its remedy.

import { card, pill } from "./parts.js";
import { h } from "../dom.js";
import { language, t } from "../i18n/texts.js";
import { duration, number } from "../format.js";

const NAMES_SHOWN = 3;

export function judge({ healthy, risks, brokers }) {
  if (healthy) return h("div.verdict", {}, t("verdict.good"));
  const away = brokers.filter((each) => each.state !== "online").map(({ id }) => id);
  const who = away.length ? `${t("verdict.away", { count: away.length, names: listed(away, "conjunction") })} ` : "";
  return [
    h("div.verdict", { class: color(risks[0]) }, who + t(`verdict.${risks[0].severity}`)),
    card(t("risks.title"), h("ul.risks", {}, risks.map(item))),
  ];
}

const color = ({ severity }) => (severity === "stopped" ? "bad" : "warn");
const listed = (ids, type) => new Intl.ListFormat(language(), { type }).format(ids.map(String));

function item(risk) {
  const values = {
    detail: risk.problem ? work(risk.problem) : risk.detail,
    any: listed(risk.nodes, "disjunction"),
    all: t("risks.nodes", { count: risk.waits_for.length, names: listed(risk.waits_for, "conjunction") }),
  };
  // The file of a refused renewal is valid, so it needs a restart and no correction.
  const text = risk.kind === "renewal_refused" ? t("risks.restart", values) : t(`remedy.${risk.action}`, values);
  const remedy = text.split("`").map((part, at) => (at % 2 ? h("code", {}, part) : part));
  return h("li", {}, pill(t(`severity.${risk.severity}`), color(risk)), h("div", {},
    h("b", {}, t(`risk.${risk.kind}`, values)),
    risk.partitions ? h("div", {}, affected(risk)) : null,
    h("div.muted", {}, remedy)));
}

function work({ task, subjects, count, cause, age_ms }) {
  const names = [...subjects];
  const others = count - names.length;
  if (count > 1 && others) names.push(t("risks.hidden", { shown: number(others) }));
  return t("risks.work", { work: names.length ? `${task} (${names.join(", ")})` : task, age: duration(age_ms), cause });
}

function affected({ subject, partitions, topics, topic_count }) {
  const names = topics.slice(0, NAMES_SHOWN);
  const others = topic_count - names.length;
  if (others) names.push(t("risks.unnamed", { count: others }));
  return t(`affected.${subject}`, { names: names.join(", "), partitions: t("risks.partitions", { count: partitions, shown: number(partitions) }) });
}
