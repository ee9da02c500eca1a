"""ops/bench quorum: what write-commit quorum costs, against the nearest alternatives.

Each cluster has a primary with all slots, its replica, and a third node without data, which can vote.
"""

import argparse
import contextlib
import csv
import dataclasses
import io
import os
import subprocess
from typing import Iterator

import bench_log
import bench_peers
import bench_replication
import peers
import servers
import terminal
from bench_peers import SKEIN, Directives, Row
from bench_replication import CLIENT_CORE, SERVER_CORE, VALUE

KEYS = 100000
LOG = {"appendonly": "yes", "auto-aof-rewrite-percentage": 0, "enable-debug-command": "local"}
ALWAYS = {"appendfsync": "always"}


@dataclasses.dataclass(frozen=True)
class Goal:
    command: str
    other: str  # a name in _clusters()
    words: str
    ratio: float


GOALS = (Goal("SET", "replica", "write-commit replica, always", 0.8),
         Goal("SET", "valkey", "Valkey, always, WAITAOF", 1.5),
         Goal("GET", "default", "write-commit memory", 0.7))


@contextlib.contextmanager
def _cluster(place: str, name: str, directives: Directives, peer: str | None = None) -> Iterator[servers.Server]:
    """Yields the primary. The other nodes share the client's core."""
    nodes = [servers.Server(name, os.path.join(place, name, role), core, {**LOG, **directives}, redis=bool(peer),
                            empty=role != "primary", binary=peer)
             for role, core in (("primary", SERVER_CORE), ("replica", CLIENT_CORE), ("voter", CLIENT_CORE))]
    primary, replica, voter = nodes
    with bench_peers.running(nodes):
        bench_replication.introduce(primary, voter)
        bench_replication.attach(primary, replica)
        primary.await_condition(lambda: _in_force(primary), "does not have write-commit quorum in force")
        primary.fill(0, KEYS, VALUE)
        yield primary
        bench_replication.compare(primary, replica)


def _in_force(primary: servers.Server) -> bool:
    """Whether writes wait for the replica, if the mode is quorum."""
    if primary.directives.get("write-commit") != "quorum":
        return True
    info = primary.cluster_info()
    return info["cluster_quorum_state"] == "on" and info["cluster_quorum_in_sync"] == "2"


@contextlib.contextmanager
def _clusters(place: str, mode: str) -> Iterator[dict[str, servers.Server]]:
    ours: dict[str, Directives] = {
        SKEIN: {"write-commit": mode, **ALWAYS}, "replica": {"write-commit": "replica", **ALWAYS}, "default": {}}
    with contextlib.ExitStack() as stack:
        primaries = {name: stack.enter_context(_cluster(place, name, {**bench_peers.ONE_LOOP, **directives}))
                     for name, directives in ours.items()}
        primaries["valkey"] = stack.enter_context(
            _cluster(place, "valkey", {**ALWAYS, "repl-diskless-sync-delay": 0}, peers.valkey()))
        yield primaries


def _client() -> str:
    """valkey-benchmark can end each batch with another command."""
    path = os.path.join(os.path.dirname(peers.valkey()), "valkey-benchmark")
    if not os.access(path, os.X_OK):
        raise RuntimeError("%s is not an executable file: run `ops/install bench`" % path)
    return path


def _rate(server: servers.Server, command: str, pipeline: int, seconds: int, clients: int) -> float:
    """Commands per second, without WAITAOF. The client exits at an error reply."""
    words = [str(pipeline), command, "key:__rand_int__", *(["__data__"] if command == "SET" else [])]
    if server.redis:
        words += [";", "WAITAOF", "1", "1", "0"]
    done = subprocess.run(["taskset", "-c", str(CLIENT_CORE), _client(), "-p", str(server.port), "-c", str(clients),
                           "-d", str(VALUE), "-r", str(KEYS), "--duration", str(seconds), "--csv", "--", *words],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=seconds + 60, check=False)
    rows = list(csv.DictReader(io.StringIO(done.stdout)))
    if done.returncode != 0 or len(rows) != 1:
        raise RuntimeError("valkey-benchmark against %s failed:\n%s%s" % (server.name, done.stdout, done.stderr))
    if not _in_force(server):
        raise RuntimeError("the replica is no longer in sync, so writes did not wait for it")
    return float(rows[0]["rps"]) * pipeline / (pipeline + server.redis)


def quorum(options: argparse.Namespace) -> Row:
    seconds = 2 if options.quick else 5
    rows: list[Row] = []
    with bench_log.folder() as place, _clusters(place, options.write_commit) as primaries:
        for pipeline in options.command_pipelines:
            for command in ("SET", "GET"):
                goals = [goal for goal in GOALS if goal.command == command]
                runs: dict[str, list[float]] = {name: [] for name in (SKEIN, *(goal.other for goal in goals))}
                for _ in range(options.pairs):
                    for name, rates in runs.items():
                        rates.append(_rate(primaries[name], command, pipeline, seconds, options.clients))
                for goal in goals:
                    rows.append({"command": command, "pipeline": pipeline, "against": goal.words, "goal": goal.ratio,
                                 **bench_peers.compare({name: runs[name] for name in (SKEIN, goal.other)}, True)})
                    if not options.json:
                        _show(rows[-1], options.write_commit, first=len(rows) == 1)
    if not options.json:
        bench_peers.show_notes(
            "commands per second; medians of %d rounds of %d s, %d connections, %s values of %d bytes"
            % (options.pairs, seconds, options.clients, terminal.count(KEYS), VALUE),
            "the primary on core %d; its replica, a third node and the client on core %d" % (SERVER_CORE, CLIENT_CORE),
            "Valkey's clients end each batch with WAITAOF 1 1 0, which is not counted")
    return {"quorum": rows}


def _show(row: Row, mode: str, first: bool) -> None:
    line = "  %-17s %-29s %10s %10s  %-22s %s"
    if first:
        terminal.say()
        terminal.say(terminal.paint(line % ("", "against", mode, "other", "ratio", "goal"), "bold"))
    met = row["ratio"] >= row["goal"]
    terminal.say(line % ("%s, pipeline %d" % (row["command"], row["pipeline"]), row["against"],
                         *map(terminal.count, row["medians"].values()),
                         "%.2f (%.2f to %.2f)" % (row["ratio"], row["low"], row["high"]),
                         terminal.paint("%.1f %s" % (row["goal"], "met" if met else "missed"),
                                        "green" if met else "yellow")))
