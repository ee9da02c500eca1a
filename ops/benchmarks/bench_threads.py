"""ops/bench threads: what a second loop costs and gains. GROUPS is the table of what is measured."""

import argparse
import contextlib
import os
import statistics
import tempfile
import time
from typing import Callable, NamedTuple, Sequence

import resp
import terminal
from benchmarks import bench_commands, bench_flood, bench_peers, bench_scaling, bench_traffic, servers
from benchmarks.bench_commands import CLIENT_CORE, SERVER_CORE
from benchmarks.bench_flood import Figures, Traffic
from benchmarks.bench_peers import SKEIN, Row
from benchmarks.bench_traffic import SCRIPT, VALUE

BOTH_CORES = (SERVER_CORE, CLIENT_CORE)
TWO_LOOPS = {"client-loops": 2}
CPU, RATE = "CPU µs", "requests/s"
COMMANDS = {"GET": "GET key:N", "SET": "SET key:N " + VALUE}
FLOOD_SECONDS = 4
PUBLISH_DEPTH = 1000

Run = Callable[[servers.Server, float, argparse.Namespace], Figures]  # the number is the share of the full work


def requests(command: str, pipeline: int, count: int, clients: int | None = None) -> Run:
    """redis-benchmark, with --clients connections unless `clients` is given."""
    def run(server: servers.Server, share: float, options: argparse.Namespace) -> Figures:
        connections = clients or options.clients
        total = max(int(count * share), pipeline * connections)
        before = server.cpu()
        bench_commands.benchmark(server, COMMANDS[command], pipeline, total, options.keys, connections)
        return {CPU: (server.cpu() - before) * 1e6 / total}

    return run


def publish(subscribers: int, pipelines: int) -> Run:
    """One publisher, which sends its next pipeline when all subscribers have the last."""
    request = PUBLISH_DEPTH * resp.encode("PUBLISH", "channel", VALUE)
    reply_bytes = PUBLISH_DEPTH * len(":%d\r\n" % subscribers)
    message_bytes = PUBLISH_DEPTH * len(resp.encode("message", "channel", VALUE))

    def run(server: servers.Server, share: float, _: argparse.Namespace) -> Figures:
        rounds = max(int(pipelines * share), 1)
        with contextlib.ExitStack() as stack:
            publisher, *listeners = (stack.enter_context(server.client(60)) for _ in range(subscribers + 1))
            for listener in listeners:
                listener.call("SUBSCRIBE", "channel")
            before = server.cpu()
            for _round in range(rounds):
                publisher.send_raw(request)
                bench_flood.discard(publisher.socket, reply_bytes)
                for listener in listeners:
                    bench_flood.discard(listener.socket, message_bytes)
            spent = server.cpu() - before
            for listener in listeners:  # A close might be noticed only during the next run.
                listener.call("UNSUBSCRIBE")
        return {CPU: spent * 1e6 / (rounds * PUBLISH_DEPTH)}

    return run


def _lock_use(server: servers.Server) -> tuple[int, int]:
    stats = server.info("stats")
    return int(stats["shard_lock_holds"]), int(stats["shard_lock_hold_usec"])


def _shards(server: servers.Server) -> int:
    return int(server.call("CONFIG", "GET", "storage-shards")[1]) or len(server.info("loops"))


def _flood(server: servers.Server, traffic: Traffic, share: float) -> Figures:
    locks_before, began = _lock_use(server), time.monotonic()
    run = bench_flood.run([server], traffic, FLOOD_SECONDS * share)
    seconds = time.monotonic() - began
    holds, held_usec = (after - before for before, after in zip(locks_before, _lock_use(server)))
    return {RATE: run["ops_per_second"], "server cores used": run["server_cores"],
            "client cores used": run["generator_cores"], "µs for which a lock is held": held_usec / max(holds, 1),
            "share of the time that it is held": held_usec / 1e6 / seconds / _shards(server)}


def flood(traffic: Callable[[int], Traffic]) -> Run:
    return lambda server, share, options: _flood(server, traffic(options.keys), share)


def flood_scripts(server: servers.Server, share: float, options: argparse.Namespace) -> Figures:
    script = ("#!lua\n" if server.name == "shebang" else "") + SCRIPT
    server.call("SCRIPT", "LOAD", script)
    return _flood(server, bench_traffic.uniform(bench_traffic.evalsha(script), options.keys), share)


def with_peers(folder: str, options: argparse.Namespace) -> list[servers.Server]:
    without_baseline = argparse.Namespace(**{**vars(options), "against": None})
    return bench_peers.contestants(folder, BOTH_CORES, without_baseline, skein=TWO_LOOPS)


def with_itself(name: str, directives: bench_peers.Directives) -> Callable[..., list[servers.Server]]:
    return lambda folder, _: [servers.Server(one, os.path.join(folder, one), BOTH_CORES, own)
                              for one, own in ((SKEIN, TWO_LOOPS), (name, directives))]


def with_baseline(folder: str, options: argparse.Namespace) -> list[servers.Server]:
    return bench_peers.contestants(folder, SERVER_CORE, options)


class Load(NamedTuple):
    name: str  # for --only
    label: str
    run: Run
    goal: float | None  # of the ratio


class Group(NamedTuple):
    """Loads that run on the same servers."""

    title: str
    figure: str
    contestants: Callable[[str, argparse.Namespace], list[servers.Server]]
    loads: Sequence[Load]


GROUPS = (
    Group("two loops", CPU, with_peers, (
        Load("lone", "GET, one client", requests("GET", 1, 48000, clients=1), 1.15),
        *(Load("clients", command + ", pipeline 1", requests(command, 1, 120000), 1.2) for command in COMMANDS),
        Load("pipeline", "SET, pipeline 16", requests("SET", 16, 1600000), 1.7),
        Load("publish", "PUBLISH to 2 subscribers", publish(2, 400), 1.2),
        Load("publish", "PUBLISH to 100 subscribers", publish(100, 48), 1.2))),
    Group("two loops against one", RATE, with_itself("one loop", bench_peers.ONE_LOOP), [
        Load("scaling", load.name.upper() + ", deep pipelines", flood(load.traffic), 1.7)
        for load in bench_scaling.chosen(list(COMMANDS))]),
    Group("two loops, no shebang", RATE, with_itself("shebang", TWO_LOOPS), [
        Load("scripts", "EVALSHA of one SET", flood_scripts, None)]),
    Group("one loop", CPU, with_baseline, [
        Load("baseline", "%s, pipeline %d" % (command, pipeline), requests(command, pipeline, count), 0.97)
        for pipeline, count in ((1, 120000), (16, 1600000)) for command in COMMANDS]),
)


def names() -> set[str]:
    return {load.name.upper() for group in GROUPS for load in group.loads}


def is_chosen(load: Load, options: argparse.Namespace) -> bool:
    if load.name == "baseline" and options.against is None:
        return False
    return options.only is None or load.name.upper() in options.only


def measure(contestants: Sequence[servers.Server], figure: str, load: Load, options: argparse.Namespace) -> Row:
    share = 1 / 8 if options.quick else 1
    runs: dict[str, list[Figures]] = {server.name: [] for server in contestants}
    errors = [server.info("errorstats") for server in contestants]
    for server in contestants:  # warms caches and buffers
        load.run(server, share / 10, options)
    for _ in range(options.pairs):
        for server in contestants:
            runs[server.name].append(load.run(server, share, options))
    for server, before in zip(contestants, errors):
        if server.info("errorstats") != before:
            raise RuntimeError("%s answers with errors: %s" % (server.name, server.info("errorstats")))
    compared = bench_peers.compare_figure(runs, figure, more_is_better=figure == RATE)
    others = {other: {name: statistics.median(run[other] for run in some) for name, some in runs.items()}
              for other in runs[SKEIN][0] if other != figure}
    return {"load": load.name, "label": load.label, "figure": figure, "goal": load.goal, **compared,
            **bench_peers.first_pair(compared), "details": others}


def show(cell: Row) -> None:
    bench_peers.show("%(load)s: %(label)s" % cell, cell, 0 if cell["figure"] == RATE else 2)
    for what, medians in cell["details"].items():
        terminal.say("    %-42s%s" % (what, "".join("%12.2f" % median for median in medians.values())))


def threads(options: argparse.Namespace) -> Row:
    results: list[Row] = []
    for group in GROUPS:
        loads = [load for load in group.loads if is_chosen(load, options)]
        if not loads:
            continue
        with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder, \
                bench_peers.running(group.contestants(folder, options)) as contestants:
            for server in contestants:
                server.fill(0, options.keys)
            for load in loads:
                results.append(measure(contestants, group.figure, load, options))
                if options.json:
                    continue
                if load is loads[0]:
                    bench_peers.show_head("%s: %s" % (group.title, group.figure), results[-1])
                show(results[-1])
    if not options.json:
        bench_peers.show_notes(
            "medians of %d rounds; %s keys; %d connections, or %d with deep pipelines" % (
                options.pairs, terminal.count(options.keys), options.clients, bench_flood.CONNECTIONS),
            "The servers may use cores %d and %d; in the baseline rows, only the first." % BOTH_CORES)
    return {"threads": results}
