"""ops/bench loads: everyday loads, with few and many clients, large values, TLS, an AOF, a replica and eviction."""

import argparse
import contextlib
import csv
import dataclasses
import io
import os
import random
import re
import statistics
import subprocess
from typing import Self, Sequence

import ports
import terminal
from benchmarks import bench_log, bench_peers, bench_replication, bench_storm, servers
from benchmarks.bench_peers import Directives, Row

SERVER_CORE, CLIENT_CORE, BOTH_CORES = {0}, {1}, {0, 1}
FIGURES = {"cpu_us_per_op": "CPU", "ops_per_second": "requests/s", "p99_ms": "p99"}
# one_loop: the server has one core and the client the other. defaults: they share both, Skein has its default loops,
# and the peers run with and without io-threads.
LAYOUTS = ("one_loop", "defaults")
CLIENTS = 50  # the default of redis-benchmark
AOF = {"appendonly": "yes", "auto-aof-rewrite-percentage": 0}


@dataclasses.dataclass(frozen=True)
class Load:
    name: str
    requests: int
    arguments: str  # of redis-benchmark. Unless they say otherwise: 50 clients, 50,000 keys, values of 64 bytes
    directives: Directives = dataclasses.field(default_factory=dict)
    tls: bool = False
    replica: bool = False
    threads: bool = False  # it is measured only with default settings


LOADS = (
    Load("lone-get", 25000, "-t get -c 1"),
    Load("8-clients-get", 60000, "-t get -c 8"),
    Load("1000-clients-get", 60000, "-t get -c 1000"),
    Load("one-pipe-set", 600000, "-t set -c 1 -P 100"),
    Load("connect", 5000, "-t get -k 0 -c 10"),
    Load("set-1k", 300000, "-t set -d 1024 -P 16"),
    Load("get-1k", 300000, "-t get -d 1024 -P 16"),
    Load("set-32k", 25000, "-t set -d 32768 -r 3000"),
    Load("get-32k", 25000, "-t get -d 32768 -r 3000"),
    Load("set-1m", 1200, "-t set -d 1000000 -r 100 -c 8"),
    Load("get-1m", 1200, "-t get -d 1000000 -r 100 -c 8"),
    Load("tls-get", 80000, "-t get", tls=True),
    Load("aof-set", 60000, "-t set -d 256", AOF),
    Load("aof-set-16", 400000, "-t set -d 256 -P 16", AOF),
    Load("always-set", 30000, "-t set -d 256", {**AOF, "appendfsync": "always"}),
    Load("replica-set", 60000, "-t set -d 256", bench_replication.REDIS, replica=True),
    Load("replica-set-16", 400000, "-t set -d 256 -P 16", bench_replication.REDIS, replica=True),
    Load("evict-set", 400000, "-t set -d 256 -P 16 -r 100000000",
         {"maxmemory": "50mb", "maxmemory-policy": "allkeys-lru"}),
    Load("xadd", 400000, "-P 16 xadd s maxlen ~ 100000 * f vvvvvvvvvvvvvvvv"),
    Load("threads-lone-get", 20000, "-t get -c 1", threads=True),
    Load("threads-get", 80000, "-t get", threads=True),
    Load("threads-set-16", 600000, "-t set -P 16", threads=True),
)


def names() -> set[str]:
    return {load.name.upper() for load in LOADS}


class BareServer(servers.Server):
    """Moves the bytes of a load and does nothing else (node/net/bare_server_bench.cc)."""

    def __init__(self, folder: str, load: Load) -> None:
        super().__init__("bare", folder, SERVER_CORE, {},
                         binary=os.environ.get("SKEIN_BARE_SERVER") or servers.built("//node/net:bare_server_bench"))
        self.value_size = re.findall(r"-d (\d+)", "-d 64 " + load.arguments)[-1]

    def command(self) -> list[str]:
        return [self.binary, str(self.port), self.value_size]

    def start(self) -> Self:
        self.launch().await_condition(lambda: self.call("PING") == b"OK", "does not answer")
        return self


def contestants(load: Load, layout: str, folder: str, cores: set[int],
                options: argparse.Namespace) -> list[servers.Server]:
    if layout == "one_loop":
        some = bench_peers.contestants(folder, cores, options, load.directives)
    else:
        some = bench_peers.contestants(folder, BOTH_CORES, options, load.directives, skein={})
        if options.against is None:
            some += bench_peers.threaded_peers(folder, BOTH_CORES, 2, load.directives, "+io")
    if load.tls:
        certificate, key, _ = bench_storm.certificates(folder)
        for server in some:
            server.directives |= {"tls-port": ports.reserve(), "tls-cert-file": certificate, "tls-key-file": key,
                                  "tls-auth-clients": "no"}
    return some


def one_run(load: Load, server: servers.Server, arguments: str, requests: int) -> Row:
    """Returns the FIGURES. CPU time is that of the primary."""
    cores = ",".join(map(str, BOTH_CORES if server.cores == BOTH_CORES else CLIENT_CORE))
    address = [server.directives["tls-port"], "--tls", "--insecure"] if load.tls else [server.port]
    command = ["taskset", "-c", cores, "redis-benchmark", "-p", *address, "--csv", "-n", requests, "-r", 50000,
               "-d", 64, *arguments.split()]
    before = server.cpu()
    done = subprocess.run(list(map(str, command)), stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          timeout=600, check=False)
    spent = server.cpu() - before
    rows = list(csv.DictReader(io.StringIO(done.stdout)))
    if done.returncode != 0 or len(rows) != 1:
        raise RuntimeError("redis-benchmark against %s failed:\n%s%s" % (server.name, done.stdout, done.stderr))
    return {"cpu_us_per_op": spent * 1e6 / requests, "ops_per_second": float(rows[0]["rps"]),
            "p99_ms": float(rows[0]["p99_latency_ms"])}


def without_handshakes(load: Load, server: servers.Server, requests: int) -> Row:
    """As one_run. The cost of a TLS handshake depends on the curve, which each build of OpenSSL chooses differently."""
    run = one_run(load, server, load.arguments, requests)
    if load.tls:
        handshakes = one_run(load, server, load.arguments, CLIENTS)
        run["cpu_us_per_op"] -= handshakes["cpu_us_per_op"] * CLIENTS / requests
        seconds = requests / run["ops_per_second"] - CLIENTS / handshakes["ops_per_second"]
        run["ops_per_second"] = (requests - CLIENTS) / seconds
    return run


def measure(load: Load, layout: str, options: argparse.Namespace) -> Row:
    requests = load.requests // (8 if options.quick else 1)
    with bench_log.folder() as folder, contextlib.ExitStack() as stack:
        some = list(stack.enter_context(bench_peers.running(contestants(load, layout, folder, SERVER_CORE, options))))
        if load.replica:
            replicas = contestants(load, layout, os.path.join(folder, "replicas"), CLIENT_CORE, options)
            for primary, replica in zip(some, stack.enter_context(bench_peers.running(replicas))):
                bench_replication.attach(primary, replica)
        if layout == "one_loop" and not load.tls:
            some.append(stack.enter_context(BareServer(os.path.join(folder, "bare"), load)))
        for server in some:  # writes the keys, and fills a cache
            one_run(load, server, load.arguments.replace("-t get", "-t set"),
                    load.requests if "maxmemory" in load.directives else requests)
        runs: dict[str, list[Row]] = {server.name: [] for server in some}
        order = random.Random(1)
        for _ in range(options.pairs):
            # A server goes on syncing and freeing memory after its run, which must not always affect the same one.
            for server in order.sample(some, len(some)):
                runs[server.name].append(without_handshakes(load, server, requests))
    bare = [run["cpu_us_per_op"] for run in runs.pop("bare", [])]
    return {"bare_cpu_us_per_op": statistics.median(bare) if bare else None,
            **{figure: bench_peers.compare_figure(runs, figure, figure == "ops_per_second") for figure in FIGURES}}


def show(row: Row, first: bool) -> None:
    if first:
        terminal.say()
        terminal.say(terminal.paint("  %-18s%-10s%8s%13s%8s   ratios: %s" % (
            "", "", "CPU µs", "better peer", "bare", "".join("%-22s" % label for label in FIGURES.values())), "bold"))
    for layout in (layout for layout in LAYOUTS if layout in row):
        cpu, bare = row[layout]["cpu_us_per_op"], row[layout]["bare_cpu_us_per_op"]
        ratios = ("%5.2f (%.2f to %.2f)  " % tuple(row[layout][figure][name] for name in ("ratio", "low", "high"))
                  for figure in FIGURES)
        terminal.say("  %-18s%-10s%8.2f%13.2f%8s%10s%s" % (
            row["load"], layout.replace("_", " "), cpu["medians"][bench_peers.SKEIN],
            cpu["medians"][cpu["better_peer"]], "%.2f" % bare if bare else "", "", "".join(ratios)))


def summary(rows: Sequence[Row]) -> Row:
    """Each load counts once: with one loop, if it has been measured so."""
    ratios = {row["load"]: row.get("one_loop", row["defaults"])["cpu_us_per_op"]["ratio"] for row in rows}
    worst = min(ratios, key=ratios.__getitem__)
    return {"median": statistics.median(ratios.values()), "worst": ratios[worst], "worst_load": worst}


def loads(options: argparse.Namespace) -> Row:
    if options.chart:
        from benchmarks import bench_chart  # matplotlib is needed only here, but before the run
    rows: list[Row] = []
    for load in LOADS:
        if options.what == "loads" and options.only and load.name.upper() not in options.only:
            continue
        layouts = ("defaults",) if load.threads else LAYOUTS
        rows.append({"load": load.name, **{layout: measure(load, layout, options) for layout in layouts}})
        if not options.json:
            show(rows[-1], first=len(rows) == 1)
    if options.chart:
        bench_chart.save(rows, options.chart)
    overall = summary(rows)
    if not options.json:
        bench_peers.show_notes(
            "CPU time per request: the median ratio is %(median).2f, the lowest %(worst).2f (%(worst_load)s)" % overall,
            "medians of %d rounds; each figure is compared with the peer that is better in it" % options.pairs)
    return {"loads": rows, "loads_cpu": overall}
