"""ops/bench clients: the longest time without an acknowledged write for client libraries, after the primary fails.

All libraries write to the same primary, beside the raw writers of `ops/bench failover`.
"""

import argparse
import concurrent.futures
import contextlib
import dataclasses
import itertools
import math
import pathlib
import signal
import statistics
import time

import launcher
import peers
import ports
import process
import resp
import terminal
from benchmarks import bench_failover, bench_log, bench_peers, library_writers, servers
from benchmarks.bench_peers import Row

RAW = "raw client"
FAULTS = {"killed": signal.SIGKILL, "frozen": signal.SIGSTOP}
CASES = [(server, fault) for server in ("Skein", "Valkey") for fault in FAULTS]
CALM_WRITES = 40  # of each writer, before the fault and after it
MAX_SECONDS = 60
STUCK_SECONDS = 15  # after the raw client has resumed


@dataclasses.dataclass
class Deployment:
    copies: list[launcher.Server]  # of the first shard, beginning with its primary
    ports: list[int]  # that clients are given, beginning with one of the victims
    victims: list[launcher.Server]


class _Sentinel(launcher.Server):
    """Valkey Sentinel, which needs a file that it can rewrite."""

    def __init__(self, folder: pathlib.Path, primary: launcher.Server) -> None:
        super().__init__(peers.valkey(), folder)
        (folder / "sentinel.conf").write_text(
            "bind 127.0.0.1\nport %d\nsentinel monitor mymaster 127.0.0.1 %d 2\n" % (self.port, primary.port))

    def command(self) -> list[str]:
        return [self.binary, str(self.folder / "sentinel.conf"), "--sentinel"]


def names() -> set[str]:
    return {mode.upper() for mode in library_writers.LIBRARIES}


def _cluster(stack: contextlib.ExitStack, place: pathlib.Path, server: str) -> Deployment:
    setup = bench_failover.SETUPS["QUORUM-2" if server == "Skein" else "VALKEY"]
    nodes = stack.enter_context(bench_failover.cluster(str(place), setup))

    def all_listed(node: launcher.Server) -> bool:
        return all(len(shard[2:]) == setup.copies for shard in node.call("CLUSTER", "SLOTS"))

    # GLIDE does not connect while the nodes disagree.
    for node in nodes:
        node.await_condition(lambda: all_listed(node), "does not list all replicas")
    return Deployment(nodes[::setup.shards], [node.port for node in nodes], nodes[:1])


def _unsharded_skein(stack: contextlib.ExitStack, place: pathlib.Path) -> Deployment:
    sentinel_ports = [ports.reserve() for _ in range(3)]
    nodes = [launcher.Server(servers.built_node(), place / str(port), None, cluster_sharding="no", appendonly="yes",
                             write_commit="quorum", sentinel_port=port) for port in sentinel_ports]
    for node in nodes:
        stack.enter_context(node)
    bench_failover.join(nodes, bench_failover.SETUPS["QUORUM-3"])
    return Deployment(nodes, sentinel_ports, nodes[:1])


def _valkey_with_sentinels(stack: contextlib.ExitStack, place: pathlib.Path) -> Deployment:
    nodes = [stack.enter_context(launcher.Server(peers.valkey(), place / str(index), None, appendonly="yes"))
             for index in range(3)]
    for node in nodes[1:]:
        node.call("REPLICAOF", "127.0.0.1", nodes[0].port)
    for node in nodes[1:]:
        node.await_condition(lambda: node.info()["master_link_status"] == "up", "does not synchronize")
    sentinels = [stack.enter_context(_Sentinel(place / ("sentinel-%d" % index), nodes[0])) for index in range(3)]
    for sentinel in sentinels:
        sentinel.await_condition(lambda: resp.fields(sentinel.call("INFO"))["master0"].endswith("slaves=2,sentinels=3"),
                                 "does not find the other servers")
    # Skein's Sentinel port fails with its node, so the primary's Sentinel fails too.
    return Deployment(nodes, [sentinel.port for sentinel in sentinels], [nodes[0], sentinels[0]])


def _deploy(stack: contextlib.ExitStack, place: pathlib.Path, mode: str, server: str) -> Deployment:
    if mode == "cluster":
        return _cluster(stack, place, server)
    return _unsharded_skein(stack, place) if server == "Skein" else _valkey_with_sentinels(stack, place)


def _start_writers(stack: contextlib.ExitStack, place: pathlib.Path, mode: str,
                   deployment: Deployment) -> dict[str, list[float]]:
    """The times of each writer's acknowledged writes. The lists keep growing."""
    writers = {}
    for library, settings in itertools.product(library_writers.LIBRARIES[mode], ("default", "tuned")):
        writer = library_writers.Writer(library, mode, settings, deployment.ports, place)
        stack.callback(writer.close)
        # One at a time, because starting them all would take long enough for a connection to time out.
        if not process.wait_until(lambda: writer.acknowledged, MAX_SECONDS):
            raise RuntimeError("no writes from " + writer.describe())
        writers[writer.name] = writer.acknowledged
    raw = stack.enter_context(bench_failover.raw_writers([bench_failover.copy_of(one) for one in deployment.copies]))
    return {RAW: raw, **writers}


def _writes_since(times: list[float], since: float) -> bool:
    return len(times) >= CALM_WRITES and times[-CALM_WRITES] > since


def _await_writes(writers: list[list[float]], since: float, seconds: float) -> None:
    process.wait_until(lambda: all(_writes_since(times, since) for times in writers), seconds, 0.2)


def _outages(mode: str, server: str, fault: str) -> dict[str, float]:
    """Each writer's outage in seconds; infinite if it is stuck."""
    with bench_log.folder() as folder, contextlib.ExitStack() as stack:
        deployment = _deploy(stack, pathlib.Path(folder), mode, server)
        writers = _start_writers(stack, pathlib.Path(folder), mode, deployment)
        _await_writes([*writers.values()], time.monotonic(), MAX_SECONDS)
        for victim in deployment.victims:
            victim.process.send_signal(FAULTS[fault])
        began = time.monotonic()
        _await_writes([writers[RAW]], began, MAX_SECONDS)
        _await_writes([*writers.values()], began, STUCK_SECONDS)
        outages = {name: bench_failover.longest_gap(times, began) if _writes_since(times, began) else math.inf
                   for name, times in writers.items()}
    return outages


def _round(mode: str) -> list[dict[str, float]]:
    """The outages of each of the CASES."""
    # Retrying clients use enough CPU time to distort an outage of a second, but not one of twenty.
    skein = [_outages(mode, "Skein", fault) for fault in FAULTS]
    with concurrent.futures.ThreadPoolExecutor(len(FAULTS)) as pool:
        return [*skein, *pool.map(lambda fault: _outages(mode, "Valkey", fault), FAULTS)]


def clients(options: argparse.Namespace) -> Row:
    servers.built_node()
    line = "  %-26s" + "%16s" * len(CASES)
    rows: list[Row] = []
    for mode in library_writers.LIBRARIES:
        if mode.upper() not in (options.only or names()):
            continue
        rounds = [_round(mode) for _ in range(options.pairs)]
        if not options.json:
            terminal.say()
            terminal.say(terminal.paint(line % (mode + " mode, seconds", *map(" ".join, CASES)), "bold"))
        for name in rounds[0][0]:
            runs = [[one[index][name] for one in rounds] for index in range(len(CASES))]
            rows.append({"mode": mode, "name": name, **{
                " ".join(case): {"runs": [None if math.isinf(run) else run for run in some]}
                for case, some in zip(CASES, runs)}})
            if not options.json:
                medians = [statistics.median(some) for some in runs]
                terminal.say(line % (name, *("stuck" if math.isinf(one) else "%.2f" % one for one in medians)))
    if not options.json:
        bench_peers.show_notes("medians of %d rounds, in which all clients write at the same time" % options.pairs,
                               "stuck: the client had not resumed %d s after the raw client" % STUCK_SECONDS,
                               "docs/clients.md lists the default and the tuned settings")
    return {"clients": rows}
