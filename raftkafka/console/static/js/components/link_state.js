// The states of a link and of its topics, as both pages of links show them.

import { duration } from "../format.js";
import { pill } from "./parts.js";
import { t } from "../i18n/texts.js";

export const WATCH_MS = 1_000;
const SILENT_MS = 20_000; // the controller asks a large source only every 15 seconds
const KINDS = { active: "good", copying: "good", paused: "warn", promoting: "warn", forcing: "warn", stopped: "bad" };

export const statePill = (state) => pill(t(`links.state.${state}`), KINDS[state] ?? "");

/** The most urgent fact about a link, as {kind, text}; `kind` is empty if all is well. */
export function verdict(link) {
  if (link.state === "promoted") return { kind: "", text: t("links.verdict.promoted") };
  if (link.silent_ms >= SILENT_MS) return { kind: "bad", text: t("links.verdict.silent", { time: duration(link.silent_ms) }) };
  if (link.stopped_topic_count) return { kind: "bad", text: t("links.verdict.stopped", { count: link.stopped_topic_count }) };
  if (link.state === "paused") return { kind: "warn", text: t("links.verdict.paused") };
  const count = link.problems.length + link.troubled_topic_count;
  if (count) return { kind: "warn", text: t("links.verdict.problems", { count }) };
  return { kind: "", text: t("links.verdict.fine") };
}
