// Why something happened to a partition, in the language of the page: the causes are those of `rk why --json`.

import { isNode } from "../format.js";
import { LANGUAGES, language, t } from "../i18n/texts.js";

/** `text` is the node's own description, the fallback for causes that this page does not know. */
export function causeText({ cause, node_id: node, text = t("cause.unknown") }) {
  if (cause === "reassignment" && isNode(node)) return t("cause.drained", { node });
  return `cause.${cause}` in LANGUAGES[language()] ? t(`cause.${cause}`, { node }) : text;
}

export function thenText({ leader, isr }) {
  const known = { leader, isr: isr.length ? isr.join(", ") : "–" };
  return t(isNode(leader) ? "then.leads" : "then.none", known);
}
