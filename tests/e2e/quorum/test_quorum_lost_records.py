"""lost_records, which raises the alert SkeinWritesLost, counts only records that may have been acknowledged."""

import shutil
import signal

import pytest

from conftest import skein_only
from support import clusters, harness
from support.quorum import (PATIENT, MakeNode, await_in_sync, await_state, await_verified, await_writable,
                            cut_replication, form, logs)
from support.replicas import caught_up, linked, replication
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]


def lost_records(returned: harness.Node) -> int:
    await_that(lambda: linked(returned), lambda: logs([returned]))
    assert any(b"dropped-value" in path.read_bytes() for path in returned.folder.glob("lost-records-*.aof"))
    return int(replication(returned)["lost_records"])


def await_logged(primary: harness.Node) -> None:
    await_that(lambda: any(b"dropped-value" in path.read_bytes()
                           for path in primary.folder.glob("appendonlydir/shard-*/incr.*")))


def fail_over_during_a_write(primary: harness.Node, replica: harness.Node) -> None:
    """Leaves the primary frozen, with a record that the replica lacks."""
    cut_replication(replica)
    await_that(lambda: replication(primary)["connected_slaves"] == "0")
    with primary.client() as writer:
        writer.send("SET", "b", "dropped-value")
        await_logged(primary)
        primary.freeze()
        assert not writer.readable(0)
    replica.call("CONFIG", "SET", "masterauth", "", "cluster-quorum-timeout", 400)
    replica.call("CLUSTER", "FAILOVER", "FORCE")
    await_that(lambda: replication(replica)["role"] == "master", lambda: logs([replica]))
    await_writable(replica)


@pytest.mark.parametrize("restart", [False, True])
def test_an_election_loses_nothing(make_node: MakeNode, restart: bool) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **PATIENT)
    fail_over_during_a_write(primary, replica)
    if restart:
        primary.kill()
        primary.start()
    else:
        primary.process.send_signal(signal.SIGCONT)
    assert lost_records(primary) == 0 and replication(primary)["lost_bytes"] == "0"


def test_a_restart_of_both_copies_after_an_election_loses_nothing(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **PATIENT)
    fail_over_during_a_write(primary, replica)
    primary.kill()
    replica.kill()
    replica.directives.update(cluster_node_timeout=2000, cluster_quorum_timeout=400)
    await_writable(replica.start())
    assert lost_records(primary.start()) == 0


@pytest.mark.parametrize("mode", ["default", "quorum"])
def test_a_crash_of_all_copies_loses_nothing_if_two_of_them_agree(make_node: MakeNode, mode: str) -> None:
    primary, *replicas = form(make_node, 1, 2, write_commit=mode, **PATIENT)
    for replica in replicas:
        replica.kill()
        replica.directives.update(cluster_node_timeout=2000, cluster_quorum_timeout=400)
    with primary.client() as writer:
        writer.send("SET", "b", "dropped-value")
        await_logged(primary)
        primary.kill()
    for replica in replicas:
        replica.start()
    await_that(lambda: any(replication(replica)["role"] == "master" for replica in replicas), lambda: logs(replicas))
    await_writable(next(replica for replica in replicas if replication(replica)["role"] == "master"))
    assert lost_records(primary.start()) == 0


def test_a_primary_knows_what_it_has_not_acknowledged_whoever_replaces_it(make_node: MakeNode) -> None:
    """After a takeover, as after a restart, the new primary cannot tell that it has every acknowledged write."""
    first, second, _ = form(make_node, 1, 1, 1, **PATIENT)
    await_verified(second)
    await_that(lambda: second.call("CLUSTER", "FAILOVER"))
    await_writable(second)
    await_in_sync(first, second)
    cut_replication(first)
    await_that(lambda: replication(second)["connected_slaves"] == "0")
    with second.client() as writer:
        writer.send("SET", "b", "dropped-value")
        await_logged(second)
        second.freeze()
        assert not writer.readable(0)
    first.call("CLUSTER", "FAILOVER", "TAKEOVER", "ACCEPT-DATA-LOSS")
    await_writable(first)
    second.process.send_signal(signal.SIGCONT)
    assert lost_records(second) == 0


@pytest.mark.parametrize("mode", ["memory", "quorum"])
def test_a_later_election_does_not_hide_the_loss_of_a_takeover(make_node: MakeNode, mode: str) -> None:
    """With `memory`, the write is lost before quorum mode is switched on."""
    primary, *others = form(make_node, 1, 2, 1, write_commit=mode, cluster_node_timeout=2000)
    first, second = replicas = others[:2]
    for replica in replicas:
        caught_up(primary, replica)
        replica.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
        cut_replication(replica)
    await_that(lambda: replication(primary)["connected_slaves"] == "0")
    primary.call("SET", "b", "dropped-value")
    primary.kill()
    first.call("CLUSTER", "FAILOVER", "TAKEOVER", "ACCEPT-DATA-LOSS")
    for node in others:
        node.call("CONFIG", "SET", "masterauth", "", "write-commit", "quorum")
    await_state(others, "on")
    await_in_sync(first, second)
    await_verified(second)
    await_that(lambda: second.call("CLUSTER", "FAILOVER"))
    await_writable(second)
    primary.directives["write_commit"] = "quorum"
    assert lost_records(primary.start()) == 1


def test_undetected_damage_is_reported_by_the_copy_that_returns(make_node: MakeNode) -> None:
    primary, replica, voter = nodes = form(make_node, 1, 1, 1, cluster_node_timeout=3000, cluster_quorum_timeout=3000)
    backup = "%s.backup" % replica.folder
    replica.freeze()
    shutil.copytree(replica.folder, backup)
    replica.process.send_signal(signal.SIGCONT)
    voter.kill()  # it must not learn the committed offset
    primary.call("SET", "b", "dropped-value")
    replica.freeze()
    primary.kill()
    replica.kill()
    shutil.copytree(backup, replica.folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("nodes.conf*"))
    voter.start()
    await_writable(replica.start())
    assert replica.call("GET", "b") is None, logs(nodes)
    assert lost_records(primary.start()) == 1


def test_a_replica_that_was_reset_returns_without_a_loss(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **PATIENT)
    primary.call("SET", "b", 1)
    replica.call("CLUSTER", "RESET")
    clusters.introduce(replica, [primary])
    clusters.replicate(replica, primary)
    await_that(lambda: linked(replica) and replica.call("DBSIZE") == 1, lambda: logs([replica]))
    assert "has different records" in replica.log_text() and replication(replica)["lost_records"] == "0"
