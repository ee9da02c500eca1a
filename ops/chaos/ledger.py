"""Keys that a recovery fault writes between its steps. judge/survival.py says which of them must survive."""

import itertools
import random
from typing import Any, Callable, Sequence

from ballast import at_owners
from errors import Unexpected, await_none
from fleet import Fleet
from judge import survival
from judge.history import Verdict
from needs import Need
from node import Node
from slots import slot_of

MARKER = "ledger"  # in each key
_COUNT, _SIZE = 20, 100  # keys for each storage shard, and bytes in each value
_OVERCOUNT_MS = 200  # how long WAIT gets to count a replica that cannot have confirmed a write


def storage_shards(node: Node) -> int:
    return int(node.setting("storage-shards"))


def _tags(primary: Node) -> list[str]:
    """A hash tag for each storage shard."""
    slots, count = primary.slots(), storage_shards(primary)
    if not slots:
        raise Unexpected("%s has lost its slots before the fault" % primary)
    return [next(tag for tag in map(str, itertools.count()) if slot_of(tag) in slots and slot_of(tag) % count == shard)
            for shard in range(count)]


class Ledger:
    def __init__(self, fleet: Fleet, prefix: str) -> None:
        self._fleet, self._prefix = fleet, prefix
        self._entries: dict[str, survival.Entry] = {}

    def write(self, primary: Node, confirmed_by: int = 0, count: int = _COUNT, size: int = _SIZE) -> list[str]:
        """Writes `count` keys to each storage shard, and repeats that until all are acknowledged."""
        logged = self._fleet.can(Need.LOG)
        wait = ("WAITAOF", 1, confirmed_by, 5000) if logged else ("WAIT", confirmed_by, 5000)
        expected = [[1, confirmed_by] if logged else confirmed_by] * bool(confirmed_by)
        values = self._values(_tags(primary), count, size)
        self._write(primary, values, [wait] * bool(confirmed_by), lambda replies: replies == expected)
        self._enter(values, replicated=confirmed_by > 0)
        return list(values)

    def write_to_storage_shard(self, primary: Node, shard: int, least: int, most: int) -> int:
        """Returns how many replicas WAIT counts. It waits for `least`, and raises Unexpected for more than `most`."""
        def confirmed(counts: list[Any]) -> bool:
            if max(counts) > most:
                raise Unexpected("WAIT on %s counts %d replicas for writes to storage shard %d, but only %d can "
                                 "confirm them" % (primary, max(counts), shard, most))
            return counts[0] >= least

        values = self._values([_tags(primary)[shard]], _COUNT, _SIZE)
        count = max(self._write(primary, values, [("WAIT", least, 5000), ("WAIT", most + 1, _OVERCOUNT_MS)], confirmed))
        self._enter(values, replicated=count > 0)
        return count

    def _values(self, tags: list[str], count: int, size: int) -> dict[str, bytes]:
        keys = ["%s{%s}%s:%d" % (self._prefix, tag, MARKER, len(self._entries) + number)
                for tag in tags for number in range(count)]
        return {key: random.Random(key).randbytes(size) for key in keys}

    def _write(self, primary: Node, values: dict[str, bytes], waits: Sequence[tuple[Any, ...]],
               confirmed: Callable[[list[Any]], bool]) -> list[Any]:
        """Repeats the writes until the replies to `waits` confirm them, and returns those replies."""
        replies: list[Any] = []

        def why_not() -> str:
            replies[:] = primary.pipeline([*(("SET", *pair) for pair in values.items()), *waits])
            for reply in replies:
                if isinstance(reply, Exception):
                    return "%s refuses writes: %s" % (primary, reply)
            return "" if confirmed(replies[len(values):]) else "writes to %s do not reach its replicas" % primary
        await_none(why_not, self._fleet.patience, 0.1)
        return replies[len(values):]

    def _enter(self, values: dict[str, bytes], replicated: bool) -> None:
        self._entries.update({key: survival.Entry(value, replicated=replicated) for key, value in values.items()})

    def write_common(self, primary: Node) -> list[str]:
        """Returns when every copy has the keys, on disk if it has an AOF."""
        keys = self.write(primary, len(self._fleet.roles().get(primary, ())))
        for key in keys:
            self._entries[key].common = True
        return keys

    def judge(self, verdict: Verdict) -> None:
        if self._entries:
            replies = at_owners(self._fleet, [("GET", key) for key in self._entries])
            survival.judge(self._entries, {key: reply for (_, key), reply in replies.items()}, verdict)
