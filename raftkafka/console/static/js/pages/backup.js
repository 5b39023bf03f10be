// The backup: its age and settings, and the restore points in the object store.

import { button, card, field, head, pill, rich, tile } from "../components/parts.js";
import { duration, number, period, zonedTime } from "../format.js";
import { h, put } from "../dom.js";
import { Table } from "../components/table.js";
import { get } from "../api.js";
import { keepFresh } from "../fresh.js";
import { openDialog } from "../components/dialog.js";
import { problem } from "../components/notice.js";
import { t } from "../i18n/texts.js";

export async function open({ root, signal, title }) {
  title(t("nav.backup"));
  const tiles = h("div.tiles");
  const trouble = h("div.maybe");
  let backup = null;
  const line = await keepFresh(signal, async () => {
    backup = await get("/backup", {}, signal);
    put(tiles, tilesOf(backup));
    put(trouble, backup.problem === null ? null : h("div.problem", {}, t("risk.backup_old", { detail: backup.problem }), " ", rich(t("remedy.check_backup"))));
  }, { touches: () => false });
  put(root, head(t("nav.backup")), line, backup.enabled ? [trouble, tiles, h("p.muted", {}, rich(t("backup.text"))), points(backup.url, signal)] : off());
}

const off = () => card(t("backup.off"), h("div.stack", {}, h("p", {}, t("backup.off.text")), h("pre.payload", {}, "object.store.url=URL\nbackup.enable=true")));

function tilesOf({ complete_age_ms, interval_ms, retention_ms, problem: behind }) {
  return [
    tile(t("backup.age"), complete_age_ms === null ? t("none") : duration(complete_age_ms), { kind: behind === null ? "" : "warn" }),
    tile(t("backup.interval"), period(interval_ms)),
    tile(t("retention"), period(retention_ms)),
  ];
}

/** Each listing reads the object store, whose provider charges for requests. So it is repeated only on request. */
function points(url, signal) {
  const table = new Table({ label: t("backup.points"), key: (row) => `${row.prefix} ${row.time_ms}`, empty: t("loading"), columns: [
    { name: "time", title: t("time"), width: "minmax(150px, 1fr)", show: (row) => h("span.num", {}, zonedTime(row.time_ms)), sort: (row) => row.time_ms },
    { name: "state", title: t("state"), width: "minmax(90px, 1fr)", show: (row) => (row.complete ? pill(t("backup.complete"), "good") : pill(t("backup.partial"), "warn")), sort: (row) => row.complete },
    { name: "prefix", title: t("backup.prefix"), width: "minmax(120px, 2fr)", mono: true, show: (row) => row.prefix },
    { name: "restore", title: "", width: "130px", show: (row) => button(t("backup.command"), () => showCommand(row), { kind: "small" }) },
  ] });
  const failure = h("div.maybe");
  let isListed = false;
  const note = h("span", {}, url);
  async function load() {
    try {
      const found = await get("/backup/points", {}, signal);
      put(table.nothing, t("backup.points.none"));
      put(note, t("backup.points.note", { shown: number(found.points.length), url, time: zonedTime(Date.now()).replace(/\.\d+/, "") }));
      put(failure);
      isListed = true;
      table.setRows(found.points);
    } catch (error) {
      if (error.name !== "AbortError") put(failure, h("div.lines", {}, problem(error)));
    }
    table.element.hidden = !isListed;
  }
  load();
  return card(t("backup.points"), [failure, table.element], { inside: false, note, actions: [button(t("refresh"), load, { kind: "small" })] });
}

/** The command that restores a point. It names the prefix, since other clusters may have backups in the same store. */
function showCommand({ time_ms, prefix, complete }) {
  const command = h("pre.payload", { tabindex: "0" });
  const topic = field(t("topic"), { mono: true, hint: t("backup.topic.hint"), oninput: write });
  const name = field(t("backup.as"), { mono: true, hint: t("backup.as.hint"), oninput: write });
  function write() {
    const [from, to] = [topic, name].map(({ input }) => input.value.trim());
    const options = { topic: from, as: from && to, at: zonedTime(time_ms), cluster: prefix };
    put(command, ["rk backup restore", ...Object.entries(options).filter(([, value]) => value).map(option), ...(complete ? [] : ["--partial"])].join(" "));
    name.input.disabled = from === "";
  }
  write();
  openDialog({ title: t("backup.command"), wide: true, body: [h("div.fields", {}, topic, name), command] });
}

/** As `model.escaping.shell_command` writes it: a shell takes the value as one word, and `rk` never as an option. */
function option([name, value]) {
  const word = /^[\w@%+:,./-]+$/.test(value) ? value : `'${value.replaceAll("'", `'"'"'`)}'`;
  return `--${name}${value.startsWith("-") ? "=" : " "}${word}`;
}
