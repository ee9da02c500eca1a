"""What concurrent clients learned about the versions of keys, and the check that one serial order explains it.

No version of a key occurs twice, and each write names the version that it replaced. That gives the write-write,
write-read and read-write dependencies, which must form no cycle with connection order and real-time order.
"""

import collections
import itertools
from collections.abc import Hashable, Sequence

from support.serial_order import Anomaly, Graph, Op

Version = tuple[str, Hashable]  # a key and one of its states


class History:
    """The version None is a missing key. It orders nothing, because expiry and eviction can produce it at any time."""

    def __init__(self) -> None:
        self.counts: collections.Counter[str] = collections.Counter()  # for comparison with the node's counters
        self._graph = Graph()
        self._times: set[int] = set()
        self._latest: dict[str, Op] = {}
        self._writers: dict[Version, Op] = {}
        self._replacers: dict[Version, Op] = {}
        self._reads: list[tuple[Version, Op]] = []
        self._pushed: set[Version] = set()
        self._published: dict[str, Op] = {}

    def add(self, op: Op) -> Op:
        """Adds the next operation of its client."""
        self._graph.add(self._latest.get(op.client, op), op, "connection order")
        self._latest[op.client] = op
        self._graph.add(op.sent, op, "real time")
        self._graph.add(op, op.answered, "it was answered before the next was sent")
        self._times |= {op.sent, op.answered}
        return op

    def read(self, op: Op, key: str, version: Hashable) -> None:
        if version is not None:
            self._reads.append(((key, version), op))

    def write(self, op: Op, key: str, before: Hashable, after: Hashable) -> None:
        self.read(op, key, before)
        for ops, version, verb in ((self._replacers, before, "replaced"), (self._writers, after, "wrote")):
            if (key, version) in ops:
                raise Anomaly("(%s) and (%s) both %s version %r of %s" % (ops[key, version], op, verb, version, key))
            if version is not None:
                ops[key, version] = op

    def push(self, op: Op, key: str, element: str) -> None:
        self._pushed.add((key, element))
        self.write(op, key, None, element)

    def pop(self, op: Op, key: str, element: str | None) -> None:
        self.write(op, key, element, None)

    def publish(self, op: Op, message: str) -> None:
        self._published[message] = op

    def check(self, subscribers: Sequence[Sequence[str]] = ()) -> None:
        """Raises Anomaly. All queues must have been emptied. `subscribers` has the messages that each received."""
        for version, op in self._reads:
            if version not in self._writers:
                raise Anomaly("(%s) saw %r, which no write produced" % (op, version))
            self._graph.add(self._writers[version], op, "the next saw its write to " + version[0])
            self._graph.add(op, self._replacers.get(version, op), "the next replaced what it saw of " + version[0])
        if lost := self._pushed - self._replacers.keys():
            raise Anomaly("lost queue elements: %s" % lost)
        for messages in subscribers:
            if sorted(messages) != sorted(self._published):
                raise Anomaly("lost or repeated messages: %s" % (set(messages) ^ self._published.keys()))
            for first, second in itertools.pairwise(messages):
                self._graph.add(self._published[first], self._published[second], "its message arrived first")
        for earlier, later in itertools.pairwise(sorted(self._times)):
            self._graph.add(earlier, later, "real time")
        self._graph.check()
