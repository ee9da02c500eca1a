"""Keys of every type, writes that must not be lost or repeated, and a comparison that does not rely on skein-admin."""

import binascii
import collections
import contextlib
import random
import threading
import time
from typing import Any, Iterable, Iterator, Self, Sequence

import launcher
import process
import resp

Command = Sequence[Any]
FAR_FUTURE_MS = 4_000_000_000_000
COUNTERS = 200
LOG = "log"  # a list to which Writer appends consecutive numbers
# The list then continues in another key. The largest value determines the memory of skein-admin import, so it must not
# grow with the duration of a benchmark.
LOG_KEY_ENTRIES = 20000
READERS: dict[bytes, list[Any]] = {
    b"string": ["GET"], b"hash": ["HGETALL"], b"list": ["LRANGE", 0, -1], b"set": ["SMEMBERS"],
    b"zset": ["ZRANGE", 0, -1, "WITHSCORES"], b"stream": ["XRANGE", "-", "+"]}


def slot_of(key: str | bytes) -> int:
    name = key.encode() if isinstance(key, str) else key
    tag = name.partition(b"{")[2].partition(b"}")
    return binascii.crc_hqx(tag[0] if tag[0] and tag[1] else name, 0) % launcher.SLOTS


class Router:
    """Pipelines commands whose first argument is a key to a cluster or a single server. It learns from MOVED."""

    def __init__(self, port: int, timeout: float = 60) -> None:
        self.timeout = timeout
        self.owners = [port] * launcher.SLOTS
        self.clients: dict[int, resp.Client] = {}
        with contextlib.suppress(resp.Error):  # a single server
            for first, last, primary, *_ in self.client(port).call("CLUSTER", "SLOTS"):
                self.owners[first:last + 1] = [primary[1]] * (last + 1 - first)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *unused: object) -> None:
        for client in self.clients.values():
            client.close()

    def client(self, port: int) -> resp.Client:
        if port not in self.clients:
            self.clients[port] = resp.Client(port, timeout=self.timeout)
        return self.clients[port]

    def call(self, *command: Any) -> Any:
        return self.run([command])[0]

    def run(self, commands: Sequence[Command]) -> list[Any]:
        """Raises the first error other than a redirection."""
        by_port = collections.defaultdict(list)
        for index, command in enumerate(commands):
            by_port[self.owners[slot_of(command[1])]].append(index)
        replies: list[Any] = [None] * len(commands)
        for port, indexes in by_port.items():
            for index, reply in zip(indexes, self.client(port).pipeline([commands[index] for index in indexes])):
                replies[index] = self.follow(commands[index], reply)
        return replies

    def follow(self, command: Command, reply: Any) -> Any:
        while isinstance(reply, resp.Error):
            if reply.code not in ("MOVED", "ASK"):
                raise reply
            port = int(str(reply).rpartition(":")[2])
            if reply.code == "MOVED":
                self.owners[slot_of(command[1])] = port
            reply = self.client(port).pipeline([["ASKING"], command] if reply.code == "ASK" else [command])[-1]
        return reply


def kind_of(index: int) -> int:
    """The six types take turns. Redis allocates 4 KB for a stream, so large data sets have strings in place of most."""
    return 0 if index > 100000 and index % 6 == 5 and index % 120 != 5 else index % 6


def creation(index: int) -> list[Command]:
    """The commands that create key number `index`. One key in seven expires."""
    key = "key:%d" % index
    elements = ["%d-%d" % (index, n) for n in range(300 if index % 10000 < 6 else 3)]
    pairs = [word for pair in enumerate(elements) for word in pair]
    kinds: list[Command] = [["SET", key, "".join(elements)], ["HSET", key, *pairs], ["RPUSH", key, *elements],
                            ["SADD", key, *elements], ["ZADD", key, *pairs], ["XADD", key, "1-%d" % index, *pairs]]
    return [kinds[kind_of(index)], *([["PEXPIREAT", key, FAR_FUTURE_MS + index]] if index % 7 == 0 else [])]


def fill(port: int, keys: int) -> None:
    with Router(port) as router:
        for first in range(0, keys, 3000):
            router.run([command for index in range(first, min(first + 3000, keys)) for command in creation(index)])


def entries(server: launcher.Server, db: int = 0) -> Iterator[tuple[bytes, tuple[bytes, Any, int]]]:
    """Each key of a primary with its type, value and expiry time."""
    with server.client(timeout=60) as client:
        client.call("SELECT", db)
        cursor = None
        while cursor != b"0":
            cursor, keys = client.call("SCAN", cursor or 0, "COUNT", 1000)
            typed = [(key, kind) for key, kind in zip(keys, client.pipeline([["TYPE", key] for key in keys]))
                     if kind != b"none"]
            values = client.pipeline([[READERS[kind][0], key, *READERS[kind][1:]] for key, kind in typed])
            times = client.pipeline([["PEXPIRETIME", key] for key, _ in typed])
            for (key, kind), value, expiry in zip(typed, values, times):
                if kind == b"hash":
                    value = list(zip(value[::2], value[1::2]))
                yield key, (kind, sorted(value) if kind in (b"hash", b"set") else value, expiry)


def content(primaries: Iterable[launcher.Server], db: int = 0) -> dict[bytes, Any]:
    return dict(entry for server in primaries for entry in entries(server, db))


def log_key(entry: int) -> str:
    return LOG if entry < LOG_KEY_ENTRIES else "%s:%d" % (LOG, entry // LOG_KEY_ENTRIES)


class Writer(threading.Thread):
    """Increments counters, appends to LOG, and rewrites, expires and deletes the keys of fill(), until a write blocks.

    With `failovers` it reconnects after errors, and its counts are then meaningless.
    """

    def __init__(self, ports: Sequence[int], keys: int, failovers: bool = False, pause: float = 0.002) -> None:
        super().__init__(daemon=True)
        self.ports, self.keys, self.failovers, self.pause = ports, keys, failovers, pause
        self.counted: collections.Counter[str] = collections.Counter()  # acknowledged increments
        self.logged = 0  # acknowledged appends
        self.writes = 0
        self.stopping = threading.Event()
        self.failure: Exception | None = None
        self.random = random.Random(1)

    def __enter__(self) -> Self:
        self.start()
        self.await_more()
        return self

    def __exit__(self, *unused: object) -> None:
        self.stopping.set()
        self.join()
        if self.failure is not None:
            raise self.failure

    def await_more(self, rounds: int = 20) -> None:
        wanted = self.logged + rounds
        if not process.wait_until(lambda: self.logged >= wanted, 60):
            raise RuntimeError("the writer has stalled: %r" % self.failure)

    def run(self) -> None:
        while not self.stopping.is_set():
            try:
                with Router(self.random.choice(self.ports), timeout=5) as router:
                    while not self.stopping.wait(self.pause):
                        self.write(router)
            except TimeoutError:
                if not self.failovers:
                    return
            except (OSError, resp.Error) as error:
                if not self.failovers:
                    self.failure = error
                    return
                time.sleep(0.05)

    def write(self, router: Router) -> None:
        counter = "counter:%d" % self.random.randrange(COUNTERS)
        router.call("INCR", counter)
        self.counted[counter] += 1
        # The padding soon makes it a large key, on which the tool repeats commands.
        padding = 200 if self.logged % LOG_KEY_ENTRIES < 500 else 0
        router.call("RPUSH", log_key(self.logged), str(self.logged).zfill(padding))
        self.logged += 1
        commands: list[Command] = []
        for index in self.random.sample(range(self.keys), 8):
            key = "key:%d" % index
            changes: list[Command] = [["APPEND", key, "+"], ["HINCRBY", key, "n", 1], ["LPUSH", key, self.logged],
                                      ["SPOP", key], ["ZINCRBY", key, 1, "m"], ["XADD", key, "*", "n", self.logged]]
            commands.append(self.random.choice([changes[kind_of(index)]] * 5 + [
                ["DEL", key], ["PERSIST", key], ["PEXPIREAT", key, FAR_FUTURE_MS + self.logged]]))
        router.run(commands)
        self.writes += 2 + len(commands)

    def discrepancies(self, port: int) -> int:
        """How many acknowledged increments and appends the server lacks, has twice, or has out of order."""
        with Router(port) as router:
            counts = router.run([["GET", counter] for counter in self.counted])
            log = [int(number) for first in range(0, self.logged + 1, LOG_KEY_ENTRIES)
                   for number in router.call("LRANGE", log_key(first), 0, -1)]
        return (sum(abs(int(count or 0) - wanted) for count, wanted in zip(counts, self.counted.values()))
                + abs(len(log) - self.logged) + sum(number != index for index, number in enumerate(log)))
