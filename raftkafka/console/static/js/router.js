// From #/topics/orders?tab=configs to a page. A page is a module with `open(view)`; the view ends when another opens.
// Pages import the router, so it imports no page: app.js passes it the table of routes.

import { h, put } from "./dom.js";
import { ApiError, forgetUnanswered, isDenied, queryString } from "./api.js";
import { t } from "./i18n/texts.js";
import { problem } from "./components/notice.js";

let leaving = new AbortController();
let shown = { routes: [], main: null, onShow: () => {} };

export function startRouter(routes, main, onShow) {
  shown = { routes, main, onShow };
  addEventListener("hashchange", () => show());
  return show();
}

/** Reopens the page after a change of language or of rights. */
export const reopen = () => show();

export function go(path, query = {}) {
  const hash = `#${path}${queryString(query)}`;
  if (location.hash === hash) return show();
  location.hash = hash;
  return undefined;
}

/** Updates the URL's query without reopening the page, so that a reload or link shows the same view. */
export const remember = (query) => history.replaceState(null, "", `#${current()}${queryString(query)}`);

/** As `remember`, but keeps the rest of the query. */
export const rememberAlso = (query) => remember({ ...parse(location.hash).query, ...query });

/** The query that the address has now. */
export const remembered = () => parse(location.hash).query;

export const current = () => parse(location.hash).path;

function parse(hash) {
  const [path, ...query] = (hash.replace(/^#/, "") || "/").split("?");
  return { path, query: Object.fromEntries(new URLSearchParams(query.join("?"))) };
}

function match(path) {
  const parts = path.split("/");
  for (const [pattern, load, entry] of shown.routes) {
    const wanted = pattern.split("/");
    if (wanted.length !== parts.length) continue;
    const params = {};
    const fits = wanted.every((each, index) => {
      if (!each.startsWith(":")) return each === parts[index];
      params[each.slice(1)] = decoded(parts[index]);
      return parts[index] !== "";
    });
    if (fits) return { load, entry, params };
  }
  return null;
}

function decoded(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part; // a stray % in a typed URL: the node will report the name as not found
  }
}

/** A module that cannot be fetched fails with a TypeError, in the browser's own words. */
function unreached(error) {
  throw error instanceof TypeError ? new ApiError(0, "UNREACHABLE", "") : error;
}

async function show() {
  leaving.abort();
  forgetUnanswered();
  leaving = new AbortController();
  const { signal } = leaving;
  for (const dialog of document.querySelectorAll("dialog[open]")) dialog.close(); // it belongs to the previous page
  const { path, query } = parse(location.hash);
  const found = match(path);
  shown.onShow(found?.entry ?? null);
  const root = h("div.page");
  const title = (text) => {
    if (!signal.aborted) document.title = `${text} · raftkafka`;
  };
  const view = { root, query, params: found?.params ?? {}, signal, title };
  // Keep the old page until the new one has loaded, to avoid a blank flash.
  const patience = setTimeout(() => put(shown.main, h("div.loading", {}, t("loading"))), 300);
  try {
    if (found === null) throw new Error(t("router.nothing", { path }));
    await (await found.load().catch(unreached)).open(view);
  } catch (error) {
    if (signal.aborted || error.name === "AbortError") return;
    const heading = isDenied(error) ? t(`nav.${found.entry}`) : t("router.failed");
    put(root, h("div.head", {}, h("h1", {}, heading)), problem(error), h("div.bar", {}, h("button.button", { onclick: () => show() }, t("again"))));
  } finally {
    clearTimeout(patience);
  }
  if (signal.aborted) return;
  put(shown.main, root);
  shown.main.dataset.path = path;
  scrollTo(0, 0);
  if (!document.activeElement || document.activeElement === document.body) shown.main.focus({ preventScroll: true });
}
