"""ops/bench bus: what everyday situations cost on the bus of a large cluster, in the simulator or on real nodes.

The situations are those of tests/sim/bus_costs.h.
"""

import argparse
import contextlib
import json
import os
import subprocess
import time
from collections.abc import Callable, Iterator

import launcher
import process
import resp
import terminal
from benchmarks import bench_failover, bench_log, bench_migration, bench_peers, servers
from benchmarks.bench_peers import Row

SIMULATED_SIZES, REAL_SIZES = [100, 1000, 2000], [30]
SETTLE_SECONDS, START_SECONDS, PATIENCE = 15, 2, 300
READ_TIMEOUT = 0.25
LINE = "  %-10s %-10s %8s %10s %9s %9s %7s %12s %12s"


class RealCluster:
    """Shard i consists of the nodes i and shards + i, which are in different ones of three zones."""

    def __init__(self, stack: contextlib.ExitStack, count: int) -> None:
        place = stack.enter_context(bench_log.folder())
        self.shards = count // 2
        directives: Row = {"cluster-enabled": "yes", "appendonly": "yes", "write-commit": "quorum",
                           "cluster-shared-state": "yes", "cluster-secret": os.urandom(16).hex(),
                           "repl-diskless-sync-delay": 0, **bench_peers.ONE_LOOP}
        self.nodes = [stack.enter_context(launcher.Server(
            servers.built_node(), os.path.join(place, str(index)), None,
            availability_zone="z%d" % ((index % self.shards + index // self.shards) % 3), **directives))
            for index in range(count)]
        self.running = list(self.nodes)
        bench_failover.join(self.nodes, bench_failover.Setup("", self.shards, 2, "quorum"))
        for node in self.nodes:
            node.await_condition(lambda: b"state:active" in node.call("CLUSTER", "SHARED-STATE", "STATUS"),
                                 "has no shared state", PATIENCE)
        self.keys = self._find_keys()
        self.before: dict[launcher.Server, list[int]] = {}
        time.sleep(SETTLE_SECONDS)

    def _find_keys(self) -> dict[int, int]:
        """A key for each shard. Slot 0 is left out, because it migrates."""
        keys: dict[int, int] = {}
        with self.nodes[0].client() as client:
            key = 0
            while len(keys) < self.shards:
                key += 1
                if slot := client.call("CLUSTER", "KEYSLOT", key):
                    keys[((slot + 1) * self.shards - 1) // launcher.SLOTS] = key
        return keys

    def _server_of(self, shard: int) -> launcher.Server | None:
        for node in self.nodes[shard::self.shards]:
            if node in self.running:
                with contextlib.suppress(OSError, resp.Error), node.client(READ_TIMEOUT) as client:
                    client.call("GET", self.keys[shard])
                    return node
        return None

    def _await_service(self) -> None:
        waiting = list(range(self.shards))

        def served() -> bool:
            waiting[:] = [shard for shard in waiting if self._server_of(shard) is None]
            return not waiting

        if not process.wait_until(served, PATIENCE, 0.01):
            raise RuntimeError("%d shards do not serve" % len(waiting))

    def _silence(self, victims: list[launcher.Server]) -> None:
        for node in victims:
            node.freeze()
            self.running.remove(node)
        self._await_service()

    def _first_zone(self) -> list[launcher.Server]:
        return [node for node in self.running if node.directives["availability_zone"] == "z0"]

    def change(self) -> None:
        self.nodes[0].call("ACL", "SETUSER", "bench", "on", ">secret", "~*", "+@read")

    def publish(self) -> None:
        with self.nodes[1].client() as subscriber:
            subscriber.call("SUBSCRIBE", "news")
            self.nodes[0].call("PUBLISH", "news", "text")
            subscriber.reply()

    def migration(self) -> None:
        source, target = (next(filter(is_primary, self.nodes[shard::self.shards])) for shard in (0, 1))
        bench_migration.move_atomically(source, target, 1)

    def restart(self) -> None:
        for node in self.nodes:
            node.process.kill()
        for node in self.nodes:
            node.wait()
        self.before = {node: [0, 0, 0] for node in self.nodes}
        began = time.monotonic()
        for index, node in enumerate(self.nodes):
            time.sleep(max(0, began + START_SECONDS * index / len(self.nodes) - time.monotonic()))
            node.launch()
        self._await_service()

    def failover(self) -> None:
        self._silence([next(filter(is_primary, self._first_zone()))])

    def zone(self) -> None:
        self._silence(self._first_zone())

    def measure(self, situation: str) -> Row:
        act, aftermath = SITUATIONS[situation]
        self.before = {node: counters(node) for node in self.running}
        began = time.monotonic()
        act(self)
        took = time.monotonic() - began
        time.sleep(aftermath)
        messages, sent, written = zip(*([now - before for now, before in zip(counters(node), self.before[node])]
                                        for node in self.running))
        count = len(self.nodes)
        return {"situation": situation, "ms": took * 1000, "counted_ms": (took + aftermath) * 1000,
                "messages": sum(messages) / count, "bytes": sum(sent) / count, "disk_bytes": sum(written) / count,
                "most_disk_bytes": max(written)}


# Each has the seconds for which counting continues afterwards.
SITUATIONS: dict[str, tuple[Callable[[RealCluster], None], int]] = {
    "idle": (lambda cluster: None, 10), "change": (RealCluster.change, 3), "publish": (RealCluster.publish, 3),
    "migration": (RealCluster.migration, 3), "restart": (RealCluster.restart, 20),
    "failover": (RealCluster.failover, 40), "zone": (RealCluster.zone, 40)}


def names() -> set[str]:
    return {name.upper() for name in SITUATIONS}


def is_primary(node: launcher.Server) -> bool:
    return node.info("replication")["role"] == "master"


def counters(node: launcher.Server) -> list[int]:
    """The messages and bytes that the process has sent on the bus, and the bytes that it has written to disk."""
    info = node.cluster_info()
    with open("/proc/%d/io" % node.process.pid, encoding="ascii") as file:
        written = next(int(line.split()[1]) for line in file if line.startswith("write_bytes"))
    return [int(info["cluster_stats_messages_sent"]), int(info["cluster_bus_bytes_sent"]), written]


def real(count: int, situations: list[str]) -> Iterator[Row]:
    with contextlib.ExitStack() as stack:
        yield from map(RealCluster(stack, count).measure, situations)


def simulated(count: int, situations: list[str], handshake_ms: float) -> Iterator[Row]:
    command = [os.environ.get("SKEIN_SIM") or servers.built("//tests/sim:sim"), "--bus", "--nodes", str(count),
               "--only", ",".join(situations), "--handshake_us", str(round(handshake_ms * 1000))]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as child:
        try:
            yield from map(json.loads, child.stdout or ())
            if child.wait() != 0:
                raise RuntimeError("the simulation of %d nodes ended with exit code %d" % (count, child.returncode))
        finally:
            child.kill()


def show(row: Row) -> None:
    terminal.say(LINE % (row["situation"], row["source"], "%.2f" % (row["ms"] / 1000),
                         "%.0f" % (row["counted_ms"] / 1000), "%.0f" % row["messages"], "%.1f" % (row["bytes"] / 1024),
                         "%.1f" % row["disk_writes"] if "disk_writes" in row else "-",
                         "%.0f" % (row["disk_bytes"] / 1024), "%.0f" % (row["most_disk_bytes"] / 1024)))


def bus(options: argparse.Namespace) -> Row:
    situations = [name for name in SITUATIONS if options.only is None or name.upper() in options.only]
    handshake_ms = 0 if options.real else options.handshake_ms
    brief = options.quick or options.what == "all"
    rows = []
    for count in options.nodes or (REAL_SIZES if options.real else SIMULATED_SIZES[:1] if brief else SIMULATED_SIZES):
        if not options.json:
            terminal.say()
            terminal.say(terminal.paint(LINE % ("%d nodes" % count, "", "time, s", "counted, s", "messages", "KiB sent",
                                                "writes", "KiB written", "most written"), "bold"))
        sources = {"simulated": simulated(count, situations, handshake_ms)}
        if options.real:
            sources["real"] = real(count, situations)
        for source, results in sources.items():
            for row in results:
                rows.append({"nodes": count, "source": source, **row})
                if not options.json:
                    show(rows[-1])
    if not options.json:
        bench_peers.show_notes(
            "Counts are means per node over the counted time, with heartbeats. The last column is the busiest node.",
            "Real nodes run without TLS, and their disk figures include logs, the AOF and file system overhead."
            if options.real else "A handshake takes %g ms of CPU time at each end." % handshake_ms)
    return {"bus": rows}
