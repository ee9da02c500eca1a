// @ts-check
// Polls the node that served this page while the page is visible, and shows the result.

import { watchChoices } from "./choices.js";
import { h, morph, morphChildren } from "./dom.js";
import { duration, plural } from "./format.js";
import { load, record } from "./history.js";
import { nodeView } from "./node.js";
import { title } from "./cluster.js";
import { overview } from "./overview.js";

/** @typedef {import("./types.js").Cluster} Cluster */

const SECOND = 1000, HISTORY_REFRESH_MS = 60 * SECOND;

const state = {
  /** @type {Cluster | undefined} */
  cluster: undefined,
  /** @type {Cluster | undefined} of the node that is looked at */
  details: undefined,
  historyLoaded: -Infinity,
  heard: performance.now(),
  failed: "",
};

/** The node that is looked at; empty: all. */
const chosen = () => /^#\/nodes\/([0-9a-f]{40})$/.exec(location.hash)?.[1] ?? "";

/** @param {string} path */
async function ask(path) {
  // Beside the page, and without the name and password that its address may have.
  const url = new URL(path, location.origin + location.pathname);
  const response = await fetch(url, { cache: "no-store", signal: AbortSignal.timeout(5 * SECOND) });
  if (response.status === 401) throw new Error("authentication is required");
  if (response.status === 403) throw new Error((await response.text()).trim());  // it says what to do
  if (!response.ok) throw new Error(`HTTP status ${response.status}`);
  return response.json();
}

/** @param {unknown} error thrown by `ask` */
function explain(error) {
  if (error instanceof DOMException) return "the request timed out";
  return error instanceof TypeError || !(error instanceof Error) ? "the node is unreachable" : error.message;
}

// ---- What is shown -------------------------------------------------------------------------------------------------

/** @param {Cluster} cluster */
function bar(cluster) {
  const self = cluster.nodes.find((node) => node.id === cluster.self);
  const silent = performance.now() - state.heard;
  const wrong = (cluster.groups ?? []).filter((finding) => finding.severity !== "note").length;
  const [look, words] = state.failed ? ["", "The cluster's state is unknown"]
    : !cluster.ok ? ["bad", "Some keys are unavailable"]
    : wrong > 0 ? ["warn", `The cluster is available, with ${plural(wrong, "problem")}`] : ["ok", "The cluster is healthy"];
  return h("header", { id: "top", class: state.failed ? "lost" : "" },
    h("a", { class: "brand", href: "#/" }, h("img", { src: "icon.svg", alt: "", width: 22, height: 22 }), "Skein"),
    h("p", { class: `health ${look}`, role: "status" }, words),
    h("p", { class: "from" }, state.failed
      ? `No response for ${duration(silent)}: ${state.failed}`
      : ["as seen by ", self ? title(self) : "this node"]));
}

function show() {
  const { cluster } = state;
  const main = document.querySelector("main"), top = document.querySelector("#top");
  if (!main || !top || (!cluster && !state.failed)) return;
  if (!cluster) return main.replaceChildren(h("p", { class: "quiet" }, `Cannot load the cluster status: ${state.failed}.`));
  morph(top, bar(cluster));
  const id = chosen();
  main.className = state.failed ? "lost" : "";
  const view = id === "" ? overview(cluster) : nodeView(cluster, id, state.details);
  morphChildren(main, view.filter((part) => part !== null));
  document.title = `${state.failed ? "? " : cluster.ok ? "" : "✕ "}Skein`;
}

// ---- The rounds ----------------------------------------------------------------------------------------------------

let timer = 0;
let round = 0;

/** Large clusters are polled less often. */
const interval = () => SECOND * Math.min(5, Math.max(1, (state.cluster?.nodes.length ?? 0) / 100));

async function refreshHistory() {
  if (performance.now() - state.historyLoaded < HISTORY_REFRESH_MS) return;
  load((await ask("history.json")).samples);
  state.historyLoaded = performance.now();
}

/** @param {Cluster} cluster */
function normalize(cluster) {
  for (const node of cluster.nodes) {
    // A standalone node has these only in its status.
    node.name ||= node.says?.name ?? "";
    node.zone ||= node.says?.zone ?? "";
    // Its last answer is served for some seconds longer.
    if (node.state === "failed" && !node.linked) delete node.says;
  }
}

async function look() {
  clearTimeout(timer);
  const mine = ++round;
  const id = chosen();
  try {
    const [cluster, details] = await Promise.all([ask("cluster.json"),
      id === "" ? undefined : ask(`nodes/${id}.json`).catch(() => undefined), refreshHistory().catch(() => {})]);
    if (mine !== round) return;
    normalize(cluster);
    record(cluster, interval());
    Object.assign(state, { cluster, details, heard: performance.now(), failed: "" });
  } catch (error) {
    if (mine !== round) return;
    state.failed = explain(error);
  }
  show();
  if (!document.hidden) timer = setTimeout(look, interval());
}

addEventListener("hashchange", () => {
  state.details = undefined;
  show();
  scrollTo(0, 0);
  document.querySelector("main")?.focus({ preventScroll: true });
  look();
});
document.addEventListener("visibilitychange", () => {
  state.historyLoaded = -Infinity;
  if (!document.hidden) look();
});
watchChoices(show);
look();
