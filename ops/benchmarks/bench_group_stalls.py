"""ops/bench stalls --only groups: the longest pause of another client during an operation on a large consumer group.

Two consumers have read the stream in turns, ten entries at a time, and have acknowledged nothing.
"""

import argparse
import concurrent.futures
import dataclasses
import os
import tempfile
import time
from typing import Any, Callable

import process
import resp
import terminal
from benchmarks import bench_migration, bench_peers, bench_replication, servers

SERVER_CORE, OTHER_CORE = 0, 1
KEY = "{06S}jobs"  # in slot 0
SETTLE_SECONDS = 0.5  # for the work that a server has put off
Pauses = dict[str, float | None]  # milliseconds by operation; None: not measured


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    commands: tuple[str, ...]  # KEY stands for the key
    deleted: bool = False  # XDEL has removed the older half of the entries, except for the first
    groups: str = ""  # these have read the stream, and have acknowledged its entries in turns
    before: tuple[str, ...] = ()  # not measured


CASES = (
    Case("XGROUP DELCONSUMER", ("XGROUP DELCONSUMER KEY g a",)),
    Case("two of them, then XREADGROUP CLAIM", (
        "XCLAIM KEY g c 0 99999", "XGROUP DELCONSUMER KEY g a", "XGROUP DELCONSUMER KEY g b",
        "XREADGROUP GROUP g c COUNT 10 CLAIM 0 STREAMS KEY >")),
    Case("XADD ACKED", ("XADD KEY ACKED MAXLEN 1000 * f v",)),
    Case("two groups: XADD ACKED ~", ("XADD KEY ACKED MAXLEN ~ 1000 * f v",), groups="gh"),
    Case("two groups: first XADD ACKED", ("XADD KEY ACKED MAXLEN 1000 * f v",), groups="gh"),
    Case("two groups: later XADD ACKED", ("XACK KEY g 5 50001", "XADD KEY ACKED MAXLEN 1000 * f v"), groups="gh",
         before=("XTRIM KEY MAXLEN 1000 ACKED",)),
    Case("every other entry: XTRIM ACKED ~", ("XTRIM KEY MAXLEN ~ 0 ACKED",), groups="g"),
    Case("every other entry: XTRIM ACKED", ("XTRIM KEY MAXLEN 0 ACKED",), groups="g"),
    Case("XTRIM DELREF", ("XTRIM KEY MAXLEN 1000 DELREF",)),
    Case("XREADGROUP CLAIM after XDEL", ("XREADGROUP GROUP g b COUNT 10 CLAIM 0 STREAMS KEY >",), deleted=True),
    Case("XAUTOCLAIM", ("XAUTOCLAIM KEY g b 0 0",)),
    Case("XPENDING", ("XPENDING KEY g", "XPENDING KEY g IDLE 9999999 - + 10", "XPENDING KEY g IDLE 9999999 - + 10 a")),
    Case("XINFO, MEMORY USAGE", ("XINFO STREAM KEY FULL", "XINFO CONSUMERS KEY g", "MEMORY USAGE KEY")),
    Case("XGROUP DESTROY", ("XGROUP DESTROY KEY g",)),
    Case("DEL", ("DEL KEY",)),
    Case("expiry", ("PEXPIRE KEY 1",)),
    Case("BGREWRITEAOF", ("BGREWRITEAOF", "XACK KEY g 5")),
)


def make_group(server: servers.Server, entries: int, deleted: bool = False) -> None:
    add = "for i = ARGV[1], ARGV[1] + 999 do redis.call('XADD', KEYS[1], i, 'f', 'v') end"
    read = ("for i = 1, 100 do redis.call('XREADGROUP', 'GROUP', 'g', i % 2 == 1 and 'a' or 'b', 'COUNT', 10, "
            "'STREAMS', KEYS[1], '>') end")
    with resp.Client(server.port, timeout=600) as client:
        client.call("DEL", KEY)
        client.call("XGROUP", "CREATE", KEY, "g", 0, "MKSTREAM")
        for first in range(1, entries, 1000):
            client.call("EVAL", add + " " + read, 1, KEY, first)
        for first in range(2, entries // 2 if deleted else 0, 1000):
            client.call("XDEL", KEY, *range(first, first + 1000))


def acknowledge_in_turns(server: servers.Server, entries: int, groups: str) -> None:
    """The first group acknowledges the even entries, and the second, if there is one, the odd ones."""
    with resp.Client(server.port, timeout=600) as client:
        for group in groups[1:]:
            client.call("XGROUP", "CREATE", KEY, group, 0)
            client.call("EVAL", "for i = 1, ARGV[2] do redis.call('XREADGROUP', 'GROUP', ARGV[1], 'a', 'COUNT', 1000, "
                        "'STREAMS', KEYS[1], '>') end", 1, KEY, group, entries // 1000)
        for odd, group in enumerate(groups):
            for first in range(odd, entries, 10000):
                client.call("XACK", KEY, group, *range(first, first + 10000, 2))


def longest_pause(server: servers.Server, work: Callable[[], object]) -> float:
    """In milliseconds, of a client that sends one PING after the other until the work has settled."""
    def work_and_settle() -> None:
        time.sleep(0.01)
        work()
        time.sleep(SETTLE_SECONDS)

    longest = 0.0
    with concurrent.futures.ThreadPoolExecutor(1) as pool, resp.Client(server.port, timeout=600) as client:
        working = pool.submit(work_and_settle)
        while not working.done():
            start = time.monotonic()
            client.call("PING")
            longest = max(longest, time.monotonic() - start)
            time.sleep(0.0002)
        working.result()
    return longest * 1e3


def run_case(server: servers.Server, case: Case, entries: int) -> float | None:
    assert process.wait_until(lambda: server.info("persistence")["aof_rewrite_in_progress"] == "0", 600)
    make_group(server, entries, case.deleted)
    acknowledge_in_turns(server, entries, case.groups)
    with resp.Client(server.port, timeout=600) as client:
        def run(commands: tuple[str, ...]) -> None:
            for line in commands:
                client.call(*line.replace("KEY", KEY).split())

        try:
            run(case.before)
            return longest_pause(server, lambda: run(case.commands))
        except resp.Error:
            if server.name == "valkey":  # it lacks the options of Redis 8
                return None
            raise


def run_migration(source: servers.Server, target: servers.Server, entries: int) -> float | None:
    if source.redis:  # Redis 8.8 did not finish importing this stream in several minutes
        return None
    source.call("CLUSTER", "MEET", "127.0.0.1", target.port)
    bench_replication.wait_for(lambda: all(b"cluster_state:ok" in one.call("CLUSTER", "INFO") and
                                           len(one.call("CLUSTER", "SHARDS")) == 2 for one in (source, target)),
                               60, "%s: the nodes have not met" % source.name)
    make_group(source, entries)
    return longest_pause(target, lambda: bench_migration.move_atomically(source, target, 1))


def one_round(options: argparse.Namespace, entries: int) -> dict[str, Pauses]:
    found: dict[str, Pauses] = {}
    with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder:
        logged = {"appendonly": "yes", "appendfsync": "no", "auto-aof-rewrite-percentage": 0}
        sources = bench_peers.contestants(os.path.join(folder, "source"), SERVER_CORE, options, logged)
        targets = bench_peers.contestants(os.path.join(folder, "target"), OTHER_CORE, options, logged, empty=True)
        for source, target in zip(sources, targets):
            with bench_peers.running([source, target]):
                found[source.name] = {case.name: run_case(source, case, entries) for case in CASES}
                found[source.name]["target of a migration"] = run_migration(source, target, entries)
    return found


def group_stalls(options: argparse.Namespace) -> dict[str, Any]:
    entries = 125_000 if options.quick else 1_000_000
    rounds = [one_round(options, entries) for _ in range(options.pairs)]
    best = {server: {name: None if pause is None else min(one[server][name] or 0 for one in rounds)
                     for name, pause in pauses.items()} for server, pauses in rounds[0].items()}
    if not options.json:
        terminal.title("  %-34s" % "longest pause, ms" + "".join("%10s" % server for server in best))
        for name in best[bench_peers.SKEIN]:
            terminal.say("  %-34s" % name + "".join(
                "%10s" % ("-" if pauses[name] is None else "%.1f" % (pauses[name] or 0)) for pauses in best.values()))
        terminal.say()
        terminal.say("  %s pending entries; the best of %d rounds, since a pause of the machine meets another operation"
                     % (terminal.count(entries), len(rounds)))
        terminal.say("  each time")
    return {"group_stalls": {"entries": entries, "longest_pause_ms": best, "rounds": rounds}}
