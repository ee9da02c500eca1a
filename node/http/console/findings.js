// @ts-check
// The doctor's findings, grouped by cause.

import { memberAt } from "./cluster.js";
import { h } from "./dom.js";
import { plural } from "./format.js";
import { nodeLink } from "./parts.js";

/** @typedef {import("./types.js").Cluster} Cluster */
/** @typedef {import("./types.js").Finding} Finding */

const MAX_GROUPS = 8, MAX_CONSEQUENCES = 4, MAX_COMMANDS = 6;
const LOOKS = { problem: "bad", risk: "warn", note: "note" };

/** @param {Cluster} cluster */
export function findings(cluster) {
  const { groups = [], findings: all = [] } = cluster;
  if (groups.length === 0) return null;
  const rest = groups.length - MAX_GROUPS;
  return h("ul", { class: "problems", role: "status", "data-key": "problems", "aria-label": "Problems" },
    groups.slice(0, MAX_GROUPS).map((group) => h("li", { class: LOOKS[group.severity], "data-key": keyOf(group) },
      h("p", { class: "what" }, withNames(group.text, cluster)),
      advice(group),
      consequences(group.consequences.map((index) => all[index]), cluster))),
    rest > 0 ? h("li", { class: "note" }, `${rest} more: run skein-admin doctor`) : null);
}

/** Stays the same while the counts in the text change. @param {Finding} finding */
const keyOf = (finding) => `${finding.code} ${finding.text.match(/\S+:\d+/) ?? ""}`;

/** Replaces "address" and "name (address)" with a link to the node. @param {string} text @param {Cluster} cluster */
function withNames(text, cluster) {
  const parts = text.split(/([^\s(]+:\d+)/);
  const nodes = parts.map((part) => memberAt(cluster, part));
  nodes.forEach((node, i) => {
    if (!node?.name || !parts[i - 1].endsWith(`${node.name} (`) || !parts[i + 1].startsWith(")")) return;
    parts[i - 1] = parts[i - 1].slice(0, -`${node.name} (`.length);
    parts[i + 1] = parts[i + 1].slice(1);
  });
  return nodes.map((node, i) => (node ? nodeLink(node) : parts[i]));
}

/** @param {Finding} finding */
const advice = (finding) => h("div", { class: "advice" },
  h("p", {}, finding.fix, " ", h("b", {}, "May lose: "), finding.may_lose, finding.runbook && ` See ${finding.runbook}.`),
  commands(finding.commands.map((command) => h("code", {}, command))));

/** @param {Element[]} lines */
const commands = (lines) => (lines.length <= MAX_COMMANDS ? lines
  : h("details", {}, h("summary", {}, plural(lines.length, "command")), lines));

/** One line each, which opens to show the fix. @param {Finding[]} list @param {Cluster} cluster */
function consequences(list, cluster) {
  if (list.length === 0) return null;
  const lines = list.map((finding) => h("details", { class: "consequence", "data-key": keyOf(finding) },
    h("summary", {}, h("span", { class: `severity is-${finding.severity}` }, finding.severity), " ",
      withNames(finding.text, cluster)),
    advice(finding)));
  const rest = lines.length > MAX_CONSEQUENCES + 1 ? lines.splice(MAX_CONSEQUENCES) : [];
  return h("div", { class: "consequences" }, lines, rest.length > 0 &&
    h("details", { "data-key": "rest" }, h("summary", {}, plural(rest.length, "more consequence")), rest));
}
