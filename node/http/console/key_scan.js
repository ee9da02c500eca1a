// @ts-check
// A SCAN of all primaries, which the key browser and the memory analysis build on.

import { choices, select } from "./choices.js";
import { SLOTS } from "./cluster.js";
import { plural } from "./format.js";
import { Job } from "./job.js";
import { call, owners, shrinking } from "./query.js";

/** @typedef {import("./types.js").Cluster} Cluster */
/** @typedef {import("./types.js").Member} Member */

/** @param {Cluster} cluster @returns {[string, string][]} the ID and label of each database */
function databases(cluster) {
  const ids = new Map(Array.from({ length: cluster.databases ?? 1 }, (_, number) => [number, number]));
  for (const { number, id } of cluster.whole_databases ?? []) ids.set(number, id);
  return [...ids].map(([number, id]) => [String(id), `database ${number}`]);
}

/** @param {Cluster} cluster */
export function chosenDatabase(cluster) {
  const ids = databases(cluster).map(([id]) => id);
  return Number(ids.includes(choices.db) ? choices.db : ids[0]);
}

/** @param {Cluster} cluster @param {() => void} changed */
export function databaseChoice(cluster, changed) {
  const all = databases(cluster);
  return all.length > 1 && select("db", "Database", all, changed);
}

export class KeyScan extends Job {
  /** @type {Map<string, string>} by node ID; "0" once the node has been scanned to its end */
  cursors = new Map();
  /** The number of keys whose names are too long to be read. */
  skipped = 0;

  /** @param {Cluster} cluster @param {string} pattern @param {string} type empty for any */
  constructor(cluster, pattern, type = "") {
    super();
    this.db = chosenDatabase(cluster);
    this.pattern = pattern;
    this.type = type;
    /** The primaries that have keys left. */
    this.queue = owners(cluster, this.db);
    this.shards = this.queue.length;
    if (cluster.slots_assigned < SLOTS) this.missing.set(plural(SLOTS - cluster.slots_assigned, "slot"), "no node owns them");
  }

  /** Returns the node's next keys. @param {Member} node @param {number} count @returns {Promise<string[]>} */
  async step(node, count) {
    const [cursor, all] = await shrinking(count, (n) => call(node, this.db,
      ["SCAN", this.cursors.get(node.id) ?? "0", "MATCH", this.pattern, "COUNT", n, ...(this.type ? ["TYPE", this.type] : [])]));
    this.cursors.set(node.id, cursor);
    const keys = all.filter((/** @type {unknown} */ key) => typeof key === "string");
    this.skipped += all.length - keys.length;
    return keys;
  }

  /** @param {Member} node */
  isFinished = (node) => this.cursors.get(node.id) === "0";

  skippedNote = () => (this.skipped > 0 ? ` Names over 16 KiB are left out: ${plural(this.skipped, "key")}.` : "");
}
