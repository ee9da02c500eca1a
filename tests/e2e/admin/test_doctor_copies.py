"""CLUSTER DOCTOR compares the copies of a shard, and every node advises promoting the best one."""

import os
import shutil
from collections.abc import Callable
from typing import Any

import pytest

import sanitizers
from conftest import skein_only
from support import clusters, doctor, harness, quorum
from support.doctor import KEYS, apply, await_findings, expect_keys, target, write_keys
from support.lost_data import await_status, lose_data, origin
from support.replica_groups import view
from support.replicas import caught_up, linked
from support.waits import await_that

pytestmark = skein_only
Factory = Callable[..., Any]
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")
MANUAL = {"appendonly": "yes", "storage_shards": 2, "cluster_replica_no_failover": "yes"}


def move_to_new_storage(node: harness.Node) -> None:
    shutil.copytree(node.folder.rename(node.folder.with_suffix(".old")), node.folder)


def recover_moved_cluster(groups: list[tuple[harness.Node, list[harness.Node]]], previous: str | None = None) -> None:
    """The replicas stop first, so only the primaries have all writes."""
    primaries, replicas = [primary for primary, _ in groups], [its[0] for _, its in groups]
    for primary, replica, tag in zip(primaries, replicas, "ba"):
        quorum.await_in_sync(primary, replica)
        write_keys(primary, tag=tag)
        quorum.cut_replication(replica)
    for primary, tag in zip(primaries, "ba"):
        quorum.await_in_sync(primary)
        write_keys(primary, prefix="late", tag=tag)
    for node in replicas + primaries:
        node.kill()
    for node in replicas + primaries:
        move_to_new_storage(node)
        if previous and node in primaries:
            node.binary = previous
        node.start()
    # From then on, each primary sees the other shard's outage too.
    for one, other in (primaries, reversed(primaries)):
        await_that(lambda: view(one)[other.node_id()][0] & {"fail", "fail?"})
    for node in replicas + primaries:
        found = await_findings(node, "no-in-sync-copy", 2, saying="(replica, %d keys" % KEYS)
        assert {target(finding) for finding in found} == {primary.port for primary in primaries}, found
    for finding in found:
        assert b"No reachable copy has a write" in finding[b"may-lose"]
        apply(finding)
    for primary, replica, tag in zip(primaries, replicas, "ba"):
        expect_keys(primary, 2 * KEYS, tag)
        await_that(lambda: replica.call("DBSIZE") == 2 * KEYS)


@pytest.mark.core
@doctor.remedy("no-in-sync-copy", "CLUSTER FAILOVER TAKEOVER ACCEPT-DATA-LOSS")
def test_a_cluster_on_new_storage_keeps_every_write(make_groups: Factory) -> None:
    # The doctor calls a copy unreachable after a node timeout, and a sanitizer can silence a node for a second.
    recover_moved_cluster(make_groups((1, 1), **quorum.SETTINGS | {"cluster_node_timeout": 1000 * sanitizers.SLOWDOWN}))


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="SKEIN_PREVIOUS_NODE is not set")
def test_primaries_of_the_previous_release_are_compared(make_groups: Factory) -> None:
    recover_moved_cluster(make_groups((1, 1), **quorum.SETTINGS), PREVIOUS)


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["memory", "disk", "replica"])
@doctor.remedy("failover-blocked", "CLUSTER FAILOVER FORCE")
def test_the_replica_with_more_writes_is_promoted(make_groups: Factory, mode: str) -> None:
    settings = {**MANUAL, "write_commit": mode, "appendonly": "no" if mode == "memory" else "yes"}
    ((primary, (behind, ahead)),) = make_groups((2,), **settings)
    clusters.await_voters([primary, behind, ahead])
    write_keys(primary, replicas=2)
    quorum.cut_replication(behind)
    write_keys(primary, prefix="late", replicas=1)
    primary.kill()
    for node in (behind, ahead):
        (finding,) = await_findings(node, "failover-blocked", saying="%d keys" % (2 * KEYS))
        assert b"bytes behind); 127.0.0.1:%d (unreachable)" % primary.port in finding[b"fix"]
        assert target(finding) == ahead.port
    apply(finding)
    expect_keys(ahead, 2 * KEYS)


@pytest.mark.slow
@doctor.remedy("failover-without-majority", "CLUSTER FAILOVER TAKEOVER")
def test_a_longer_log_of_an_earlier_primary_is_not_preferred(make_groups: Factory) -> None:
    (first, (second, longer, newer)), (other, _), (third, _) = make_groups((3, 0, 0), **MANUAL,
                                                                           cluster_allow_replica_migration="no")
    write_keys(first, replicas=3)
    for node in (second, newer):
        quorum.cut_replication(node)
    write_keys(first, prefix="abandoned", replicas=1)
    quorum.cut_replication(longer)
    first.kill()
    second.call("CLUSTER", "FAILOVER", "TAKEOVER")
    newer.call("CONFIG", "SET", "masterauth", "")
    write_keys(second, 5, "new", replicas=1)
    await_that(lambda: all(view(node)[longer.node_id()][1] == second.node_id() for node in (longer, newer, other)))
    second.kill()
    third.freeze()
    for node in (longer, newer, other):
        (finding,) = await_findings(node, "failover-without-majority")
        assert target(finding) == newer.port
        assert b"diverged" in finding[b"fix"] and b":%d loses " % longer.port in finding[b"may-lose"]
    apply(finding)
    third.kill()
    third.start()
    expect_keys(newer, KEYS + 5)


@pytest.mark.slow
@doctor.remedy("primary-lost-data", "CLUSTER FAILOVER")
def test_only_the_best_replica_replaces_an_emptied_primary(make_groups: Factory) -> None:
    ((primary, replicas),) = make_groups((2,), **MANUAL, save="")
    behind, ahead = replicas
    write_keys(primary, replicas=2)
    await_that(lambda: all(origin(node).count(primary.node_id()) == 2 for node in replicas))
    behind.kill()
    write_keys(primary, prefix="late")
    caught_up(primary, ahead)
    ahead.terminate()
    primary.kill()
    for node in (primary, *replicas):
        node.directives["masterauth"] = "prevents-synchronization"
    for node in replicas:
        node.start()
    lose_data(primary)
    for node in (primary, *replicas):
        node.call("CONFIG", "SET", "masterauth", "")
    for node in replicas:
        await_status(node, "CLUSTER DOCTOR")
    for node in (primary, *replicas):
        (finding,) = await_findings(node, "primary-lost-data", saying="CLUSTER FAILOVER")
        assert target(finding) == ahead.port and b"(primary, 0 keys, unrelated history)" in finding[b"fix"]
    apply(finding)
    expect_keys(ahead, 2 * KEYS)


def test_a_stale_replica_is_preferred_to_an_emptied_primary(make_node: Factory) -> None:
    primary, replica, _ = nodes = quorum.form(make_node, 1, 1, 1)
    write_keys(primary)
    replica.kill()
    quorum.await_in_sync(primary)
    primary.kill()
    shutil.rmtree(primary.folder / "appendonlydir")
    primary.start()
    replica.start()
    for node in nodes:
        (finding,) = await_findings(node, "no-in-sync-copy", saying="(replica, %d keys" % KEYS)
        assert target(finding) == replica.port
    apply(finding)
    expect_keys(replica)
    await_that(lambda: linked(primary) and primary.call("DBSIZE") == KEYS)


@pytest.mark.slow
@doctor.remedy("slots-unassigned", "CLUSTER DOCTOR")
def test_the_slots_of_a_forgotten_primary_go_to_its_replica(make_groups: Factory) -> None:
    (primary, (replica,)), (other, _) = make_groups((1, 0), **MANUAL)
    write_keys(primary, replicas=1)
    forgotten = primary.node_id()
    primary.kill()
    other.call("CLUSTER", "FORGET", forgotten)
    (finding,) = await_findings(other, "slots-unassigned")
    assert target(finding) == replica.port
    apply(finding)
    apply(await_findings(replica, "", saying="CLUSTER FAILOVER")[0])
    expect_keys(replica)
