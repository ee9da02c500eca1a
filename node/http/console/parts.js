// @ts-check
// What both views are made of.

import { linkTo, title } from "./cluster.js";
import { line } from "./charts.js";
import { h } from "./dom.js";
import { bytes, clock, duration, took } from "./format.js";
import { recent } from "./history.js";

/** @typedef {import("./types.js").Cluster} Cluster */
/** @typedef {import("./types.js").Member} Member */

const ID = /([0-9a-f]{40})(?: \([^()]*\))?/g;

/**
 * A heading with what belongs to it.
 * @param {string} name
 * @param {...import("./dom.js").Child} children
 */
export const section = (name, ...children) =>
  h("section", { "data-key": name, "aria-label": name }, h("h2", {}, name), ...children);

/**
 * A figure with its recent past.
 * @param {string} name
 * @param {string} value
 * @param {string} [history] as it is remembered
 * @param {string} [more]
 */
export const figure = (name, value, history, more) =>
  h("div", { class: "figure", "data-key": name }, h("dt", {}, name),
    h("dd", {}, h("b", {}, value), more ? h("small", {}, more) : null), history ? line(recent(history)) : null);

/** @param {Member} node */
export const nodeLink = (node) => h("a", { href: linkTo(node.id) }, title(node));

/** How far a replica is behind. @param {import("./types.js").Says} says */
export const behind = (says) =>
  says.data_age_ms < 0 ? "no data yet"
    : says.data_age_ms < 3000 ? bytes(says.behind) : `${bytes(says.behind)}, ${duration(says.data_age_ms)}`;

/**
 * A text in which members are named by their ids: those become links.
 * @param {string} text
 * @param {Cluster} cluster
 */
function withLinks(text, cluster) {
  /** @type {(string | Element)[]} */
  const parts = [];
  let at = 0;
  for (const match of text.matchAll(ID)) {
    const node = cluster.nodes.find((one) => one.id === match[1]);
    if (!node) continue;
    parts.push(text.slice(at, match.index), nodeLink(node));
    at = match.index + match[0].length;
  }
  return [...parts, text.slice(at)];
}

/** @param {Cluster} told @param {Cluster} cluster whose members are known */
export const events = (told, cluster) =>
  told.events.length === 0
    ? h("p", { class: "quiet" }, "No recent events.")
    : h("ol", { class: "log" }, told.events.map((event) =>
      h("li", { "data-key": `${event.unix_ms} ${event.text}` },
        h("time", {}, clock(event.unix_ms, told.unix_ms)),
        h("span", { class: `kind ${event.kind}` }, event.kind),
        h("span", { class: "text" }, withLinks(event.text, cluster),
          event.times > 1 ? ` (${event.times} times)` : ""))));

/** @param {Cluster} told @param {Cluster} cluster @param {boolean} everywhere of several nodes */
export const slowCommands = (told, cluster, everywhere) =>
  told.slow.length === 0
    ? h("p", { class: "quiet" }, "No slow commands.")
    : h("ol", { class: "log slow" }, told.slow.map((slow, index) => {
      const node = everywhere && cluster.nodes.find((one) => one.id === slow.node);
      return h("li", { "data-key": `${slow.node} ${slow.unix_ms} ${slow.text} ${index}` },
        h("time", {}, clock(slow.unix_ms, told.unix_ms)),
        h("b", {}, took(slow.micros)),
        h("span", { class: "text" }, h("code", {}, slow.text),
          h("small", {}, node ? ["on ", nodeLink(node), ", "] : null, "for ", slow.client)));
    }));
