"""Clients that write and read until they are stopped, and record every call, its answer and its time."""

import concurrent.futures
import contextlib
import random
import threading
import time
from typing import Any

import steps
from errors import await_none
from fleet import Fleet
from judge.history import Group, Journal, Outcome, Read, Register, ScriptGroup
from meter import Meter
from needs import Need
from router import Answer, Router
from searching import SearchLoad
from shared import SharedLoad
from slots import slot_of
from spanning import SpanningLoad

KINDS = (Register, Journal, Group, Journal, ScriptGroup)  # of a writer's keys, in turn
WRITERS, READERS, KEYS = 6, 2, 16
FILLER = b"x" * 100


def group_keys(key: str) -> list[str]:
    """`key` has a hash tag."""
    return [key + kind for kind in ("text", "hash", "set", "list", "scores")]


def group_writes(key: str, number: int, value: bytes) -> steps.Commands:
    """One write to a Group: a key of each type."""
    text, pairs, members, elements, scores = group_keys(key)
    return (("SET", text, value), ("HSET", pairs, "field", value), ("DEL", members), ("SADD", members, value),
            ("LPUSH", elements, value), ("LTRIM", elements, 0, 2), ("ZADD", scores, number, "member"))


def group_reads(key: str) -> steps.Commands:
    """The last write of each key."""
    text, pairs, members, elements, scores = group_keys(key)
    return (("GET", text), ("HGET", pairs, "field"), ("SRANDMEMBER", members), ("LINDEX", elements, 0),
            ("ZSCORE", scores, "member"))


def reads_of(register: Register) -> steps.Commands:
    return group_reads(register.key) if isinstance(register, Group) else [("GET", register.key)]


def number_of(value: Any) -> Any:
    """Of the write that left this value, or -1 if no write looks like it; of a Group's values, those of all."""
    if isinstance(value, list):
        return tuple(map(number_of, value))
    word = b"0" if value is None else value.split(b" ", 1)[0]
    return int(word) if word.isdigit() else -1


class Load:
    """Writers with keys of all KINDS, and readers. Every key begins with `prefix`; its slot depends on `seed` alone.

    `functions`: the servers have steps.LIBRARY. Where linearizability is checked, `shared` has clients too.
    """

    shared_class = SharedLoad
    search_class = SearchLoad

    def __init__(self, fleet: Fleet, prefix: str, seed: int, meter: Meter, functions: bool,
                 search: bool = False) -> None:
        self.prefix = prefix
        self.keys = [KINDS[number % len(KINDS)]("%s{%d:w%d:%d}" % (prefix, seed, writer, number))
                     for writer in range(WRITERS) for number in range(KEYS)]
        self.reads: list[Read] = []
        neighbours = [register.key for register in self.keys] if fleet.can(Need.LINEAR) else []
        self.shared = self.shared_class(fleet, prefix, neighbours, seed, meter)
        self._fleet, self._seed, self._meter = fleet, seed, meter
        self._scripted = steps.SCRIPTED if functions else (steps.by_script,)
        self.spanning = SpanningLoad(fleet, prefix, seed, meter, self._scripted)
        self.searching = self.search_class(fleet, prefix, seed, meter, [one.key for one in self.keys if search])
        self._stop = threading.Event()
        self._threads = concurrent.futures.ThreadPoolExecutor(WRITERS + READERS)
        self._running: list[concurrent.futures.Future[None]] = []

    def start(self, rate: int, replicas: bool) -> None:
        """`rate`: calls a second of all clients together, at most; 0: no limit. With `replicas` two writers ask (WAIT)
        whether a replica has each write, which no failover may then lose."""
        gap = (WRITERS + READERS) / rate if rate else 0
        for index in range(WRITERS):
            self._running.append(self._threads.submit(self._writer, index, gap, replicas and index % 5 == 0))
        for index in range(READERS):
            self._running.append(self._threads.submit(self._reader, index, max(gap, 0.001)))
        self.shared.start()
        self.spanning.start()
        self.searching.start()

    def stop(self) -> None:
        """Raises what a client has died of."""
        self._stop.set()
        with contextlib.ExitStack() as stack:  # All must stop, even if one raises.
            stack.callback(self._threads.shutdown)
            stack.callback(self.spanning.stop)
            stack.callback(self.searching.stop)
            self.shared.stop()
        for client in self._running:
            client.result()

    def names(self) -> list[str]:
        """Of all keys that it may have written, except those of `spanning` and `searching`."""
        return [words[1] for register in self.keys for words in reads_of(register)] + [
            shared.key for shared in self.shared.keys]

    def unwritten(self, since: float) -> list[Register]:
        """Keys without an acknowledged write that began after `since`."""
        return [register for register in self.keys if not any(
            write.began >= since and write.outcome is Outcome.ACKNOWLEDGED for write in register.writes[-8:])]

    def pause(self, slots: set[int], since: float, until: float) -> float | None:
        """The longest time in this span without an acknowledged write to these slots (none: any), in seconds."""
        histories = [(one.key, one.writes) for one in self.keys] + [(one.key, one.writes) for one in self.shared.keys]
        times = sorted(write.ended for key, writes in histories if not slots or slot_of(key) in slots
                       for write in writes if write.outcome is Outcome.ACKNOWLEDGED)
        if not times:
            return None
        times = ([at for at in times if at < since][-1:] or [since]) + [at for at in times if at >= since] + [until]
        return max(later - sooner for sooner, later in zip(times, times[1:]))

    def read(self, router: Router, register: Register, way: steps.Way) -> None:
        began = time.monotonic()
        reply, outcome = self._look(router, register, way)
        ended = time.monotonic()
        self._meter.add(began, ended, "" if outcome is Outcome.ACKNOWLEDGED else reply)
        if outcome is Outcome.ACKNOWLEDGED:
            self.reads.append(Read(register.key, began, ended, number_of(reply)))

    def final(self, patience: float) -> dict[str, Any]:
        """What each key holds now, as its owner says. Groups are read by the function, which must have survived."""
        held: dict[str, Any] = {}

        def why_not(register: Register) -> str:
            reply, outcome = self._look(router, register, self._scripted[-1])
            if outcome is not Outcome.ACKNOWLEDGED:
                return "%s cannot be read at the end: %s" % (register.key, reply)
            held[register.key] = reply if isinstance(register, Journal) else number_of(reply)
            return ""
        with contextlib.closing(Router(self._fleet)) as router:
            for register in self.keys:
                await_none(lambda: why_not(register), patience)
        return held

    def _writer(self, index: int, gap: float, careful: bool) -> None:
        chance = random.Random(self._seed * 1000 + index)
        turn: list[Register] = []
        with contextlib.closing(Router(self._fleet)) as router:
            while not self._stop.is_set():
                turn = turn or chance.sample(self.keys[index * KEYS:(index + 1) * KEYS], KEYS)
                register = turn.pop()
                write = register.begin(time.monotonic())
                reply, write.outcome = self._write(router, register, write.number, chance)
                write.ended = time.monotonic()
                done = write.outcome is Outcome.ACKNOWLEDGED
                self._meter.add(write.began, write.ended, "" if done else reply)
                write.replicated = done and careful and router.replicated()
                self._stop.wait(max(write.began + gap - time.monotonic(), 0 if done else 0.01))

    def _write(self, router: Router, register: Register, number: int, chance: random.Random) -> Answer:
        slot, value = slot_of(register.key), b"%d %s" % (number, FILLER)
        if isinstance(register, Journal):
            append = ("APPEND", register.key, "%d;" % number)
            if chance.random() < 0.2:  # Here it would show if a script ran twice.
                return router.step(slot, chance.choice(self._scripted), [append])
            return router.call(slot, *append)
        if isinstance(register, Group):
            way = chance.choice(self._scripted) if isinstance(register, ScriptGroup) else steps.by_transaction
            return router.step(slot, way, group_writes(register.key, number, value))
        expiry = ("PX", chance.randrange(10 ** 8, 10 ** 9)) if chance.random() < 0.3 else ()
        return router.call(slot, "SET", register.key, value, *expiry)

    def _reader(self, index: int, gap: float) -> None:
        chance = random.Random(self._seed * 2000 + index)
        registers = [register for register in self.keys if not isinstance(register, Journal)]
        with contextlib.closing(Router(self._fleet)) as router:
            while not self._stop.wait(gap):
                self.read(router, chance.choice(registers), chance.choice((steps.by_transaction, *self._scripted)))

    @staticmethod
    def _look(router: Router, register: Register, way: steps.Way) -> Answer:
        if isinstance(register, Group):
            return router.step(slot_of(register.key), way, group_reads(register.key), read=True)
        return router.call(slot_of(register.key), "GET", register.key, read=True)
