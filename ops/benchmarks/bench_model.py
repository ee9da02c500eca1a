"""ops/bench model: the rate on many cores, modelled from a lock trace of two loops."""

import argparse
import concurrent.futures
import os
import time

import resp
from benchmarks import bench_flood, bench_log, bench_peers, bench_scaling, lock_model, lock_trace, servers
from benchmarks.bench_loads import BOTH_CORES
from benchmarks.bench_peers import SKEIN, Row
from benchmarks.bench_scaling import ONE, TWO, Load

CORES = (1, 2, 8, 16, 64)
UNTRIMMED_CORES = 16
STORAGE_SHARDS = 4  # the default of a cluster node on a large machine
TRACE_SECONDS = 0.4
NOTABLE_WAITING = 0.05


def _record(server: servers.Server, traffic: bench_flood.Traffic) -> list[bytes]:
    """Traces the middle third of a run."""
    with server.client() as client, concurrent.futures.ThreadPoolExecutor(1) as pool:
        run = pool.submit(bench_flood.run, [server], traffic, 3 * TRACE_SECONDS)
        time.sleep(TRACE_SECONDS)
        client.call("DEBUG", "LOCK-TRACE", "START")
        time.sleep(TRACE_SECONDS)
        threads: list[bytes] = client.call("DEBUG", "LOCK-TRACE", "STOP")
        run.result()
    return threads


def evaluate(recorded: lock_trace.Trace, efficiency: float) -> Row:
    """`efficiency` is the measured rate per CPU second of two loops, relative to that of a node with one loop.

    Tracing slows the loops, so the speed of a loop that never waits comes from `efficiency`, not from the trace.
    """
    trace = lock_trace.without_outliers(recorded)
    work = lock_trace.work_of(trace.segments)
    waiting = trace.waiting / (trace.waiting + work)
    results = {cores: lock_model.replay(trace, cores) for cores in CORES}
    scale = min(efficiency / (1 - waiting), 1 / results[1].speed)
    family, share = max(results[CORES[-1]].waiting.items(), key=lambda item: item[1])
    return {"modelled": {cores: {"to_one_loop": scale * result.speed, "waiting": result.waiting}
                         for cores, result in results.items()},
            "limit": family if share >= NOTABLE_WAITING else "none",
            "efficiency": {"modelled": scale * results[2].speed / 2, "measured": efficiency},
            "waiting": {"modelled": sum(results[2].waiting.values()), "measured": waiting},
            "trimmed_share": 1 - work / lock_trace.work_of(recorded.segments),
            "untrimmed_to_one_loop": scale * lock_model.replay(recorded, UNTRIMMED_CORES).speed,
            "trace": {"seconds": trace.duration / 1e9, "commands": trace.commands, "work_seconds": work / 1e9,
                      "segments": len(trace.segments), "background_segments": len(trace.background)}}


def _measure(load: Load, options: argparse.Namespace) -> Row:
    keys = load.setup.keys or options.keys
    traffic = load.traffic(keys)
    directives = {**load.setup.directives, "enable-debug-command": "local"}
    shards = {} if directives.get("cluster-enabled") == "no" else {"storage-shards": STORAGE_SHARDS}
    with bench_log.folder() as folder:
        one = servers.Server(ONE, os.path.join(folder, "one"), BOTH_CORES, {**directives, "client-loops": 1})
        two = servers.Server(TWO, os.path.join(folder, "two"), BOTH_CORES,
                             {**directives, **shards, **bench_scaling.lock_directives(options), "client-loops": 2})
        with bench_scaling.prepared([one, two], load.setup, keys) as settle:
            try:
                threads = _record(two, traffic)
            except resp.Error as error:
                raise RuntimeError("this build cannot record a lock trace: %s" % error) from error
            settle()
            runs = bench_scaling.rounds({ONE: [one], TWO: [two]}, traffic, settle, options)
    compared = bench_peers.compare_figure({SKEIN: runs[TWO], ONE: runs[ONE]}, "ops_per_loop_second", True)
    return {"load": load.name, "medians": bench_scaling.medians(runs),
            **evaluate(lock_trace.parse(threads), compared["ratio"])}


def _cells(row: Row) -> dict[str, str]:
    return {**{"N = %d" % cores: "%.1f" % point["to_one_loop"] for cores, point in row["modelled"].items()},
            "limited by": row["limit"],
            "efficiency, 2": "%(modelled).2f / %(measured).2f" % row["efficiency"],
            " waiting, 2": "%(modelled).2f / %(measured).2f" % row["waiting"],
            "trimmed": "%.0f %%" % (100 * row["trimmed_share"]),
            "untrimmed, %d" % UNTRIMMED_CORES: "%.1f" % row["untrimmed_to_one_loop"]}


def model(options: argparse.Namespace) -> Row:
    rows: list[Row] = []
    for load in bench_scaling.chosen(options.only) if options.what == "model" and options.only else bench_scaling.LOADS:
        rows.append(_measure(load, options))
        if not options.json:
            bench_scaling.show_row("modelled ÷ one loop", load.name, _cells(rows[-1]), first=len(rows) == 1)
    if not options.json:
        bench_peers.show_notes(
            "The rates on N cores are modelled from locks alone. To measure a large machine, run ops/bench cores.",
            "limited by: the kind of lock for which %d loops wait longest, if that is at least %.0f %% of their time"
            % (CORES[-1], 100 * NOTABLE_WAITING),
            "efficiency: the rate per CPU second of two loops ÷ that of one loop, modelled / measured",
            "waiting: the share of two loops' time that they wait for locks, modelled / measured",
            "trimmed: the recorded work that was removed as preemption; untrimmed: the modelled rate if it is kept")
    return {"model": rows}
