// @ts-check
// Asks the node that served this page, again and again while somebody looks, and shows what it says.

import { h, morph, morphChildren } from "./dom.js";
import { duration, plural } from "./format.js";
import { advance, remember } from "./history.js";
import { nodeView } from "./node.js";
import { address, isReplica } from "./cluster.js";
import { overview } from "./overview.js";

/** @typedef {import("./types.js").Cluster} Cluster */

const SECOND = 1000;

const state = {
  /** @type {Cluster | undefined} */
  cluster: undefined,
  /** @type {Cluster | undefined} of the node that is looked at */
  details: undefined,
  /** @type {import("./overview.js").Grouping} */
  by: "shard",
  heard: performance.now(),
  failed: "",
};

/** The node that is looked at; empty: all. */
const chosen = () => /^#\/nodes\/([0-9a-f]{40})$/.exec(location.hash)?.[1] ?? "";

/** @param {string} path @returns {Promise<Cluster>} */
async function ask(path) {
  // Beside the page, and without the name and password that its address may have.
  const url = new URL(path, location.origin + location.pathname);
  const response = await fetch(url, { cache: "no-store", signal: AbortSignal.timeout(5 * SECOND) });
  if (response.status === 401) throw new Error("authentication is required");
  if (!response.ok) throw new Error(`HTTP status ${response.status}`);
  return response.json();
}

// ---- What is shown -------------------------------------------------------------------------------------------------

/** @param {Cluster} cluster */
function note(cluster) {
  const sums = { commands: 0, keys: 0, memory: 0, clients: 0 };
  let rates = false;
  advance();
  for (const node of cluster.nodes) {
    const says = node.says;
    /** @type {Record<string, number | undefined>} */
    const figures = { commands: says?.commands, memory: says?.memory, clients: says?.clients, keys: says?.keys,
      cpu: says?.cpu_percent, in: says?.bytes_in, out: says?.bytes_out, behind: says?.behind };
    for (const [name, value] of Object.entries(figures)) remember(`${name} ${node.id}`, value);
    if (!says) continue;
    rates ||= says.commands !== undefined;
    sums.commands += says.commands ?? 0;
    sums.memory += says.memory;
    sums.clients += says.clients;
    if (!isReplica(node)) sums.keys += says.keys;
  }
  for (const [name, value] of Object.entries(sums)) remember(name, name === "commands" && !rates ? undefined : value);
}

/** @param {Cluster} cluster */
function bar(cluster) {
  const self = cluster.nodes.find((node) => node.id === cluster.self);
  const silent = performance.now() - state.heard;
  const wrong = (cluster.findings ?? []).filter((finding) => finding.severity !== "note").length;
  const [look, words] = !cluster.ok ? ["bad", "Some keys are unavailable"]
    : wrong > 0 ? ["warn", `The cluster is available, with ${plural(wrong, "problem")}`] : ["ok", "The cluster is healthy"];
  return h("header", { id: "top", class: state.failed ? "lost" : "" },
    h("a", { class: "brand", href: "#/" }, h("img", { src: "icon.svg", alt: "", width: 22, height: 22 }), "Skein"),
    h("p", { class: `health ${look}`, role: "status" }, words),
    h("p", { class: "from" }, state.failed
      ? `No response for ${duration(silent)}: ${state.failed}`
      : ["as seen by ", self ? address(self) : "this node"]));
}

function show() {
  const { cluster } = state;
  const main = document.querySelector("main"), top = document.querySelector("#top");
  if (!main || !top) return;
  if (!cluster) return main.replaceChildren(h("p", { class: "quiet" }, `Cannot load the cluster status: ${state.failed}.`));
  morph(top, bar(cluster));
  const id = chosen();
  main.className = state.failed ? "lost" : "";
  const view = id === "" ? overview(cluster, state.by) : nodeView(cluster, id, state.details);
  morphChildren(main, view.filter((part) => part !== null));
  document.title = `${cluster.ok ? "" : "✕ "}Skein`;
}

// ---- The rounds ----------------------------------------------------------------------------------------------------

let timer = 0;
let round = 0;

async function look() {
  clearTimeout(timer);
  const mine = ++round;
  const id = chosen();
  try {
    const [cluster, details] = await Promise.all([ask("cluster.json"),
      id === "" ? undefined : ask(`nodes/${id}.json`).catch(() => undefined)]);
    if (mine !== round) return;
    note(cluster);
    Object.assign(state, { cluster, details, heard: performance.now(), failed: "" });
  } catch (error) {
    if (mine !== round) return;
    state.failed = error instanceof TypeError || !(error instanceof Error) ? "the node is unreachable" : error.message;
  }
  show();
  // Large clusters are looked at less often.
  const nodes = state.cluster?.nodes.length ?? 0;
  if (!document.hidden) timer = setTimeout(look, SECOND * Math.min(5, Math.max(1, nodes / 100)));
}

addEventListener("hashchange", () => {
  state.details = undefined;
  show();
  scrollTo(0, 0);
  document.querySelector("main")?.focus({ preventScroll: true });
  look();
});
document.addEventListener("visibilitychange", () => {
  if (!document.hidden) look();
});
document.addEventListener("click", (event) => {
  const by = event.target instanceof Element ? event.target.getAttribute("data-by") : null;
  if (by !== "shard" && by !== "zone") return;
  state.by = by;
  show();
});
look();
