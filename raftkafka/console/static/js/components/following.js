// The new messages of a topic as they come, newest first, with an account of those that the list lacks.

import { get, isDenied, parse, segment, url } from "../api.js";
import { t } from "../i18n/texts.js";

const MOST_ROWS = 5_000; // following for a day must not fill the memory of the browser

/** Calls `onChange()` at most once per frame, and `onEnd(error)` if the node refuses to go on. */
export class Following {
  #source;
  #pending = [];
  #isDue = false;
  #onChange;
  #onEnd;

  constructor({ topic, asked, patterns }, onChange, onEnd) {
    Object.assign(this, { topic, asked, patterns, rows: [], arrived: 0, skipped: 0, undecoded: 0, unread: [], isCut: false });
    /** `state` is connecting, open or stopped. `outage`: {from, to}, from the first loss of the connection to its last return. */
    Object.assign(this, { state: "connecting", hasOpened: false, outage: null });
    this.#onChange = onChange;
    this.#onEnd = onEnd;
    this.#source = new EventSource(url(`/topics/${segment(topic)}/follow`, asked));
    const events = {
      open: () => this.#opened(),
      error: () => this.#lost(),
      refused: (refusal) => this.#refused(refusal),
      message: (message) => this.#add(message),
      decided: (outcome) => this.#decide(outcome),
      skipped: ({ count }) => Object.assign(this, { skipped: this.skipped + count }),
      undecoded: ({ undecoded }) => Object.assign(this, { undecoded: this.undecoded + undecoded }),
      without_leader: ({ partitions }) => Object.assign(this, { unread: partitions }),
    };
    for (const [name, act] of Object.entries(events)) {
      this.#source.addEventListener(name, ({ data }) => {
        act(data && parse(data));
        this.#changed();
      });
    }
  }

  stop() {
    this.#source.close();
    this.state = "stopped";
    this.#changed();
  }

  /** The list is never read again, so it drops what the partitions have deleted. */
  dropDeleted(partitions) {
    this.#settle();
    const kept = this.rows.filter((row) => row.offset >= (partitions[row.partition]?.earliest ?? 0));
    Object.assign(this, { rows: kept, arrived: this.arrived - (this.rows.length - kept.length) });
    this.#changed();
  }

  #add(message) {
    this.arrived += 1;
    message.delivery = null; // the stream does not tell when it changes
    if (this.#pending.push(message) >= MOST_ROWS) this.#settle(); // a hidden tab gets no frames
  }

  #settle() {
    const rows = [...this.#pending.splice(0).reverse(), ...this.rows];
    this.isCut ||= rows.length > MOST_ROWS;
    this.rows = rows.slice(0, MOST_ROWS);
  }

  #changed() {
    if (this.#isDue) return;
    this.#isDue = true;
    requestAnimationFrame(() => {
      this.#isDue = false;
      this.#settle();
      this.#onChange();
    });
  }

  #decide({ partition, offset, transaction }) {
    for (const row of [...this.#pending, ...this.rows]) if (row.partition === partition && String(row.offset) === String(offset)) row.transaction = transaction;
  }

  #opened() {
    Object.assign(this, { state: "open", hasOpened: true, unread: [], outage: this.outage && { ...this.outage, to: Date.now() } });
  }

  /** The browser connects again by itself, unless the node has answered with an error. It hides that answer, so a read asks again. */
  async #lost() {
    if (this.state === "open") Object.assign(this, { state: "connecting", outage: { from: this.outage?.from ?? Date.now(), to: null } });
    if (this.#source.readyState !== EventSource.CLOSED) return;
    const error = await get(`/topics/${segment(this.topic)}/messages`, { ...this.asked, from: "latest" }).then(() => t("messages.follow.refused"), (why) => why);
    if (this.state !== "stopped") this.#onEnd(error);
  }

  /** Any other refusal may pass, and the browser tries again. */
  #refused(refusal) {
    const error = { ...refusal, status: 403 };
    if (isDenied(error)) this.#onEnd(error);
    else if (error.code === "UNKNOWN_TOPIC_ID") this.#onEnd(t("messages.deleted", { topic: this.topic }));
  }
}
