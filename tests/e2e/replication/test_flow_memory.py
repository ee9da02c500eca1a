"""A full synchronization under heavy writes, and what it costs in memory and disk space."""

import os
import pathlib
import random
import shutil
import signal
import subprocess
from collections.abc import Callable

import pytest

import resp
from conftest import skein_only
from support import harness
from support.large_values import CONSTANT, ELEMENT, MIB, SIZE, digest, growing_at_most, store
from support.replicas import caught_up, follow, linked, replication
from support.waits import await_that
from support.wire import Wire

pytestmark = [skein_only, pytest.mark.unsanitized, pytest.mark.slow]
Make = Callable[..., harness.Node]


@pytest.fixture
def make(make_alone: Make) -> Make:
    return lambda **directives: make_alone(client_loops=1, enable_debug_command="yes", **directives)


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
    await_that(lambda: "bytes are pending" in primary.log_text())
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
    await_that(lambda: "state=send_bulk" in replication(primary).get("slave0", ""), lambda: replication(primary))
    overwrite(primary, 32)
    await_that(lambda: "bytes are pending" in primary.log_text())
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
@pytest.mark.extras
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
