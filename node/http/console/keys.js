// @ts-check
// The key browser: the keys that match a pattern, and the value of one of them.

import { literalOf, parsePattern } from "./binary.js";
import { choices, field, select } from "./choices.js";
import { button, h } from "./dom.js";
import { bytes, count, duration, GAP, plural } from "./format.js";
import { chosenDatabase, databaseChoice, KeyScan } from "./key_scan.js";
import { note, sectionWith, table } from "./parts.js";
import { batch, call, optional, owners } from "./query.js";
import { READERS, typeLabel } from "./readers.js";
import { keyButton, valueView } from "./value.js";

/** @typedef {import("./types.js").Cluster} Cluster */
/** @typedef {import("./types.js").Member} Member */

const PAGE_KEYS = 100, MAX_STEPS = 100;

class Search extends KeyScan {
  /** @type {{key: string, type?: string, ttl?: number, memory?: number}[]} */
  rows = [];
  /** @type {string[]} keys of the first node in the queue that did not fit on the page */
  surplus = [];

  /** @param {Cluster} cluster */
  constructor(cluster) {
    super(cluster, parsePattern(choices.pattern) || "*", choices.type);
    this.literal = literalOf(this.pattern);
    if (this.literal !== undefined) this.queue = owners(cluster, this.db, this.literal);
    this.nextPage();
  }

  nextPage() {
    this.run(async () => {
      this.rows = [];
      for (let steps = 0; steps < MAX_STEPS && !this.stopped && this.queue.length > 0 && this.rows.length < PAGE_KEYS; ++steps) {
        const [node] = this.queue, answered = await this.attempt(node, () => this.addRows(node));
        if (!answered) this.surplus = [];
        if (!answered || (this.isFinished(node) && this.surplus.length === 0)) this.queue.shift();
      }
      this.rows.sort((a, b) => a.key.localeCompare(b.key, "en", { numeric: true }));
    });
  }

  /** A name without wildcards needs no scan. @param {Member} node */
  async find(node) {
    if (this.literal === undefined) return this.step(node, this.pattern === "*" && !this.type ? PAGE_KEYS : 1000);
    this.cursors.set(node.id, "0");
    const type = await call(node, this.db, ["TYPE", this.literal]);
    return type !== "none" && (!this.type || type === this.type) ? [this.literal] : [];
  }

  /** @param {Member} node */
  async addRows(node) {
    if (this.surplus.length === 0) this.surplus = await this.find(node);
    const keys = this.surplus.splice(0, PAGE_KEYS - this.rows.length);
    const replies = await batch(node, this.db, keys.flatMap((key) => [["TYPE", key], ["PTTL", key], ["MEMORY", "USAGE", key]]));
    for (const key of keys) {
      const [type, ttl, memory] = replies.splice(0, 3).map(optional);
      if (type !== "none") this.rows.push({ key, type, ttl, memory });
    }
  }

  progress() {
    if (this.busy) return "Searching…";
    const rest = this.queue.length === 0 ? "The search has ended."
      : `${count(this.queue.length)} of ${plural(this.shards, "shard")} may have more.`;
    return `${plural(this.rows.length, "key")} on this page. ${rest}${this.skippedNote()}`;
  }
}

/** @type {Search | undefined} */
let search;

/** @param {Cluster} cluster */
export function keysView(cluster) {
  const restart = () => {
    if (search) search.stopped = true;
    return (search = new Search(cluster));
  };
  const shown = search?.db === chosenDatabase(cluster) ? search : restart();
  const types = Object.keys(READERS).map((type) => [type, typeLabel(type)]);
  const rows = shown.rows.map(({ key, type, ttl, memory }) =>
    [keyButton(cluster, shown.db, key), typeLabel(type), bytes(memory), ttl === undefined ? GAP : ttl < 0 ? "never" : duration(ttl)]);
  return [h("div", { class: "columns browser", "data-key": "browser" },
    sectionWith("Keys", [button("More keys", () => shown.nextPage(), { disabled: shown.busy || shown.queue.length === 0 })],
      h("form", { class: "title", action: restart }, field("pattern", "Name, or pattern such as user:*"),
        select("type", "Type", [["", "all types"], ...types], restart), databaseChoice(cluster, restart),
        h("button", { type: "submit" }, "Search")),
      shown.trouble(), !shown.error && note(shown.progress()), table(["Key", "#Type", "#Memory", "#Expires in"], rows)),
    valueView(cluster))];
}
