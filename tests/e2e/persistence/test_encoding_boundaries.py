"""Every size and number at which an RDB encoding changes, to and from Redis 7.0, Redis 8.8 and Valkey 9.1.

HUGE_ELEMENTS=1 adds the listpack boundary at 256 MiB.
"""

import contextlib
import hashlib
import marshal
import os
import pathlib
import random
import shutil
import socket
from collections.abc import Iterator
from typing import Any

import pytest

import resp
from benchmarks.mixed_data import FAR_FUTURE_MS
from conftest import skein_only
from support import harness, runbooks
from support.admin_tool import admin, at
from support.redis_primary import BINARIES, MakeNode, start_primary, start_replica
from support.replicas import follow
from support.waits import await_that

pytestmark = skein_only
each_peer = pytest.mark.parametrize("peer", BINARIES)
Command = list[Any]
TIMEOUT = 300


def around(*limits: int) -> list[int]:
    return [limit + step for limit in limits for step in (-1, 0, 1)]


# LZF: 20, 32, 264, 8192. RDB lengths: 64, 16384. Listpack strings: 64, 4096. Back lengths: 125, 16378, 2097146.
# Quicklist nodes: 8178, 8192.
SIZES = around(1, 20, 32, 64, 125, 264, 4096, 8178, 8192, 16378, 16384, 65536, 2097146)
INTEGERS = around(0, *(sign << bits for bits in (7, 12, 15, 23, 31, 63) for sign in (1, -1)))
COUNTS = around(2, 64, 100, 128, 258, 512)
# Everything stays in a listpack or an intset.
PACKED = {"hash_max_listpack_value": 1 << 22, "zset_max_listpack_value": 1 << 22, "hash_max_listpack_entries": 1000,
          "zset_max_listpack_entries": 1000, "set_max_intset_entries": 70000, "list_max_listpack_size": -5,
          "stream_node_max_bytes": 0, "stream_node_max_entries": 0}


def collections(name: str, elements: list[Any], field_ttls: bool) -> Iterator[Command]:
    pairs = [word for element in elements for word in (element, element)]
    yield ["RPUSH", "list:" + name, *elements]
    yield ["SADD", "set:" + name, *elements]
    yield ["ZADD", "zset:" + name, *(word for one in elements for word in (one if isinstance(one, int) else 0.5, one))]
    yield ["HSET", "hash:" + name, *pairs]
    yield ["XADD", "stream:" + name, 1, *pairs]
    if field_ttls:
        yield ["HSET", "timed:" + name, *pairs]
        yield ["HPEXPIREAT", "timed:" + name, FAR_FUTURE_MS, "FIELDS", 1, elements[0]]


def boundary_writes(field_ttls: bool) -> Iterator[Command]:
    noise = random.Random(1).randbytes
    for size in SIZES:
        texts = [b"x" * size, noise(size)] if size < 1 << 20 else [b"x" * size]
        for number, text in enumerate([*texts, texts[-1] * 2]):  # the last makes LZF refer back by `size`
            yield ["SET", "string:%d:%d" % (size, number), text]
        yield ["SET", "string:".ljust(min(size, 70000), "k"), size]
        yield from collections("size:%d" % size, ["a", *texts, "z"], field_ttls)
    for size in around(16 << 20):  # Skein compresses up to here
        yield ["SETRANGE", "string:%d" % size, size - 1, "x"]
    for number in INTEGERS:
        yield ["SET", "string:integer:%d" % number, number]
        yield from collections("integer:%d" % number, [number], field_ttls)
        if number > 0:  # IDs are stored as differences, which can be negative
            for entry in ("1-%d" % number, "%d-0" % (1 + number), "%d-%d" % (2 ** 64 - 1, 2 ** 64 - 1)):
                yield ["XADD", "stream:id:%d" % number, entry, "f", "v"]
    for count in COUNTS:
        yield from collections("count:%d" % count, list(range(count)), field_ttls)
        yield ["SADD", "set:texts:%d" % count, *("m%d" % index for index in range(count))]
        yield from (["XADD", "stream:entries:%d" % count, index + 1, index % 2, "v"] for index in range(count))
        yield ["XGROUP", "CREATE", "stream:entries:%d" % count, "g", 0]
        yield ["XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream:entries:%d" % count, ">"]
        yield ["XDEL", "stream:entries:%d" % count, 1]
    for count in around(16384):
        yield ["RPUSH", "list:count:%d" % count, *range(count)]
        yield ["SADD", "set:count:%d" % count, *range(count)]
    for count in around(65535):  # a listpack's header counts up to here
        if count % 2:
            yield ["XADD", "stream:elements:%d" % count, 1, "f", "v"]
        yield ["XADD", "stream:elements:%d" % count, 2, *[1] * (count - (15 if count % 2 else 8))]
    for delay in around(1, 63, 16383, 2 ** 32 - 1) if field_ttls else ():  # stored relative to the earliest, plus 1
        yield ["HSET", "timed:delays", delay, "x" * 100]
        yield ["HPEXPIREAT", "timed:delays", FAR_FUTURE_MS + delay, "FIELDS", 1, delay]


def fill(server: harness.Node, peer: str) -> None:
    with server.client(TIMEOUT) as client:
        replies = client.pipeline(list(boundary_writes(field_ttls=peer != "redis-7.0")))
    assert not [reply for reply in replies if isinstance(reply, resp.Error)]


def read(client: resp.Client, key: bytes) -> Any:
    kind = key.split(b":")[0]
    if kind == b"string":
        return client.call("GET", key)
    if kind == b"list":
        return client.call("LRANGE", key, 0, -1)
    if kind == b"set":
        return sorted(client.call("SMEMBERS", key))
    if kind == b"zset":
        flat = client.call("ZRANGE", key, 0, -1, "WITHSCORES")
        return flat[::2], list(map(float, flat[1::2]))
    if kind == b"stream":  # reading backwards uses the back lengths
        return (client.call("XRANGE", key, "-", "+"), client.call("XREVRANGE", key, "+", "-"),
                b":entries:" in key and client.call("XPENDING", key, "g"))
    flat = client.call("HGETALL", key)
    return (sorted(zip(flat[::2], flat[1::2])),
            kind == b"timed" and client.call("HPEXPIRETIME", key, "FIELDS", len(flat) // 2, *sorted(flat[::2])))


def digests(server: harness.Node) -> dict[bytes, str]:
    with server.client(TIMEOUT) as client:
        return {key: hashlib.sha1(marshal.dumps(read(client, key), 0)).hexdigest() for key in client.call("KEYS", "*")}


def assert_loads(target: harness.Node, file: pathlib.Path, expected: dict[bytes, str]) -> None:
    target.kill()
    shutil.copy(file, target.folder / "dump.rdb")
    assert digests(target.start()) == expected


def assert_transfers(source: harness.Node, target: harness.Node) -> None:
    """By DUMP and RESTORE, by file and by replication."""
    expected = digests(source)
    with source.client(TIMEOUT) as reader, target.client(TIMEOUT) as writer:
        for key in expected:
            writer.call("RESTORE", key, 0, reader.call("DUMP", key))
        reader.call("SAVE")
    assert digests(target) == expected
    assert_loads(target, source.folder / "dump.rdb", expected)
    target.call("FLUSHALL")
    follow(target, source)
    assert digests(target) == expected


def node_for(make_node: MakeNode, peer: str, **directives: Any) -> harness.Node:
    return start_replica(make_node, rdb_dialect=peer.split("-")[0], **directives,
                         rdb_listpack_backlen="long" if peer == "redis-7.0" else "short")


def add_ambiguous_entries(server: harness.Node) -> None:
    for number, size in enumerate([1, 16378, 2097146, *([268435450] if os.environ.get("HUGE_ELEMENTS") else []), 1], 1):
        with server.client(TIMEOUT) as client:
            client.call("XADD", "stream:s", number, "body", "x" * size)


@pytest.mark.slow
@each_peer
@pytest.mark.parametrize("packed", [False, True], ids=["default", "packed"])
def test_from_a_peer(make_node: MakeNode, peer: str, packed: bool) -> None:
    source = start_primary(make_node, peer, **(PACKED if packed else {}))
    if packed and peer != "redis-7.0":
        source.call("CONFIG", "SET", "set-max-listpack-value", 1 << 22, "set-max-listpack-entries", 1000)
    fill(source, peer)
    assert_transfers(source, start_replica(make_node))


@pytest.mark.slow
@each_peer
def test_to_a_peer(make_node: MakeNode, peer: str) -> None:
    source = node_for(make_node, peer)
    fill(source, peer)
    assert_transfers(source, start_primary(make_node, peer, sanitize_dump_payload="yes"))


@each_peer
def test_import_and_current_replicas_need_no_setting(make_node: MakeNode, peer: str) -> None:
    source, node, replica = start_primary(make_node, peer), start_replica(make_node), start_primary(make_node, peer)
    add_ambiguous_entries(source)
    admin("import", at(source), at(node), "--cutover", "--cutover-timeout", 20000)
    if peer == "redis-7.0":  # It cannot be told from a Redis 8.8 without repl-rdb-channel.
        replica.call("REPLICAOF", "127.0.0.1", node.port)
        advice = await_that(lambda: node.info("replication").get("sync_last_refusal"))
        node.call("CONFIG", "SET", *advice.split("this node has ")[1].split(";")[0].split())
        await_that(lambda: replica.info("replication")["master_link_status"] == "up")
    else:
        follow(replica, node)
    assert digests(replica) == digests(source)
    # Replicas before Redis 8.6 receive this trim as RESTORE.
    for command in ("XGROUP CREATE stream:s g 0", "XREADGROUP GROUP g c COUNT 3 STREAMS stream:s >",
                    "XACK stream:s g 3", "XTRIM stream:s MAXLEN 0 ACKED"):
        node.call(*command.split())
    await_that(lambda: digests(replica) == digests(node))


@each_peer
def test_migrate_backup_and_export(make_node: MakeNode, tmp_path: pathlib.Path, peer: str) -> None:
    node, target = node_for(make_node, peer, appendonly="yes"), start_primary(make_node, peer)
    add_ambiguous_entries(node)
    expected = digests(node)
    node.call("MIGRATE", "127.0.0.1", target.port, "stream:s", 0, 60000, "COPY")
    assert digests(target) == expected
    admin("backup", at(node), tmp_path / "backup")
    assert_loads(target, tmp_path / "backup" / "part-1.rdb", expected)
    node.terminate()
    harness.run([runbooks.AOF, "export", str(node.folder), "--rdb", str(tmp_path / "export.rdb"),
                 "--long-backlen" if peer == "redis-7.0" else "--short-backlen"])
    assert_loads(target, tmp_path / "export.rdb", expected)


@pytest.mark.core
@each_peer
@pytest.mark.parametrize("dialect", ["redis", "valkey"])
@pytest.mark.parametrize("pair", [("body", "x" * 16378), ("x" * 2097146, "body")], ids=["value", "field"])
def test_by_default_a_server_reads_an_ambiguous_stream_or_refuses_it(
        make_node: MakeNode, tmp_path: pathlib.Path, peer: str, dialect: str, pair: tuple[str, str]) -> None:
    node, target = start_replica(make_node, appendonly="yes", rdb_dialect=dialect), start_primary(make_node, peer)
    for number, words in enumerate([("a", "first"), pair, ("a", "last")], 1):
        node.call("XADD", "stream:s", number, *words)
    expected, reads = digests(node), peer == "redis-8.8"
    for transfer in (lambda: target.call("RESTORE", "stream:s", 0, node.call("DUMP", "stream:s")),
                     lambda: node.call("MIGRATE", "127.0.0.1", target.port, "stream:s", 0, 60000, *["COPY"] * reads)):
        with contextlib.nullcontext() if reads else pytest.raises(resp.Error, match="payload version"):
            transfer()
        assert (digests(node), digests(target)) == (expected, expected if reads else {})
        target.call("FLUSHALL")

    node.call("SAVE")
    admin("backup", at(node), tmp_path / "backup")
    node.terminate()
    harness.run([runbooks.AOF, "export", str(node.folder), "--rdb", str(tmp_path / "export.rdb")])
    for file in (node.folder / "dump.rdb", tmp_path / "backup" / "part-1.rdb", tmp_path / "export.rdb"):
        if reads:
            assert_loads(target, file, expected)
            continue
        target.kill()
        shutil.copy(file, target.folder / "dump.rdb")
        assert target.launch().process.wait(TIMEOUT) == 1 and "BUG REPORT" not in target.log_text()


def test_skein_reads_an_ambiguous_stream_in_a_file_for_valkey(make_node: MakeNode) -> None:
    node = start_replica(make_node, rdb_dialect="valkey")
    add_ambiguous_entries(node)
    node.call("HSETEX", "timed:h", "PXAT", FAR_FUTURE_MS, "FIELDS", 1, "f", "v")
    assert_transfers(node, start_replica(make_node, appendonly="no"))


def test_a_redis_8_whose_version_is_in_doubt_gets_no_ambiguous_stream(make_node: MakeNode) -> None:
    """An interrupted transfer looks like the refusal of an older release."""
    node = start_replica(make_node)
    add_ambiguous_entries(node)

    def interrupted_sync() -> bytes:
        handshake = resp.encode("REPLCONF", "listening-port", 1, "capa", "rdb-channel-repl")
        with socket.create_connection(("127.0.0.1", node.port), TIMEOUT) as link, link.makefile("rb") as stream:
            link.sendall(handshake)
            assert stream.readline() == b"+OK\r\n"
            link.sendall(resp.encode("PSYNC", "?", -1))
            line = next(line for line in stream if line[:1] in b"$-")
            return stream.read(9) if line.startswith(b"$") else line

    heads: set[bytes] = set()
    await_that(lambda: b"rdb-listpack-backlen long" in (reply := interrupted_sync()) or heads.add(reply))
    assert b"REDIS0013" not in heads
    node.call("CONFIG", "SET", "rdb-listpack-backlen", "long")
    await_that(lambda: interrupted_sync() == b"REDIS0013")


@pytest.mark.extras
def test_a_redis_that_looks_older_than_it_is_does_not_crash(make_node: MakeNode) -> None:
    node, replica = start_replica(make_node), start_primary(make_node, "redis-8.8", repl_rdb_channel="no")
    add_ambiguous_entries(node)
    replica.call("REPLICAOF", "127.0.0.1", node.port)
    await_that(lambda: "needs Redis 8.8" in node.info("replication").get("sync_last_refusal", ""))
    replica.call("CONFIG", "SET", "repl-rdb-channel", "yes")
    await_that(lambda: replica.info("replication")["master_link_status"] == "up")
    assert digests(replica) == digests(node)


@pytest.mark.upgrade
@pytest.mark.skipif("SKEIN_PREVIOUS_NODE" not in os.environ, reason="run ops/test --only upgrade")
def test_the_previous_release_reads_the_default_form(make_node: MakeNode) -> None:
    node = start_replica(make_node)
    add_ambiguous_entries(node)
    assert_transfers(node, start_replica(make_node, binary=os.environ["SKEIN_PREVIOUS_NODE"]))
