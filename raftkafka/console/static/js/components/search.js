// The message search form. The address holds what the form holds, with the time as an absolute one.

import { check, field, filled } from "./parts.js";
import { h, put } from "../dom.js";
import { moment, timeField, whole } from "./inputs.js";
import { isDate, parseTime, zonedTime } from "../format.js";
import { get } from "../api.js";
import { patternOf } from "./payload.js";
import { rememberAlso } from "../router.js";
import { t } from "../i18n/texts.js";

const FROM = ["newest", "earliest", "offset", "timestamp"];
const PLACES = ["key", "value", "headers"];
const LABELS = { topic: "topic", partition: "partition", key: "messages.key", search: "messages.search" };
const HOUR_MS = 3_600_000;
const REST_MS = 150;

/** `query` comes from the page's URL; `only` is the topic of a page that has one, or null; `onSubmit` starts the search. */
export function searchForm(query, only, signal, { onSubmit, onEdit }) {
  const topic = topicField(t("topic"), only ?? query.topic ?? "", signal);
  const partition = field(t("partition"), { value: query.partition === "all" ? "" : query.partition ?? "", placeholder: t("all"), inputmode: "numeric" });
  const from = field(t("messages.from"), { value: query.from ?? "newest", options: FROM.map((each) => [each, t(`messages.from.${each}`)]) });
  const offset = field(t("offset"), { type: "number", min: "0", value: query.from === "offset" ? /^-?\d+$/.exec(query.offset)?.[0] ?? "" : "0" });
  const start = startField(query.from === "timestamp" ? query.moment ?? "" : String(Math.floor((Date.now() - HOUR_MS) / 1_000) * 1_000));
  const key = field(t("messages.key"), { value: query.key ?? "", mono: true, placeholder: t("messages.any") });
  const text = field(t("messages.search"), { type: "search", value: query.search ?? "", placeholder: t("messages.search.hint") });
  const condition = field(t("messages.field"), { value: query.field ?? "", mono: true, placeholder: "customer.id = 7" });
  (only === null ? topic : text).input.dataset.search = "true";
  const boxes = PLACES.map((place) => check(t(`messages.in.${place}`), { checked: (query.in ?? PLACES.join()).split(",").includes(place), value: place }));
  const places = () => boxes.filter(({ input }) => input.checked).map(({ input }) => input.value);
  const unknown = h("p.small.warn", { role: "status", hidden: FROM.includes(query.from ?? "newest") }, t("messages.from.unknown", { from: query.from ?? "" }));
  const element = h("form.stack", {
    "aria-label": t("messages.what"),
    novalidate: true,
    oninput: () => {
      unknown.hidden = true;
      showFields();
      remember();
      onEdit();
    },
    onsubmit: (event) => {
      event.preventDefault();
      onSubmit();
    },
  }, h("div.fields", {}, only === null ? topic : null, partition, from, offset, start, key, text, condition), unknown, h("div.bar", {}, boxes, h("button.button.primary.end", { type: "submit" }, t("messages.read"))));

  function showFields() {
    offset.hidden = from.input.value !== "offset";
    start.hidden = from.input.value !== "timestamp";
  }

  function remember() {
    const ms = parseTime(start.input.value);
    rememberAlso({
      topic: only === null ? topic.input.value.trim() : null,
      partition: partition.input.value.trim(),
      from: from.input.value === "newest" ? null : from.input.value,
      offset: offset.hidden ? null : offset.input.value,
      moment: start.hidden ? null : ms >= 0 ? zonedTime(ms) : start.input.value,
      key: key.input.value,
      search: text.input.value,
      field: condition.input.value.trim(),
      in: places().length === PLACES.length ? null : places().join() || "none",
    });
  }

  const origin = {
    newest: () => ({ from: "latest", backward: true }),
    earliest: () => ({ from: "earliest" }),
    offset: () => ({ from: `offset:${whole(offset)}` }),
    timestamp: () => ({ from: `timestamp:${moment(start)}` }),
  };

  /** What a Reading takes or, if `live`, a Following. Throws if a field is wrong. */
  function wanted(live) {
    const search = text.input.value;
    if (search !== "" && places().length === 0) throw new Error(t("messages.in.nowhere"));
    return {
      topic: only ?? filled(topic),
      asked: {
        partition: String(whole(partition, { optional: true }) ?? "all"),
        key: key.input.value,
        search,
        in: search === "" ? null : places().join(),
        field: condition.input.value.trim(),
        ...(live ? {} : origin[from.input.value]()),
      },
      patterns: Object.fromEntries(search === "" ? [] : places().map((place) => [place, patternOf(search)])),
    };
  }

  /** Whether the form still asks for this list. */
  function asks(list, live) {
    try {
      const now = wanted(live);
      return now.topic === list.topic && JSON.stringify(now.asked) === JSON.stringify(list.asked);
    } catch {
      return false;
    }
  }

  showFields();
  return { element, topic, wanted, asks, remember };
}

/** The address has a time, or its milliseconds. Any other text stays in the field, for a correction. */
function startField(given) {
  const ms = /^\d+$/.test(given) ? Number(given) : parseTime(given.replace(/(T\S+) (\d\d:\d\d)$/, "$1+$2")); // an unescaped + arrives as a space
  return timeField(t("messages.moment"), ms, ms >= 0 && isDate(ms) ? {} : { value: given });
}

let lists = 0;

/** A field for the name of a topic. It suggests names that contain what is typed. */
export function topicField(label, value, signal = undefined) {
  lists += 1;
  const list = h("datalist", { id: `topics-${lists}` });
  const element = field(label, { value, mono: true, list: list.id, oninput: suggest, onfocus: suggest });
  let timer = 0;
  function suggest() {
    clearTimeout(timer);
    timer = setTimeout(async () => {
      const search = element.input.value.trim();
      const found = await get("/topics", { search, internal: true, figures: false }, signal).catch(() => null); // a name can still be typed
      if (found && search === element.input.value.trim()) put(list, found.topics.map(({ name }) => h("option", { value: name })));
    }, REST_MS);
  }
  element.append(list);
  return element;
}

/** The node's refusal of a search, with the form's labels in place of the API's parameters. */
export function inFormsWords(error) {
  if (error.code === "UNKNOWN_TOPIC_ID") return t("messages.recreated");
  const [, name] = /^(?:query\.|body\.)?(\w+): /.exec(error.status === 400 ? error.message : "") ?? [];
  if (name === "field") return t("messages.field.bad");
  if (name === "from") return t("messages.too_large", { label: t("offset") });
  return Object.hasOwn(LABELS, name) ? t("messages.too_large", { label: t(LABELS[name]) }) : error;
}
