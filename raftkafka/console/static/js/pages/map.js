// The partition map: leaders, followers and lagging replicas by broker, and their balance.

import { button, card, head, replicas, searchField, topicLink } from "../components/parts.js";
import { get, segment } from "../api.js";
import { go, rememberAlso } from "../router.js";
import { h, put } from "../dom.js";
import { lastAgreed, showHistory } from "../components/history.js";
import { Picture } from "../components/picture.js";
import { number } from "../format.js";
import { pagedList } from "../components/list.js";
import { t } from "../i18n/texts.js";

const DRAWN = 1_000; // partitions in one picture
const FILTERS = ["all", "under", "offline", "strange"];

export async function open({ root, query, signal, title }) {
  title(t("nav.map"));
  const isFilter = FILTERS.includes(query.only || "all");
  let topic = query.topic ?? "";
  let only = (isFilter && query.only) || "all";
  let from = /^\d{1,9}$/.test(query.from) ? Number(query.from) : 0;
  const mistake = h("div.maybe", {}, isFilter ? null : h("p.warn", { role: "status" }, t("map.only.unknown", { only: query.only })));
  const [agreed, balance, note, range] = [h("div.maybe"), h("div.balance"), h("span"), h("span.small.muted")];
  const words = h("p.picture-line", { role: "status" }, t("map.hint"));
  const picture = new Picture({ label: t("nav.map"), onPoint: (cell) => put(words, cell === null ? t("map.hint") : describe(cell)), onOpen: ({ partition }) => go(`/topics/${segment(partition.topic)}`) }).follow(signal);
  const previous = button(t("list.previous"), () => turn(Math.max(0, from - DRAWN)), { kind: "small" });
  const next = button(t("list.next"), () => turn(from + DRAWN), { kind: "small" });
  const pager = h("nav.bar.end", { "aria-label": t("list.pages", { title: t("map.picture") }) }, range, previous, next);

  const ask = (page) => get("/partition-map", { ...page, search: topic, only }, signal);
  const keep = () => signal.aborted || rememberAlso({ topic, only: only === "all" ? null : only, from: from || null });

  async function load(page) {
    const first = from;
    const [listed, drawn] = await Promise.all([ask(page), ask({ offset: first, limit: DRAWN })]);
    if (first === 0 || first < drawn.total) return { ...listed, drawn: { first, ...drawn } };
    from = 0; // the list has shrunk
    keep();
    return load(page);
  }

  function draw({ drawn: { first, total, brokers, partitions, skew: of, has_controller } }) {
    picture.set(brokers.map(({ id }) => id), partitions);
    put(agreed, lastAgreed(has_controller));
    put(balance, balances(brokers));
    put(note, t("map.note", { count: total, partitions: number(total), leaders: skew(of.leaders), replicas: skew(of.replicas) }));
    put(range, t("list.range", { first: number(first + 1), last: number(first + partitions.length), total: number(total) }));
    pager.hidden = partitions.length === total;
    previous.disabled = first === 0;
    next.disabled = first + partitions.length >= total;
  }

  function turn(first) {
    from = first;
    keep();
    list.refresh();
  }

  function select() {
    from = 0;
    put(mistake);
    keep();
    list.restart();
  }

  const list = await pagedList(signal, {
    title: t("map.list"), load, rows: "partitions", onAnswer: draw,
    table: { key: (row) => `${row.topic}-${row.partition}`, columns: columns(), short: true, sorted: { name: "topic", down: false }, empty: t("map.none"), onOpen: (row) => go(`/topics/${segment(row.topic)}`) },
  });
  const filter = h("select.input", { "aria-label": t("map.only"), onchange: (event) => {
    only = event.target.value;
    select();
  } }, FILTERS.map((key) => h("option", { value: key, selected: key === only }, t(`map.only.${key}`))));
  const search = searchField(t("map.topic"), (text) => {
    topic = text.trim();
    select();
  }, { value: topic });
  search.placeholder = t("partitions.search");
  put(root, head(t("nav.map")), list.line, mistake, agreed,
    card(t("map.balance"), balance, { note: h("span", {}, t("map.balance.note")) }),
    card(t("map.picture"), [h("div.bar", {}, legend(), pager), h("div.picture", {}, picture.element), words], { note, actions: [h("div", {}, filter), search] }),
    list.element);
}

/** Per cent above the even share. */
const skew = (value) => `${number(Math.round(value * 100))}%`;

const counts = ({ leaders, preferred_leaders, replicas: held }) => t("map.balance.one", { leaders: number(leaders), preferred_leaders: number(preferred_leaders), replicas: number(held) });

function balances(brokers) {
  const even = (name) => brokers.reduce((sum, each) => sum + each[name], 0) / Math.max(1, brokers.length);
  const most = Math.max(1, ...brokers.map((each) => each.leaders), ...brokers.map((each) => each.preferred_leaders));
  return brokers.map((each) => [
    h("a", { href: `#/brokers/${each.id}` }, t("broker.title", { id: each.id })),
    h("span.meter", { role: "img", "aria-label": counts(each) },
      h("i", { class: each.leaders > even("leaders") * 1.2 + 1 ? "over" : "", style: { width: `${(100 * each.leaders) / most}%` } }),
      h("span.mark", { style: { left: `${(100 * even("leaders")) / most}%` } })),
    h("span.small.num.muted", {}, counts(each)),
  ]);
}

function legend() {
  return ["leads", "follows", "behind", "strange"].map((name) => h("span.key", {}, h("i", { class: name }), t(`map.key.${name}`)));
}

function describe({ broker, partition }) {
  const role = partition.leader === broker ? "leads" : !partition.replicas.includes(broker) ? "none" : partition.isr.includes(broker) ? "follows" : "behind";
  return t(`map.says.${role}`, { broker, name: `${partition.topic}-${partition.partition}`, replicas: partition.replicas.join(", "), isr: partition.isr.join(", ") });
}

function columns() {
  return [
    { name: "topic", title: t("topic"), width: "minmax(110px, 2fr)", show: (row) => topicLink(row.topic), sort: true },
    { name: "partition", title: t("partition"), right: true, width: "70px", show: (row) => number(row.partition), sort: true },
    { name: "replicas", title: t("replicas"), width: "minmax(96px, 1.4fr)", show: replicas, sort: true },
    { name: "preferred", title: t("preferred"), width: "90px", right: true, show: (row) => String(row.replicas[0]), sort: true },
    { name: "why", title: "", width: "64px", show: (row) => button(t("why"), () => showHistory(row.topic, row.partition), { kind: "small" }) },
  ];
}
