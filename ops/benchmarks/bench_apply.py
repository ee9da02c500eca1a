"""ops/bench apply: the rate at which a replica applies writes, against the rate at which its primary accepts them."""

import argparse
import os
import signal
import time

from benchmarks import bench_flood, bench_log, bench_peers, bench_replication, bench_scaling, bench_traffic, servers
from benchmarks.bench_flood import Figures
from benchmarks.bench_loads import BOTH_CORES
from benchmarks.bench_peers import SKEIN, Row
from benchmarks.bench_scaling import RATE

CLUSTER_ENABLED = {"standalone": "no", "cluster": "yes"}


def names() -> set[str]:
    return {name.upper() for name in CLUSTER_ENABLED}


def _offset(server: servers.Server) -> int:
    return int(server.info("replication")["master_repl_offset"])


def _synchronizations(primary: servers.Server) -> tuple[str, str]:
    stats = primary.info("stats")
    return stats["sync_full"], stats["sync_partial_ok"]


def _pair(primary: servers.Server, replica: servers.Server, traffic: bench_flood.Traffic,
          seconds: float) -> tuple[Figures, Figures]:
    """Loads the primary while the replica is stopped, and then times how the replica catches up."""
    synchronizations = _synchronizations(primary)
    replica.freeze()
    try:
        written = bench_flood.run([primary], traffic, seconds)
        target, cpu, began = _offset(primary), replica.cpu(), time.monotonic()
    finally:
        replica.process.send_signal(signal.SIGCONT)
    bench_replication.wait_for(lambda: _offset(replica) >= target, 120, "the replica is behind")
    took = time.monotonic() - began
    if _synchronizations(primary) != synchronizations:
        raise RuntimeError("the primary lost its replica during the run")
    return written, {RATE: written["requests"] / took, "server_cores": (replica.cpu() - cpu) / took}


def _measure(name: str, options: argparse.Namespace) -> Row:
    directives = {**bench_scaling.REPLICATED.directives, **bench_scaling.lock_directives(options),
                  "cluster-enabled": CLUSTER_ENABLED[name], "client-loops": 2}
    with bench_log.folder() as folder:
        primary, replica = (servers.Server(role, os.path.join(folder, role), BOTH_CORES, directives,
                                           empty=role == "replica") for role in ("primary", "replica"))
        with bench_peers.running([primary, replica]):
            bench_traffic.fill_strings(primary, options.keys)
            bench_replication.attach(primary, replica)
            _, *pairs = (_pair(primary, replica, bench_traffic.sets(options.keys), 0.3 if options.quick else 1)
                         for _ in range(1 + options.pairs))  # The first pair warms up.
    written, applied = zip(*pairs)
    return {"load": name, "medians": bench_scaling.medians({"primary": written, "replica": applied}),
            "to_primary": bench_peers.compare_figure({SKEIN: applied, "primary": written}, RATE, True)}


def _cells(row: Row) -> dict[str, str]:
    return {**{role: "%.2f" % (figures[RATE] / 1e6) for role, figures in row["medians"].items()},
            "  replica ÷ primary": "%(ratio).2f (%(low).2f to %(high).2f)" % row["to_primary"],
            **{role + " cores": "%.2f" % figures["server_cores"] for role, figures in row["medians"].items()}}


def apply(options: argparse.Namespace) -> Row:
    rows: list[Row] = []
    for name in CLUSTER_ENABLED:
        if options.what != "apply" or name.upper() in (options.only or names()):
            rows.append(_measure(name, options))
            if not options.json:
                bench_scaling.show_row("million SETs/s", name, _cells(rows[-1]), first=len(rows) == 1)
    if not options.json:
        bench_peers.show_notes(
            "medians of %d pairs; both nodes have two loops, and are measured one after the other" % options.pairs,
            "The primary shares two cores with the load generator, and the replica with the primary that sends to it.")
    return {"apply": rows}
