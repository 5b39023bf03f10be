// Refreshes a page on metadata changes, after a reconnect, and periodically. While that fails, the page is marked as old.

import { isDenied } from "./api.js";
import { on } from "./events.js";
import { problem } from "./components/notice.js";
import { h, put } from "./dom.js";
import { reopen } from "./router.js";
import { t } from "./i18n/texts.js";
import { time } from "./format.js";

const LEAST_GAP_MS = 400; // coalesces bursts, such as the 1,000 changes of a 1,000-partition reassignment
const EVERY_MS = 5_000;
const PATIENCE_MS = 8_000; // a frozen node neither answers nor fails

/**
 * Awaits `load()` once and propagates its failure. Later failures appear in the returned element, with the age of the data.
 * `touches(changedTopics)` tells whether a change of these topics (null: any topic) affects the page.
 */
export async function keepFresh(signal, load, { every_ms = EVERY_MS, touches = () => true } = {}) {
  const line = h("div.freshness");
  let loaded = Date.now();
  const age = () => h("p.old.small.warn", { role: "status" }, t("old", { time: time(loaded).slice(0, -4) }));
  let running = false;
  let again = false;
  let last = performance.now();
  let waiting = 0;

  async function run() {
    if (signal.aborted) return;
    if (running) {
      again = true;
      return;
    }
    running = true;
    last = performance.now();
    const patience = setTimeout(() => line.hasChildNodes() || put(line, age()), PATIENCE_MS);
    try {
      await load();
      loaded = Date.now();
      if (!signal.aborted) put(line);
    } catch (error) {
      if (signal.aborted || error.name === "AbortError") return;
      if (isDenied(error)) reopen(); // a right was withdrawn, so the old data must go too
      else put(line, problem(error), age());
    } finally {
      clearTimeout(patience);
      running = false;
    }
    if (again && !signal.aborted) {
      again = false;
      soon();
    }
  }

  function soon() {
    clearTimeout(waiting);
    waiting = setTimeout(run, Math.max(0, LEAST_GAP_MS - (performance.now() - last)));
  }

  await load();
  if (signal.aborted) return line;
  on("metadata", ({ topics }) => touches(topics) && soon(), signal);
  on("link", (live) => live && soon(), signal);
  document.addEventListener("visibilitychange", () => document.hidden || soon(), { signal });
  const tick = setInterval(() => !document.hidden && performance.now() - last > every_ms / 2 && run(), every_ms);
  signal.addEventListener("abort", () => {
    clearInterval(tick);
    clearTimeout(waiting);
  });
  line.refresh = soon;
  return line;
}
