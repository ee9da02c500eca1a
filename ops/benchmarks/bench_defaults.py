"""ops/bench defaults: the CPU time of a primary and one replica, with default settings and no process pinned.

Skein is compared with Valkey's defaults, which can lose acknowledged writes, and with the better peer that has an AOF
and whose clients send WAIT 1 after each pipeline that writes.
"""

import argparse
import contextlib
import dataclasses
import os
import random
from collections.abc import Iterator

import terminal
from benchmarks import bench_failover, bench_log, bench_peers, bench_quorum, private_network, servers
from benchmarks.bench_peers import SKEIN, Row

OTHER, WITH_AOF = "other", "+aof"
# The servers that each column compares Skein with.
RIVALS = {"Valkey's defaults": ("valkey",), "AOF and WAIT 1": ("redis" + WITH_AOF, "valkey" + WITH_AOF),
          "other build": (OTHER,)}
PLACES = {"NEAR": "on loopback", "FAR": "1.5 ms more for a round trip to the replica"}
COMMANDS = {"SET": 100, "90 % GET": 10, "GET": 0}  # the percentage of writes
# The command, the connections and the pipeline depth.
LOADS = {"NEAR": [("SET", 50, 16), ("SET", 50, 1), ("SET", 1, 1), ("90 % GET", 50, 16), ("GET", 50, 16), ("GET", 1, 1)],
         "FAR": [("GET", 50, 16), ("GET", 1, 1)]}


@dataclasses.dataclass(frozen=True)
class Plan:
    """What the measurement in a private network needs."""

    binaries: dict[str, str]
    generator: str
    place: str
    directives: Row  # of Skein
    rounds: int
    milliseconds: int


def names() -> set[str]:
    return set(PLACES)


@contextlib.contextmanager
def _pair(folder: str, name: str, plan: Plan) -> Iterator[list[servers.Server]]:
    """The primary and its replica."""
    peer, far = name not in (SKEIN, OTHER), plan.place == "FAR"
    host = private_network.FAR if far else "127.0.0.1"
    directives: Row = {"bind": [private_network.NEAR, "127.0.0.1"] if far else host}
    directives |= {"cluster-enabled": "no", "repl-diskless-sync-delay": 0} if peer else {"cluster-announce-ip": host}
    nodes = [servers.Server(name, os.path.join(folder, name, str(index)), os.sched_getaffinity(0), directives,
                            redis=peer, empty=True, binary=plan.binaries[name]) for index in range(2)]
    for node in nodes:
        del node.directives["appendonly"], node.directives["save"]  # Other benchmarks turn persistence off.
        node.directives |= plan.directives if name == SKEIN else {"appendonly": "yes"} if WITH_AOF in name else {}
    with bench_peers.running(nodes):
        bench_quorum.replicate(nodes, host)
        yield nodes


def measure(fields: Row) -> list[Row]:
    """Runs in a private network."""
    plan, rows, order = Plan(**fields), [], random.Random(1)
    with bench_log.folder() as folder, contextlib.ExitStack() as stack:
        if plan.place == "FAR":
            stack.enter_context(private_network.link(bench_quorum.ONE_WAY_SECONDS, 0))
        pairs = {name: stack.enter_context(_pair(folder, name, plan)) for name in plan.binaries}
        for command, clients, depth in LOADS[plan.place]:
            runs: dict[str, list[Row]] = {name: [] for name in pairs}
            for _ in range(plan.rounds):
                for name in order.sample(list(pairs), len(pairs)):
                    runs[name].append(bench_quorum.run(pairs[name], plan.generator, [clients, depth], COMMANDS[command],
                                                       WITH_AOF in name, plan.milliseconds))
            against = {title: {figure: bench_peers.compare_figure({name: runs[name] for name in (SKEIN, *rivals)},
                                                                  figure, figure == "ops_per_second")
                               for figure in bench_quorum.FIGURES}
                       for title, rivals in RIVALS.items() if rivals[0] in runs}
            rows.append({"place": plan.place.lower(), "command": command, "clients": clients, "pipeline": depth,
                         "write_commit": bench_failover.write_commit_of(pairs[SKEIN][0]), "against": against})
    return rows


def _show(place: str, rows: list[Row]) -> None:
    for title in rows[0]["against"]:
        for figure, unit, digits in (("cpu_us_per_op", "CPU µs", 2), ("ops_per_second", "requests/s", 0)):
            bench_peers.show_head("%s: %s, %s" % (title, unit, place.lower()), rows[0]["against"][title][figure])
            for row in rows:
                bench_peers.show("%(command)s, %(clients)d x %(pipeline)d" % row, row["against"][title][figure], digits)


def defaults(options: argparse.Namespace) -> Row:
    peers = bench_peers.binaries()
    binaries = {SKEIN: servers.built_node(), "valkey": peers["valkey"],
                **{name + WITH_AOF: path for name, path in peers.items()},
                **({OTHER: options.against} if options.against else {})}
    given = {"write-commit": options.given_write_commit, "storage-shards": options.storage_shards}
    rows: list[Row] = []
    for place in options.only if options.what == "defaults" and options.only else PLACES:
        plan = Plan(binaries, bench_quorum.generator(), place, {name: value for name, value in given.items() if value},
                    options.pairs, 250 if options.quick else 2000)
        with private_network.started(measure, dataclasses.asdict(plan)) as result:
            found = result()
        rows += found
        if not options.json:
            _show(place, found)
    if not options.json:
        bench_peers.show_notes(
            "write-commit %s; clients x pipeline; medians of %d rounds, %s values of %d bytes"
            % (rows[0]["write_commit"], options.pairs, terminal.count(bench_quorum.KEYS), bench_quorum.VALUE),
            "; ".join("%s: %s" % (place.lower(), text) for place, text in PLACES.items()),
            "CPU time is that of both servers, without the child processes in which the peers save their data.")
    return {"defaults": rows}
