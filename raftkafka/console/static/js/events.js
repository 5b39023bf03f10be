// This node's server-sent events: one stream for all pages. It reconnects automatically and closes in a hidden tab.
//
// Events: the node's "stats" and "metadata", and "link" (true or false) on connect and disconnect.

import { openSession, url } from "./api.js";

const KEPT = 300; // five minutes of `stats`: charts do not start empty after a change of page
const FIRST_WAIT_MS = 500;
const LONGEST_WAIT_MS = 8_000;
const NAMES = ["stats", "metadata"];

const target = new EventTarget();
const history = { stats: [] };
let source = null;
let timer = 0;
let wait = FIRST_WAIT_MS;
let live = null;

export const isLive = () => live;
export const past = (name) => history[name];

/** Calls `act(value)` for each event until `signal` is aborted. */
export function on(name, act, signal) {
  target.addEventListener(name, (event) => act(event.detail), { signal });
}

export function startEvents() {
  document.addEventListener("visibilitychange", () => (document.hidden ? stop() : connect()));
  connect();
}

function connect() {
  if (source !== null || document.hidden) return;
  clearTimeout(timer);
  source = new EventSource(url("/events"));
  let opened = false;
  source.addEventListener("open", () => {
    opened = true;
    wait = FIRST_WAIT_MS;
    setLive(true);
  });
  // Retry here: the browser gives up on some responses, such as the 503 of a starting node.
  source.addEventListener("error", async () => {
    stop();
    // The node also ends a stream after an hour, and when its login ends. Neither is a lost connection.
    const now = await openSession().catch(() => null);
    if (now?.login_required && now.user === null) {
      location.reload(); // leads to the login, and drops what the page has shown
      return;
    }
    if (source !== null) return;
    if (now === null || !opened) setLive(false);
    timer = setTimeout(connect, wait);
    wait = Math.min(LONGEST_WAIT_MS, wait * 2);
  });
  for (const name of NAMES) source.addEventListener(name, (event) => emit(name, JSON.parse(event.data)));
}

function stop() {
  clearTimeout(timer);
  source?.close();
  source = null;
  // A sample without figures: a chart neither bridges the gap nor goes on showing the last rate.
  const last = history.stats.at(-1);
  if (last && !last.isGap) emit("stats", { time_ms: last.time_ms, isGap: true });
}

function emit(name, detail) {
  const kept = history[name];
  if (kept) {
    kept.push(detail);
    if (kept.length > KEPT) kept.shift();
  }
  target.dispatchEvent(new CustomEvent(name, { detail }));
}

function setLive(value) {
  if (live === value) return;
  live = value;
  target.dispatchEvent(new CustomEvent("link", { detail: value }));
}

addEventListener("pagehide", stop);
addEventListener("pageshow", (event) => event.persisted && connect());
