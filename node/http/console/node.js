// @ts-check
// One node, with all that it says of itself.

import { address, isReplica, role, shards, syncState, title } from "./cluster.js";
import { slotMap } from "./charts.js";
import { h } from "./dom.js";
import { brief, bytes, count, duration, GAP, plural } from "./format.js";
import { behind, events, figure, nodeLink, section, slowCommands } from "./parts.js";

/** @typedef {import("./types.js").Cluster} Cluster */
/** @typedef {import("./types.js").Member} Member */

/** @param {Cluster} cluster @param {string} id @param {Cluster | undefined} details */
export function nodeView(cluster, id, details) {
  const node = cluster.nodes.find((one) => one.id === id);
  const back = h("p", { class: "back", "data-key": "back" }, h("a", { href: "#/" }, "← All nodes"));
  if (!node) return [back, h("p", { class: "quiet" }, "This node is not a member of the cluster.")];
  return [
    back,
    heading(cluster, node),
    figures(node),
    node.slot_count > 0 ? section("Slots", slots(cluster, node)) : null,
    h("div", { class: "columns", "data-key": "lately" },
      section("Slow commands", details ? slowCommands(details, cluster, false) : h("p", { class: "quiet" }, "…")),
      section("Recent events on this node", details ? events(details, cluster) : h("p", { class: "quiet" }, "…"))),
    h("p", { class: "quiet id", "data-key": "id" }, "Node ", h("code", {}, node.id)),
  ];
}

/** @param {Cluster} cluster @param {Member} node */
function heading(cluster, node) {
  const group = shards(cluster).find((shard) => shard.nodes.includes(node));
  const others = group?.nodes.filter((one) => one !== node && one.state !== "failed") ?? [];
  const primary = cluster.nodes.find((one) => one.id === node.primary);
  /** @type {import("./dom.js").Child[]} */
  let relation = [];
  if (primary) relation = [" of ", nodeLink(primary)];
  else if (node.says?.follows) relation = [` of ${node.says.follows}`];
  else if (others.length > 0) relation = [" with ", ...others.flatMap((one, i) => [i > 0 ? ", " : "", nodeLink(one)])];
  const says = node.says;
  const facts = [syncState(cluster, node), says?.zone ? `zone ${says.zone}` : "",
    says?.version ? `version ${says.version}` : "", `epoch ${node.epoch}`].filter((text) => text !== "").join(" · ");
  return h("div", { class: "heading", "data-key": "heading" },
    h("h1", {}, h("i", { class: `dot ${node.state}`, role: "img", "aria-label": node.state }), title(node)),
    h("p", {}, says?.name ? `${address(node)} · ` : "", node.state === "ok" ? "" : `${node.state} · `,
      role(node), ...relation, ` · ${facts}`),
    node.says?.not_ready ? h("p", { class: "warn" }, `Not ready: ${node.says.not_ready}`) : null);
}

/** @param {Member} node */
function figures(node) {
  const says = node.says;
  if (!says) return h("p", { class: "quiet", "data-key": "figures" }, "No statistics are available for this node.");
  const looked = says.hits + says.misses;
  const of = (/** @type {string} */ what) => `${what} ${node.id}`;
  const rate = (/** @type {number | undefined} */ n) => (n === undefined ? GAP : `${bytes(n)}/s`);
  return h("dl", { class: "figures", "data-key": "figures" },
    figure("Operations per second", brief(says.commands), of("commands")),
    figure("Memory", bytes(says.memory), of("memory"), says.max_memory > 0
      ? `data ${bytes(says.data)}, limit ${bytes(says.max_memory)}` : `data ${bytes(says.data)}, no limit`),
    figure("CPU", says.cpu_percent === undefined ? GAP : `${says.cpu_percent.toFixed(0)} %`, of("cpu"),
      `${plural(says.loops, "loop")}, ${plural(says.storage_shards, "storage shard")}`),
    figure("Network in", rate(says.bytes_in), of("in")),
    figure("Network out", rate(says.bytes_out), of("out")),
    figure("Clients", count(says.clients), of("clients"), `limit ${count(says.max_clients)}`),
    figure("Keys", count(says.keys), of("keys"), `${brief(says.expired)} expired, ${brief(says.evicted)} evicted`),
    figure("Hit rate", looked > 0 ? `${((100 * says.hits) / looked).toFixed(1)} %` : GAP, undefined,
      `of ${brief(looked)} lookups`),
    isReplica(node) ? figure("Replication lag", behind(says), of("behind")) : null,
    figure("Links", says.members > 0 ? `${says.linked} of ${says.members - 1}` : GAP, undefined, "to other nodes"),
    figure("Uptime", duration(says.uptime_ms)));
}

/** @param {Cluster} cluster @param {Member} node */
function slots(cluster, node) {
  const color = shards(cluster).find((shard) => shard.nodes.includes(node))?.color ?? "";
  const ranges = [];
  for (let i = 0; i + 1 < node.slots.length; i += 2) {
    ranges.push(node.slots[i] === node.slots[i + 1] ? `${node.slots[i]}` : `${node.slots[i]}–${node.slots[i + 1]}`);
  }
  const rest = ranges.length - 12;
  return h("div", { class: "map" },
    slotMap([{ slots: node.slots, color, title: "" }], plural(node.slot_count, "slot")),
    h("p", { class: "quiet" }, `${count(node.slot_count)}: ${ranges.slice(0, 12).join(", ")}`,
      rest > 0 ? ` and ${plural(rest, "more range")}` : ""));
}

