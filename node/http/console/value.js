// @ts-check
// The value of one key, a page at a time.

import { parseAddress } from "./address.js";
import { encode, formatName, nameText, parseName, textRuns, valueText, wholeCharacters } from "./binary.js";
import { choices, field } from "./choices.js";
import { button, h } from "./dom.js";
import { bytes, count, duration, plural } from "./format.js";
import { Job } from "./job.js";
import { chosenDatabase, databaseNumber, hasChosenDatabase } from "./key_scan.js";
import { nodeLink, note, sectionWith, table } from "./parts.js";
import { must, optional, shrinking, WINDOW } from "./query.js";
import { childPath, JSON_TYPE, READERS, typeLabel } from "./readers.js";
import { forKey } from "./routing.js";

/** @typedef {import("./types.js").Cluster} Cluster */

const PAGE_ELEMENTS = 100, PAGE_BYTES = 512 * 1024;
/** Parts overlap by the bytes that can complete a character. */
const PART = WINDOW - 3;

/** The commands for the type, the time to live and the size of a key. @param {string} key */
export const describe = (key) => [["TYPE", key], ["PTTL", key], ["MEMORY", "USAGE", key]];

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

  show(trail = this.trail, offset = 0) {
    this.run(async () => {
      this.page = await this.read(trail, offset).catch((error) => {
        this.page = undefined;
        throw error;
      }).finally(() => Object.assign(this, { trail, offset }));
    });
  }

  /** @param {Value["trail"]} trail @param {number} offset */
  async read(trail, offset) {
    const { db, key } = this;
    const { node, replies: [type, ...figures] } = await forKey(db, key, describe(key)).catch((error) => {
      throw new Error(`The key cannot be read: ${error.message}`);
    });
    const [ttl, memory] = figures.map(optional), reader = READERS[must(type)];
    if (!reader) {
      this.facts = undefined;
      throw new Error(type === "none" ? `This key does not exist in database ${databaseNumber(db)}.` : `The console cannot show the type ${type}.`);
    }
    const length = reader.length && optional((await forKey(db, key, [[reader.length, key]])).replies[0]);
    this.facts = { node, type, ttl, memory, length };
    const fitting = length && memory ? Math.ceil((PAGE_BYTES * length) / memory) : PAGE_ELEMENTS;
    return shrinking(Math.min(PAGE_ELEMENTS, fitting), (elements) => reader.read({
      ...trail[trail.length - 1], key, count: elements, length: length ?? Infinity, memory: memory ?? Infinity,
      run: async (...commands) => (await forKey(db, key, commands, offset)).replies.map(must) }));
  }
}

/** @type {Value | undefined} */
let opened;

export const forgetValue = () => void (opened = undefined);

/** Opens the key in the key browser. @param {number} db its database's ID or number @param {string} key */
export function keyButton(db, key) {
  const wanted = { db: String(databaseNumber(db)), key: formatName(key) };
  return button(nameText(key) || "(empty name)", () => {
    Object.assign(choices, wanted);
    forgetValue();
    if (parseAddress().view !== "keys") location.hash = "#/keys";
  }, { class: "link", "aria-current": choices.key === wanted.key && choices.db === wanted.db && "true" });
}

/** The chosen key in the chosen database. @param {Cluster} cluster */
function chosenValue(cluster) {
  if (choices.key === "") return undefined;
  const db = chosenDatabase(cluster), key = parseName(choices.key);
  if (opened?.db !== db || opened.key !== key) (opened = new Value(db, key)).show();
  return opened;
}

/** Marks the escapes, so that they differ from a text that contains such characters. @param {string} bytes */
const code = (bytes) => h("code", {}, textRuns(bytes).map((run, i) => (i % 2 === 0 ? run : h("span", { class: "bytes" }, run))));

/** @param {Cluster} cluster */
export function valueView(cluster) {
  if (!hasChosenDatabase(cluster)) return sectionWith("Value", [], note(`This cluster has no database ${choices.db}.`));
  const value = chosenValue(cluster);
  if (!value) return sectionWith("Value", [], note("Select a key to see its value."));
  const { page, trail, busy } = value, { path } = trail[trail.length - 1];
  const go = (/** @type {string} */ to, at = "0") => value.show([...trail, { path: to, at }]);
  const cell = (/** @type {any} */ item) => (item?.path ? button(item.label, () => go(item.path), { class: "link" })
    : item?.size ? h("span", {}, code(wholeCharacters(item.part, PART, value.offset === 0)), h("small", {}, ` (part of ${bytes(item.size)})`))
      : code(String(item ?? "")));
  const navigable = value.facts?.type === JSON_TYPE && (path !== "$" || !page || !!page.columns);
  return sectionWith("Value", [
    button("Back", () => value.show(trail.slice(0, -1)), { disabled: busy || trail.length === 1 }),
    button("Next page", () => go(path, page?.next), { disabled: busy || !page?.next }),
    button("Reload", () => value.show(), { disabled: busy }), h("small", {}, busy ? "Loading…" : page?.where), value.age()],
  h("h3", {}, nameText(value.key)), facts(value),
  navigable && h("form", { class: "title", action: () => go(childPath(path, encode(choices.member))) },
    h("code", {}, valueText(path)), field("member", "Open a member by name")),
  value.trouble(), longElements(value),
  page && h("div", { class: "value", "data-key": `${value.key} ${trail.length} ${value.offset}` }, page.columns
    ? table(page.columns, page.rows.map((row) => row.map(cell)), "This page is empty.") : h("pre", {}, cell(page.rows[0][0]))));
}

/** @param {Value} value */
function facts({ facts: known, db }) {
  if (!known) return null;
  const { type, ttl, length, memory, node } = known, { unit } = READERS[type];
  const words = [typeLabel(type), unit && length !== undefined && plural(length, ...unit), memory && `${bytes(memory)} of memory`,
    ttl !== undefined && (ttl < 0 ? "no expiry" : `expires in ${duration(ttl)}`), db !== 0 && `database ${databaseNumber(db)}`];
  return h("p", { class: "quiet facts" }, words.filter(Boolean).join(" · "), " · on ", nodeLink(node));
}

/** Pages through the elements that are too long to show at once. @param {Value} value */
function longElements(value) {
  const { page, offset, busy } = value;
  const longest = page?.rows.flat().reduce((most, item) => Math.max(most, item?.size ?? 0), 0);
  return longest > 0 && h("p", { class: "title", "data-key": "parts" },
    button("Previous part", () => value.show(value.trail, offset - PART), { disabled: busy || offset === 0 }),
    button("Next part", () => value.show(value.trail, offset + PART), { disabled: busy || offset + PART >= longest }),
    h("small", {}, `Long elements are shown from byte ${count(offset)}.`));
}
