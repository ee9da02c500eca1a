"""A replica keeps its last complete copy until the new one has arrived whole."""

import os
import pathlib
import signal
from collections.abc import Callable
from typing import Any

import pytest

import faulty_disk
import process
import resp
from conftest import skein_only
from support import clusters, harness, quorum
from support.clusters import join
from support.migrations import tags_of
from support.redis_primary import start_primary
from support.replicas import Load, caught_up, content, follow, held_keys, linked, replication, same
from support.waits import await_that
from support.wire import Wire

pytestmark = skein_only
Make = Callable[..., harness.Node]
TAGS = tags_of(range(2))  # one for each storage shard
OLD, NEW = 20, 200  # keys
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")
each_log = pytest.mark.parametrize("appendonly", ["yes", "no"])


def write(node: harness.Node, prefix: str, count: int, size: int, tags: list[str] = TAGS) -> None:
    with node.client(timeout=60) as client:
        replies = client.pipeline([("SET", "%s%d%s" % (prefix, i, tags[i % len(tags)]), os.urandom(size))
                                   for i in range(count)])
    assert replies == [b"OK"] * count


def await_transfer(replica: harness.Node) -> None:
    await_that(lambda: int(replication(replica).get("master_sync_read_bytes", 0)) > 150000, replica.log_text)


def await_serving(node: harness.Node) -> None:
    await_that(lambda: node.call("DEL", TAGS[0]) == 0, lambda: node.log_text()[-3000:])


def await_halt(node: harness.Node) -> None:
    await_that(lambda: ") T " in pathlib.Path("/proc/%d/stat" % node.process.pid).read_text(), node.log_text)


def temporary_files(node: harness.Node) -> list[pathlib.Path]:
    return list(node.folder.glob("temp-*"))


class Shard:
    """A primary and a replica with OLD keys in two storage shards, connected by a wire."""

    def __init__(self, make_node: Make, voters: int = 0, binary: str | None = None, **directives: Any) -> None:
        directives = {"client_loops": 2, "storage_shards": 2, "save": "", "repl_backlog_size": "16kb",
                      "cluster_node_timeout": 1000, "cluster_replica_validity_factor": 0, **directives}
        nodes = [make_node(binary=binary, **directives).start()]
        nodes += [make_node(**directives).start() for _ in range(voters)]
        clusters.form(nodes)
        self.primary, self.replica = nodes[0], join(nodes, make_node(**directives), nodes[0])
        clusters.await_voters(nodes)
        self.wire = Wire(self.primary.port)
        self.primary.call("CONFIG", "SET", "cluster-announce-bus-port", self.primary.port + 10000,
                          "cluster-announce-port", self.wire.port)
        await_that(lambda: len(self.wire.links()) >= 2 and linked(self.replica))
        await_serving(self.primary)
        write(self.primary, "old", OLD, 10)
        caught_up(self.primary, self.replica)

    def outrun(self, *tags: str) -> None:
        """Cuts the wire, and writes NEW keys that only a snapshot can deliver."""
        self.wire.cut()
        await_that(lambda: replication(self.primary)["connected_slaves"] == "0")
        write(self.primary, "new", NEW, 30000, list(tags or TAGS))
        if self.primary.directives.get("appendonly") == "yes":
            self.primary.call("BGREWRITEAOF")
            await_that(lambda: self.primary.info("persistence")["aof_rewrite_in_progress"] == "0")

    def stall(self, after: int = 400000) -> None:
        self.wire.limit = after
        self.wire.mend()
        await_transfer(self.replica)

    def kill_primary(self) -> None:
        self.wire.cut()
        self.primary.kill()
        self.wire.limit = None


def strangers(make_node: Make, primary: harness.Node | None = None,
              **directives: Any) -> tuple[harness.Node, harness.Node]:
    """A standalone primary with NEW keys, and a node with OLD others."""
    primary = primary or make_node(cluster_enabled="no").start()
    replica = make_node(cluster_enabled="no", save="")
    replica.environment.update(directives.pop("environment", {}))
    replica.directives.update(directives)
    write(primary, "new", NEW, 10000)
    write(replica.start(), "old", OLD, 10)
    return primary, replica


def stalled(primary: harness.Node, replica: harness.Node) -> Wire:
    wire = Wire(primary.port)
    wire.limit = 400000
    replica.call("REPLICAOF", "127.0.0.1", wire.port)
    await_transfer(replica)
    return wire


@pytest.mark.slow
@pytest.mark.parametrize("directives", [pytest.param({"appendonly": "no"}, marks=pytest.mark.core),
                                        {"appendonly": "yes", "write_commit": "disk"},
                                        {"appendonly": "yes", "write_commit": "replica"}],
                         ids=["memory", "disk", "replica"])
def test_the_replica_is_elected_with_its_old_copy(make_node: Make, directives: dict[str, Any]) -> None:
    shard = Shard(make_node, voters=2, **directives)
    shard.outrun()
    offset = replication(shard.replica)["slave_repl_offset"]  # records can arrive until the wire is cut
    shard.stall()
    assert replication(shard.replica)["slave_repl_offset"] == offset
    shard.kill_primary()
    await_serving(shard.replica)
    assert shard.replica.call("DBSIZE") == OLD
    await_that(lambda: not temporary_files(shard.replica))


@pytest.mark.slow
def test_under_quorum_the_old_copy_is_not_in_sync(make_node: Make) -> None:
    shard = Shard(make_node, voters=2, appendonly="yes", write_commit="quorum")
    quorum.await_in_sync(shard.primary, shard.replica)
    shard.outrun()
    shard.stall()
    quorum.await_in_sync(shard.primary)
    assert shard.replica.call("DBSIZE") == OLD
    shard.wire.limit = None
    quorum.await_in_sync(shard.primary, shard.replica)
    shard.kill_primary()
    await_serving(shard.replica)
    assert shard.replica.call("DBSIZE") == OLD + NEW


@pytest.mark.slow
def test_a_transfer_does_not_make_the_old_copy_younger(make_node: Make) -> None:
    shard = Shard(make_node, voters=2, appendonly="no", cluster_replica_validity_factor=1, repl_ping_replica_period=1)
    shard.outrun()
    await_that(lambda: int(replication(shard.replica)["master_link_down_since_seconds"]) >= 4)
    shard.stall()
    shard.kill_primary()
    await_that(lambda: "cluster-replica-validity-factor" in shard.replica.log_text(), shard.replica.log_text)
    assert replication(shard.replica)["role"] == "slave"
    shard.replica.call("CLUSTER", "FAILOVER", "FORCE")
    await_serving(shard.replica)
    assert shard.replica.call("DBSIZE") == OLD


def test_one_storage_shard_continues_while_another_is_replaced(make_node: Make) -> None:
    shard = Shard(make_node, appendonly="no")
    shard.outrun(TAGS[0])
    shard.stall()
    write(shard.primary, "later", 1, 10, [TAGS[1]])
    await_that(lambda: shard.replica.call("DBSIZE") == OLD + 1)
    shard.wire.limit = None
    await_that(lambda: linked(shard.replica))
    assert shard.replica.call("DBSIZE") == OLD + NEW + 1
    assert shard.primary.info("stats")["sync_full"] == "3"


@pytest.mark.slow
@pytest.mark.parametrize("binary", [None, pytest.param(PREVIOUS, marks=[
    pytest.mark.upgrade, pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE")])],
    ids=["current", "previous"])
def test_writes_wait_on_the_replica_until_the_last_snapshot_arrives(make_node: Make, binary: str | None) -> None:
    shard = Shard(make_node, binary=binary, appendonly="no")
    shard.outrun(TAGS[0])
    write(shard.primary, "large", 30, 1 << 20, [TAGS[1]])
    shard.stall(after=25 << 20)
    await_that(lambda: "online" in replication(shard.primary).get("replica0_shard0", ""))
    await_that(lambda: int(replication(shard.replica)["master_sync_read_bytes"]) > (24 << 20) + NEW * 30000)

    def received() -> int:
        return int(shard.replica.info("stats")["total_net_repl_input_bytes"])

    before = received()
    write(shard.primary, "later", 16, 1 << 20, [TAGS[0]])
    await_that(lambda: received() > before + (16 << 20))
    assert shard.replica.call("DBSIZE") == OLD
    load = Load(shard.primary)
    load.reach(10)
    shard.wire.limit = None
    await_that(lambda: linked(shard.replica), shard.replica.log_text)
    load.stop()
    caught_up(shard.primary, shard.replica)
    assert shard.replica.call("DBSIZE") == shard.primary.call("DBSIZE")
    assert shard.primary.info("stats")["sync_full"] == "4"


@pytest.mark.slow
def test_a_former_primary_whose_log_has_diverged_is_elected_again(make_node: Make) -> None:
    shard = Shard(make_node, voters=2, appendonly="no")
    first, second = shard.primary, shard.replica
    shard.wire.cut()
    write(first, "diverged", 2, 10)
    back = Wire(second.port)
    back.cut()
    second.call("CONFIG", "SET", "cluster-announce-bus-port", second.port + 10000, "cluster-announce-port", back.port)
    await_that(lambda: b":%d@" % back.port in first.call("CLUSTER", "NODES"))
    second.call("CLUSTER", "FAILOVER", "FORCE")
    await_serving(second)
    shard.primary, shard.replica, shard.wire = second, first, back
    shard.outrun()
    shard.stall()
    await_that(lambda: first.log_text().count("full synchronization with") == 2)
    shard.kill_primary()
    await_serving(first)
    assert first.call("DBSIZE") == OLD + 2


@pytest.mark.slow
@pytest.mark.parametrize("point, replaced", [
    ("follow.base-piece:3", False), ("reload.base-synced:2", False), ("reload.file-made:2", False),
    ("reload.listed", True), ("reload.emptied", True)])
def test_a_crash_leaves_all_old_storage_shards_or_all_new(make_node: Make, point: str, replaced: bool) -> None:
    shard = Shard(make_node, appendonly="yes")
    shard.replica.terminate()
    shard.outrun()
    shard.wire.mend()
    shard.replica.environment["SKEIN_KILL_AT"] = point
    assert shard.replica.launch().wait() == -signal.SIGKILL
    shard.kill_primary()
    del shard.replica.environment["SKEIN_KILL_AT"]
    assert shard.replica.start().call("DBSIZE") == OLD + NEW * replaced
    assert not temporary_files(shard.replica)


@pytest.mark.slow
@each_log
def test_another_storage_shard_count_is_adopted_after_the_transfer(make_node: Make, appendonly: str) -> None:
    shard = Shard(make_node, appendonly=appendonly)
    shard.wire.cut()
    successor = make_node(storage_shards=3, appendonly=appendonly).start()
    successor.call("CLUSTER", "MEET", "127.0.0.1", shard.replica.port)
    await_that(lambda: successor.node_id().encode() in shard.replica.call("CLUSTER", "NODES"))
    wire = Wire(successor.port)
    successor.call("CONFIG", "SET", "cluster-announce-bus-port", successor.port + 10000,
                   "cluster-announce-port", wire.port)
    await_that(lambda: b":%d@" % wire.port in shard.replica.call("CLUSTER", "NODES"))
    shard.primary.call("CLUSTER", "DELSLOTS", 5)
    await_that(lambda: successor.call("CLUSTER", "ADDSLOTS", 5))
    await_that(lambda: successor.call("DEL", *tags_of([5])) == 0)
    write(successor, "new", NEW, 10000, tags_of([5]))
    wire.limit = 400000
    wire.held = b"\r\n0/3\r\n"  # the request for storage shard 0, whose late start must not reset the progress
    shard.replica.call("CLUSTER", "REPLICATE", successor.node_id())
    await_transfer(shard.replica)
    wire.held = None
    await_that(lambda: successor.info("stats")["sync_full"] == "3")
    assert process.holds_for(lambda: int(replication(shard.replica)["master_sync_read_bytes"]) > 150000, 0.5)
    assert (held_keys(shard.replica), shard.replica.info("server")["storage_shards"]) == (OLD, "2")
    with pytest.raises(resp.Error, match="only partly"):
        shard.replica.call("CLUSTER", "FAILOVER", "TAKEOVER")
    wire.limit = None
    await_that(lambda: linked(shard.replica), shard.replica.log_text)
    assert (shard.replica.call("DBSIZE"), shard.replica.info("server")["storage_shards"]) == (NEW, "3")
    assert successor.info("stats")["sync_full"] == "3"


def source(make_node: Make, kind: str) -> harness.Node:
    if kind == "redis":
        return start_primary(make_node)
    return make_node(cluster_enabled="no", databases=20 if kind == "more-databases" else 16).start()


@pytest.mark.core
def test_a_save_of_the_old_data_does_not_outrank_the_new_aof(make_node: Make) -> None:
    primary, replica = strangers(make_node, appendonly="yes")
    wire = stalled(primary, replica)
    begun = int(replica.call("TIME")[0])
    await_that(lambda: int(replica.call("TIME")[0]) > begun + 2)  # later than the primary's last record
    replica.call("SAVE")
    wire.limit = None
    await_that(lambda: linked(replica) and replica.call("DBSIZE") == NEW, replica.log_text)
    replica.kill()
    assert replica.start().call("DBSIZE") == NEW


@pytest.mark.core
@pytest.mark.unsanitized
def test_a_shutdown_during_the_load_saves_the_new_data(make_node: Make) -> None:
    primary, replica = strangers(make_node, appendonly="no", save="3600 1",
                                 environment={"SKEIN_STOP_AT": "reload.emptied"})
    primary.call("EVAL", "for i = 1, 300000 do redis.call('SET', i, i) end", 0)
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    await_halt(replica)
    primary.kill()
    os.kill(replica.process.pid, signal.SIGTERM)
    os.kill(replica.process.pid, signal.SIGCONT)
    assert replica.wait() == 0
    assert replica.start().call("DBSIZE") == NEW + 300000


@pytest.mark.core
def test_wait_does_not_count_a_replica_before_it_has_loaded_the_snapshot(make_node: Make) -> None:
    primary = make_node(cluster_enabled="no", appendonly="no").start()
    replica = make_node(cluster_enabled="no")
    replica.environment["SKEIN_STOP_AT"] = "reload.all-staged"
    replica.start()
    with primary.client() as client:
        client.call("SET", "key", "value")
        replica.call("REPLICAOF", "127.0.0.1", primary.port)
        await_halt(replica)
        early = client.call("WAIT", 1, 300)
        client.send("WAIT", 1, 0)
        os.kill(replica.process.pid, signal.SIGCONT)
        assert (early, client.reply()) == (0, 1)


@pytest.mark.slow
@each_log
@pytest.mark.parametrize("kind", ["skein", "more-databases", "redis"])
def test_the_load_finishes_without_the_primary(make_node: Make, kind: str, appendonly: str) -> None:
    primary, replica = strangers(make_node, source(make_node, kind), appendonly=appendonly,
                                 environment={"SKEIN_STOP_AT": "reload.all-staged"})
    expected = content(primary)
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    await_halt(replica)
    primary.kill()
    os.kill(replica.process.pid, signal.SIGCONT)
    await_that(lambda: replica.call("REPLICAOF", "NO", "ONE"), replica.log_text)
    assert content(replica) == expected


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["skein", "more-databases", "redis"])
@pytest.mark.parametrize("mode", ["disabled", "on-empty-db", "swapdb", "flushdb", "flush-before-load"])
def test_repl_diskless_load(make_node: Make, kind: str, mode: str) -> None:
    primary, replica = strangers(make_node, source(make_node, kind), appendonly="no", repl_diskless_load=mode)
    old = content(replica)
    wire = stalled(primary, replica)
    state, flushes = replica.info("persistence"), mode.startswith("flush")
    assert (state["loading"] == "1", state["async_loading"] == "1") == (flushes, mode == "swapdb")
    assert replication(replica)["full_sync_phase"] == "receiving"
    if not flushes:
        assert replica.call("REPLICAOF", "NO", "ONE") == b"OK"
        assert content(replica) == old
        replica.call("REPLICAOF", "127.0.0.1", primary.port)
    wire.limit = None
    await_that(lambda: linked(replica), replica.log_text)
    assert content(replica) == content(primary)


@pytest.mark.slow
def test_a_chained_replica_keeps_its_copy_too(make_node: Make) -> None:
    primary, middle = strangers(make_node)
    last = make_node(cluster_enabled="no").start()
    follow(last, middle)
    wire = stalled(primary, middle)
    assert last.call("DBSIZE") == OLD
    wire.limit = None
    await_that(lambda: last.call("DBSIZE") == NEW)
    same(primary, last)


@pytest.mark.slow
@each_log
def test_the_aof_is_switched_during_the_transfer(make_node: Make, appendonly: str) -> None:
    primary, replica = strangers(make_node, appendonly="no" if appendonly == "yes" else "yes")
    wire = stalled(primary, replica)
    replica.call("CONFIG", "SET", "appendonly", appendonly)
    await_that(lambda: replica.info("persistence")["aof_rewrite_in_progress"] == "0")
    wire.limit = None
    await_that(lambda: linked(replica), replica.log_text)
    same(primary, replica)
    if appendonly == "yes":
        replica.kill()
        replica.directives["appendonly"] = "yes"
        assert content(replica.start()) == content(primary)


@pytest.mark.slow
@pytest.mark.parametrize("errno", [28, 30], ids=["full", "read-only"])
def test_without_a_writable_disk_the_copy_stays_and_the_advice_works(make_node: Make, faulty_calls: pathlib.Path,
                                                                     errno: int) -> None:
    primary, replica = (make_node(cluster_enabled="no", appendonly="no", save="") for _ in range(2))
    disk = faulty_disk.Disk(faulty_calls, replica.folder / "temp-", replica.folder / "control")
    replica.environment = disk.environment()
    write(primary.start(), "new", NEW, 10000)
    write(replica.start(), "old", OLD, 10)
    disk.set("pwritev fail %d" % errno)
    replica.call("CONFIG", "SET", "repl-diskless-load", "disabled")
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    await_that(lambda: "repl-diskless-load swapdb" in replication(replica).get("flow0_error", ""), replica.log_text)
    assert held_keys(replica) == OLD
    replica.call("CONFIG", "SET", "repl-diskless-load", "swapdb")
    await_that(lambda: linked(replica))
    same(primary, replica)


@pytest.mark.slow
@pytest.mark.unsanitized
def test_by_default_there_is_no_second_copy_in_memory(make_node: Make) -> None:
    primary, replica = (make_node(cluster_enabled="no", appendonly="no", save="").start() for _ in range(2))
    for node in (primary, replica):
        for batch in range(20):
            write(node, "%d:" % batch, 3000, 4000)
    before = replica.memory()
    follow(replica, primary)
    status = pathlib.Path("/proc/%d/status" % replica.process.pid).read_text()
    assert int(status.split("VmHWM:")[1].split()[0]) * 1024 < before + (96 << 20)
