"""Keys that a recovery fault writes between its steps. judge/survival.py says which of them must survive."""

import itertools
import random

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
        return self._write(primary, _tags(primary), confirmed_by, self._fleet.can(Need.LOG), count, size)

    def write_to_storage_shard(self, primary: Node, shard: int, confirmed_by: int) -> list[str]:
        """Returns when WAIT reports that so many replicas have the keys."""
        return self._write(primary, [_tags(primary)[shard]], confirmed_by, False, _COUNT, _SIZE)

    def _write(self, primary: Node, tags: list[str], confirmed_by: int, logged: bool, count: int,
               size: int) -> list[str]:
        keys = ["%s{%s}%s:%d" % (self._prefix, tag, MARKER, len(self._entries) + number)
                for tag in tags for number in range(count)]
        values = {key: random.Random(key).randbytes(size) for key in keys}
        wait = ("WAITAOF", 1, confirmed_by, 5000) if logged else ("WAIT", confirmed_by, 5000)

        def why_not() -> str:
            replies = primary.pipeline([("SET", *pair) for pair in values.items()] + [wait] * bool(confirmed_by))
            for reply in replies:
                if isinstance(reply, Exception):
                    return "%s refuses writes: %s" % (primary, reply)
            if confirmed_by and replies[-1] != ([1, confirmed_by] if logged else confirmed_by):
                return "writes to %s do not reach its replicas" % primary
            return ""
        await_none(why_not, self._fleet.patience, 0.1)
        self._entries.update({key: survival.Entry(value, replicated=confirmed_by > 0) for key, value in values.items()})
        return keys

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
