// One search of a topic's messages, read page by page. A request that fails changes nothing.

import { ask, get, segment } from "../api.js";
import { number } from "../format.js";
import { t } from "../i18n/texts.js";

const URL_PLACES_MAX = 100; // the positions of more partitions may not fit into a URL

/** `asked`: the parameters of GET /topics/{topic}/messages. `patterns`: what to mark in the key, the value and the headers. */
export class Reading {
  constructor({ topic, asked, patterns, rows = [], page = null, scanned = 0, undecoded = 0, reached_ms = null, unread = [] }) {
    Object.assign(this, { topic, asked, patterns, rows, page, scanned, undecoded, reached_ms, unread });
  }

  get isAtEnd() {
    return this.page.end_reached;
  }

  /** Adds up to `limit` messages. A request scans a bounded number, so it may add none. */
  async step(limit, signal) {
    const path = `/topics/${segment(this.topic)}/messages`;
    const places = Object.entries(this.page?.next ?? {}).map((place) => place.join(":"));
    const query = { ...this.asked, limit, ...(this.page && { from: `next:${places}`, topic_id: this.page.topic_id }) };
    const page = await (places.length > URL_PLACES_MAX ? ask(`${path}/search`, given(query), signal) : get(path, query, signal));
    signal.throwIfAborted();
    Object.assign(this, {
      page,
      rows: [...this.rows, ...page.messages],
      scanned: this.scanned + page.scanned,
      undecoded: this.undecoded + page.undecoded,
      reached_ms: page.reached_ms ?? this.reached_ms,
      // A partition that had no leader for the first page has no position, so it stays unread.
      unread: [...new Set([...this.unread.filter((each) => !(each in page.next)), ...page.without_leader])],
    });
  }
}

const given = (query) => Object.fromEntries(Object.entries(query).filter(([, value]) => value !== null && value !== ""));

/** Why a list may lack messages, as sentences. */
export const gapsOf = ({ unread, undecoded }) => ({
  unread: unread.length ? t("messages.without_leader", { partitions: unread.join(", ") }) : null,
  undecoded: undecoded ? t("messages.undecoded", { count: undecoded, shown: number(undecoded) }) : null,
});
