// The runbooks that the node ships: their index, or one of them. They are in English.

import { h, put } from "../dom.js";
import { head, runbookPath } from "../components/parts.js";
import { ApiError, segment } from "../api.js";
import { markdown } from "../components/markdown.js";
import { t } from "../i18n/texts.js";

const FOLDER = "ops/runbooks/";
const INDEX = "README";

export async function open({ root, params: { name = INDEX }, query, signal, title }) {
  const [heading, ...blocks] = markdown(await read(name, signal), (text, target) => link(text, target, name));
  title(heading.textContent);
  put(root, head(name === INDEX ? t("nav.runbooks") : heading.textContent, { trail: name === INDEX ? [] : [[t("nav.runbooks"), "/runbooks"]] }), h("article.card.runbook", { lang: "en" }, blocks));
  // The router shows the page, and scrolls to its top, after this function has returned.
  setTimeout(() => blocks.find((each) => query.section && each.dataset.section === query.section)?.scrollIntoView());
}

async function read(name, signal) {
  const response = await fetch(`${FOLDER}${segment(name)}.md`, { signal }).catch((error) => {
    throw error.name === "AbortError" ? error : new ApiError(0, "UNREACHABLE", "");
  });
  if (response.status >= 500) throw new ApiError(response.status, `HTTP ${response.status}`, response.statusText);
  if (!response.ok) throw new Error(t("runbooks.missing", { name }));
  return response.text();
}

/** The node has only the runbooks. A link to another page of the manual names that page. */
function link(text, target, current) {
  const [file, section] = target.split("#");
  const runbook = file === "" ? current : /^([\w-]+)\.md$/.exec(file)?.[1];
  if (runbook) return h("a", { href: runbookPath(runbook) + (section ? `?section=${section}` : "") }, text);
  const place = /^\w+:/.test(file) ? file : new URL(file, `${location.origin}/${FOLDER}`).pathname.slice(1);
  return [text, " ", h("span.small.muted", {}, `(${place})`)];
}
