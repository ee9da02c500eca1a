"""ops/bench unsharded: the CPU time of an unsharded primary, against a standalone one with the same replicas."""

import argparse
import contextlib
import functools
import os
import subprocess
from typing import Iterator

from benchmarks import bench_log, bench_peers, bench_replication, servers
from benchmarks.bench_peers import SKEIN, Directives, Row
from benchmarks.bench_replication import CLIENT_CORE, SERVER_CORE, VALUE

KEYS = 100000
KEY = "key:__rand_int__"
GOAL = 1 / 1.05
COMMON: Directives = {**bench_peers.ONE_LOOP, "appendonly": "yes", "appendfsync": "everysec",
                      "auto-aof-rewrite-percentage": 0, "enable-debug-command": "local"}
TOPOLOGIES: dict[str, Directives] = {SKEIN: {"cluster-sharding": "no"}, "standalone": {"cluster-enabled": "no"}}
LOADS = {"GET": ["GET", KEY],
         "SET": ["SET", KEY, "x" * VALUE],
         "MSET of 3 keys": ["MSET", *[KEY, "x" * VALUE] * 3],
         "EVAL with 2 keys": ["EVAL", "return redis.call('SET', KEYS[1], redis.call('GET', KEYS[2]))", "2", KEY, KEY]}


@contextlib.contextmanager
def _group(place: str, name: str) -> Iterator[list[servers.Server]]:
    """A primary, then its two replicas, which share the client's core."""
    nodes = [servers.Server(name, os.path.join(place, name, str(index)), CLIENT_CORE if index else SERVER_CORE,
                            {**COMMON, **TOPOLOGIES[name]}, empty=index != 0) for index in range(3)]
    with bench_peers.running(nodes):
        for replica in nodes[1:]:
            bench_replication.attach(nodes[0], replica)
        nodes[0].fill(0, KEYS, VALUE)
        yield nodes
        for replica in nodes[1:]:
            bench_replication.compare(nodes[0], replica)


def _caught_up(nodes: list[servers.Server]) -> bool:
    return len({node.info("replication")["master_repl_offset"] for node in nodes}) == 1


def _cost(nodes: list[servers.Server], words: list[str], pipeline: int, requests: int) -> float:
    """Microseconds per request, over all threads of the primary. The client fails at an error reply."""
    primary = nodes[0]
    before = primary.cpu()
    subprocess.run(["taskset", "-c", str(CLIENT_CORE), "redis-benchmark", "-p", str(primary.port), "-n", str(requests),
                    "-P", str(pipeline), "-c", str(bench_log.CLIENTS), "-r", str(KEYS), "--csv", *words],
                   stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, timeout=600, check=True)
    bench_replication.wait_for(functools.partial(_caught_up, nodes), 60, "%s: a replica is behind" % primary.name)
    return float(primary.cpu() - before) * 1e6 / requests


def unsharded(options: argparse.Namespace) -> Row:
    rows: list[Row] = []
    with bench_log.folder() as place, contextlib.ExitStack() as stack:
        groups = {name: stack.enter_context(_group(place, name)) for name in TOPOLOGIES}
        for pipeline in options.command_pipelines:
            requests = (48000 if pipeline == 1 else 320000) // (8 if options.quick else 1)
            for label, words in LOADS.items():
                runs: dict[str, list[float]] = {name: [] for name in groups}
                for nodes in groups.values():
                    _cost(nodes, words, pipeline, requests // 10)
                for turn in range(options.pairs):
                    for name in sorted(groups, reverse=turn % 2 == 1):
                        runs[name].append(_cost(groups[name], words, pipeline, requests))
                compared = bench_peers.compare(runs)
                if not options.json:
                    if not rows:
                        bench_peers.show_head("CPU time of the primary, µs per request", compared)
                    bench_peers.show("%s, pipeline %d" % (label, pipeline), compared)
                rows.append({"load": label, "pipeline": pipeline, "goal": GOAL, **compared})
    if not options.json:
        bench_peers.show_notes(
            "skein: cluster-sharding no; standalone: cluster-enabled no; both with two replicas, appendfsync everysec",
            "medians of %d rounds; the goal is a ratio of at least %.2f" % (options.pairs, GOAL))
    return {"unsharded": rows}
