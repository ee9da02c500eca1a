"""Writing, moving or replicating a value takes at most twice its size in resident memory, the value included."""

import contextlib
import functools
import random
import signal
from collections.abc import Callable

import pytest

from conftest import skein_only
from support import clusters, harness
from support.client_ports import Serve
from support.large_values import CONSTANT, KEY, MIB, SIZE, digest, growing_at_most, store
from support.migrations import begin, ended, jobs, move
from support.redis_primary import attach, await_offset, start_primary
from support.replicas import caught_up, follow
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.unsanitized, pytest.mark.slow]
Make = Callable[..., harness.Node]
SLOT = harness.key_slot(KEY)
TWICE = 2 * SIZE + CONSTANT
# Commands that take one large element as their last argument.
WRITES = {"string": ("SET", KEY), "list": ("RPUSH", KEY), "hash": ("HSET", KEY, "field"), "set": ("SADD", KEY),
          "zset": ("ZADD", KEY, 1), "stream": ("XADD", KEY, "MAXLEN", 1, "1-1", "field")}


@functools.cache
def element(compressible: bool = False) -> bytes:
    noise = random.Random(1).randbytes(SIZE)
    return b"".join(noise[at:at + 768] + bytes(256) for at in range(0, SIZE, 1024)) if compressible else noise


def write(node: harness.Node, kind: str, compressible: bool = False) -> None:
    with node.client(timeout=60) as client:
        client.call(*WRITES[kind], element(compressible))


def expect_written(kind: str, compressible: bool, *nodes: harness.Node) -> None:
    """Each node holds the element, and so does the AOF of the first one."""
    reads = {"string": ("MGET", KEY), "list": ("LRANGE", KEY, 0, -1), "hash": ("HVALS", KEY), "set": ("SMEMBERS", KEY),
             "zset": ("ZRANGE", KEY, 0, -1), "stream": ("XRANGE", KEY, "-", "+")}
    for node in nodes:
        with node.client(timeout=60) as client:
            found = client.call(*reads[kind])
        whole = (found[0][1][1:] if kind == "stream" else found) == [element(compressible)]
        assert whole, node.port
    if nodes[0].directives.get("appendonly") == "yes":
        wanted = digest(nodes[0])
        nodes[0].kill()
        assert digest(nodes[0].start()) == wanted


def two_shards(make_node: Make, appendonly: str) -> list[harness.Node]:
    """A source, a target, and a replica of each."""
    directives = {"client_loops": 1, "appendonly": appendonly, "cluster_node_timeout": 30000,
                  "auto_aof_rewrite_percentage": 0, "enable_debug_command": "yes"}
    return clusters.form([make_node(**directives) for _ in range(4)], "PP01")


@pytest.fixture
def make(make_alone: Make) -> Make:
    return lambda: make_alone(client_loops=1, enable_debug_command="yes", auto_aof_rewrite_percentage=0).start()


@pytest.mark.parametrize("kind, appendonly", [("string", "yes"), ("string", "no"), ("list", "no"), ("set", "yes"),
                                              ("hash", "yes"), ("zset", "no")])
def test_atomic_migration(make_node: Make, kind: str, appendonly: str) -> None:
    source, target, source_replica, target_replica = two_shards(make_node, appendonly)
    size = store(source, kind)
    caught_up(source, source_replica)
    wanted = digest(source)
    with growing_at_most(2 * size, source=source, target=target, source_replica=source_replica,
                         target_replica=target_replica):
        move(source, target, SLOT, SLOT)
        caught_up(target, target_replica)
    assert (digest(target), digest(target_replica)) == (wanted, wanted)


@pytest.mark.parametrize("kind, appendonly", [("hash", "no"), ("list", "no"), ("set", "no"), ("hash", "yes"),
                                              ("zset", "yes"), ("stream", "no"), ("stream", "yes")])
def test_atomic_migration_of_one_large_element(make_node: Make, kind: str, appendonly: str) -> None:
    source, target, source_replica, target_replica = two_shards(make_node, appendonly)
    write(source, kind)
    caught_up(source, source_replica)
    wanted = digest(source)
    with (growing_at_most(TWICE, target=target, target_replica=target_replica),
          growing_at_most(TWICE - SIZE, source=source)):
        move(source, target, SLOT, SLOT)
        caught_up(target, target_replica)
    assert (digest(target), digest(target_replica)) == (wanted, wanted)
    if appendonly == "yes":
        target_replica.kill()
        target.kill()
        assert digest(target.start()) == wanted


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_a_migration_adds_one_copy_to_a_write(make_node: Make, appendonly: str) -> None:
    source, target, _, target_replica = two_shards(make_node, appendonly)
    source.call("SET", KEY, 1)  # The target waits for its replica only if it has imported something.
    target_replica.freeze()
    begin(source, target, SLOT, SLOT)
    await_that(lambda: [job["state"] for job in jobs(target)] == ["waiting-for-paused"], lambda: jobs(source))
    with (growing_at_most(TWICE + SIZE, source=source),
          growing_at_most(TWICE, target=target, target_replica=target_replica)):
        write(source, "string")
        target_replica.process.send_signal(signal.SIGCONT)
        assert ended(source)["state"] == "success"
        caught_up(target, target_replica)
    assert digest(target_replica) == digest(target)
    target_replica.kill()
    expect_written("string", False, target)


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_one_large_write(serve: Serve, appendonly: str) -> None:
    service = serve(cluster_enabled="no", appendonly=appendonly, auto_aof_rewrite_percentage=0)
    with growing_at_most(TWICE, owner=service.owner, entry=service.entry), service.client() as client:
        client.pipeline([("GET", KEY), ("SET", KEY, element()), ("STRLEN", KEY)])
    whole = service.call("GET", KEY) == element()
    assert whole


def test_stalled_readers_share_a_large_string(serve: Serve) -> None:
    service = serve(cluster_enabled="no", maxmemory_clients="2gb")
    value = element()[:20 * MIB]
    service.call("SET", KEY, value)
    with contextlib.ExitStack() as stack, growing_at_most(30 * 2 * MIB, owner=service.owner, entry=service.entry):
        readers = [stack.enter_context(service.client()) for _ in range(30)]
        for reader in readers:
            reader.send("GET", KEY)
        # The others have had as many turns by the time that these replies are complete.
        whole = [reader.reply() == value for reader in readers[-2:]]
        assert all(whole)


def test_get_makes_no_copy_of_a_large_string(serve: Serve) -> None:
    service = serve(cluster_enabled="no")
    store(service.owner, "string")
    with service.client() as client:
        value = b"".join(client.call("GETRANGE", KEY, at, at + MIB - 1) for at in range(0, SIZE, MIB))
        with growing_at_most(CONSTANT // 2, owner=service.owner, entry=service.entry):
            assert client.pipeline([("GET", KEY), ("ECHO", "between"), ("GET", KEY)]) == [value, b"between", value]


def migrate(source: harness.Node, target: harness.Node) -> None:
    with source.client(timeout=60) as client:
        assert client.call("MIGRATE", "127.0.0.1", target.port, KEY, 0, 60000) == b"OK"


@pytest.mark.parametrize("kind", ["string", "list"])
def test_migrate(make: Make, kind: str) -> None:
    source, target, replica = make(), make(), make()
    follow(replica, target)
    size = store(source, kind)
    source.call("PERSIST", KEY)  # MIGRATE sends a relative time, which would change the digest
    wanted = digest(source)
    with (growing_at_most(2 * size + CONSTANT, target=target, replica=replica),
          growing_at_most(size + CONSTANT, source=source)):
        migrate(source, target)
        caught_up(target, replica)
    assert (digest(target), digest(replica)) == (wanted, wanted)
    if target.directives["appendonly"] == "yes":
        target.kill()
        assert digest(target.start()) == wanted


@pytest.mark.parametrize("kind", ["zset", "stream"])
def test_migrate_of_one_large_element(make: Make, kind: str) -> None:
    source, target, replica = make(), make(), make()
    follow(replica, target)
    write(source, kind)
    with growing_at_most(TWICE, target=target, replica=replica), growing_at_most(TWICE - SIZE, source=source):
        migrate(source, target)
        caught_up(target, replica)
    expect_written(kind, False, target, replica)


@pytest.mark.parametrize("peer, kind, compressible", [
    ("redis-8.8", "string", True), ("redis-8.8", "list", True), ("redis-8.8", "zset", False),
    ("redis-8.8", "stream", False), ("valkey-9.1", "hash", True), ("valkey-9.1", "set", True)])
def test_migrate_from_a_peer(make: Make, make_node: Make, peer: str, kind: str, compressible: bool) -> None:
    source, target, replica = start_primary(make_node, peer), make(), make()
    follow(replica, target)
    write(source, kind, compressible)
    with growing_at_most(TWICE, target=target, replica=replica):
        migrate(source, target)
        caught_up(target, replica)
    expect_written(kind, compressible, target, replica)


@pytest.mark.parametrize("kind", ["string", "hash"])
def test_a_full_synchronization(make: Make, kind: str) -> None:
    primary, replica = make(), make()
    size = store(primary, kind)
    with growing_at_most(2 * size, primary=primary, replica=replica):
        follow(replica, primary)
    assert digest(replica) == digest(primary)


@pytest.mark.parametrize("kind", WRITES)
def test_one_large_write_and_then_a_full_synchronization(make: Make, kind: str) -> None:
    primary, replica, later = make(), make(), make()
    follow(replica, primary)
    with growing_at_most(TWICE, primary=primary, replica=replica):
        write(primary, kind)
        caught_up(primary, replica)
    with growing_at_most(TWICE, later=later), growing_at_most(CONSTANT, primary=primary):
        follow(later, primary)
    for node in replica, later:
        node.call("REPLICAOF", "NO", "ONE")
    for node in primary, replica, later:
        expect_written(kind, False, node)


@pytest.mark.parametrize("kind, compressible", [("string", True), ("list", True), ("zset", False), ("stream", True)])
@pytest.mark.extras
def test_a_replica_of_redis(make: Make, make_node: Make, kind: str, compressible: bool) -> None:
    primary, replica, later = start_primary(make_node), make(), make()
    attach(replica, primary.port)
    with growing_at_most(TWICE, replica=replica, later=later):
        write(primary, kind, compressible)
        await_offset(primary, replica)
        attach(later, primary.port)
    for node in replica, later:
        node.call("REPLICAOF", "NO", "ONE")
        expect_written(kind, compressible, node)


@pytest.mark.extras
def test_a_redis_replica_adds_one_copy_to_a_write(make: Make, make_node: Make) -> None:
    primary, replica = make(), start_primary(make_node)
    attach(replica, primary.port)
    with growing_at_most(TWICE + SIZE, primary=primary):
        write(primary, "string")
        await_that(lambda: replica.call("EXISTS", KEY))
    expect_written("string", False, primary, replica)
