"""The load of ops/bench migration: a cluster client in a process of its own, which writes and reads at a steady rate.

Requests that fall due while another is under way are not sent, and count as having waited for its reply, as in
probe.py. The client follows MOVED and ASK. Any other error reply is an error, and so is a value that is not the last
one written.
"""

import binascii
import collections
import contextlib
import itertools
import multiprocessing
import multiprocessing.connection
import os
import random
import time
from typing import Any

import resp
from benchmarks import probe, servers

RATE = 4000  # requests a second at most, half of them writes
REDIRECTIONS = 16


class Keys:
    """`count` keys, dealt in turn to the first `slots` slots."""

    def __init__(self, count: int, slots: int) -> None:
        self.count, self.slots = count, slots
        self._tags: dict[int, bytes] = {}
        for number in itertools.count():
            slot = binascii.crc_hqx(b"%05x" % number, 0) % servers.SLOTS
            if slot < slots:
                self._tags.setdefault(slot, b"%05x" % number)
            if len(self._tags) == slots:
                break

    def name(self, number: int) -> bytes:
        return b"{%s}%09d" % (self._tags[number % self.slots], number)


def value(version: int) -> bytes:
    return b"%016d" % version


class Router:
    def __init__(self, ports: list[int]) -> None:
        self._clients = {port: resp.Client(port, timeout=60) for port in ports}
        self._owners = [ports[0]] * servers.SLOTS

    def call(self, slot: int, *words: Any) -> Any:
        """The reply; an error as an object."""
        port, asking = self._owners[slot], False
        for _ in range(REDIRECTIONS):
            reply = self._clients[port].pipeline([("ASKING",), words] if asking else [words])[-1]
            if not isinstance(reply, resp.Error) or reply.code not in ("MOVED", "ASK"):
                break
            port, asking = int(str(reply).rsplit(":", 1)[1]), reply.code == "ASK"
            if not asking:
                for first, last, owner, *_ in self._clients[port].call("CLUSTER", "SLOTS"):
                    self._owners[first:last + 1] = [owner[1]] * (last + 1 - first)
        return reply


def _run(ports: list[int], keys: Keys, core: int, pipe: multiprocessing.connection.Connection) -> None:
    os.sched_setaffinity(0, {core})
    with contextlib.suppress(OSError):
        os.nice(-15)  # its own wait for the core is not what is measured
    router, chance = Router(ports), random.Random(1)
    versions: dict[int, int] = {}
    waits: list[tuple[float, float]] = []
    writes: list[tuple[float, float]] = []
    errors: collections.Counter[str] = collections.Counter()
    pipe.send("ready")
    due = time.monotonic()
    for turn in itertools.count(1):
        last = turn % 64 == 0 and pipe.poll()
        number = chance.randrange(keys.count)
        time.sleep(max(0, due - time.monotonic()))
        due = time.monotonic()
        if turn % 2 == 0:
            versions[number] = turn
            reply, expected = router.call(number % keys.slots, "SET", keys.name(number), value(turn)), b"OK"
            writes.append((due, time.monotonic() - due))
        else:
            reply, expected = router.call(number % keys.slots, "GET", keys.name(number)), value(versions.get(number, 0))
        answered = time.monotonic()
        while due <= answered:
            waits.append((due, answered - due))
            due += 1 / RATE
        if reply != expected:
            errors[reply.code if isinstance(reply, resp.Error) else "wrong value"] += 1
        if last:
            break
    pipe.send((waits, writes, errors))


class Load:
    """Runs while the context lasts. The first of `ports` owns the keys at the start."""

    def __init__(self, ports: list[int], keys: Keys, core: int) -> None:
        context = multiprocessing.get_context("fork")
        self._pipe, theirs = context.Pipe()
        self._process = context.Process(target=_run, args=(ports, keys, core, theirs), daemon=True)
        self._process.start()
        theirs.close()

    def _receive(self) -> Any:
        try:
            return self._pipe.recv()
        except EOFError as error:
            raise RuntimeError("the client has lost a server") from error

    def __enter__(self) -> "Load":
        self._receive()
        return self

    def __exit__(self, *unused: Any) -> None:
        self._process.kill()
        self._process.join()

    def finish(self) -> tuple[probe.Samples, probe.Samples, dict[str, int]]:
        """The latencies of all requests, those of the writes, and the errors by kind."""
        self._pipe.send("end")
        waits, writes, errors = self._receive()
        return probe.Samples(waits), probe.Samples(writes), dict(errors)
