"""Clients of an unsharded cluster that change indexed documents and search for them; see judge/search.py."""

import concurrent.futures
import contextlib
import json
import math
import random
import threading
import time
from typing import Any

import resp
import steps
from errors import NO_ANSWER, Unexpected, await_none
from fleet import Fleet
from judge import search
from judge.history import Finding, Outcome, Register, Verdict
from meter import Meter
from node import Node
from router import ANSWER_SECONDS, Router

_SCHEMA = {"number": "NUMERIC", "rest": "NUMERIC", "tag": "TAG", "text": "TEXT",
           "vector": "VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"}
_WRITE_GAP, _READ_GAP = 0.01, 0.02  # seconds
_SLOT = 0  # The primary owns all slots.


def _number(value: bytes | None) -> int:
    return 0 if value is None else int(value) if value.isdigit() else -1


class Index:
    """The commands and the history of one index. `kind` is HASH or JSON."""

    def __init__(self, prefix: str, kind: str) -> None:
        self.name, self._kind = prefix + kind, kind
        # This key is created in one transaction with the index, so a fault may lose only both together.
        self.marker = "%s{%s}created" % (prefix, kind)
        self.documents = [Register("%s:{%d}" % (self.name, number)) for number in range(search.DOCUMENTS)]
        self.answers: list[tuple[search.Answer, float, float]] = []  # of the primary, with their start and end

    def creation(self) -> steps.Commands:
        path = "$." if self._kind == "JSON" else ""
        schema = [word for name, kind in _SCHEMA.items() for word in (path + name, "AS", name, *kind.split())]
        return [("FT.CREATE", self.name, "ON", self._kind, "PREFIX", 1, self.name + ":", "SCHEMA", *schema),
                ("SET", self.marker, 1)]

    def write(self, key: str, number: int) -> tuple[Any, ...]:
        if not search.exists(number):
            return "DEL", key
        fields = search.fields_of(number)
        if self._kind == "JSON":
            return "JSON.SET", key, "$", json.dumps(fields)
        fields["vector"] = search.packed(fields["vector"])
        return ("HSET", key, *(word for pair in fields.items() for word in pair))

    def request(self, query: search.Query) -> tuple[Any, ...]:
        return ("FT.SEARCH", self.name, query.text, "RETURN", 1, "number", "LIMIT", 0, 2 * search.DOCUMENTS,
                "PARAMS", 2, "origin", search.packed([0, 0]), "DIALECT", 2)

    def difference(self, connection: resp.Client, query: search.Query) -> str:
        """Runs the query and reads the keys in one transaction, so they must agree even on a stale copy."""
        read = ("JSON.GET", ".number") if self._kind == "JSON" else ("HGET", "number")
        reply, *values = steps.by_transaction(
            connection, [self.request(query), *((read[0], one.key, read[1]) for one in self.documents)])
        return _parse(query, reply).difference({one.key: _number(value) for one, value in zip(self.documents, values)})


def _parse(query: search.Query, reply: list[Any]) -> search.Answer:
    return search.Answer(query, reply[0], [(key.decode(), _number(resp.as_map(content or []).get("number")))
                                           for key, content in zip(reply[1::2], reply[2::2])])


class SearchLoad:
    """Each index has a writer and a reader on the primary, and a reader of all copies. It is idle unless `enabled`."""

    def __init__(self, fleet: Fleet, prefix: str, seed: int, meter: Meter, enabled: bool) -> None:
        self.indexes = [Index(prefix, kind) for kind in ("HASH", "JSON") if enabled]
        self._fleet, self._seed, self._meter = fleet, seed, meter
        self._found: dict[str, Finding] = {}  # the first of each kind
        self._stop = threading.Event()
        self._threads = concurrent.futures.ThreadPoolExecutor(6)
        self._running: list[concurrent.futures.Future[None]] = []

    def start(self) -> None:
        self._running = [self._threads.submit(client, index, random.Random("%d %s" % (self._seed, client.__name__)))
                         for index in self.indexes for client in (self._writer, self._reader, self._copy_reader)]

    def stop(self) -> None:
        """Raises the exception of a client that failed."""
        self._stop.set()
        self._threads.shutdown()
        for client in self._running:
            client.result()

    def names(self) -> list[str]:
        return [key for index in self.indexes for key in (index.marker, *(one.key for one in index.documents))]

    def answered(self, since: float) -> bool:
        """Whether every index has answered a query that began after `since`."""
        return all(index.answers and index.answers[-1][1] >= since for index in self.indexes)

    def judge(self, verdict: Verdict, patience: float) -> None:
        """Queries every copy once more, and adds to the verdict."""
        for index in self.indexes:
            try:
                for node in self._fleet.data_nodes:
                    await_none(lambda: self._compare(node, index), patience)
                with contextlib.closing(Router(self._fleet)) as router:
                    await_none(lambda: self._ask_primary(router, index, search.EVERYTHING), patience)
            except Unexpected as error:
                self._note(Finding(search.INDEX_DIFFERS, index.name, "a copy cannot answer at the end: %s" % error))
            else:
                self._judge_history(index, verdict)
        verdict.findings += self._found.values()

    @staticmethod
    def _judge_history(index: Index, verdict: Verdict) -> None:
        *earlier, (final, _, _) = index.answers
        verdict.reads += len(earlier)
        for answer, began, ended in earlier:
            verdict.findings += answer.judge(index.documents, began, ended)
        for document in index.documents:
            verdict.count_writes(document.writes)
            finding, lost, _ = document.judge_final(final.write_seen(document, math.inf))
            verdict.lost += lost
            if finding:
                verdict.findings.append(finding)

    def _note(self, finding: Finding | None) -> None:
        if finding:
            self._found.setdefault(finding.kind, finding)

    def _ask_primary(self, router: Router, index: Index, query: search.Query) -> str:
        """Records the answer, or returns the error."""
        began = time.monotonic()
        reply, outcome = router.call(_SLOT, *index.request(query), read=True)
        if outcome is not Outcome.ACKNOWLEDGED:
            return str(reply)
        answer = _parse(query, reply)
        index.answers.append((answer, began, time.monotonic()))
        self._note(answer.contradiction(index.documents))
        return ""

    def _compare(self, node: Node, index: Index, timeout: float = 10) -> str:
        """Notes any difference between a copy's index and its keys. Raises NO_ANSWER, or returns no objection."""
        with node.client(timeout) as connection:
            for query in search.QUERIES:
                self._note(_parse(query, connection.call(*index.request(query))).contradiction(index.documents))
                if words := index.difference(connection, query):
                    self._note(Finding(search.INDEX_DIFFERS, index.name, "on %s, %s" % (node, words)))
        return ""

    def _writer(self, index: Index, chance: random.Random) -> None:
        with contextlib.closing(Router(self._fleet)) as router:
            while not self._stop.wait(chance.uniform(0, 2 * _WRITE_GAP)):
                document = chance.choice(index.documents)
                write = document.begin(time.monotonic())
                words = index.write(document.key, write.number)
                way = chance.choice((None, None, steps.by_transaction, steps.by_script))
                reply, write.outcome = router.step(_SLOT, way, [words]) if way else router.call(_SLOT, *words)
                write.ended = time.monotonic()
                self._meter.add(write.began, write.ended, "" if write.outcome is Outcome.ACKNOWLEDGED else reply)

    def _reader(self, index: Index, chance: random.Random) -> None:
        """Also creates the index, at the start and after a fault that has lost its creation."""
        with contextlib.closing(Router(self._fleet)) as router:
            while not self._stop.wait(_READ_GAP):
                began = time.monotonic()
                error = self._ask_primary(router, index, chance.choice(search.QUERIES))
                if error == "Unknown index name" and router.call(_SLOT, "EXISTS", index.marker, read=True)[0] == 0:
                    router.step(_SLOT, steps.by_transaction, index.creation())
                else:
                    self._meter.add(began, time.monotonic(), error)

    def _copy_reader(self, index: Index, chance: random.Random) -> None:
        while not self._stop.wait(_READ_GAP * len(search.QUERIES)):
            with contextlib.suppress(*NO_ANSWER):
                self._compare(chance.choice(self._fleet.data_nodes), index, ANSWER_SECONDS)
