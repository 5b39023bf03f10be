// One-line notices: inline in a page or dialog (`problem`), or as a toast (`say`, `sayProblem`).

import { h, icon } from "../dom.js";
import { isDenied } from "../api.js";
import { t } from "../i18n/texts.js";

const SHOWN_MS = 5_000;
const PROBLEM_SHOWN_MS = 12_000;
const MOST = 4;

/** Formats an error as its code followed by the node's message. */
export function words(error) {
  if (typeof error === "string") return { code: null, text: error };
  if (error.status === 0) return { code: null, text: t(error.mayBeDone ? "unanswered" : "unreachable") };
  if (error.code === "NODE_RESTARTED") return { code: null, text: t("restarted") };
  if (isDenied(error)) return { code: error.code, text: t(`denied.${error.code.split("_")[0].toLowerCase()}`) };
  return { code: error.code ?? null, text: error.mayBeDone ? t("may_be_done", { why: error.message }) : error.message };
}

/** A missing right is a note, not an alarm. */
export function problem(error) {
  const { code, text } = words(error);
  if (isDenied(error)) return h("div.problem.denied", { role: "status" }, text, " ", h("code", {}, code));
  return h("div.problem", { role: "alert" }, code === null ? null : [h("code", {}, code), " "], text);
}

export const say = (text, options = {}) => notice("", [text], SHOWN_MS, options);

export function sayProblem(error, options = {}) {
  const { code, text } = words(error);
  notice(".bad", [code === null ? null : [h("code", {}, code), " "], text], PROBLEM_SHOWN_MS, options);
}

/** A notice replaces the previous one with the same `key`. With `stays`, it remains until replaced. */
function notice(kind, content, shown_ms, { key = null, stays = false }) {
  const box = document.querySelector(".notices") ?? document.body.appendChild(h("div.notices"));
  for (const each of [...box.children]) if (key !== null && each.dataset.key === key) each.remove();
  while (box.children.length >= MOST) box.firstElementChild.remove();
  const element = h(`div.notice${kind}`, { role: kind ? "alert" : "status", "data-key": key }, h("span", {}, content),
    h("button.button.quiet.icon.small", { "aria-label": t("dismiss"), onclick: () => element.remove() }, icon("close")));
  box.append(element);
  if (!stays) setTimeout(() => element.remove(), shown_ms);
}
