// Localized texts. boot.js sets <html lang> from the language switch, or else from the browser.

import * as cluster from "./cluster.js";
import * as common from "./common.js";
import * as groups from "./groups.js";
import * as messages from "./messages.js";
import * as moves from "./moves.js";
import * as rights from "./rights.js";
import * as topics from "./topics.js";
import * as transactions from "./transactions.js";

const AREAS = [cluster, common, groups, messages, moves, rights, topics, transactions];

export const LANGUAGES = Object.fromEntries(["en", "ko"].map((name) => [name, Object.assign({}, ...AREAS.map((area) => area[name]))]));

export const language = () => document.documentElement.lang;

/** Replaces `{name}` with `values.name`; `values.count` selects the plural form. Korean has one form for all numbers. */
export function t(key, values = {}) {
  const text = LANGUAGES[language()][key];
  if (text === undefined) throw new Error(`no text for ${key}`);
  const form = typeof text === "string" ? text : text[new Intl.PluralRules(language()).select(values.count)] ?? text.other;
  return form.replace(/\{(\w+)\}/g, (_, name) => values[name]);
}
