"""Clients of a whole database, whose transactions, scripts and reads use keys without a common hash tag.

Each write appends its number to all parts of a shared key, and each read gets all parts with one MGET. The parts must
always be equal, and their history must be linearizable like that of any other shared key.
"""

import concurrent.futures
import contextlib
import random
import re
import threading
import time

import steps
from errors import await_none
from judge.history import Finding, Outcome, Verdict, Write
from judge.linear import SharedKey
from meter import Meter
from production.load import PREFIX
from production.site import Site
from router import Answer, Router
from shared import values_of

DATABASE, SLOT = 1, 10125
TORN, SPLIT = "torn write", "database not whole"
_KEYS, _CLIENTS = 2, 4
_GAP = 0.2  # seconds between two calls of a client


def parts_of(key: SharedKey) -> list[str]:
    return [key.key, key.key + ":second", key.key + ":third"]


class WholeLoad:
    def __init__(self, site: Site, seed: int, meter: Meter) -> None:
        self.keys = [SharedKey("%swhole:%d" % (PREFIX, index)) for index in range(_KEYS)]
        self.slots = {SLOT}
        self.in_doubt: list[tuple[SharedKey, Write, str]] = []  # each write that got INDOUBT, with that reply
        self._site, self._seed, self._meter = site, seed, meter
        self._findings: dict[tuple[str, str], str] = {}  # the first example for each kind and key
        self._stop = threading.Event()
        self._threads = concurrent.futures.ThreadPoolExecutor(_CLIENTS)
        self._running: list[concurrent.futures.Future[None]] = []

    def start(self) -> None:
        self._site.admin.on(self._site.cluster.members[0], "database", DATABASE, "whole")
        self._running = [self._threads.submit(self._client, index) for index in range(_CLIENTS)]

    def stop(self) -> None:
        """Raises the exception of a client that failed."""
        self._stop.set()
        self._threads.shutdown()
        for client in self._running:
            client.result()

    def written(self, since: float) -> bool:
        """Whether every key has an acknowledged write that began after `since`."""
        return all(any(write.began >= since and write.outcome is Outcome.ACKNOWLEDGED for write in key.writes[-50:])
                   for key in self.keys)

    def final(self, patience: float) -> dict[str, list[int]]:
        """The numbers in each key, after the clients have stopped."""
        found: dict[str, list[int]] = {}

        def why_not(key: SharedKey) -> str:
            reply, outcome = router.call(SLOT, "MGET", *parts_of(key))
            if outcome is not Outcome.ACKNOWLEDGED:
                return "%s cannot be read at the end: %s" % (key.key, reply)
            found[key.key] = self._values(key, reply)
            return ""
        with contextlib.closing(Router(self._site.cluster, DATABASE)) as router:
            for key in self.keys:
                await_none(lambda: why_not(key), patience)
        return found

    def judge(self, verdict: Verdict, patience: float) -> None:
        """Reads the final values, and adds to the verdict."""
        final = self.final(patience)
        for key in self.keys:
            key.judge(final[key.key], verdict)
        verdict.findings += [Finding(kind, name, words) for (kind, name), words in self._findings.items()]

    def _values(self, key: SharedKey, parts: list[bytes | None]) -> list[int]:
        if len(set(parts)) > 1:
            self._findings.setdefault((TORN, key.key), "one MGET returned different parts, with %s writes"
                                      % ", ".join(str(len(values_of(part))) for part in parts))
        return values_of(parts[0])

    def _client(self, index: int) -> None:
        chance = random.Random("%d whole %d" % (self._seed, index))
        with contextlib.closing(Router(self._site.cluster, DATABASE)) as router:
            while not self._stop.wait(chance.uniform(0, 2 * _GAP)):
                key, began = chance.choice(self.keys), time.monotonic()
                if chance.random() < 0.5:
                    way = chance.choice((steps.by_transaction, steps.by_script, steps.by_script_without_keys))
                    reply, outcome = self._write(router, key, way)
                else:
                    reply, outcome = router.call(SLOT, "MGET", *parts_of(key))
                    if outcome is Outcome.ACKNOWLEDGED:
                        key.add_read(began, time.monotonic(), self._values(key, reply))
                self._meter.add(began, time.monotonic(), "" if outcome is Outcome.ACKNOWLEDGED else reply)

    def _write(self, router: Router, key: SharedKey, way: steps.Way) -> Answer:
        write = key.begin(time.monotonic())
        reply, outcome = router.step(SLOT, way, [("APPEND", part, "%d " % write.number) for part in parts_of(key)])
        write.ended, write.outcome = time.monotonic(), outcome
        if outcome is Outcome.UNKNOWN and reply.startswith("INDOUBT"):
            self.in_doubt.append((key, write, reply))
        elif outcome is not Outcome.ACKNOWLEDGED and re.search("CROSSSLOT|same slot|non local key", reply):
            self._findings.setdefault((SPLIT, key.key), reply)
        return reply, outcome
