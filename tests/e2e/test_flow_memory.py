"""What migration and replication cost in resident memory, and a full synchronization under heavy writes."""

import contextlib
import os
import pathlib
import random
import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator

import pytest

import harness
import resp
from conftest import skein_only
from migrations import join, move
from replicas import Wire, await_that, caught_up, follow, linked, replication
from test_client_limits import memory

pytestmark = [skein_only, pytest.mark.unsanitized]
Make = Callable[..., harness.Node]
MIB = 1 << 20
SIZE = 64 * MIB
CONSTANT = 24 * MIB  # buffers, threads and code that is touched for the first time
KEY = "b"  # in the first half of the slots
SLOT = harness.key_slot(KEY)
ELEMENT = 1000


def store(node: harness.Node, kind: str) -> int:
    """Builds KEY with small writes, which leave no freed memory to be reused. Returns its size in memory."""
    rng = random.Random(1)
    with node.client(timeout=60) as client:
        for _ in range(SIZE // ELEMENT // 100):
            elements = [rng.randbytes(ELEMENT) for _ in range(100)]
            client.call(*{"string": ["APPEND", KEY, b"".join(elements)],
                          "list": ["RPUSH", KEY, *elements],
                          "set": ["SADD", KEY, *elements],
                          "hash": ["HSET", KEY, *(word for one in elements for word in (one[:16], one))],
                          "zset": ["ZADD", KEY, *(word for one in elements for word in (rng.random(), one))]}[kind])
        client.call("EXPIRE", KEY, 100000)
        return client.call("MEMORY", "USAGE", KEY, "SAMPLES", 0)


@contextlib.contextmanager
def growing_at_most(limit: int, **nodes: harness.Node) -> Iterator[None]:
    for node in nodes.values():
        pathlib.Path(f"/proc/{node.process.pid}/clear_refs").write_text("5", encoding="ascii")  # resets the peak
    before = {name: memory(node, "VmHWM") for name, node in nodes.items()}
    yield
    grown = {name: (memory(node, "VmHWM") - before[name]) // MIB for name, node in nodes.items()}
    print("growth in MiB:", grown)
    assert max(grown.values()) <= limit // MIB, grown


def digest(node: harness.Node) -> bytes:
    with node.client(timeout=60) as client:
        return client.call("DEBUG", "DIGEST")


def two_shards(make_node: Make, appendonly: str) -> list[harness.Node]:
    """A source, a target, and a replica of each."""
    directives = {"client_loops": 1, "appendonly": appendonly, "cluster_node_timeout": 30000,
                  "auto_aof_rewrite_percentage": 0, "enable_debug_command": "yes"}
    nodes = [make_node(**directives).start() for _ in range(2)]
    harness.form(nodes)
    for primary in nodes[:2]:
        join(nodes, make_node(**directives), primary)
    return nodes


@pytest.fixture
def make(make_alone: Make) -> Make:
    return lambda **directives: make_alone(client_loops=1, enable_debug_command="yes", **directives)


@pytest.mark.parametrize("kind, appendonly", [("string", "yes"), ("string", "no"), ("list", "no"), ("set", "yes"),
                                              ("hash", "yes"), ("zset", "no")])
def test_atomic_migration_takes_at_most_twice_the_value(make_node: Make, kind: str, appendonly: str) -> None:
    source, target, source_replica, target_replica = two_shards(make_node, appendonly)
    size = store(source, kind)
    caught_up(source, source_replica)
    wanted = digest(source)
    with growing_at_most(2 * size, source=source, target=target, source_replica=source_replica,
                         target_replica=target_replica):
        move(source, target, SLOT, SLOT)
        caught_up(target, target_replica)
    assert (digest(target), digest(target_replica)) == (wanted, wanted)


@pytest.mark.parametrize("command, appendonly", [(("HSET", KEY, "field"), "no"), (("RPUSH", KEY), "no"),
                                                 (("SADD", KEY), "no"), (("HSET", KEY, "field"), "yes"),
                                                 (("XADD", KEY, "*", "field"), "no"),
                                                 (("XADD", KEY, "*", "field"), "yes")])
def test_atomic_migration_of_one_large_element(make_node: Make, command: tuple[str, ...], appendonly: str) -> None:
    source, target, source_replica, target_replica = two_shards(make_node, appendonly)
    with source.client(timeout=60) as client:
        client.call(*command, random.Random(1).randbytes(SIZE))
    caught_up(source, source_replica)
    wanted = digest(source)
    aof_buffer = SIZE if appendonly == "yes" else 0
    with (growing_at_most(2 * SIZE + aof_buffer + CONSTANT, target=target),
          growing_at_most(2 * SIZE + CONSTANT, source=source, target_replica=target_replica)):
        move(source, target, SLOT, SLOT)
        caught_up(target, target_replica)
    assert (digest(target), digest(target_replica)) == (wanted, wanted)
    if appendonly == "yes":
        target_replica.kill()
        target.kill()
        assert digest(target.start()) == wanted


def test_get_makes_no_copy_of_a_large_string(make_node: Make) -> None:
    node = make_node(cluster_enabled="no").start()
    store(node, "string")
    with node.client(timeout=60) as client:
        value = b"".join(client.call("GETRANGE", KEY, at, at + MIB - 1) for at in range(0, SIZE, MIB))
        with growing_at_most(CONSTANT // 2, node=node):
            assert client.pipeline([("GET", KEY), ("ECHO", "between"), ("GET", KEY)]) == [value, b"between", value]


def test_migrate_sends_its_payload_without_another_copy(make_node: Make) -> None:
    source, target = (make_node(cluster_enabled="no", enable_debug_command="yes").start() for _ in range(2))
    size = store(source, "string")
    value = source.call("GETRANGE", KEY, -100, -1)
    with growing_at_most(2 * size + CONSTANT, source=source), source.client(timeout=60) as client:
        assert client.call("MIGRATE", "127.0.0.1", target.port, KEY, 0, 60000, "REPLACE") == b"OK"
    assert target.call("GETRANGE", KEY, -100, -1) == value


@pytest.mark.parametrize("kind", ["string", "list"])
def test_migrate_takes_at_most_twice_the_value_on_the_target(make: Make, kind: str) -> None:
    source, target = (make(auto_aof_rewrite_percentage=0).start() for _ in range(2))
    size = store(source, kind)
    source.call("PERSIST", KEY)  # MIGRATE sends a relative time, which would change the digest
    wanted = digest(source)
    with growing_at_most(2 * size + CONSTANT, target=target), source.client(timeout=60) as client:
        assert client.call("MIGRATE", "127.0.0.1", target.port, KEY, 0, 60000) == b"OK"
    assert digest(target) == wanted
    if target.directives["appendonly"] == "yes":
        target.kill()
        assert digest(target.start()) == wanted


@pytest.mark.parametrize("kind", ["string", "hash"])
def test_a_full_synchronization_takes_at_most_twice_the_value(make: Make, kind: str) -> None:
    primary, replica = (make(auto_aof_rewrite_percentage=0).start() for _ in range(2))
    size = store(primary, kind)
    with growing_at_most(2 * size, primary=primary, replica=replica):
        follow(replica, primary)
    assert digest(replica) == digest(primary)


def test_one_large_write_takes_at_most_twice_the_value_on_a_replica(make: Make) -> None:
    primary, replica, alone = (make(auto_aof_rewrite_percentage=0).start() for _ in range(3))
    follow(replica, primary)
    value = random.Random(1).randbytes(SIZE)
    before = memory(alone, "VmHWM")
    with alone.client(timeout=60) as client:
        client.call("SET", KEY, value)
    unreplicated = memory(alone, "VmHWM") - before
    with (growing_at_most(2 * SIZE + CONSTANT, replica=replica),
          growing_at_most(unreplicated + SIZE + CONSTANT, primary=primary), primary.client(timeout=60) as client):
        client.pipeline([("SET", KEY, value), ("SET", "next", 1)])
        caught_up(primary, replica)
    assert digest(replica) == digest(primary)
    if replica.directives["appendonly"] == "yes":
        replica.call("REPLICAOF", "NO", "ONE")
        assert replica.terminate() == 0
        assert digest(replica.start()) == digest(primary)


def overwrite(node: harness.Node, mebibytes: int) -> None:
    """Writes so much, without growing the data set beyond 1 MiB. Every write leaves a trace."""
    with node.client(timeout=60) as client:
        for _ in range(mebibytes):
            client.pipeline([("SET", "key:%d" % number, random.randbytes(1 << 15)) for number in range(32)] +
                            [("INCR", "count")])


def stall_in_snapshot(primary: harness.Node, replica: harness.Node) -> Wire:
    store(primary, "list")
    wire = Wire(primary.port)
    wire.limit = 1 << 16
    replica.call("REPLICAOF", "127.0.0.1", wire.port)
    await_that(lambda: "state=send_bulk" in replication(primary).get("slave0", ""), lambda: replication(primary))
    return wire


def finish_under_writes(primary: harness.Node, replica: harness.Node, wire: Wire) -> None:
    wire.limit = None

    def online() -> bool:
        overwrite(primary, 1)
        return linked(replica) and "state=online" in replication(primary).get("slave0", "")

    await_that(online, primary.log_text, timeout=120)
    caught_up(primary, replica)
    assert digest(replica) == digest(primary)


def temporary_files(node: harness.Node) -> list[pathlib.Path]:
    return [fd for fd in pathlib.Path(f"/proc/{node.process.pid}/fd").iterdir() if "temp-replica" in str(fd.readlink())]


def stall_among_small_keys(primary: harness.Node, replica: harness.Node, keys: int) -> Wire:
    with primary.client(timeout=60) as client:
        for first in range(0, keys, 1000):
            client.pipeline([("SET", number, random.randbytes(ELEMENT)) for number in range(first, first + 1000)])
    wire = Wire(primary.port)
    wire.limit = 1 << 16
    replica.call("REPLICAOF", "127.0.0.1", wire.port)
    await_that(lambda: "state=send_bulk" in replication(primary).get("slave0", ""), lambda: replication(primary))
    return wire


def test_a_slow_replica_holds_up_no_write(make: Make) -> None:
    keys, carried = 80_000, MIB
    primary, replica = make(auto_aof_rewrite_percentage=0, repl_timeout=600).start(), make().start()
    wire = stall_among_small_keys(primary, replica, keys)
    with primary.client(timeout=60) as client:
        for first in range(0, keys, 1000):
            client.send_raw(b"".join(resp.encode("APPEND", number, "!") for number in range(first, first + 1000)))
            for _ in range(1000):
                # The link moves while a write waits, so that the replica counts as slow rather than stalled.
                while not client.readable(0.1):
                    wire.limit = carried = carried + MIB // 4
                    assert carried < keys * ELEMENT // 2, "writes advance only as the replica reads"
                assert client.reply() == ELEMENT + 1
    assert not linked(replica)
    finish_under_writes(primary, replica, wire)
    assert primary.info("stats")["sync_full"] == "1"
    await_that(lambda: not temporary_files(primary))


def test_a_replica_that_stalls_in_the_snapshot_holds_up_no_save(make: Make) -> None:
    primary, replica = make(auto_aof_rewrite_percentage=0, repl_timeout=600).start(), make().start()
    wire = stall_among_small_keys(primary, replica, 60_000)
    primary.call("BGSAVE")
    await_that(lambda: primary.info("persistence")["rdb_changes_since_last_save"] == "0", timeout=60)
    finish_under_writes(primary, replica, wire)
    assert primary.info("stats")["sync_full"] == "1"


def test_a_replica_that_stalls_in_the_snapshot_is_dropped_at_repl_timeout(make: Make) -> None:
    primary, replica = make(auto_aof_rewrite_percentage=0, repl_timeout=4).start(), make(repl_timeout=600).start()
    wire = stall_among_small_keys(primary, replica, 60_000)
    await_that(lambda: "(repl-timeout)" in primary.log_text(), primary.log_text, timeout=60)
    await_that(lambda: not temporary_files(primary))
    wire.cut()
    wire.limit = None


def test_the_first_synchronization_outlasts_the_output_limit(make: Make) -> None:
    primary, replica = make(auto_aof_rewrite_percentage=0).start(), make().start()
    primary.call("CONFIG", "SET", "client-output-buffer-limit", "replica 8mb 0 0")
    wire = stall_in_snapshot(primary, replica)
    overwrite(primary, 48)
    await_that(lambda: "bytes wait for it" in primary.log_text())
    finish_under_writes(primary, replica, wire)
    assert primary.info("stats")["sync_full"] == "1"
    await_that(lambda: not temporary_files(primary))
    assert not list(primary.folder.rglob("temp-replica*"))


def test_writes_during_a_full_synchronization_wait_on_disk(make: Make) -> None:
    primary, replica = make(maxmemory="200mb", auto_aof_rewrite_percentage=0).start(), make().start()
    wire = stall_in_snapshot(primary, replica)
    # The AOF's own buffer is not what is measured.
    primary.call("CONFIG", "SET", "appendfsync", "always")
    with growing_at_most(16 * MIB + 200 * MIB // 50 + CONSTANT, primary=primary):
        overwrite(primary, 160)
    finish_under_writes(primary, replica, wire)
    assert primary.info("stats")["sync_full"] == "1"


def test_a_stalled_replica_does_not_take_a_full_primary_beyond_maxmemory(make: Make) -> None:
    primary, replica = make(auto_aof_rewrite_percentage=0).start(), make().start()
    follow(replica, primary)
    store(primary, "list")
    caught_up(primary, replica)
    primary.call("CONFIG", "SET", "appendfsync", "always", "maxmemory", "88mb")
    replica.freeze()
    with growing_at_most(24 * MIB + 18 * MIB + CONSTANT, primary=primary):
        overwrite(primary, 160)
    replica.process.send_signal(signal.SIGCONT)
    caught_up(primary, replica)
    assert digest(replica) == digest(primary)
    assert primary.info("stats")["sync_full"] == "1"


def test_writes_wait_on_disk_until_the_replica_has_loaded_the_snapshot(make: Make) -> None:
    primary, replica = make(maxmemory="200mb", auto_aof_rewrite_percentage=0).start(), make().start()
    primary.call("CONFIG", "SET", "client-output-buffer-limit", "replica 40mb 0 0")
    wire = Wire(primary.port)
    wire.limit = 0  # only the request gets through, and the socket holds the empty snapshot
    replica.call("REPLICAOF", "127.0.0.1", wire.port)
    await_that(lambda: "state=online" in replication(primary).get("slave0", ""), lambda: replication(primary))
    overwrite(primary, 32)
    await_that(lambda: "bytes wait for it" in primary.log_text())
    overwrite(primary, 32)
    finish_under_writes(primary, replica, wire)
    assert primary.info("stats")["sync_full"] == "1"


def test_rewrites_leave_the_records_that_follow_a_snapshot(make_node: Make) -> None:
    primary, replica = (make_node(cluster_enabled="no", appendonly="yes", auto_aof_rewrite_percentage=0,
                                  maxmemory="200mb", enable_debug_command="yes").start() for _ in range(2))
    wire = stall_in_snapshot(primary, replica)
    for _ in range(2):
        overwrite(primary, 24)
        primary.call("BGREWRITEAOF")
        await_that(lambda: int(primary.info("persistence")["aof_current_size"]) < SIZE + 12 * MIB and
                   primary.info("persistence")["aof_rewrite_in_progress"] == "0")
    finish_under_writes(primary, replica, wire)
    assert primary.info("stats")["sync_full"] == "1"
    await_that(lambda: sum(path.stat().st_size for path in primary.folder.rglob("*.aof")) < SIZE,
               "the old files stay")


def test_the_temporary_file_goes_with_the_replica(make_node: Make) -> None:
    primary, replica = (make_node(cluster_enabled="no", appendonly="no").start() for _ in range(2))
    wire = stall_in_snapshot(primary, replica)
    overwrite(primary, 24)
    await_that(lambda: temporary_files(primary))
    wire.cut()
    wire.limit = None
    await_that(lambda: not temporary_files(primary))


@pytest.mark.skipif(os.geteuid() != 0, reason="mounting a tmpfs needs root")
def test_temporary_files_do_not_fill_the_disk(make_node: Make, tmp_path: pathlib.Path) -> None:
    primary, replica = (make_node(cluster_enabled="no", appendonly="no", save="", enable_debug_command="yes",
                                  enable_protected_configs="yes").start() for _ in range(2))
    disk = tmp_path / "disk"
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=48m", "skein-test", disk], check=True)
    try:
        primary.call("CONFIG", "SET", "dir", str(disk))
        wire = stall_in_snapshot(primary, replica)
        overwrite(primary, 80)
        await_that(lambda: "more than half of the free space" in primary.log_text(), primary.log_text)
        # The snapshot has a file too, and each takes no more than it leaves.
        assert 8 * MIB < shutil.disk_usage(disk).used <= 36 * MIB
        finish_under_writes(primary, replica, wire)
        assert primary.info("stats")["sync_full"] == "1"
    finally:
        subprocess.run(["umount", "--lazy", disk], check=True)


@pytest.mark.parametrize("mebibytes, synchronizations", [(24, "1"), (80, "2")])
def test_without_a_disk_the_output_limit_applies(make_node: Make, tmp_path: pathlib.Path, mebibytes: int,
                                                 synchronizations: str) -> None:
    primary, replica = (make_node(cluster_enabled="no", appendonly="no", save="", enable_debug_command="yes",
                                  enable_protected_configs="yes").start() for _ in range(2))
    gone = tmp_path / "gone"
    gone.mkdir()
    primary.call("CONFIG", "SET", "dir", str(gone), "client-output-buffer-limit", "replica 40mb 0 0")
    gone.rmdir()
    wire = stall_in_snapshot(primary, replica)
    overwrite(primary, mebibytes)
    await_that(lambda: "cannot use a temporary file in %s" % gone in primary.log_text())
    finish_under_writes(primary, replica, wire)
    assert primary.info("stats")["sync_full"] == synchronizations
