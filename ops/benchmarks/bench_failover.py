"""ops/bench failover: the longest time without an acknowledged write after one fault, with default timeouts.

Every copy of the shard has its own writer, so the time that a client needs to find the new primary is not included.
"""

import argparse
import concurrent.futures
import contextlib
import dataclasses
import http.client
import json
import os
import signal
import statistics
import subprocess
import threading
import time
from collections.abc import Callable, Iterator

import launcher
import peers
import ports
import process
import resp
import terminal
from benchmarks import bench_log, bench_peers, servers
from benchmarks.bench_peers import Row

IN_MEMORY = "quorum-memory"
GOVERNED_MODES = ("quorum", IN_MEMORY, "in-sync")
FAULTS = [(victim, fault) for victim in ("primary", "replica") for fault in ("killed", "frozen")]
WRITE_INTERVAL = 0.02
WRITE_TIMEOUT = 0.25
SETTLE_SECONDS = 3  # of writes before the fault
CALM_SECONDS = 3  # of writes after it, because a second outage may follow the first
MAX_SECONDS = 60
WRITE_ERRORS = (OSError, resp.Error, http.client.HTTPException, KeyError, ValueError)


@dataclasses.dataclass
class Copy:
    process: "subprocess.Popen[bytes]"
    write: Callable[[], object]  # raises unless the write is acknowledged


@dataclasses.dataclass(frozen=True)
class Setup:
    title: str
    shards: int
    copies: int
    write_commit: str | None = None  # None: a peer


SETUPS = {"DEFAULT": Setup("default mode, two copies", 3, 2, "in-sync"),
          "QUORUM-3": Setup("quorum, three copies", 1, 3, "quorum"),
          "QUORUM-2": Setup("quorum, two copies", 3, 2, "quorum"),
          "QUORUM-MEMORY-3": Setup("quorum-memory, three copies", 1, 3, IN_MEMORY),
          "QUORUM-MEMORY-2": Setup("quorum-memory, two copies", 3, 2, IN_MEMORY),
          "MEMORY": Setup("memory, two copies", 3, 2, "memory"),
          "VALKEY": Setup("Valkey, two copies", 3, 2),
          "ETCD": Setup("etcd, three copies", 1, 3)}


def names() -> set[str]:
    return set(SETUPS)


def appendonly(write_commit: str | None) -> str:
    return "no" if write_commit == IN_MEMORY else "yes"


def write_commit_of(node: launcher.Server) -> str:
    return str(node.call("CONFIG", "GET", "write-commit")[1].decode())


def copy_of(node: launcher.Server) -> Copy:
    def write() -> object:
        with node.client(WRITE_TIMEOUT) as client:
            return client.call("SET", "b", "b")  # a key of the first shard
    return Copy(node.process, write)


def join(nodes: list[launcher.Server], setup: Setup) -> None:
    for index, node in enumerate(nodes[:setup.shards]):
        node.call("CLUSTER", "ADDSLOTSRANGE", index * launcher.SLOTS // setup.shards,
                  (index + 1) * launcher.SLOTS // setup.shards - 1)
    for node in nodes[1:]:
        node.call("CLUSTER", "MEET", nodes[0].directives.get("cluster-announce-ip", "127.0.0.1"), nodes[0].port)
    for index, node in enumerate(nodes[setup.shards:]):
        primary = nodes[index % setup.shards].node_id()
        node.await_condition(lambda: node.call("CLUSTER", "REPLICATE", primary), "does not become a replica")
    for node in nodes[setup.shards:]:
        node.await_condition(lambda: node.info()["master_link_status"] == "up", "does not synchronize")
    for node in nodes:
        node.await_state("ok")
    if setup.write_commit in GOVERNED_MODES:
        nodes[0].await_condition(lambda: nodes[0].cluster_info().get("cluster_quorum_in_sync") == str(setup.copies),
                                 "does not have all copies in sync")


@contextlib.contextmanager
def cluster(place: str, setup: Setup) -> Iterator[list[launcher.Server]]:
    """The primaries, then their replicas in the same order."""
    binary = servers.built_node() if setup.write_commit else peers.valkey()
    directives = {"cluster-enabled": "yes", "appendonly": appendonly(setup.write_commit)}
    if setup.write_commit:
        directives["write-commit"] = setup.write_commit
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(launcher.Server(binary, os.path.join(place, str(index)), None, **directives))
                 for index in range(setup.shards * setup.copies)]
        join(nodes, setup)
        yield nodes


@contextlib.contextmanager
def _first_shard(place: str, setup: Setup) -> Iterator[list[Copy]]:
    """Its copies, beginning with the primary."""
    with cluster(place, setup) as nodes:
        yield [copy_of(node) for node in nodes[::setup.shards]]


def _post(port: int, path: str, body: Row) -> Row:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=WRITE_TIMEOUT)) as connection:
        connection.request("POST", path, json.dumps(body))
        return dict(json.load(connection.getresponse()))


def _leads(port: int) -> bool:
    with contextlib.suppress(*WRITE_ERRORS):
        status = _post(port, "/v3/maintenance/status", {})
        return bool(status["leader"] == status["header"]["member_id"])
    return False


def _put(port: int) -> Callable[[], object]:
    return lambda: _post(port, "/v3/kv/put", {"key": "Yg==", "value": "Yg=="})["header"]


@contextlib.contextmanager
def _etcd(place: str, setup: Setup) -> Iterator[list[Copy]]:
    """The members, beginning with the leader."""
    url = "http://127.0.0.1:%d"
    peer_ports = {ports.reserve(): ports.reserve() for _ in range(setup.copies)}  # by client port
    members = ",".join("%d=%s" % (port, url % peer) for port, peer in peer_ports.items())
    with contextlib.ExitStack() as stack:
        copies = {}
        for port, peer in peer_ports.items():
            child = stack.enter_context(subprocess.Popen(
                [peers.etcd(), "--name", str(port), "--data-dir", os.path.join(place, str(port)),
                 "--listen-client-urls", url % port, "--advertise-client-urls", url % port,
                 "--listen-peer-urls", url % peer, "--initial-advertise-peer-urls", url % peer,
                 "--initial-cluster", members],
                stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            stack.callback(child.kill)
            copies[port] = Copy(child, _put(port))
        if not process.wait_until(lambda: any(map(_leads, copies)), MAX_SECONDS):
            raise RuntimeError("etcd has elected no leader")
        yield [copies[port] for port in sorted(copies, key=_leads, reverse=True)]


@contextlib.contextmanager
def raw_writers(copies: list[Copy]) -> Iterator[list[float]]:
    """Keeps writing to every copy. The list receives the time of each acknowledged write."""
    acknowledged: list[float] = []
    done = threading.Event()

    def keep_writing(copy: Copy) -> None:
        while not done.wait(WRITE_INTERVAL):
            with contextlib.suppress(*WRITE_ERRORS):
                copy.write()
                acknowledged.append(time.monotonic())

    with contextlib.ExitStack() as stack:
        for copy in copies:
            writer = threading.Thread(target=keep_writing, args=(copy,))
            writer.start()
            stack.callback(writer.join)
        stack.callback(done.set)
        yield acknowledged


def longest_gap(acknowledged: list[float], began: float) -> float:
    times = [began, *sorted(at for at in acknowledged if at > began)]
    return max(later - earlier for earlier, later in zip(times, times[1:]))


def _outage(setup: Setup, victim: str, fault: str) -> float:
    """In seconds."""
    def await_writes(seconds: float) -> None:
        count = len(acknowledged) + seconds / WRITE_INTERVAL
        if not process.wait_until(lambda: len(acknowledged) >= count, MAX_SECONDS):
            raise RuntimeError("%s: writes have stopped for %d s" % (setup.title, MAX_SECONDS))

    start = _etcd if setup is SETUPS["ETCD"] else _first_shard
    with bench_log.folder() as place, start(place, setup) as copies, raw_writers(copies) as acknowledged:
        await_writes(SETTLE_SECONDS)
        copies[victim == "replica"].process.send_signal(signal.SIGKILL if fault == "killed" else signal.SIGSTOP)
        began = time.monotonic()
        await_writes(CALM_SECONDS)
    return longest_gap(acknowledged, began)


def failover(options: argparse.Namespace) -> Row:
    servers.built_node()
    line = "  %-28s" + "%16s" * len(FAULTS)
    if not options.json:
        terminal.say()
        terminal.say(terminal.paint(line % ("seconds", *(" ".join(fault) for fault in FAULTS)), "bold"))
    rows: list[Row] = []
    for name, setup in SETUPS.items():
        if name not in (options.only or SETUPS):
            continue
        with concurrent.futures.ThreadPoolExecutor(len(FAULTS)) as pool:
            rounds = [list(pool.map(lambda fault: _outage(setup, *fault), FAULTS)) for _ in range(options.pairs)]
        cells = {" ".join(fault): {"median": statistics.median(runs), "runs": runs}
                 for fault, runs in zip(FAULTS, zip(*rounds))}
        rows.append({"name": name.lower(), **cells})
        if not options.json:
            terminal.say(line % (setup.title, *("%.2f" % cell["median"] for cell in cells.values())))
    if not options.json:
        bench_peers.show_notes("medians of %d rounds, in which the four faults run side by side" % options.pairs,
                               "each copy gets a write every %d ms" % (WRITE_INTERVAL * 1000))
    return {"failover": rows}
