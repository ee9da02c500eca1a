"""ops/bench datasets: the memory of realistic data, fresh, after churn and after a restart."""

import argparse
import pathlib
import statistics
import tempfile
import time
from collections.abc import Iterable, Sequence

import resp
import terminal
from benchmarks import bench_peers, realistic_data, servers
from benchmarks.bench_peers import Row

SERVER_CORE = 0
FIGURES = ("used_memory", "resident")
BATCH_BYTES = 32 << 10  # larger pipelines would grow the servers' buffers
# Skein has a table for each slot in both modes, and the peers only in cluster mode.
MODES = {"cluster": {"cluster-enabled": "yes"}, "standalone": {"cluster-enabled": "no"}}


def names() -> set[str]:
    return {name.upper() for name in realistic_data.DATA_SETS}


def encode(commands: Iterable[realistic_data.Command]) -> list[bytearray]:
    """Pipelines, encoded once for all servers."""
    batches = [bytearray()]
    for command in commands:
        if len(batches[-1]) > BATCH_BYTES:
            batches.append(bytearray())
        batches[-1] += resp.encode(*command)
    return batches


def send(server: servers.Server, batches: list[bytearray]) -> None:
    with server.client(timeout=60) as client:
        for batch in batches:
            client.send_raw(batch + resp.encode("PING"))
            replies = b"\n"
            while not replies.endswith(b"+PONG\r\n"):
                data = client.socket.recv(1 << 16)
                replies += data
                if not data or b"\n-" in replies:
                    raise RuntimeError("%s refused a write: %r" % (server.name, replies.partition(b"\n-")[2][:200]))


def usage(contestants: Sequence[servers.Server]) -> dict[str, dict[str, float]]:
    """The FIGURES of each server in MiB. Resident memory excludes the program's code, and free pages."""
    time.sleep(1.5)  # for rehashing and background freeing
    found = {}
    for server in contestants:
        server.call("MEMORY", "PURGE")
        status = resp.fields(pathlib.Path("/proc/%d/status" % server.process.pid).read_bytes())
        found[server.name] = {"used_memory": server.used_memory() / 2 ** 20,
                              "resident": int(status["RssAnon"].split()[0]) / 1024}
    return found


def measure(name: str, contestants: Sequence[servers.Server], phases: list[list[bytearray]]) -> list[Row]:
    empty = usage(contestants)

    def row(state: str) -> Row:
        if len({server.call("DBSIZE") for server in contestants}) != 1:
            raise RuntimeError("the servers hold different numbers of keys (%s, %s)" % (name, state))
        now = usage(contestants)
        return {"name": name, "state": state, **{figure: bench_peers.compare(
            {server: [now[server][figure] - empty[server][figure]] for server in now}) for figure in FIGURES}}

    rows = []
    for state, batches in zip(("fresh", "churned"), phases):
        for server in contestants:
            send(server, batches)
        rows.append(row(state))
    for server in contestants:
        server.call("SAVE")
        server.full_at = server.call("DBSIZE")
        server.kill()
        server.start()
    return [*rows, row("restarted")]


def show(mode: str, rows: list[Row]) -> None:
    for figure in FIGURES:
        bench_peers.show_head("%s: %s, MiB" % (mode, figure), rows[0][figure])
        for row in rows:
            bench_peers.show("%s, %s" % (row["name"], row["state"]), row[figure], 1)
        ratios = [row[figure]["ratio"] for row in rows]
        terminal.say("  median ratio %.2f, lowest %.2f" % (statistics.median(ratios), min(ratios)))


def datasets(options: argparse.Namespace) -> Row:
    rows: dict[str, list[Row]] = {mode: [] for mode in MODES}
    for name in realistic_data.DATA_SETS:
        if options.what == "datasets" and options.only is not None and name.upper() not in options.only:
            continue
        phases = [encode(commands) for commands in realistic_data.phases(name, 1 / 8 if options.quick else 1)]
        for mode, directives in MODES.items():
            with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder, \
                    bench_peers.running(bench_peers.contestants(folder, SERVER_CORE, options, directives)) as running:
                rows[mode] += measure(name, running, phases)
    if not options.json:
        for mode in MODES:
            show(mode, rows[mode])
        bench_peers.show_notes("one round; growth over an empty server, after MEMORY PURGE")
    return {"datasets": rows}
