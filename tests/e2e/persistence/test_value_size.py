"""Values take about as few bytes on disk and on the wire as in Redis, and a sparse one stays small in memory."""

import os
import pathlib
import random
import subprocess
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, migrations, runbooks
from support.redis_primary import MakeNode, attach, await_offset, everything, start_primary
from support.replicas import caught_up, follow, replication
from support.waits import await_that

pytestmark = skein_only
SIZE = 18 << 20
SMALL = SIZE // 80  # LZF saves at most a factor of 88
KINDS = ["bitmap", "string", "hash", "list", "set", "zset", "stream", "json", "bloom"]
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")
Command = tuple[Any, ...]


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


@pytest.mark.slow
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


@pytest.mark.parametrize("kind", ["bitmap", "string", "hash", "stream"])
@pytest.mark.extras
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
    node.kill()
    assert node.start().call("DUMP", "k") == node.call("DUMP", "later")


@pytest.mark.extras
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
        assert copy.call("MEMORY", "USAGE", "or") < len(value) / 10


def pairs(first: Any, second: Any) -> list[Any]:
    return [word for pair in zip(first, second) for word in pair]


NAMES = [b"user:session:%06d" % number for number in range(5000)]
PROFILES = [b'{"language":"en","theme":"dark","newsletter":true,"id":%d}' % number for number in range(4)]
NUMBERS = [sign * (1 << bits) + step for bits in (0, 7, 12, 15, 23, 31, 53) for sign in (1, -1) for step in (-1, 0)]
COLLECTIONS: dict[str, Command] = {
    "list": ("RPUSH", *NAMES), "short list": ("RPUSH", *NAMES[:40]), "numbers": ("RPUSH", *range(10_000), *NUMBERS),
    "hash": ("HSET", *pairs(NAMES[:400], [*NUMBERS, "007", "", *NAMES])), "large hash": ("HSET", *pairs(NAMES, NAMES)),
    "set": ("SADD", *NAMES), "narrow integers": ("SADD", *range(-200, 200)),
    "integers": ("SADD", *range(1 << 20, 400 + (1 << 20))), "wide integers": ("SADD", -1 << 63, *range(200)),
    "zset": ("ZADD", *pairs([*NUMBERS, "inf", "-inf", 0.1, 1e-300, 1e17, 1e300, *range(90)], [7, *NAMES])),
    "few long elements": ("RPUSH", *PROFILES), "few long fields": ("HSET", *pairs(NAMES, PROFILES)),
    "few long members": ("ZADD", *pairs(range(9), PROFILES)),
    "large zset": ("ZADD", *pairs(range(5000), NAMES)), "stream": ("XADD", 1, *NAMES)}


@pytest.mark.parametrize("kind", COLLECTIONS)
@pytest.mark.extras
def test_collections_are_no_larger_than_in_redis(make_node: MakeNode, tmp_path: pathlib.Path, kind: str) -> None:
    node, redis = make_node(cluster_enabled="no", appendonly="yes").start(), start_primary(make_node)
    older = start_primary(make_node, "redis-7.0", sanitize_dump_payload="yes")
    name, *words = COLLECTIONS[kind]
    for server in (node, redis):
        server.call(name, "k", *words)
    ours, theirs, expected = node.call("DUMP", "k"), redis.call("DUMP", "k"), everything(redis)
    limit = len(theirs) * 1.05
    assert len(ours) < limit
    redis.call("CONFIG", "SET", "sanitize-dump-payload", "yes")
    for server in (redis, older, node):
        server.call("RESTORE", "k", 0, ours, "REPLACE")
        assert everything(server) == expected
    attach(older, node.port)
    log_size, stream_size = logged(node), received(older)
    node.call("RESTORE", "copy", 0, theirs)
    await_that(lambda: older.call("EXISTS", "copy"))
    assert logged(node) - log_size < len(theirs) + 250  # with the header, and periodic time records
    assert received(older) - stream_size < max(limit, 1024) + 200
    expected = everything(node)
    assert everything(older) == expected
    node.call("SAVE")
    node.kill()
    subprocess.run([runbooks.AOF, "export", node.folder, "--rdb", tmp_path / "export.rdb"], check=True)
    assert max(path.stat().st_size for path in (node.folder / "dump.rdb", tmp_path / "export.rdb")) < 2 * limit + 400
    assert everything(node.start()) == expected


@pytest.mark.extras
def test_a_restored_string_reaches_a_redis_replica_compressed(make_node: MakeNode) -> None:
    node, redis = make_node(cluster_enabled="no").start(), start_primary(make_node)
    create(node, "string")
    attach(redis, node.port)
    node.call("RESTORE", "copy", 1 << 42, node.call("DUMP", "k"), "ABSTTL")
    await_that(lambda: redis.call("EXISTS", "copy"))
    assert received(redis) < 2 * SMALL
    assert redis.call("GET", "copy") == node.call("GET", "k") and redis.call("PEXPIRETIME", "copy") == 1 << 42


def test_the_result_of_sort_with_a_pattern_is_compressed(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", appendonly="yes").start()
    node.call("SADD", "names", *NAMES)
    before = logged(node)
    node.call("SORT", "names", "ALPHA", "GET", "#", "STORE", "sorted")
    assert logged(node) - before < len(b"".join(NAMES)) / 3
    node.kill()
    assert node.start().call("LRANGE", "sorted", 0, -1) == NAMES


def sources() -> list[Command]:
    """Large values, each with a TTL that no result may inherit, and small ones to combine with them."""
    chance = random.Random(1)
    return [("SADD", "set", *NAMES), ("SADD", "most", *NAMES[3:]), ("SADD", "few", NAMES[9], "new", 7),
            ("ZADD", "zset", *pairs(range(5000), NAMES)), ("ZADD", "zfew", 0.5, NAMES[9], 3, "new"),
            ("SADD", "other", *range(5000)), ("PFADD", "hll", *NAMES), ("PFADD", "hllfew", "a", "b"),
            ("SET", "bits", chance.randbytes(300_000)), ("SETBIT", "bit", 2_500_000, 1),
            *(("PEXPIREAT", key, 1 << 42) for key in ("set", "most", "zset", "hll", "bits"))]


RESULTS = """
SUNIONSTORE a other set; SDIFFSTORE b set few; SINTERSTORE c set most; SUNIONSTORE most most few; SUNIONSTORE few set;
ZUNIONSTORE d 3 zset zfew other WEIGHTS 0.1 3 -7; ZDIFFSTORE e 2 zset zfew; ZINTERSTORE f 2 zset most AGGREGATE MAX;
ZRANGESTORE g zset 1000 3999; ZRANGESTORE g g 0 -2; ZRANGESTORE a zset +inf 100 BYSCORE REV; SORT other DESC STORE h;
ZUNIONSTORE zset 2 zset zfew; SORT set ALPHA LIMIT 9 4000 STORE i; PFMERGE j hll hllfew; PFMERGE hll hllfew;
BITOP OR k bits bit; BITOP NOT k bit; BITOP AND b bits k; BITOP XOR bits bits bit; COPY bits m
"""


def results() -> list[list[str]]:
    return [command.split() for command in RESULTS.split(";")]


def events_until(listener: resp.Client, last: bytes) -> list[Any]:
    return list(iter(lambda: listener.reply()[2:], [b"__keyevent@0__:new", last]))


@pytest.mark.extras
def test_a_result_is_logged_as_a_formula(make_node: MakeNode) -> None:
    node, replica = (make_node(cluster_enabled="no", appendonly="yes", notify_keyspace_events="EAn").start()
                     for _ in range(2))
    reference, redis = start_primary(make_node, notify_keyspace_events="EAn"), start_primary(make_node)
    for command in sources():
        assert node.call(*command) == reference.call(*command)
    follow(replica, node)
    attach(redis, node.port)
    redis.call("PFCOUNT", "hll")  # it caches the result
    with reference.client() as theirs, node.client() as ours, replica.client() as replicated:
        for listener in (theirs, ours, replicated):
            listener.call("PSUBSCRIBE", "__key*")
        start = received(redis)
        for command in results():
            before, changes = logged(node), int(node.info("persistence")["rdb_changes_since_last_save"])
            assert node.call(*command) == reference.call(*command)
            assert logged(node) - before < 250, command
            assert int(node.info("persistence")["rdb_changes_since_last_save"]) == changes + 1, command
        for server in (node, reference):
            server.call("SET", "last", "")
        assert events_until(theirs, b"last") == events_until(ours, b"last") == events_until(replicated, b"last")
    await_that(lambda: redis.call("EXISTS", "last"))
    assert received(redis) - start < 250 * len(results())
    expected = everything(reference)
    for copy in (node, replica, redis):
        assert everything(copy) == expected
        assert [copy.call("PFCOUNT", key) for key in ("j", "hll")] == [reference.call("PFCOUNT", "j")] * 2
    node.kill()
    assert everything(node.start()) == expected


def test_a_redis_replica_gets_the_value_of_an_operation_that_it_may_lack(make_node: MakeNode) -> None:
    node, older = make_node(cluster_enabled="no").start(), start_primary(make_node, "redis-7.0")
    attach(older, node.port)
    for command in (*sources(), ("BITOP", "DIFF", "a", "bits", "bit"),
                    ("ZUNIONSTORE", "last", 2, "zset", "set", "AGGREGATE", "COUNT")):
        node.call(*command)
    await_that(lambda: older.call("EXISTS", "last"))
    assert everything(older) == everything(node)


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE")
def test_a_stopped_member_of_the_previous_release_can_continue(make_node: MakeNode) -> None:
    primary = make_node(cluster_bootstrap="yes", appendonly="yes").start()
    replica = clusters.join([primary], make_node(binary=PREVIOUS, appendonly="yes"))
    replica.call("CLUSTER", "REPLICATE", primary.node_id())
    await_that(lambda: primary.call("CLUSTER", "REPLICAS", primary.node_id()))
    primary.call("SADD", "{a}set", *NAMES)
    caught_up(primary, replica)
    assert replica.terminate() == 0
    await_that(lambda: replication(primary)["connected_slaves"] == "0")
    full_syncs = primary.info("stats")["sync_full"]
    primary.call("SUNIONSTORE", "{a}copy", "{a}set")
    caught_up(primary, replica.start())
    assert primary.info("stats")["sync_full"] == full_syncs and replica.call("DBSIZE") == 2


def test_a_shard_of_this_release_logs_formulas(make_node: MakeNode) -> None:
    primary = make_node(cluster_bootstrap="yes").start()
    replica = clusters.join([primary], make_node())
    replica.call("CLUSTER", "REPLICATE", primary.node_id())
    primary.call("SADD", "{a}set", *NAMES)
    caught_up(primary, replica)

    def is_short() -> bool:
        before = logged(primary)
        primary.call("SUNIONSTORE", "{a}copy", "{a}set")
        return logged(primary) - before < 250

    await_that(lambda: primary.call("CLUSTER", "REPLICAS", primary.node_id()))
    await_that(is_short)


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE")
def test_the_previous_release_reads_these_records(make_node: MakeNode) -> None:
    node, redis = make_node(cluster_enabled="no", appendonly="yes").start(), start_primary(make_node)
    replica = make_node(binary=PREVIOUS, cluster_enabled="no").start()
    follow(replica, node)
    for key, (name, *words) in COLLECTIONS.items():
        redis.call(name, key, *words)
        node.call("RESTORE", "theirs " + key, 0, redis.call("DUMP", key))
        node.call("RESTORE", "ours " + key, 0, node.call("DUMP", "theirs " + key))
    node.call("SET", "text", b"text" * 1000)
    for command in (*sources(), *results(), ("RESTORE", "restored", 0, node.call("DUMP", "text"))):
        node.call(*command)
    expected = everything(node)
    caught_up(node, replica)
    assert everything(replica) == expected
    node.kill()
    node.binary = PREVIOUS
    assert everything(node.start()) == expected


def test_a_migration_leaves_out_zeros(make_node: MakeNode) -> None:
    source = make_node(cluster_bootstrap="yes").start()
    source.await_state("ok")
    target = clusters.join([source], make_node(appendonly="yes"))
    values = {key: scatter(source, key, size, last)
              for key, size, last in (("a", 4 << 20, b"x"), ("b", 4 << 20, b"\0"), ("c", 200_000, b"x"))}
    migrations.move(source, target, 0, harness.SLOTS - 1)
    assert 0 < logged(target) < 20_000
    assert all(target.call("GET", key) == value for key, value in values.items())


@pytest.mark.unsanitized
@pytest.mark.extras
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
