"""A value takes about the same memory however it arrived, and its compact form is invisible to clients."""

import collections
import itertools
import random
from collections.abc import Iterable
from typing import Any

import pytest

import resp
from benchmarks import realistic_data
from benchmarks.realistic_data import Command, Commands
from conftest import skein_only
from support import clusters, harness, migrations, replicas
from support.redis_primary import MakeNode

pytestmark = skein_only


def write(node: harness.Node, commands: Iterable[Command]) -> None:
    rest = iter(commands)
    with node.client(timeout=120) as client:
        while batch := list(itertools.islice(rest, 200)):
            assert not [reply for reply in client.pipeline(batch) if isinstance(reply, resp.Error)]


def strings() -> Commands:
    for number in range(3):
        yield "SETBIT", "sparse:%d" % number, 10_000_000 + number, 1
        yield "SETBIT", "short:%d" % number, 40_000 << number, 1
        yield from (("APPEND", "log:%d" % number, "x" * 500) for _ in range(9 << number))
    for bit in (1, 0):
        yield from (("SETBIT", "cleared:", offset, bit) for offset in range(0 if bit else 1 << 17, 1 << 22, 1 << 17))


def collections_of(kind: str, sizes: Iterable[int]) -> Commands:
    """Each type with a TTL, after it has lost a third of its elements."""
    for size in sizes:
        key = {name: "%s-%s:%d" % (kind, name, size)
               for name in ("hash", "timed", "set", "intset", "zset", "list", "stream")}
        texts = ["element-%d" % number for number in range(size)]
        for name in ("hash", "timed"):
            yield "HSET", key[name], *realistic_data.flat((text, text) for text in texts)
            yield "HDEL", key[name], *texts[::3]
        yield "HEXPIRE", key["timed"], 9999, "FIELDS", size, *texts
        for name, members in (("set", texts), ("intset", range(0, size << 20, 1 << 20))):
            yield "SADD", key[name], *members
            yield "SREM", key[name], *members[::3]
        yield "ZADD", key["zset"], *realistic_data.flat((i * 7919 % size, text) for i, text in enumerate(texts))
        yield "ZREM", key["zset"], *texts[::3]
        yield "LPUSH", key["list"], *texts
        yield "RPOP", key["list"], size // 3
        yield from (("XADD", key["stream"], "MAXLEN", size * 2 // 3, "*", "field", text) for text in texts)
        yield from (("EXPIRE", name, 9999) for name in key.values())


def other_types(kind: str, sizes: Iterable[int]) -> Commands:
    """Values that grow in many steps. Documents and pending entries then lose a third."""
    for size in sizes:
        array, members, bloom, hll, geo, group = ("%s-%s:%d" % (kind, name, size)
                                                  for name in ("array", "object", "bloom", "hll", "geo", "group"))
        yield "JSON.SET", array, "$", '{"items":[]}'
        yield "JSON.SET", members, "$", "{}"
        yield "XGROUP", "CREATE", group, "g", 0, "MKSTREAM"
        for number in range(size):
            item = '{"id":%d,"name":"item-%d","price":1.5}' % (number, number)
            yield "JSON.ARRAPPEND", array, "$.items", item
            yield "JSON.SET", members, "$.m%d" % number, item
            yield "BF.ADD", bloom, number
            yield "PFADD", hll, number
            yield "GEOADD", geo, number * 7.919 % 180, number % 80, "place-%d" % number
            yield "XADD", group, number + 1, "item", item
            yield "XREADGROUP", "GROUP", "g", number % 2, "STREAMS", group, ">"
        for number in reversed(range(0, size, 3)):
            yield "JSON.DEL", array, "$.items[%d]" % number
            yield "JSON.DEL", members, "$.m%d" % number
            yield "XACK", group, "g", number + 1


def usage(node: harness.Node) -> dict[bytes, int]:
    """Bytes by key prefix."""
    sums: dict[bytes, int] = collections.defaultdict(int)
    with node.client() as client:
        client.call("READONLY")
        keys = client.call("KEYS", "*")
        for key, size in zip(keys, client.pipeline([("MEMORY", "USAGE", key, "SAMPLES", 0) for key in keys])):
            sums[key.partition(b":")[0]] += size
    return sums


def applications() -> Commands:
    for name in realistic_data.DATA_SETS:
        yield from itertools.chain(*realistic_data.phases(name, 0.004))


@pytest.mark.slow
@pytest.mark.parametrize("data", [pytest.param("small", marks=pytest.mark.core), "large", "others", "applications"])
def test_memory_does_not_depend_on_how_a_value_arrived(make_node: MakeNode, data: str) -> None:
    source, target = make_node(cluster_bootstrap="yes", appendonly="yes").start(), make_node()
    source.await_state("ok")
    write(source, {"small": itertools.chain(strings(), collections_of("small", range(3, 60, 4))),
                   "large": itertools.chain(collections_of("medium", (900, 1300, 1700)),
                                            collections_of("large", [18_000])),
                   "others": itertools.chain(other_types("small", range(3, 60, 8)), other_types("large", (700, 2000))),
                   "applications": applications()}[data])
    written = usage(source)

    def check(node: harness.Node, way: str) -> None:
        now = usage(node)
        # A copy lacks the room that deleted elements have left.
        assert not {kind: (size, now[kind]) for kind, size in written.items() if not 0.75 < now[kind] / size < 1.1}, way

    source.kill()
    source.start().await_state("ok")
    check(source, "AOF replay")
    replica = clusters.join([source], make_node(), source)
    replicas.caught_up(source, replica)
    check(replica, "replication")
    clusters.join([source, replica], target)
    migrations.move(source, target, 0, harness.SLOTS - 1)
    check(target, "migration")
    with target.client(timeout=120) as client:
        write(target, (("RESTORE", key, max(client.call("PTTL", key), 0), client.call("DUMP", key), "REPLACE")
                       for key in client.call("KEYS", "*")))
        client.call("SAVE")
    check(target, "RESTORE")
    target.kill()
    target.start().await_state("ok")
    check(target, "snapshot")


def test_a_ttl_or_a_new_name_does_not_inflate_a_collection(make_node: MakeNode) -> None:
    node = make_node(cluster_bootstrap="yes").start()
    node.await_state("ok")
    write(node, (command for command in collections_of("small", range(20, 60, 4)) if command[0] != "EXPIRE"))
    before = sum(usage(node).values())
    for key in node.call("KEYS", "*"):
        write(node, [("EXPIRE", key, 9999), ("RENAME", key, b"{%s}" % key)])
    assert sum(usage(node).values()) < before * 1.05


@pytest.mark.core
@pytest.mark.parametrize("count", [20, 600])
def test_commands_that_collect_integer_elements_keep_their_texts(make_node: MakeNode, count: int) -> None:
    node = make_node(cluster_enabled="no").start()
    texts = sorted([b"%d" % (number - 9) ** 7 for number in range(count)] + [b"007", b"-0", b"text"])
    for command, words in (("SADD", ()), ("ZADD", (0,)), ("GEOADD", (13, 52))):
        node.call(command, command, *realistic_data.flat((*words, text) for text in texts))
    write(node, (("HSET", b"h:" + text, "f", text) for text in texts))
    area = ("FROMLONLAT", 13, 52, "BYRADIUS", 1, "km")

    def stored(command: str, *words: Any) -> list[bytes]:
        node.call(command, "result", *words)
        return node.call("SORT", "result", "BY", "nosort")

    for found in (node.call("SUNION", "SADD", "SADD"),
                  node.call("SORT", "ZADD", "ALPHA", "BY", "h:*->f", "GET", "h:*->f"),
                  node.call("GEOSEARCH", "GEOADD", *area), node.call("ZRANDMEMBER", "ZADD", 999),
                  stored("SINTERSTORE", "SADD", "SADD"), stored("SDIFFSTORE", "SADD", "none"),
                  stored("ZUNIONSTORE", 2, "ZADD", "SADD"), stored("ZINTERSTORE", 2, "SADD", "ZADD"),
                  stored("ZDIFFSTORE", 2, "ZADD", "none"), stored("ZRANGESTORE", "ZADD", 0, -1),
                  stored("GEOSEARCHSTORE", "GEOADD", *area)):
        assert sorted(found) == texts
    assert node.call("ZRANGEBYLEX", "ZADD", b"(" + texts[3], b"[" + texts[-4]) == texts[4:-3]


def test_the_dump_of_a_long_sparse_bitmap_is_small(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no").start()
    write(node, [("SETRANGE", "bits", 1 << 20, random.Random(1).randbytes(300_000)), ("SETBIT", "bits", 32 << 23, 1)])
    payload, value = node.call("DUMP", "bits"), node.call("GET", "bits")
    assert len(payload) < 1 << 20
    for target in (node, make_node(binary="redis-server", cluster_enabled="no").start()):
        target.call("RESTORE", "copy", 0, payload)
        assert target.call("GET", "copy") == value
