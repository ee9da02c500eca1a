// @ts-check
// Requests to the node that served the page, and the commands that it runs on any member (node/http/README.md).

import { toArray, slotOf } from "./binary.js";
import { loginHeaders } from "./login.js";

/** @typedef {import("./types.js").Cluster} Cluster */
/** @typedef {import("./types.js").Member} Member */
/** @typedef {(string | number)[]} Command */
/** @typedef {{part: string, size: number}} LongString */

/** A longer string arrives as a LongString with this many of its bytes. */
export const WINDOW = 16384;
export const UNAUTHORIZED = 401, FORBIDDEN = 403;
const BUSY = 429, TOO_LARGE = 507;
const MAX_BATCH_BYTES = 250_000, MAX_BATCH_COMMANDS = 1000, MAX_RETRIES = 20;

export class HttpError extends Error {
  /** @param {number} status @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** @param {number} ms */
export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** @param {string} path @param {RequestInit} [options] */
export async function ask(path, options) {
  // The URL must not have the name and password that the page's address may have.
  const url = new URL(path, location.origin + location.pathname);
  const headers = { ...loginHeaders(), ...options?.headers };
  const response = await fetch(url, { cache: "no-store", signal: AbortSignal.timeout(5000), ...options, headers })
    .catch((error) => {
      throw new Error(error instanceof DOMException ? "the request timed out" : "the node is unreachable");
    });
  if (response.ok) return response.json();
  const explained = response.headers.get("Content-Type")?.startsWith("text/plain");
  if (response.status === UNAUTHORIZED) dispatchEvent(new Event("unauthorized"));
  throw new HttpError(response.status, explained ? (await response.text()).trim() : `HTTP status ${response.status}`);
}

/** @param {unknown} error */
export const explain = (error) => (error instanceof Error ? error.message : String(error));

/** @param {any} reply @returns {any} */
function decode(reply) {
  if (typeof reply === "string") return atob(reply);
  if (Array.isArray(reply)) return reply.map(decode);
  if (reply === null || typeof reply === "number") return reply;
  return "error" in reply ? new Error(reply.error) : { part: atob(reply.part), size: reply.size };
}

/** @param {string} path @param {string[]} commands in RESP */
async function post(path, commands) {
  for (let attempt = 0; ; ++attempt) {
    try {
      return decode(await ask(path, { method: "POST", headers: { "Content-Type": "application/x-resp" },
        body: toArray(commands.join("")), signal: AbortSignal.timeout(10_000) }));
    } catch (error) {
      if (!(error instanceof HttpError) || error.status !== BUSY || attempt === MAX_RETRIES) throw error;
      await pause(250);
    }
  }
}

/**
 * Returns one reply for each command; an error reply is an Error.
 * @param {Member} node @param {number} db @param {Command[]} commands @param {number} offset in long strings
 * @returns {Promise<any[]>}
 */
export async function batch(node, db, commands, offset = 0) {
  const left = commands.map((words) => `*${words.length}\r\n${words.map((word) => `$${String(word).length}\r\n${word}\r\n`).join("")}`);
  const replies = [];
  while (left.length > 0) {
    let size = 0;
    const end = left.findIndex((text, i) => (size += text.length) > MAX_BATCH_BYTES || i === MAX_BATCH_COMMANDS);
    replies.push(...await post(`query?node=${node.id}&db=${db}&offset=${offset}`, left.splice(0, end < 0 ? left.length : end || 1)));
  }
  return replies;
}

/** Throws an error reply, and returns any other. @param {any} reply */
export function must(reply) {
  if (reply instanceof Error) throw reply;
  return reply;
}

/** For figures that the page can do without. @param {any} reply */
export const optional = (reply) => (reply instanceof Error || reply === null ? undefined : reply);

/** @param {Member} node @param {number} db @param {Command} command @param {number} [offset] */
export const call = async (node, db, command, offset) => must((await batch(node, db, [command], offset))[0]);

/**
 * Reads `count` items, or fewer if the reply would be too large.
 * @template T @param {number} count @param {(count: number) => Promise<T>} read @returns {Promise<T>}
 */
export const shrinking = (count, read) => read(count).catch((error) => {
  if (!(error instanceof HttpError) || error.status !== TOO_LARGE || count === 1) throw error;
  return shrinking(Math.ceil(count / 10), read);
});

/** Groups a flat reply. @param {any[]} list @returns {[any, any][]} */
export const pairs = (list) => Array.from({ length: list.length / 2 }, (_, i) => [list[2 * i], list[2 * i + 1]]);

/**
 * Returns the primaries that have the keys of a database, or the one that has `key`.
 * @param {Cluster} cluster @param {number} db @param {string} [key]
 */
export function owners(cluster, db, key) {
  const slot = cluster.whole_databases?.find(({ id }) => id === db)?.slot ?? (key === undefined ? undefined : slotOf(key));
  return cluster.nodes.filter((node) => (slot === undefined ? node.slot_count > 0
    : pairs(node.slots).some(([first, last]) => first <= slot && slot <= last))).sort((a, b) => a.slots[0] - b.slots[0]);
}
