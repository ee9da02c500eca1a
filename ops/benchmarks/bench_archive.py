"""ops/bench archive: a primary's CPU time per SET with skein-admin backup --follow, against that with a replica."""

import argparse
import contextlib
import pathlib
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator

from benchmarks import bench_commands, bench_import, bench_peers, servers
from benchmarks.bench_commands import CLIENT_CORE, SERVER_CORE
from benchmarks.bench_peers import Row

REQUESTS = {1: 200_000, 16: 2_000_000}  # by pipeline depth
STANDALONE = {"cluster-enabled": "no", "auto-aof-rewrite-percentage": 0, **bench_peers.ONE_LOOP}
CatchUp = Callable[[], object]


@contextlib.contextmanager
def follower(primary: servers.Server, folder: pathlib.Path) -> Iterator[CatchUp]:
    words = [bench_import.built_admin(), "backup", "127.0.0.1:%d" % primary.port, str(folder), "--follow",
             "--cluster-name", "bench"]

    def await_archived(until: float) -> None:
        primary.await_condition(lambda: int(primary.info("persistence")["last_archived_time"]) > until,
                                "is not being archived", 120, interval=0.2)

    with subprocess.Popen(["taskset", "-c", str(CLIENT_CORE), *words], stdout=subprocess.DEVNULL) as tool:
        try:
            await_archived(0)
            yield lambda: await_archived(time.time())
        finally:
            tool.kill()


@contextlib.contextmanager
def replica(primary: servers.Server, folder: pathlib.Path) -> Iterator[CatchUp]:
    with servers.Server("replica", folder, CLIENT_CORE, STANDALONE) as copy:
        def catch_up() -> None:
            with primary.client(timeout=120) as client:
                client.pipeline([["INCR", "mark"], ["WAIT", 1, 0]])

        copy.call("REPLICAOF", "127.0.0.1", primary.port)
        catch_up()
        yield catch_up


READERS = {bench_peers.SKEIN: follower, "replica": replica}


def cpu_per_write(reader: str, appendonly: str, pipeline: int, options: argparse.Namespace) -> float:
    """Microseconds of all threads, until the reader has every write."""
    requests = REQUESTS[pipeline] // (8 if options.quick else 1)
    with (tempfile.TemporaryDirectory(prefix="skein-bench-") as folder,
          servers.Server("primary", pathlib.Path(folder, "primary"), SERVER_CORE,
                         {**STANDALONE, "appendonly": appendonly}) as primary,
          READERS[reader](primary, pathlib.Path(folder, "reader")) as catch_up):
        before = primary.cpu()
        bench_commands.benchmark(primary, "SET key:N " + "v" * 64, pipeline, requests, options.keys, options.clients)
        catch_up()
        return float(primary.cpu() - before) * 1e6 / requests


def archive(options: argparse.Namespace) -> Row:
    rows: list[Row] = []
    for appendonly in "no", "yes":
        for pipeline in REQUESTS:
            pairs = [[cpu_per_write(reader, appendonly, pipeline, options) for reader in READERS]
                     for _ in range(options.pairs)]
            comparison = bench_peers.compare(dict(zip(READERS, zip(*pairs))))
            if not options.json:
                if not rows:
                    bench_peers.show_head("the primary's CPU µs per SET", comparison)
                bench_peers.show("appendonly %s, pipeline %d" % (appendonly, pipeline), comparison)
            rows.append({"appendonly": appendonly, "pipeline": pipeline, **comparison})
    if not options.json:
        bench_peers.show_notes("The first column is with backup --follow. Above 1, that costs less than a replica.")
    return {"archive": rows}
