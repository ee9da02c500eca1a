"""ops/bench scaling: two loops against one, against two processes, and against the peers, with deep pipelines."""

import argparse
import contextlib
import itertools
import os
import statistics
from typing import Callable, Iterator, Mapping, NamedTuple, Sequence

import terminal
from benchmarks import bench_flood, bench_loads, bench_log, bench_peers, bench_replication, bench_traffic, servers
from benchmarks.bench_flood import Figures, Traffic
from benchmarks.bench_loads import BOTH_CORES
from benchmarks.bench_peers import SKEIN, Directives, Row

ONE, TWO, PROCESSES, OTHER = "one loop", "two loops", "two processes", "other"
RATE = "ops_per_second"
RATIOS = {"to_one_loop": "two loops ÷ one", "to_two_processes": "÷ two processes", "to_peer": "÷ better peer",
          "one_loop_to_other": "one loop ÷ other"}
Layouts = Mapping[str, Sequence[servers.Server]]  # the servers that are loaded together
Runs = Mapping[str, Sequence[Figures]]  # of each layout


class Setup(NamedTuple):
    """Consecutive loads with the same setup share their servers."""

    directives: Directives
    fill: Callable[[servers.Server, int], None] = bench_traffic.fill_strings
    keys: int | None = None  # instead of --keys
    replica: bool = False


class Load(NamedTuple):
    name: str
    setup: Setup
    traffic: Callable[[int], Traffic]


CLUSTER, STANDALONE, AOF = Setup({}), Setup({"cluster-enabled": "no"}), Setup(bench_loads.AOF)
# The limit exceeds the writes of a whole run, so a replica that falls behind stays connected.
REPLICATED = Setup({**bench_replication.REDIS, "client-output-buffer-limit": "replica 2gb 0 0"}, replica=True)
LOADS = (
    Load("get", CLUSTER, bench_traffic.gets),
    Load("set", CLUSTER, bench_traffic.sets),
    Load("zipf", CLUSTER, bench_traffic.zipf),
    Load("transaction", CLUSTER, bench_traffic.transactions),
    Load("set-ex", Setup({}, bench_traffic.fill_expiring), bench_traffic.expiring_sets),
    Load("limiter", Setup({}, bench_traffic.fill_limiter), bench_traffic.limiter),
    Load("standalone-get", STANDALONE, bench_traffic.gets),
    Load("standalone-set", STANDALONE, bench_traffic.sets),
    Load("aof-get", AOF, bench_traffic.gets),
    Load("aof-set", AOF, bench_traffic.sets),
    Load("mix", Setup(STANDALONE.directives, bench_traffic.fill_mix), bench_traffic.mix),
    Load("evict", Setup({"maxmemory": "20mb", "maxmemory-policy": "allkeys-lru"}, keys=1000000), bench_traffic.sets),
    Load("replica", REPLICATED, bench_traffic.sets),
)


def names() -> set[str]:
    return {load.name.upper() for load in LOADS}


def chosen(only: Sequence[str]) -> list[Load]:
    return [load for load in LOADS if load.name.upper() in only]


def lock_directives(options: argparse.Namespace) -> Directives:
    """Empty without --slot-locks, because older builds refuse the directive."""
    return {"slot-locks": options.slot_locks} if options.slot_locks else {}


@contextlib.contextmanager
def prepared(some: Sequence[servers.Server], setup: Setup, keys: int) -> Iterator[Callable[[], None]]:
    """Starts and fills the servers. Yields a function that waits until their replicas, if any, have caught up."""
    replicas = {server: servers.Server(server.name, "%s-replica" % server.folder, os.sched_getaffinity(0),
                                       setup.directives if server.redis else
                                       {**setup.directives, "client-loops": server.directives["client-loops"]},
                                       redis=server.redis, binary=server.binary)
                for server in some if setup.replica}

    def settle() -> None:
        bench_replication.wait_for(lambda: all(itertools.starmap(bench_replication.level, replicas.items())), 120,
                                   "a replica is behind")
        for server, count in full_syncs.items():
            if server.info("stats")["sync_full"] != count:
                raise RuntimeError("%s lost its replica during the run" % server.name)

    with bench_peers.running([*some, *replicas.values()]):
        for server in some:
            setup.fill(server, keys)
        for pair in replicas.items():
            bench_replication.attach(*pair)
        full_syncs = {server: server.info("stats")["sync_full"] for server in replicas}
        yield settle


def rounds(layouts: Layouts, traffic: Traffic, settle: Callable[[], None], options: argparse.Namespace,
           generators: int = 1) -> Runs:
    runs: dict[str, list[Figures]] = {name: [] for name in layouts}
    for number in range(options.pairs):
        # A server goes on syncing after its run, which must not always affect the same one.
        for name in list(layouts)[::-1 if number % 2 else 1]:
            runs[name].append(bench_flood.run(layouts[name], traffic, 0.65 if options.quick else 2.5, generators))
            settle()
    return runs


def medians(runs: Runs) -> dict[str, Figures]:
    return {name: {figure: statistics.median(run[figure] for run in some) for figure in some[0]}
            for name, some in runs.items()}


def lock_share_text(figures: Figures) -> str:
    return "%.0f %%" % (100 * figures["lock_share"]) if "lock_share" in figures else ""


def exclusive_share_text(figures: Figures) -> str:
    return "%.1f %%" % (100 * figures["exclusive_share"]) if "exclusive_share" in figures else ""


def show_row(title: str, label: str, cells: Mapping[str, str], first: bool) -> None:
    """Each column is as wide as its heading, which is the cell's key."""
    if first:
        terminal.say()
        terminal.say(terminal.paint("  %-20s%s" % (title, "  ".join(cells)), "bold"))
    terminal.say("  %-20s%s" % (label, "  ".join(text.rjust(len(head)) for head, text in cells.items())))


def _layouts(folder: str, setup: Setup, options: argparse.Namespace) -> Layouts:
    def node(name: str, loops: int, binary: str | None = None) -> servers.Server:
        locks = {} if binary else lock_directives(options)
        return servers.Server(name, os.path.join(folder, name.replace(" ", "-")), BOTH_CORES,
                              {**setup.directives, **locks, "client-loops": loops}, binary=binary)

    one = node(ONE, 1)
    layouts = {ONE: [one], TWO: [node(TWO, 2)], PROCESSES: [one, node("second process", 1)]}
    if options.against is not None:
        return {OTHER: [node(OTHER, 1, options.against)], **layouts}
    for threads, suffix in () if options.no_peers else ((1, ""), (2, "+io")):
        for peer in bench_peers.threaded_peers(folder, BOTH_CORES, threads, setup.directives, suffix):
            layouts[peer.name] = [peer]
    return layouts


def _ratios(runs: Runs) -> Row:
    peers = [name for name in runs if name not in (ONE, TWO, PROCESSES, OTHER)]
    pairs = ((TWO, [ONE]), (TWO, [PROCESSES]), (TWO, peers), (ONE, [OTHER] if OTHER in runs else []))
    return {ratio: bench_peers.compare_figure({SKEIN: runs[ours], **{name: runs[name] for name in theirs}}, RATE, True)
            for ratio, (ours, theirs) in zip(RATIOS, pairs, strict=True) if theirs}


def _show(row: Row, first: bool) -> None:
    of = row["medians"]
    cells = {name: "%.2f" % (of[name][RATE] / 1e6) for name in (ONE, TWO, PROCESSES, OTHER) if name in of}
    if "to_peer" in row:
        peer = row["to_peer"]["better_peer"]
        cells["better peer".rjust(14)] = "%s %.2f" % (peer, of[peer][RATE] / 1e6)
    cells |= {label.rjust(19): "%(ratio).2f (%(low).2f to %(high).2f)" % row[ratio]
              for ratio, label in RATIOS.items() if ratio in row}
    cells |= {"locked, 1": lock_share_text(of[ONE]), "locked, 2": lock_share_text(of[TWO]),
              "exclusive": exclusive_share_text(of[TWO]), "generator": "%.2f" % of[PROCESSES]["generator_cores"]}
    show_row("million requests/s", row["load"], cells, first)


def scaling(options: argparse.Namespace) -> Row:
    rows: list[Row] = []
    loads = chosen(options.only) if options.what == "scaling" and options.only else LOADS
    for setup, group in itertools.groupby(loads, lambda load: load.setup):
        keys = setup.keys or options.keys
        with bench_log.folder() as folder:
            layouts = _layouts(folder, setup, options)
            with prepared(list(dict.fromkeys(itertools.chain(*layouts.values()))), setup, keys) as settle:
                for load in group:
                    runs = rounds(layouts, load.traffic(keys), settle, options)
                    rows.append({"load": load.name, "medians": medians(runs), **_ratios(runs)})
                    if not options.json:
                        _show(rows[-1], first=len(rows) == 1)
    if not options.json:
        bench_peers.show_notes(
            "medians of %d rounds; %d connections with pipelines of %d; the servers may use two cores" % (
                options.pairs, bench_flood.CONNECTIONS, bench_flood.DEPTH),
            "locked: the share of the loops' time under shard locks, with one loop and with two",
            "exclusive: the share of commands that two loops run under an exclusive lock, if the build reports it",
            "generator: the cores that the load generator uses with two processes")
    return {"scaling": rows}
