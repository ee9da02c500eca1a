// @ts-check
// Polls the node that served this page while the page is visible, and shows the result.

import { parseAddress, readAddress, writeAddress } from "./address.js";
import { watchChoices } from "./choices.js";
import { clientsView, forgetClients } from "./clients.js";
import { member, setLatestCluster, title } from "./cluster.js";
import { h, morph, morphChildren } from "./dom.js";
import { recentErrors } from "./errors.js";
import { duration } from "./format.js";
import { headline } from "./health.js";
import { load, record } from "./history.js";
import { hotKeysView } from "./hot_keys.js";
import { forgetKeys, keysView } from "./keys.js";
import { endLogin, hasLogin, lastNotice, loginForm, logOutButton } from "./login.js";
import { memoryView } from "./memory.js";
import { nodeView } from "./node.js";
import { overview } from "./overview.js";
import { ask, explain, HttpError, UNAUTHORIZED } from "./query.js";
import { searchView } from "./search.js";
import { commandTables } from "./traffic.js";

/** @typedef {import("./types.js").Cluster} Cluster */

const SECOND = 1000, HISTORY_REFRESH_MS = 60 * SECOND, MAX_NODES_AT_FULL_RATE = 100;

const state = {
  /** @type {Cluster | undefined} */
  cluster: undefined,
  /** @type {Cluster | undefined} of the node that is looked at */
  details: undefined,
  historyLoaded: -Infinity,
  heard: performance.now(),
  /** How long the last request for the cluster's status took. */
  latency: 0,
  failed: "",
  /** That of the last drawing. */
  address: "",
  /** While this is set, the page sends no request. */
  loggedOut: false,
};

/** @type {Record<string, {tab?: string, draw: (cluster: Cluster, id: string) => (Element | null)[], enter?: () => void}>} */
const VIEWS = {
  "": { tab: "Overview", draw: overview },
  commands: { tab: "Commands", draw: (cluster) => [...commandTables(cluster.traffic, cluster.nodes.length), recentErrors(cluster, cluster)] },
  keys: { tab: "Keys", draw: keysView, enter: forgetKeys },
  memory: { tab: "Memory", draw: memoryView },
  hot: { tab: "Hot keys", draw: hotKeysView },
  search: { tab: "Search", draw: searchView },
  clients: { tab: "Clients", draw: clientsView, enter: forgetClients },
  nodes: { draw: (cluster, id) => nodeView(cluster, id, state.details) },
};

function route() {
  const { view, id } = parseAddress();
  return { view: Object.hasOwn(VIEWS, view) ? view : "", id };
}

/** The node whose page is shown, or an empty string. */
const chosen = () => (route().view === "nodes" ? route().id : "");

// ---- What is shown -------------------------------------------------------------------------------------------------

const brand = () => h("a", { class: "brand", href: "#/" },
  h("img", { src: "icon.svg", alt: "", width: 22, height: 22 }), "Skein");

/** @param {Cluster} cluster */
function bar(cluster) {
  const self = member(cluster, cluster.self);
  const silent = performance.now() - state.heard;
  const [look, words] = state.failed ? ["", "The cluster's state is unknown"] : headline(cluster);
  return h("header", { id: "top", class: state.failed ? "lost" : "" },
    brand(),
    h("p", { class: `health ${look}`, role: "status" }, words),
    h("p", { class: "from" }, state.failed
      ? `No response for ${duration(silent)}: ${state.failed}`
      : ["as seen by ", self ? title(self) : "this node", cluster.user && ` · user ${cluster.user}`]),
    logOutButton(),
    h("nav", {}, Object.entries(VIEWS).map(([view, { tab }]) =>
      tab && h("a", { href: `#/${view}`, "aria-current": view === route().view && "page" }, tab))));
}

/** The reader has gone to another address. */
function enter() {
  readAddress();
  VIEWS[route().view].enter?.();
}

function show() {
  const { cluster } = state;
  const main = document.querySelector("main"), top = document.querySelector("#top");
  if (!main || !top || state.loggedOut || (!cluster && !state.failed)) return;
  if (!cluster) return main.replaceChildren(h("p", { class: "quiet" }, `Cannot load the cluster status: ${state.failed}.`));
  if (location.hash !== state.address) enter();
  writeAddress();
  state.address = location.hash;
  morph(top, bar(cluster));
  const { view, id } = route();
  main.className = state.failed ? "lost" : "";
  morphChildren(main, VIEWS[view].draw(cluster, id).filter((part) => part !== null));
  document.title = `${state.failed ? "? " : headline(cluster)[0] === "bad" ? "✕ " : ""}Skein`;
}

/** @param {string} notice */
function showLogin(notice) {
  state.loggedOut = true;
  document.querySelector("#top")?.replaceChildren(brand());
  document.querySelector("main")?.replaceChildren(loginForm(notice, () => {
    state.loggedOut = false;
    look();
  }));
  document.getElementById("user")?.focus();
}

// ---- The rounds ----------------------------------------------------------------------------------------------------

let timer = 0;
let round = 0;
const notice = lastNotice();

/** Large clusters are polled less often. */
const interval = () => SECOND * Math.min(5, Math.max(1, (state.cluster?.nodes.length ?? 0) / MAX_NODES_AT_FULL_RATE));

async function refreshHistory() {
  if (performance.now() - state.historyLoaded < HISTORY_REFRESH_MS) return;
  const id = chosen(), { samples } = await ask(`history/${id || "cluster"}.json`);
  if (id !== chosen()) return;
  load(samples);
  state.historyLoaded = performance.now();
}

/** @param {Cluster} cluster */
function normalize(cluster) {
  for (const node of cluster.nodes) {
    // A standalone node has these only in its status.
    node.name ||= node.says?.name ?? "";
    node.zone ||= node.says?.zone ?? "";
    // Only a majority can mark a node as failed, so in a total outage the dead ones are merely suspected.
    if (!node.linked && node.state !== "failed" && node.state !== "joining") node.state = "unreachable";
    if (node.silent && node.state === "ok") node.state = "silent";
    // Its last answer is served for some seconds longer.
    if (!node.linked) delete node.says;
  }
}

/** Does not wait for the timeout of the request before it marks the page as old. @returns {Promise<Cluster>} */
async function askForCluster() {
  const began = performance.now();
  const late = setTimeout(() => {
    if (!state.cluster || state.failed || state.heard > began) return;
    state.failed = "the node has yet to answer";
    show();
  }, Math.max(interval(), 2 * state.latency));
  const cluster = await ask("cluster.json").finally(() => clearTimeout(late));
  state.latency = performance.now() - began;
  return cluster;
}

async function look() {
  clearTimeout(timer);
  if (state.loggedOut) return;
  const mine = ++round;
  const id = chosen(), began = performance.now();
  try {
    // One request tests the login, so that a wrong password counts as one attempt.
    const first = state.cluster ? undefined : await askForCluster();
    const [cluster, details] = await Promise.all([first ?? askForCluster(),
      id === "" ? undefined : ask(`nodes/${id}.json`).catch(() => undefined), refreshHistory().catch(() => {})]);
    if (mine !== round) return;
    normalize(cluster);
    setLatestCluster(cluster);
    record(cluster, interval());
    Object.assign(state, { cluster, details, heard: performance.now(), failed: "" });
  } catch (error) {
    if (mine !== round) return;
    const refused = error instanceof HttpError && error.status === UNAUTHORIZED;
    if (refused && !state.cluster) return showLogin(hasLogin() ? error.message : "");
    state.failed = explain(error);
  }
  show();
  // A node that is late either answers or counts as silent by the end of another request.
  const nodes = state.failed ? [] : state.cluster?.nodes ?? [];
  const doubt = nodes.length <= MAX_NODES_AT_FULL_RATE && nodes.some((node) => node.linked && node.awaited && !node.silent);
  if (!document.hidden) timer = setTimeout(look, doubt ? 0 : Math.max(interval() / 2, began + interval() - performance.now()));
}

addEventListener("hashchange", () => {
  Object.assign(state, { details: undefined, historyLoaded: -Infinity });
  show();
  scrollTo(0, 0);
  document.querySelector("main")?.focus({ preventScroll: true });
  look();
});
document.addEventListener("visibilitychange", () => {
  state.historyLoaded = -Infinity;
  if (!document.hidden) look();
});
addEventListener("redraw", show);
addEventListener("unauthorized", () => {
  if (!state.cluster || state.loggedOut) return;
  state.loggedOut = true;
  endLogin(hasLogin() ? "The node no longer accepts your login." : "The node now requires a login.");
});
watchChoices(show);
// A browser that has asked for a password itself would send it again, and so undo the log-out.
if (notice) showLogin(notice);
else look();
