"""ops/bench cores: throughput by number of loops, beside the peers with as many io-threads."""

import argparse
import math
import os
from typing import Sequence

import terminal
from benchmarks import bench_log, bench_peers, bench_scaling, servers
from benchmarks.bench_peers import SKEIN, Row
from benchmarks.bench_scaling import RATE, Load

LOOPS_PER_GENERATOR = 4
MAX_LOOPS = 128  # the peers' limit for io-threads


def sweep(cores: int) -> list[int]:
    """The powers of two below the number of cores, and that number."""
    most = min(cores, MAX_LOOPS)
    return sorted({most, *(1 << power for power in range(most.bit_length()))})


def _measure(load: Load, loops: int, options: argparse.Namespace) -> Row:
    available, keys = os.sched_getaffinity(0), load.setup.keys or options.keys
    generators = math.ceil(loops / LOOPS_PER_GENERATOR)
    with bench_log.folder() as folder:
        some = [servers.Server(SKEIN, os.path.join(folder, SKEIN), available,
                               {**load.setup.directives, **bench_scaling.lock_directives(options),
                                "client-loops": loops})]
        if not options.no_peers:
            some += bench_peers.threaded_peers(folder, available, loops, load.setup.directives)
        with bench_scaling.prepared(some, load.setup, keys) as settle:
            runs = bench_scaling.rounds({server.name: [server] for server in some}, load.traffic(keys), settle,
                                        options, generators)
    return {"loops": loops, "generators": generators, "medians": bench_scaling.medians(runs)}


def _show_last(load: Load, points: Sequence[Row]) -> None:
    form, medians = "  %-36s%s%12s%13s%11s%17s", points[-1]["medians"]
    if len(points) == 1:
        terminal.say()
        terminal.say(terminal.paint(form % (load.name + ": million requests/s", "".join("%9s" % x for x in medians),
                                            "÷ one loop", "under locks", "exclusive", "generator cores"), "bold"))
    terminal.say(form % ("loops or io-threads: %d" % points[-1]["loops"],
                         "".join("%9.2f" % (figures[RATE] / 1e6) for figures in medians.values()),
                         "%.2f" % (medians[SKEIN][RATE] / points[0]["medians"][SKEIN][RATE]),
                         bench_scaling.lock_share_text(medians[SKEIN]),
                         bench_scaling.exclusive_share_text(medians[SKEIN]),
                         "%.2f" % medians[SKEIN]["generator_cores"]))


def cores(options: argparse.Namespace) -> Row:
    alone, available = options.what == "cores", len(os.sched_getaffinity(0))
    if alone and options.chart:
        from benchmarks import bench_chart  # matplotlib is needed only here, but before the run
    rows: list[Row] = []
    for load in bench_scaling.chosen(options.only if alone and options.only else ("GET", "SET")):
        points = []
        for loops in sorted({1, *(options.loops or sweep(available))}):
            points.append(_measure(load, loops, options))
            if not options.json:
                _show_last(load, points)
        rows.append({"load": load.name, "points": points})
    if alone and options.chart:
        bench_chart.save_cores(rows, available, options.chart)
    if not options.json:
        bench_peers.show_notes(
            "medians of %d rounds; the servers share %d cores with the load generators" % (options.pairs, available),
            "exclusive: the share of commands under an exclusive lock, if the build reports it")
    return {"cores": rows}
