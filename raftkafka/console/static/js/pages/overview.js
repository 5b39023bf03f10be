// The cluster overview: health, leaders and this node's traffic.

import { countTile, brokerState, card, head, nodeTile, pill, tile } from "../components/parts.js";
import { bytes, bytesRate, duration, milliseconds, number, short } from "../format.js";
import { on, past } from "../events.js";
import { h, put } from "../dom.js";
import { Chart } from "../components/chart.js";
import { Table } from "../components/table.js";
import { get, isDenied, session } from "../api.js";
import { go } from "../router.js";
import { judge } from "../components/risks.js";
import { keepFresh } from "../fresh.js";
import { t } from "../i18n/texts.js";

const FIRST_RATES_MS = 1_500; // the node measures the cluster only while a page wants it

export async function open(view) {
  view.title(t("nav.overview"));
  try {
    await openCluster(view);
  } catch (error) {
    if (!isDenied(error)) throw error;
    await (await import("./permitted.js")).open(view);
  }
}

async function openCluster({ root, signal }) {
  const verdict = h("div.health");
  const tiles = h("div.tiles.ten");
  const brokers = new Table({ label: t("nav.brokers"), key: (row) => row.id, columns: brokerColumns().filter(({ name }) => name !== "rack" && name !== "size"), onOpen: (row) => go(`/brokers/${row.id}`), short: true });
  const raft = new Table({ label: t("raft"), key: (row) => row.id, columns: raftColumns(), short: true });
  const raftNote = h("span");
  let line = null;
  line = await keepFresh(signal, async () => {
    const cluster = await get("/cluster", { sizes: false }, signal).catch((error) => {
      verdict.querySelector(".verdict:not(.warn, .bad)")?.remove(); // old risks stay and are marked, but no old all-clear
      throw error;
    });
    put(verdict, judge(cluster));
    put(tiles, tilesOf(cluster));
    brokers.setRows(cluster.brokers);
    raft.setRows(raftRows(cluster));
    if (cluster.throughput === null) setTimeout(() => line?.refresh(), FIRST_RATES_MS);
    put(raftNote, t("raft.note", { term: number(cluster.raft.term), index: number(cluster.raft.commit_index) }));
  });
  put(root, head(t("overview.title")), line, verdict, tiles, charts(signal), h("div.columns.of-hosts", {},
    card(t("nav.brokers"), brokers.element, { inside: false }),
    card(t("raft"), raft.element, { inside: false, note: raftNote })));
}

function tilesOf({ controller_id, brokers, counts, throughput, backup, risks }) {
  const alarm = (count, kind) => ({ kind: count ? kind : "" });
  const online = brokers.filter(({ state }) => state === "online").length;
  return [
    tile(t("cluster.records_in"), short(throughput?.records_in_per_s), { href: "#/topics" }),
    tile(t("cluster.bytes_in"), bytesRate(throughput?.bytes_in_per_s), { href: "#/topics" }),
    nodeTile(t("controller"), controller_id),
    backup // the card of the brokers has their states too
      ? tile(t("backup.age"), backup.complete_age_ms === null ? t("none") : duration(backup.complete_age_ms), { ...alarm(risks.some(({ kind }) => kind === "backup_old"), "warn"), href: "#/backup" })
      : tile(t("brokers.online"), `${number(online)} / ${number(brokers.length)}`, { ...alarm(online < brokers.length, "warn"), href: "#/brokers" }),
    countTile(t("nav.topics"), counts.topics, { href: "#/topics" }),
    countTile(t("partitions"), counts.partitions, { href: "#/map" }),
    countTile(t("under_replicated"), counts.under_replicated, { ...alarm(counts.under_replicated, "warn"), href: counts.under_replicated ? "#/map?only=under" : "#/map" }),
    countTile(t("under_min_isr"), counts.under_min_isr, alarm(counts.under_min_isr, "bad")),
    countTile(t("no_leader"), counts.offline, alarm(counts.offline, "bad")),
    countTile(t("groups"), counts.groups, { href: "#/groups" }),
  ];
}

/** Charts of `stats`: a card each, fed by the stream. */
function charts(signal) {
  const wanted = [
    [t("chart.records"), short, [["cluster_records_in_per_s", t("chart.cluster"), 3], ["records_in_per_s", t("chart.in"), 1]]],
    [t("chart.bytes"), bytesRate, [["cluster_bytes_in_per_s", t("chart.cluster"), 3], ["bytes_in_per_s", t("chart.in"), 1], ["bytes_out_per_s", t("chart.out"), 2]], 1024],
    [t("chart.requests"), short, [["requests_per_s", t("chart.requests.all"), 4]]],
    [t("chart.latency"), milliseconds, [["produce_p50_ms", t("chart.produce50"), 3], ["produce_p99_ms", t("chart.produce99"), 1], ["loop_delay_p99_ms", t("chart.loop99"), 2]]],
  ].map(([label, show, series, base]) => {
    const chart = new Chart({ label, show, base, series: series.map(([, name, color]) => ({ name, color })) }).follow(signal);
    const draw = () => chart.setSamples(past("stats").map((each) => [each.time_ms, ...series.map(([name]) => each[name])]));
    draw();
    on("stats", draw, signal);
    return card(label, chart.element, { note: t("chart.note", { node: session.node_id ?? "–" }) });
  });
  return h("div.charts", {}, wanted);
}

/** That a broker is down matters more than that it is being drained. */
export const stateOf = ({ state, draining }) => (state === "online" && draining ? "draining" : state);

export function brokerColumns() {
  return [
    { name: "id", title: t("broker"), width: "56px", show: (row) => h("a", { href: `#/brokers/${row.id}` }, String(row.id)), sort: (row) => row.id },
    { name: "host", title: t("address"), width: "minmax(110px, 1.6fr)", mono: true, show: (row) => `${row.host}:${row.port}`, sort: (row) => row.host },
    { name: "rack", title: t("rack"), width: "minmax(40px, .7fr)", show: (row) => row.rack ?? "–", sort: (row) => row.rack },
    { name: "state", title: t("state"), width: "86px", show: (row) => brokerState(stateOf(row)), sort: stateOf },
    { name: "leaders", title: t("leaders"), right: true, width: "64px", show: (row) => number(row.leaders), sort: (row) => row.leaders },
    { name: "replicas", title: t("replicas"), right: true, width: "72px", show: (row) => number(row.replicas), sort: (row) => row.replicas },
    { name: "size", title: t("size"), right: true, width: "84px", show: (row) => bytes(row.size_bytes), sort: (row) => row.size_bytes },
  ];
}

function raftRows({ raft: { leader_id, voters, observers, lag }, brokers }) {
  const offline = brokers.filter(({ state }) => state === "offline").map(({ id }) => id);
  const row = (kind) => (id) => ({ id, role: id === leader_id ? "leader" : kind, lag: lag[id] ?? null, isOffline: offline.includes(id) });
  return [...voters.map(row("voter")), ...observers.map(row("observer"))];
}

function raftColumns() {
  return [
    { name: "id", title: t("node"), width: "56px", show: (row) => String(row.id), sort: (row) => row.id },
    { name: "role", title: t("raft.role"), show: (row) => [pill(t(`raft.${row.role}`), row.role === "leader" ? "good" : ""), row.isOffline && [" ", brokerState("offline")]], sort: (row) => row.role },
    { name: "lag", title: t("raft.lag"), right: true, show: (row) => number(row.role === "leader" ? 0 : row.lag), sort: (row) => row.lag },
  ];
}
