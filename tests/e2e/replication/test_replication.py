"""Replicas outside a cluster, attached, cut, killed, restarted, promoted, chained, hold what their primary holds."""

import os

import pytest

import resp
from conftest import skein_only
from support.replicas import Load, caught_up, follow, linked, replication, same
from support.waits import await_that
from support.wire import Wire

pytestmark = skein_only
RECORD_HEADER = 40  # storage/FORMAT.md


@pytest.fixture
def make_logged(make_node):
    return lambda **directives: make_node(**{"cluster_enabled": "no", "appendonly": "yes", **directives})


@pytest.mark.core
def test_a_replica_holds_what_its_primary_holds(make_alone):
    primary, replica = make_alone().start(), make_alone().start()
    with primary.client() as client:
        for i in range(500):
            client.call("SET", "before:%d" % i, "v%d" % i)
        client.call("SET", "gone", "x", "PX", 1)
        replica.call("SET", "own", "is replaced")
        follow(replica, primary)
        for i in range(500):
            client.call("SET", "after:%d" % i, "v%d" % i)
        client.call("SET", "large", "y" * 3000000)
        client.call("EXPIRE", "after:1", 1000)
        client.call("RENAME", "after:2", "renamed")
        assert client.call("WAIT", 1, 10000) == 1
    same(primary, replica)
    assert replica.call("GET", "own") is None
    assert len(replica.call("GET", "large")) == 3000000
    with pytest.raises(resp.Error, match="READONLY"):
        replica.call("SET", "a", 1)
    with pytest.raises(resp.Error, match="READONLY"):
        replica.call("FLUSHALL")
    kind, offset, replicas = primary.call("ROLE")
    assert kind == b"master" and len(replicas) == 1 and int(replicas[0][1]) == replica.port and offset > 0
    assert replica.call("ROLE")[:4] == [b"slave", b"127.0.0.1", primary.port, b"connected"]
    fields = replication(primary)
    assert fields["connected_slaves"] == "1" and "state=online" in fields["slave0"]
    primary.call("FLUSHALL")
    same(primary, replica)
    assert replica.call("DBSIZE") == 0


def test_a_killed_replica_goes_on_where_its_log_ends(make_logged):
    primary, replica = make_logged().start(), make_logged().start()
    follow(replica, primary)
    load = Load(primary)
    load.reach(500)
    replica.directives["replicaof"] = ["127.0.0.1", primary.port]
    full = int(primary.info("stats")["sync_full"])
    for _ in range(3):
        replica.kill()
        load.reach(300)
        replica.start()
        await_that(lambda: linked(replica))
    load.stop()
    same(primary, replica)
    stats = primary.info("stats")
    assert int(stats["sync_full"]) == full, "a restarted replica begins anew"
    assert int(stats["sync_partial_ok"]) >= 3


@pytest.mark.core
def test_the_role_has_changed_when_replicaof_replies(make_alone):
    primary, replica = make_alone().start(), make_alone().start()
    with replica.client() as client:
        _, hello = client.pipeline([("REPLICAOF", "127.0.0.1", primary.port), ("HELLO", 2)])
    assert hello[hello.index(b"role") + 1] == b"replica"


def test_a_cut_heals_by_partial_resynchronization(make_alone):
    primary, replica = make_alone(repl_backlog_size="64mb").start(), make_alone().start()
    wire = Wire(primary.port)
    assert replica.call("REPLICAOF", "127.0.0.1", wire.port) == b"OK"
    await_that(lambda: linked(replica))
    full = int(primary.info("stats")["sync_full"])
    load = Load(primary, 2000)
    for _ in range(3):
        load.reach(200)
        wire.cut()
        await_that(lambda: not linked(replica))
        load.reach(200)
        wire.mend()
        await_that(lambda: linked(replica))
    load.stop()
    same(primary, replica)
    assert int(primary.info("stats")["sync_full"]) == full


def test_what_memory_no_longer_has_comes_from_the_files(make_logged):
    primary, replica = make_logged(repl_backlog_size="16kb").start(), make_logged().start()
    wire = Wire(primary.port)
    assert replica.call("REPLICAOF", "127.0.0.1", wire.port) == b"OK"
    await_that(lambda: linked(replica))
    full = int(primary.info("stats")["sync_full"])
    wire.cut()
    await_that(lambda: not linked(replica))
    with primary.client() as client:
        client.pipeline([("SET", "key:%d" % i, "v" * 1000) for i in range(3000)])
    wire.mend()
    await_that(lambda: linked(replica))
    same(primary, replica)
    assert int(primary.info("stats")["sync_full"]) == full
    assert "from the AOF" in primary.log_text()


@pytest.mark.slow
def test_a_full_synchronization_while_writes_go_on(make_alone):
    primary, replica = make_alone().start(), make_alone().start()
    with primary.client() as client:
        for i in range(0, 20000, 1000):
            client.pipeline([("SET", "static:%d" % (i + k), "v" * 200) for k in range(1000)])
    load = Load(primary)
    load.reach(100)
    follow(replica, primary)
    load.reach(100)
    load.stop()
    same(primary, replica)
    if primary.directives["appendonly"] == "yes":
        replica.directives["replicaof"] = ["127.0.0.1", primary.port]
        primary.kill()
        replica.kill()
        replica.start()
        assert replica.call("DBSIZE") > 20000, "what it holds in memory is on its disk"


@pytest.mark.core
def test_no_one_makes_a_primary_and_the_old_one_can_follow(make_alone):
    primary, replica = make_alone().start(), make_alone().start()
    follow(replica, primary)
    primary.call("SET", "a", 1)
    caught_up(primary, replica)
    assert replica.call("REPLICAOF", "NO", "ONE") == b"OK"
    assert replica.call("SET", "b", 2) == b"OK"
    assert replica.call("ROLE")[0] == b"master"
    follow(primary, replica)
    replica.call("SET", "c", 3)
    same(replica, primary)
    assert primary.call("GET", "b") == b"2" and primary.call("GET", "a") == b"1"
    assert int(replica.info("stats")["sync_full"]) == 0, "the logs share a point: the old primary has nothing more"
    # What it alone has is lost when it follows again.
    primary.call("REPLICAOF", "NO", "ONE")
    primary.call("SET", "mine", "x")
    replica.call("SET", "d", 4)
    follow(primary, replica)
    same(replica, primary)
    assert primary.call("GET", "mine") is None
    if primary.directives["appendonly"] == "yes":
        assert replication(primary)["lost_records"] == "1"
        kept = list(primary.folder.glob("lost-records-*-shard-0.aof"))
        assert len(kept) == 1 and b"mine" in kept[0].read_bytes()
        assert int(replica.info("stats")["sync_full"]) == 0, "what parted has been cut, not made anew"


def test_a_log_that_parts_by_no_data_needs_no_full_synchronization(make_alone):
    primary, middle, last = make_alone().start(), make_alone().start(), make_alone().start()
    follow(middle, primary)
    follow(last, middle)
    primary.call("SET", "a", 1)
    same(primary, last)
    # A reign without a write: its first record, and within a second one of the time.
    middle.call("REPLICAOF", "NO", "ONE")
    caught_up(middle, last)
    primary.call("SET", "b", 2)
    follow(middle, primary)
    primary.call("SET", "c", 3)
    await_that(lambda: last.call("GET", "c") == b"3")
    for upstream, node in (primary, middle), (middle, last):
        same(upstream, node)
        assert replication(node)["lost_bytes"] == "0"
        assert upstream.info("stats")["sync_full"] == "1", "only the first"


@pytest.mark.slow
@pytest.mark.parametrize("writes", [False, True])
def test_a_log_is_cut_while_its_snapshot_is_on_the_way(make_alone, writes):
    primary, middle, last = make_alone().start(), make_alone().start(), make_alone().start()
    with primary.client() as client:
        client.pipeline([("SET", "key:%d" % i, os.urandom(10000)) for i in range(3000)])
    follow(middle, primary)
    middle.call("REPLICAOF", "NO", "ONE")
    if writes:
        middle.call("SET", "mine", "x")
    wire = Wire(middle.port)
    wire.limit = 1 << 20
    last.call("REPLICAOF", "127.0.0.1", wire.port)
    await_that(lambda: int(replication(last).get("master_sync_read_bytes", 0)) > 0)
    # A record of the other history ends at the snapshot's LSN, so that what follows it would seem to fit.
    gap = int(replication(middle)["master_repl_offset"]) - int(replication(primary)["master_repl_offset"])
    size = min(range(300), key=lambda size: abs(RECORD_HEADER + len(resp.encode("SET", "theirs", "y" * size)) - gap))
    primary.call("SET", "theirs", "y" * size)
    primary.call("SET", "later", 1)
    follow(middle, primary)
    caught_up(primary, middle)
    wire.limit = None
    await_that(lambda: last.call("EXISTS", "later"))
    assert (last.call("EXISTS", "theirs"), last.call("EXISTS", "mine")) == (1, 0)
    same(primary, last)


@pytest.mark.slow
def test_a_rewrite_takes_the_files_that_a_slow_replica_needs(make_logged):
    primary, replica = make_logged().start(), make_logged(appendonly="no").start()
    primary.call("CONFIG", "SET", "client-output-buffer-limit", "replica 1mb 0 0")
    wire = Wire(primary.port)
    wire.limit = 1 << 16
    replica.call("REPLICAOF", "127.0.0.1", wire.port)
    await_that(lambda: linked(replica))
    # The flow keeps the files that exist whenever it reads, which it may still do while the socket's buffers grow.
    seen = set()
    for rewrite in range(10):
        seen.update(primary.folder.glob("appendonlydir/shard-0/incr.*.aof"))
        if not all(file.exists() for file in seen):
            break
        for i in range(400):
            primary.call("SET", "key:%d" % (i % 10), ("%d %d" % (rewrite, i)).ljust(100000))
        primary.call("BGREWRITEAOF")
        await_that(lambda: int(primary.info("persistence")["aof_current_size"]) < 2000000 and
                   primary.info("persistence")["aof_rewrite_in_progress"] == "0")
    wire.limit = None
    same(primary, replica)
    stats = primary.info("stats")
    assert (stats["sync_full"], stats["sync_partial_ok"]) == ("2", "0")
    assert "checksum" not in replica.log_text()


def test_a_replica_of_a_replica(make_alone):
    primary, middle, last = make_alone().start(), make_alone().start(), make_alone().start()
    follow(middle, primary)
    load = Load(primary)
    load.reach(50)
    follow(last, middle)
    load.reach(100)
    load.stop()
    same(primary, middle)
    same(primary, last)
    middle.call("REPLICAOF", "NO", "ONE")
    middle.call("SET", "after", 1)
    same(middle, last)


@pytest.mark.slow
def test_a_replica_that_has_a_part_is_not_promoted(make_node):
    primary, replica = (make_node(cluster_enabled="no", client_loops=1).start() for _ in range(2))
    replica.call("CONFIG", "SET", "repl-diskless-load", "flush-before-load")
    with primary.client() as client:
        client.pipeline([("SET", "key:%d" % i, os.urandom(10000)) for i in range(5000)])
    wire = Wire(primary.port)
    wire.limit = 1 << 20
    replica.call("REPLICAOF", "127.0.0.1", wire.port)
    await_that(lambda: "whole=0" in replication(replica)["flow0"])
    with pytest.raises(resp.Error, match="only partly synchronized"):
        replica.call("REPLICAOF", "NO", "ONE")
    with pytest.raises(resp.Error, match="READONLY|LOADING"):
        replica.call("SET", "a", "1")
    # Nothing of what it did has changed: it goes on following, and is whole in the end.
    assert replication(replica)["role"] == "slave" and int(replication(replica)["master_port"]) == wire.port
    wire.limit = None
    await_that(lambda: linked(replica), lambda: replica.log_text()[-2000:])
    same(primary, replica)
    assert replica.call("REPLICAOF", "NO", "ONE") == b"OK"
    assert replica.call("SET", "a", "1") == b"OK"
