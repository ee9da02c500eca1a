"""ops/bench always, everysec and recovery: what the append-only file costs, and what it gives back."""

import argparse
import csv
import io
import os
import signal
import statistics
import subprocess
import tempfile
import time
from typing import Any

import terminal
from benchmarks import bench_peers, probe, servers
from benchmarks.bench_peers import Row

SERVER_CORE, CLIENT_CORE = 0, 1
CLIENTS = 50
KEYS = 1000000


def folder() -> tempfile.TemporaryDirectory[str]:
    """The servers' files lie in one place, on the disk that is to be measured: SKEIN_BENCH_DIR, or the usual one."""
    return tempfile.TemporaryDirectory(prefix="skein-bench-", dir=os.environ.get("SKEIN_BENCH_DIR"))


def writers(server: servers.Server, pipeline: int, requests: int, size: int = 16, keys: int = KEYS) -> list[str]:
    """The command of a load of SETs."""
    return ["taskset", "-c", str(CLIENT_CORE), "redis-benchmark", "-p", str(server.port), "-t", "set", "-n",
            str(requests), "-P", str(pipeline), "-c", str(CLIENTS), "-d", str(size), "-r", str(keys), "--csv"]


def write(server: servers.Server, pipeline: int, requests: int, **more: Any) -> tuple[float, float]:
    """(operations a second, p99 in milliseconds)."""
    done = subprocess.run(writers(server, pipeline, requests, **more), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=600, check=False)
    rows = list(csv.DictReader(io.StringIO(done.stdout)))
    if done.returncode != 0 or len(rows) != 1:
        raise RuntimeError("redis-benchmark against %s failed:\n%s%s" % (server.name, done.stdout, done.stderr))
    return float(rows[0]["rps"]), float(rows[0]["p99_latency_ms"])


def requests_for(server: servers.Server, pipeline: int, seconds: float) -> int:
    """As many writes as take about so long; the first ones also warm it."""
    trial = 500 * pipeline
    rate, _ = write(server, pipeline, trial)
    rate, _ = write(server, pipeline, max(trial, int(rate / 2)))
    return max(trial, int(rate * seconds))


def flushes(path: str) -> int:
    """Flushes that the disk of `path` has done; 0 where the kernel does not count them."""
    device = os.stat(path).st_dev
    with open("/proc/diskstats", encoding="ascii") as file:
        for line in file:
            words = line.split()
            if (int(words[0]), int(words[1])) == (os.major(device), os.minor(device)):
                return int(words[18]) if len(words) > 18 else 0
    return 0


def middle(runs: list[Row]) -> Row:
    """The median of each figure. Labels and flags are left out."""
    return {name: statistics.median(run[name] for run in runs)
            for name, first in runs[0].items() if not isinstance(first, (str, bool))}


# ---- appendfsync always ---------------------------------------------------------------------------------------------

def one_always(server: servers.Server, pipeline: int, requests: int, place: str) -> Row:
    before, began = flushes(place), time.monotonic()
    with probe.Probe(server.port, KEYS, SERVER_CORE, CLIENT_CORE, rate=500) as reader:
        start = time.monotonic()
        rate, p99 = write(server, pipeline, requests)
        end = time.monotonic()
    synced = flushes(place) - before
    reads = probe.figures(reader.server.between(start, end))
    control = probe.figures(reader.control.between(start, end))
    return {"ops_per_second": rate, "write_p99_ms": p99, "read_p99_ms": reads["p99_ms"],
            "read_longest_ms": reads["longest_ms"], "control_p99_ms": control["p99_ms"],
            "disk_flushes_per_second": synced / (time.monotonic() - began)}


def always(options: argparse.Namespace) -> Row:
    rows = []
    seconds = 2 if options.quick else 6
    log = {"appendonly": "yes", "appendfsync": "always", "auto-aof-rewrite-percentage": 0}
    with folder() as place, \
            bench_peers.running(bench_peers.contestants(place, SERVER_CORE, options, log)) as contestants:
        for pipeline in (1, 16):
            runs: dict[str, list[Row]] = {server.name: [] for server in contestants}
            requests = {server: requests_for(server, pipeline, seconds) for server in contestants}
            for _ in range(options.pairs):
                for server in contestants:
                    runs[server.name].append(one_always(server, pipeline, requests[server], place))
            writes = bench_peers.compare_figure(runs, "ops_per_second", more_is_better=True)
            reads = bench_peers.compare_figure(runs, "read_p99_ms")
            rows.append({"pipeline": pipeline, **{name: middle(some) for name, some in runs.items()},
                         "ops_ratio": writes["ratio_of_medians"], "read_p99_ratio": reads["ratio_of_medians"],
                         "runs": {bench_peers.LONG_NAMES.get(name, name): some for name, some in runs.items()},
                         "writes": writes, "read_p99": reads})
            if not options.json:
                show_always(rows[-1], first=len(rows) == 1)
    if not options.json:
        bench_peers.show_notes(
            "medians of %d rounds of about %d s; %d connections write, 10 others read 500 times a second"
            % (options.pairs, seconds, CLIENTS), "control: an echo server on the server's core")
    return {"always": rows}


def show_always(row: Row, first: bool) -> None:
    if first:
        terminal.say()
        terminal.say(terminal.paint("  %8s  %-13s %10s %12s %11s %12s %11s %10s" % (
            "pipeline", "always", "writes/s", "write p99 ms", "read p99 ms", "read max ms", "control p99", "flushes/s"),
            "bold"))
    for name in row["writes"]["medians"]:
        cell = row[name]
        terminal.say("  %8d  %-13s %10s %12.2f %11.2f %12.2f %11.2f %10.0f" % (
            row["pipeline"], name, terminal.count(cell["ops_per_second"]), cell["write_p99_ms"], cell["read_p99_ms"],
            cell["read_longest_ms"], cell["control_p99_ms"], cell["disk_flushes_per_second"]))
    terminal.say("  %8s  ratio of writes/s: %s; of read p99: %s" % (
        "", bench_peers.ratio_text(row["writes"]), bench_peers.ratio_text(row["read_p99"])))


# ---- appendfsync everysec -------------------------------------------------------------------------------------------

def one_cpu(server: servers.Server, requests: int, pipeline: int = 16) -> Row:
    before = server.cpu_by_thread()
    rate, p99 = write(server, pipeline, requests)
    after = server.cpu_by_thread()
    spent = {name: (after[name] - before.get(name, 0)) * 1e6 / requests for name in after}
    loops = spent.pop("main") if server.redis else spent.pop("loop")
    log = sum(spent.pop(name, 0) for name in list(spent) if name.startswith(("log", "bio")))
    return {"loop_us_per_op": loops, "log_us_per_op": log, "other_us_per_op": sum(spent.values()),
            "all_us_per_op": loops + log + sum(spent.values()), "ops_per_second": rate, "write_p99_ms": p99}


def everysec(options: argparse.Namespace) -> Row:
    log = {"appendonly": "yes", "appendfsync": "everysec", "auto-aof-rewrite-percentage": 0}
    requests = 250000 if options.quick else 2000000
    with folder() as place:
        without, logging = (bench_peers.contestants(os.path.join(place, name), SERVER_CORE, options, shared)
                            for name, shared in (("without", None), ("logging", log)))
        cases = {"no AOF, pipeline 16": (without, requests, 16), "everysec, pipeline 16": (logging, requests, 16),
                 "everysec, pipeline 1": (logging, requests // 5, 1)}
        runs: dict[str, dict[str, list[Row]]] = {case: {server.name: [] for server in logging} for case in cases}
        with bench_peers.running(without + logging) as contestants:
            for server in contestants:
                server.fill(0, KEYS)
                one_cpu(server, requests // 10)
            for _ in range(options.pairs):
                for case, (some, count, pipeline) in cases.items():
                    for server in some:
                        runs[case][server.name].append(one_cpu(server, count, pipeline))
    figures = {"loop_us_per_op": "loop µs", "all_us_per_op": "all threads µs", "ops_per_second": "requests/s"}
    compared = {case: {figure: bench_peers.compare_figure(runs[case], figure, figure == "ops_per_second")
                       for figure in figures} for case in cases}
    if not options.json:
        bench_peers.show_head("SET", compared["no AOF, pipeline 16"]["loop_us_per_op"])
        for figure, words in figures.items():
            for case, row in compared.items():
                bench_peers.show("%s: %s" % (case, words), row[figure], 0 if figure == "ops_per_second" else 2)
        bench_peers.show_notes("medians of %d rounds; a peer's loop is its main thread" % options.pairs)
    rows = {}
    for server in logging:
        own = dict(zip(("no files", "everysec", "pipeline 1"), (runs[case][server.name] for case in cases)))
        no_files, with_log, single = map(middle, own.values())
        rows[server.name] = {"no_files": no_files, "everysec": with_log, "pipeline_1": single, "runs": own,
                             "loop_cpu_ratio": with_log["loop_us_per_op"] / no_files["loop_us_per_op"]}
    return {"everysec": bench_peers.server_rows(rows, compared)}


# ---- Recovery -------------------------------------------------------------------------------------------------------

def stop(server: servers.Server) -> None:
    """Ends it as an operator would, and waits."""
    server.process.send_signal(signal.SIGTERM)
    server.process.wait(300)


def await_saves(server: servers.Server) -> dict[str, str]:
    deadline = time.monotonic() + 600
    busy = ("rdb_bgsave_in_progress", "aof_rewrite_in_progress", "aof_rewrite_scheduled")
    while time.monotonic() < deadline:
        state = server.info("persistence")
        if all(state.get(name, "0") == "0" for name in busy):
            return state
        time.sleep(0.02)
    raise RuntimeError("%s is still saving after ten minutes" % server.name)


def rewrite(server: servers.Server) -> None:
    server.call("BGREWRITEAOF")
    time.sleep(0.1)
    state = await_saves(server)
    if state["aof_last_bgrewrite_status"] != "ok":
        raise RuntimeError("%s did not rewrite: %r" % (server.name, state))


# What lies in the folder at the restart, and how it gets there.
FORMS = (
    ("incr", "the AOF", {"appendonly": "yes"}, None),
    ("base", "a rewritten AOF", {"appendonly": "yes"}, rewrite),
    ("rdb", "dump.rdb", {"appendonly": "no"}, lambda server: server.call("SAVE")),
)


def recovery(options: argparse.Namespace) -> Row:
    keys = 250000 if options.quick else 2000000
    rows = []
    for form, text, shared, prepare in FORMS:
        with folder() as place:
            # The peers load faster outside a cluster, where they need not keep the keys of each slot.
            contestants = bench_peers.contestants(
                place, {SERVER_CORE, CLIENT_CORE}, options,
                {"auto-aof-rewrite-percentage": 0, "appendfsync": "no", **shared},
                skein={"client-loops": 2, "storage-shards": 2}, peer={"cluster-enabled": "no"}, keep=True)
            for server in contestants:
                with server:
                    server.fill(0, keys, 100)
                    if prepare:
                        prepare(server)
                    stop(server)
                server.full_at = keys
            runs: dict[str, list[float]] = {server.name: [] for server in contestants}
            for _ in range(options.pairs):
                for server in contestants:
                    with server:
                        runs[server.name].append(server.ready_after)
                        stop(server)
        seconds = bench_peers.compare(runs)
        rows.append({"form": form, "keys": keys, "ratio": seconds["ratio_of_medians"], "runs": runs, "seconds": seconds,
                     **{name + "_seconds": median for name, median in seconds["medians"].items()}})
        if not options.json:
            if len(rows) == 1:
                bench_peers.show_head("seconds to restart from", seconds)
            bench_peers.show(text, seconds, 3)
    if not options.json:
        bench_peers.show_notes(
            "from exec to the first PONG with %s keys of 16 and values of 100 bytes; medians of %d rounds"
            % (terminal.count(keys), options.pairs),
            "all servers on both cores; Skein with two loops and storage shards")
    return {"recovery": rows}
