// @ts-check
// A SCAN of all primaries, which the key browser and the memory analysis build on.

import { choices, select } from "./choices.js";
import { isReplica, latestCluster, SLOTS } from "./cluster.js";
import { plural } from "./format.js";
import { Job } from "./job.js";
import { call, owners, pairs, shrinking } from "./query.js";

/** @typedef {import("./types.js").Cluster} Cluster */
/** @typedef {import("./types.js").Member} Member */
/** @typedef {{cursor: string, node: string, started?: number, slots: number[]}} Position */

const MAX_REMEMBERED_KEYS = 100_000, CLOCK_TOLERANCE_MS = 5000;

/** @param {Cluster} cluster @returns {Map<number, number>} the ID of each database, by its number */
function databases(cluster) {
  const ids = new Map(Array.from({ length: cluster.databases ?? 1 }, (_, number) => [number, number]));
  for (const { number, id } of cluster.whole_databases ?? []) ids.set(number, id);
  return ids;
}

/** @param {number} id */
export const databaseNumber = (id) => id % 0x8000;

/** An address can name a database that the cluster does not have. @param {Cluster} cluster */
export const hasChosenDatabase = (cluster) => databases(cluster).has(Number(choices.db));

/** Returns its ID, or else that of database 0. @param {Cluster} cluster */
export const chosenDatabase = (cluster) => databases(cluster).get(Number(choices.db)) ?? databases(cluster).get(0) ?? 0;

/** @param {Cluster} cluster */
export function databaseChoice(cluster) {
  const numbers = [...databases(cluster).keys()];
  return numbers.length > 1 && select("db", "Database", numbers.map((number) => [String(number), `database ${number}`]));
}

/** @param {Member} node */
const shardId = (node) => node.shard || node.id;

/** When its process began, in Unix time. @param {Member} node */
const startOf = ({ says }) => says && latestCluster().unix_ms - says.age_ms - says.uptime_ms;

/** Whether a scan covers all present slots of the node. @param {Position} position @param {Member} node */
const covers = (position, node) =>
  pairs(node.slots).every(([first, last]) => pairs(position.slots).some(([from, to]) => from <= first && last <= to));

export class KeyScan extends Job {
  /** @type {Map<string, Position>} by shard. The cursor is "0" once the shard has been scanned to its end. */
  positions = new Map();
  /** @type {Set<string>} so that a shard whose scan starts again repeats no key */
  seen = new Set();
  /** The number of keys whose names are too long to be read. */
  skipped = 0;

  /** @param {Cluster} cluster @param {string} pattern @param {string} type empty for any */
  constructor(cluster, pattern, type = "") {
    super();
    this.db = chosenDatabase(cluster);
    this.pattern = pattern;
    this.type = type;
    this.shards = this.unfinished().length;
    if (cluster.slots_assigned < SLOTS) this.missing.set(plural(SLOTS - cluster.slots_assigned, "slot"), "no node owns them");
  }

  /** The present primaries that have keys left. One without slots may be importing its first. */
  unfinished() {
    const cluster = latestCluster();
    const importing = cluster.nodes.filter((node) => cluster.sharded && !isReplica(node) && node.slot_count === 0 && node.says?.keys);
    return [...owners(cluster, this.db), ...importing].filter((node) => {
      const position = this.positions.get(shardId(node));
      return position?.cursor !== "0" || !covers(position, node);
    });
  }

  /** Begins a page or a sample. Nodes that have failed before get another chance. */
  retry() {
    for (const name of this.failed.values()) this.missing.delete(name);
    this.failed.clear();
  }

  /** Those of unfinished() that have not failed since retry(). */
  pending = () => this.unfinished().filter((node) => !this.failed.has(node.id));

  /** A cursor means nothing to another process, and may have passed the keys of new slots. @param {Member} node */
  positionOn(node) {
    const known = this.positions.get(shardId(node)), started = startOf(node);
    const restarted = Math.abs((known?.started ?? NaN) - (started ?? NaN)) > CLOCK_TOLERANCE_MS;
    if (known?.node === node.id && !restarted && covers(known, node)) return known;
    if (known && this.seen.size === MAX_REMEMBERED_KEYS) throw new Error("its shard has changed during the scan; start again");
    return { cursor: "0", node: node.id, started, slots: node.slots };
  }

  /** Returns the node's next keys. @param {Member} node @param {number} count @returns {Promise<string[]>} */
  async step(node, count) {
    const position = this.positionOn(node);
    const [cursor, all] = await shrinking(count, (n) => call(node, this.db,
      ["SCAN", position.cursor, "MATCH", this.pattern, "COUNT", n, ...(this.type ? ["TYPE", this.type] : [])]));
    this.positions.set(shardId(node), { ...position, cursor });
    /** @type {string[]} */
    const keys = all.filter((/** @type {unknown} */ key) => typeof key === "string");
    this.skipped += all.length - keys.length;
    return keys.filter((key) => !this.seen.has(key) && (this.seen.size === MAX_REMEMBERED_KEYS || this.seen.add(key)));
  }

  skippedNote = () => (this.skipped > 0 ? ` Names over 16 KiB are left out: ${plural(this.skipped, "key")}.` : "");
}
