"""ops/bench quorum: a primary and two replicas with write-commit quorum, beside the peers' nearest equivalent.

That is `appendfsync always`, with WAIT 2 after each pipeline that writes: such a replica syncs before it acknowledges.
With quorum-memory, there is one replica and no AOF, and the peers run both with WAIT 1 and without it.
All other settings are the defaults, and no process is pinned.
"""

import argparse
import contextlib
import dataclasses
import itertools
import json
import os
import random
import statistics
import subprocess
from collections.abc import Iterator

import terminal
from benchmarks import bench_failover, bench_log, bench_peers, private_network, servers
from benchmarks.bench_peers import SKEIN, Row

KEYS, VALUE = 50000, 64
ONE_WAY_SECONDS = 0.00075  # of the slow link; ops/benchmarks/load/slow_sync.cc has the disk's delay
PLACES = {"NEAR": "on loopback", "FAR": "1.5 ms more for a round trip to the replicas, and 1 ms more for a sync"}
FIGURES = {"ops_per_second": "requests/s", "cpu_us_per_op": "CPU", "p50_us": "p50", "p99_us": "p99"}


@dataclasses.dataclass(frozen=True)
class Load:
    command: str
    write_percent: int
    reads: str = "linearizable"
    peers_wait: bool = True

    def title(self) -> str:
        return self.command + (", local reads" if self.reads == "local" else "") + (
            "" if self.peers_wait else ", async peers")


LOADS = (Load("SET", 100), Load("90 % GET", 10), Load("GET", 0), Load("90 % GET", 10, "local"), Load("GET", 0, "local"))


@dataclasses.dataclass(frozen=True)
class Comparison:
    replicas: int
    persistence: str  # the appendfsync of all servers, or "no AOF"
    loads: tuple[Load, ...]

    def against(self, load: Load) -> str:
        return "%s, %s" % (self.persistence, "WAIT %d" % self.replicas if load.peers_wait else "asynchronous")


ON_DISK = Comparison(2, "always", LOADS)
IN_MEMORY = Comparison(1, "no AOF", (Load("SET", 100), Load("SET", 100, peers_wait=False), Load("GET", 0),
                                     Load("GET", 0, "local")))


@dataclasses.dataclass(frozen=True)
class Plan:
    """What the measurement in a private network needs."""

    binaries: dict[str, str]
    generator: str
    slow_sync: str  # the library; empty: no delays
    write_commit: str
    shapes: list[list[int]]  # connections and pipeline depth
    rounds: int
    milliseconds: int

    @property
    def comparison(self) -> Comparison:
        return IN_MEMORY if self.write_commit == bench_failover.IN_MEMORY else ON_DISK


def names() -> set[str]:
    return set(PLACES)


def generator() -> str:
    return servers.built("//ops/benchmarks/load:closed_loop")


def slow_sync() -> str:
    return servers.built("//ops/benchmarks/load:slow_sync.so")


@contextlib.contextmanager
def _copies(place: str, name: str, plan: Plan) -> Iterator[list[servers.Server]]:
    """The primary comes first."""
    host = private_network.FAR if plan.slow_sync else "127.0.0.1"
    directives: Row = {"appendonly": bench_failover.appendonly(plan.write_commit), "appendfsync": "always",
                       "auto-aof-rewrite-percentage": 0, "save": "",
                       "bind": [private_network.NEAR, "127.0.0.1"] if plan.slow_sync else host}
    if name == SKEIN:
        directives |= {"write-commit": plan.write_commit, "cluster-announce-ip": host}
    else:
        directives |= {"cluster-enabled": "no", "repl-diskless-sync-delay": 0}
    nodes = [servers.Server(name, os.path.join(place, name, str(index)), os.sched_getaffinity(0), directives,
                            redis=name != SKEIN, empty=True, binary=plan.binaries[name])
             for index in range(1 + plan.comparison.replicas)]
    for node in nodes:
        node.environment = {"LD_PRELOAD": plan.slow_sync}
    with bench_peers.running(nodes):
        replicate(nodes, host)
        yield nodes


def replicate(nodes: list[servers.Server], host: str) -> None:
    """Makes the others replicas of the first, which they reach at `host`, and writes the keys."""
    primary = nodes[0]
    if not primary.redis:
        mode = bench_failover.write_commit_of(primary)
        bench_failover.join(list(nodes), bench_failover.Setup("", 1, len(nodes), mode))
    for node in nodes[1:] if primary.redis else ():
        node.call("REPLICAOF", host, primary.port)
        node.await_condition(lambda: node.info()["master_link_status"] == "up", "does not synchronize")
    primary.fill(0, KEYS, VALUE)


def _await_replicas(nodes: list[servers.Server]) -> None:
    """A replica that is still applying writes would take CPU time from the next run."""
    end = int(nodes[0].info()["master_repl_offset"])
    for node in nodes[1:]:
        node.await_condition(lambda: int(node.info()["slave_repl_offset"]) >= end, "does not catch up")


def run(nodes: list[servers.Server], program: str, shape: list[int], write_percent: int, waits: bool,
        milliseconds: int) -> Row:
    """Returns the FIGURES. CPU time is that of all copies. With `waits`, the clients send WAIT for all replicas."""
    primary = nodes[0]
    words = [program, primary.port, *shape, write_percent, len(nodes) - 1 if waits else 0, KEYS, milliseconds]
    before = sum(node.cpu() for node in nodes)
    done = subprocess.run(list(map(str, words)), stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=600,
                          check=False)
    if not waits and (primary.redis or bench_failover.write_commit_of(primary) not in bench_failover.GOVERNED_MODES):
        _await_replicas(nodes)
    spent = sum(node.cpu() for node in nodes) - before
    if done.returncode != 0:
        raise RuntimeError("the load on %s failed: %s" % (primary.name, done.stderr.strip()))
    if not primary.redis and primary.cluster_info().get("cluster_quorum_in_sync", str(len(nodes))) != str(len(nodes)):
        raise RuntimeError("a replica is no longer in sync, so writes did not wait for it")
    result = json.loads(done.stdout)
    return {**result, "cpu_us_per_op": spent * 1e6 / result["requests"]}


def _run(nodes: list[servers.Server], load: Load, shape: list[int], plan: Plan) -> Row:
    if not nodes[0].redis:
        nodes[0].call("CONFIG", "SET", "quorum-reads", load.reads)
    return run(nodes, plan.generator, shape, load.write_percent, nodes[0].redis and load.peers_wait, plan.milliseconds)


def measure(fields: Row) -> list[Row]:
    """Runs in a private network."""
    plan, rows, order = Plan(**fields), [], random.Random(1)
    with bench_log.folder() as place, contextlib.ExitStack() as stack:
        if plan.slow_sync:
            stack.enter_context(private_network.link(ONE_WAY_SECONDS, 0))
        sets = [stack.enter_context(_copies(place, name, plan)) for name in plan.binaries]
        for load, shape in itertools.product(plan.comparison.loads, plan.shapes):
            runs: dict[str, list[Row]] = {name: [] for name in plan.binaries}
            for _ in range(plan.rounds):
                for nodes in order.sample(sets, len(sets)):
                    runs[nodes[0].name].append(_run(nodes, load, shape, plan))
            compared = {name: bench_peers.compare_figure(runs, name, name == "ops_per_second") for name in FIGURES}
            rows.append({"load": load.title(), "command": load.command, "clients": shape[0], "pipeline": shape[1],
                         "against": plan.comparison.against(load), **compared["ops_per_second"], "figures": compared})
    return rows


def _show(place: str, rows: list[Row]) -> None:
    line = "  %-22s %8s %9s %12s %12s   %s"
    terminal.say()
    terminal.say(terminal.paint("  " + PLACES[place], "bold"))
    terminal.say(line % ("", "clients", "pipeline", "requests/s", "better peer",
                         "".join("%-22s" % (label + " ratio") for label in FIGURES.values())))
    for title, group in itertools.groupby(rows, lambda row: row["load"]):
        some = list(group)
        for row in some:
            terminal.say(line % (title, row["clients"], row["pipeline"], terminal.count(row["medians"][SKEIN]),
                                 terminal.count(row["medians"][row["better_peer"]]),
                                 "".join("%(ratio)4.2f (%(low).2f to %(high).2f)   " % row["figures"][name]
                                         for name in FIGURES)))
        means = (statistics.geometric_mean(row["figures"][name]["ratio"] for row in some) for name in FIGURES)
        terminal.say(terminal.paint(line % ("  geometric mean", "", "", "", "",
                                            "".join("%-22.2f" % mean for mean in means)), "bold"))


def quorum(options: argparse.Namespace) -> Row:
    shapes = [[clients, depth] for clients in sorted({1, options.clients}) for depth in options.command_pipelines]
    rows: list[Row] = []
    for place in options.only if options.what == "quorum" and options.only else PLACES:
        plan = Plan({SKEIN: servers.built_node(), **bench_peers.binaries()}, generator(),
                    slow_sync() if place == "FAR" else "", options.write_commit, shapes, options.pairs,
                    250 if options.quick else 2000)
        with private_network.started(measure, dataclasses.asdict(plan)) as result:
            found = [{"place": place.lower(), **row} for row in result()]
        rows += found
        if not options.json:
            _show(place, found)
    if not options.json:
        bench_peers.show_notes(
            "write-commit %s, %d copies; medians of %d rounds, %s values of %d bytes"
            % (options.write_commit, 1 + plan.comparison.replicas, options.pairs, terminal.count(KEYS), VALUE),
            "The peers have appendfsync always, and WAIT 2 ends each pipeline that writes."
            if plan.comparison is ON_DISK else
            "No server has an AOF. WAIT 1 ends each pipeline that writes to a peer, except in the rows marked async.",
            "The peers never confirm a read.")
    return {"quorum": rows}
