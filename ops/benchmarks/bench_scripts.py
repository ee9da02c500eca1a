"""ops/bench scripts: what a rate limiter, BLPOP wake-ups, a job queue and blocked clients cost the server, compared
with the peers or another build. LOADS is the table of what is measured."""

import argparse
import contextlib
import os
import resource
import subprocess
import tempfile
import time
from typing import Any, Callable, NamedTuple, Sequence

import process
import resp
from benchmarks import bench_commands, bench_peers, servers
from benchmarks.bench_commands import CLIENT_CORE, SERVER_CORE
from toolchain import bazel

LIMITER = """
local count = redis.call('INCR', KEYS[1])
redis.call('PEXPIRE', KEYS[1], ARGV[1])
return {count, redis.call('PTTL', KEYS[1])}
"""
CPU = "CPU µs"
WAITERS = 10000

Figures = dict[str, float]  # of one run, by what the table calls them; less is better


def limiter(server: servers.Server, count: int, options: argparse.Namespace) -> Figures:
    """EVALSHA at pipeline 16, for as many users as a tenth of --keys."""
    command = "EVALSHA %s 1 user:N 600000" % server.call("SCRIPT", "LOAD", LIMITER).decode()
    bench_commands.benchmark(server, command, 16, count, options.keys // 10, options.clients)
    return {}


def handover(server: servers.Server, count: int, _: argparse.Namespace) -> Figures:
    """Two clients pass an element to and fro. Each sends its RPUSH and its next BLPOP in one write, so that it waits
    before the other can push. The latency is from that write until the other has the element."""
    took = []
    with resp.Client(server.port) as one, resp.Client(server.port) as other:
        turns = [(giver, resp.encode("RPUSH", theirs, "element") + resp.encode("BLPOP", own, 0), taker, theirs)
                 for giver, own, taker, theirs in ((one, b"one", other, b"other"), (other, b"other", one, b"one"))]
        other.send("BLPOP", "other", 0)
        for number in range(count):
            giver, request, taker, key = turns[number % 2]
            began = time.perf_counter()
            giver.send_raw(request)
            taken = taker.reply()
            took.append((time.perf_counter() - began) * 1e6)
            if taken != [key, b"element"] or giver.reply() != 1:
                raise RuntimeError("%s hands over %r" % (server.name, taken))
    took.sort()
    return {"p50 µs": took[count // 2], "p99 µs": took[count * 99 // 100]}


def queue(server: servers.Server, count: int, _: argparse.Namespace) -> Figures:
    """Jobs are added, worked on and reported by the bee-queue of tests/apps."""
    modules = bazel.ROOT / "tests" / "apps" / "js" / "node_modules"
    subprocess.run(["node", str(bazel.ROOT / "ops" / "benchmarks" / "bench_queue.js"), str(server.port), str(count)],
                   env=dict(os.environ, NODE_PATH=str(modules)), stdin=subprocess.DEVNULL, timeout=600, check=True)
    return {}


def waiters(server: servers.Server, count: int, options: argparse.Namespace) -> Figures:
    """SET at pipeline 16 while ten thousand clients wait for a key each, and how many times that is of SET alone."""
    def cost(waiting: int) -> float:
        if not process.wait_until(lambda: int(server.info("clients")["blocked_clients"]) == waiting, 60):
            raise RuntimeError("%s does not hold %d waiting clients" % (server.name, waiting))
        before = server.cpu()
        bench_commands.benchmark(server, "SET user:N value", 16, count, options.keys // 10, options.clients)
        return (server.cpu() - before) * 1e6 / count

    server.call("CONFIG", "SET", "maxclients", WAITERS + options.clients + 100)
    cost(0)  # makes the keys
    alone = cost(0)
    with contextlib.ExitStack() as stack:
        for number in range(WAITERS):
            client = stack.enter_context(resp.Client(server.port))
            client.call("PING")  # no faster than they are accepted
            client.send("BLPOP", "queue:%d" % number, 600)
        beside = cost(WAITERS)
    return {CPU: beside, "/ alone": beside / alone}


class Load(NamedTuple):
    run: Callable[[servers.Server, int, argparse.Namespace], Figures]
    operations: int  # of a run
    goal: float  # CPU time of a peer, in that of Skein; the goal of a latency is 1
    parts: int = 1  # of a run, each paired by itself: the machine changes its pace from second to second


LOADS = {"limiter": Load(limiter, 640000, 2.0), "handover": Load(handover, 40000, 1.1, parts=20),
         "queue": Load(queue, 100000, 1.3), "waiters": Load(waiters, 1280000, 1.0)}


def names() -> set[str]:
    return {name.upper() for name in LOADS}


def one_run(server: servers.Server, load: Load, count: int, options: argparse.Namespace) -> Figures:
    server.call("FLUSHALL", "SYNC")
    errors, before = server.info("errorstats"), server.cpu()
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {CLIENT_CORE})
    try:
        figures = load.run(server, count, options)
    finally:
        os.sched_setaffinity(0, cores)
    spent = server.cpu() - before
    if server.info("errorstats") != errors:
        raise RuntimeError("%s answers with errors: %s" % (server.name, server.info("errorstats")))
    return {CPU: spent * 1e6 / count, **figures}


def measure(contestants: Sequence[servers.Server], name: str, options: argparse.Namespace) -> list[dict[str, Any]]:
    """A cell for each figure of a load."""
    load = LOADS[name]
    count = load.operations // (8 if options.quick else 1) // load.parts
    runs: dict[str, list[Figures]] = {server.name: [] for server in contestants}
    for server in contestants:  # warms caches and buffers
        one_run(server, load, count // 10, options)
    for _ in range(options.pairs * load.parts):
        for server in contestants:
            runs[server.name].append(one_run(server, load, count, options))
    compared = {figure: bench_peers.compare_figure(runs, figure) for figure in runs[bench_peers.SKEIN][0]}
    return [{"load": name, "operations": count, "figure": figure, **one, **bench_peers.first_pair(one),
             "goal": load.goal if options.against is None and figure == CPU else 1.0}
            for figure, one in compared.items()]


def scripts(options: argparse.Namespace) -> dict[str, Any]:
    """The table; each load has servers of its own."""
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    results: list[dict[str, Any]] = []
    for name in LOADS:
        if options.only is not None and name.upper() not in options.only:
            continue
        with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder, \
                bench_peers.running(bench_peers.contestants(folder, SERVER_CORE, options)) as contestants:
            for cell in measure(contestants, name, options):
                results.append(cell)
                if options.json:
                    continue
                if len(results) == 1:
                    bench_peers.show_head("per operation", cell)
                bench_peers.show("%(load)s: %(figure)s" % cell, cell)
    return {"scripts": results}
