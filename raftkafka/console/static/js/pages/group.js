// One group: lag over time, assignments, offsets and offset reset.

import { button, card, countTile, head, nodeTile, tile, topicLink } from "../components/parts.js";
import { get, segment } from "../api.js";
import { h, put } from "../dom.js";
import { Chart } from "../components/chart.js";
import { Table } from "../components/table.js";
import { deadLetters } from "../components/dead_letters.js";
import { deleteGroup } from "../components/group_deletion.js";
import { groupConfigs } from "../components/group_configs.js";
import { groupState } from "./groups.js";
import { keepFresh } from "../fresh.js";
import { number, short, zonedTime } from "../format.js";
import { reopen } from "../router.js";
import { resetOffsets } from "../components/reset.js";
import { t } from "../i18n/texts.js";
import { unfinishedRecords } from "../components/share_group.js";

const LINES = 4; // as many topics as there are colours; the rest is in the total
const WINDOW_MS = 900_000;
const SAMPLES_MS = 2_000;
const LEFT_EPOCH = -2; // a static member that has left and keeps its partitions

const isShared = (group) => group.type === "share";
const nameOf = (member) => member.instance_id ?? member.member_id;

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
  const notes = h("div.maybe");
  let resetting = null;
  const line = await keepFresh(signal, async () => {
    const [now, lag] = await Promise.all([get(base, {}, signal), get(`${base}/lag`, { since_ms: Date.now() - WINDOW_MS }, signal)]);
    if (group !== null && isShared(now) !== isShared(group)) { // it was deleted, and another has its name
      if (!signal.aborted) reopen();
      return;
    }
    if (now.type !== group?.type) put(membersBox, members[now.type].element);
    if (Boolean(now.holdups.length) !== holdupsBox.contains(holdupsCard)) put(holdupsBox, now.holdups.length ? holdupsCard : null);
    group = now;
    put(tiles, tilesOf(group));
    put(notes, notesOf(group));
    resetting?.follow(group);
    members[group.type].setRows(group.members);
    holdups.setRows(group.holdups);
    offsets ??= offsetTable(isShared(group));
    const names = new Map(group.members.map((each) => [each.member_id, nameOf(each)]));
    offsets.setRows(group.offsets.map((each) => ({ ...each, owner: names.get(each.member_id) ?? each.member_id })));
    drawn = drawLag(chart, drawn, lag.samples, signal);
  }, { every_ms: SAMPLES_MS });
  const shared = isShared(group);
  const [configs, ...queue] = await Promise.all([groupConfigs(id, shared, signal), ...(shared ? [unfinishedRecords(base, signal), deadLetters(id, base, signal)] : [])]);
  put(root, head(id, {
    trail: [[t("nav.groups"), "/groups"]],
    actions: [
      button(t("reset.action"), () => {
        resetting = resetOffsets(group, () => line.refresh());
      }),
      button(t("delete"), () => deleteGroup(group), { kind: "danger" }),
    ],
  }), line, tiles, notes, holdupsBox, card(t("group.lag"), chart), card(t("members"), membersBox, { inside: false }), card(t("offsets"), offsets.element, { inside: false }), queue, configs);
}

function notesOf({ progress_of, total_lag, offsets }) {
  const count = (is) => offsets.filter(is).length;
  const uncommitted = count((each) => each.committed === null && each.latest !== 0);
  const unanswered = count((each) => each.committed !== null && each.lag === null);
  const why = [uncommitted ? t("group.lag.uncommitted", { count: uncommitted }) : null, unanswered ? t("group.lag.unanswered", { count: unanswered }) : null].filter(Boolean);
  return [
    progress_of === null ? null : t("group.progress", { owner: progress_of }),
    total_lag === null ? [t("group.lag.unknown"), ...(why.length ? why : [t("group.no_offsets")])].join(" ") : null,
  ].filter(Boolean).map((text) => h("p.muted", {}, text));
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
    { name: "member", title: t("member"), width: "minmax(120px, 1.4fr)", mono: true, show: (row) => h("span", { title: row.member_id }, nameOf(row)), sort: nameOf },
    { name: "client", title: t("client"), width: "minmax(90px, .8fr)", show: (row) => [row.client_id, row.software].filter(Boolean).join(" · ") || "–", sort: (row) => row.client_id },
    { name: "host", title: t("host"), width: "minmax(90px, .7fr)", mono: true, show: (row) => row.host || "–", sort: (row) => row.host },
    { name: "owns", title: t("owns"), width: "minmax(120px, 2.4fr)", show: (row) => listed(row.partitions) },
  ];
}

/** Only in groups with the consumer protocol. */
function progressColumns() {
  return [
    { name: "target", title: t("group.target"), width: "minmax(100px, 1.6fr)", show: (row) => listed(row.target) },
    { name: "epoch", title: t("group.epoch"), right: true, width: "72px", show: (row) => (row.epoch === LEFT_EPOCH ? t("group.left") : number(row.epoch)), sort: (row) => row.epoch },
    { name: "protocol", title: t("protocol"), width: "90px", show: (row) => row.protocol, sort: (row) => row.protocol },
  ];
}

function holdupColumns(current) {
  const name = (id) => {
    const member = current().members.find(({ member_id }) => member_id === id);
    return member ? [member.client_id, nameOf(member)].filter(Boolean).join(" · ") : "–";
  };
  return [
    { name: "member", title: t("member"), width: "minmax(100px, 1.4fr)", show: (row) => name(row.member_id), sort: (row) => row.member_id },
    { name: "partitions", title: t("group.holds"), width: "minmax(100px, 1.2fr)", show: (row) => listed(row.partitions) },
    { name: "cause", title: t("group.cause"), width: "minmax(100px, 1.4fr)", show: (row) => t(`group.cause.${row.cause}`) },
    { name: "waiting", title: t("group.waiting"), width: "minmax(100px, 1.4fr)", show: (row) => name(row.waiting_member_id) },
    { name: "removal", title: t("group.removal"), width: "minmax(100px, 1fr)", show: (row) => (row.removal_time_ms === null ? "–" : zonedTime(row.removal_time_ms)) },
  ];
}

/** orders 0, 1, 2 · audit 4 */
function listed(partitions) {
  if (!partitions.length) return t("none");
  const by_topic = Map.groupBy(partitions, ({ topic }) => topic);
  return [...by_topic].map(([topic, list]) => `${topic} ${list.map(({ partition }) => partition).sort((one, other) => one - other).join(", ")}`).join(" · ");
}

/** No single member owns a partition of a share group. */
function offsetColumns(shared) {
  return [
    { name: "topic", title: t("topic"), width: "minmax(100px, 1.6fr)", show: (row) => topicLink(row.topic), sort: (row) => row.topic },
    { name: "partition", title: t("partition"), right: true, width: "68px", show: (row) => number(row.partition), sort: (row) => row.partition },
    { name: "committed", title: t(shared ? "share.start" : "committed"), right: true, width: "minmax(70px, 110px)", show: (row) => number(row.committed), sort: (row) => row.committed },
    { name: "latest", title: t("latest"), right: true, width: "minmax(70px, 110px)", show: (row) => number(row.latest), sort: (row) => row.latest },
    { name: "lag", title: t("lag"), right: true, width: "minmax(60px, 100px)", show: (row) => number(row.lag), sort: (row) => row.lag },
    { name: "member", title: t("owner"), width: "minmax(100px, 1.2fr)", mono: true, show: (row) => row.owner ?? "–", sort: (row) => row.owner },
  ].filter(({ name }) => !shared || name !== "member");
}
