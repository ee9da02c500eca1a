"""write-commit in-sync, the default: what a copy survives, and how a shard continues without an operator."""

import contextlib
import os
import shutil
import signal
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

import faulty_disk
import resp
from conftest import skein_only
from support import clusters, doctor, harness
from support.node_faults import with_disks
from support.quorum import (PATIENT, QUORUM_TIMEOUT_ONLY, MakeNode, await_in_sync, await_state, await_value,
                            await_writable, cut_replication, field, form, logs)
from support.replicas import caught_up, linked
from support.waits import await_that, happens_within
from targets import power

pytestmark = skein_only
IN_SYNC: dict[str, Any] = {"write_commit": "default", "appendfsync": "no"}
KEYS = ["b", "a"]  # of storage shards 0 and 1


def write(primary: harness.Node, value: str) -> None:
    for key in KEYS:
        await_that(lambda: primary.call("SET", key, value), lambda: logs([primary]))


def crash(*nodes: harness.Node) -> None:
    for node in nodes:
        node.freeze()
    for node in nodes:
        node.kill()


def restart(*nodes: harness.Node) -> None:
    for node in [node.launch() for node in nodes]:
        node.await_start()


def copy_folders(*nodes: harness.Node) -> None:
    for node in nodes:
        original = node.folder.rename(str(node.folder) + ".original")
        shutil.copytree(original, node.folder)


def lose_last_write(node: harness.Node, shard: int) -> None:
    path = max(node.folder.glob("appendonlydir/shard-%d/incr.*" % shard), key=lambda file: int(file.name.split(".")[1]))
    os.truncate(path, path.read_bytes().rindex(b"last"))


def expect(nodes: Sequence[harness.Node], value: bytes | None, takeovers: int | None) -> None:
    """One of the nodes serves this value. Copies that start together can replace each other once."""
    def read() -> tuple[harness.Node, list[bytes | None]] | None:
        for node in nodes:
            with contextlib.suppress(resp.Error):
                node.call("SET", "{b}writable", 1)
                return node, [node.call("GET", key) for key in KEYS]
        return None
    primary, values = await_that(read, lambda: logs(nodes))
    assert values == [value] * len(KEYS)
    if takeovers is not None:
        assert field(primary, "takeovers") == str(takeovers)
        assert bool(doctor.findings(primary, "past-takeover")) == bool(takeovers)


# ---- What a copy survives

@pytest.mark.core
@pytest.mark.parametrize("replicas", [0, 2])
def test_killing_every_node_loses_nothing(make_node: MakeNode, replicas: int) -> None:
    nodes = form(make_node, 1, replicas, **IN_SYNC)
    assert {field(node, "copy_kind") for node in nodes} == {"aof"}
    syncs = nodes[0].info("persistence")["aof_fsyncs"]
    for _ in range(50):
        write(nodes[0], "last")
    assert int(nodes[0].info("persistence")["aof_fsyncs"]) - int(syncs) < 10
    crash(*nodes)
    restart(*nodes)
    expect(nodes, b"last", takeovers=0)


def test_a_clean_stop_survives_a_reboot(make_node: MakeNode) -> None:
    node, = form(make_node, 1, 0, **IN_SYNC)
    write(node, "last")
    assert node.terminate() == 0
    power.change_boot(node.folder)
    expect([node.start()], b"last", takeovers=0)


@pytest.mark.core
def test_a_rebooted_primary_waits_for_the_silent_copy(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **IN_SYNC)
    write(primary, "last")
    crash(primary, replica)
    power.change_boot(primary.folder)
    lose_last_write(primary, 0)
    # The doubt outlasts a clean restart.
    assert primary.start().terminate() == 0
    primary.start()
    doctor.await_findings(primary, "no-in-sync-copy")
    await_that(lambda: "fail" in primary.call("CLUSTER", "NODES").decode())
    with pytest.raises(resp.Error, match="CLUSTERDOWN"):
        primary.call("GET", "b")
    expect([replica.start()], b"last", takeovers=0)
    await_in_sync(primary, replica)


@pytest.mark.core
def test_after_a_power_loss_the_shard_takes_the_best_of_each_log(make_node: MakeNode) -> None:
    *copies, witness = form(make_node, 1, 1, 1, **IN_SYNC)
    write(copies[0], "first")
    write(copies[0], "last")
    crash(*copies, witness)
    for shard, node in enumerate(copies):
        power.change_boot(node.folder)
        lose_last_write(node, shard)
    restart(*copies, witness)
    expect(copies, b"last", takeovers=1)
    await_in_sync(*copies)


@pytest.mark.slow
def test_a_forgotten_copy_is_not_awaited(make_node: MakeNode) -> None:
    primary, replica, spare = form(make_node, 1, 1, 1, **IN_SYNC)
    write(primary, "last")
    gone = replica.node_id()
    crash(primary, replica)
    power.change_boot(primary.folder)
    primary.start()
    for node in (primary, spare):
        await_that(lambda: gone not in node.call("CLUSTER", "NODES").decode() or node.call("CLUSTER", "FORGET", gone))
    expect([primary], b"last", takeovers=1)


@pytest.mark.slow
def test_an_emptied_primary_waits_for_a_replica_that_is_out_of_sync(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **IN_SYNC)
    write(primary, "last")
    replica.kill()
    await_writable(primary)
    primary.kill()
    shutil.rmtree(primary.folder / "appendonlydir")
    primary.start()
    await_that(lambda: "fail" in primary.call("CLUSTER", "NODES").decode())
    doctor.await_findings(primary, "no-in-sync-copy")
    with pytest.raises(resp.Error, match="CLUSTERDOWN"):
        primary.call("GET", "b")
    expect([primary, replica.start()], b"last", takeovers=1)


@pytest.mark.core
@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_an_emptied_primary_fetches_from_a_replica_that_is_never_promoted(make_node: MakeNode, appendonly: str) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **IN_SYNC, appendonly=appendonly, cluster_node_timeout=5000)
    replica.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    await_in_sync(primary)
    write(primary, "last")
    caught_up(primary, replica)
    primary.kill()
    shutil.rmtree(primary.folder / "appendonlydir", ignore_errors=appendonly == "no")
    expect([primary.start()], b"last", takeovers=1)


@pytest.mark.core
@pytest.mark.parametrize("loss", ["reboot", "aof", "cache"])
def test_a_primary_continues_from_a_member_that_is_never_promoted(make_node: MakeNode, loss: str) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **IN_SYNC, min_replicas_to_write=1,
                               appendonly="no" if loss == "cache" else "yes", cluster_node_timeout=5000)
    replica.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    await_that(lambda: "nofailover" in primary.call("CLUSTER", "NODES").decode())
    write(primary, "last")
    primary.kill()
    if loss == "reboot":
        power.change_boot(primary.folder)
        lose_last_write(primary, 0)
    elif loss == "aof":
        shutil.rmtree(primary.folder / "appendonlydir")
    expect([primary.start()], b"last", takeovers=0)
    await_in_sync(primary, replica)


@pytest.mark.slow
@pytest.mark.parametrize("advice", ["takeover", "forget"])
def test_the_doctor_ends_the_wait_of_a_cache_for_its_dead_replica(make_node: MakeNode, advice: str) -> None:
    primary, replica, voter = form(make_node, 1, 1, 1, **IN_SYNC, appendonly="no")
    gone = replica.node_id()
    crash(primary, replica)
    finding, = doctor.await_findings(primary.start(), "no-in-sync-copy", saying="have been forgotten")
    if advice == "takeover":
        doctor.apply(finding)
    for node in (primary, voter) if advice == "forget" else ():
        await_that(lambda: gone not in node.call("CLUSTER", "NODES").decode() or node.call("CLUSTER", "FORGET", gone))
    expect([primary], None, takeovers=1)


@pytest.mark.core
@pytest.mark.parametrize("restored", [0, 1], ids=["primary", "replica"])
def test_a_restored_backup_outranks_an_empty_node(make_node: MakeNode, tmp_path: Path, restored: int) -> None:
    *copies, _ = form(make_node, 1, 1, 1, **IN_SYNC)
    write(copies[0], "last")
    harness.run(["redis-cli", "-p", copies[0].port, "--rdb", tmp_path / "backup.rdb"])
    write(copies[0], "mistake")
    crash(*copies)
    for node in copies:
        shutil.rmtree(node.folder / "appendonlydir")
    shutil.copy(tmp_path / "backup.rdb", copies[restored].folder / "dump.rdb")
    restart(*copies)
    expect(copies, b"last", takeovers=1)
    await_in_sync(*copies)


def test_a_cache_starts_again_by_itself(make_node: MakeNode) -> None:
    nodes = form(make_node, 1, 2, **IN_SYNC, appendonly="no")
    assert {field(node, "copy_kind") for node in nodes} == {"memory"}
    write(nodes[0], "last")
    crash(*nodes)
    restart(*nodes)
    expect(nodes, None, takeovers=1)
    await_in_sync(*nodes)


@pytest.mark.core
@pytest.mark.parametrize("replicas", [0, 2])
def test_a_copied_cluster_starts_by_itself(make_node: MakeNode, replicas: int) -> None:
    nodes = form(make_node, 1, replicas, **IN_SYNC)
    write(nodes[0], "last")
    crash(*nodes)
    copy_folders(*nodes)
    restart(*nodes)
    expect(nodes, b"last", takeovers=None)  # The file system may not record creation times.
    await_in_sync(*nodes)
    await_that(lambda: field(nodes[0], "voters_abstaining") == "0")


@pytest.mark.slow
@pytest.mark.parametrize("replicas, spares", [(3, 0), (1, 1)], ids=["replica", "voter"])
def test_a_copied_cluster_does_not_wait_for_a_dead_node_that_cannot_serve(make_node: MakeNode, replicas: int,
                                                                          spares: int) -> None:
    *nodes, dead = form(make_node, 1, replicas, spares, **IN_SYNC)
    gone = dead.node_id()
    dead.kill()
    write(nodes[0], "last")
    await_in_sync(*nodes)
    await_that(lambda: all((gone in field(node, "voter_nodes")) == bool(spares) for node in nodes))
    crash(*nodes)
    copy_folders(*nodes)
    restart(*nodes)
    expect(nodes, b"last", takeovers=None)


@pytest.mark.slow
def test_a_copied_cluster_starts_when_its_dead_member_is_forgotten(make_node: MakeNode) -> None:
    *nodes, dead = form(make_node, 1, 2, **IN_SYNC)
    gone = dead.node_id()
    write(nodes[0], "last")
    crash(*nodes, dead)
    copy_folders(*nodes)
    restart(*nodes)
    await_that(lambda: nodes[0].call("CLUSTER", "FORGET", gone), lambda: logs(nodes))
    expect(nodes, b"last", takeovers=None)


@pytest.mark.slow
def test_restored_voters_wait_for_a_replica_that_may_have_been_elected(make_node: MakeNode, tmp_path: Path) -> None:
    *restored, original = form(make_node, 1, 2, **IN_SYNC)
    original.kill()
    write(restored[0], "first")
    await_in_sync(*restored)
    backups = [shutil.copy(node.folder / "nodes.conf", tmp_path / ("%d.conf" % node.port)) for node in restored]
    await_in_sync(*restored, original.start())
    assert original.call("CLUSTER", "FAILOVER") == b"OK"
    write(original, "last")
    crash(*restored, original)
    for node, backup in zip(restored, backups):
        shutil.move(backup, node.folder / "nodes.conf")
    restart(*restored)
    for node in restored:
        await_that(lambda: any(":%d@" % original.port in line and "fail" in line
                               for line in node.call("CLUSTER", "NODES").decode().splitlines()))
    assert not happens_within(lambda: any(field(node, "voters_abstaining") != "2" for node in restored), 2)
    with pytest.raises(resp.Error, match="CLUSTERDOWN"):
        restored[0].call("GET", "b")
    expect([*restored, original.start()], b"last", takeovers=0)


def test_a_copy_changes_its_kind_and_stays_in_sync(make_node: MakeNode) -> None:
    *copies, _ = form(make_node, 1, 1, 1, **IN_SYNC, **PATIENT)
    configuration = field(copies[0], "configuration")
    steps = [("appendonly", "no", "memory"), ("appendonly", "yes", "aof"), ("appendfsync", "always", "disk"),
             ("appendonly", "no", "memory"), ("appendonly", "yes", "disk"), ("appendfsync", "no", "aof")]
    for name, value, kind in steps:
        for node in copies:
            node.call("CONFIG", "SET", name, value)
            assert copies[0].call("SET", "b", kind) == b"OK"
        for node in copies:
            await_that(lambda: field(node, "copy_kind") == kind, lambda: logs(copies))
            assert (node.folder / "copy-unsynced").exists() == (kind == "aof")
            assert (node.folder / "appendonlydir" / "copy-id").exists() == (kind != "memory")
    assert field(copies[0], "configuration") == configuration


@pytest.mark.slow
def test_a_failed_sync_ends_the_copy_with_its_process(make_node: MakeNode, tmp_path: Path) -> None:
    disks: list[faulty_disk.Disk] = []
    node, = form(with_disks(make_node, faulty_disk.library(tmp_path), disks), 1, 0, write_commit="in-sync")
    write(node, "last")
    disks[0].set("fdatasync fail 5")
    await_that(lambda: "is not an in-sync copy" in node.log_text() or "Errors syncing" in node.log_text()
               or not node.call("SET", "{b}more", 1))
    await_that(lambda: field(node, "copy_kind") == "memory" or "keeps its kind of copy" in node.log_text())
    disks[0].set()
    await_that(lambda: field(node, "copy_kind") == "aof" and node.call("SET", "{b}more", 1), lambda: logs([node]))
    crash(node)
    expect([node.start()], b"last", takeovers=0)


@pytest.mark.slow
def test_the_former_defaults_are_restored_one_node_at_a_time(make_node: MakeNode) -> None:
    nodes = form(make_node, 1, 2, **IN_SYNC, save="3600 1")
    write(nodes[0], "last")
    for node in nodes:
        assert node.terminate() == 0
        node.directives |= {"write_commit": "memory", "appendonly": "no"}
        node.start()
        await_that(lambda: linked(node), lambda: logs(nodes))
        if node is not nodes[-1]:
            await_in_sync(*nodes)
    await_state(nodes, "off")
    primary, = [node for node in nodes if node.info("replication")["role"] == "master"]
    await_value(primary, "b", b"last")


# ---- Which replicas a write waits for

def test_a_busy_sole_replica_is_removed(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **IN_SYNC, **QUORUM_TIMEOUT_ONLY, enable_debug_command="yes",
                               client_loops=1)
    with replica.client() as sleeper:
        sleeper.send("DEBUG", "SLEEP", 600)
        await_that(lambda: primary.call("SET", "b", 1) and field(primary, "in_sync") == "1", lambda: logs([primary]))
    replica.kill()


def test_a_replica_that_is_never_promoted_is_awaited_only_if_needed(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **IN_SYNC, **PATIENT)
    replica.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    await_in_sync(primary)
    assert {finding[b"code"] for finding in doctor.findings(primary)} & {
        b"failover-disabled", b"replica-not-in-sync", b"one-in-sync-copy"} == {b"failover-disabled"}
    await_that(lambda: not doctor.findings(replica, "not-ready"))
    replica.freeze()
    write(primary, "last")
    replica.process.send_signal(signal.SIGCONT)
    primary.call("CONFIG", "SET", "min-replicas-to-write", 1)
    await_in_sync(primary, replica)
    primary.call("CONFIG", "SET", "min-replicas-to-write", 0)
    await_in_sync(primary)
    assert replica.call("CLUSTER", "FAILOVER") == b"OK"
    expect([replica], b"last", takeovers=0)


def test_below_the_minimum_of_replicas_reads_continue(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **IN_SYNC, **QUORUM_TIMEOUT_ONLY, min_replicas_to_write=1)
    write(primary, "last")
    replica.freeze()
    with pytest.raises(resp.Error, match="^INDOUBT"):
        primary.call("SET", "{b}doubtful", 1)
    with pytest.raises(resp.Error, match="^NOREPLICAS"):
        primary.call("SET", "b", "refused")
    assert primary.call("GET", "b") == b"last"
    replica.process.send_signal(signal.SIGCONT)
    await_writable(primary)


# ---- CLUSTER FAILOVER TAKEOVER

def test_a_takeover_is_an_election_while_that_is_possible(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **IN_SYNC, **PATIENT)
    write(primary, "last")
    assert replica.call("CLUSTER", "FAILOVER", "TAKEOVER") == b"OK"
    expect([replica], b"last", takeovers=0)


@pytest.mark.core
def test_a_takeover_replaces_the_only_voter(make_node: MakeNode) -> None:
    primary, replica = form(make_node, 1, 1, **IN_SYNC)
    write(primary, "last")
    primary.kill()
    assert replica.call("CLUSTER", "FAILOVER", "TAKEOVER") == b"OK"
    expect([replica], b"last", takeovers=1)


def test_a_takeover_lets_a_stopped_primary_continue(make_node: MakeNode) -> None:
    primary, *others = form(make_node, 1, 1, 1, **IN_SYNC)
    write(primary, "last")
    crash(*others)
    await_that(lambda: field(primary, "stopped"))
    assert primary.call("CLUSTER", "FAILOVER", "TAKEOVER") == b"OK"
    expect([primary], b"last", takeovers=1)


@pytest.mark.slow
def test_a_takeover_does_not_drop_the_writes_of_a_running_primary(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **IN_SYNC, cluster_node_timeout=5000)
    cut_replication(replica)
    write(primary, "last")
    with pytest.raises(resp.Error, match="ACCEPT-DATA-LOSS"):
        replica.call("CLUSTER", "FAILOVER", "TAKEOVER")
    with replica.client() as operator:
        operator.send("CLUSTER", "FAILOVER", "TAKEOVER")
        replica.call("CONFIG", "SET", "masterauth", "")
        assert operator.reply() == b"OK"
    expect([replica], b"last", takeovers=0)


def test_a_failover_waits_until_a_new_replica_is_in_sync(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 0, 2, **IN_SYNC)
    write(primary, "last")
    clusters.replicate(replica, primary)
    caught_up(primary, replica)
    assert replica.call("CLUSTER", "FAILOVER") == b"OK"
    expect([replica], b"last", takeovers=0)


def test_a_replaced_primary_is_not_listed_as_online(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **IN_SYNC, **QUORUM_TIMEOUT_ONLY)
    primary.kill()
    await_writable(replica)
    shard, = [shard for shard in map(resp.as_map, replica.call("CLUSTER", "SHARDS")) if shard["slots"]]
    assert {node["port"]: node["health"] for node in map(resp.as_map, shard["nodes"])} == {
        replica.port: b"online", primary.port: b"fail"}


@pytest.mark.parametrize("command", ["FLUSHSLOTS", "DELSLOTSRANGE 0 16383"])
def test_a_node_without_peers_can_give_up_its_last_slots(make_node: MakeNode, command: str) -> None:
    node, = form(make_node, 1, 0, 0, **IN_SYNC)
    for _ in range(60):  # leaving the group races with saving that change
        # The new group may not have been saved yet.
        assert node.call("CLUSTER", *command.split()) == b"OK"
        assert node.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383) == b"OK"
        await_state([node], "on")
    write(node, "again")


@pytest.mark.slow
def test_a_stopping_primary_waits_until_a_connected_replica_is_in_sync(make_node: MakeNode) -> None:
    primary, *voters, replica = form(make_node, 5, 1, **IN_SYNC, **PATIENT)
    key = "{06S}"  # of slot 0
    replica.terminate()
    primary.call("SET", key, "newer")
    await_in_sync(primary)
    for voter in voters:
        voter.freeze()
    replica.start()
    await_that(lambda: linked(replica), lambda: logs([primary, replica]))
    caught_up(primary, replica)
    primary.process.terminate()
    assert not happens_within(lambda: not primary.is_running(), 0.5)
    for voter in voters:
        voter.process.send_signal(signal.SIGCONT)
    assert primary.wait() == 0 and "handed over to a replica" in primary.log_text(), logs([primary])
    await_value(replica, key, b"newer")
