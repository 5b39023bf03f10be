// What the pages for reassignments, elections and the controller's goals share.

import { field, searchField, topicLink } from "./parts.js";
import { h, put } from "../dom.js";
import { number } from "../format.js";
import { positive } from "./inputs.js";
import { t } from "../i18n/texts.js";

const MIB = 1024 * 1024;
const RATE_MAX = 1_000_000;

export const nameOf = ({ topic, partition }) => `${topic}-${partition}`;

/** The items of a parameter such as `topics=orders,payments`. */
export const itemsOf = (text = "") => [...new Set(text.split(",").map((each) => each.trim()).filter(Boolean))];

export const idsOf = (text) => itemsOf(text).filter((each) => /^\d+$/.test(each)).map(Number);

/** Whether the node has refused a step because its subject is no longer as shown. */
export const hasChanged = (error) => error.code === "CHANGED_MEANWHILE" || error.code === "INCONSISTENT_TOPIC_ID";

export function partitionColumns({ sorts = true } = {}) {
  return [
    { name: "topic", title: t("topic"), width: "minmax(90px, 1.6fr)", show: (row) => topicLink(row.topic), sort: sorts && ((row) => row.topic) },
    { name: "partition", title: t("partition.short"), right: true, width: "34px", show: (row) => number(row.partition), sort: sorts && ((row) => row.partition) },
  ];
}

export const rateField = (more) => field(t("reassign.throttle"), { type: "number", min: "0", step: "any", ...more });

/** The bytes per second of a `rateField`, or null if it is empty. */
export function rateOf(limit) {
  const rate = positive(limit, { optional: true });
  if (rate > RATE_MAX) throw new Error(t("reassign.throttle.most", { label: t("reassign.throttle"), most: number(RATE_MAX) }));
  return rate === null ? null : Math.ceil(rate * MIB);
}

/** The search in a plan, which the page holds whole. `pick(rows)` returns the matching rows, and says how many they are. */
export function planSearch(onSearch) {
  const input = searchField(t("reassign.search"), onSearch);
  const count = h("span.small.muted");
  const text = () => input.value.trim().toLowerCase();
  function pick(rows) {
    const wanted = text();
    const found = wanted ? rows.filter((row) => nameOf(row).toLowerCase().includes(wanted)) : rows;
    put(count, wanted ? t("reassign.matches", { found: number(found.length), total: number(rows.length) }) : t("list.count", { total: number(rows.length) }));
    return found;
  }
  return { input, count, text, pick };
}
