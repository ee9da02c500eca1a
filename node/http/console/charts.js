// @ts-check
// Lines of recent figures, and the map of slots.

import { SLOTS } from "./cluster.js";
import { h, svg } from "./dom.js";
import { dateAndTime, timeOfDay } from "./format.js";

/** @typedef {import("./history.js").Series} Series */
/** @typedef {import("./types.js").Happened} Happened */

const WIDTH = 1000, HEIGHT = 100;
const MARKED_KINDS = ["failover", "fail", "clients", "return", "migration", "config", "user"];
const MARK_WIDTH = 24, MAX_LINES_PER_MARK = 6;

/** @param {Series} series @param {number} at */
const xOf = ({ from, to }, at) => Math.round((WIDTH * (at - from)) / (to - from));

/**
 * A line from 0 to the largest value. The number beside it says the same, so screen readers skip it.
 * @param {Series} series
 * @param {string} look
 * @param {Element[]} overlay
 */
export function line(series, look, overlay = []) {
  const top = Math.max(1, series.peak) / 0.9;
  let path = "", area = "";
  for (const run of series.runs) {
    const points = run.map(({ at, value }) => `${xOf(series, at)} ${(HEIGHT * (1 - value / top)).toFixed(1)}`).join("L");
    path += `M${points}h0`;
    area += `M${points}V${HEIGHT}H${xOf(series, run[0].at)}Z`;
  }
  return svg("svg", { class: `line ${look}`, viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none",
    "aria-hidden": "true" },
    svg("path", { class: "area", d: area }), svg("path", { class: "stroke", d: path }), overlay);
}

/** Events that are close together share a mark, whose tooltip lists them. @param {Series} series @param {Happened[]} events */
function marks(series, events) {
  /** @type {{x: number, members: Happened[]}[]} */
  const groups = [];
  for (const event of [...events].reverse()) {
    const marked = MARKED_KINDS.includes(event.kind) || (event.kind === "state" && event.severity === "warning");
    if (!marked || event.unix_ms < series.from || event.unix_ms > series.to) continue;
    const x = xOf(series, event.unix_ms), last = groups.at(-1);
    if (last && Math.abs(x - last.x) < MARK_WIDTH) last.members.push(event);
    else groups.push({ x, members: [event] });
  }
  return groups.map(({ x, members }) => {
    const lines = members.map((event) => `${timeOfDay(event.unix_ms)} ${event.kind}: ${event.text}`);
    const rest = lines.splice(MAX_LINES_PER_MARK);
    return svg("g", { class: `mark ${members.some((event) => event.severity === "warning") ? "warning" : ""}` },
      svg("title", {}, lines.join("\n"), rest.length > 0 && `\nand ${rest.length} more`),
      svg("path", { class: "rule", d: `M${x} 0V${HEIGHT}` }), svg("path", { class: "pin", d: `M${x} 0h0` }),
      svg("rect", { x: x - MARK_WIDTH / 2, width: MARK_WIDTH, height: HEIGHT }));
  });
}

/**
 * A line with its times, its peak and marks for events.
 * @param {Series} series
 * @param {Happened[]} events newest first
 * @param {(value: number) => string} format
 */
export const chart = (series, events, format) => h("dd", { class: "chart" },
  line(series, "", marks(series, events)),
  h("p", { class: "axis" }, h("time", { title: dateAndTime(series.from) }, timeOfDay(series.from).slice(0, 5)),
    h("span", { class: "peak" }, series.runs.length > 0 && `peak ${format(series.peak)}`), h("span", {}, "now")));

/**
 * Who owns which slots.
 * @param {{slots: number[], color: string, title: string}[]} owners
 * @param {string} label what it shows, in words
 */
export function slotMap(owners, label) {
  return svg("svg", { class: "slots", viewBox: `0 0 ${SLOTS} 1`, preserveAspectRatio: "none", role: "img",
    "aria-label": label },
    owners.map(({ slots, color, title }) => {
      let path = "";
      for (let i = 0; i + 1 < slots.length; i += 2) path += `M${slots[i]} 0H${slots[i + 1] + 1}V1H${slots[i]}Z`;
      return svg("path", { class: color, d: path }, svg("title", {}, title));
    }));
}
