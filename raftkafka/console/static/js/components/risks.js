// What has stopped, and what stops if any one node stops now: a banner, and each risk with its remedy.

import { card, pill, rich } from "./parts.js";
import { h } from "../dom.js";
import { language, t } from "../i18n/texts.js";
import { duration, number } from "../format.js";

const NAMES_SHOWN = 3;
const OF_EVERY_SINGLE_NODE = ["too_few_voters", "single_replica"];
/** The remedies that depend on the kind of the risk too. model/risks.py has the reasons. */
const OWN_REMEDIES = {
  "no_controller start_nodes": "risks.start_voters",
  "no_controller check_network": "risks.connect_voters",
  "renewal_refused mend_files": "risks.restart",
  "too_few_replicas add_brokers": "risks.lower_min_isr",
};

export function judge({ single_node, risks, brokers }) {
  if (!risks.length) return h("div.verdict", {}, t("verdict.good"));
  if (!single_node) return warnings(risks, brokers);
  const others = risks.filter(({ kind }) => !OF_EVERY_SINGLE_NODE.includes(kind));
  return [others.length ? warnings(others, brokers) : null, h("div.verdict.calm", {}, h("span", {}, rich(t("verdict.single"))))];
}

function warnings(risks, brokers) {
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
  const own = OWN_REMEDIES[`${risk.kind} ${risk.action}`];
  const remedy = rich(own ? t(own, values) : t(`remedy.${risk.action}`, values));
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
