"""Keys that are written once, before a fault. They make snapshots and migrations take time, and must stay unchanged."""

import collections
import itertools
import random
from typing import Any, Iterable, Sequence

import resp
from errors import Unexpected
from fleet import Fleet
from judge.history import Finding
from node import Node
from slots import slot_of

Command = tuple[Any, ...]
_SIZE = 500


def at_owners(fleet: Fleet, commands: Iterable[Command]) -> dict[Command, Any]:
    """Runs each command at the owner of its key, which is its second word. The cluster must be healthy."""
    owners = fleet.owners()
    shares = collections.defaultdict(list)
    for command in commands:
        shares[owners.get(slot_of(command[1]), fleet.nodes[0])].append(command)
    replies = {command: reply for node, some in shares.items() for command, reply in zip(some, node.pipeline(some))}
    raise_errors(replies.values())
    return replies


def tags_of(primary: Node) -> list[str]:
    """Eight hash tags in the primary's slots."""
    slots = primary.slots()
    return list(itertools.islice((tag for tag in map(str, itertools.count()) if slot_of(tag) in slots), 8))


def raise_errors(replies: Iterable[Any]) -> None:
    for reply in replies:
        if isinstance(reply, resp.Error):
            raise reply


def _shape(key: str, number: int, size: int) -> tuple[Command, Command, Any]:
    """How a key is written, how it is read, and the reply to that."""
    # Random bytes do not compress, and they show a misplaced part of a large value.
    value = (b"%d " % number).ljust(size, b"x") if size <= _SIZE else random.Random(number).randbytes(size)
    shapes: Sequence[tuple[Command, Command, Any]] = (
        (("SET", key, value, "PX", 10 ** 8 + number), ("GET", key), value),
        (("SET", key, value), ("GET", key), value),
        (("HSET", key, "field", value), ("HVALS", key), [value]),
        (("RPUSH", key, value), ("LRANGE", key, 0, -1), [value]),
        (("SADD", key, value), ("SMEMBERS", key), [value]),
        (("ZADD", key, number, value), ("ZRANGEBYSCORE", key, number, number), [value]),
        (("XADD", key, "1-1", "field", value), ("XRANGE", key, "-", "+"), [[b"1-1", [b"field", value]]]))
    return shapes[number % len(shapes)]


class Ballast:
    def __init__(self, fleet: Fleet, prefix: str) -> None:
        self.keys: list[str] = []
        self._fleet, self._prefix = fleet, prefix
        self._sizes: list[int] = []
        self._deleted: set[str] = set()
        self._unconfirmed: set[str] = set()  # Their last write may or may not have happened.

    def fill(self, primary: Node, tags: Sequence[str], count: int, size: int = _SIZE) -> None:
        """Spreads values of `size` bytes over hash tags in the primary's slots. Returns when its replicas have them."""
        numbers = range(len(self.keys), len(self.keys) + count)
        self.keys += ["%s{%s}ballast:%d" % (self._prefix, tags[number % len(tags)], number) for number in numbers]
        self._sizes += [size] * count
        self._write(primary, [_shape(self.keys[number], number, size)[0] for number in numbers])

    def fill_anywhere(self, primary: Node, count: int, size: int = _SIZE) -> None:
        """The same, in eight of the primary's slots."""
        self.fill(primary, tags_of(primary), count, size)

    def thin(self, primary: Node) -> None:
        """Deletes a tenth of the keys, which must not come back. The primary has all of them."""
        self._deleted.update(self.keys[::10])
        self._write(primary, [("DEL", key) for key in self._deleted])

    def _write(self, primary: Node, commands: list[Command]) -> None:
        keys = {command[1] for command in commands}
        self._unconfirmed |= keys
        replicas = len(self._fleet.roles()[primary])
        replies = primary.pipeline([*commands, ("WAIT", replicas, 30000)])
        raise_errors(replies)
        if replies[-1] < replicas:
            raise Unexpected("writes to %s do not reach its replicas" % primary)
        self._unconfirmed -= keys

    def check(self, may_lose: bool) -> list[Finding]:
        shapes = [_shape(key, number, self._sizes[number]) for number, key in enumerate(self.keys)]
        held = at_owners(self._fleet, [read for _, read, _ in shapes] + [
            ("PTTL", write[1]) for write, _, _ in shapes if write[0] == "SET"])
        wrong = collections.defaultdict(list)
        for key, (write, read, value) in zip(self.keys, shapes):
            if key in self._unconfirmed:
                continue
            if key in self._deleted:
                if held[read]:
                    wrong["deleted key reappeared"].append(key)
            elif not held[read]:
                if not may_lose:
                    wrong["idle key lost"].append(key)
            elif held[read] != value or (held.get(("PTTL", key), -1) > 0) != ("PX" in write):
                wrong["idle key changed"].append(key)
        return [Finding(kind, keys[0], "%d of %d keys" % (len(keys), len(self.keys))) for kind, keys in wrong.items()]
