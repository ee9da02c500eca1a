"""ops/bench snapshot: what clients and memory feel while BGSAVE and BGREWRITEAOF run under a load of writes."""

import argparse
import contextlib
import os
import subprocess
import threading
import time
from typing import Iterator

import terminal
from benchmarks import bench_log, bench_peers, probe, servers
from benchmarks.bench_peers import Row

SERVER_CORES, CLIENT_CORE = {0, 1}, 1
CONTROL_CORE = 0
VALUE = 100
BUSY = {"BGSAVE": "rdb_bgsave_in_progress", "BGREWRITEAOF": "aof_rewrite_in_progress"}
COMPARED = {"seconds": "seconds", "memory_factor": "peak memory, relative to that before", "p99_ms": "p99 ms",
            "longest_ms": "maximum ms"}


def children(pid: int) -> list[int]:
    found = []
    with contextlib.suppress(OSError):
        for task in os.listdir("/proc/%d/task" % pid):
            with contextlib.suppress(OSError), \
                    open("/proc/%d/task/%s/children" % (pid, task), encoding="ascii") as file:
                found += [int(word) for word in file.read().split()]
    return found


def proportional(pid: int) -> int:
    """Pss: its own pages, and its share of those that it shares."""
    with contextlib.suppress(OSError), open("/proc/%d/smaps_rollup" % pid, encoding="ascii") as file:
        for line in file:
            if line.startswith("Pss:"):
                return int(line.split()[1]) * 1024
    return 0


class Memory:
    """The highest sum of a server's memory, its children's included, since reset()."""

    def __init__(self, server: servers.Server) -> None:
        self.server, self.peak = server, 0
        self._end = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def now(self) -> int:
        # Counting shares walks all pages, so it is done only where there is somebody to share with, and rarely.
        young = children(self.server.process.pid)
        if young:
            return sum(proportional(pid) for pid in (self.server.process.pid, *young))
        return self.server.memory()

    def reset(self) -> int:
        self.peak = self.now()
        return self.peak

    def _run(self) -> None:
        while not self._end.wait(0.3 if children(self.server.process.pid) else 0.02):
            with contextlib.suppress(OSError):
                self.peak = max(self.peak, self.now())

    def __enter__(self) -> "Memory":
        self._thread.start()
        return self

    def __exit__(self, *unused: object) -> None:
        self._end.set()
        self._thread.join()


@contextlib.contextmanager
def load(server: servers.Server, keys: int, pipeline: int) -> Iterator[subprocess.Popen[bytes]]:
    """Writes without end while the context lasts."""
    command = bench_log.writers(server, pipeline, 2000000000, size=VALUE, keys=keys)
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                          stderr=subprocess.DEVNULL) as child:
        try:
            yield child
        finally:
            child.kill()


def save(server: servers.Server, command: str, flush: bool) -> tuple[float, float]:
    """Starts it, waits for its end: (start, end) in monotonic time. A FLUSHALL comes while it runs, if `flush`."""
    start = time.monotonic()
    server.call(command)
    if flush:
        time.sleep(0.05)
        # ASYNC: what redis-server frees at once holds its clients up by itself.
        server.call("FLUSHALL", "ASYNC")
    while True:
        time.sleep(0.02)
        state = server.info("persistence")
        if all(state.get(name, "0") == "0" for name in (*BUSY.values(), "aof_rewrite_scheduled")):
            end = time.monotonic()
            ok = state["rdb_last_bgsave_status" if command == "BGSAVE" else "aof_last_bgrewrite_status"]
            if ok != "ok":
                raise RuntimeError("%s: %s failed: %r" % (server.name, command, state))
            return start, end
        if time.monotonic() - start > 600:
            raise RuntimeError("%s: %s has not ended after ten minutes" % (server.name, command))


def rounds(server: servers.Server, options: argparse.Namespace, keys: int) -> dict[str, Row]:
    """One line of figures a command, and one for BGSAVE across FLUSHALL."""
    calm_seconds = 2 if options.quick else 8
    spans = []
    with load(server, keys, options.load_pipeline) as writer, Memory(server) as memory, \
            probe.Probe(server.port, keys, CONTROL_CORE, CLIENT_CORE) as reader:
        for command, flush in (("BGSAVE", False), ("BGREWRITEAOF", False), ("BGSAVE", True)):
            # Until the memory that the last one took has come to rest.
            time.sleep(1 if options.quick else 3)
            calm_start = time.monotonic()
            time.sleep(calm_seconds)
            before = memory.reset()
            start, end = save(server, command, flush)
            spans.append((command, flush, (calm_start, start), (start, end), before, memory.peak))
        if writer.poll() is not None:
            raise RuntimeError("%s: the load ended early" % server.name)
    found = {}
    for command, flush, calm, during, before, peak in spans:
        calm_reads = probe.figures(reader.server.between(*calm))
        reads = probe.figures(reader.server.between(*during))
        control = probe.figures(reader.control.between(*during))
        found[command + (" with FLUSHALL" if flush else "")] = {
            "command": command, "flushall": flush, "seconds": during[1] - during[0],
            "memory_before": before, "memory_peak": peak, "memory_more": peak / before - 1,
            "memory_factor": peak / before, "calm_p99_ms": calm_reads["p99_ms"], "p99_ms": reads["p99_ms"],
            "p99_ratio": reads["p99_ms"] / calm_reads["p99_ms"], "calm_longest_ms": calm_reads["longest_ms"],
            "longest_ms": reads["longest_ms"], "control_longest_ms": control["longest_ms"],
            "beyond_control_ms": reads["longest_ms"] - control["longest_ms"]}
    return found


def snapshot(options: argparse.Namespace) -> Row:
    keys = 250000 if options.quick else 2000000
    log = {"appendonly": "yes", "appendfsync": "everysec", "auto-aof-rewrite-percentage": 0}
    runs: dict[str, dict[str, list[Row]]] = {}
    # Each round fresh: FLUSHALL ends it, and no allocator carries anything over.
    for _ in range(options.pairs):
        with bench_log.folder() as place:
            for server in bench_peers.contestants(place, SERVER_CORES, options, log):
                with server:
                    server.fill(0, keys, VALUE)
                    for what, figures in rounds(server, options, keys).items():
                        runs.setdefault(what, {}).setdefault(server.name, []).append(figures)
    rows = {what: bench_peers.server_rows(
        {name: {"command": some[0]["command"], "flushall": some[0]["flushall"], **bench_log.middle(some), "runs": some}
         for name, some in of_servers.items()},
        {figure: bench_peers.compare_figure(of_servers, figure) for figure in COMPARED})
        for what, of_servers in runs.items()}
    if not options.json:
        show(rows, options, keys)
    return {"snapshot": [row for of_server in zip(*rows.values()) for row in of_server]}


def show(rows: dict[str, list[Row]], options: argparse.Namespace, keys: int) -> None:
    for what, (skein, redis) in rows.items():
        bench_peers.show_head(what, skein["compared"]["seconds"])
        for figure, words in COMPARED.items():
            bench_peers.show(words, skein["compared"][figure])
        for figure, words in (("calm_p99_ms", "p99 ms before it"), ("control_longest_ms", "maximum ms of the control")):
            terminal.say("  %-44s%s" % (words, "".join("%12.2f" % cell[figure]
                                                       for cell in (skein, redis, skein["valkey"]))))
    bench_peers.show_notes(
        "%s values of %d bytes; %d connections write at pipeline %d; the latency is that of 1000 reads a second"
        % (terminal.count(keys), VALUE, bench_log.CLIENTS, options.load_pipeline),
        "medians of %d rounds; memory includes child processes; the control is an echo server" % options.pairs)
