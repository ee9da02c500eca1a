"""ops/bench steady: whether hard conditions cause a failover in a healthy shard, with default timeouts."""

import argparse
import contextlib
import dataclasses
import itertools
import os
import subprocess
import sys
import time
from collections.abc import Callable

import launcher
import resp
import terminal
from benchmarks import bench_failover, bench_log, bench_peers, private_network, servers
from benchmarks.bench_peers import Row

SECONDS, QUICK_SECONDS = 1200, 30
SETUPS = {mode: bench_failover.Setup(mode + ", three copies", 1, 3, mode) for mode in bench_failover.GOVERNED_MODES}
BUSY_PER_CORE = 4
DISTURBANCE_INTERVAL = 7  # in seconds; the nodes take turns
SNAPSHOT_KEYS = 500000


def _run_long_command(node: launcher.Server, turn: int) -> None:
    node.call("DEBUG", "SLEEP", 3)


def _save(node: launcher.Server, turn: int) -> None:
    with contextlib.suppress(resp.Error):  # The last one is still running.
        node.call(*(("BGSAVE", "SCHEDULE") if turn % 2 or node.directives["appendonly"] == "no" else ("BGREWRITEAOF",)))


@dataclasses.dataclass(frozen=True)
class Condition:
    title: str
    busy: bool = False
    disturb: Callable[[launcher.Server, int], None] | None = None
    keys: int = 0
    delay: float = 0  # each way, in seconds
    loss: float = 0


CONDITIONS = {"BUSY": Condition("%d busy processes for each core" % BUSY_PER_CORE, busy=True),
              "COMMANDS": Condition("three-second commands", disturb=_run_long_command),
              "SNAPSHOTS": Condition("snapshots and AOF rewrites", disturb=_save, keys=SNAPSHOT_KEYS),
              "LOSS": Condition("2 % packet loss", loss=0.02),
              "DELAY": Condition("80 ms each way between nodes", delay=0.08)}


def names() -> set[str]:
    return set(CONDITIONS)


def _start_cluster(stack: contextlib.ExitStack, binary: str, mode: str, condition: Condition) -> list[launcher.Server]:
    place = stack.enter_context(bench_log.folder())
    directives: Row = {"appendonly": bench_failover.appendonly(mode), "write-commit": mode,
                       "enable-debug-command": "local"}
    if condition.delay or condition.loss:
        stack.enter_context(private_network.link(condition.delay, condition.loss))
        directives |= {"bind": [private_network.NEAR, "127.0.0.1"], "protected-mode": "no",
                       "cluster-announce-ip": private_network.FAR}
    nodes = [stack.enter_context(launcher.Server(binary, os.path.join(place, str(index)), None, **directives))
             for index in range(SETUPS[mode].copies)]
    bench_failover.join(nodes, SETUPS[mode])
    with nodes[0].client() as client:
        for first in range(0, condition.keys, 1000):
            client.call("MSET", *(word for key in range(first, first + 1000)
                                  for word in ("{%d}%d" % (first, key), os.urandom(50).hex())))
    return nodes


def _counters(nodes: list[launcher.Server]) -> list[int]:
    """Each failover raises the epoch. It also adds a configuration, as does each change of the in-sync set."""
    infos = [node.cluster_info() for node in nodes]
    names = ("cluster_current_epoch", "cluster_quorum_configuration")
    return [max(int(info[name]) for info in infos) for name in names]


def endure(binary: str, mode: str, name: str, seconds: float) -> Row:
    """Runs in a private network."""
    condition = CONDITIONS[name]
    with contextlib.ExitStack() as stack:
        nodes = _start_cluster(stack, binary, mode, condition)
        nodes[0].await_condition(lambda: nodes[0].cluster_info()["cluster_quorum_voters"] == str(len(nodes)),
                                 "does not have all voters")
        for _ in range(BUSY_PER_CORE * len(os.sched_getaffinity(0)) if condition.busy else 0):
            stack.callback(stack.enter_context(subprocess.Popen([sys.executable, "-c", "while True: pass"])).kill)
        acknowledged = stack.enter_context(bench_failover.raw_writers([bench_failover.copy_of(node) for node in nodes]))
        before, began = _counters(nodes), time.monotonic()
        for turn, node in enumerate(itertools.cycle(nodes)):
            if condition.disturb:
                condition.disturb(node, turn)
            time.sleep(DISTURBANCE_INTERVAL)
            if time.monotonic() >= began + seconds:
                break
        failovers, configurations = (after - first for after, first in zip(_counters(nodes), before))
        row = {"name": name.lower(), "failovers": failovers, "in_sync_changes": configurations - failovers,
               "writes": len(acknowledged),
               "longest_pause": bench_failover.longest_gap([*acknowledged, time.monotonic()], began)}
    return row


def steady(options: argparse.Namespace) -> Row:
    binary, seconds = servers.built_node(), QUICK_SECONDS if options.quick else SECONDS
    mode = options.given_write_commit if options.given_write_commit in SETUPS else "in-sync"
    with contextlib.ExitStack() as stack:
        results = [stack.enter_context(private_network.started(endure, binary, mode, name, seconds))
                   for name in CONDITIONS if name in (options.only or CONDITIONS)]
        rows = [result() for result in results]
    if not options.json:
        line = "  %-34s %10s %16s %10s %18s"
        terminal.say()
        terminal.say(terminal.paint(line % ("", "failovers", "in-sync changes", "writes", "longest pause, s"), "bold"))
        for row in rows:
            terminal.say(line % (CONDITIONS[row["name"].upper()].title, row["failovers"], row["in_sync_changes"],
                                 terminal.count(row["writes"]), "%.2f" % row["longest_pause"]))
        bench_peers.show_notes("%s, for %d s" % (SETUPS[mode].title, seconds),
                               "the conditions run side by side, so the busy processes slow all of them")
    return {"steady": rows}
