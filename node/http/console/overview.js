// @ts-check
// The cluster at a glance: problems first.

import { address, configuration, isReplica, linkTo, role, shards, SLOTS, syncState, title } from "./cluster.js";
import { line, slotMap } from "./charts.js";
import { choices, toggle } from "./choices.js";
import { h } from "./dom.js";
import { findings } from "./findings.js";
import { brief, bytes, count, duration, GAP, plural } from "./format.js";
import { currentTotal, series } from "./history.js";
import { behind, figure, loadSection, nodeLink, past, section, sectionWith, slowCommands } from "./parts.js";
import { timeline } from "./timeline.js";

/** @typedef {import("./types.js").Cluster} Cluster */
/** @typedef {import("./types.js").Member} Member */
/** @typedef {import("./cluster.js").Shard} Shard */

const QUORUM_STATES = {
  starting: "write-commit quorum is not yet in force for every shard: a failover can lose acknowledged writes.",
  on: "write-commit quorum is in force: no failover or slot migration loses an acknowledged write.",
  stopping: "write-commit quorum is being switched off: a failover can lose acknowledged writes.",
};

/** @param {Cluster} cluster */
export function overview(cluster) {
  const all = shards(cluster);
  return [
    findings(cluster),
    totals(cluster),
    cluster.sharded ? section("Slots", map(cluster, all)) : null,
    nodes(cluster, all),
    quorum(cluster),
    timeline("Timeline", cluster.events, cluster),
    section("Slow commands", slowCommands(cluster, cluster, true)),
  ];
}

/** @param {Cluster} cluster */
function totals(cluster) {
  /** @param {string} name @param {import("./history.js").Metric} metric @param {typeof brief} format */
  const total = (name, metric, format) => figure(name, format(currentTotal(metric)), "", past(cluster, metric, format));
  return loadSection(total("Operations per second", "commands", brief), total("Keys", "keys", brief),
    total("Memory", "memory", bytes), total("Clients", "clients", brief));
}

/** @param {Cluster} cluster */
function quorum(cluster) {
  const state = cluster.quorum?.state ?? "off";
  return state === "off" ? null : h("p", { class: `quorum ${state}`, "data-key": "quorum" }, QUORUM_STATES[state]);
}

/** @param {Cluster} cluster @param {Shard[]} all */
function map(cluster, all) {
  const owners = cluster.nodes.filter((node) => node.slot_count > 0).map((node) => ({
    node, slots: node.slots, title: `${title(node)}: ${plural(node.slot_count, "slot")}`,
    color: node.state === "failed" ? "lost" : all.find((shard) => shard.nodes.includes(node))?.color ?? "",
  })).sort((a, b) => a.slots[0] - b.slots[0]);
  const missing = SLOTS - cluster.slots_assigned;
  return h("div", { class: "map" },
    slotMap(owners, `${plural(owners.length, "node owns", "nodes own")} slots; ${count(missing)} have no owner`),
    owners.length > 24 ? null : h("ul", { class: "legend" },
      owners.map(({ node, color }) => h("li", { class: color, "data-key": node.id }, nodeLink(node),
        h("small", {}, ` ${count(node.slot_count)}`))),
      missing > 0 ? h("li", { class: "none" }, "unassigned", h("small", {}, ` ${count(missing)}`)) : null));
}

// ---- The table of nodes --------------------------------------------------------------------------------------------

const COLUMNS = ["Node", "Role", "Slots", "Keys", "Memory", "Operations/s", "Lag", "Clients", "Links", "Uptime"];

const classOf = (/** @type {string} */ column) => `is-${column.toLowerCase().replace(/\W.*/, "")}`;

const isUp = (/** @type {Member} */ node) => node.state === "ok" || node.state === "loading";

/** @param {Cluster} cluster @param {Shard[]} all */
function nodes(cluster, all) {
  const up = `${count(cluster.nodes.filter(isUp).length)} of ${count(cluster.nodes.length)} up, epoch ${cluster.epoch}`;
  return sectionWith("Nodes", [toggle("grouping", "Group nodes", ["by shard", "by zone"]), h("small", {}, up)],
    h("div", { role: "table", class: `nodes ${cluster.sharded ? "" : "unsharded"}`, "aria-label": "Nodes" },
      h("div", { role: "row", class: "head" }, COLUMNS.filter((name) => cluster.sharded || name !== "Slots").map((name) =>
        h("span", { role: "columnheader", class: classOf(name) }, name))),
      (choices.grouping === "by shard" ? byShard(cluster, all) : byZone(cluster, all)).map(({ key, name, more, members }) =>
        h("div", { role: "rowgroup", class: "group", "data-key": key },
          h("div", { role: "row", class: "name" }, h("span", { role: "rowheader" }, name, " ", h("small", {}, more))),
          members.map((node) => row(cluster, node, all))))));
}

/** The copies and voters of a governed shard, and why it has stopped. @param {Cluster} cluster @param {string} id */
function quorumFacts(cluster, id) {
  const shard = configuration(cluster, id);
  if (!shard) return [];
  const up = cluster.nodes.filter((node) => shard.voters.includes(node.id) && isUp(node));
  return [plural(shard.in_sync.length, "in-sync copy", "in-sync copies"),
    `${up.length} of ${plural(shard.voters.length, "voter")} up`, shard.stopped && `stopped: ${shard.stopped}`];
}

/** @param {Cluster} cluster @param {Shard[]} all */
const byShard = (cluster, all) => all.map(({ id, nodes: members }, index) => {
  const zones = new Set(members.flatMap((node) => node.zone || []));
  const slots = members.reduce((sum, node) => sum + node.slot_count, 0);
  const names = cluster.sharded ? [`Shard ${index + 1}`, "Without slots"] : ["Data nodes", "Other nodes"];
  return { key: id, name: names[slots > 0 ? 0 : 1], members,
    more: [zones.size > 0 ? `in ${[...zones].sort().join(", ")}` : "", ...quorumFacts(cluster, id)]
      .filter((text) => text !== "").join(" · ") };
});

/** @param {Cluster} cluster @param {Shard[]} all */
function byZone(cluster, all) {
  const zones = [...new Set(cluster.nodes.map((node) => node.zone))].sort();
  return zones.map((zone) => {
    const members = all.flatMap((shard) => shard.nodes).filter((node) => node.zone === zone);
    const primaries = members.filter((node) => role(cluster, node) === "primary").length;
    return { key: `zone ${zone}`, name: zone || "No zone", members,
      more: `${plural(members.length, "node")}, ${plural(primaries, "primary", "primaries")}` };
  });
}

/** @param {Cluster} cluster @param {Member} node @param {Shard[]} all */
function row(cluster, node, all) {
  const says = node.says;
  const color = all.find((shard) => shard.nodes.includes(node))?.color ?? "";
  const cell = (/** @type {string} */ name, /** @type {import("./dom.js").Child[]} */ ...children) => {
    const gap = children.at(-1) === GAP ? " gap" : "";
    return h("span", { role: "cell", class: classOf(name) + gap, "data-name": name }, ...children);
  };
  const aside = choices.grouping === "by shard" ? node.zone
    : cluster.sharded ? `shard ${all.findIndex((shard) => shard.nodes.includes(node)) + 1}` : "";
  return h("div", { role: "row", class: `node ${node.state} ${says ? "" : "silent"}`, "data-key": node.id },
    cell("Node", h("i", { class: `dot ${node.state}`, role: "img", "aria-label": node.state }),
      h("a", { href: linkTo(node.id) }, title(node)),
      h("small", {}, [node.name ? address(node) : "", aside, syncState(cluster, node),
        node.id === cluster.self ? "this node" : ""].filter((text) => text !== "").join(" · "))),
    cell("Role", node.state === "ok" ? role(cluster, node) : node.state),
    cluster.sharded && cell("Slots", node.slot_count > 0 ? slotMap([{ slots: node.slots, color, title: "" }], "") : null,
      node.slot_count > 0 ? count(node.slot_count) : ""),
    cell("Keys", brief(says?.keys)),
    cell("Memory", bytes(says?.memory)),
    cell("Operations/s", line(series(choices.range, "commands", node.id), color), h("b", {}, brief(says?.commands))),
    cell("Lag", says && isReplica(node) ? behind(says) : says ? "" : GAP),
    cell("Clients", brief(says?.clients)),
    cell("Links", says && says.members > 0 ? `${says.linked} of ${says.members - 1}` : GAP),
    cell("Uptime", duration(says?.uptime_ms)));
}
