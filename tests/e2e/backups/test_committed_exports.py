"""Only committed changes leave the cluster, and only as whole transactions."""

import contextlib
import signal
from collections.abc import Iterator
from typing import BinaryIO

import pytest

import resp
from conftest import skein_only
from support import harness
from support.cross_shard_writes import INCREMENT, KEYS, add_replica, await_values, incrementing, make_primary
from support.quorum import PATIENT, MakeNode, form
from support.replicas import follow, held_keys, linked, replication
from support.sync_stream import ask, read_bulk, read_change
from support.waits import await_that

pytestmark = skein_only


@pytest.fixture
def group(make_node: MakeNode) -> list[harness.Node]:
    return form(make_node, 1, 2, **PATIENT, repl_ping_replica_period=1)


@contextlib.contextmanager
def uncommitted(group: list[harness.Node]) -> Iterator[None]:
    """The first two nodes have the key `b`, which is committed when the block ends."""
    primary, replica, paused = group
    # A replica that was last heard to be loading is removed as soon as it is disconnected.
    await_that(lambda: "loading" not in str(primary.call("CLUSTER", "SHARDS")))
    paused.freeze()
    with primary.client() as writer:
        try:
            writer.send("SET", "b", "pending")
            await_that(lambda: replica.call("CLUSTER", "COUNTKEYSINSLOT", harness.key_slot("b")) == 1)
            yield
        finally:
            paused.process.send_signal(signal.SIGCONT)
        assert writer.reply() == b"OK"


def next_write(stream: BinaryIO) -> list[bytes]:
    changes = (read_change(stream) for _ in range(30))
    return next(change for change in changes if change[0] not in (b"PING", b"SELECT"))


def counter(node: harness.Node, direction: str) -> int:
    return int(node.info("stats")["total_net_repl_%s_bytes" % direction])


@pytest.mark.core
def test_the_stream_of_a_primary_or_replica_waits_for_the_commit(group: list[harness.Node]) -> None:
    with ask(group[0], "SYNC") as first, ask(group[1], "SYNC") as second:
        assert read_bulk(first) and read_bulk(second)
        with uncommitted(group):
            assert [read_change(stream) for stream in (first, second, first, second)] == [[b"PING"]] * 4
        assert next_write(first) == next_write(second) == [b"SET", b"b", b"pending"]


@pytest.mark.slow
def test_a_snapshot_waits_for_the_commit(group: list[harness.Node]) -> None:
    with uncommitted(group):
        for node in group[:2]:
            node.call("CONFIG", "SET", "repl-timeout", 3)
            with ask(node, "SYNC") as stream:
                assert b"not committed within repl-timeout" in stream.readline()
            node.call("CONFIG", "SET", "repl-timeout", 60)
        waiting = ask(group[0], "SYNC")
    with waiting:
        assert b"pending" in read_bulk(waiting)


@pytest.mark.slow
def test_a_dropped_write_ends_the_stream(make_node: MakeNode) -> None:
    primary, *others = form(make_node, 1, 2, cluster_node_timeout=3000)
    with ask(primary, "SYNC") as stream, primary.client() as writer:
        assert read_bulk(stream)
        for node in others:
            node.kill()
        writer.send("SET", "b", "dropped")
        await_that(lambda: "db0" in primary.info("keyspace"))
        primary.process.send_signal(signal.SIGSTOP)
        try:
            for node in others:
                node.start()
            await_that(lambda: any(replication(node)["role"] == "master" for node in others))
        finally:
            primary.process.send_signal(signal.SIGCONT)
        await_that(lambda: linked(primary))
        assert primary.call("DBSIZE") == 0 and b"dropped" not in stream.read()


@pytest.mark.slow
def test_migrate_and_standalone_replicas_wait_for_the_commit(make_node: MakeNode) -> None:
    group = form(make_node, 1, 2, **PATIENT, storage_shards=1)
    primary = group[0]
    target, early, late = (make_node(cluster_enabled="no").start() for _ in range(3))
    migrate = ("MIGRATE", "127.0.0.1", target.port, "b", 0)
    follow(early, primary)
    with uncommitted(group):
        late.call("REPLICAOF", "127.0.0.1", primary.port)
        await_that(lambda: counter(late, "input") > 0)
        with pytest.raises(resp.Error, match="^IOERR .* committed"):
            primary.call(*migrate, 2000, "COPY")
        assert [held_keys(node) for node in (target, early, late)] == [0, 0, 0]
        client = primary.client()
        client.send(*migrate, 30000, "COPY")
    with client:
        assert client.reply() == b"OK"
    await_that(lambda: all(node.call("GET", "b") == b"pending" for node in (target, early, late)))


def next_transaction(stream: BinaryIO) -> list[list[bytes]]:
    first = next_write(stream)
    return list(iter(lambda: next_write(stream), [b"EXEC"])) if first == [b"MULTI"] else [first]


@pytest.mark.core
@pytest.mark.parametrize("aof", ["yes", "no"])
@pytest.mark.parametrize("layout", ["primary", "replica"])
def test_a_write_to_several_storage_shards_is_one_transaction(make_node: MakeNode, layout: str, aof: str) -> None:
    primary = source = make_primary(make_node, appendonly=aof)
    primary.call(*INCREMENT)
    if layout == "replica":
        source = add_replica(make_node, primary, appendonly=aof)
        await_values(source, [1, 1, 1])
        await_that(lambda: linked(source))
    counts = {key.encode(): 1 for key in KEYS}
    with ask(source, "SYNC") as stream, primary.client() as client:
        assert read_bulk(stream)
        with incrementing(primary):
            for _ in range(20):
                client.pipeline([INCREMENT, *(("INCR", key) for key in KEYS)])
        client.call("FLUSHALL")
        sizes = []
        while (writes := next_transaction(stream))[0][0] == b"SET":
            sizes.append(len(writes))
            for _, key, value, *_ in writes:
                counts[key] += 1
                assert int(value) == counts[key]
        assert set(sizes) == {1, 3} and sizes.count(1) == 60
        assert writes == [[b"FLUSHALL"]] * 3


def test_no_part_of_a_transaction_above_the_output_limit_is_sent(make_node: MakeNode) -> None:
    node = make_primary(make_node)
    node.call("CONFIG", "SET", "client-output-buffer-limit", "replica 250000 0 0")
    with ask(node, "SYNC") as stream:
        assert read_bulk(stream)
        node.call("EVAL", "for _, key in ipairs(ARGV) do redis.call('SET', key, ('x'):rep(100000)) end", 0, *KEYS)
        assert b"SET" not in stream.read()
