"""ops/bench defrag: what activedefrag costs while there is no fragmentation for it to remove."""

import argparse
import os
import tempfile

from benchmarks import bench_loads, bench_peers, servers
from benchmarks.bench_peers import Row

LOADS = ("set-1k", "evict-set")


def measure(load: bench_loads.Load, options: argparse.Namespace) -> Row:
    requests = load.requests // (8 if options.quick else 1)
    directives: bench_peers.Directives = {**bench_peers.ONE_LOOP, "maxmemory": "768mb", **load.directives}
    with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder:
        pair = [servers.Server(name, os.path.join(folder, name), bench_loads.SERVER_CORE,
                               {**directives, "activedefrag": value})
                for name, value in ((bench_peers.SKEIN, "yes"), ("without", "no"))]
        runs: dict[str, list[Row]] = {server.name: [] for server in pair}
        with bench_peers.running(pair):
            for server in pair:
                bench_loads.one_run(load, server, load.arguments, load.requests)
            for server in pair * options.pairs:
                runs[server.name].append(bench_loads.one_run(load, server, load.arguments, requests))
    return {"load": load.name, **bench_peers.compare_figure(runs, "cpu_us_per_op")}


def defrag(options: argparse.Namespace) -> Row:
    results = [measure(load, options) for load in bench_loads.LOADS if load.name in LOADS]
    if not options.json:
        bench_peers.show_head("CPU µs per request with activedefrag", results[0])
        for result in results:
            bench_peers.show(result["load"], result)
    return {"defrag": results}
