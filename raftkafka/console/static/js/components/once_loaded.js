// A part of a page that needs more rights or brokers than the rest, so that its first load may fail alone.

import { h, put } from "../dom.js";
import { card } from "./parts.js";
import { problem } from "./notice.js";

const AGAIN_MS = 5_000;

/** Resolves to an element with the result of `make()`. Until that succeeds, it shows why not, in a card if there is a `title`. */
export async function onceLoaded(title, signal, make) {
  const box = h("div", { style: { display: "contents" } });
  async function attempt() {
    try {
      if (!signal.aborted) put(box, await make());
    } catch (error) {
      put(box, title === null ? h("div.inside", {}, problem(error)) : card(title, problem(error)));
      setTimeout(attempt, AGAIN_MS);
    }
  }
  await attempt();
  return box;
}
