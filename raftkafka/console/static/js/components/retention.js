// How long a topic keeps its records, and the dialogs that delete them sooner or now.

import { bytes, isNode, period } from "../format.js";
import { confirmByName, openDialog } from "./dialog.js";
import { ask, patch, post, segment } from "../api.js";
import { inWords } from "./configs.js";
import { tile, topicPath } from "./parts.js";
import { h } from "../dom.js";
import { say } from "./notice.js";
import { t } from "../i18n/texts.js";

const NO_LIMIT = 2 ** 63;
const DOUBTED_BELOW_MS = 60_000;
const DOUBTED_BELOW_BYTES = 100_000;
const SCHEMAS_TOPIC = "_schemas";
const TAKES_LETTERS = "errors.deadletterqueue.group.enable";
/** The topics in which workers, redrives and registries keep their state. The first match counts. */
const STATES = [["sent_alone", /^__retry\..+\.__sent-alone$/], ["retries", /^__retry\./], ["marks", /^tasks-marks\./], ["schemas", /^_schemas$/]];

/** Null for a user who may not see the configs. A limit that is off is null too. */
function retentionOf(configs) {
  const value = (name) => configs.find((each) => each.name === name)?.value;
  const limit = (name) => (Number(value(name)) >= 0 && Number(value(name)) < NO_LIMIT ? Number(value(name)) : null);
  const policy = value("cleanup.policy");
  if (policy === undefined) return null;
  const deletes = policy.includes("delete");
  return { compacts: policy.includes("compact"), deletes, ms: deletes ? limit("retention.ms") : null, bytes: deletes ? limit("retention.bytes") : null };
}

/** The tiles lead to the table of the configs, so theirs come first. */
export function retentionFirst(configs) {
  const isFirst = ({ name }) => name === "cleanup.policy" || name.startsWith("retention.");
  return configs.toSorted((one, other) => isFirst(other) - isFirst(one));
}

export function retentionTiles(topic, configs, showConfigs) {
  const kept = retentionOf(configs);
  if (kept === null) return [tile(t("retention"), "–")];
  const link = { href: `${topicPath(topic)}?tab=configs`, onclick: (event) => {
    event.preventDefault(); // another address would discard the search of the messages
    showConfigs();
  } };
  if (kept.compacts && !kept.deletes) return [tile(t("retention"), t("retention.compacted"), link)];
  return [
    tile(t(kept.compacts ? "retention.also_compacted" : "retention"), kept.ms === null ? t("retention.any_age") : period(kept.ms), link),
    kept.bytes === null ? null : tile(t("retention.bytes"), bytes(kept.bytes), link),
  ];
}

/** Sentences on those of the typed configs that are valid, but seldom meant: `retention.ms=3` is not three days. */
function doubtsOf(configs) {
  return Object.entries(configs).flatMap(([name, value]) => {
    if (name === "cleanup.policy" && value === "") return [t("doubt.no_policy")];
    const plain = /^\+?\d+$/.test(value) ? Number(value) : Infinity;
    if (name.endsWith("retention.ms") && plain < DOUBTED_BELOW_MS) return [t("doubt.brief", { name, value: String(plain), period: period(plain) })];
    if (name.endsWith("retention.bytes") && plain < DOUBTED_BELOW_BYTES) return [t("doubt.small", { name, value: String(plain), size: bytes(plain) })];
    return [];
  });
}

/** Calls `run`, after a question if one of the configs is seldom meant. Resolves to false if the user declines. */
export async function unlessDoubted(configs, run) {
  const doubts = doubtsOf(configs);
  if (doubts.length) return afterQuestion(run, (step) => openDialog({ title: t("doubt.title"), body: doubts.map((each) => h("p", {}, each)), actions: [{ label: t("doubt.action"), kind: "primary", run: step.run }], onClose: step.onClose }));
  await run();
  return true;
}

/** `open({run, onClose})` opens the question. Resolves to whether `run` has succeeded. */
async function afterQuestion(run, open) {
  let isDone = false;
  await new Promise((onClose) => open({ onClose, run: async () => {
    await run();
    isDone = true;
  } }));
  return isDone;
}

/** Changes the config in `row`, unless it has changed since. Asks first if records can go, by the rule of `rk config set`. Resolves to false if the user declines. */
export async function changeConfig({ name, id }, row, change) {
  const path = `/topics/${segment(name)}/configs`;
  const wanted = { ...change, topic_id: id, shown: { [row.name]: row.value } };
  const { set, why_shorter: why } = await ask(`${path}/check`, wanted);
  const run = () => patch(path, wanted);
  if (why === null) return unlessDoubted(change.set, run);
  const value = set[row.name];
  const text = [t("shorter.text"), t("shorter.before", { name: row.name, value: inWords(row.name, row.value) }), value === undefined ? t("shorter.default") : t("shorter.value", { value: inWords(row.name, value) })].join(" ");
  return afterQuestion(run, (step) => confirmByName({ title: t("shorter.title"), text, name, label: t("type_name"), action: t("shorter.action"), ...step }));
}

/** Says it before the user has typed the name. The leaders decide, also for a user who may not see the configs. */
function refusalOf({ name, internal, is_schedule, restoring, read_only, configs, partitions }) {
  const kept = retentionOf(configs);
  if (internal && !is_schedule) return t("purge.internal");
  if (restoring) return t("topic.restoring");
  if (read_only) return t("purge.mirrored");
  if (kept?.compacts && !kept.deletes) return t(name === SCHEMAS_TOPIC ? "purge.schemas" : "purge.compacted");
  const leaderless = partitions.filter((each) => !isNode(each.leader)).length;
  return leaderless ? t("purge.leaderless", { leaderless, all: partitions.length }) : null;
}

/** For the dialogs that purge and delete: what the topic's records mean to those who keep their state in it. Null for an ordinary topic. */
export function lostState(name, configs) {
  const takesLetters = configs.some((each) => each.name === TAKES_LETTERS && each.value === "true");
  const kind = takesLetters ? "letters" : STATES.find(([, pattern]) => pattern.test(name))?.[0];
  return kind ? h("p.warn", {}, t(`lost.${kind}`)) : null;
}

/** Calls `onDone` after a failure too, because each leader purges on its own. */
export function purge(topic, onDone) {
  const { name } = topic;
  const refusal = refusalOf(topic);
  if (refusal !== null) return openDialog({ title: t("purge.title"), body: h("p", {}, refusal) });
  const text = t("purge.text") + (topic.has_schedules ? ` ${t(topic.is_schedule ? "purge.schedule" : "purge.target")}` : "");
  return confirmByName({ title: t("purge.title"), text, more: lostState(name, topic.configs), name, label: t("type_name"), action: t("purge.action"), run: async () => {
    try {
      await post(`/topics/${segment(name)}/purge`, { confirm: name, topic_id: topic.id });
    } catch (error) {
      if (!(error.status >= 500)) throw error;
      throw Object.assign(new Error(t("purge.partly", { why: error.message })), { code: error.code });
    } finally {
      onDone();
    }
    say(t("purge.done", { name }));
  } });
}
