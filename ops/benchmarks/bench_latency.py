"""ops/bench latency: percentiles without pipelining at fixed request rates (ops/benchmarks/load/open_loop.cc)."""

import argparse
import json
import os
import random
import subprocess
from typing import Sequence

import terminal
from benchmarks import bench_log, bench_peers, bench_scaling, servers
from benchmarks.bench_peers import Row

COMMANDS = ("GET", "SET")
LAYOUTS = ("one_loop", "defaults")
SHARES = (0.1, 0.3, 0.5, 0.8)  # of the rate at which the faster peer saturates
PERCENTILES = {"p50_us": "p50", "p99_us": "p99", "p999_us": "p99.9"}


def names() -> set[str]:
    return set(COMMANDS)


def _contestants(layout: str, folder: str, options: argparse.Namespace) -> list[servers.Server]:
    cores = sorted(os.sched_getaffinity(0))
    if layout == "one_loop":
        return bench_peers.contestants(folder, cores[0], options)
    cores = cores[:max(len(cores) - 1, 2)]  # The generator gets a core if that leaves two.
    some = bench_peers.contestants(folder, cores, options, skein={})
    if options.against is None:
        some += bench_peers.threaded_peers(folder, cores, min(len(cores), 8), {}, "+io")
    return some


def generator() -> str:
    return os.environ.get("SKEIN_OPEN_LOOP") or servers.built("//ops/benchmarks/load:open_loop")


def one_run(server: servers.Server, command: str, rate: int, seconds: float, clients: int, keys: int) -> Row:
    spare = os.sched_getaffinity(0) - server.cores
    words = ["taskset", "-c", ",".join(map(str, spare or server.cores)), generator(), server.port, command, rate,
             max(int(rate * seconds), 1), clients, keys, "spin" if spare else "sleep"]
    done = subprocess.run(list(map(str, words)), stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          timeout=600, check=False)
    if done.returncode != 0:
        raise RuntimeError("the load on %s failed: %s" % (server.name, done.stderr.strip()))
    return dict(json.loads(done.stdout))


def _rates(some: Sequence[servers.Server], command: str, options: argparse.Namespace) -> list[int]:
    """Skein does not count, so that the rates do not depend on it."""
    if options.rates:
        return list(options.rates)

    def reached(rate: float, seconds: float) -> float:
        return float(max(one_run(server, command, int(rate), seconds, options.clients, options.keys)["ops_per_second"]
                         for server in some[1:]))
    # A backlog makes batches larger, and so the first rate is higher than any that a server keeps up with.
    saturated = reached(1000000, 0.05)
    while saturated > 1000 and reached(saturated, 0.3) < 0.98 * saturated:
        saturated *= 0.85
    return [max(int(round(saturated * share, -2)), 100) for share in SHARES]


def _measure(some: Sequence[servers.Server], command: str, rate: int, options: argparse.Namespace) -> Row:
    runs: dict[str, list[Row]] = {server.name: [] for server in some}
    order = random.Random(1)
    for _ in range(options.pairs):
        for server in order.sample(some, len(some)):
            runs[server.name].append(one_run(server, command, rate, 0.4 if options.quick else 2, options.clients,
                                             options.keys))
    return {"command": command, "rate": rate, "medians": bench_scaling.medians(runs),
            **{figure: bench_peers.compare_figure(runs, figure) for figure in PERCENTILES}}


def _show(row: Row) -> None:
    bench_peers.show_head("%s: %s, %s requests/s" % (
        row["layout"].replace("_", " "), row["command"], terminal.count(row["rate"])), row["p99_us"])
    for figure, label in PERCENTILES.items():
        bench_peers.show(label + " µs", row[figure], 0)
    for figure, label in ("send_delay_p99_us", "send delay, p99 µs"), ("ops_per_second", "requests/s reached"):
        terminal.say("  %-44s%s" % (label, "".join("{:12,.0f}".format(x[figure]) for x in row["medians"].values())))


def latency(options: argparse.Namespace) -> Row:
    rows: list[Row] = []
    commands = options.only if options.what == "latency" and options.only else COMMANDS
    for layout in LAYOUTS:
        with bench_log.folder() as folder:
            some = _contestants(layout, folder, options)
            with bench_scaling.prepared(some, bench_scaling.CLUSTER, options.keys):
                for command, rate in ((one, rate) for one in commands for rate in _rates(some, one, options)):
                    rows.append({"layout": layout, **_measure(some, command, rate, options)})
                    if not options.json:
                        _show(rows[-1])
    if not options.json:
        bench_peers.show_notes(
            "medians of %d rounds; %d connections; latency counts from the scheduled send time" % (
                options.pairs, options.clients),
            "The send delay is the generator's own part. Where it is close to p99, the machine limits the result.")
    return {"latency": rows}
