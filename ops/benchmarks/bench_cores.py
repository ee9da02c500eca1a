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
ESTIMATED_CORES = (8, 16)


def sweep(cores: int) -> list[int]:
    """The powers of two below the number of cores, and that number."""
    most = min(cores, MAX_LOOPS)
    return sorted({most, *(1 << power for power in range(most.bit_length()))})


def estimates(points: Sequence[Row]) -> list[Row]:
    """Amdahl's law, from the first two points; the first is for one loop.

    The serial share is a request's time under locks, relative to its whole time on one loop. With several loops, the
    plain lock share would understate it, because their time includes waiting for locks.
    """
    found = []
    for point in points[:2]:
        ours = point["medians"][SKEIN]
        if "lock_share" in ours:
            serial = min(ours["lock_share"] * point["loops"] * points[0]["medians"][SKEIN][RATE] / ours[RATE], 1)
            found.append({"from_loops": point["loops"], "serial_share": serial,
                          "speedup": {count: 1 / (serial + (1 - serial) / count) for count in ESTIMATED_CORES}})
    return found


def _measure(load: Load, loops: int, options: argparse.Namespace) -> Row:
    available, keys = os.sched_getaffinity(0), load.setup.keys or options.keys
    generators = math.ceil(loops / LOOPS_PER_GENERATOR)
    with bench_log.folder() as folder:
        some = [servers.Server(SKEIN, os.path.join(folder, SKEIN), available,
                               {**load.setup.directives, "client-loops": loops})]
        if not options.no_peers:
            some += bench_peers.threaded_peers(folder, available, loops, load.setup.directives)
        with bench_scaling.prepared(some, load.setup, keys) as settle:
            runs = bench_scaling.rounds({server.name: [server] for server in some}, load.traffic(keys), settle,
                                        options, generators)
    return {"loops": loops, "generators": generators, "medians": bench_scaling.medians(runs)}


def _show_last(load: Load, points: Sequence[Row]) -> None:
    form, medians = "  %-36s%s%12s%13s%17s", points[-1]["medians"]
    if len(points) == 1:
        terminal.say()
        terminal.say(terminal.paint(form % (load.name + ": million requests/s", "".join("%9s" % x for x in medians),
                                            "÷ one loop", "under locks", "generator cores"), "bold"))
    terminal.say(form % ("loops or io-threads: %d" % points[-1]["loops"],
                         "".join("%9.2f" % (figures[RATE] / 1e6) for figures in medians.values()),
                         "%.2f" % (medians[SKEIN][RATE] / points[0]["medians"][SKEIN][RATE]),
                         bench_scaling.lock_share_text(medians[SKEIN]), "%.2f" % medians[SKEIN]["generator_cores"]))


def _show_estimates(found: Sequence[Row]) -> None:
    if not found:
        terminal.say("  no estimate: this build does not report shard_lock_time_usec")
    for one in found:
        terminal.say("  estimate from client-loops %d (serial share %.0f %%), relative to one loop: %s" % (
            one["from_loops"], 100 * one["serial_share"],
            ", ".join("%.1f on %d cores" % (speedup, count) for count, speedup in one["speedup"].items())))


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
        rows.append({"load": load.name, "points": points, "estimates": estimates(points)})
        if not options.json:
            _show_estimates(rows[-1]["estimates"])
    if alone and options.chart:
        bench_chart.save_cores(rows, available, options.chart)
    if not options.json:
        bench_peers.show_notes(
            "medians of %d rounds; the servers share %d cores with the load generators" % (options.pairs, available),
            "Estimates are not measurements. A pipelined batch on random keys holds nearly all shard locks, so they",
            "apply Amdahl's law to the serial share: a request's time under locks ÷ its whole time on one loop.")
    return {"cores": rows}
