"""ops/bench standby: the lag and traffic of a standby cluster beside a Valkey replica, and the pause of a switchover.

The source is a round trip of 60 ms away from its copy, and from the link, which runs beside the standby. Both sources
get the same writes, at several fractions of the highest rate that Skein's source reaches alone with deep pipelines.
Values are random hexadecimal text.
"""

import argparse
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import random
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator

import peers
import resp
import terminal
from benchmarks import bench_import, private_network, servers
from benchmarks.bench_commands import CLIENT_CORE, SERVER_CORE
from benchmarks.bench_peers import Row
from benchmarks.private_network import FAR, NEAR

ROUND_TRIP, SECONDS, PATIENCE = 0.06, 4, 300
DIVISORS = (8, 4, 2)  # of the highest rate
BATCH, BATCHES = 500, 200
DIRECTIVES = {"aof-retention-seconds": 3600, "cluster-shared-state": "yes", "cluster-secret": os.urandom(16).hex()}
LOADS: dict[str, Callable[[], bytes]] = {
    "SET, 64 bytes": lambda: resp.encode("SET", "key:%012d" % random.randrange(10**5), os.urandom(32).hex()),
    "HSET in 30 KB hashes": lambda: resp.encode("HSET", "hash:%d" % random.randrange(20),
                                                "field:%d" % random.randrange(400), os.urandom(32).hex()),
    "ZADD in a large set": lambda: resp.encode("ZADD", "board", random.randrange(10**9),
                                               "player:%d" % random.randrange(10**5))}
COLUMNS = {"writes_per_second": "writes/s", "median_lag_ms": "median lag ms", "max_lag_ms": "max lag ms",
           "bytes_per_write": "bytes/write", "switchover_ms": "switchover ms"}


def write(server: servers.Server, batches: list[bytes], seconds: float, rate: float = float("inf")) -> int:
    """Keeps up to two batches in flight, and returns the number of writes."""
    began, sent, answered = time.monotonic(), 0, 0
    with server.client(PATIENCE) as client:
        for batch in itertools.cycle(batches):
            time.sleep(max(0, began + sent / rate - time.monotonic()))
            client.send_raw(batch)
            sent += BATCH
            over = time.monotonic() - began >= seconds
            while sent - answered > (0 if over else BATCH):
                replies = client.socket.recv(1 << 16)
                if not replies or b"-" in replies:
                    raise RuntimeError("%s refused a write: %r" % (server.name, replies[:200]))
                answered += replies.count(b"\n")
            if over:
                break
    return sent


def lag(source: servers.Server, copy: servers.Server) -> float:
    """The milliseconds from the reply to a write until the copy shows it."""
    with copy.client(PATIENCE) as reader:
        value, began = b"%d" % source.call("INCR", "probe"), time.monotonic()
        copy.await_condition(lambda: reader.call("GET", "probe") == value, "does not follow", PATIENCE, 0.005)
    return (time.monotonic() - began) * 1000


def measure(source: servers.Server, copy: servers.Server, batches: list[bytes], seconds: float, rate: float) -> Row:
    lag(source, copy)  # This waits for the first copy.
    before, changes = private_network.sent_bytes("link"), changes_of(source)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(write, source, batches, seconds, rate)
        lags = [lag(source, copy)]
        while not concurrent.futures.wait([writer], random.uniform(0, 0.1)).done:
            lags.append(lag(source, copy))
    lag(source, copy)
    return dict(zip(COLUMNS, (writer.result() / seconds, statistics.median(lags), max(lags),
                              (private_network.sent_bytes("link") - before) / (changes_of(source) - changes))))


def changes_of(server: servers.Server) -> int:
    """A ZADD that repeats a score is neither counted nor replicated."""
    return int(server.info("persistence")["rdb_changes_since_last_save"])


@contextlib.contextmanager
def running(admin: str, command: str, source: servers.Server, copy: servers.Server) -> Iterator[subprocess.Popen]:
    words = [admin, command, "%s:%d" % (FAR, source.port), "127.0.0.1:%d" % copy.port]
    with subprocess.Popen(words, stdout=subprocess.DEVNULL) as tool:
        try:
            yield tool
        finally:
            tool.kill()


def switchover_pause(admin: str, source: servers.Server, copy: servers.Server) -> float:
    """The milliseconds from the last write that the source accepts to the first one that its standby accepts."""
    last = time.monotonic()
    with running(admin, "switchover", source, copy) as tool, source.client() as old, copy.client() as new:
        while isinstance(new.pipeline([("INCR", "probe")])[0], resp.Error):
            if tool.poll():
                raise RuntimeError("skein-admin switchover has failed")
            if isinstance(old.pipeline([("INCR", "probe")])[0], int):
                last = time.monotonic()
            time.sleep(0.005)
        return (time.monotonic() - last) * 1000


@contextlib.contextmanager
def pair(binary: str, directives: Row, of_source: Row) -> Iterator[tuple[servers.Server, servers.Server]]:
    directives = {"appendonly": "yes", "auto-aof-rewrite-percentage": 0, "bind": ["127.0.0.1", NEAR], **directives}
    with (tempfile.TemporaryDirectory(prefix="skein-bench-") as folder,
          servers.Server("source", pathlib.Path(folder, "source"), SERVER_CORE, directives | of_source,
                         binary=binary) as source,
          servers.Server("copy", pathlib.Path(folder, "copy"), CLIENT_CORE, directives, binary=binary) as copy):
        yield source, copy


def compare(node: str, admin: str, valkey: str, load: str, seconds: float) -> list[Row]:
    """Runs in a network namespace."""
    def at_each_rate(server: str) -> list[Row]:
        return [{"load": load, "server": server, "divisor": divisor,
                 **measure(source, copy, batches, seconds, highest / divisor)} for divisor in DIVISORS]

    filling, batches = ([b"".join(LOADS[load]() for _ in range(BATCH)) for _ in range(BATCHES)] for _ in range(2))
    with private_network.link(ROUND_TRIP / 2, 0, mtu=9000):
        with pair(node, DIRECTIVES, {"cluster-announce-ip": FAR}) as (source, copy):
            highest = write(source, filling, seconds) / seconds
            with running(admin, "standby", source, copy):
                rows = at_each_rate("Skein")
                rows[-1]["switchover_ms"] = switchover_pause(admin, source, copy)
        with pair(valkey, {"cluster-enabled": "no"}, {"repl-diskless-sync-delay": 0}) as (source, copy):
            write(source, filling, seconds)
            copy.call("REPLICAOF", FAR, source.port)
            return rows + at_each_rate("Valkey")


def standby(options: argparse.Namespace) -> Row:
    def show(label: str, cells: list[str]) -> None:
        if not options.json:
            terminal.say("  %-35s" % label + "".join("%15s" % cell for cell in cells))

    programs, rows = (servers.built_node(), bench_import.built_admin(), peers.valkey()), []
    show("60 ms round trip", list(COLUMNS.values()))
    for load in LOADS:
        with private_network.started(compare, *programs, load, SECONDS / (4 if options.quick else 1)) as result:
            for row in result():
                show("%(server)s: %(load)s, 1/%(divisor)d" % row,
                     [format(row[name], ",.0f") for name in COLUMNS if name in row])
                rows.append(row)
    show("Bytes include both directions and the packet headers. Valkey has a replica in place of the standby.", [])
    return {"standby": rows}
