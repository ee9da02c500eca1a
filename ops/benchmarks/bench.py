"""ops/bench: compares Skein with Redis 8.8 and Valkey 9.1 on this machine.

  ops/bench            loads, then throughput; only the latter if one of its options is given
  ops/bench loads      22 everyday loads: few and many clients, large values, TLS, an AOF, a replica, eviction. With one
                       loop, and with default settings against the peers with io-threads too; --only set-1m,tls-get
  ops/bench throughput SET and GET at pipeline 1, 16 and 64: requests per second, server CPU time, p99 latency
  ops/bench commands   server CPU time of each data command at pipeline 1 and 16; --only HSET,HGET
  ops/bench scripts    server CPU time of a rate limiter, BLPOP wake-ups, a job queue, and blocked clients;
                       --only limiter,handover,queue,waiters
  ops/bench threads    two loops against the peers and against one loop; with --against, one loop against that build;
                       --only lone,clients,pipeline,publish,scaling,scripts,baseline
  ops/bench scaling    deep pipelines: two loops against one, two processes and the peers, and the time under locks;
                       --only get,set,zipf,transaction,set-ex,limiter,standalone-get,standalone-set,aof-get,aof-set,
                       mix,evict,replica
  ops/bench cores      measures a large machine: throughput by number of loops, beside the peers with as many
                       io-threads; --only takes the loads of scaling (get,set)
  ops/bench model      Skein alone: the rate on up to 64 cores, modelled from a lock trace of two loops; --only takes
                       the loads of scaling
  ops/bench apply      Skein alone: a replica's apply rate against its primary's write rate; --only standalone,cluster
  ops/bench latency    p50, p99 and p99.9 without pipelining at fixed request rates, with one loop and with default
                       settings; --only get,set
  ops/bench json       JSON documents and Bloom filters, as a multiple of the cost of strings in Redis
  ops/bench search     vector search beside the vector sets of Redis and faiss; text queries beside Xapian; the effect
                       of an index on other clients; --only knn,filters,churn,restart,text,latency,writes
  ops/bench acl        Skein alone: CPU time of a restricted user against an unrestricted one
  ops/bench defrag     Skein alone: CPU time with activedefrag against without
  ops/bench memory     bytes per key, and per element of each type
  ops/bench datasets   memory of realistic data sets: fresh, after churn and after a restart; --only carts,jobs
  ops/bench expiry     how soon expired keys are deleted and announced, among ten times as many with a longer TTL
  ops/bench hitrate    cache hit rate with LRU and LFU under a Zipf load with scans, at equal resident memory, before
                       and after a failover; --only allkeys-lru
  ops/bench always     appendfsync always: writes per second, and p99 latency of concurrent reads
  ops/bench everysec   CPU time that the AOF adds to a write
  ops/bench snapshot   memory and latency during BGSAVE and BGREWRITEAOF under write load
  ops/bench recovery   restart time from the AOF, a rewritten AOF and an RDB file
  ops/bench fullsync   time of a full synchronization, and its effect on the primary's clients and memory
  ops/bench follow     time of a full synchronization from a Redis primary, and of applying its writes
  ops/bench replica    CPU time that a replica adds to a write on its primary
  ops/bench defaults   CPU time of a primary and one replica with default settings, against Valkey's defaults and
                       the peers with an AOF and WAIT 1; --only near,far. --against adds a build with its own defaults
  ops/bench quorum     write-commit quorum with three copies, against the peers with appendfsync always and WAIT 2, on
                       loopback and with network and disk delays; --only near,far. With --write-commit quorum-memory:
                       two copies without an AOF, against the peers with WAIT 1 and with asynchronous replication
  ops/bench failover   how long writes stop when a primary or replica is killed or frozen, beside Valkey and etcd;
                       --only default,quorum-3,quorum-2,quorum-memory-3,quorum-memory-2,memory,valkey,etcd
  ops/bench clients    how long client libraries stop writing when the primary is killed or frozen, with default and
                       with tuned settings, beside Valkey; --only cluster,sentinel
  ops/bench steady     Skein alone, for 20 minutes: failovers of a healthy shard under hard conditions;
                       --only busy,commands,snapshots,loss,delay; also with --write-commit quorum
  ops/bench idle       traffic, CPU time and memory of 120 nodes without clients, beside Valkey or another build
  ops/bench bus        Skein alone: messages, bytes, disk writes and time in simulated clusters of 100, 1000 and 2000
                       nodes; --only idle,change,publish,migration,restart,failover,zone. With --real: beside real nodes
  ops/bench pubsub     CPU time of all nodes for a published message, on 3 and 30 nodes, beside Valkey
  ops/bench subscribe  how long SUBSCRIBE takes while each of 100 nodes publishes once a second, beside Valkey
  ops/bench unsharded  CPU time per request in an unsharded cluster, against a standalone node with the same replicas
  ops/bench proxy      CPU time that proxy-port adds to a request, and its latency, beside twemproxy
  ops/bench migration  moving 1000 slots with a million keys under load: time, errors, latency, CPU time per key
  ops/bench import     skein-admin import of two million keys under writes, from three Redis primaries to four of
                       Skein: lost writes, cutover time, and the tool's memory, also at ten times the size
  ops/bench archive    a primary's CPU time per write with skein-admin backup --follow, against that with a replica
  ops/bench changes    the delay and rate of skein-admin changes, and the write rate while its consumer stalls
  ops/bench standby    lag and traffic of a standby cluster beside a Valkey replica, and the pause of a switchover
  ops/bench stalls     the slowest command while tables and large values grow, shrink and are saved (Skein alone), and
                       the longest pause that a group with a million pending entries causes; --only tables,groups
  ops/bench storm      Skein alone: the effect of heavy cluster bus traffic, with bus-io-threads auto and 0
  ops/bench build      Skein alone: CPU time of the first build of ops/up, against the last release; not part of all

Each round runs every server once. A ratio compares Skein with the better peer: it is the median over the rounds,
followed by its 90 % confidence interval (the range, for fewer than five rounds). Above 1, Skein is better.
"""

import argparse
import csv
import io
import itertools
import json
import os
import subprocess
import sys
import tempfile
from typing import Sequence

import launcher
import resp
import terminal
from benchmarks import (bench_acl, bench_apply, bench_archive, bench_build, bench_bus, bench_changes, bench_clients,
                        bench_commands, bench_cores, bench_datasets, bench_defaults, bench_defrag, bench_expiry,
                        bench_failover, bench_hit_rate, bench_idle, bench_import, bench_json, bench_latency,
                        bench_loads, bench_log, bench_memory, bench_migration, bench_model, bench_peers, bench_proxy,
                        bench_pubsub, bench_quorum, bench_replication, bench_scaling, bench_scripts, bench_search,
                        bench_snapshot, bench_stalls, bench_standby, bench_steady, bench_storm, bench_subscribe,
                        bench_threads, bench_unsharded, servers, termination)
from benchmarks.bench_peers import Row

PIPELINES = (1, 16, 64)
COMMANDS = ("SET", "GET")
REQUESTS = {1: 200000, 16: 2000000, 64: 4000000}  # about three seconds each
FIGURES = {"ops_per_second": ("requests/s", 0), "cpu_us_per_op": ("CPU µs per request", 2), "p99_ms": ("p99 ms", 2)}
SERVER_CORE, CLIENT_CORE = 0, 1


def one_run(server: servers.Server, command: str, pipeline: int, requests: int, keys: int, clients: int) -> Row:
    """One run of redis-benchmark. Returns the FIGURES."""
    before = server.cpu()
    done = subprocess.run(
        ["taskset", "-c", str(CLIENT_CORE), "redis-benchmark", "-p", str(server.port), "-t", command.lower(), "-n",
         str(requests), "-P", str(pipeline), "-c", str(clients), "-d", "16", "-r", str(keys), "--csv"],
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=600, check=False)
    spent = server.cpu() - before
    rows = list(csv.DictReader(io.StringIO(done.stdout)))
    if done.returncode != 0 or len(rows) != 1:
        raise RuntimeError("redis-benchmark against %s failed:\n%s%s" % (server.name, done.stdout, done.stderr))
    return {"ops_per_second": float(rows[0]["rps"]), "cpu_us_per_op": spent * 1e6 / requests,
            "p99_ms": float(rows[0]["p99_latency_ms"])}


def measure(contestants: Sequence[servers.Server], command: str, pipeline: int, options: argparse.Namespace) -> Row:
    requests = REQUESTS[pipeline] // (8 if options.quick else 1)
    runs: dict[str, list[Row]] = {server.name: [] for server in contestants}
    for server in contestants:  # warms caches and buffers
        one_run(server, command, pipeline, requests // 10, options.keys, options.clients)
    for _ in range(options.pairs):
        for server in contestants:
            runs[server.name].append(one_run(server, command, pipeline, requests, options.keys, options.clients))
    compared = {figure: bench_peers.compare_figure(runs, figure, figure == "ops_per_second") for figure in FIGURES}
    by_server = {"peer" if name == "other" else name:
                 {**bench_log.middle(some), "runs": [list(run.values()) for run in some]}
                 for name, some in runs.items()}
    return {"command": command, "pipeline": pipeline, **by_server, **compared,
            "ops_ratio": compared["ops_per_second"]["ratio_of_medians"],
            "cpu_ratio": compared["cpu_us_per_op"]["ratio_of_medians"]}


def throughput(options: argparse.Namespace) -> Row:
    shared = {} if options.appendfsync is None else {"appendonly": "yes", "appendfsync": options.appendfsync}
    results = []
    for text in options.layouts.split(","):
        loops, shards = (int(part) for part in text.split("x"))
        cells = []
        layout = {"client-loops": loops, "storage-shards": shards}
        with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder, bench_peers.running(
                bench_peers.contestants(folder, SERVER_CORE, options, shared, layout)) as contestants:
            for server in contestants:
                server.fill(0, options.keys)
            for pipeline, command in itertools.product(options.pipelines, COMMANDS):
                cells.append(measure(contestants, command, pipeline, options))
                if options.json:
                    continue
                if len(cells) == 1:
                    bench_peers.show_head("client-loops %d, storage-shards %d" % (loops, shards), cells[0]["p99_ms"])
                for figure, (words, digits) in FIGURES.items():
                    bench_peers.show("%s, pipeline %d: %s" % (command, pipeline, words), cells[-1][figure], digits)
        results.append({"loops": loops, "shards": shards, "cells": cells})
    if not options.json:
        bench_peers.show_notes(
            "medians of %d rounds; %s keys, %d connections; the server on core %d, the client on core %d"
            % (options.pairs, terminal.count(options.keys), options.clients, SERVER_CORE, CLIENT_CORE),
            "CPU time includes all threads. Where the client limits the request rate, only CPU time is meaningful.")
    return {"throughput": results}


def numbers(text: str) -> list[int]:
    return [int(part) for part in text.split(",")]


def main() -> int:
    parser = argparse.ArgumentParser(prog="ops/bench", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", nargs="?",
                        choices=("throughput", "commands", "json", "memory", "stalls", "always", "everysec", "snapshot",
                                 "expiry", "storm", "fullsync", "follow", "replica", "recovery", "scripts", "migration",
                                 "threads", "acl", "quorum", "unsharded", "import", "archive", "changes", "standby",
                                 "loads", "defrag", "datasets", "search", "defaults",
                                 "hitrate", "scaling", "cores", "latency", "failover", "clients", "steady", "idle",
                                 "pubsub", "subscribe", "proxy", "bus", "model", "apply", "build", "all"))
    parser.add_argument("--quick", action="store_true", help="do an eighth of the work")
    parser.add_argument("--json", action="store_true", help="results as JSON on standard output, instead of tables")
    parser.add_argument("--chart", metavar="FILE", help="with loads and cores: also write a chart, as SVG")
    parser.add_argument("--pairs", type=int, help="rounds (5; 2 with --quick)")
    parser.add_argument("--layouts", default="1x1,1x4,2x2", metavar="LxS,...",
                        help="client loops x storage shards to measure (1x1,1x4,2x2)")
    parser.add_argument("--pipelines", type=numbers,
                        metavar="P,...", help="of 1, 16 and 64 (all; with commands, quorum and unsharded 1,16)")
    parser.add_argument("--only", type=lambda text: text.upper().split(","), metavar="NAME,...",
                        help="the loads or commands to measure, as listed above; commands also takes the families "
                             "bitmap, hyperloglog, geo and groups")
    parser.add_argument("--against", metavar="PATH", type=lambda path: os.path.abspath(path),
                        help="compare with another build of skein-node instead of the peers: with throughput, "
                             "loads, commands, scripts, memory, datasets, stalls, latency, idle, scaling (one loop). "
                             "With threads: the build for the baseline rows. With search: for the writes. With "
                             "defaults: beside the peers")
    parser.add_argument("--no-peers", action="store_true", help="with scaling, cores and search: measure only Skein")
    parser.add_argument("--slot-locks", choices=("yes", "no"),
                        help="with scaling, cores, model and apply: the value of that directive")
    parser.add_argument("--vectors", type=int, metavar="N", help="with search: vectors in each graph (50,000)")
    parser.add_argument("--documents", type=numbers, metavar="N,...",
                        help="with search: sizes of the text index (100000,1000000); latency uses the smallest")
    parser.add_argument("--loops", type=numbers, metavar="N,...",
                        help="with cores: numbers of loops besides 1 (powers of two, and the number of cores)")
    parser.add_argument("--nodes", type=numbers, metavar="N,...",
                        help="with bus: cluster sizes (100,1000,2000; 100 with --quick; 30 with --real)")
    parser.add_argument("--real", action="store_true", help="with bus: also measure real nodes; both run without TLS")
    parser.add_argument("--handshake-ms", type=float, default=3.5, metavar="MS",
                        help="with bus: simulated CPU time of a TLS handshake at each end (3.5)")
    parser.add_argument("--rates", type=numbers, metavar="R,...",
                        help="with latency: requests per second (10, 30, 50 and 80 %% of saturation)")
    parser.add_argument("--keys", type=int,
                        help="keys that commands choose among (1,000,000); with memory, fullsync, follow, "
                             "expiry, migration, import: keys written")
    parser.add_argument("--slots", type=int, help="with migration: slots that move (1000)")
    parser.add_argument("--valkey", metavar="PATH", type=lambda path: os.path.abspath(path),
                        help="the valkey-server to use, like SKEIN_VALKEY_SERVER")
    parser.add_argument("--clients", type=int, default=50, help="connections (50)")
    parser.add_argument("--appendfsync", choices=("always", "everysec", "no"), help="measure with the append-only file")
    parser.add_argument("--write-commit", choices=("memory", "disk", "replica", *bench_failover.GOVERNED_MODES),
                        help="with quorum and idle: the mode to measure; with steady: in-sync or a quorum mode "
                             "(in-sync). With defaults: the mode to measure instead of the default")
    parser.add_argument("--storage-shards", type=int, metavar="N", help="with defaults: the value of that directive")
    parser.add_argument("--cluster-size", type=int, metavar="N",
                        help="with idle and subscribe: nodes (120 and 100; a quarter of that with --quick)")
    parser.add_argument("--defaults", action="store_true",
                        help="with idle: default settings, instead of --write-commit, one loop and the AOF")
    parser.add_argument("--load-pipeline", type=int, default=1, metavar="P",
                        help="with snapshot: pipeline depth of the writes (1)")
    parser.add_argument("--no-install", action="store_true", help="skip the dependency check")
    options = parser.parse_args()
    for_throughput = ("layouts", "pipelines", "keys", "clients", "appendfsync")
    with_loads = options.what is None and all(getattr(options, x) == parser.get_default(x) for x in for_throughput)
    options.what = options.what or "throughput"
    options.given_write_commit, options.write_commit = options.write_commit, options.write_commit or "quorum"
    bench_search.complete_options(parser, options)
    options.pairs = options.pairs or (2 if options.quick else 5)
    options.memory_keys = [options.keys] if options.keys else ([1000000] if options.quick else [1000000, 10000000])
    options.memory_fields = options.keys or 500000
    options.expiry_keys = options.keys or (625000 if options.quick else 5000000)
    options.sync_keys = options.keys or (250000 if options.quick else 2000000)
    options.migration_keys = options.keys or (125000 if options.quick else 1000000)
    if options.slots is None:
        options.slots = 125 if options.quick else 1000
    if not 0 < options.slots < servers.SLOTS:
        parser.error("--slots takes 1 to %d" % (servers.SLOTS - 1))
    if options.cluster_size is not None and (options.cluster_size < 6 or options.cluster_size % 2):
        parser.error("--cluster-size takes an even number of at least 6")
    if options.valkey is not None:
        if not os.access(options.valkey, os.X_OK):
            parser.error("--valkey must name a program")
        os.environ["SKEIN_VALKEY_SERVER"] = options.valkey
    options.keys = options.keys or 1000000
    options.command_pipelines = options.pipelines or [1, 16]
    options.pipelines = options.pipelines or list(PIPELINES)
    comparable = ("throughput", "loads", "commands", "scripts", "memory", "datasets", "threads", "stalls", "scaling",
                  "latency", "idle", "search", "defaults")
    if options.against is not None and (options.what not in comparable or not os.access(options.against, os.X_OK)):
        parser.error("--against must name a program, and applies to %s" % ", ".join(comparable))
    if options.no_peers and options.what not in ("scaling", "cores", "search"):
        parser.error("--no-peers applies to scaling, cores and search")
    if options.slot_locks and options.what not in ("scaling", "cores", "model", "apply"):
        parser.error("--slot-locks applies to scaling, cores, model and apply")
    if not all(1 <= loops <= bench_cores.MAX_LOOPS for loops in options.loops or ()):
        parser.error("--loops takes 1 to %d" % bench_cores.MAX_LOOPS)
    if not all(count >= 6 and count % 2 == 0 for count in options.nodes or ()):
        parser.error("--nodes takes even numbers of at least 6")
    if not 0 <= options.handshake_ms <= 1000:
        parser.error("--handshake-ms takes 0 to 1000")
    if not all(100 <= rate <= 1000000 for rate in options.rates or ()):
        parser.error("--rates takes 100 to 1000000")
    if options.chart and not os.access(os.path.dirname(os.path.abspath(options.chart)), os.W_OK):
        parser.error("--chart must name a file in a writable directory")
    names = {"scripts": bench_scripts.names, "threads": bench_threads.names, "loads": bench_loads.names,
             "stalls": bench_stalls.names, "hitrate": bench_hit_rate.names, "failover": bench_failover.names,
             "scaling": bench_scaling.names, "cores": bench_scaling.names, "latency": bench_latency.names,
             "datasets": bench_datasets.names, "steady": bench_steady.names, "quorum": bench_quorum.names,
             "search": bench_search.names, "model": bench_scaling.names, "apply": bench_apply.names,
             "clients": bench_clients.names, "bus": bench_bus.names,
             "defaults": bench_defaults.names}.get(options.what, bench_commands.names)()
    if options.what == "threads" and "BASELINE" in (options.only or ()) and options.against is None:
        parser.error("--only baseline needs --against")
    if options.only is not None and not set(options.only) <= names:
        parser.error("--only takes %s" % ", ".join(sorted(names)))
    if not set(options.pipelines) <= set(PIPELINES):
        parser.error("pipelines are 1, 16 and 64")
    if options.pairs < 1 or options.keys < 1000:
        parser.error("at least one pair and 1000 keys")
    if (os.cpu_count() or 1) < 2:
        parser.error("server and client need a core each")
    if options.load_pipeline < 1:
        parser.error("a pipeline is at least 1 deep")
    busy = os.getloadavg()[0]
    if busy > 0.7 and not options.json:
        terminal.say(terminal.paint("  the machine is busy (load %.1f): the figures are unreliable" % busy,
                                    "yellow"))
    every = {"throughput": throughput, "commands": bench_commands.commands, "memory": bench_memory.memory,
             "stalls": bench_stalls.stalls, "always": bench_log.always, "expiry": bench_expiry.expiry,
             "datasets": bench_datasets.datasets, "bus": bench_bus.bus, "search": bench_search.search,
             "proxy": bench_proxy.proxy, "archive": bench_archive.archive, "changes": bench_changes.changes,
             "standby": bench_standby.standby, "subscribe": bench_subscribe.subscribe,
             "everysec": bench_log.everysec, "snapshot": bench_snapshot.snapshot, "storm": bench_storm.storm,
             "fullsync": bench_replication.fullsync, "follow": bench_replication.follow, "json": bench_json.documents,
             "replica": bench_replication.replica, "unsharded": bench_unsharded.unsharded,
             "recovery": bench_log.recovery, "scripts": bench_scripts.scripts, "migration": bench_migration.migration,
             "threads": bench_threads.threads, "acl": bench_acl.acl, "quorum": bench_quorum.quorum,
             "hitrate": bench_hit_rate.hit_rate, "failover": bench_failover.failover, "clients": bench_clients.clients,
             "scaling": bench_scaling.scaling, "cores": bench_cores.cores, "latency": bench_latency.latency,
             "model": bench_model.model, "apply": bench_apply.apply, "defaults": bench_defaults.defaults,
             "steady": bench_steady.steady, "idle": bench_idle.idle, "pubsub": bench_pubsub.pubsub,
             "import": bench_import.live_import, "loads": bench_loads.loads, "defrag": bench_defrag.defrag}
    modes = {**every, "build": bench_build.build}
    parts = every.values() if options.what == "all" else [modes["loads"]] * with_loads + [modes[options.what]]
    result: Row = {"load_before": busy}
    try:
        for part in parts:
            result.update(part(options))
    except (OSError, RuntimeError, launcher.NotReady, resp.Error, subprocess.SubprocessError) as error:
        print("ops/bench: %s" % error, file=sys.stderr)
        return 1
    if options.json:
        print(json.dumps(result, indent=2))
    return 0


if __name__ == "__main__":
    termination.exit_on_sigterm()
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
