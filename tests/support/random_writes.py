"""Seeded random writes to every data type, and a picture of a server's data that any two servers can be compared by.

The commands come from the fuzzers of tests/compat. SKEIN_SEED repeats a run, and WRITES makes it longer.
"""

import os
import random
import re
import sys
from typing import Any

import launcher
import peers
import resp
from support import harness
from support.waits import await_that
from support.whole_tools import WHOLE

sys.path.append(str(harness.ROOT / "tests" / "compat"))
import random_bits  # noqa: E402
import random_commands  # noqa: E402

SEED = int(os.environ.get("SKEIN_SEED") or random.randrange(10**9))
WRITES = int(os.environ.get("WRITES", 24000))
# What each peer cannot hold, as a pattern of commands.
LACKS = {"redis-7.0": "HP?EXPIRE|HSETEX|HGETEX|XNACK|IDMP|XCFGSET", "valkey-9.1": "XNACK|IDMP|XCFGSET",
         "redis-8.8": "NOTHING"}
PEERS = tuple(LACKS)

_NOT_ON_DATA = "^(CLIENT|HELLO|AUTH|CLUSTER|CONFIG|SHUTDOWN|DEBUG|COMMAND|PFDEBUG)"
_DATA = random_commands.TEMPLATES + """;
6 RPUSH l member member member; 6 LINSERT l BEFORE member member; 6 LINSERT l AFTER member member; LREM l -1 member;
2 SPOP s; 3 HSET h field 1; 3 HINCRBY h field 2; 2 HINCRBYFLOAT h field 1.5;
3 HSETEX h KEEPTTL FIELDS 2 field 1 field 2;
3 HSETEX h EX span FIELDS 2 field 1 field 2; HGETEX h PX spanms FIELDS 1 field; 2 HPEXPIRE h 2 FIELDS 1 field;
2 PEXPIRE key 2; SET k v PX 1; MSETEX 2 k v k v EX span; MSETEX 1 k v KEEPTTL; INCREX k EX span; DELEX k IFNE v;
DELIFEQ k v; SET k v IFEQ v; 3 MOVE key db; 2 COPY key key DB db REPLACE; SORT l ALPHA STORE l; 3 SELECT db
"""
_GROUPS = random_commands.REDIS_GROUP_TEMPLATES + """;
XGROUP CREATE x group 0 MKSTREAM; XREADGROUP GROUP group consumer CLAIM 0 COUNT 3 STREAMS x >;
XADD x MAXLEN ~ 8 nextid F V; XTRIM x MAXLEN 2 ACKED; XTRIM x MAXLEN 5 DELREF
"""


def binary(peer: str) -> str:
    return "redis-server" if peer == "redis-7.0" else peers.redis() if peer == "redis-8.8" else peers.valkey()


class Writer:
    """Writes through one connection, leaving out the commands that match `without`."""

    def __init__(self, server: launcher.Server, without: str = "NOTHING") -> None:
        print("SKEIN_SEED=%d" % SEED)
        self._chance = chance = random.Random(SEED)
        self._client = server.client(timeout=60)
        self._without = re.compile(without + "|" + _NOT_ON_DATA, re.IGNORECASE)
        data = random_commands.Generator(chance, _DATA)
        groups = random_commands.Generator(chance, _GROUPS, "g")
        bits = [random_bits.Generator(chance, templates)
                for templates in (random_bits.BITMAPS, random_bits.HYPERLOGLOGS, random_bits.POSITIONS)]
        self._makers = [data.command] * 12 + [groups.command] * 10 + [one.command for one in bits] + [self._other]

    def _other(self) -> list[Any]:
        chance = self._chance
        number, stream = chance.randrange(10**6), "{p}produced%d" % chance.randrange(2)
        source = "#!lua name=lib%d\nredis.register_function('f%d', function() return %d end)" % (
            number % 3, number % 3, number)
        return chance.choice([
            ["XADD", stream, "IDMP", "p%d" % (number % 2), number % 20, "*", "f", number],
            ["XADD", stream, "IDMPAUTO", "p", "MAXLEN", 5, "*", "f", number % 9],
            ["XCFGSET", stream, "IDMP-DURATION", 5000, "IDMP-MAXSIZE", 5 + number % 2],
            ["FUNCTION", "LOAD", "REPLACE", source], ["FUNCTION", "DELETE", "lib%d" % (number % 9)],
            ["EVAL", "redis.call('RPUSH', KEYS[1], ARGV[1]) redis.call('INCR', KEYS[2])", 2, "{e}l", "{e}n", number],
            [["FLUSHDB"], ["FLUSHALL"], ["FUNCTION", "FLUSH"], *[["PING"]] * 27][number % 30]])

    def _command(self) -> list[Any]:
        command = self._chance.choice(self._makers)()
        return self._command() if self._without.search(" ".join(map(str, command))) else command

    def write(self, count: int) -> None:
        for _ in range(count // 40):
            batch = [self._command() for _ in range(40)]
            at = self._chance.randrange(37)
            batch[at:at + 3] = [["MULTI"], *batch[at:at + 3], ["EXEC"]]
            self._client.pipeline([["SELECT", self._chance.choice((0, 0, 0, 1))], *batch])

    def close(self) -> None:
        self._client.close()


def _pairs(words: list[Any]) -> dict[bytes, Any]:
    return dict(zip(words[::2], words[1::2]))


def _stream(info: dict[bytes, Any]) -> dict[Any, Any]:
    """Without the consumers' times and the count of duplicates, which replicas do not share with their primary."""
    found: dict[Any, Any] = {name: info[name] for name in (b"last-generated-id", b"max-deleted-entry-id",
                                                           b"entries-added", b"entries")}
    if info.get(b"iids-added"):
        found.update({name: info[name] for name in (b"idmp-duration", b"idmp-maxsize", b"iids-added", b"iids-tracked")})
    for group in map(_pairs, info[b"groups"]):
        # A peer's count wraps around after ENTRIESREAD with the largest integer. Skein then calls it unknown.
        read = group[b"entries-read"] if (group[b"entries-read"] or 0) >= 0 else None
        found["group", group[b"name"]] = {"position": (group[b"last-delivered-id"], read),
                                          "pending": group[b"pending"],
                                          "consumers": [_pairs(one)[b"name"] for one in group[b"consumers"]]}
    return found


def _value(client: resp.Client, key: bytes) -> Any:
    kind = client.call("TYPE", key)
    if kind == b"string":
        value = client.call("GET", key) or b""
        return value[:8] + value[16:] if value.startswith(b"HYLL") else value  # without the cached cardinality
    if kind == b"hash":
        fields = _pairs(client.call("HGETALL", key))
        times = client.pipeline([["HPEXPIRETIME", key, "FIELDS", len(fields), *fields]])[0]
        times = [-1] * len(fields) if isinstance(times, resp.Error) else times
        return {field: (value, time) for (field, value), time in zip(fields.items(), times)}
    if kind == b"zset":
        scores = _pairs(client.call("ZRANGE", key, 0, -1, "WITHSCORES"))
        return [(member, float(score)) for member, score in scores.items()]
    if kind == b"stream":
        return _stream(_pairs(client.call("XINFO", "STREAM", key, "FULL", "COUNT", 0)))
    if kind == b"set":
        return set(client.call("SMEMBERS", key))
    return client.call("LRANGE", key, 0, -1) if kind == b"list" else kind


def selected_keys(client: resp.Client) -> dict[bytes, Any]:
    """The value and expiration time of every key in the client's database."""
    return {key: (_value(client, key), client.call("PEXPIRETIME", key)) for key in client.call("KEYS", "*")}


def picture(server: launcher.Server) -> dict[Any, Any]:
    """The function libraries, and the value and expiration time of every key, by database and name."""
    with server.client() as client:
        libraries = client.call("FUNCTION", "LIST", "WITHCODE")
        found: dict[Any, Any] = {"libraries": {_pairs(library)[b"library_code"] for library in libraries}}
        for name in server.info("keyspace"):
            client.call("SELECT", name[2:])
            if "has been made whole" in str(client.pipeline([("DBSIZE",)])[0]):
                client.call("SELECT", int(name[2:]) + WHOLE)
            found.update({(int(name[2:]), key): held for key, held in selected_keys(client).items()})
    return found


def _difference(first: Any, second: Any, ignore: str | None) -> Any:
    if isinstance(first, tuple) and isinstance(second, tuple):
        first, second = dict(enumerate(first)), dict(enumerate(second))
    if not (isinstance(first, dict) and isinstance(second, dict)):
        return None if first == second else (first, second)
    return {key: found for key in first | second
            if key != ignore and (found := _difference(first.get(key), second.get(key), ignore))}


def assert_same(one: launcher.Server, other: launcher.Server, ignore: str | None = None) -> None:
    """Allows for keys and fields that are about to expire. `ignore` names a part of the pictures."""
    def differences() -> Any:
        return _difference(picture(one), picture(other), ignore)

    await_that(lambda: not differences(), lambda: "SKEIN_SEED=%d: %r" % (SEED, differences()), timeout=10)
