"""Fields of hashes with a time to live: in the log, in files, at a replica and when it takes over, out of Redis 7.4."""

import hashlib
import shutil

import pytest
import redis

import resp
from conftest import skein_only
from support import clusters, harness
from support.clusters import replicate
from support.replicas import caught_up, follow, linked, replication
from support.waits import await_that
from support.wire import Wire

pytestmark = skein_only
FIXTURE = harness.ROOT / "storage" / "rdb" / "testdata" / "hash-timed-7.4.rdb"
HOUR = 3_600_000


def fill(client):
    """A small and a large hash, a third of whose fields go in an hour or later; when each of them does."""
    now = int(client.execute_command("TIME")[0]) * 1000
    for key, count in (("small", 30), ("large", 5000)):
        client.hset(key, mapping={"f%d" % i: "value %d" % i for i in range(count)})
        for i in range(0, count, 3):
            assert client.execute_command("HPEXPIREAT", key, now + HOUR + i, "FIELDS", 1, "f%d" % i) == [1]
    return times(client)


def times(client):
    held = {}
    for key in ("small", "large"):
        fields = sorted(client.hkeys(key))
        held[key] = dict(zip(fields, client.execute_command("HPEXPIRETIME", key, "FIELDS", len(fields), *fields)))
    return held


def expired(node):
    return int(node.info("stats")["expired_subkeys_active"])


@pytest.mark.slow
def test_times_survive_the_process(make_node):
    node = make_node(cluster_enabled="no", appendonly="yes").start()
    client = redis.Redis(port=node.port)
    held = fill(client)
    assert len(held["large"]) == 5000 and sum(at > 0 for at in held["large"].values()) == 1667
    assert node.info("keyspace")["db0"].endswith("subexpiry=2")
    # One that goes while nobody runs.
    client.execute_command("HSETEX", "short", "PX", 1, "FIELDS", 1, "f", "v")
    for rewrite in (False, True):
        if rewrite:
            client.bgrewriteaof()
            await_that(lambda: node.info("persistence")["aof_rewrite_in_progress"] == "0")
        node.kill()
        node.start()
        assert times(client) == held
        assert client.object("encoding", "small") == b"listpackex"
        await_that(lambda: client.exists("short") == 0)


@pytest.mark.slow
def test_the_primary_deletes_what_is_due_and_says_so(make_node):
    node = make_node(cluster_enabled="no", appendonly="yes").start()
    client = redis.Redis(port=node.port)
    held = fill(client)
    fields = ["s%d" % i for i in range(1500)]
    pairs = [word for field in fields for word in (field, "v")]
    client.execute_command("HSETEX", "large", "PX", 1, "FIELDS", len(fields), *pairs)
    client.execute_command("HSETEX", "gone", "PX", 1, "FIELDS", len(fields), *pairs)
    await_that(lambda: expired(node) == 3000)
    assert client.hlen("large") == 5000 and client.exists("gone") == 0 and times(client) == held
    assert node.info("keyspace")["db0"] == "keys=2,expires=0,avg_ttl=0,subexpiry=2"
    # It is in the log: nothing is due again.
    node.kill()
    node.start()
    assert client.dbsize() == 2 and client.hlen("large") == 5000 and expired(node) == 0


def test_a_transaction_sees_one_time_and_a_watch_the_end_of_a_field(make_node):
    node = make_node(cluster_enabled="no").start()
    client = redis.Redis(port=node.port)
    with client.pipeline() as pipeline:
        pipeline.execute_command("HSETEX", "h", "PX", 1000, "FIELDS", 1, "f", "v")
        pipeline.execute_command("HPTTL", "h", "FIELDS", 1, "f")
        pipeline.execute_command("HGETEX", "h", "PERSIST", "FIELDS", 1, "f")
        pipeline.execute_command("HTTL", "h", "FIELDS", 1, "f")
        assert pipeline.execute() == [1, [1000], [b"v"], [-1]]
    with node.client() as watcher:
        assert watcher.call("HSETEX", "h", "PX", 50, "FIELDS", 1, "f", "v") == 1
        watcher.call("WATCH", "h")
        await_that(lambda: client.exists("h") == 0)
        watcher.call("MULTI")
        watcher.call("PING")
        assert watcher.call("EXEC") is None


@pytest.mark.slow
def test_a_replica_hides_what_only_its_primary_deletes(make_node):
    primary = make_node("primary", cluster_enabled="no").start()
    replica = make_node("replica", cluster_enabled="no").start()
    ours, theirs = redis.Redis(port=primary.port), redis.Redis(port=replica.port)
    held = fill(ours)
    follow(replica, primary)
    assert times(theirs) == held  # of a snapshot
    wire = Wire(primary.port)
    replica.call("REPLICAOF", "127.0.0.1", wire.port)
    await_that(lambda: linked(replica))
    ours.execute_command("HSETEX", "short", "PX", 700, "FIELDS", 2, "a", 1, "b", 2)
    ours.hset("short", "c", 3)
    caught_up(primary, replica)
    wire.cut()
    await_that(lambda: ours.hlen("short") == 1)
    await_that(lambda: theirs.hget("short", "a") is None)
    assert theirs.hgetall("short") == {b"c": b"3"}
    assert theirs.hlen("short") == 3
    wire.mend()
    await_that(lambda: theirs.hlen("short") == 1)
    assert times(theirs) == held


def test_who_takes_over_deletes(make_node):
    options = {"client_loops": 2, "storage_shards": 3, "cluster_node_timeout": 1000}
    primary = make_node(cluster_bootstrap="yes", enable_debug_command="local", **options).start()
    primary.await_state("ok")
    replica = make_node(**options).start()
    clusters.meet(replica, primary)
    replicate(replica, primary)
    with primary.client() as client:
        client.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)  # nothing goes but by the replica
        for i in range(200):
            client.call("HSETEX", "h%d" % i, "PX", 10, "FIELDS", 2, "a", 1, "b", 2)
        client.call("HSETEX", "stays", "EX", 1000, "FIELDS", 1, "a", 1)
        client.call("HSET", "h0", "stays", 1)
    caught_up(primary, replica)
    assert replica.call("DBSIZE") == 201
    assert replica.call("CLUSTER", "FAILOVER") == b"OK"
    await_that(lambda: replication(replica)["role"] == "master")
    await_that(lambda: replica.call("DBSIZE") == 2)
    assert replica.call("HGETALL", "h0") == [b"stays", b"1"]
    assert 990 < replica.call("HTTL", "stays", "FIELDS", 1, "a")[0] <= 1000
    await_that(lambda: linked(primary) and primary.call("DBSIZE") == 2)


@pytest.mark.slow
def test_an_rdb_file_says_for_whom_it_is(make_node):
    node = make_node(cluster_enabled="no", save="").start()
    client = redis.Redis(port=node.port)
    client.hset("plain", "f", "v")
    dump = node.folder / "dump.rdb"

    def saved():
        client.save()
        return dump.read_bytes()[:9]

    assert saved() == b"REDIS0010"  # what redis-server 7.0 opens
    held = fill(client)
    for dialect, magic, type_ in (("redis", b"REDIS0012", 24), ("valkey", b"VALKEY080", 22)):
        client.config_set("rdb-dialect", dialect)
        payload = client.dump("small")
        assert payload[0] == type_
        client.restore("small", 0, payload, replace=True)
        assert saved() == magic
        node.kill()
        node.start()
        assert times(client) == held


@pytest.mark.slow
def test_an_export_is_for_redis_or_for_valkey(make_node, tmp_path):
    node = make_node(cluster_enabled="no", appendonly="yes").start()
    held = fill(redis.Redis(port=node.port))
    node.terminate()
    for words, magic in (((), b"REDIS0012"), (("--valkey",), b"VALKEY080")):
        file = tmp_path / magic.decode() / "dump.rdb"
        file.parent.mkdir()
        harness.run([harness.ROOT / "ops" / "aof", "export", node.folder, "--rdb", file, *words])
        assert file.read_bytes()[:9] == magic
        other = make_node("of-" + magic.decode(), cluster_enabled="no")
        other.folder.mkdir(parents=True, exist_ok=True)
        shutil.copy(file, other.folder)
        assert times(redis.Redis(port=other.start().port)) == held


@pytest.mark.parametrize("incr", (None, b"""HPEXPIREAT k:7:0:h 4102444800001 FIELDS 2 1 2
HPEXPIREAT k:7:0:h 1 FIELDS 1 1
HPERSIST k:7:0:h FIELDS 1 1
HSETEX gone PXAT 1 FIELDS 1 f v
HSETEX kept PXAT 4102444800000 FIELDS 1 f v
HDEL k:7:0:h 2"""), ids=("dump.rdb", "appendonlydir"))
def test_what_redis_has_left_is_taken(make_node, incr):
    """The hash is one that redis-server 7.4.1 wrote; the commands are such as it logs."""
    node = make_node(cluster_enabled="no", appendonly="yes")
    node.folder.mkdir(parents=True, exist_ok=True)
    if incr is None:
        shutil.copy(FIXTURE, node.folder / "dump.rdb")
    else:
        folder = node.folder / "appendonlydir"
        folder.mkdir()
        shutil.copy(FIXTURE, folder / "appendonly.aof.1.base.rdb")
        commands = [line.split() for line in incr.splitlines()]
        (folder / "appendonly.aof.1.incr.aof").write_bytes(b"".join(
            b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)
            for words in commands))
        (folder / "appendonly.aof.manifest").write_text("file appendonly.aof.1.base.rdb seq 1 type b\n"
                                                        "file appendonly.aof.1.incr.aof seq 1 type i\n")
    node.start()
    client = redis.Redis(port=node.port)
    held = client.hgetall("k:7:0:h")
    expiries = client.execute_command("HPEXPIRETIME", "k:7:0:h", "FIELDS", len(held), *held)
    timed = {field: at for field, at in zip(held, expiries) if at > 0}
    if incr is None:
        # What python3-redis gave of it there.
        digest = hashlib.sha1(repr(sorted(held.items())).encode()).hexdigest()
        assert digest == "86f79ef4974a0676e56f6d0f88d8042127eae3d0"
        assert len(held) == 7 and sorted(timed.values()) == [4102444800000] * 2
    else:
        assert len(held) == 6 and b"1" not in timed
        assert client.hget("kept", "f") == b"v"
        await_that(lambda: client.exists("gone") == 0)


def test_a_field_whose_time_has_passed_counts_as_expired(make_node):
    node = make_node(cluster_enabled="no").start()
    with node.client() as client:
        client.call("HSET", "h", "a", 1, "b", 2, "c", 3)
        assert client.call("HPEXPIREAT", "h", 1, "FIELDS", 3, "a", "b", "none") == [2, 2, -2]
        assert client.call("HGETEX", "h", "PXAT", 1, "FIELDS", 1, "c") == [b"3"]
    counts = node.info("stats")
    assert (int(counts["expired_subkeys"]), int(counts["expired_subkeys_active"])) == (3, 0)


def test_errors_name_the_command(make_node):
    node = make_node(cluster_enabled="no").start()
    with node.client() as client:
        with pytest.raises(resp.Error, match="invalid expire time in 'hsetex' command"):
            client.call("HSETEX", "h", "EX", 2 ** 50, "FIELDS", 1, "f", "v")
