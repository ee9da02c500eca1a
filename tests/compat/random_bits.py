"""The differential fuzzer for bitmaps, HyperLogLogs and geospatial indexes. Templates are as in random_commands.py."""

import random
import re
from typing import Any

from transcript import Session

KEY_COUNTS = {"b": 4, "p": 4, "g": 3, "d": 2}  # bitmaps, HyperLogLogs, indexes, destinations of searches
KEYS = ["{t}%s%d" % (kind, number) for kind, count in KEY_COUNTS.items() for number in range(count)]

BITMAPS = """
6 SETBIT b offset bit; 2 GETBIT b offset; 2 SET b bytes; DEL b; SET b 1234; BITCOUNT b; 3 BITCOUNT b index index unit;
BITPOS b bit; 2 BITPOS b bit index; 3 BITPOS b bit index index unit; 2 BITOP operator b b;
3 BITOP operator b b b; 2 BITOP operator b b b b b; 4 BITFIELD b operation; 5 BITFIELD b operation operation operation;
BITFIELD_RO b GET type place GET type place; BITFIELD_RO b operation; BITFIELD b; BITFIELD b operation junk; 4 GET b;
COMMAND GETKEYSANDFLAGS BITFIELD b operation operation; COMMAND GETKEYSANDFLAGS BITOP OR b b b
"""
HYPERLOGLOGS = """
20 PFADD p elements; PFADD p; 5 PFCOUNT p; 3 PFCOUNT p p p; 2 PFMERGE p p; PFMERGE p p p; PFMERGE p; 6 DEL p; 3 GET p;
PFDEBUG ENCODING p; PFDEBUG DECODE p; PFDEBUG debug p; CONFIG SET hll-sparse-max-bytes sparse
"""
POSITIONS = """
12 GEOADD g point new point new point new; 2 GEOADD g addopt addopt point member; GEOADD g point;
2 GEOPOS g member member; 2 GEOHASH g member member; 2 GEODIST g member member; 2 GEODIST g member member length;
6 GEOSEARCH g from by option option;
GEOSEARCH g by option from; GEOSEARCH g from by extra; 2 GEORADIUS g point size length option option;
GEORADIUS_RO g point size length extra; 2 GEORADIUSBYMEMBER g member size length option;
GEORADIUSBYMEMBER_RO g member size length option; GEORADIUS g point size length store option;
GEORADIUSBYMEMBER g member size length option store; 2 GEOSEARCHSTORE d g from by option;
GEOSEARCHSTORE d g from by STOREDIST; 2 GEOSEARCH g polygon plain plain; 2 ZRANGE d 0 -1 WITHSCORES;
COMMAND GETKEYSANDFLAGS GEORADIUS g 0 0 1 M store
"""

CHOICES = {
    "bit": ["0", "1"] * 8 + ["2", "-1", "X"],
    "unit": ["", "BYTE", "BIT", "BIT"] * 4 + ["WORD", "BIT BIT"],
    "operator": ["AND", "OR", "XOR", "NOT", "DIFF", "DIFF1", "ANDOR", "ONE", "NAND"],
    "operation": ["GET type place", "overflow SET type place number", "overflow INCRBY type place number"],
    "overflow": ["", "OVERFLOW WRAP", "OVERFLOW SAT", "OVERFLOW FAIL"] * 8 + ["OVERFLOW X"],
    "debug": ["TODENSE", "NOSUCH", "NOSUCH"],
    "sparse": ["0", "100", "3000", "3000", "3000", "20000"],
    "addopt": ["", "NX", "XX", "CH"],
    "length": ["M", "KM", "KM", "MI", "FT"] * 8 + ["YD"],
    "from": ["FROMMEMBER member", "FROMLONLAT point"],
    "by": ["BYRADIUS size length", "BYBOX size size length"],
    "polygon": ["BYPOLYGON 3 point point point", "BYPOLYGON 5 point point point point point"],
    "option": ["plain"] * 8 + ["WITHCOORD"],  # Only Valkey has polygons, and it prints coordinates differently.
    "plain": ["", "", "ASC", "DESC", "COUNT 3", "COUNT 20 DESC", "COUNT 4 ANY", "WITHDIST", "WITHHASH WITHDIST"],
    "extra": ["from", "by", "store", "ANY", "COUNT 0", "COUNT X", "COUNT", "STOREDIST", "junk"],
    "store": ["STORE d", "STOREDIST d"],
    "junk": ["NOSUCH", "GET", "SET u8 0", "OVERFLOW"],
}
# Longitude, latitude and spread in degrees: a city, a region, the date line, the far north and south, everywhere.
REGIONS = [(13.4, 52.5, 0.02), (-70, -33, 2), (180, 0, 1), (20, 83, 2), (-100, -70, 4), (0, 0, 85)]


class Generator:
    def __init__(self, chance: random.Random, templates: str) -> None:
        self._chance = chance
        self._templates: list[str] = []
        for entry in map(str.strip, templates.split(";")):
            weight, _, rest = entry.partition(" ")
            self._templates += [rest] * int(weight) if weight.isdigit() else [entry]
        self._region = REGIONS[0]

    def command(self) -> list[Any]:
        template = self._chance.choice(self._templates)
        # For a polygon that spans most of the globe, Valkey may find nothing.
        self._region = self._chance.choice(REGIONS[:-1] if "polygon" in template else REGIONS)
        return self.expand(template)

    def expand(self, template: str) -> list[Any]:
        words: list[Any] = []
        for word in template.split():
            if word in CHOICES:
                words += self.expand(self._chance.choice(CHOICES[word]))
            elif word == "point":
                words += self.point()
            elif word == "elements":
                words += [self._chance.randbytes(self._chance.randrange(20))
                          for _ in range(self._chance.choice((1, 1, 1, 3, 3, 20, 20, 400)))]
            else:
                words.append(self.word(word) if re.fullmatch("[a-z]+", word) else word)
        return words

    def point(self) -> list[Any]:
        if self._chance.random() < 0.01:
            return self._chance.choice([[181, 0], [0, -86], ["X", 0], ["INF", 0]])
        longitude, latitude, spread = self._region
        longitude = (longitude + 2 * self._chance.uniform(-spread, spread) + 180) % 360 - 180
        return ["%.7f" % longitude, "%.7f" % (latitude + self._chance.uniform(-spread, spread))]

    def word(self, kind: str) -> Any:
        chance = self._chance
        if kind in KEY_COUNTS:  # now and then an index, which is of the wrong type
            kind = kind if kind == "d" or chance.random() < 0.98 else "g" if kind != "g" else "b"
            return "{t}%s%d" % (kind, chance.randrange(KEY_COUNTS[kind]))
        if kind in ("member", "new"):
            return "m%d" % chance.randrange(40 if kind == "member" else 300)
        if kind == "bytes":
            size = chance.choice((0, 1, 3, 31, 64, 300))
            return chance.choice((chance.randbytes(size), b"\xff" * size, bytes(size), bytes(size) + b"\x10"))
        if chance.random() < 0.02:
            return chance.choice(("X", "", "-1", "#-1", "u64", "i0"))
        if kind == "type":
            return chance.choice(("i64", "u63", "u8", "i%d" % chance.randint(1, 64), "u%d" % chance.randint(1, 63)))
        if kind == "number":  # not near -2**63, which the peers saturate to the maximum of a narrower field
            magnitude = chance.getrandbits(chance.randint(1, 62))
            return chance.choice((0, 1, -1, 2**63 - 1, magnitude, -magnitude))
        if kind == "place" and chance.random() < 0.3:
            return "#%d" % chance.randrange(20)
        if kind in ("offset", "place"):
            return chance.randrange(chance.choice((16, 100, 3000)))
        if kind == "index":
            return chance.choice((1, -1)) * chance.randrange(chance.choice((3, 40, 3000)))
        assert kind == "size", kind
        return "%.3f" % 10 ** chance.uniform(-1, 4.5)


def _run(session: Session, chance: random.Random, count: int, templates: str) -> None:
    generator = Generator(chance, templates)
    for _ in range(count // 20):
        session.pipeline([generator.command() for _ in range(20)])
    for key in KEYS:
        session.note("contents of " + key, session.contents(key))


def bitmaps(session: Session, chance: random.Random, count: int) -> None:
    _run(session, chance, count // 3, BITMAPS)


def hyperloglogs(session: Session, chance: random.Random, count: int) -> None:
    _run(session, chance, count // 10, HYPERLOGLOGS)


def positions(session: Session, chance: random.Random, count: int) -> None:
    _run(session, chance, count // 5, POSITIONS)
