// The messages of any topic. Without a topic in its address, the page shows the busiest one.

import { button, filled, head } from "../components/parts.js";
import { get, segment } from "../api.js";
import { h, put } from "../dom.js";
import { messageBrowser } from "../components/browser.js";
import { produce } from "../components/produce.js";
import { t } from "../i18n/texts.js";

const FIRST_RATES_MS = 1_500; // the node measures topics only while a page wants it

export async function open({ root, query, signal, title }) {
  title(t("nav.messages"));
  const browser = messageBrowser(query, signal);
  const { form } = browser;
  const write = button(t("produce.action"), async () => {
    try {
      const topic = await get(`/topics/${segment(filled(form.topic))}`, {}, signal);
      produce(topic.name, topic.partitions.length, browser.refresh, browser.rowsOf(topic.name));
    } catch (error) {
      browser.fail(error);
    }
  }, { kind: "primary", "data-key": "n" });
  put(root, head(t("nav.messages"), { actions: [write] }), h("section.card", { "aria-label": t("nav.messages") }, browser.element));
  if (query.topic) {
    await browser.refresh();
    return;
  }
  busiest(signal).then((name) => {
    if (name === null || signal.aborted || form.topic.input.value !== "") return;
    form.topic.input.value = name;
    browser.refresh();
  }, browser.fail);
}

/** The topic with the most records per second, else the one with the most records; null where all are empty. */
async function busiest(signal) {
  const first = async (sort) => (await get("/topics", { sort, descending: true, limit: 1 }, signal)).topics[0];
  const fullest = await first("records");
  if (fullest === undefined || fullest.records === 0) return null;
  if (fullest.records_in_per_s === null) await new Promise((done) => setTimeout(done, FIRST_RATES_MS));
  const fastest = await first("records_in");
  return (fastest?.records_in_per_s > 0 ? fastest : fullest).name;
}
