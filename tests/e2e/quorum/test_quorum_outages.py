"""write-commit quorum: which faults end without the node timeout, and which must cause no failover.

The node timeout is usually longer than any wait here, so only the faster detection can make these tests pass.
"""

import errno
import pathlib
import signal

import pytest

import faulty_disk
import process
import resp
from conftest import skein_only
from support import doctor, harness, sentinels
from support.node_faults import with_disks, with_wires
from support.quorum import MakeNode, await_in_sync, await_value, await_verified, await_writable, field, form, logs
from support.replicas import replication
from support.waits import await_that
from support.wire import Wire

pytestmark = skein_only

NEVER = 3_600_000


def form_fast(make_node: MakeNode, replicas: int, timeout: int = 400) -> list[harness.Node]:
    """One shard in a cluster of three nodes."""
    nodes = form(make_node, 1, replicas, 2 - replicas, cluster_node_timeout=NEVER, enable_debug_command="yes")
    for node in nodes:
        node.call("CONFIG", "SET", "cluster-quorum-timeout", timeout)
    return nodes


def await_primary(candidates: list[harness.Node]) -> harness.Node:
    def primaries() -> list[harness.Node]:
        return [node for node in candidates if replication(node)["role"] == "master"]
    await_that(primaries, lambda: logs(candidates))
    return primaries()[0]


@pytest.mark.parametrize("replicas", [1, pytest.param(2, marks=pytest.mark.core)])
def test_a_killed_primary_is_replaced_at_once(make_node: MakeNode, replicas: int) -> None:
    primary, *others = form_fast(make_node, replicas, timeout=NEVER)
    primary.call("SET", "b", "kept")
    primary.kill()
    successor = await_primary(others[:replicas])
    await_value(successor, "b", b"kept")
    await_writable(successor)
    await_in_sync(primary.start(), *others[:replicas])


@pytest.mark.parametrize("replicas", [pytest.param(1, marks=pytest.mark.core), 2])
def test_a_frozen_primary_is_replaced_and_returns_no_old_value(make_node: MakeNode, replicas: int) -> None:
    primary, *others = form_fast(make_node, replicas)
    primary.call("SET", "b", "old")
    with primary.client() as reader:
        reader.call("PING")
        primary.freeze()
        successor = await_primary(others[:replicas])
        await_that(lambda: successor.call("SET", "b", "new"), lambda: logs(others))
        reader.send("GET", "b")
        primary.process.send_signal(signal.SIGCONT)
        assert reader.raw_reply().startswith((b"-MOVED ", b"-CLUSTERDOWN "))
    await_in_sync(primary, *others[:replicas])


@pytest.mark.parametrize("replicas", [1, 2])
@pytest.mark.parametrize("fault", ["kill", "freeze"])
def test_a_write_does_not_wait_for_a_dead_replica(make_node: MakeNode, replicas: int, fault: str) -> None:
    primary, victim, *_ = form_fast(make_node, replicas)
    getattr(victim, fault)()
    assert primary.call("SET", "b", 1) == b"OK"
    assert field(primary, "in_sync") == str(replicas)
    assert "from the in-sync set: it " in primary.log_text()


def test_min_replicas_to_write_keeps_a_dead_replica(make_node: MakeNode) -> None:
    primary, replica, _ = form_fast(make_node, 1)
    primary.call("CONFIG", "SET", "min-replicas-to-write", 1)
    replica.kill()
    with primary.client() as writer:
        writer.send("SET", "b", 1)
        assert not writer.readable(1.5)
        assert field(primary, "in_sync") == "2"
        replica.start()
        assert writer.reply() == b"OK"


def test_a_node_timeout_alone_still_governs_silence(make_node: MakeNode) -> None:
    primary, replica, _ = form_fast(make_node, 1, timeout=0)
    primary.freeze()
    assert process.holds_for(lambda: replication(replica)["role"] == "slave", 2)


def test_a_long_command_causes_no_failover(make_node: MakeNode) -> None:
    nodes = form_fast(make_node, 2, timeout=1500)
    with nodes[0].client() as sleeper, nodes[0].client() as writer:
        writer.send("SET", "b", 1)
        assert sleeper.call("DEBUG", "SLEEP", 3) == b"OK"
        assert writer.reply() == b"OK"
    assert [replication(node)["role"] for node in nodes] == ["master", "slave", "slave"]


def test_reads_do_not_wait_for_a_command_on_the_replica(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, cluster_node_timeout=NEVER, enable_debug_command="yes",
                               client_loops=1)
    primary.call("SET", "b", "kept")
    with replica.client() as sleeper:
        sleeper.send("DEBUG", "SLEEP", 600)
        assert process.holds_for(lambda: primary.call("GET", "b") == b"kept", 1)
    assert field(primary, "in_sync") == "2"


@pytest.mark.slow
@pytest.mark.parametrize("replicas", [1, 2])
@doctor.remedy("slow-replica", "INFO replication persistence")
def test_a_slow_replica_is_named_and_left_out_unless_it_is_the_only_one(
        make_node: MakeNode, faulty_calls: pathlib.Path, replicas: int) -> None:
    disks: list[faulty_disk.Disk] = []
    primary, slow, *others = form(with_disks(make_node, faulty_calls, disks), 1, replicas, 2 - replicas,
                                  cluster_node_timeout=NEVER)
    doctor.write_keys(primary)
    disks[1].set("fdatasync delay 1500")
    await_that(lambda: primary.call("SET", "b", 1) and field(primary, "slow_nodes") == slow.node_id(),
               lambda: logs([primary]))
    found: list[doctor.Finding] = []

    def reported() -> bool:
        primary.call("SET", "b", 1)
        found[:] = doctor.findings(others[0], "slow-replica")
        return bool(found)

    await_that(reported, lambda: logs([primary]))
    assert doctor.target(found[0]) == slow.port
    doctor.apply(found[0])
    assert ("is slower than the other copies" in primary.log_text()) == (replicas == 2)
    disks[1].set()
    await_in_sync(primary, slow, *others[:replicas - 1])
    doctor.expect_keys(primary)


def test_a_write_does_not_wait_for_the_only_replica_if_its_disk_is_full(
        make_node: MakeNode, faulty_calls: pathlib.Path) -> None:
    disks: list[faulty_disk.Disk] = []
    primary, replica, _ = form(with_disks(make_node, faulty_calls, disks), 1, 1, 1, cluster_node_timeout=NEVER)
    disks[1].set("pwritev fail %d" % errno.ENOSPC)
    assert primary.call("SET", "b", 1) == b"OK"
    await_in_sync(primary)
    disks[1].set()
    await_in_sync(primary, replica)


def test_the_doctor_names_a_voter_that_cannot_save_its_vote(make_node: MakeNode, faulty_calls: pathlib.Path) -> None:
    disks: list[faulty_disk.Disk] = []
    primary, replica, _ = form(with_disks(make_node, faulty_calls, disks), 1, 1, 1, cluster_node_timeout=2000)
    primary.call("SET", "b", "kept")
    disks[2].set("fsync fail %d" % errno.ENOSPC, "fdatasync fail %d" % errno.ENOSPC)
    primary.kill()
    doctor.await_findings(replica, "failover-without-majority", saying="Free space on the disk of")
    disks[2].set()
    await_value(await_primary([replica]), "b", b"kept")


@pytest.mark.slow
def test_sentinel_does_not_count_a_voter_that_cannot_save(make_node: MakeNode, faulty_calls: pathlib.Path) -> None:
    disks: list[faulty_disk.Disk] = []
    nodes = sentinels.form(with_disks(make_node, faulty_calls, disks))
    disk_of = {node: next(disk for disk in disks if disk.environment() == node.environment) for node in nodes}
    for node in nodes[1:]:
        disk_of[node].set("fsync fail %d" % errno.ENOSPC)
        with pytest.raises(resp.Error, match="saving"):
            node.call("CLUSTER", "SAVECONFIG")

    def verdict() -> str:
        try:
            return str(sentinels.ask(nodes[0], "CKQUORUM"))
        except resp.Error as error:
            return str(error)
    await_that(lambda: "NOQUORUM 1 usable" in verdict(), verdict)
    disk_of[nodes[1]].set()
    await_that(lambda: "OK 2 usable" in verdict(), verdict)


def test_a_quorum_timeout_that_is_too_short_or_unequal_is_reported(make_node: MakeNode) -> None:
    nodes = form_fast(make_node, 1)
    with pytest.raises(resp.Error, match="use at least 100"):
        nodes[2].call("CONFIG", "SET", "cluster-quorum-timeout", 1)
    nodes[2].call("CONFIG", "SET", "cluster-quorum-timeout", 100)
    doctor.await_findings(nodes[0], "unequal-setting", saying="cluster-quorum-timeout differs")


@pytest.mark.slow
def test_replicas_with_slow_disks_elect_one(make_node: MakeNode, faulty_calls: pathlib.Path) -> None:
    disks: list[faulty_disk.Disk] = []
    primary, *replicas = form(with_disks(make_node, faulty_calls, disks), 1, 2, cluster_node_timeout=6000)
    primary.call("SET", "b", "kept")
    for disk in disks[1:]:
        disk.set("fdatasync delay 600", "fsync delay 600")
    primary.kill()
    await_value(await_primary(replicas), "b", b"kept")


@pytest.mark.core
def test_a_stuck_primary_is_replaced_by_the_replica_that_owed_it_an_answer(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, cluster_node_timeout=3000, enable_debug_command="yes",
                               client_loops=1)
    primary.call("SET", "b", "kept")
    with primary.client() as writer, primary.client() as sleeper:
        replica.freeze()
        writer.send("SET", "{b}unconfirmed", 1)
        assert not writer.readable(0.5)
        sleeper.send("DEBUG", "SLEEP", 600)
        assert not sleeper.readable(0.2)
        replica.process.send_signal(signal.SIGCONT)
        await_value(await_primary([replica]), "b", b"kept")


def test_a_primary_whose_client_port_is_closed_is_replaced(make_node: MakeNode) -> None:
    wires: list[Wire] = []
    primary, replica, _ = form(with_wires(make_node, wires), 1, 1, 1, cluster_node_timeout=5000)
    await_verified(replica)
    primary.call("SET", "b", "kept")
    wires[0].stop_listening()
    wires[0].cut()
    await_value(await_primary([replica]), "b", b"kept")


@pytest.mark.slow
def test_a_winner_whose_client_port_is_closed_is_replaced(make_node: MakeNode) -> None:
    wires: list[Wire] = []
    primary, closed, healthy = form(with_wires(make_node, wires), 1, 2, cluster_node_timeout=8000)
    await_verified(closed)
    await_verified(healthy)
    primary.call("SET", "b", "kept")
    wires[1].stop_listening()
    healthy.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    primary.kill()
    await_primary([closed])
    healthy.call("CONFIG", "SET", "cluster-replica-no-failover", "no")
    await_value(await_primary([healthy]), "b", b"kept")


@pytest.mark.slow
@pytest.mark.parametrize("password", ["", "secret"])
def test_maxclients_does_not_lock_out_a_replica(make_node: MakeNode, password: str) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, cluster_node_timeout=NEVER)
    with primary.client() as admin:
        admin.call("CONFIG", "SET", "maxclients", 1, "requirepass", password)
        replica.call("CONFIG", "SET", "masterauth", password)
        replica.call("CLIENT", "KILL", "TYPE", "master")
        assert admin.call("SET", "b", 1) == b"OK"
        with pytest.raises(resp.Error, match="^ERR max number of clients reached"):
            primary.call("PING")
        with primary.client() as idle:
            assert idle.at_end()
