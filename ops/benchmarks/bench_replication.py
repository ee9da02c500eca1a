"""ops/bench fullsync, follow and replica: what a replica costs its primary, and how soon it holds everything."""

import argparse
import contextlib
import functools
import os
import time
from typing import Callable

import peers
import resp
import terminal
from benchmarks import bench_log, bench_peers, bench_snapshot, probe, servers
from benchmarks.bench_peers import Row

BOTH_CORES = {0, 1}
SERVER_CORE, CLIENT_CORE = 0, 1
VALUE = 100
REDIS: bench_peers.Directives = {
    "cluster-enabled": "no", "repl-diskless-sync": "yes", "repl-diskless-sync-delay": 0,
    "enable-debug-command": "local"}


def settled(server: servers.Server) -> bool:
    """Whether the server, a replica, has its primary's data and follows."""
    state = server.info("replication")
    return state["role"] == "slave" and state["master_link_status"] == "up"


def wait_for(condition: Callable[[], bool], seconds: float, text: str) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise RuntimeError("%s after %d s" % (text, seconds))
        time.sleep(0.005)


def introduce(primary: servers.Server, replica: servers.Server) -> tuple[str | int, ...]:
    """Makes them nodes of one cluster, if they are nodes of clusters; returns the command that attaches the replica."""
    if primary.directives["cluster-enabled"] == "no":
        return "REPLICAOF", "127.0.0.1", primary.port
    name = primary.call("CLUSTER", "MYID").decode()
    replica.call("CLUSTER", "MEET", "127.0.0.1", primary.port)
    wait_for(lambda: resp.fields(replica.call("CLUSTER", "INFO"))["cluster_state"] == "ok", 30,
             "%s: the nodes have not met" % primary.name)
    return "CLUSTER", "REPLICATE", name


def level(primary: servers.Server, replica: servers.Server) -> bool:
    """Whether the replica has received, and says so, all that the primary has."""
    state = primary.info("replication")
    offset = "offset=%s," % state["master_repl_offset"]
    return offset in state.get("slave0", "") + "," and settled(replica)


def attach(primary: servers.Server, replica: servers.Server) -> float:
    """Attaches it and waits until it has its primary's data and follows: seconds."""
    command = introduce(primary, replica)
    start = time.monotonic()
    replica.call(*command)
    # Its loop may be loading: what it answers late is late.
    wait_for(lambda: settled(replica), 600, "%s: the replica does not follow" % primary.name)
    return time.monotonic() - start


def compare(primary: servers.Server, replica: servers.Server) -> None:
    """Raises unless both hold the same."""
    wait_for(lambda: level(primary, replica), 60, "%s: the replica is behind" % primary.name)
    for words in (("DBSIZE",), ("DEBUG", "DIGEST")):
        ours, theirs = primary.call(*words), replica.call(*words)
        if ours != theirs:
            raise RuntimeError("%s: %s: the primary has %r, its replica %r"
                               % (primary.name, " ".join(words), ours, theirs))


# ---- Full synchronisation -------------------------------------------------------------------------------------------

def spent(server: servers.Server) -> float:
    """Seconds of CPU, with that of threads and children which have ended."""
    with open("/proc/%d/stat" % server.process.pid, encoding="ascii") as file:
        words = file.read().rpartition(")")[2].split()
    return sum(int(word) for word in words[11:15]) / os.sysconf("SC_CLK_TCK")


def one_fullsync(primary: servers.Server, replica: servers.Server, keys: int, calm_seconds: float, writes: bool) -> Row:
    with contextlib.ExitStack() as stack:
        load = stack.enter_context(bench_snapshot.load(primary, keys, 1)) if writes else None
        memory = stack.enter_context(bench_snapshot.Memory(primary))
        reader = stack.enter_context(probe.Probe(primary.port, keys, SERVER_CORE, CLIENT_CORE))
        calm = time.monotonic()
        time.sleep(calm_seconds)
        before = memory.reset()
        used = spent(primary), spent(replica)
        start = time.monotonic()
        seconds = attach(primary, replica)
        end = time.monotonic()
        if not writes and replica.call("DBSIZE") != keys:
            raise RuntimeError("%s: the replica follows without all of the keys" % primary.name)
        used = spent(primary) - used[0], spent(replica) - used[1]
        if load and load.poll() is not None:
            raise RuntimeError("%s: the load ended early" % primary.name)
        peak = memory.peak
    compare(primary, replica)
    reads, control = (probe.figures(samples.between(start, end)) for samples in (reader.server, reader.control))
    calm_reads = probe.figures(reader.server.between(calm, start))
    return {"seconds": seconds, "memory_more": peak / before - 1, "primary_cpu_seconds": used[0],
            "replica_cpu_seconds": used[1], "calm_p99_ms": calm_reads["p99_ms"], "p99_ms": reads["p99_ms"],
            "longest_ms": reads["longest_ms"], "control_longest_ms": control["longest_ms"]}


def fullsync(options: argparse.Namespace) -> Row:
    keys = options.sync_keys
    files = {} if options.appendfsync is None else {"appendonly": "yes", "appendfsync": options.appendfsync,
                                                    "auto-aof-rewrite-percentage": 0}
    ours = {"client-loops": 2, "storage-shards": 2, "enable-debug-command": "local", **files}
    # Unless told otherwise, a peer's replica writes what it receives to a file and loads that, which is slower.
    theirs = {**REDIS, **files, "repl-diskless-load": "on-empty-db"}

    def measure(writes: bool, peer: bench_peers.Directives, which: slice) -> dict[str, list[Row]]:
        runs: dict[str, list[Row]] = {}
        for _ in range(options.pairs):
            with bench_log.folder() as place:
                primaries, replicas = (
                    bench_peers.contestants(os.path.join(place, role), BOTH_CORES, options, skein=ours, peer=peer,
                                            empty=role == "replica")[which] for role in ("primary", "replica"))
                for primary, replica in zip(primaries, replicas):
                    with primary, replica:
                        primary.fill(0, keys, VALUE)
                        runs.setdefault(primary.name, []).append(
                            one_fullsync(primary, replica, keys, 1 if options.quick else 3, writes))
        return runs

    rows = []
    for writes in (False, True):
        runs = measure(writes, theirs, slice(None))
        seconds = bench_peers.compare_figure(runs, "seconds")
        if options.json:  # also has Redis with its default, a replica that loads from a file
            runs = {"skein": runs["skein"], "redis-server": measure(writes, {**REDIS, **files}, slice(1, 2))["redis"],
                    "redis, no file": runs["redis"], "valkey, no file": runs["valkey"]}
        rows.append({"writes": writes, "keys": keys, "runs": runs, "seconds": seconds,
                     "ratio": seconds["ratio_of_medians"],
                     "cells": {name: bench_log.middle(found) for name, found in runs.items()}})
        if not options.json:
            show_fullsync(rows[-1], first=len(rows) == 1)
    if not options.json:
        terminal.say()
        terminal.say("  %s values of %d bytes, from the command that attaches an empty replica until it follows and "
                     "holds them;" % (terminal.count(keys), VALUE))
        terminal.say("  all servers on both cores; Skein with two loops and two shards; digests were equal; "
                     "medians of %d in turns" % options.pairs)
        terminal.say("  memory: the primary's, over what it was; CPU: seconds that the primary and the replica spent")
    return {"fullsync": rows}


def show_fullsync(row: Row, first: bool) -> None:
    if first:
        terminal.say()
        terminal.say(terminal.paint("  %-13s %-15s %8s %9s %16s %20s %11s %11s" % (
            "", "", "seconds", "memory", "CPU s, both", "p99 ms, calm/during", "longest ms", "control ms"), "bold"))
    for name, cell in row["cells"].items():
        terminal.say("  %-13s %-15s %8.2f %+8.1f%% %7.2f / %6.2f %11.2f / %6.2f %11.2f %11.2f" % (
            "under writes" if row["writes"] else "at rest", name, cell["seconds"], cell["memory_more"] * 100,
            cell["primary_cpu_seconds"], cell["replica_cpu_seconds"], cell["calm_p99_ms"], cell["p99_ms"],
            cell["longest_ms"], cell["control_longest_ms"]))
    terminal.say("  %-13s ratio of seconds: %s" % ("", bench_peers.ratio_text(row["seconds"])))


# ---- Replicating from Redis -----------------------------------------------------------------------------------------

def fill_mixed(server: servers.Server, keys: int) -> None:
    """Half of the keys are strings, half of those with a TTL. The others are small collections of the other types."""
    elements = ["element:%d" % number for number in range(8)]
    pairs = [word for number, element in enumerate(elements) for word in (str(number), element)]
    server.fill(0, keys // 4, VALUE)
    server.write(0, keys // 4, "SET", "expiring:__rand_int__", "__rand_int__", "EX", 100000)
    for command, words in (("HSET", pairs), ("RPUSH", elements), ("SADD", elements), ("ZADD", pairs)):
        server.write(0, keys * 3 // 25, command, command.lower() + ":__rand_int__", *words)
    server.write(0, keys // 50, "XGROUP", "CREATE", "stream:__rand_int__", "group", 0, "MKSTREAM")


def one_follow(primary: servers.Server, replica: servers.Server, writes: int) -> Row:
    before = spent(replica)
    seconds = attach(primary, replica)
    synchronized = spent(replica)
    if replica.call("DBSIZE") != primary.call("DBSIZE"):
        raise RuntimeError("%s: the replica follows without all of the keys" % replica.name)
    primary.fill(0, writes, VALUE)
    wait_for(lambda: level(primary, replica), 60, "%s: the replica is behind" % replica.name)
    return {"seconds": seconds, "cpu_seconds": synchronized - before,
            "us_per_write": (spent(replica) - synchronized) * 1e6 / writes}


def follow(options: argparse.Namespace) -> Row:
    keys = options.sync_keys
    files = {} if options.appendfsync is None else {"appendonly": "yes", "appendfsync": options.appendfsync,
                                                    "auto-aof-rewrite-percentage": 0}
    ours = {"cluster-enabled": "no", **files, "repl-diskless-load": "on-empty-db"}
    theirs = {**REDIS, **files, "repl-diskless-load": "on-empty-db"}
    runs: dict[str, list[Row]] = {}
    with bench_log.folder() as place, servers.Server("primary", os.path.join(place, "primary"), BOTH_CORES, REDIS,
                                                     redis=True, binary=peers.redis()) as primary:
        fill_mixed(primary, keys)
        for _ in range(options.pairs):
            # Valkey cannot load the RDB files of Redis 8.
            for replica in bench_peers.contestants(place, BOTH_CORES, options, skein=ours, peer=theirs)[:2]:
                with replica:
                    runs.setdefault(replica.name, []).append(one_follow(primary, replica, keys // 4))
                wait_for(lambda: primary.info("replication")["connected_slaves"] == "0", 60, "a replica remains")
    labels = {"seconds": "full synchronization, seconds", "cpu_seconds": "the replica's CPU time for it, seconds",
              "us_per_write": "the replica's CPU time for a SET, µs"}
    compared = {figure: bench_peers.compare_figure(runs, figure) for figure in labels}
    if not options.json:
        bench_peers.show_head("replica of Redis", compared["seconds"])
        for figure, label in labels.items():
            bench_peers.show(label, compared[figure])
        bench_peers.show_notes(
            "%s keys of all types; all servers on both cores; medians of %d" % (terminal.count(keys), options.pairs),
            "the primary has repl-diskless-sync yes, and both replicas repl-diskless-load on-empty-db")
    return {"follow": {"keys": keys, **compared}}


# ---- What one replica costs -----------------------------------------------------------------------------------------

def one_replica(primary: servers.Server, replica: servers.Server | None, requests: int) -> Row:
    before = primary.cpu_by_thread()
    rate, p99 = bench_log.write(primary, 16, requests, size=VALUE)
    if replica:
        wait_for(functools.partial(level, primary, replica), 60, "%s: the replica is behind" % primary.name)
    after = primary.cpu_by_thread()
    spent = {name: (after[name] - before.get(name, 0)) * 1e6 / requests for name in after}
    return {"loop_us_per_op": spent["main" if primary.redis else "loop"], "all_us_per_op": sum(spent.values()),
            "ops_per_second": rate, "write_p99_ms": p99}


def replica(options: argparse.Namespace) -> Row:
    requests = 250000 if options.quick else 2000000
    one = {"client-loops": 1, "storage-shards": 1, "cluster-enabled": "no", "enable-debug-command": "local"}
    everysec = {"appendonly": "yes", "appendfsync": "everysec", "auto-aof-rewrite-percentage": 0}
    # With the last one replies wait until the replica has the write, which the peers do not offer.
    forms: dict[str, bench_peers.Directives] = {
        "no files": {}, "everysec": everysec, "confirmed": {**everysec, "write-commit": "replica"}}
    rows: list[Row] = []
    for form, files in forms.items():
        runs: dict[str, dict[str, list[Row]]] = {"alone": {}, "with a replica": {}}
        with bench_log.folder() as place:
            # The replicas share the client's core.
            alone, followed, followers = (
                bench_peers.contestants(os.path.join(place, role), core, options, files, one, REDIS,
                                        empty=role == "replica")[:1 if "write-commit" in files else None]
                for role, core in (("alone", SERVER_CORE), ("primary", SERVER_CORE), ("replica", CLIENT_CORE)))
            cases: list[tuple[str, servers.Server, servers.Server | None]] = [("alone", each, None) for each in alone]
            cases += [("with a replica", *both) for both in zip(followed, followers)]
            with bench_peers.running(alone + followed + followers):
                for _, primary, follower in cases:
                    primary.fill(0, bench_log.KEYS, VALUE)
                    if follower:
                        attach(primary, follower)
                    one_replica(primary, follower, requests // 10)
                for _ in range(options.pairs):
                    for case, primary, follower in cases:
                        runs[case].setdefault(primary.name, []).append(one_replica(primary, follower, requests))
                for both in zip(followed, followers):
                    compare(*both)
        by_server, compared = {}, {}
        for name in runs["alone"]:
            own = {"alone": runs["alone"][name], "followed": runs["with a replica"][name]}
            without, with_one = map(bench_log.middle, own.values())
            by_server[name] = {"files": form, "alone": without, "followed": with_one, "runs": own,
                               "loop_cpu_ratio": with_one["loop_us_per_op"] / without["loop_us_per_op"],
                               "all_cpu_ratio": with_one["all_us_per_op"] / without["all_us_per_op"]}
        if len(alone) > 1:
            compared["cpu_with_replica"] = bench_peers.compare_figure(runs["with a replica"], "all_us_per_op")
        if not options.json:
            show_replica(by_server, compared, first=not rows)
        rows += bench_peers.server_rows(by_server, compared)
    if not options.json:
        bench_peers.show_notes(
            "confirmed: everysec with write-commit replica, so that replies wait for the replica",
            "medians of %d rounds of %s writes of %d bytes; the primary on core %d, its replica and the client on %d"
            % (options.pairs, terminal.count(requests), VALUE, SERVER_CORE, CLIENT_CORE),
            "CPU time of the primary alone; a peer's loop is its main thread")
    return {"replica": rows}


def show_replica(by_server: dict[str, Row], compared: Row, first: bool) -> None:
    if first:
        terminal.say()
        terminal.say(terminal.paint("  %-16s %-9s %-14s %13s %18s %10s" % (
            "SET, pipeline 16", "files", "", "loops, µs/op", "all threads, µs/op", "ops/s"), "bold"))
    for case, key in (("alone", "alone"), ("with a replica", "followed")):
        for name, row in by_server.items():
            cell = row[key]
            terminal.say("  %-16s %-9s %-14s %13.3f %18.3f %10s" % (
                name, row["files"], case, cell["loop_us_per_op"], cell["all_us_per_op"],
                terminal.count(cell["ops_per_second"])))
    if compared:
        terminal.say("  %-16s ratio of CPU time with a replica: %s"
                     % ("", bench_peers.ratio_text(compared["cpu_with_replica"])))
