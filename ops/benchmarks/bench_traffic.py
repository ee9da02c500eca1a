"""Pipelines for bench_flood, and the data that they expect. In a command, N stands for the number of a key."""

import functools
import hashlib
import itertools
import random
from typing import Sequence

import resp
from benchmarks import bench_flood, servers
from benchmarks.bench_flood import DEPTH, Traffic

VALUE = "value:0123456789"
OK, DIGIT, BULK = len("+OK\r\n"), len(":0\r\n"), len("$16\r\n%s\r\n" % VALUE)
Command = tuple[str, int]  # with the length of its reply
GET, SET = ("GET key:N", BULK), ("SET key:N " + VALUE, OK)
SCRIPT = "return redis.call('SET', KEYS[1], ARGV[1])"
# Unlike the count, the verdict has a fixed length.
LIMITER = """
local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return count <= tonumber(ARGV[2]) and 1 or 0
"""
QUEUED = len("+QUEUED\r\n")
TRANSACTION = (("MULTI", OK), (GET[0], QUEUED), (SET[0], QUEUED), ("EXEC", len("*2\r\n") + BULK + OK))
ZIPF_EXPONENT = 0.99


def evalsha(script: str) -> Command:
    return "EVALSHA %s 1 key:N %s" % (hashlib.sha1(script.encode()).hexdigest(), VALUE), OK


COLLECTIONS = (("HSET hash:N " + " ".join("f%d %s" % (i, VALUE) for i in range(5)), DIGIT),
               ("ZADD zset:N " + " ".join("%d m%d" % (i, i) for i in range(5)), DIGIT))
MIX = (("HGET hash:N f1", BULK), ("ZADD zset:N 9 m2", DIGIT), ("HSET hash:N f3 " + VALUE, DIGIT),
       ("MGET key:N key:N key:N key:N", len(resp.encode(*4 * [VALUE]))), ("ZADD zset:N 2 m2", DIGIT),
       ("HGET hash:N f4", BULK), ("ZRANGE zset:N 0 2", len(resp.encode("m0", "m1", "m2"))), evalsha(SCRIPT))


def _encode(commands: Sequence[Command], numbers: Sequence[int]) -> Traffic:
    """The commands take turns. Each number is used at least once."""
    turns = list(itertools.islice(itertools.cycle(commands), DEPTH))
    form = b"".join(resp.encode(*text.replace(":N", ":__rand_int__").split()) for text, _ in turns)
    count, source = form.count(b"__rand_int__"), itertools.cycle(numbers)
    form = form.replace(b"__rand_int__", b"%012d")
    return Traffic([form % tuple(itertools.islice(source, count)) for _ in range(0, len(numbers), count)],
                   sum(size for _, size in turns))


@functools.lru_cache(maxsize=2)
def _shuffled(keys: int) -> list[int]:
    return random.Random(1).sample(range(keys), keys)


@functools.lru_cache(maxsize=6)
def uniform(command: Command, keys: int) -> Traffic:
    return _encode([command], _shuffled(keys))


def gets(keys: int) -> Traffic:
    return uniform(GET, keys)


def sets(keys: int) -> Traffic:
    return uniform(SET, keys)


def expiring_sets(keys: int) -> Traffic:
    return uniform((SET[0] + " EX 3600", OK), keys)


def transactions(keys: int) -> Traffic:
    """Each reads and writes one of a quarter of the keys, and counts as four requests."""
    return _encode(TRANSACTION, [number for number in _shuffled(keys)[:keys // 4] for _ in range(2)])


def limiter(keys: int) -> Traffic:
    """On a tenth as many keys."""
    return uniform(("EVALSHA %s 1 rate:N 60000 100" % hashlib.sha1(LIMITER.encode()).hexdigest(), DIGIT), keys // 10)


def zipf(keys: int) -> Traffic:
    weights = [rank ** -ZIPF_EXPONENT for rank in range(1, keys + 1)]
    return _encode([GET, SET], random.Random(1).choices(range(keys), weights, k=keys))


def mix(keys: int) -> Traffic:
    """On a tenth as many keys of each type."""
    return _encode(MIX, random.Random(1).choices(range(keys // 10), k=keys))


def fill_strings(server: servers.Server, keys: int) -> None:
    bench_flood.send_once(server, sets(keys))


def fill_expiring(server: servers.Server, keys: int) -> None:
    bench_flood.send_once(server, expiring_sets(keys))


def fill_limiter(server: servers.Server, keys: int) -> None:
    server.call("SCRIPT", "LOAD", LIMITER)
    bench_flood.send_once(server, limiter(keys))


def fill_mix(server: servers.Server, keys: int) -> None:
    server.call("SCRIPT", "LOAD", SCRIPT)
    for command in (SET, *COLLECTIONS):
        bench_flood.send_once(server, uniform(command, keys // 10))
