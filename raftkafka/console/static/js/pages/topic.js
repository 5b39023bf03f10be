// One topic: its messages, retention, partitions, settings and consumer groups.

import { button, countTile, head, linkPath, replicas, searchField, sizeCell, sizeOf, sizeTile, TIERS, tabs, tile } from "../components/parts.js";
import { isNode, number, sum } from "../format.js";
import { configColumns, editConfig } from "../components/configs.js";
import { del, get, segment } from "../api.js";
import { go, rememberAlso } from "../router.js";
import { h, put } from "../dom.js";
import { Table } from "../components/table.js";
import { confirmByName, openDialog } from "../components/dialog.js";
import { growTopics } from "./topics.js";
import { keepFresh } from "../fresh.js";
import { messageBrowser } from "../components/browser.js";
import { produce } from "../components/produce.js";
import { changeConfig, lostState, purge, retentionFirst, retentionTiles } from "../components/retention.js";
import { say } from "../components/notice.js";
import { lostDeliveries, scheduledRecords } from "../components/schedules.js";
import { lastAgreed, showHistory } from "../components/history.js";
import { t } from "../i18n/texts.js";
import { topicReaders } from "./groups.js";

const FIGURES_LATER_ABOVE = 500; // partitions: the page opens before their leaders have told offsets and sizes

export async function open({ root, params, query, signal, title }) {
  const name = params.topic;
  const base = `/topics/${segment(name)}`;
  title(name);
  const tiles = h("div.tiles");
  const partitions = new Table({ label: t("partitions"), key: (row) => row.partition, columns: partitionColumns(name), empty: t("topic.partitions.none"), onOpen: (row) => showHistory(name, row.partition) });
  const configs = new Table({ label: t("configs"), key: (row) => row.name, empty: t("topic.configs.denied"), columns: configColumns((row) => configure(topic, row)) });
  function configure(shown, row) {
    editConfig(row, async (change) => {
      if (!(await changeConfig(shown, row, change))) return false;
      say(t("configs.saved", { name: row.name }));
      line.refresh();
      return true;
    });
  }
  const finder = searchField(t("topic.partitions.search"), (text) => {
    if (!signal.aborted) rememberAlso({ find: text.trim() });
    showPartitions();
  }, { value: query.find ?? "" });
  const showPartitions = () => partitions.setRows(topic.partitions.filter(({ partition }) => String(partition).startsWith(finder.value.trim())));
  const mirrored = h("div.maybe");
  const scheduled = scheduledRecords(name, signal, () => browser?.refresh());
  const delayed = h("div.maybe");
  let browser = null; // made when its tab is first opened
  let reading = null;
  function changed() {
    line.refresh();
    browser?.refresh();
  }
  function messages() {
    browser = messageBrowser(query, signal, name);
    reading = browser.refresh();
    return browser.element;
  }
  const write = button(t("produce.action"), () => produce(name, topic.partitions.length, changed, browser?.rowsOf(name)), { kind: "primary", "data-key": "n" });
  const grow = button(t("grow.action"), () => unlessProtected(t("grow.action"), topic) && growTopics([{ name, id: topic.id, partitions: topic.partitions.length }]));
  let topic = null;
  const line = await keepFresh(signal, async () => {
    const outline = topic === null ? await get(base, { figures: false }, signal) : null;
    const before = topic;
    topic = outline?.partitions.length > FIGURES_LATER_ABOVE ? outline : await get(base, {}, signal);
    if (before !== null && before.id !== topic.id) browser?.startOver();
    showPartitions();
    browser?.dropDeleted(topic.partitions);
    configs.setRows(retentionFirst(topic.configs));
    put(tiles, tilesOf(topic, () => details.choose("configs")));
    put(mirrored, lastAgreed(topic.has_controller), topic.read_only ? readOnly(topic) : null);
    if (topic.has_schedules) scheduled.load();
    if (topic.has_schedules !== delayed.hasChildNodes()) put(delayed, topic.has_schedules ? scheduled.element : null);
    write.disabled = topic.read_only || topic.is_protected;
    grow.disabled = topic.read_only;
  }, { touches: (topics) => topics === null || topics === undefined || topics.includes(name) });
  const details = tabs([
    ["messages", t("topic.messages"), messages],
    ["partitions", t("partitions"), () => h("div", {}, h("div.bar.list-bar", {}, finder), partitions.element)],
    ["configs", t("configs"), () => h("div", {}, configs.element, h("p.small.muted.foot", {}, t("topic.id", { id: topic.id })))],
    ["groups", t("topic.groups"), () => topicReaders(name, signal)],
  ], { chosen: query.tab ?? (topic.restoring ? "partitions" : "messages"), onChoose: (tab) => rememberAlso({ tab }) });
  if (topic.partitions.length > FIGURES_LATER_ABOVE) Promise.resolve(reading).then(line.refresh);
  const figures = h("details.small.muted", {}, h("summary", {}, t("figures.title")), ["records", "size", "retention"].map((each) => h("p", {}, t(`figures.${each}`))));
  put(root, head(name, {
    trail: [[t("nav.topics"), "/topics"]],
    actions: [
      write,
      button(t("nav.schemas"), () => go("/schemas", { search: `${name}-` })),
      grow,
      button(t("reassign.action"), () => go("/reassign", { topics: name })),
      button(t("purge.action"), () => purge(topic, changed), { kind: "danger" }),
      button(t("delete"), () => unlessProtected(t("topic.delete"), topic) && deleteTopic(topic), { kind: "danger" }),
    ],
  }), line, mirrored, tiles, figures, delayed, h("section.card", { "aria-label": t("topic.card") }, details));
}

/** Says it before the user has filled in a dialog. The controller decides. */
function unlessProtected(title, { is_protected }) {
  if (is_protected) openDialog({ title, body: h("p", {}, t("topic.protected")) });
  return !is_protected;
}

/** The id is the one from when the dialog opened, so a topic that is created again meanwhile stays. */
function deleteTopic({ name, id, partitions, configs, read_only, restoring, has_schedules }) {
  confirmByName({
    title: t("topic.delete"), text: t("topic.delete.text", { count: partitions.length }) + (read_only ? ` ${t(restoring ? "topic.restoring" : "topic.delete.mirrored")}` : ""), name, label: t("type_name"), action: t("delete"),
    more: [lostState(name, configs), lostDeliveries(name, has_schedules), h("p", {}, t("topic.delete.others"))],
    run: async () => {
      await del(`/topics/${segment(name)}`, { confirm: name, topic_id: id });
      say(t("topic.deleted", { name }));
      go("/topics");
    },
  });
}

/** `link` is null for a user who may not see links. */
function readOnly({ link, restoring }) {
  return h("div.problem.denied", {}, t(restoring ? "topic.restoring" : "topic.read_only"), link === null ? null : [" ", h("a", { href: linkPath(link) }, t("topic.link", { name: link }))]);
}

function tilesOf({ name, partitions, configs }, showConfigs) {
  const under = partitions.filter((each) => each.isr.length < each.replicas.length - each.adding.length).length;
  const offline = partitions.filter((each) => !isNode(each.leader)).length;
  const strange = partitions.filter((each) => isNode(each.leader) && each.leader !== each.replicas[0]).length;
  const total = (pick) => sum(partitions.map(pick));
  return [
    countTile(t("partitions"), partitions.length),
    countTile(t("replication_factor"), Math.max(0, ...partitions.map((each) => each.replicas.length))),
    countTile(t("records"), total((each) => (each.latest === null ? null : each.latest - each.earliest))),
    sizeTile(t("size"), total(sizeOf)),
    ...(partitions.some((each) => each.tiers) ? TIERS : []).map((key) => sizeTile(t(`tier.${key}`), total((each) => each.tiers?.[key]))),
    ...retentionTiles(name, configs, showConfigs),
    countTile(t("under_replicated"), under, { kind: under ? "warn" : "" }),
    countTile(t("no_leader"), offline, { kind: offline ? "bad" : "" }),
    tile(t("not_preferred"), number(strange), { kind: strange ? "warn" : "", href: strange ? `#/election?topics=${segment(name)}` : undefined }),
  ];
}

function partitionColumns(topic) {
  return [
    { name: "partition", title: t("partition"), width: "64px", right: true, show: (row) => number(row.partition), sort: (row) => row.partition },
    { name: "replicas", title: t("replicas"), width: "minmax(96px, 1.2fr)", show: replicas, sort: (row) => row.replicas.length - row.isr.length },
    { name: "leader", title: t("leader"), width: "60px", right: true, show: (row) => (isNode(row.leader) ? String(row.leader) : h("span.bad", {}, t("none"))), sort: (row) => row.leader },
    { name: "epoch", title: t("epoch"), width: "60px", right: true, show: (row) => number(row.leader_epoch), sort: (row) => row.leader_epoch },
    { name: "earliest", title: t("earliest"), right: true, show: (row) => number(row.earliest), sort: (row) => row.earliest },
    { name: "latest", title: t("latest"), right: true, show: (row) => number(row.latest), sort: (row) => row.latest },
    { name: "size", title: t("size"), right: true, show: sizeCell, sort: sizeOf },
    { name: "why", title: "", width: "64px", right: true, show: (row) => button(t("why"), () => showHistory(topic, row.partition), { kind: "small", "aria-label": t("why.of", { partition: row.partition }) }) },
  ];
}
