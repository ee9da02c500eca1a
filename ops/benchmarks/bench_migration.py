"""ops/bench migration: slots move between two primaries under load, atomically and key by key.

Each run has new servers. The source has one core; the target shares the other with the client and redis-cli.
"""

import argparse
import dataclasses
import os
import statistics
import subprocess
import tempfile
import time
from typing import Any, Callable

import launcher
import process
import resp
import terminal
from benchmarks import bench_migration_load, bench_peers, probe, servers
from benchmarks.bench_migration_load import Keys
from resp import as_map

ENDED = (b"success", b"failed", b"cancelled")
SOURCE_CORE, TARGET_CORE = 0, 1
PATIENCE = 1800  # seconds, for one migration
COLUMNS = {"seconds": "seconds", "calm_p99_ms": "calm p99 ms", "p99_ms": "p99 ms", "p99_ratio": "of calm",
           "longest_ms": "longest ms", "write_pause_ms": "pause ms", "loop_us_per_key": "loops µs/key"}
COMPARED = ("seconds", "p99_ms", "longest_ms")
Figures = dict[str, Any]


@dataclasses.dataclass(frozen=True)
class Way:
    name: str
    move: Callable[[servers.Server, servers.Server, int], None]
    binary: str | None = None  # of a peer

    @property
    def skein(self) -> bool:
        return self.binary is None


def prepare(source: servers.Server, target: servers.Server, keys: Keys) -> None:
    source.call("CLUSTER", "MEET", "127.0.0.1", target.port)
    with resp.Client(source.port, timeout=60) as client:
        for slot in range(min(keys.slots, keys.count)):
            client.call("MSET", *(word for number in range(slot, keys.count, keys.slots)
                                  for word in (keys.name(number), bench_migration_load.value(0))))

    def knows(server: servers.Server, other: servers.Server) -> bool:
        return (other.call("CLUSTER", "MYID") in server.call("CLUSTER", "NODES") and
                b"cluster_state:ok" in server.call("CLUSTER", "INFO"))

    if not process.wait_until(lambda: knows(source, target) and knows(target, source), 60):
        raise RuntimeError("%s: the two servers do not form a cluster" % source.name)


def move_atomically(source: launcher.Server, target: launcher.Server, slots: int) -> None:
    with resp.Client(source.port, timeout=60) as client:
        client.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, slots - 1, "NODE", target.call("CLUSTER", "MYID"))

        def job() -> Figures:
            return as_map(client.call("CLUSTER", "GETSLOTMIGRATIONS")[0])

        process.wait_until(lambda: job()["state"] in ENDED, PATIENCE, 0.005)
        if job()["state"] != b"success":
            raise RuntimeError("%s: the migration has not succeeded: %s" % (source.binary, job()))


def import_atomically(source: servers.Server, target: servers.Server, slots: int) -> None:
    """In Redis, the target starts the migration."""
    with resp.Client(target.port, timeout=60) as client:
        name = client.call("CLUSTER", "MIGRATION", "IMPORT", 0, slots - 1)

        def task() -> Figures:
            return as_map(client.call("CLUSTER", "MIGRATION", "STATUS", "ID", name)[0])

        process.wait_until(lambda: task()["state"] in (b"completed", b"failed", b"canceled"), PATIENCE, 0.005)
        if task()["state"] != b"completed":
            raise RuntimeError("%s: the migration did not complete: %r" % (source.name, task()))


def reshard(source: servers.Server, target: servers.Server, slots: int) -> None:
    done = subprocess.run(
        ["taskset", "-c", str(TARGET_CORE), "redis-cli", "--cluster", "reshard", "127.0.0.1:%d" % source.port,
         "--cluster-from", source.call("CLUSTER", "MYID"), "--cluster-to", target.call("CLUSTER", "MYID"),
         "--cluster-slots", str(slots), "--cluster-yes"],
        stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, timeout=PATIENCE,
        check=False)
    if done.returncode != 0:
        raise RuntimeError("%s: redis-cli ended with code %d: %s" % (source.name, done.returncode, done.stderr[-1000:]))


def measure(way: Way, source: servers.Server, target: servers.Server, keys: Keys, calm_seconds: float) -> Figures:
    def clocks() -> tuple[float, float]:
        return time.monotonic(), sum(one.cpu_by_thread()["loop" if way.skein else "main"] for one in (source, target))

    with bench_migration_load.Load([source.port, target.port], keys, TARGET_CORE) as load:
        calm, calm_cpu = clocks()
        time.sleep(calm_seconds)
        start, start_cpu = clocks()
        way.move(source, target, keys.slots)
        seconds = time.monotonic() - start
        # Deleting the keys at the source is part of the cost.
        emptied = process.wait_until(lambda: source.call("DBSIZE") == 0, 60)
        end, end_cpu = clocks()
        requests, writes, errors = load.finish()
    if not emptied or target.call("DBSIZE") != keys.count:
        raise RuntimeError("%s: of %d keys the source has %d and the target %d"
                           % (way.name, keys.count, source.call("DBSIZE"), target.call("DBSIZE")))
    # With the first write after it, which meets the new owner.
    during = (start, next(at for at in writes.times if at >= end) + 1e-6)
    calm_p99, p99 = (probe.figures(requests.between(*span))["p99_ms"] for span in ((calm, start), during))
    for_load = (start_cpu - calm_cpu) / (start - calm) * (end - start)
    figures = {"seconds": seconds, "errors": errors, "calm_p99_ms": calm_p99, "p99_ms": p99,
               "p99_ratio": p99 / calm_p99, "longest_ms": requests.between(*during)[-1] * 1e3,
               "loop_us_per_key": (end_cpu - start_cpu - for_load) * 1e6 / keys.count}
    if way.name == bench_peers.SKEIN:
        figures["write_pause_ms"] = as_map(source.call("CLUSTER", "MIGRATION", "STATUS", "ALL")[0])["write_pause_ms"]
    return figures


def one_run(way: Way, keys: Keys, options: argparse.Namespace) -> Figures:
    directives: dict[str, Any] = {"client-loops": 1, "storage-shards": 1} if way.skein else {}
    if options.appendfsync is not None:
        directives |= {"appendonly": "yes", "appendfsync": options.appendfsync}
    kind = {"directives": directives, "redis": not way.skein, "binary": way.binary}
    with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder, \
            servers.Server(way.name, os.path.join(folder, "source"), SOURCE_CORE, **kind) as source, \
            servers.Server(way.name, os.path.join(folder, "target"), TARGET_CORE, empty=True, **kind) as target:
        prepare(source, target, keys)
        return measure(way, source, target, keys, 0.5 if options.quick else 3)


def show(result: Figures) -> None:
    def row(name: str, errors: Any, cells: list[str]) -> str:
        return "  %-22s %6s" % (name, errors) + "".join(
            cell.rjust(len(title) + 3) for cell, title in zip(cells, COLUMNS.values()))

    terminal.title(row("", "errors", list(COLUMNS.values())))
    for name, way in result["ways"].items():
        terminal.say(row(name, way["errors"], ["%.2f" % way[column] if column in way else "-" for column in COLUMNS]))
    terminal.say()
    for figure in COMPARED:
        terminal.say("  atomic migration, ratio of %-12s %s"
                     % (COLUMNS[figure], bench_peers.ratio_text(result[figure])))
    terminal.say("  Skein's loops spend %.2f of what they spend on a key with MIGRATE" % result["loop_cpu_of_migrate"])
    terminal.say("  %s keys in %d slots, up to %d requests a second on them; medians of runs in turns, all errors"
                 % (terminal.count(result["keys"]), result["slots"], bench_migration_load.RATE))
    terminal.say("  pause: of writes, as the source reports it. loops: of both servers, less what the load costs them")


def migration(options: argparse.Namespace) -> Figures:
    keys = Keys(options.migration_keys, options.slots)
    binaries = bench_peers.binaries()
    atomic = [Way(bench_peers.SKEIN, move_atomically), Way("redis", import_atomically, binaries["redis"]),
              Way("valkey", move_atomically, binaries["valkey"])]
    by_key = Way("skein, reshard", reshard)
    ways = [*atomic, by_key]
    rounds = [{way: one_run(way, keys, options) for way in ways} for _ in range(options.pairs)]
    runs = {way.name: [one[way] for one in rounds] for way in atomic}

    def medians(runs: list[Figures]) -> Figures:
        return {**{column: statistics.median(run[column] for run in runs) for column in COLUMNS if column in runs[0]},
                "errors": sum(sum(run["errors"].values()) for run in runs), "runs": runs}

    result: Figures = {
        "keys": keys.count, "slots": keys.slots,
        "ways": {way.name: medians([one[way] for one in rounds]) for way in ways},
        **{figure: bench_peers.compare_figure(runs, figure) for figure in COMPARED},
        "loop_cpu_of_migrate": statistics.median(
            one[atomic[0]]["loop_us_per_key"] / one[by_key]["loop_us_per_key"] for one in rounds)}
    if not options.json:
        show(result)
        return {}
    # In JSON, `ways` has Redis moving key by key, and Valkey only with --valkey. `peers` has their atomic migrations.
    found = result["ways"]
    redis = Way("redis-server, reshard", reshard, binaries["redis"])
    others = {by_key.name: found[by_key.name], redis.name: medians([one_run(redis, keys, options) for _ in rounds])}
    if options.valkey is not None:
        others["valkey-server, atomic"] = found["valkey"]
    result["ways"] = {"skein, atomic": found["skein"], **others}
    result["peers"] = {name: found[name] for name in binaries}
    result["faster_than"] = {name: statistics.median(theirs["seconds"] / ours["seconds"]
                                                     for ours, theirs in zip(runs["skein"], way["runs"]))
                             for name, way in others.items()}
    return {"migration": result}
