"""ops/bench: Skein beside redis-server 7.0, on the same machine, in turns.

  ops/bench           operations a second, server CPU time an operation, p99: SET and GET at pipeline 1, 16 and 64
  ops/bench commands    server CPU time an operation of each command on data, at pipeline 1 and 16; --only HSET,HGET
  ops/bench scripts   server CPU time of a rate limiter's script, of a hand-over by BLPOP (with its latency) and of a job
                      through bee-queue; --only limiter,handover,queue
  ops/bench memory    bytes a key, for 16-byte names and 16-byte values, and a field of hashes
  ops/bench stalls    the longest single command, as the loop's CPU time, while a table grows and shrinks, and on one large
                      hash and string while they grow, are copied, saved and deleted; memory while they are saved
  ops/bench always    appendfsync always: writes a second and their p99, and p99 of reads beside them
  ops/bench everysec  what the append-only file costs the loops, as CPU time an operation; the writers' beside it
  ops/bench snapshot  memory, p99 and the longest wait while BGSAVE and BGREWRITEAOF run under a load of writes
  ops/bench storm       what a storm on the bus costs the loops, p99 and heartbeats, with bus-io-threads auto and 0 in pairs
  ops/bench fullsync  how soon an empty replica holds two million values, and what the primary's clients and memory feel
  ops/bench replica   what one replica costs its primary, as CPU time an operation at pipeline 16
  ops/bench migration 1000 slots with a million keys move under load: time, errors, p99, pause of writes, CPU time a key
  ops/bench recovery  the time of a restart, from the log, a rewritten log and an RDB file

The server is pinned to one core and the client (redis-benchmark, one thread) to another; both servers are cluster nodes
that own all slots, without persistence unless that is what is measured. Runs alternate, A B A B; medians are reported.
"""

import argparse
import csv
import io
import json
import os
import statistics
import subprocess
import sys
import tempfile

import bench_commands
import bench_log
import bench_memory
import bench_migration
import bench_replication
import bench_scripts
import bench_snapshot
import bench_stalls
import bench_storm
import launcher
import resp
import servers
import terminal

PIPELINES = (1, 16, 64)
COMMANDS = ("SET", "GET")
REQUESTS = {1: 200000, 16: 2000000, 64: 4000000}  # about three seconds of redis-server each
GOALS = {1: 1.1, 16: 2.0, 64: 3.0}  # CPU time of redis-server an operation, in that of one loop and one shard
SERVER_CORE, CLIENT_CORE = 0, 1


def one_run(server, command, pipeline, requests, keys, clients):
    """One run of redis-benchmark; (operations a second, CPU microseconds an operation, p99 in milliseconds)."""
    before = server.cpu()
    done = subprocess.run(
        ["taskset", "-c", str(CLIENT_CORE), "redis-benchmark", "-p", str(server.port), "-t", command.lower(), "-n",
         str(requests), "-P", str(pipeline), "-c", str(clients), "-d", "16", "-r", str(keys), "--csv"],
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=600, check=False)
    spent = server.cpu() - before
    rows = list(csv.DictReader(io.StringIO(done.stdout)))
    if done.returncode != 0 or len(rows) != 1:
        raise RuntimeError("redis-benchmark against %s failed:\n%s%s" % (server.name, done.stdout, done.stderr))
    return float(rows[0]["rps"]), spent * 1e6 / requests, float(rows[0]["p99_latency_ms"])


def medians(runs):
    return {"ops_per_second": statistics.median(run[0] for run in runs),
            "cpu_us_per_op": statistics.median(run[1] for run in runs),
            "p99_ms": statistics.median(run[2] for run in runs), "runs": runs}


def key_of(peer):
    """Where the results name what Skein is measured against."""
    return "redis" if peer.redis else "peer"


def measure_pair(skein, peer, options):
    """All cells of one pair of servers."""
    cells = []
    for pipeline in options.pipelines:
        for command in COMMANDS:
            requests = REQUESTS[pipeline] // (8 if options.quick else 1)
            runs = {skein: [], peer: []}
            # The first of each warms caches and buffers, and is not counted.
            for server in (skein, peer):
                one_run(server, command, pipeline, requests // 10, options.keys, options.clients)
            for _ in range(options.pairs):
                for server in (skein, peer):
                    runs[server].append(one_run(server, command, pipeline, requests, options.keys, options.clients))
            ours, theirs = medians(runs[skein]), medians(runs[peer])
            cell = {"command": command, "pipeline": pipeline, "skein": ours, key_of(peer): theirs,
                    "ops_ratio": ours["ops_per_second"] / theirs["ops_per_second"],
                    "cpu_ratio": theirs["cpu_us_per_op"] / ours["cpu_us_per_op"]}
            cells.append(cell)
            if not options.json:
                show_cell(cell, skein.name, peer)
    return cells


HEAD = "  %-4s %8s   %12s %9s %8s   %12s %9s %8s   %7s %7s"
LINE = "  %-4s %8d   %12s %9.3f %8.3f   %12s %9.3f %8.3f   %6.2fx %s"


def show_head(name, peer):
    terminal.say(terminal.paint("  %-4s %8s   %-31s   %-31s   %s" % ("", "", name, peer, "better by"), "bold"))
    terminal.say(terminal.paint(HEAD % ("", "pipeline", "ops/s", "µs/op", "p99 ms", "ops/s", "µs/op", "p99 ms", "ops/s",
                                        "CPU"), "dim"))


def show_cell(cell, name, peer):
    ours, theirs, ratio = cell["skein"], cell[key_of(peer)], cell["cpu_ratio"]
    text = "%6.2fx" % ratio
    if peer.redis and name.endswith("1 loop, 1 shard"):
        text = terminal.paint(text, "green" if ratio >= GOALS[cell["pipeline"]] else "yellow")
    terminal.say(LINE % (cell["command"], cell["pipeline"], terminal.count(ours["ops_per_second"]),
                         ours["cpu_us_per_op"], ours["p99_ms"], terminal.count(theirs["ops_per_second"]),
                         theirs["cpu_us_per_op"], theirs["p99_ms"], cell["ops_ratio"], text))


def plural(count, word):
    return "%d %s%s" % (count, word, "" if count == 1 else "s")


def throughput(options):
    layouts = []
    for text in options.layouts.split(","):
        loops, shards = (int(part) for part in text.split("x"))
        layouts.append((loops, shards))
    shared = {} if options.appendfsync is None else {"appendonly": "yes", "appendfsync": options.appendfsync}
    results = []
    with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder:
        for loops, shards in layouts:
            name = "skein, %s, %s" % (plural(loops, "loop"), plural(shards, "shard"))
            layout = {"client-loops": loops, "storage-shards": shards}
            with servers.Server(name, os.path.join(folder, "skein"), SERVER_CORE, {**layout, **shared}) as skein, \
                    servers.peer(os.path.join(folder, "peer"), SERVER_CORE, shared, options, layout) as peer:
                for server in (skein, peer):
                    server.fill(0, options.keys)
                if not options.json:
                    terminal.say()
                    show_head(name, peer.name)
                results.append({"loops": loops, "shards": shards, "cells": measure_pair(skein, peer, options)})
    if not options.json:
        terminal.say()
        terminal.say("  medians of %s in turns; %s keys, %d connections; the server on core %d, the client on core %d"
                     % (plural(options.pairs, "run"), terminal.count(options.keys), options.clients, SERVER_CORE,
                        CLIENT_CORE))
        terminal.say("  CPU: what the other spends on an operation, in units of what Skein spends, all threads")
        terminal.say("  where the client is the limit, operations a second do not tell the servers apart: CPU does")
    return {"throughput": results}


def main():
    parser = argparse.ArgumentParser(prog="ops/bench", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", nargs="?", default="throughput",
                        choices=("throughput", "commands", "memory", "stalls", "always", "everysec", "snapshot", "storm",
                                 "fullsync", "replica", "recovery", "scripts", "migration", "all"))
    parser.add_argument("--quick", action="store_true", help="an eighth of the work: a first look")
    parser.add_argument("--json", action="store_true", help="results as JSON on standard output, instead of tables")
    parser.add_argument("--pairs", type=int, help="runs of each server a cell (5; 2 with --quick)")
    parser.add_argument("--layouts", default="1x1,1x4,2x2", metavar="LxS,...",
                        help="client loops x storage shards to measure (1x1,1x4,2x2)")
    parser.add_argument("--pipelines", type=lambda text: [int(part) for part in text.split(",")],
                        metavar="P,...", help="of 1, 16 and 64 (all; with commands 1,16)")
    parser.add_argument("--only", type=lambda text: text.upper().split(","), metavar="NAME,...",
                        help="with commands and scripts: these")
    parser.add_argument("--against", metavar="PATH", type=os.path.abspath,
                        help="another build of skein-node as the peer, instead of redis-server: with throughput, commands, "
                             "scripts, memory")
    parser.add_argument("--keys", type=int,
                        help="keys that commands choose among (1,000,000); with memory, fullsync, migration: keys written")
    parser.add_argument("--slots", type=int, help="with migration: slots that move (1000)")
    parser.add_argument("--valkey", metavar="PATH", type=os.path.abspath,
                        help="with migration: a valkey-server, 9.0 or newer, to measure as well")
    parser.add_argument("--clients", type=int, default=50, help="connections (50)")
    parser.add_argument("--appendfsync", choices=("always", "everysec", "no"), help="measure with the append-only file")
    parser.add_argument("--load-pipeline", type=int, default=1, metavar="P", help="with snapshot: of the writes (1)")
    parser.add_argument("--no-install", action="store_true", help="do not look for missing packages")
    options = parser.parse_args()
    options.pairs = options.pairs or (2 if options.quick else 5)
    options.memory_keys = [options.keys] if options.keys else ([200000] if options.quick else [1000000, 10000000])
    options.memory_fields = options.keys or 500000
    options.sync_keys = options.keys or (250000 if options.quick else 2000000)
    options.migration_keys = options.keys or (125000 if options.quick else 1000000)
    if options.slots is None:
        options.slots = 125 if options.quick else 1000
    if not 0 < options.slots < servers.SLOTS:
        parser.error("--slots takes 1 to %d" % (servers.SLOTS - 1))
    if options.valkey is not None and (options.what not in ("migration", "all") or
                                       not os.access(options.valkey, os.X_OK)):
        parser.error("--valkey names a program, and is for migration")
    options.keys = options.keys or 1000000
    options.command_pipelines = options.pipelines or [1, 16]
    options.pipelines = options.pipelines or list(PIPELINES)
    if options.against is not None and (options.what not in ("throughput", "commands", "scripts", "memory") or
                                        not os.access(options.against, os.X_OK)):
        parser.error("--against names a program, and is for throughput, commands, scripts and memory")
    names = bench_scripts.names() if options.what == "scripts" else bench_commands.names()
    if options.only is not None and not set(options.only) <= names:
        parser.error("--only takes %s" % ", ".join(sorted(names)))
    if not set(options.pipelines) <= set(PIPELINES):
        parser.error("pipelines are 1, 16 and 64")
    if options.pairs < 1 or options.keys < 1000:
        parser.error("at least one pair and 1000 keys")
    if os.cpu_count() < 2:
        parser.error("server and client need a core each")
    if options.load_pipeline < 1:
        parser.error("a pipeline is at least 1 deep")
    busy = os.getloadavg()[0]
    if busy > 0.7 and not options.json:
        terminal.say(terminal.paint("  the machine is busy (load %.1f): the figures are not to be trusted" % busy, "yellow"))
    every = {"throughput": throughput, "commands": bench_commands.commands, "memory": bench_memory.memory,
             "stalls": bench_stalls.stalls, "always": bench_log.always,
             "everysec": bench_log.everysec, "snapshot": bench_snapshot.snapshot, "storm": bench_storm.storm,
             "fullsync": bench_replication.fullsync, "replica": bench_replication.replica,
             "recovery": bench_log.recovery, "scripts": bench_scripts.scripts, "migration": bench_migration.migration}
    parts = every.values() if options.what == "all" else [every[options.what]]
    result = {"load_before": busy}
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
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
