// @ts-check
// The cluster at a glance: problems first.

import { address, configuration, isReplica, linkTo, role, shards, SLOTS, syncState, title } from "./cluster.js";
import { line, slotMap } from "./charts.js";
import { h } from "./dom.js";
import { brief, bytes, count, duration, GAP, plural } from "./format.js";
import { recent } from "./history.js";
import { behind, events, figure, nodeLink, section, slowCommands } from "./parts.js";

/** @typedef {import("./types.js").Cluster} Cluster */
/** @typedef {import("./types.js").Member} Member */
/** @typedef {import("./cluster.js").Shard} Shard */

const MOST_PROBLEMS = 8;
const LOOKS = { problem: "bad", risk: "warn", note: "note" };
const QUORUM_STATES = {
  starting: "write-commit quorum is not yet in force for every shard: a failover can lose acknowledged writes.",
  on: "write-commit quorum is in force: no failover or slot migration loses an acknowledged write.",
  stopping: "write-commit quorum is being switched off: a failover can lose acknowledged writes.",
};

/** @typedef {"shard" | "zone"} Grouping */

/** @param {Cluster} cluster @param {Grouping} by how nodes are grouped */
export function overview(cluster, by) {
  const all = shards(cluster);
  return [
    troubles(cluster),
    totals(cluster),
    quorum(cluster),
    section("Slots", map(cluster, all)),
    nodes(cluster, all, by),
    h("div", { class: "columns", "data-key": "lately" },
      section("Recent events", events(cluster, cluster)), section("Slow commands", slowCommands(cluster, cluster, true))),
  ];
}

/** @param {Cluster} cluster */
function troubles(cluster) {
  const found = cluster.findings ?? [];
  if (found.length === 0) return null;
  const rest = found.length - MOST_PROBLEMS;
  return h("ul", { class: "problems", role: "status", "data-key": "problems", "aria-label": "Problems" },
    found.slice(0, MOST_PROBLEMS).map((one) => finding(cluster, one)),
    rest > 0 ? h("li", { class: "note" }, `${rest} more: run CLUSTER DOCTOR`) : null);
}

/** @param {Cluster} cluster @param {import("./types.js").Finding} one */
function finding(cluster, one) {
  const linked = one.text.split(/(\S+:\d+)/).map((part) => {
    const node = cluster.nodes.find(({ ip, port }) => `${ip || "127.0.0.1"}:${port}` === part);
    return node ? nodeLink(node) : part;
  });
  return h("li", { class: LOOKS[one.severity] },
    h("p", { class: "what" }, linked),
    h("p", {}, one.fix, " ", h("b", {}, "May lose: "), one.may_lose, one.runbook && ` See ${one.runbook}.`),
    one.commands.map((command) => h("code", {}, command)));
}

/** @param {Cluster} cluster */
function totals(cluster) {
  /** @param {(says: import("./types.js").Says) => number | undefined} get @param {(node: Member) => boolean} [of] */
  const sum = (get, of = () => true) => {
    const known = cluster.nodes.filter(of).flatMap((node) => (node.says ? get(node.says) ?? [] : []));
    return known.length === 0 ? undefined : known.reduce((a, b) => a + b, 0);
  };
  const up = cluster.nodes.filter((node) => node.state === "ok" || node.state === "loading").length;
  return h("dl", { class: "figures all", "data-key": "totals" },
    figure("Operations per second", brief(sum((says) => says.commands)), "commands"),
    figure("Keys", brief(sum((says) => says.keys, (node) => !isReplica(node))), "keys"),
    figure("Memory", bytes(sum((says) => says.memory)), "memory"),
    figure("Clients", brief(sum((says) => says.clients)), "clients"),
    figure("Nodes up", `${count(up)} of ${count(cluster.nodes.length)}`, undefined,
      `${count(cluster.slots_assigned)} of ${count(SLOTS)} slots, epoch ${cluster.epoch}`));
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

/** @param {Cluster} cluster @param {Shard[]} all @param {Grouping} by */
function nodes(cluster, all, by) {
  const choice = (/** @type {Grouping} */ what) =>
    h("button", { type: "button", "aria-pressed": String(by === what), "data-by": what }, `by ${what}`);
  return h("section", { "data-key": "nodes", "aria-label": "Nodes" },
    h("h2", {}, "Nodes", h("span", { class: "choice", role: "group", "aria-label": "Group nodes" },
      choice("shard"), choice("zone"))),
    h("div", { role: "table", class: "nodes", "aria-label": "Nodes" },
      h("div", { role: "row", class: "head" }, COLUMNS.map((name) =>
        h("span", { role: "columnheader", class: classOf(name) }, name))),
      (by === "shard" ? byShard(cluster, all) : byZone(cluster, all)).map(({ key, name, more, members }) =>
        h("div", { role: "rowgroup", class: "group", "data-key": key },
          h("div", { role: "row", class: "name" }, h("span", { role: "rowheader" }, name, " ", h("small", {}, more))),
          members.map((node) => row(cluster, node, all, by))))));
}

/** The copies and voters of a governed shard, and why it has stopped. @param {Cluster} cluster @param {string} id */
function quorumFacts(cluster, id) {
  const shard = configuration(cluster, id);
  if (!shard) return [];
  const up = cluster.nodes.filter((node) => shard.voters.includes(node.id) && ["ok", "loading"].includes(node.state));
  return [plural(shard.in_sync.length, "in-sync copy", "in-sync copies"),
    `${up.length} of ${plural(shard.voters.length, "voter")} up`, shard.stopped && `stopped: ${shard.stopped}`];
}

/** @param {Cluster} cluster @param {Shard[]} all */
const byShard = (cluster, all) => all.map(({ id, nodes: members }, index) => {
  const zones = new Set(members.flatMap((node) => node.says?.zone || []));
  const slots = members.reduce((sum, node) => sum + node.slot_count, 0);
  return { key: id, name: slots > 0 ? `Shard ${index + 1}` : "Without slots", members,
    more: [zones.size > 0 ? `in ${[...zones].sort().join(", ")}` : "", ...quorumFacts(cluster, id)]
      .filter((text) => text !== "").join(" · ") };
});

/** @param {Cluster} cluster @param {Shard[]} all */
function byZone(cluster, all) {
  const zones = [...new Set(cluster.nodes.map((node) => node.says?.zone ?? ""))].sort();
  return zones.map((zone) => {
    const members = all.flatMap((shard) => shard.nodes).filter((node) => (node.says?.zone ?? "") === zone);
    const primaries = members.filter((node) => !isReplica(node)).length;
    return { key: `zone ${zone}`, name: zone || "No zone", members,
      more: `${plural(members.length, "node")}, ${plural(primaries, "primary", "primaries")}` };
  });
}

/** @param {Cluster} cluster @param {Member} node @param {Shard[]} all @param {Grouping} by */
function row(cluster, node, all, by) {
  const says = node.says;
  const color = all.find((shard) => shard.nodes.includes(node))?.color ?? "";
  const cell = (/** @type {string} */ name, /** @type {import("./dom.js").Child[]} */ ...children) => {
    const gap = children.at(-1) === GAP ? " gap" : "";
    return h("span", { role: "cell", class: classOf(name) + gap, "data-name": name }, ...children);
  };
  const aside = by === "shard" ? says?.zone : `shard ${all.findIndex((shard) => shard.nodes.includes(node)) + 1}`;
  return h("div", { role: "row", class: `node ${node.state} ${says ? "" : "silent"}`, "data-key": node.id },
    cell("Node", h("i", { class: `dot ${node.state}`, role: "img", "aria-label": node.state }),
      h("a", { href: linkTo(node.id) }, title(node)),
      h("small", {}, [says?.name ? address(node) : "", aside ?? "", syncState(cluster, node),
        node.id === cluster.self ? "this node" : ""].filter((text) => text !== "").join(" · "))),
    cell("Role", node.state === "ok" ? role(node) : node.state),
    cell("Slots", node.slot_count > 0 ? slotMap([{ slots: node.slots, color, title: "" }], "") : null,
      node.slot_count > 0 ? count(node.slot_count) : ""),
    cell("Keys", brief(says?.keys)),
    cell("Memory", bytes(says?.memory)),
    cell("Operations/s", line(recent(`commands ${node.id}`), color), h("b", {}, brief(says?.commands))),
    cell("Lag", says && isReplica(node) ? behind(says) : says ? "" : GAP),
    cell("Clients", brief(says?.clients)),
    cell("Links", says && says.members > 0 ? `${says.linked} of ${says.members - 1}` : GAP),
    cell("Uptime", duration(says?.uptime_ms)));
}
