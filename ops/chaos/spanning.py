"""Clients of an unsharded cluster whose transactions and scripts span slots and databases; see judge/atomicity.py."""

import concurrent.futures
import contextlib
import random
import threading
import time
from typing import Any, Sequence

import resp
import steps
from errors import NO_ANSWER, await_none
from fleet import Fleet
from judge.atomicity import Span
from judge.history import Group, Outcome, ScriptGroup, Verdict
from meter import Meter
from node import Node
from router import ANSWER_SECONDS, Router

DATABASES = (0, 0, 1, 15, 7)  # of a span's keys, modulo the number that the servers have
_WRITE_GAP, _READ_GAP = 0.01, 0.03  # seconds
_SLOT = 0  # The primary owns all slots.


def commands(span: Span, verb: str, *arguments: Any) -> steps.Commands:
    """The command for each key, after a SELECT. The connection ends up in database 0."""
    return [*(words for database, name in span.parts for words in (("SELECT", database), (verb, name, *arguments))),
            ("SELECT", 0)]


def read_lengths(node: Node, connection: resp.Client, span: Span) -> None:
    span.add_read(node.name, steps.by_transaction(connection, commands(span, "STRLEN"))[1::2])


class SpanningLoad:
    """A writer of transactions, a writer of scripts, and a reader of all copies. Idle in a sharded cluster."""

    def __init__(self, fleet: Fleet, prefix: str, seed: int, meter: Meter, scripted: Sequence[steps.Way]) -> None:
        self.spans: list[Span] = []
        self._fleet, self._seed, self._meter = fleet, seed, meter
        self._ways: list[Sequence[steps.Way]] = [(steps.by_transaction,), scripted]  # of each span
        if fleet.unsharded:
            count = int(fleet.data_nodes[0].setting("databases") or 1)
            for key, kind in ((prefix + "transaction", Group.HALF), (prefix + "script", ScriptGroup.HALF)):
                parts = [(database % count, "%s:{%d}" % (key, index)) for index, database in enumerate(DATABASES)]
                self.spans.append(Span(key, parts, kind))
        self._stop = threading.Event()
        self._threads = concurrent.futures.ThreadPoolExecutor(len(self.spans) + 1)
        self._running: list[concurrent.futures.Future[None]] = []

    def start(self) -> None:
        if self.spans:
            self._running = [self._threads.submit(self._writer, *pair) for pair in zip(self.spans, self._ways)]
            self._running.append(self._threads.submit(self._reader))

    def stop(self) -> None:
        """Raises the exception of a client that failed."""
        self._stop.set()
        self._threads.shutdown()
        for client in self._running:
            client.result()

    def written(self, since: float) -> bool:
        """Whether every span has an acknowledged write that began after `since`."""
        return all(any(write.began >= since and write.outcome is Outcome.ACKNOWLEDGED for write in span.writes[-8:])
                   for span in self.spans)

    def judge(self, verdict: Verdict, patience: float) -> None:
        """Reads the final values, and adds to the verdict."""
        def why_not(span: Span) -> str:
            reply, outcome = router.step(_SLOT, steps.by_transaction, commands(span, "GET"), read=True)
            if outcome is not Outcome.ACKNOWLEDGED:
                return "%s cannot be read at the end: %s" % (span.key, reply)
            span.judge(reply[1::2], verdict)
            return ""
        with contextlib.closing(Router(self._fleet)) as router:
            for span in self.spans:
                await_none(lambda: why_not(span), patience)

    def _writer(self, span: Span, ways: Sequence[steps.Way]) -> None:
        chance = random.Random("%d %s" % (self._seed, span.kind))
        with contextlib.closing(Router(self._fleet)) as router:
            while not self._stop.wait(chance.uniform(0, 2 * _WRITE_GAP)):
                write = span.begin(time.monotonic())
                appends = commands(span, "APPEND", "%d;" % write.number)
                reply, write.outcome = router.step(_SLOT, chance.choice(ways), appends)
                write.ended = time.monotonic()
                self._meter.add(write.began, write.ended, "" if write.outcome is Outcome.ACKNOWLEDGED else reply)

    def _reader(self) -> None:
        chance = random.Random(self._seed)
        while not self._stop.wait(_READ_GAP):
            node = chance.choice(self._fleet.data_nodes)
            with contextlib.suppress(*NO_ANSWER), node.client(ANSWER_SECONDS) as connection:
                for span in self.spans * 4:
                    read_lengths(node, connection, span)
                    self._stop.wait(_READ_GAP)
