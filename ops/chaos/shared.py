"""Clients that share keys: each appends unique numbers or reads a whole value. judge/linear.py checks their history.

Some follow redirections. In addition every node has a writer and a reader that never leave it. These send at a steady
rate without waiting for replies, so a node that wakes up finds calls that began after its successor took writes.
"""

import collections
import concurrent.futures
import contextlib
import itertools
import random
import threading
import time
from typing import Any, Callable, Sequence

import resp
from errors import NO_ANSWER, await_none
from fleet import Fleet
from judge.history import Outcome, Verdict
from judge.linear import SharedKey
from meter import Meter
from node import Node
from router import ANSWER_SECONDS, NOT_PRIMARY, Router, is_primary, outcome_of
from slots import slot_of, tag_of

KEYS = 4  # in each replica group
ROUTED = 3  # clients that follow redirections
IN_FLIGHT = 400  # unanswered calls of a pinned client
Record = Callable[[Any, Outcome], None]  # takes the answer to a call


def values_of(reply: bytes | None) -> list[int]:
    return [int(word) if word.isdigit() else -1 for word in (reply or b"").split()]


def _between_roles(record: Record) -> Record:
    """Takes the answers to ROLE, a read and ROLE, and records the read if a primary served it."""
    answers = []

    def collect(reply: Any, outcome: Outcome) -> None:
        answers.append((reply, outcome))
        if len(answers) == 3:
            primary = is_primary(answers[0][0]) and is_primary(reply)
            record(*(answers[1] if primary else (NOT_PRIMARY, Outcome.REFUSED)))
    return collect


class SharedLoad:
    """Its keys prefer the hash tags of `neighbours`, and so move with those. Without neighbours it does nothing."""

    gap = 0.05  # seconds between two calls of a client

    def __init__(self, fleet: Fleet, prefix: str, neighbours: Sequence[str], seed: int, meter: Meter) -> None:
        self.keys: list[SharedKey] = []
        self._fleet, self._seed, self._meter = fleet, seed, meter
        self._redirections = ("READONLY ",) if fleet.unsharded else ("MOVED ", "ASK ")
        self._homes: dict[Node, list[SharedKey]] = {}  # the keys of each node's group
        for primary, replicas in fleet.roles().items() if neighbours else ():
            slots = primary.slots()
            tags = (tag for tag in itertools.chain(map(tag_of, neighbours), map(str, itertools.count()))
                    if slot_of(tag) in slots)
            own = [SharedKey("%s{%s}shared" % (prefix, tag)) for tag in itertools.islice(tags, KEYS)]
            self.keys += own
            self._homes.update(dict.fromkeys((primary, *replicas), own))
        self._stop = threading.Event()
        self._threads = concurrent.futures.ThreadPoolExecutor(ROUTED + 2 * len(self._pins()))
        self._running: list[concurrent.futures.Future[None]] = []

    def start(self) -> None:
        if self.keys:
            self._running += [self._threads.submit(self._routed, index) for index in range(ROUTED)]
            self._running += [self._threads.submit(self._pinned, node, proxy, writes)
                              for node, proxy in self._pins() for writes in (False, True)]

    def stop(self) -> None:
        """Raises what a client has died of."""
        self._stop.set()
        self._threads.shutdown()
        for client in self._running:
            client.result()

    def unwritten(self, since: float) -> list[SharedKey]:
        """Keys without an acknowledged write that began after `since`."""
        return [key for key in self.keys if not any(
            write.began >= since and write.outcome is Outcome.ACKNOWLEDGED for write in key.writes[-50:])]

    def written(self, slots: set[int], since: float) -> bool:
        """Whether some key in these slots has one."""
        return any(slot_of(key.key) in slots for key in set(self.keys).difference(self.unwritten(since)))

    def judge(self, verdict: Verdict, patience: float) -> None:
        """Reads the final values, and adds to the verdict."""
        def why_not(key: SharedKey) -> str:
            reply, outcome = router.call(slot_of(key.key), "GET", key.key, read=True)
            if outcome is not Outcome.ACKNOWLEDGED:
                return "%s cannot be read at the end: %s" % (key.key, reply)
            key.judge(values_of(reply), verdict)
            return ""
        with contextlib.closing(Router(self._fleet)) as router:
            for key in self.keys:
                await_none(lambda: why_not(key), patience)

    def _pins(self) -> list[tuple[Node, bool]]:
        """The node of each pair of pinned clients, and whether they use its proxy-port."""
        return [(node, False) for node in self._homes]

    def _begin(self, key: SharedKey, writes: bool) -> tuple[tuple[str, ...], Record]:
        """The command of a call that is about to be sent. A write has no known outcome until it is recorded."""
        began = time.monotonic()
        write = key.begin(began) if writes else None

        def record(reply: Any, outcome: Outcome) -> None:
            ended, done = time.monotonic(), outcome is Outcome.ACKNOWLEDGED
            if write:
                write.ended, write.outcome = ended, outcome
            elif done:
                key.add_read(began, ended, values_of(reply))
            if done or not reply.startswith(self._redirections):
                self._meter.add(began, ended, "" if done else reply)
        return ("APPEND", key.key, "%d " % write.number) if write else ("GET", key.key), record

    def _routed(self, index: int) -> None:
        chance = random.Random("%d shared %d" % (self._seed, index))
        with contextlib.closing(Router(self._fleet)) as router:
            while not self._stop.wait(chance.uniform(0, 2 * self.gap)):
                key = chance.choice(self.keys)
                words, record = self._begin(key, chance.random() < 0.5)
                record(*router.call(slot_of(key.key), *words, read=words[0] == "GET"))

    def _pinned(self, node: Node, proxy: bool, writes: bool) -> None:
        chance = random.Random("%d %s %s" % (self._seed, node, writes))
        home = self.keys if proxy else self._homes.get(node, self.keys)
        while not self._stop.wait(self.gap):
            with contextlib.suppress(*NO_ANSWER), self._fleet.connect(node, ANSWER_SECONDS, proxy) as connection:
                waiting: collections.deque[Record] = collections.deque()
                while not self._stop.is_set():
                    if len(waiting) < IN_FLIGHT:
                        # Keys of other groups may move here.
                        key = chance.choice(home if chance.random() < 0.85 else self.keys)
                        words, record = self._begin(key, writes)
                        calls = [words]
                        if self._fleet.unsharded and not writes:
                            calls, record = [("ROLE",), words, ("ROLE",)], _between_roles(record)
                        waiting.extend([record] * len(calls))
                        connection.send_raw(b"".join(resp.encode(*call) for call in calls))
                    due = time.monotonic() + chance.uniform(0.5, 1.5) * self.gap
                    self._receive(connection, waiting, due)
                    time.sleep(max(0, due - time.monotonic()))
                self._receive(connection, waiting, time.monotonic() + ANSWER_SECONDS)

    def _receive(self, connection: resp.Client, waiting: collections.deque[Record], until: float) -> None:
        while waiting and connection.readable(until - time.monotonic()):
            try:
                answer = connection.reply(), Outcome.ACKNOWLEDGED
            except resp.Error as error:
                answer = str(error), outcome_of(error)
            waiting.popleft()(*answer)
