// Refreshes a page on metadata changes, after a reconnect, and periodically.

import { isDenied } from "./api.js";
import { on } from "./events.js";
import { problem } from "./components/notice.js";
import { put } from "./dom.js";
import { reopen } from "./router.js";

const LEAST_GAP_MS = 400; // coalesces bursts, such as the 1,000 changes of a 1,000-partition reassignment
const EVERY_MS = 5_000;

/**
 * Awaits `load()` once and propagates its failure. Later failures appear as one line in the returned element.
 * `touches(changedTopics)` tells whether a change of these topics (null: any topic) affects the page.
 */
export async function keepFresh(signal, load, { every_ms = EVERY_MS, touches = () => true } = {}) {
  const line = document.createElement("div");
  let running = false;
  let again = false;
  let last = performance.now();
  let waiting = 0;

  async function run() {
    if (running) {
      again = true;
      return;
    }
    running = true;
    last = performance.now();
    try {
      await load();
      if (!signal.aborted) put(line);
    } catch (error) {
      if (signal.aborted || error.name === "AbortError") return;
      if (isDenied(error)) reopen(); // a right was withdrawn, so the old data must go too
      else put(line, problem(error));
    } finally {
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
  const tick = setInterval(() => !document.hidden && performance.now() - last > every_ms / 2 && run(), every_ms);
  signal.addEventListener("abort", () => {
    clearInterval(tick);
    clearTimeout(waiting);
  });
  line.refresh = soon;
  return line;
}
