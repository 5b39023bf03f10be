// The card of a share group's dead letters, and the dialog that shows one and sends it back alone.

import { button, check, pill, topicLink } from "./parts.js";
import { get, post, segment } from "../api.js";
import { h, put } from "../dom.js";
import { number, time, zone, zonedTime } from "../format.js";
import { preview, showMessage } from "./message.js";
import { problem, say } from "./notice.js";
import { rememberAlso, remembered } from "../router.js";
import { onceLoaded } from "./once_loaded.js";
import { openDialog } from "./dialog.js";
import { pagedList } from "./list.js";
import { place } from "./share_group.js";
import { redrive } from "./redrive.js";
import { t } from "../i18n/texts.js";

const PREFIX = "letters_";
const CURSOR = /^[\da-f]{8}-\d{1,9}-\d{1,18}$/;

/** The worker's error, if the letter has it. */
const errorOf = ({ error_type, error_text }) => [error_type, error_text].filter(Boolean).join(": ");

export const deadLetters = (id, base, signal) => onceLoaded(t("share.letters"), signal, () => lettersCard(id, base, signal));

async function lettersCard(id, base, signal) {
  if (!CURSOR.test(remembered()[`${PREFIX}after`] ?? "")) rememberAlso({ [`${PREFIX}after`]: null });
  const again = () => list.refresh();
  const where = h("span.small.muted");
  const passed = check(t("letters.passed"), { checked: remembered()[`${PREFIX}passed`] === "true", onchange: () => {
    rememberAlso({ [`${PREFIX}passed`]: passed.input.checked || null });
    list.restart();
  } });
  const action = button(t("redrive"), () => redrive(id, base, again));

  async function load({ search, after, limit }) {
    try {
      const answer = await get(`${base}/dead-letters`, { search, after, limit, passed: passed.input.checked || null }, signal);
      return { ...answer, letters: answer.letters.map((each) => ({ ...each, topic: answer.topic, topic_id: answer.topic_id })) };
    } catch (error) {
      if (error.code !== "UNKNOWN_TOPIC_OR_PARTITION") throw error;
      return { topic: null, letters: [], next: null, missing: error.message }; // the letters on screen are those of another topic
    }
  }

  const list = await pagedList(signal, {
    title: t("share.letters"), load, rows: "letters", search: t("letters.search"), prefix: PREFIX, actions: [where, passed, action],
    table: { key: (row) => `${row.partition}-${row.offset}`, short: true, empty: t("share.letters.none"), columns: columns(), onOpen: (row) => showLetter(base, row, again) },
    onAnswer: ({ topic, missing }) => {
      put(where, missing ? problem(missing) : topic === null ? t("share.letters.no_topic") : topicLink(topic));
      action.hidden = passed.hidden = topic === null;
    },
  });
  return list.element;
}

function columns() {
  return [
    { name: "time", title: `${t("time")} (${zone()})`, width: "minmax(90px, 1fr)", show: (row) => time(row.timestamp_ms) },
    { name: "source", title: t("partition"), width: "minmax(80px, 1fr)", show: (row) => [place(row.source_topic, row.source_partition), row.waits ? null : [" ", pill(t("letters.settled"))]] },
    { name: "offset", title: t("offset"), right: true, width: "minmax(60px, 100px)", show: (row) => number(row.source_offset) },
    { name: "deliveries", title: t("share.deliveries"), right: true, width: "96px", show: (row) => number(row.delivery_count) },
    { name: "cause", title: t("group.cause"), width: "minmax(100px, 2.4fr)", cut: true, show: (row) => h("span", { title: `${errorOf(row)}\n${row.cause}`.trim() }, errorOf(row) || row.cause) },
    { name: "value", title: t("value"), mono: true, width: "minmax(100px, 1.8fr)", cut: true, show: (row) => (row.omitted ? h("span.muted", { title: row.omitted }, t("letters.omitted")) : preview(row.value)) },
  ];
}

function showLetter(base, letter, onClose) {
  const { topic, topic_id, partition, offset } = letter;
  const facts = [
    [t("time"), zonedTime(letter.timestamp_ms)],
    [t("letters.record"), letter.source_topic === null ? "–" : `${place(letter.source_topic, letter.source_partition)} ${letter.source_offset}`],
    [t("share.deliveries"), number(letter.delivery_count)],
    [t("group.cause"), letter.cause],
    [t("state"), letter.waits ? null : t("letters.settled")],
    ...(letter.omitted ? [[t("letters.omitted"), letter.omitted]] : [[t("key"), preview(letter.key)], [t("value"), preview(letter.value)]]),
  ];
  const whole = { label: t("letters.whole"), run: async () => {
    showMessage(topic, await get(`/topics/${segment(topic)}/partitions/${partition}/messages/${offset}`));
    return false;
  } };
  const send = { label: t("redrive.run"), kind: "primary", run: async () => {
    const { retry_topic } = await post(`${base}/dead-letters/send`, { partition, offset, topic_id });
    say(t("letters.sent", { topic: retry_topic }));
  } };
  const { dialog } = openDialog({
    title: t("letters.title", { partition: place(topic, partition), offset: number(offset) }),
    wide: true,
    onClose,
    actions: letter.waits ? [send, whole] : [whole],
    body: [
      h("dl.facts", {}, facts.filter(([, value]) => value).map(([label, value]) => [h("dt", {}, label), h("dd", {}, value)])),
      errorOf(letter) ? [h("h3", {}, t("jobs.error")), h("pre.payload", {}, errorOf(letter))] : null,
    ],
  });
  dialog.querySelector("header button").focus(); // Enter must not send the letter
}
