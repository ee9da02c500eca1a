"""L20: a write to several storage shards survives a crash, failover or restore entirely or not at all."""

import errno
import os
import pathlib
import resource
import shutil
import time
from typing import Any

import pytest

import faulty_disk
import resp
from conftest import skein_only
from support import clusters, harness, quorum
from support.cross_shard_writes import (INCREMENT, KEYS, KEYS_OF, OPTIONS, SHARDS, Make, add_replica, await_values,
                                        incrementing, make_primary, serving, values)
from support.harness import Node
from support.replicas import linked, replication
from support.runbooks import AOF
from support.waits import await_that
from support.wire import Wire

pytestmark = skein_only

OVERFLOW: list[tuple[Any, ...]] = [("SET", "{%s}" % KEYS[0], "x" * 100000)] * 90  # the backlog of storage shard 0


def make_proxied(make_node: Make, **directives: Any) -> tuple[Node, Wire]:
    port = harness.free_port()
    wire = Wire(port)
    return make_primary(make_node, port=port, cluster_announce_port=wire.port, cluster_announce_bus_port=port + 10000,
                        **directives), wire


def promote(replica: Node) -> None:
    await_that(lambda: replica.call("CLUSTER", "FAILOVER", "TAKEOVER"))
    await_that(lambda: replication(replica)["role"] == "master" and values(replica))


def send_partly(primary: Node, wire: Wire, replica: Node) -> resp.Client:
    """Runs INCREMENT, whose part in storage shard 1 stalls. Returns when the replica has read that of shard 0."""
    def received() -> int:
        return int(replica.info("stats")["total_net_repl_input_bytes"])

    goal = received() + 20000
    wire.held = KEYS[1].encode()
    wire.accepting = False
    client = primary.client()
    padding = "redis.call('SET', '{%s}', string.rep('x', 20000)) " % KEYS[0]
    client.send("EVAL", padding + INCREMENT[1], *INCREMENT[2:])
    await_that(lambda: received() >= goal)
    return client


def incr_file(node: Node, shard: int) -> pathlib.Path:
    return next(node.folder.glob(f"appendonlydir/shard-{shard}/incr.*"))


def crash_within(node: Node, commands: list[tuple[Any, ...]]) -> None:
    """Leaves the files as if the commands had reached all logs but one."""
    node.call(*INCREMENT)
    size = incr_file(node, 1).stat().st_size
    with node.client() as client:
        client.pipeline(commands)
    assert values(node) != [1, 1, 1]
    node.kill()
    os.truncate(incr_file(node, 1), size)


@pytest.mark.parametrize("commands", [
    pytest.param([INCREMENT], id="script", marks=pytest.mark.core),
    pytest.param([(*INCREMENT[:2], 1, KEYS[2], *KEYS)], id="undeclared-keys"),
    pytest.param([("MULTI",), ("FLUSHDB",), ("SET", KEYS[0], 5), ("EXEC",)], id="transaction"),
    pytest.param([("FLUSHALL",)], id="flushall"),
])
def test_a_restart_removes_an_incomplete_unit(make_node: Make, commands: list[tuple[Any, ...]]) -> None:
    node = make_primary(make_node)
    crash_within(node, commands)
    assert values(serving(node)) == [1, 1, 1]
    lost = list(node.folder.glob("lost-records-*"))
    assert len(lost) == 2 and "LSN" in harness.run([AOF, "dump", lost[0]]).stdout
    node.call(*INCREMENT)
    node.kill()
    assert values(serving(node)) == [2, 2, 2]


@pytest.mark.parametrize("point", ["lost.synced", "cut.listed", "cut.truncated", "cut.synced:2", "open.reign-synced"])
def test_the_removal_can_be_interrupted(make_node: Make, point: str) -> None:
    node = make_primary(make_node)
    crash_within(node, [INCREMENT])
    node.environment["SKEIN_KILL_AT"] = point
    assert node.launch().wait() == -9
    del node.environment["SKEIN_KILL_AT"]
    assert values(serving(node)) == [1, 1, 1]


@pytest.mark.core
def test_a_failed_log_stops_a_script_before_its_first_write(make_node: Make, faulty_calls: pathlib.Path) -> None:
    node = make_node(cluster_bootstrap="yes", **OPTIONS)
    disk = faulty_disk.Disk(faulty_calls, node.folder / "appendonlydir", node.folder / "control")
    node.environment.update(disk.environment())
    with serving(node).client() as writer:
        disk.set("pwritev fail %d" % errno.ENOSPC)
        writer.send("SET", KEYS_OF[-1][1], 1)
        await_that(lambda: node.info("persistence")["aof_last_write_status"] == "err")
        for script in (INCREMENT, (*INCREMENT[:2], 1, KEYS[0], *KEYS)):
            with pytest.raises(resp.Error, match="^MISCONF"):
                node.call(*script)
        disk.set()
    await_that(lambda: node.info("persistence")["aof_last_write_status"] == "ok")
    assert values(node) == [0, 0, 0]


@pytest.mark.core
def test_a_crash_after_failed_syncs_divides_no_unit(make_node: Make, faulty_calls: pathlib.Path) -> None:
    node = make_node(cluster_bootstrap="yes", **OPTIONS)
    disk = faulty_disk.Disk(faulty_calls, node.folder / "appendonlydir", node.folder / "control")
    node.environment.update(disk.environment(), SKEIN_KILL_AT="revive.adopted")
    with serving(node).client() as client:
        assert client.pipeline([INCREMENT, ("WAITAOF", 1, 0, 0)])[1] == [1, 0]
    synced = {path: path.stat().st_size for path in node.folder.glob("appendonlydir/shard-*/incr.*")}
    disk.set("fdatasync fail %d" % errno.EIO)
    node.call(*INCREMENT)
    await_that(lambda: node.info("persistence")["aof_fsync_errors"] == str(SHARDS), node.log_text)
    disk.set()
    assert node.wait() == -9
    for path, size in synced.items():
        if path.exists():
            os.truncate(path, size)
    del node.environment["SKEIN_KILL_AT"]
    assert values(serving(node)) == [2, 2, 2]


@pytest.mark.parametrize("policy", ["always", "everysec", "no"])
def test_kills_under_load_keep_acknowledged_units(make_node: Make, policy: str) -> None:
    node = make_primary(make_node, appendfsync=policy)
    for _ in range(5):
        before = values(node)[0]
        with incrementing(node) as replies, node.client() as client:
            assert client.pipeline([("SET", "other", 1), ("WAITAOF", 1, 0, 0)])[1] == [1, 0]
            node.call("BGREWRITEAOF")
            node.kill()
        found = values(serving(node))
        assert min(found) == max(found) >= before + len(replies)


def test_an_rdb_file_divides_no_unit(make_node: Make, tmp_path: pathlib.Path) -> None:
    node = make_primary(make_node, appendonly="no")
    with incrementing(node):
        for i in range(8):
            node.call("SAVE")
            shutil.copy(node.folder / "dump.rdb", tmp_path / f"{i}.rdb")
    for i in range(8):
        node.kill()
        shutil.copy(tmp_path / f"{i}.rdb", node.folder / "dump.rdb")
        found = values(serving(node))
        assert min(found) == max(found) > 0


def test_switching_the_aof_divides_no_unit(make_node: Make) -> None:
    node = make_primary(make_node)
    for _ in range(5):
        with incrementing(node):
            node.call("CONFIG", "SET", "appendonly", "no")
            node.kill()
        found = values(serving(node))
        assert min(found) == max(found) > 0


@pytest.mark.parametrize("option", ["--to-time", "--to-lsn"])
def test_a_restore_divides_no_unit(make_node: Make, option: str) -> None:
    node = make_primary(make_node)
    if option == "--to-time":
        crash_within(node, [INCREMENT])
        point, expected = str(time.time_ns() // 1_000_000), 1
    else:
        node.call(*INCREMENT)
        node.kill()
        point, expected = "1:150", 0
    restored = make_node(cluster_bootstrap="yes", **OPTIONS)
    harness.run([AOF, "restore", node.folder, option, point, "--into", restored.folder])
    assert values(serving(restored)) == [expected] * SHARDS
    assert not list(restored.folder.glob("lost-records-*"))


@pytest.mark.slow
@pytest.mark.parametrize("directives", [
    pytest.param({}, id="aof", marks=pytest.mark.core),
    pytest.param({"appendonly": "no"}, id="memory"),
    pytest.param({"write_commit": "replica"}, id="replica"),
])
def test_a_failover_drops_a_partly_received_unit(make_node: Make, directives: dict[str, str]) -> None:
    primary, wire = make_proxied(make_node, **directives)
    replica = add_replica(make_node, primary, **directives)
    primary.call(*INCREMENT)
    await_values(replica, [1, 1, 1])
    with send_partly(primary, wire, replica):
        primary.kill()
    promote(replica)
    await_values(replica, [1, 1, 1])
    wire.held = None
    primary.start()
    quorum.await_writable(replica)
    replica.call(*INCREMENT)
    replica.call(*INCREMENT)
    await_values(primary, [3, 3, 3])


def test_a_waiting_flow_reads_on_and_resumes(make_node: Make) -> None:
    primary, wire = make_proxied(make_node, appendonly="no")
    replica = add_replica(make_node, primary, appendonly="no")
    await_that(lambda: linked(replica))
    with send_partly(primary, wire, replica), primary.client() as client:
        client.pipeline([("SET", "{%s}" % KEYS[0], "x" * 100000), INCREMENT] * 50)
        await_that(lambda: int(replica.info("stats")["total_net_repl_input_bytes"]) > 5000000)
        assert values(replica) == [0, 0, 0]
        wire.held = None
        assert client.call("WAIT", 1, 0) == 1
    assert values(replica) == [51, 51, 51]


@pytest.mark.slow
@pytest.mark.parametrize("directives", [{}, {"appendonly": "no"}, {"storage_shards": 2}], ids=str)
def test_a_replica_never_shows_part_of_a_unit(make_node: Make, directives: dict[str, Any]) -> None:
    primary = make_primary(make_node)
    seen: set[tuple[int, ...]] = set()

    def sample() -> bool:
        seen.add(tuple(values(replica)))
        return len(seen) > 100

    with incrementing(primary) as replies:
        replica = add_replica(make_node, primary, **directives)
        await_that(sample)
    assert [found for found in seen if min(found) != max(found)] == []
    await_values(replica, [len(replies)] * SHARDS)


def stall_behind_snapshot(make_node: Make, writes: list[tuple[Any, ...]], **directives: Any) -> tuple[Node, Wire, Node]:
    """Leaves a stopped replica that needs a snapshot of storage shard 0, and whose flow 1 will stall at `writes`."""
    primary, wire = make_proxied(make_node, appendonly="no", repl_backlog_size=6000000)
    replica = add_replica(make_node, primary, **directives)
    primary.call(*INCREMENT)
    await_values(replica, [1, 1, 1])
    replica.terminate()
    # Only storage shard 0 outgrows its backlog. The padding separates the stalled part from the handshake.
    with primary.client() as client:
        client.call("SET", KEYS_OF[1][1], "x" * 70000)
        client.pipeline(writes + OVERFLOW)
    wire.held = KEYS[1].encode()
    return primary, wire, replica


def increment(*keys: str) -> tuple[Any, ...]:
    return (*INCREMENT[:3], *keys)


def await_log(node: Node, text: str, start: int) -> None:
    await_that(lambda: text in node.log_text()[start:], lambda: node.log_text()[-3000:])


def start_until(node: Node, text: str) -> None:
    start = len(node.log_text())
    await_log(node.launch(), text, start)


# Flows 1 and 2 wait at the first unit. The snapshot names the last one, which follows a unit that it has no part in.
CHAIN = [increment(*(keys[2] for keys in KEYS_OF)), *(("SET", keys[1], "x" * 900000) for keys in KEYS_OF[1:]),
         increment(KEYS[1], KEYS[2]), increment(KEYS[0], KEYS[2])]
WAITING = "the snapshots wait for the other parts"


@pytest.mark.slow
@pytest.mark.parametrize("writes", [pytest.param([INCREMENT], id="direct", marks=pytest.mark.core),
                                    pytest.param(CHAIN, id="transitive")])
def test_a_snapshot_with_part_of_a_unit_replaces_nothing(make_node: Make, writes: list[tuple[Any, ...]]) -> None:
    primary, wire, replica = stall_behind_snapshot(make_node, writes)
    start_until(replica, WAITING)
    primary.kill()
    wire.cut()
    await_log(replica, "part of a transaction whose rest has not arrived", 0)
    promote(replica)
    await_values(replica, [1, 1, 1])


@pytest.mark.slow
def test_buffered_units_complete_a_snapshot_without_the_primary(make_node: Make) -> None:
    primary, wire, replica = stall_behind_snapshot(make_node, CHAIN)
    start_until(replica, WAITING)
    start = len(replica.log_text())
    wire.held = None
    await_log(replica, "loading them", start)
    primary.kill()
    promote(replica)
    await_values(replica, [2, 2, 3])


def test_a_snapshot_is_installed_under_a_load_of_units(make_node: Make) -> None:
    primary, wire, replica = stall_behind_snapshot(make_node, [INCREMENT])
    start_until(replica, WAITING)
    with incrementing(primary) as replies:
        wire.held = None
        await_that(lambda: min(values(replica)) > 2)
    await_values(replica, [2 + len(replies)] * SHARDS)


def fall_behind_without_a_disk(make_node: Make, writes: list[tuple[Any, ...]]) -> tuple[Node, Wire, Node]:
    """Leaves a disconnected replica that needs a snapshot of storage shard 0, and cannot write a spool."""
    primary, wire = make_proxied(make_node, appendonly="no", repl_backlog_size=12000000)
    replica = add_replica(make_node, primary, appendonly="no", repl_diskless_load="swapdb")
    primary.call(*INCREMENT)
    await_values(replica, [1, 1, 1])
    resource.prlimit(int(replica.info("server")["process_id"]), resource.RLIMIT_FSIZE, (200000, 200000))
    wire.cut()
    await_that(lambda: int(replication(primary)["connected_slaves"]) == 0)
    with primary.client() as client:
        client.pipeline(writes + OVERFLOW * 2)
    return primary, wire, replica


@pytest.mark.slow
def test_a_replica_without_a_disk_keeps_its_copy_until_the_units_have_arrived(make_node: Make) -> None:
    primary, wire, replica = fall_behind_without_a_disk(make_node, CHAIN)
    wire.held = KEYS[1].encode()
    wire.mend()
    await_that(lambda: WAITING in replica.log_text() and replica.log_text().count("cannot buffer") >= 2)
    primary.kill()
    wire.cut()
    await_that(lambda: replication(replica)["full_sync_phase"] == "none", replica.log_text)
    promote(replica)
    await_values(replica, [1, 1, 1])


def test_a_spool_that_cannot_be_written_does_not_block_a_snapshot(make_node: Make) -> None:
    _, wire, replica = fall_behind_without_a_disk(make_node, CHAIN[:1] + CHAIN[1:3] * 8 + CHAIN[3:])
    wire.mend()
    await_values(replica, [2, 2, 3])
    assert "which cannot be buffered" in replica.log_text()


@pytest.mark.slow
def test_a_fetched_snapshot_waits_for_its_units(make_node: Make) -> None:
    options = {"appendonly": "no", "repl_backlog_size": 6000000}
    primary, wire = make_proxied(make_node, **options)
    ahead, winner = add_replica(make_node, primary, **options), add_replica(make_node, primary, **options)
    primary.call(*INCREMENT)
    for node in (ahead, winner):
        await_values(node, [1, 1, 1])
        await_that(lambda: len(node.call("CLUSTER", "REPLICAS", primary.node_id())) == 2)
    wire.stalled = [(winner.node_id(), shard) for shard in range(SHARDS)]
    with primary.client() as client:  # storage shard 2 needs no flow
        client.pipeline([increment(*KEYS[:2])] * 2 + OVERFLOW + [("WAIT", 1, 0)])
    primary.kill()
    wire.cut()
    wire.stalled = []
    start = len(winner.log_text())
    promote(winner)
    await_values(winner, [3, 3, 1])
    assert WAITING in winner.log_text()[start:]


@pytest.mark.slow
def test_only_a_forced_failover_accepts_part_of_a_unit(make_node: Make) -> None:
    primary, wire, replica = stall_behind_snapshot(make_node, [INCREMENT], repl_diskless_load="flushdb")
    start_until(replica, "shard 0: full synchronization done")
    await_that(lambda: linked(replica))
    with pytest.raises(resp.Error, match="only partly synchronized"):
        replica.call("CLUSTER", "FAILOVER", "TAKEOVER")
    replica.kill()
    primary.kill()
    wire.cut()
    start_until(replica, "shard 0: following")
    with pytest.raises(resp.Error, match="only partly synchronized"):
        replica.call("CLUSTER", "FAILOVER")
    promote(replica)
    assert "accepting incomplete transactions" in replica.log_text()
    quorum.await_writable(replica)
    replica.call(*INCREMENT)
    replica.kill()
    await_values(replica.start(), [3, 2, 2])
    await_values(add_replica(make_node, replica), [3, 2, 2])


@pytest.mark.slow
def test_a_complete_replica_replaces_the_primary_of_one_with_part_of_a_unit(make_node: Make) -> None:
    primary, wire, partial = stall_behind_snapshot(make_node, [INCREMENT], repl_diskless_load="flushdb")
    wire.held = None
    complete = add_replica(make_node, primary)
    await_values(complete, [2, 2, 2])
    wire.held = KEYS[1].encode()
    start_until(partial, "shard 0: full synchronization done")
    primary.kill()
    wire.cut()
    promote(complete)
    await_values(partial, [2, 2, 2])
    assert "accepting incomplete" not in partial.log_text() + complete.log_text()


def test_a_quorum_failover_keeps_acknowledged_units(make_node: Make) -> None:
    primary, *replicas = quorum.form(make_node, 1, 2, client_loops=2, storage_shards=SHARDS)
    with incrementing(primary) as replies:
        primary.kill()
    await_that(lambda: any(replication(node)["role"] == "master" for node in replicas))
    elected = next(node for node in replicas if replication(node)["role"] == "master")
    quorum.await_writable(elected)
    found = values(elected)
    assert min(found) == max(found) >= len(replies)
    await_values(primary.start(), found)


def form_in_memory(make_node: Make, **directives: Any) -> tuple[Node, Wire, Node]:
    """A cache with quorum-memory, whose replica stays in sync while its flows stall."""
    options = {**OPTIONS, **quorum.PATIENT, "appendonly": "no", "write_commit": "quorum-memory",
               "cluster_replace_lost_shards": "yes", **directives}
    primary, wire = make_proxied(make_node, **options)
    replica = add_replica(make_node, primary, **options)
    clusters.meet(make_node(**options).start(), primary)
    quorum.await_in_sync(primary, replica)
    quorum.await_verified(replica)
    quorum.await_voters([primary, replica], 3)
    primary.call(*INCREMENT)
    return primary, wire, replica


@pytest.mark.slow
def test_a_copy_in_memory_is_elected_without_a_partly_received_unit(make_node: Make) -> None:
    primary, wire, replica = form_in_memory(make_node)
    with send_partly(primary, wire, replica):
        primary.kill()
    quorum.await_writable(replica)
    assert values(replica) == [1, 1, 1] and quorum.field(replica, "takeovers") == "0"


@pytest.mark.slow
def test_a_copy_in_memory_with_part_of_a_unit_can_be_forced_to_take_over(make_node: Make) -> None:
    primary, wire, replica = form_in_memory(make_node, repl_diskless_load="flushdb", repl_backlog_size=6000000)
    primary.call("CONFIG", "SET", "min-replicas-to-write", 1, "min-replicas-max-lag", 600)
    wire.cut()
    with primary.client() as client:
        goal = int(replication(primary)["master_repl_offset"]) + 9000000
        for command in [("SET", KEYS_OF[1][1], "x" * 70000), INCREMENT, *OVERFLOW]:
            client.send(*command)
        await_that(lambda: int(replication(primary)["master_repl_offset"]) > goal)
        start = len(replica.log_text())
        wire.held = KEYS[1].encode()
        wire.mend()
        await_log(replica, "shard 0: full synchronization done", start)
        primary.kill()
    wire.cut()
    await_that(lambda: replication(replica)["role"] == "master"
               or replica.call("CLUSTER", "FAILOVER", "TAKEOVER", "ACCEPT-DATA-LOSS"), replica.log_text)
    quorum.await_writable(replica)
    assert values(replica) == [2, 1, 1] and "accepting incomplete transactions" in replica.log_text()
