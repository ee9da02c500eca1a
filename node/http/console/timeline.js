// @ts-check
// A list of events that can be filtered.

import { choices, field, matcher, toggle } from "./choices.js";
import { member } from "./cluster.js";
import { h } from "./dom.js";
import { dateAndTime, duration, plural, took } from "./format.js";
import { nodeLink, sectionWith } from "./parts.js";

/** @typedef {import("./types.js").Cluster} Cluster */
/** @typedef {import("./types.js").Happened} Happened */

const ID = /([0-9a-f]{40})(?: \([^()]*\))?/g;

/** @param {string} name @param {Happened[]} events @param {Cluster} cluster */
export function timeline(name, events, cluster) {
  const matches = matcher(choices.filter);
  const rows = events.filter((event) => choices.severity === "all" || event.severity === "warning")
    .map((event) => row(event, cluster))
    .filter((item) => matches([...item.children].map((cell) => cell.textContent).join(" ")));
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const controls = [
    toggle("severity", "Severity", ["all", "warnings"]),
    field("filter", "Filter by kind, node or text"),
    h("small", {}, rows.length < events.length && `${rows.length} of `, plural(events.length, "event"), `, times in ${zone}`)];
  return sectionWith(name, controls, rows.length > 0 ? h("ol", { class: "log timeline", tabindex: 0 }, rows)
    : h("p", { class: "quiet" }, events.length === 0 ? "No events." : "No event matches the filter."));
}

/** @param {Happened} event @param {Cluster} cluster */
function row(event, cluster) {
  const ms = event.duration_ms;
  return h("li", { class: event.severity, "data-key": `${event.unix_ms} ${event.node_name} ${event.text}` },
    h("time", {}, dateAndTime(event.unix_ms)),
    h("span", { class: "kind" }, event.kind),
    h("span", { class: "who" }, event.node_name),
    h("span", { class: "text" }, withLinks(event.text, cluster), event.times > 1 && ` (${event.times} times)`),
    h("b", { class: "duration" }, ms !== undefined && (ms >= 1000 && ms < 120_000 ? took(ms * 1000) : duration(ms))));
}

/** Replaces the IDs of members with links. @param {string} text @param {Cluster} cluster */
function withLinks(text, cluster) {
  /** @type {(string | Element)[]} */
  const parts = [];
  let at = 0;
  for (const match of text.matchAll(ID)) {
    const node = member(cluster, match[1]);
    if (!node) continue;
    parts.push(text.slice(at, match.index), nodeLink(node));
    at = match.index + match[0].length;
  }
  return [...parts, text.slice(at)];
}
