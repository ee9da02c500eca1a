"""A large value that compresses well is small on disk and on the wire, and a sparse one stays small in memory."""

import pathlib
import random
from typing import Any

import pytest

import harness
import migrations
from conftest import skein_only
from redis_primary import MakeNode, attach, await_offset, start_primary
from replicas import await_that, caught_up, follow, replication

pytestmark = skein_only
SIZE = 18 << 20
SMALL = SIZE // 80  # LZF saves at most a factor of 88
KINDS = ["bitmap", "string", "hash", "list", "set", "zset", "stream", "json", "bloom"]


def create(node: harness.Node, kind: str) -> None:
    text = b"abcdefgh" * (SIZE // 8)
    commands: dict[str, tuple[Any, ...]] = {
        "bitmap": ("SETBIT", "k", SIZE * 8, 1), "string": ("SET", "k", text), "hash": ("HSET", "k", "f", text),
        "list": ("RPUSH", "k", text), "set": ("SADD", "k", text), "zset": ("ZADD", "k", 1, text),
        "stream": ("XADD", "k", 1, "f", text), "json": ("JSON.SET", "k", "$", b'["%s"]' % text),
        "bloom": ("BF.RESERVE", "k", 0.01, SIZE * 2 // 3)}
    with node.client(timeout=120) as client:
        client.call(*commands[kind])


def scatter(node: harness.Node, key: str, size: int, last: bytes) -> bytes:
    """Makes a sparse string, and returns it."""
    chance = random.Random(size)
    spots = [(chance.randrange(size - 9), 9) for _ in range(size >> 19)]
    for offset, count in [(0, 1), (255, 2), (14_000, 700), *spots]:
        node.call("SETRANGE", key, offset, chance.randbytes(count))
    node.call("SETRANGE", key, size, last)
    return node.call("GET", key)


def logged(node: harness.Node) -> int:
    return int(replication(node)["master_repl_offset"])


def received(node: harness.Node) -> int:
    return int(node.info("stats")["total_net_repl_input_bytes"])


@pytest.mark.parametrize("kind", KINDS)
def test_snapshots_and_payloads(make_node: MakeNode, kind: str) -> None:
    node, replica = (make_node(cluster_enabled="no", appendonly=aof, auto_aof_rewrite_percentage=0).start()
                     for aof in ("yes", "no"))
    create(node, kind)
    payload = node.call("DUMP", "k")
    node.call("SAVE")
    node.call("BGREWRITEAOF")
    await_that(lambda: node.info("persistence")["aof_rewrite_in_progress"] == "0")
    follow(replica, node)
    sizes = {"DUMP": len(payload), "RDB": (node.folder / "dump.rdb").stat().st_size, "sync": received(replica),
             "base": max(path.stat().st_size for path in node.folder.glob("appendonlydir/*/base.*"))}
    assert max(sizes.values()) < SMALL, sizes
    node.kill()
    assert node.start().call("DUMP", "k") == replica.call("DUMP", "k") == payload


@pytest.mark.parametrize("kind", ["bitmap", "hash", "stream"])
def test_redis_reads_them_and_its_payloads_stay_small(make_node: MakeNode, kind: str) -> None:
    node, redis = make_node(cluster_enabled="no", appendonly="yes").start(), start_primary(make_node)
    create(redis, kind)
    digest, payload = redis.call("DEBUG", "DIGEST-VALUE", "k"), redis.call("DUMP", "k")
    node.call("RESTORE", "k", 0, payload)
    assert logged(node) < SMALL
    assert len(node.call("DUMP", "k")) < len(payload) * 1.01
    attach(redis, node.port)
    node.call("RESTORE", "later", 0, payload)
    await_that(lambda: redis.call("EXISTS", "later"))
    assert redis.call("DEBUG", "DIGEST-VALUE", "k", "later") == digest * 2
    assert received(redis) < 2 * SMALL


def test_the_elements_of_a_list_are_compressed_together(make_node: MakeNode) -> None:
    node, replica = (make_node(cluster_enabled="no", appendonly="no").start() for _ in range(2))
    redis, older = start_primary(make_node), start_primary(make_node, "redis-7.0")
    jobs = [b'{"job":"send_mail","queue":"default","id":%d}' % number for number in range(5000)]
    for server in (node, redis):
        server.call("RPUSH", "jobs", *jobs)
        server.call("SAVE")
    assert (node.folder / "dump.rdb").stat().st_size < (redis.folder / "dump.rdb").stat().st_size * 1.05
    chance = random.Random(1)
    mixed = [b"%d" % (-7) ** power for power in range(25)] + [b"007"]
    mixed += [b"x" * chance.choice((0, 63, 64, 126, 700, 4095, 4096, 8173)) for _ in range(200)]
    lists = {"mixed": mixed, "with-large": mixed + [b"y" * 16378] + mixed, "packed": mixed[:26] * 3}
    for key, elements in lists.items():
        node.call("RPUSH", key, *elements)
    for copy in (replica, redis, older):
        copy.call("CONFIG", "SET", "sanitize-dump-payload", "yes")
        attach(copy, node.port)
        assert all(copy.call("LRANGE", key, 0, -1) == elements for key, elements in {"jobs": jobs, **lists}.items())


@pytest.mark.parametrize("last", [b"\0", b"x"], ids=["zero", "set"])
def test_records_leave_out_zeros(make_node: MakeNode, last: bytes) -> None:
    node, replica = (make_node(cluster_enabled="no", appendonly="yes", notify_keyspace_events="EAn").start()
                     for _ in range(2))
    follow(replica, node)
    value = scatter(node, "k", 4 << 20, last)
    node.call("RPUSH", "or", "another type")
    node.call("EXPIRE", "or", 9999)
    with node.client() as listener:
        listener.call("PSUBSCRIBE", "*")
        node.call("BITOP", "OR", "or", "k", "missing")
        node.call("RESTORE", "restored", 1 << 42, node.call("DUMP", "k"), "ABSTTL")
        node.call("PUBLISH", ":end", "")
        assert [listener.reply()[2].split(b":")[1] for _ in range(4)] == [b"set", b"new", b"restore", b"end"]
    node.call("BITOP", "AND", "k", "k", "or")
    node.call("COPY", "k", "copy")
    node.call("RENAME", "copy", "renamed")
    assert logged(node) < 20_000
    caught_up(node, replica)
    node.kill()
    for copy in (replica, node.start()):
        assert all(copy.call("GET", key) == value for key in ("k", "or", "restored", "renamed"))
        assert [copy.call("PEXPIRETIME", key) for key in ("or", "restored")] == [-1, 1 << 42]


def test_a_migration_leaves_out_zeros(make_node: MakeNode) -> None:
    source = make_node(cluster_bootstrap="yes").start()
    source.await_state("ok")
    target = migrations.join([source], make_node(appendonly="yes"))
    values = {key: scatter(source, key, size, last)
              for key, size, last in (("a", 4 << 20, b"x"), ("b", 4 << 20, b"\0"), ("c", 200_000, b"x"))}
    migrations.move(source, target, 0, harness.SLOTS - 1)
    assert 0 < logged(target) < 20_000
    assert all(target.call("GET", key) == value for key, value in values.items())


@pytest.mark.unsanitized
def test_loading_never_holds_the_zeros(make_node: MakeNode) -> None:
    def peak() -> int:
        return int(pathlib.Path("/proc/%d/status" % node.process.pid).read_text().split("VmHWM:")[1].split()[0]) << 10

    redis, node = start_primary(make_node), make_node(cluster_enabled="no", appendonly="yes").start()
    redis.call("SETBIT", "k", 8 * 8 * SIZE, 1)
    before = peak()
    attach(node, redis.port)
    await_offset(redis, node)
    assert peak() < before + 2 * SIZE
    assert max(path.stat().st_size for path in node.folder.glob("appendonlydir/*/base.*")) < 8 * SMALL
    node.kill()
    assert node.start().call("GETBIT", "k", 8 * 8 * SIZE) == 1
    assert peak() < before + 2 * SIZE and node.call("MEMORY", "USAGE", "k") < 20_000
