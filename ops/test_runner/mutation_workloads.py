"""Concurrent clients that lead a node to the assertions about slot locks and queries."""

import contextlib
import dataclasses
import functools
import pathlib
import random
import threading
import time
from typing import Callable, Sequence

import launcher
import ports
import process
import resp

Command = tuple[object, ...]
_DOCUMENTS = 1500


@dataclasses.dataclass(frozen=True)
class Workload:
    clients: Sequence[Callable[[], Sequence[Command]]]  # Each returns the next pipeline of its connection.
    setup: Sequence[Command] = ()
    listeners: Sequence[Command] = ()  # Each is sent on a connection that never reads.
    directives: dict[str, str] = dataclasses.field(default_factory=dict)


@dataclasses.dataclass(frozen=True)
class Outcome:
    exit_code: int | None  # None if the node was still running
    log: str
    seconds: float
    served: bool  # whether every client got replies, and none lost its connection


def _key() -> str:
    return "key:%d" % random.randrange(12)


def _sets() -> list[Command]:
    return [("SET", _key(), 1) for _ in range(24)]


def _mixed_writes() -> list[Command]:
    return [*_sets(), ("LPUSH", "list", 1), ("MSET", _key(), 1, _key(), 2, _key(), 3), ("LPOP", "list"), *_sets()]


def _exclusive() -> list[Command]:
    time.sleep(0.005)
    return [("DBSIZE",)]


def _cache_writes() -> list[Command]:
    return [("SET", "{%d}%d" % (random.randrange(4), random.getrandbits(32)), "v" * 2000) for _ in range(16)]


def _document() -> Command:
    return ("HSET", "doc:%d" % random.randrange(_DOCUMENTS), "text", "common word%d" % random.randrange(100))


def _rewrites() -> list[Command]:
    return [command for _ in range(20) for command in (("DEL", _document()[1]), _document())]


def _search() -> list[Command]:
    return [("FT.SEARCH", "index", "common", "LIMIT", 0, 200)]


def _slow_search() -> list[Command]:
    return [("FT.SEARCH", "index", " | ".join("(common word*%s)" % (" common" * n) for n in range(12)), "NOCONTENT")]


def _index_change() -> list[Command]:
    time.sleep(0.02)
    change: Command = random.choice([("FT.ALTER", "index", "SCHEMA", "ADD", "tag", "TAG"), ("FT.DROPINDEX", "index"),
                                     ("SWAPDB", 0, 1)])
    return [change, _CREATE, *(_document() for _ in range(50))]


@functools.cache
def _closed_port() -> int:
    return ports.reserve()


def _role_change() -> list[Command]:
    time.sleep(0.05)
    return [random.choice([("REPLICAOF", "127.0.0.1", _closed_port()), ("REPLICAOF", "NO", "ONE")])]


_PAUSES = ("DEBUG", "LOCK-PAUSES", 20)
_CREATE = ("FT.CREATE", "index", "PREFIX", 1, "doc:", "SCHEMA", "text", "TEXT")
_INDEX = [_CREATE, *(("HSET", "doc:%d" % n, "text", "common word%d" % (n % 100)) for n in range(_DOCUMENTS))]
_SLOW_SCRIPT = "redis.call('SET', KEYS[1], 1) for i = 1, 1000000 do end"

WORKLOADS = {
    "writes": Workload([_mixed_writes] * 3 + [_exclusive], [_PAUSES], [("SUBSCRIBE", "__keyspace@0__:list")],
                       {"notify-keyspace-events": "Kl"}),
    "slow_script": Workload([lambda: [("EVAL", _SLOW_SCRIPT, 1, "slow"), ("SET", "next", 1)], _sets, _exclusive]),
    "pops": Workload([lambda: [("BLPOP", "list", "0.02")], lambda: [("BLPOP", "other", "0.02")],
                      lambda: [("RPUSH", "list", 1), ("DEL", "list")],
                      lambda: [("RPUSH", "other", 1), ("DEL", "other")]], [_PAUSES]),
    "streams": Workload([lambda: [("XREAD", "BLOCK", 20, "STREAMS", "stream", "$")],
                         lambda: [("XADD", "stream", "MAXLEN", 10, "*", "field", 1)] * 8]),
    "tracking": Workload([lambda: [("CLIENT", "TRACKING", "ON", "NOLOOP"), ("SET", _key(), 1)], _sets]),
    "export": Workload([_sets] * 2, [("SETRANGE", "old:%d" % n, 100_000, "v") for n in range(200)], [("SYNC",)]),
    "eviction": Workload([_cache_writes] * 3, [_PAUSES],
                         directives={"maxmemory": "8mb", "maxmemory-policy": "allkeys-lru"}),
    "queries": Workload([_search, _rewrites, lambda: [*_rewrites(), *_search()]], _INDEX),
    "transactions": Workload([_search, _slow_search, _slow_search,
                              lambda: [("MULTI",), _document(), *_search(), ("EXEC",)]], _INDEX),
    "index_changes": Workload([_search] * 3 + [_index_change], [_CREATE]),
    "role_changes": Workload([_search] * 3 + [_role_change], _INDEX, directives={"replica-serve-stale-data": "no"}),
}


def _drive(node: launcher.Server, workload: Workload, seconds: float) -> bool:
    """Runs the clients until the time is over or the node exits. Returns whether all of them were served."""
    end = time.monotonic() + seconds
    served: list[bool] = []

    def repeat(connection: resp.Client, commands: Callable[[], Sequence[Command]]) -> None:
        with contextlib.suppress(OSError):
            connection.pipeline(commands())
            while time.monotonic() < end:
                connection.pipeline(commands())
            served.append(True)

    with contextlib.ExitStack() as stack:
        for command in workload.listeners:
            stack.enter_context(node.client()).send(*command)
        threads = [threading.Thread(target=repeat, args=(stack.enter_context(node.client(60)), commands))
                   for commands in workload.clients]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    return len(served) == len(threads)


def run(binary: pathlib.Path, folder: pathlib.Path, workload: Workload, environment: dict[str, str],
        seconds: float) -> Outcome:
    node = launcher.Server(str(binary), folder, None, client_loops=4, clients_per_loop=1, storage_shards=1,
                           cluster_enabled="no", appendonly="yes", enable_debug_command="yes",
                           **workload.directives)
    node.wrapper = ["prlimit", "--core=0"]
    node.environment, node.expects_crash = environment, True
    began, served = time.monotonic(), False
    try:
        with contextlib.suppress(OSError, launcher.NotReady):  # A mutation can stop the node at any step.
            with node.start().client(60) as connection:
                for reply in connection.pipeline(workload.setup):
                    if isinstance(reply, resp.Error):
                        raise RuntimeError("the node refuses the setup of a workload: %s" % reply)
            began = time.monotonic()
            served = _drive(node, workload, seconds)
        took = time.monotonic() - began
        if not served:
            process.wait_until(lambda: not node.is_running(), 10, 0.02)
        return Outcome(node.process.poll(), node.log_text(), took, served)
    finally:
        node.clean_up()
