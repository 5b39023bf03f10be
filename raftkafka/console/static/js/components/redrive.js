// The dialog that sends a share group's dead letters back: it counts all of them first, and names those that it would skip.

import { ask, post } from "../api.js";
import { h, put } from "../dom.js";
import { problem, say } from "./notice.js";
import { Table } from "./table.js";
import { number } from "../format.js";
import { openDialog } from "./dialog.js";
import { place } from "./share_group.js";
import { t } from "../i18n/texts.js";

const PLACES_NAMED = 10;

/** Adds up the answers of one run, each of which covers a part of the letters. */
class Tally {
  records = 0;
  places = new Set();
  skipped = [];

  add({ sent, skipped }) {
    for (const each of sent) {
      this.records += each.records;
      this.places.add(place(each.topic, each.partition));
    }
    this.skipped = [...this.skipped, ...skipped];
  }
}

/** Closing the dialog stops the run after the current request. */
export function redrive(id, base, onDone) {
  const path = `${base}/redrive`;
  const status = h("p", { role: "status" });
  const warning = h("div.maybe");
  const skipped = new Table({ label: t("redrive.skipped"), key: (row) => `${row.partition}-${row.offset}`, short: true, columns: [
    { name: "partition", title: t("partition"), right: true, width: "68px", show: (row) => number(row.partition) },
    { name: "offset", title: t("offset"), right: true, width: "90px", show: (row) => number(row.offset) },
    { name: "reason", title: t("group.cause"), width: "minmax(120px, 1fr)", show: (row) => row.reason },
  ] });
  const skippedBox = h("div.stack", { hidden: true }, h("h3", {}, t("redrive.skipped")), h("div.card", {}, skipped.element));
  let seen = {}; // the previewed letters: their topic, and where they end
  const done = new Tally();
  let isExact = true;
  const { dialog } = openDialog({
    title: t("redrive.title", { group: id }),
    wide: true,
    body: [h("p.muted", {}, t("redrive.text")), status, warning, skippedBox],
    closingStops: true,
    onClose: onDone,
    actions: [{ label: t("redrive.run"), kind: "primary", run: send }],
  });
  const run = dialog.querySelector("footer .primary");
  run.disabled = true;
  look().catch((error) => put(status, problem(error)));

  function showSkipped(rows) {
    skipped.setRows(rows);
    skippedBox.hidden = !rows.length;
  }

  async function look() {
    const all = new Tally();
    for (let found = null; dialog.open && !found?.end_reached;) {
      found = await ask(path, { ...seen, dry_run: true, after: found?.next });
      seen = { until: found.ends, topic_id: found.topic_id };
      all.add(found);
      const places = [...all.places].slice(0, PLACES_NAMED).join(", ") + (all.places.size > PLACES_NAMED ? ", …" : "");
      put(status, t(found.end_reached ? "redrive.preview" : "redrive.preview.more", { count: all.records }), places ? ` (${places})` : null);
      put(warning, all.skipped.length ? problem(t("redrive.skips", { count: all.skipped.length, topic: found.topic })) : null);
      showSkipped(all.skipped);
    }
    run.disabled = false;
  }

  async function send() {
    const told = () => t(isExact ? "redrive.done" : "redrive.done.more", { count: done.records });
    for (let found = null; dialog.open && !found?.end_reached;) {
      found = await post(path, seen).catch((error) => {
        // A second try gets an answer that was lost. Any other failure may hide records that were sent.
        if (error.mayBeDone ? error.status !== 0 : error.code === "NODE_RESTARTED") isExact = false;
        throw error;
      });
      done.add(found);
      put(status, told());
    }
    put(warning);
    showSkipped(done.skipped);
    say(told());
    run.hidden = true;
    return !done.skipped.length; // the list of skipped letters stays until the user closes it
  }
}
