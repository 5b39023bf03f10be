// Start-up: load the session, then the frame, the pages and the event stream.

import { onUnauthorized, openSession, session } from "./api.js";
import { drawShell, markEntry, watchLink } from "./shell.js";
import { current, go, startRouter } from "./router.js";
import { sayProblem } from "./components/notice.js";
import { startEvents } from "./events.js";
import { startKeyboard } from "./keyboard.js";

const RETRY_MS = 1_000;

/** Pattern, the module that shows it, and the entry of the navigation that it belongs to. */
const ROUTES = [
  ["/", () => import("./pages/overview.js"), "overview"],
  ["/brokers", () => import("./pages/brokers.js"), "brokers"],
  ["/brokers/:id", () => import("./pages/broker.js"), "brokers"],
  ["/topics", () => import("./pages/topics.js"), "topics"],
  ["/topics/:topic", () => import("./pages/topic.js"), "topics"],
  ["/map", () => import("./pages/map.js"), "map"],
  ["/groups", () => import("./pages/groups.js"), "groups"],
  ["/groups/:group", () => import("./pages/group.js"), "groups"],
  ["/jobs", () => import("./pages/jobs.js"), "jobs"],
  ["/transactions", () => import("./pages/transactions.js"), "transactions"],
  ["/links", () => import("./pages/links.js"), "links"],
  ["/links/:link", () => import("./pages/link.js"), "links"],
  ["/upkeep", () => import("./pages/upkeep.js"), "upkeep"],
  ["/reassign", () => import("./pages/reassign.js"), "reassign"],
  ["/election", () => import("./pages/election.js"), "election"],
  ["/messages", () => import("./pages/messages.js"), "messages"],
  ...["/schemas", "/schemas/:subject", "/schemas/ids/:id"].map((pattern) => [pattern, () => import("./pages/schemas.js"), "schemas"]),
  ["/timeline", () => import("./pages/timeline.js"), "timeline"],
  ["/rights", () => import("./pages/rights.js"), "rights"],
  ["/quotas", () => import("./pages/quotas.js"), "quotas"],
  ["/backup", () => import("./pages/backup.js"), "backup"],
  ...["/runbooks", "/runbooks/:name"].map((pattern) => [pattern, () => import("./pages/runbook.js"), "runbooks"]),
  ["/login", () => import("./pages/login.js"), null],
];

async function start() {
  onUnauthorized(() => {
    if (current() !== "/login") go("/login", { back: location.hash.slice(1) });
  });
  try {
    await openSession();
  } catch (error) {
    if (error.status !== 401) {
      drawShell();
      sayProblem(error, { key: "link", stays: true });
      setTimeout(start, RETRY_MS);
      return;
    }
  }
  const main = drawShell();
  startKeyboard();
  watchLink();
  if (session.login_required && session.user === null && current() !== "/login") {
    history.replaceState(null, "", `#/login?back=${encodeURIComponent(location.hash.slice(1) || "/")}`);
  }
  const shown = startRouter(ROUTES, main, markEntry);
  if (!session.login_required || session.user !== null) startEvents();
  await shown;
  performance.mark("raftkafka.shown");
}

start();
