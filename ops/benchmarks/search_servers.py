"""What the parts of ops/bench search share: servers, loading, timing and tables."""

import argparse
import contextlib
import itertools
import os
import tempfile
import time
from typing import Any, Iterable, Iterator, Sequence

import peers
import resp
import terminal
from benchmarks import bench_peers, servers
from benchmarks.bench_commands import SERVER_CORE

Command = tuple[Any, ...]
_BATCH, _PATIENCE = 100, 1800
_BACKLOGS = ("search_indexing_backlog", "search_vector_backlog", "search_backfills_running")


@contextlib.contextmanager
def started(name: str = bench_peers.SKEIN, binary: str | None = None) -> Iterator[servers.Server]:
    """A standalone server on one core. It is Skein unless the name is "redis"."""
    redis = name == "redis"
    directives: dict[str, Any] = {"cluster-enabled": "no", "save": ""}
    if not redis:
        directives.update(bench_peers.ONE_LOOP)
    with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder, bench_peers.running([servers.Server(
            name, os.path.join(folder, name), SERVER_CORE, directives, redis,
            binary=peers.redis() if redis else binary)]) as (server,):
        yield server


def cpu(server: servers.Server) -> float:
    """Seconds. Unlike Server.cpu, this includes threads that have ended; Redis starts one for each VSIM."""
    info = server.info("cpu")
    return float(info["used_cpu_user"]) + float(info["used_cpu_sys"])


def send(server: servers.Server, commands: Iterable[Command]) -> list[Any]:
    replies, left = [], iter(commands)
    with resp.Client(server.port, timeout=_PATIENCE) as client:
        while batch := list(itertools.islice(left, _BATCH)):
            client.send_raw(b"".join(resp.encode(*words) for words in batch))
            replies += [client.reply() for _ in batch]
    return replies


def timed(server: servers.Server, commands: Sequence[Command]) -> tuple[float, list[Any]]:
    """Returns the CPU microseconds for each command, and the replies."""
    before = cpu(server)
    replies = send(server, commands)
    return (cpu(server) - before) * 1e6 / len(commands), replies


def _has_backlog(server: servers.Server) -> bool:
    info = server.info("search")
    return any(int(info.get(name, 0)) for name in _BACKLOGS)


def change(server: servers.Server, commands: Iterable[Command], idle_share: float = 0.03) -> float:
    """Returns the CPU microseconds for each command, including the background work that follows. That work has ended
    when the server uses less than `idle_share` of a core."""
    before, deadline = cpu(server), time.monotonic() + _PATIENCE
    count = len(send(server, commands))
    while time.monotonic() < deadline:
        # Freeing deleted vectors is not part of a backlog, so the server must also be idle.
        last = cpu(server)
        time.sleep(0.3)
        if cpu(server) - last < 0.3 * idle_share and not _has_backlog(server):
            return (last - before) * 1e6 / count
    raise RuntimeError("%s does not finish indexing" % server.name)


def show(options: argparse.Namespace, head: Sequence[str], rows: Iterable[Sequence[Any]]) -> None:
    def cell(value: Any) -> str:
        if isinstance(value, (int, float)):
            return "{:,.{}f}".format(value, 3 if isinstance(value, float) and value < 20 else 0)
        return "-" if value is None else str(value)

    def line(row: Sequence[Any]) -> str:
        return "  %-40s%s" % (row[0], "".join("%15s" % cell(value) for value in row[1:]))
    if not options.json:
        terminal.say("\n".join(["", terminal.paint(line(head), "bold"), *map(line, rows)]))
