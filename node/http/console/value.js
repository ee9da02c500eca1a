// @ts-check
// The value of one key, a page at a time.

import { encode, nameText, valueText } from "./binary.js";
import { choices, field } from "./choices.js";
import { button, h } from "./dom.js";
import { bytes, count, duration, plural } from "./format.js";
import { Job } from "./job.js";
import { nodeLink, note, sectionWith, table } from "./parts.js";
import { batch, must, optional, owners, shrinking, WINDOW } from "./query.js";
import { childPath, JSON_TYPE, READERS, typeLabel } from "./readers.js";

/** @typedef {import("./types.js").Cluster} Cluster */

const PAGE_ELEMENTS = 100, PAGE_BYTES = 512 * 1024;

class Value extends Job {
  /** The pages that led to the one that is shown, and that one. */
  trail = [{ path: "$", at: "0" }];
  /** In the long elements of this page. */
  offset = 0;
  /** @type {import("./readers.js").Page | undefined} */
  page;
  /** @type {{node: import("./types.js").Member, type: string, ttl?: number, memory?: number, length?: number} | undefined} */
  facts;

  /** @param {number} db @param {string} key */
  constructor(db, key) {
    super();
    this.db = db;
    this.key = key;
  }

  /** @param {Cluster} cluster */
  show(cluster, trail = this.trail, offset = 0) {
    this.run(async () => {
      Object.assign(this, { trail, offset });
      this.page = await this.read(cluster).catch((error) => {
        this.page = undefined;
        throw error;
      });
    });
  }

  /** @param {Cluster} cluster */
  async read(cluster) {
    const { db, key } = this, [node] = owners(cluster, db, key);
    if (!node) throw new Error("No node owns the slot of this key.");
    const [type, ...figures] = await batch(node, db, [["TYPE", key], ["PTTL", key], ["MEMORY", "USAGE", key]])
      .catch((error) => {
        throw new Error(`The node of this key cannot be queried: ${error.message}`);
      });
    const [ttl, memory] = figures.map(optional), reader = READERS[must(type)];
    if (!reader) {
      this.facts = undefined;
      throw new Error(type === "none" ? `This key does not exist in database ${db % 0x8000}.` : `The console cannot show the type ${type}.`);
    }
    const length = reader.length && optional((await batch(node, db, [[reader.length, key]]))[0]);
    this.facts = { node, type, ttl, memory, length };
    const fitting = length && memory ? Math.ceil((PAGE_BYTES * length) / memory) : PAGE_ELEMENTS;
    return shrinking(Math.min(PAGE_ELEMENTS, fitting), (elements) => reader.read({
      ...this.trail[this.trail.length - 1], key, count: elements, length: length ?? Infinity, memory: memory ?? Infinity,
      run: async (...commands) => (await batch(node, db, commands, this.offset)).map(must) }));
  }
}

/** @type {Value | undefined} */
let opened;

/** Opens the key in the key browser. @param {Cluster} cluster @param {number} db @param {string} key */
export const keyButton = (cluster, db, key) => button(nameText(key) || "(empty name)", () => {
  opened = new Value(db, key);
  opened.show(cluster);
  location.hash = "#/keys";
}, { class: "link", "aria-current": opened?.key === key && opened.db === db && "true" });

/** @param {Cluster} cluster */
export function valueView(cluster) {
  const value = opened;
  if (!value) return sectionWith("Value", [], note("Select a key to see its value."));
  const { page, trail, busy } = value, { path } = trail[trail.length - 1];
  const go = (/** @type {string} */ to, at = "0") => value.show(cluster, [...trail, { path: to, at }]);
  const cell = (/** @type {any} */ item) => (item?.path ? button(item.label, () => go(item.path), { class: "link" })
    : item?.size ? h("span", {}, h("code", {}, valueText(item.part)), h("small", {}, ` (part of ${bytes(item.size)})`))
      : h("code", {}, valueText(String(item ?? ""))));
  const navigable = value.facts?.type === JSON_TYPE && (path !== "$" || !page || !!page.columns);
  return sectionWith("Value", [
    button("Back", () => value.show(cluster, trail.slice(0, -1)), { disabled: busy || trail.length === 1 }),
    button("Next page", () => go(path, page?.next), { disabled: busy || !page?.next }),
    button("Reload", () => value.show(cluster), { disabled: busy }), h("small", {}, busy ? "Loading…" : page?.where)],
  h("h3", {}, nameText(value.key)), facts(value),
  navigable && h("form", { class: "title", action: () => go(childPath(path, encode(choices.member))) },
    h("code", {}, valueText(path)), field("member", "Open a member by name")),
  value.trouble(), longElements(cluster, value),
  page && h("div", { class: "value", "data-key": `${value.key} ${trail.length} ${value.offset}` }, page.columns
    ? table(page.columns, page.rows.map((row) => row.map(cell)), "This page is empty.") : h("pre", {}, cell(page.rows[0][0]))));
}

/** @param {Value} value */
function facts({ facts: known }) {
  if (!known) return null;
  const { type, ttl, length, memory, node } = known, { unit } = READERS[type];
  const words = [typeLabel(type), unit && length !== undefined && plural(length, ...unit), memory && `${bytes(memory)} of memory`,
    ttl !== undefined && (ttl < 0 ? "no expiry" : `expires in ${duration(ttl)}`)];
  return h("p", { class: "quiet facts" }, words.filter(Boolean).join(" · "), " · on ", nodeLink(node));
}

/** Pages through the elements that are too long to show at once. @param {Cluster} cluster @param {Value} value */
function longElements(cluster, value) {
  const { page, offset, busy } = value;
  const longest = page?.rows.flat().reduce((most, item) => Math.max(most, item?.size ?? 0), 0);
  return longest > 0 && h("p", { class: "title", "data-key": "parts" },
    button("Previous part", () => value.show(cluster, value.trail, offset - WINDOW), { disabled: busy || offset === 0 }),
    button("Next part", () => value.show(cluster, value.trail, offset + WINDOW), { disabled: busy || offset + WINDOW >= longest }),
    h("small", {}, `Long elements are shown from byte ${count(offset)}.`));
}
