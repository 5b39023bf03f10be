// One group: lag over time, assignments, offsets and offset reset.

import { button, card, countTile, head, nodeTile, tile, topicLink } from "../components/parts.js";
import { deadLetters, unfinishedRecords } from "../components/share_group.js";
import { del, get, segment } from "../api.js";
import { h, put } from "../dom.js";
import { Chart } from "../components/chart.js";
import { Table } from "../components/table.js";
import { confirmByName } from "../components/dialog.js";
import { go } from "../router.js";
import { groupConfigs } from "../components/group_configs.js";
import { groupState } from "./groups.js";
import { keepFresh } from "../fresh.js";
import { number, short, time } from "../format.js";
import { resetOffsets } from "../components/reset.js";
import { say } from "../components/notice.js";
import { t } from "../i18n/texts.js";

const LINES = 4; // as many topics as there are colours; the rest is in the total
const WINDOW_MS = 900_000;
const SAMPLES_MS = 2_000;
const LEFT_EPOCH = -2; // a static member that has left and keeps its partitions

export async function open({ root, params, signal, title }) {
  const id = params.group;
  const base = `/groups/${segment(id)}`;
  title(id);
  let group = null;
  const tiles = h("div.tiles");
  const memberTable = (columns) => new Table({ label: t("members"), key: (row) => row.member_id, columns, short: true, empty: t("group.no_members") });
  const members = { classic: memberTable(memberColumns()), consumer: memberTable([...memberColumns(), ...progressColumns()]), share: memberTable(memberColumns()) };
  const membersBox = h("div");
  const holdups = new Table({ label: t("group.holdups"), key: (row) => `${row.member_id} ${row.waiting_member_id} ${row.cause}`, columns: holdupColumns(() => group), short: true, empty: t("none") });
  const holdupsCard = card(t("group.holdups"), holdups.element, { inside: false });
  const holdupsBox = h("div", { style: { display: "contents" } });
  let offsets = null;
  const offsetTable = (shared) => new Table({ label: t("offsets"), key: (row) => `${row.topic}-${row.partition}`, columns: offsetColumns(shared), short: shared, sorted: { name: "lag", down: true }, empty: t("group.no_offsets") });
  const chart = h("div");
  let drawn = null;
  const line = await keepFresh(signal, async () => {
    const [now, lag] = await Promise.all([get(base, {}, signal), get(`${base}/lag`, { since_ms: Date.now() - WINDOW_MS }, signal)]);
    if (now.type !== group?.type) put(membersBox, members[now.type].element);
    if (Boolean(now.holdups.length) !== holdupsBox.contains(holdupsCard)) put(holdupsBox, now.holdups.length ? holdupsCard : null);
    group = now;
    put(tiles, tilesOf(group));
    members[group.type].setRows(group.members);
    holdups.setRows(group.holdups);
    offsets ??= offsetTable(group.type === "share");
    offsets.setRows(group.offsets);
    drawn = drawLag(chart, drawn, lag.samples, signal);
  }, { every_ms: SAMPLES_MS });
  const shared = group.type === "share";
  const [configs, ...queue] = await Promise.all([groupConfigs(id, shared, signal), ...(shared ? [unfinishedRecords(base, signal), deadLetters(id, base, signal)] : [])]);
  put(root, head(id, {
    trail: [[t("nav.groups"), "/groups"]],
    actions: [
      button(t("reset.action"), () => resetOffsets(group, () => line.refresh())),
      button(t("delete"), () => confirmByName({
        title: t("group.delete"), text: t(shared ? "share.delete.text" : "group.delete.text"), name: id, label: t("type_name"), action: t("delete"),
        run: async () => {
          await del(base, { confirm: id });
          say(t("group.deleted", { name: id }));
          go("/groups");
        },
      }), { kind: "danger" }),
    ],
  }), line, tiles, holdupsBox, card(t("group.lag"), chart), card(t("members"), membersBox, { inside: false }), card(t("offsets"), offsets.element, { inside: false }), queue, configs);
}

function tilesOf(group) {
  return [
    tile(t("state"), groupState(group.state)),
    countTile(t("lag"), group.total_lag),
    countTile(t("members"), group.members.length),
    nodeTile(t("coordinator"), group.coordinator),
    tile(t("group.strategy"), group.protocol || "–"),
    tile(t("group.type"), group.type),
    group.assignment_epoch === null ? null : tile(t("group.epochs"), `${group.group_epoch} / ${group.assignment_epoch}`),
  ];
}

/** One line per topic, at most LINES; a new chart only when the topics change. */
function drawLag(box, drawn, samples, signal) {
  const last = samples.at(-1)?.by_topic ?? {};
  const topics = Object.keys(last).sort((one, other) => last[other] - last[one]).slice(0, LINES - 1).sort();
  const names = topics.join(" ");
  if (drawn?.names !== names) {
    const series = [{ name: t("group.total"), color: 1 }, ...topics.map((name, index) => ({ name, color: index + 2 }))];
    drawn = { names, topics, chart: new Chart({ label: t("group.lag"), series, show: short, window_ms: WINDOW_MS, height: 180 }).follow(signal) };
    put(box, drawn.chart.element);
  }
  drawn.chart.setSamples(samples.map((each) => [each.time_ms, each.total_lag, ...topics.map((name) => each.by_topic[name])]));
  return drawn;
}

function memberColumns() {
  return [
    { name: "member", title: t("member"), width: "minmax(120px, 1.4fr)", mono: true, show: (row) => row.instance_id ?? row.member_id, sort: (row) => row.member_id },
    { name: "client", title: t("client"), width: "minmax(90px, .8fr)", show: (row) => [row.client_id, row.software].filter(Boolean).join(" · ") || "–", sort: (row) => row.client_id },
    { name: "host", title: t("host"), width: "minmax(90px, .7fr)", mono: true, show: (row) => row.host || "–", sort: (row) => row.host },
    { name: "owns", title: t("owns"), width: "minmax(120px, 2.4fr)", show: (row) => listed(row.partitions) },
  ];
}

/** Only in groups with the consumer protocol. */
function progressColumns() {
  return [
    { name: "target", title: t("group.target"), width: "minmax(100px, 1.6fr)", show: (row) => listed(row.target) },
    { name: "epoch", title: t("group.epoch"), right: true, width: "72px", show: (row) => (row.epoch === LEFT_EPOCH ? t("group.left") : number(row.epoch)), sort: (row) => row.epoch ?? 0 },
    { name: "protocol", title: t("protocol"), width: "90px", show: (row) => row.protocol, sort: (row) => row.protocol },
  ];
}

function holdupColumns(current) {
  const name = (id) => {
    const member = current().members.find(({ member_id }) => member_id === id);
    return member ? [member.client_id, member.instance_id ?? id].filter(Boolean).join(" · ") : "–";
  };
  return [
    { name: "member", title: t("member"), width: "minmax(100px, 1.4fr)", show: (row) => name(row.member_id), sort: (row) => row.member_id },
    { name: "partitions", title: t("group.holds"), width: "minmax(100px, 1.2fr)", show: (row) => listed(row.partitions) },
    { name: "cause", title: t("group.cause"), width: "minmax(100px, 1.4fr)", show: (row) => t(`group.cause.${row.cause}`) },
    { name: "waiting", title: t("group.waiting"), width: "minmax(100px, 1.4fr)", show: (row) => name(row.waiting_member_id) },
    { name: "removal", title: t("group.removal"), width: "minmax(100px, 1fr)", show: (row) => (row.removal_time_ms === null ? "–" : time(row.removal_time_ms)) },
  ];
}

/** orders 0, 1, 2 · audit 4 */
function listed(partitions) {
  if (!partitions.length) return t("none");
  const by_topic = Map.groupBy ? Map.groupBy(partitions, ({ topic }) => topic) : partitions.reduce((map, each) => map.set(each.topic, [...(map.get(each.topic) ?? []), each]), new Map());
  return [...by_topic].map(([topic, list]) => `${topic} ${list.map(({ partition }) => partition).sort((one, other) => one - other).join(", ")}`).join(" · ");
}

/** No single member owns a partition of a share group. */
function offsetColumns(shared) {
  return [
    { name: "topic", title: t("topic"), width: "minmax(100px, 1.6fr)", show: (row) => topicLink(row.topic), sort: (row) => row.topic },
    { name: "partition", title: t("partition"), right: true, width: "68px", show: (row) => number(row.partition), sort: (row) => row.partition },
    { name: "committed", title: t(shared ? "share.start" : "committed"), right: true, width: "minmax(70px, 110px)", show: (row) => number(row.committed), sort: (row) => row.committed ?? -1 },
    { name: "latest", title: t("latest"), right: true, width: "minmax(70px, 110px)", show: (row) => number(row.latest), sort: (row) => row.latest },
    { name: "lag", title: t("lag"), right: true, width: "minmax(60px, 100px)", show: (row) => number(row.lag), sort: (row) => row.lag ?? -1 },
    { name: "member", title: t("owner"), width: "minmax(100px, 1.2fr)", mono: true, show: (row) => row.member_id ?? "–", sort: (row) => row.member_id ?? "" },
  ].filter(({ name }) => !shared || name !== "member");
}
