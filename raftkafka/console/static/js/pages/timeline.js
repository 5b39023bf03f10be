// The timeline: a slider over the metadata log that shows each partition's leader, start time and cause.

import { button, card, head, searchField, topicLink } from "../components/parts.js";
import { causeText, thenText } from "../components/causes.js";
import { duration, isDate, isNode, number, parseTime, time, zone, zonedTime } from "../format.js";
import { get, segment } from "../api.js";
import { go, rememberAlso } from "../router.js";
import { h, put } from "../dom.js";
import { colour } from "../components/chart.js";
import { lastAgreed } from "../components/history.js";
import { pagedList } from "../components/list.js";
import { t } from "../i18n/texts.js";

const LIMIT = 200; // incidents around the moment in one answer
const PLAY_MS = 700; // per event
const NEAR = 6; // incidents shown before and after the moment
const STEPS = 10_000; // of the slider
const TOPICS_SHOWN = 4;

export async function open({ root, query, signal, title }) {
  title(t("nav.timeline"));
  let topic = query.topic ?? "";
  let at = momentOf(query.at); // null follows the current time
  let past = null; // the node's timeline around the moment
  let playing = 0;
  const mistake = h("div.maybe", {}, query.at && at === null ? h("p.warn", { role: "status" }, t("timeline.no_time", { at: query.at })) : null);
  const moment = h("span.moment", { role: "status" });
  const ticks = h("canvas", { "aria-hidden": "true", onclick: (event) => moveTo(timeAt(event.offsetX / ticks.clientWidth)) });
  const slider = h("input", { type: "range", min: "0", max: String(STEPS), step: "1", "aria-label": t("timeline.slider"),
    oninput: () => moveTo(Number(slider.value) === STEPS ? null : timeAt(Number(slider.value) / STEPS)), onkeydown: onKey });
  const [agreed, forgotten, ends, story] = [h("div.maybe"), h("div.maybe"), h("div.ends"), h("ol.story")];
  const play = button(t("timeline.play"), () => (playing ? stop() : start()), { "aria-pressed": "false" });
  const now = button(t("timeline.now"), () => moveTo(null));

  const span = () => Math.max(1, past.last_ms - past.first_ms);
  const timeAt = (share) => Math.round(past.first_ms + share * span());
  const shareOf = (ms) => Math.min(1, Math.max(0, (ms - past.first_ms) / span()));

  async function load(page) {
    const [search, wanted] = [topic, at];
    const timeline = await get("/timeline", { search, around_ms: wanted, limit: LIMIT }, signal);
    const state = await get("/timeline/state", { ...page, search, at_ms: wanted ?? timeline.last_ms }, signal);
    const partitions = state.partitions.map((each) => ({ ...each, ago_ms: each.since_ms === null ? null : Math.min(state.at_ms, timeline.last_ms) - each.since_ms }));
    return { ...state, partitions, timeline };
  }

  function show(state) {
    past = state.timeline;
    if (at > past.last_ms && !signal.aborted) { // the future is not known
      at = null;
      rememberAlso({ at });
    }
    put(agreed, lastAgreed(state.has_controller));
    put(forgotten, state.forgotten ? h("p.warn", { role: "status" }, t("timeline.forgotten", { count: state.forgotten, partitions: number(state.forgotten) })) : null);
    showMoment();
    tell(state.at_ms);
    draw();
  }

  function moveTo(ms) {
    at = ms === null || ms >= past.last_ms ? null : Math.max(past.first_ms, ms);
    put(mistake);
    rememberAlso({ at });
    list.refresh();
    showMoment();
    draw();
  }

  function showMoment() {
    const ms = at ?? past.last_ms;
    const count = past.earlier + past.incidents.length + past.later;
    put(moment, zonedTime(ms), at === null ? h("span.small.muted", {}, ` ${t("timeline.present")}`) : null);
    slider.value = String(at === null ? STEPS : Math.round(shareOf(ms) * STEPS));
    slider.setAttribute("aria-valuetext", time(ms));
    put(ends, h("span", {}, time(past.first_ms)), h("span.count", {}, t("timeline.events", { count })), h("span", {}, time(past.last_ms)));
  }

  /** The incidents around the moment, the last one that has begun marked. */
  function tell(ms) {
    const { incidents } = past;
    const here = incidents.findLastIndex((each) => each.time_ms <= ms) + 1;
    const first = Math.max(0, here - NEAR);
    const near = incidents.slice(first, here + NEAR);
    const more = (key, count) => count > 0 && h("li", {}, h("div.small.muted", {}, t(key, { shown: number(count) })));
    put(story, more("timeline.later", past.later + incidents.length - first - near.length),
      near.toReversed().map((each) => h("li", { class: each === incidents[here - 1] ? "now" : "" }, h("div", {}, h("time", {}, time(each.time_ms)), h("div", {}, words(each))))),
      more("timeline.earlier", past.earlier + first),
      near.length === 0 && h("li", {}, h("div", {}, t("timeline.nothing"))));
  }

  function draw() {
    const width = ticks.clientWidth;
    const height = ticks.clientHeight;
    if (!ticks.isConnected || !width) return;
    const ratio = devicePixelRatio || 1;
    ticks.width = Math.round(width * ratio);
    ticks.height = Math.round(height * ratio);
    const pen = ticks.getContext("2d");
    pen.setTransform(ratio, 0, 0, ratio, 0, 0);
    const most = Math.max(1, ...past.activity);
    pen.fillStyle = colour(ticks, "--series-1");
    for (const [index, count] of past.activity.entries()) {
      const tall = 8 + (height - 12) * (Math.log1p(count) / Math.log1p(most));
      if (count) pen.fillRect((index / past.activity.length) * (width - 2), height - tall, 2, tall);
    }
    pen.fillStyle = colour(ticks, "--bad");
    pen.fillRect(shareOf(at ?? past.last_ms) * (width - 2), 0, 2, height);
  }

  /** Left and right jump between events, since the state is constant in between. */
  function onKey(event) {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (step === undefined) return;
    event.preventDefault();
    moveTo(neighbour(step));
  }

  /** Beyond the incidents at hand, the smallest step brings the next ones from the node. */
  function neighbour(step) {
    const ms = at ?? past.last_ms;
    const times = past.incidents.map((each) => each.until_ms).sort((one, other) => one - other);
    if (step < 0) return times.findLast((each) => each < ms) ?? (past.earlier ? ms - 1 : past.first_ms);
    return times.find((each) => each > ms) ?? (past.later ? ms + 1 : null);
  }

  function start() {
    if (at === null) moveTo(past.first_ms);
    play.setAttribute("aria-pressed", "true");
    put(play, t("timeline.pause"));
    playing = setInterval(() => {
      moveTo(neighbour(1));
      if (at === null) stop();
    }, PLAY_MS);
  }

  function stop() {
    clearInterval(playing);
    playing = 0;
    play.setAttribute("aria-pressed", "false");
    put(play, t("timeline.play"));
  }

  const list = await pagedList(signal, {
    title: t("timeline.state"), load, rows: "partitions", onAnswer: show,
    table: { key: (row) => `${row.topic}-${row.partition}`, columns: columns(), sorted: { name: "topic", down: false }, empty: t("timeline.nothing"), onOpen: (row) => go(`/topics/${segment(row.topic)}`) },
  });
  const search = searchField(t("timeline.topic"), (text) => {
    if (signal.aborted) return;
    topic = text.trim();
    rememberAlso({ topic });
    list.restart();
  }, { value: topic, rest_ms: 400 });
  search.placeholder = t("partitions.search");
  signal.addEventListener("abort", stop);
  addEventListener("theme", draw, { signal });
  new ResizeObserver(draw).observe(ticks);
  put(root, head(t("nav.timeline")), list.line, mistake, agreed,
    card(t("timeline.when"), h("div.time", {}, h("div.bar", {}, moment, h("div.bar.end", {}, button("←", () => moveTo(neighbour(-1)), { "aria-label": t("timeline.back") }), button("→", () => moveTo(neighbour(1)), { "aria-label": t("timeline.on") }), play, now)), ticks, slider, ends),
      { note: zone(), actions: [search] }),
    forgotten, h("div.columns.wide-first", {}, list.element, card(t("timeline.story"), [story, h("p.small.muted", {}, t("timeline.kept"))])));
}

/** Milliseconds, or the time as the page shows it. An address turns the + of an offset into a space. */
function momentOf(text = "") {
  const ms = /^\d+$/.test(text) ? Number(text) : parseTime(text.replace(/(T[\d:.]+) (?=\d\d:\d\d$)/, "$1+"));
  return ms >= 0 && isDate(ms) ? ms : null;
}

/** One event of a partition, or what many partitions have in common. */
function words(incident) {
  const { event, topics, topic_count, partitions, new_leaders: moved, without_leader: lost } = incident;
  if (event !== null) return [h("b", {}, `${event.topic}-${event.partition}`), ` ${causeText(event)}: ${thenText(event)}`];
  const names = topics.slice(0, TOPICS_SHOWN);
  if (topic_count > names.length) names.push(t("risks.unnamed", { count: topic_count - names.length }));
  return [h("b", {}, incident.cause === "created" ? t("timeline.created") : causeText(incident)), h("div", {}, [
    t("timeline.partitions", { count: partitions, partitions: number(partitions) }),
    moved ? t("timeline.moved", { count: moved, partitions: number(moved) }) : null,
    lost ? t("timeline.lost", { count: lost, partitions: number(lost) }) : null,
  ].filter(Boolean).join(" · ")), h("div.small.muted", {}, names.join(", "))];
}

function columns() {
  return [
    { name: "topic", title: t("topic"), width: "minmax(84px, 1.4fr)", show: (row) => topicLink(row.topic), sort: true },
    { name: "partition", title: t("partition.short"), right: true, width: "30px", show: (row) => number(row.partition), sort: true },
    { name: "leader", title: t("leader"), right: true, width: "62px", show: (row) => (isNode(row.leader) ? String(row.leader) : h("span.bad", {}, t("none"))), sort: true },
    { name: "isr", title: t("isr"), width: "minmax(52px, .6fr)", show: (row) => row.isr.join(", "), sort: true },
    { name: "since", title: t("since"), width: "78px", right: true, show: (row) => duration(row.ago_ms), sort: true },
    { name: "why", title: t("why"), width: "minmax(170px, 2fr)", show: (row) => (row.since_ms === null ? t("timeline.too_old") : causeText(row)) },
  ];
}
