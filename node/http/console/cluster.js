// @ts-check
// What follows from what the nodes say: names and groups.

/** @typedef {import("./types.js").Cluster} Cluster */
/** @typedef {import("./types.js").Member} Member */

export const SLOTS = 16384;

/** @param {Member} node */
export function address(node) {
  const host = node.hostname || node.ip || location.hostname;
  return `${host.includes(":") ? `[${host}]` : host}:${node.port}`;
}

/** @param {Member} node */
export const title = (node) => node.name || address(node);

/** @param {Member} node */
export const isReplica = (node) => !node.is_primary || !!node.says?.follows;

/** @param {Cluster} cluster @param {Member} node */
export const role = (cluster, node) =>
  (isReplica(node) ? "replica" : node.slot_count > 0 ? "primary" : node.is_witness ? "witness"
    : cluster.sharded ? "no slots" : "spare");

/** Undefined unless write-commit quorum governs the shard. @param {Cluster} cluster @param {string} shard */
export const configuration = (cluster, shard) => cluster.quorum?.shards.find(({ id }) => id === shard);

/** Whether a node is an in-sync copy; empty unless its shard is governed. @param {Cluster} cluster @param {Member} node */
export function syncState(cluster, node) {
  const copies = configuration(cluster, node.shard)?.in_sync;
  return !copies ? "" : copies.includes(node.id) ? "in sync" : "not in sync";
}

/** Link of a node's page. @param {string} id */
export const linkTo = (id) => `#/nodes/${id}`;

/**
 * A primary with its replicas: in the order of their slots; then who has none.
 * @typedef {{id: string, nodes: Member[], color: string}} Shard
 * @param {Cluster} cluster
 * @returns {Shard[]}
 */
export function shards(cluster) {
  /** @type {Map<string, Member[]>} */
  const groups = new Map();
  for (const node of cluster.nodes) {
    const id = node.shard || node.id;
    groups.set(id, [...(groups.get(id) ?? []), node]);
  }
  const first = (/** @type {Member[]} */ nodes) => Math.min(...nodes.map((node) => node.slots[0] ?? SLOTS));
  return [...groups]
    .map(([id, nodes]) => ({ id, nodes: nodes.sort(primaryFirst) }))
    .sort((a, b) => first(a.nodes) - first(b.nodes) || (a.id < b.id ? -1 : 1))
    .map((group, index) => ({ ...group, color: `c${index % 8}` }));
}

/** @param {Member} a @param {Member} b */
function primaryFirst(a, b) {
  return Number(isReplica(a)) - Number(isReplica(b)) || address(a).localeCompare(address(b), "en", { numeric: true });
}
