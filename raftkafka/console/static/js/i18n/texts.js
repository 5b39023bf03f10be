// Localized texts. boot.js sets <html lang> from the language switch, or else from the browser.

import en from "./en.js";
import ko from "./ko.js";

export const LANGUAGES = { en, ko };

export const language = () => document.documentElement.lang;

/** Replaces `{name}` with `values.name`; `values.count` selects the plural form. */
export function t(key, values = {}) {
  const text = LANGUAGES[language()][key];
  if (text === undefined) throw new Error(`no text for ${key}`);
  const form = typeof text === "string" ? text : text[new Intl.PluralRules(language()).select(values.count)] ?? text.other;
  return form.replace(/\{(\w+)\}/g, (_, name) => values[name]);
}
