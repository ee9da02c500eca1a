"""ops/bench idle: the traffic, CPU time and memory of a large cluster without clients, with default timeouts."""

import argparse
import contextlib
import os
import pathlib
import statistics
import time

import launcher
import peers
import terminal
from benchmarks import bench_failover, bench_log, bench_peers, private_network, servers
from benchmarks.bench_peers import Row

NODES = 120
SETTLE_SECONDS, MEASURED_SECONDS = 15, 30  # one and two node timeouts
DEFAULT_SAVE = "3600 1 300 100 60 10000"  # the launcher would otherwise turn snapshots off


def cpu_seconds(nodes: list[launcher.Server]) -> float:
    """By the CPU clock of each process, which is finer than the ticks in /proc."""
    return sum(time.clock_gettime(~node.process.pid << 3 | 2) for node in nodes)


def private_mib(node: launcher.Server) -> float:
    """Returns the anonymous resident memory, which excludes the code that all nodes of a host share."""
    words = pathlib.Path("/proc/%d/status" % node.process.pid).read_text(encoding="utf-8").split()
    return int(words[words.index("RssAnon:") + 1]) / 1024


def measure(binary: str, write_commit: str | None, count: int, defaults: bool) -> Row:
    """Runs in a private network. Half of the nodes are replicas."""
    directives: Row = {"cluster-enabled": "yes", "appendonly": bench_failover.appendonly(write_commit),
                       "repl-diskless-sync-delay": 0}
    if defaults:
        del directives["appendonly"]
        directives["save"] = DEFAULT_SAVE
    if write_commit:
        directives["write-commit"] = write_commit
        directives.update(bench_peers.ONE_LOOP)
    with bench_log.folder() as place, contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(launcher.Server(binary, os.path.join(place, str(index)), None, **directives))
                 for index in range(count)]
        bench_failover.join(nodes, bench_failover.Setup("", count // 2, 2, write_commit))
        time.sleep(SETTLE_SECONDS)
        cpu, sent = cpu_seconds(nodes), private_network.sent_bytes("lo")
        time.sleep(MEASURED_SECONDS)
        cpu, sent = cpu_seconds(nodes) - cpu, private_network.sent_bytes("lo") - sent
        private = statistics.mean(private_mib(node) for node in nodes)
    return {"cpu_percent": cpu * 100 / MEASURED_SECONDS / count, "private_mib": private,
            "kib_per_second": sent / 1024 / MEASURED_SECONDS / count}


def idle(options: argparse.Namespace) -> Row:
    count = options.cluster_size or NODES // (4 if options.quick else 1)
    mode = None if options.defaults else options.write_commit
    contestants = {"Skein": (servers.built_node(), mode)}
    contestants |= {"other": (options.against, mode)} if options.against else {"Valkey": (peers.valkey(), None)}
    runs: dict[str, list[Row]] = {name: [] for name in contestants}
    for _ in range(options.pairs):
        for name, (binary, write_commit) in contestants.items():
            with private_network.started(measure, binary, write_commit, count, options.defaults) as result:
                runs[name].append(result())
    rows: list[Row] = [{figure: statistics.median(run[figure] for run in some) for figure in some[0]}
                       for some in runs.values()]
    for name, row in zip(runs, rows):
        row["name"] = name
    if not options.json:
        line = "  %-10s %12s %16s %16s"
        terminal.say()
        terminal.say(terminal.paint(line % ("per node", "KiB/s sent", "% of a core", "MiB private"), "bold"))
        for row in rows:
            terminal.say(line % (row["name"], "%.1f" % row["kib_per_second"], "%.2f" % row["cpu_percent"],
                                 "%.1f" % row["private_mib"]))
        bench_peers.show_notes("medians of %d rounds; %d nodes, half of them replicas; %s"
                               % (options.pairs, count, "write-commit " + mode if mode else "default settings"))
    return {"idle": rows}
