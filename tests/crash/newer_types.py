"""Random commands on bitmaps, HyperLogLogs, geospatial indexes and streams, in the form of commands.py."""

import dataclasses
import random
import re
from typing import Any

import resp
from model import Held, Scores

State = dict[bytes, Held]
Command = tuple[tuple[Any, ...], Any, dict[bytes, Held], None]
# Stream IDs in the future are predictable, and no producer's message with such an ID expires.
FUTURE_MS = 10**14
MOST_ENTRIES, MOST_MESSAGES = 30, 100


class Registers(dict[int, int]):
    """A HyperLogLog: the ranks of its nonzero registers."""

    @classmethod
    def of(cls, value: bytes) -> "Registers":
        if value[4] == 0:
            bits = int.from_bytes(value[16:], "little")
            ranks = [bits >> 6 * index & 63 for index in range(1 << 14)]
        else:
            ranks = []
            for run in re.findall(rb"[\x40-\x7f].|.", value[16:], re.DOTALL):
                zeros = int.from_bytes(run, "big") & 0x3fff
                ranks += [(run[0] >> 2 & 31) + 1] * (run[0] % 4 + 1) if run[0] >= 0x80 else [0] * (zeros + 1)
        return cls({index: rank for index, rank in enumerate(ranks) if rank})


@dataclasses.dataclass(frozen=True)
class Stream:
    """Entries 1 to `last` were added, all but the first by one producer, and the newest remain."""

    last: int
    length: int
    duplicates: int = 0
    delivered: int | None = None  # by its group, if it has one
    pending: frozenset[tuple[int, bytes]] = frozenset()  # with the consumer, which is empty if it was released

    def __len__(self) -> int:
        return self.length

    @classmethod
    def of(cls, client: resp.Client, key: bytes) -> "Stream | None":
        """None if the stream is not one that these commands leave."""
        words = client.call("XINFO", "STREAM", key, "FULL", "COUNT", 0)
        info = dict(zip(words[::2], words[1::2]))
        last, length = _sequence(info[b"last-generated-id"]), info[b"length"]
        if (info[b"entries"] != [_entry(number) for number in range(last - length + 1, last + 1)] or
                (info[b"iids-added"], info[b"iids-tracked"]) != (last - 1, min(last - 1, MOST_MESSAGES))):
            return None
        stream = cls(last, length, info[b"iids-duplicates"])
        for group in (dict(zip(words[::2], words[1::2])) for words in info[b"groups"]):
            stream = dataclasses.replace(stream, delivered=_sequence(group[b"last-delivered-id"]), pending=frozenset(
                (_sequence(entry[0]), entry[1]) for entry in group[b"pending"]))
        return stream


def _sequence(entry_id: bytes) -> int:
    return int(entry_id.partition(b"-")[2])


def _id(number: int) -> bytes:
    return b"%d-%d" % (FUTURE_MS, number)


def _entry(number: int) -> list[Any]:
    return [_id(number), [b"n", b"%d" % number]]


def write_bits(chance: random.Random, tag: Any, state: State, _: int) -> Command:
    key = tag.key(chance, state, bytes)
    old, index = state.get(key), chance.randrange(5, 400)
    value = bytearray((old.value if old else b"").ljust(index + 1, b"\0"))
    words: tuple[Any, ...]
    reply: Any
    if chance.random() < 0.5:
        bit = chance.randrange(8)
        reply = value[index] >> 7 - bit & 1
        words = (b"SETBIT", key, 8 * index + bit, 1 - reply)
        value[index] ^= 0x80 >> bit
    else:
        words = (b"BITFIELD", key, b"INCRBY", b"u8", b"#4", 3, b"INCRBY", b"u8", b"#%d" % index, 7)
        reply = value[4], value[index] = [(value[4] + 3) % 256, (value[index] + 7) % 256]
    return words, reply, {key: Held(bytes(value), old.expiry if old else None)}, None


def _register_of(element: bytes) -> tuple[int, int]:
    """The index and rank of an element of eight bytes, by MurmurHash64A."""
    factor, mask = 0xc6a4a7935bd1e995, (1 << 64) - 1
    word = int.from_bytes(element, "little") * factor & mask
    mixed = (0xadc83b19 ^ (8 * factor & mask) ^ ((word ^ word >> 47) * factor & mask)) * factor & mask
    mixed = (mixed ^ mixed >> 47) * factor & mask
    mixed ^= mixed >> 47
    rest = mixed >> 14 | 1 << 50
    return mixed & 0x3fff, (rest & -rest).bit_length()


def add_elements(chance: random.Random, tag: Any, state: State, _: int) -> Command:
    key = tag.tag + b"Registers"
    before = state[key].value if key in state else Registers()
    elements, after = [chance.randbytes(8) for _ in range(chance.choice((1, 1, 1, 100)))], Registers(before)
    for index, rank in map(_register_of, elements):
        after[index] = max(after.get(index, 0), rank)
    return (b"PFADD", key, *elements), int(after != before), {key: Held(after)} if after != before else {}, None


def add_place(chance: random.Random, tag: Any, state: State, _: int) -> Command:
    key, member = tag.tag + b"places", b"p%d" % chance.randrange(40)
    before = state[key].value if key in state else Scores()
    east, north = chance.getrandbits(26), chance.getrandbits(26)
    score = sum((east >> bit & 1) << 2 * bit + 1 | (north >> bit & 1) << 2 * bit for bit in range(26))
    center = [repr(((cell + 0.5) / 2**25 - 1) * limit) for cell, limit in ((east, 180), (north, 85.05112878))]
    after = Scores({**before, member: float(score)})
    return (b"GEOADD", key, *center, member), len(after) - len(before), {key: Held(after)}, None


def _add_entry(key: bytes, number: int) -> tuple[Any, ...]:
    return b"XADD", key, b"IDMP", b"producer", number, b"MAXLEN", MOST_ENTRIES, b"*", b"n", number


def _change_stream(chance: random.Random, key: bytes, old: Stream) -> tuple[tuple[Any, ...], Any, dict[str, Any]]:
    """Words, reply, and the fields of the stream that change."""
    way, consumer, first = chance.random(), b"c%d" % chance.randrange(3), old.last - old.length + 1
    if old.delivered is None:
        return (b"XGROUP", b"CREATE", key, b"g", 0), b"OK", {"delivered": 0}
    if way < 0.1 and old.last > 1:
        number = chance.randint(max(old.last - MOST_MESSAGES + 1, 2), old.last)
        return _add_entry(key, number), _id(number), {"duplicates": old.duplicates + 1}
    if way < 0.35 and old.delivered < old.last:
        numbers = range(max(old.delivered + 1, first), old.last + 1)[:3]
        return ((b"XREADGROUP", b"GROUP", b"g", consumer, b"COUNT", 3, b"STREAMS", key, b">"),
                [[key, [_entry(number) for number in numbers]]],
                {"delivered": numbers[-1], "pending": old.pending | {(number, consumer) for number in numbers}})
    if way < 0.6 and old.pending:
        number, owner = chance.choice(sorted(old.pending))
        rest = old.pending - {(number, owner)}
        if way < 0.48 or number < first:
            return (b"XACK", key, b"g", _id(number)), 1, {"pending": rest}
        if way < 0.54:
            return (b"XNACK", key, b"g", b"FAIL", b"IDS", 1, _id(number)), 1, {"pending": rest | {(number, b"")}}
        return ((b"XCLAIM", key, b"g", consumer, 0, _id(number)), [_entry(number)],
                {"pending": rest | {(number, consumer)}})
    if 0.6 <= way < 0.62:
        rest = frozenset(one for one in old.pending if one[1] != consumer)
        return (b"XGROUP", b"DELCONSUMER", key, b"g", consumer), len(old.pending - rest), {"pending": rest}
    return (_add_entry(key, old.last + 1), _id(old.last + 1),
            {"last": old.last + 1, "length": min(old.length + 1, MOST_ENTRIES)})


def write_stream(chance: random.Random, tag: Any, state: State, _: int) -> Command:
    key = tag.tag + b"Stream"
    if key not in state:
        return (b"XADD", key, _id(1), b"n", 1), _id(1), {key: Held(Stream(1, 1))}, None
    words, reply, changes = _change_stream(chance, key, state[key].value)
    return words, reply, {key: Held(dataclasses.replace(state[key].value, **changes))}, None
