"""ops/bench changes: the delay from a write to its line in skein-admin changes, and what the stream costs writers."""

import argparse
import contextlib
import json
import pathlib
import random
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from typing import IO

import terminal
from benchmarks import bench_archive, bench_commands, bench_import, servers
from benchmarks.bench_commands import CLIENT_CORE, SERVER_CORE
from benchmarks.bench_peers import Row

SAMPLES, WRITES = 400, 400_000
CASES: list[tuple[str, list[str]]] = [("no", []), ("yes", []), ("yes", ["--match", "key:*"])]  # appendonly, options
COLUMNS = {"median_ms": "median ms", "p99_ms": "p99 ms", "writes_alone": "SET/s alone",
           "writes_stalled": "SET/s, stalled", "lines_per_second": "lines/s"}


def await_line(lines: IO[bytes], text: bytes) -> bytes:
    for line in lines:
        if text in line:
            return line
    raise RuntimeError("skein-admin changes has ended")


@contextlib.contextmanager
def stream(primary: servers.Server, *options: str) -> Iterator[IO[bytes]]:
    words = [bench_import.built_admin(), "changes", "127.0.0.1:%d" % primary.port, *options]
    with subprocess.Popen(["taskset", "-c", str(CLIENT_CORE), *words], stdout=subprocess.PIPE) as tool:
        try:
            assert tool.stdout
            await_line(tool.stdout, b'"complete":true')
            yield tool.stdout
        finally:
            tool.kill()


def delays(primary: servers.Server, lines: IO[bytes], count: int) -> Iterator[float]:
    """Yields the milliseconds from sending a write to having parsed its line."""
    with primary.client() as client:
        for number in range(count):
            time.sleep(random.uniform(0, 0.04))  # so that the writes do not fall into step with the feed
            began = time.monotonic()
            client.call("SET", "key:probe", number)
            json.loads(await_line(lines, b'"key:probe"'))
            yield (time.monotonic() - began) * 1000


def measure(primary: servers.Server, selection: list[str], options: argparse.Namespace) -> Row:
    samples, writes = (count // (8 if options.quick else 1) for count in (SAMPLES, WRITES))

    def write_rate() -> float:
        began = time.monotonic()
        bench_commands.benchmark(primary, "SET key:N " + "v" * 64, 16, writes, options.keys, options.clients)
        return writes / (time.monotonic() - began)

    write_rate()  # This creates the keys.
    alone = write_rate()
    with stream(primary, *selection) as lines:
        percentiles = statistics.quantiles(delays(primary, lines, samples), n=100, method="inclusive")
        stalled = write_rate()
        primary.call("SET", "key:last", 1)
        began = time.monotonic()
        await_line(lines, b'"key:last"')
        return dict(zip(COLUMNS, (percentiles[49], percentiles[98], alone, stalled,
                                  writes / (time.monotonic() - began))))


def changes(options: argparse.Namespace) -> Row:
    def show(label: str, cells: list[str]) -> None:
        if not options.json:
            terminal.say("  %-30s" % label + "".join("%16s" % cell for cell in cells))

    rows: list[Row] = []
    show("skein-admin changes", list(COLUMNS.values()))
    for appendonly, selection in CASES:
        with (tempfile.TemporaryDirectory(prefix="skein-bench-") as folder,
              servers.Server("primary", pathlib.Path(folder, "primary"), SERVER_CORE,
                             {**bench_archive.STANDALONE, "appendonly": appendonly}) as primary):
            row = measure(primary, selection, options)
        show(" ".join(["appendonly", appendonly, *selection]),
             [format(value, ".1f" if name.endswith("_ms") else ",.0f") for name, value in row.items()])
        rows.append({"appendonly": appendonly, "filtered": bool(selection), **row})
    show("A stalled consumer reads nothing during the writes. The last column is how fast it then catches up.", [])
    return {"changes": rows}
