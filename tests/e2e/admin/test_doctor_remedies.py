"""The remedies of CLUSTER DOCTOR for disks, passwords, limits and redundancy end their findings and keep every key."""

import contextlib
import errno
import os
import pathlib
import signal
from collections.abc import Callable
from typing import Any

import pytest

import faulty_disk
import resp
from conftest import skein_only
from support import clusters, doctor, harness, quorum, unsharded
from support.doctor import apply, await_findings, expect_keys, follow, write_keys
from support.replicas import linked
from support.waits import await_that

pytestmark = skein_only
Factory = Callable[..., Any]
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")
NEVER_MS = 600_000  # a node timeout with which no node is suspected during a test


@pytest.mark.parametrize("mode", ["quorum", "memory"])
@doctor.remedy("disk-error", "INFO persistence")
def test_full_disks_stop_only_their_shard(make_node: Factory, faulty_calls: pathlib.Path, tmp_path: pathlib.Path,
                                          mode: str) -> None:
    disk = faulty_disk.Disk(faulty_calls, tmp_path / "full", tmp_path / "faults")
    names = iter(["full-primary", "second", "third", "full-replica", "voter"])

    def make(**directives: Any) -> harness.Node:
        node: harness.Node = make_node(next(names), **directives)
        node.environment.update(disk.environment())
        return node

    primary, other, _, replica, _ = quorum.form(make, 3, 1, 1, write_commit=mode, cluster_node_timeout=2000)
    write_keys(primary, replicas=1)
    write_keys(other, tag="c")
    disk.set("pwritev fail %d" % errno.ENOSPC)
    blocked = [node.folder / "nodes.conf.new" for node in (primary, replica)]
    for path in blocked:
        await_that(lambda: path.mkdir() or True)
    for node, command in ((primary, ("SET", "b", 1)), (replica, ("CLUSTER", "SAVECONFIG"))):
        with pytest.raises(resp.Error):
            node.call(*command)
    expect_keys(other, tag="c")
    await_findings(other, "disk-error", saying=":%d cannot write to its disk (the AOF" % primary.port)
    found = await_findings(other, "disk-error", 2)
    assert "No space left" in str(found) and "nodes.conf" in str(found)
    disk.set()
    for path in blocked:
        path.rmdir()
    for finding in found:
        apply(finding)
    await_findings(other, "disk-error", 0)
    await_that(lambda: linked(primary) != linked(replica) and other.cluster_info()["cluster_slots_ok"] == "16384")
    expect_keys(replica if linked(primary) else primary)


@doctor.remedy("disk-error", "BGSAVE SCHEDULE", "BGREWRITEAOF")
def test_failed_saves_are_repeated(make_node: Factory, faulty_calls: pathlib.Path, tmp_path: pathlib.Path) -> None:
    node = make_node(cluster_bootstrap="yes", appendonly="yes", save="")
    disk = faulty_disk.Disk(faulty_calls, node.folder, tmp_path / "faults")
    node.environment.update(disk.environment())
    write_keys(node.start())
    for command, text in (("BGSAVE", "last snapshot"), ("BGREWRITEAOF", "last AOF rewrite")):
        disk.set("pwritev fail %d" % errno.ENOSPC)
        with contextlib.suppress(resp.Error):
            node.call(command)
        (finding,) = await_findings(node, "disk-error", saying=text)
        disk.set()
        write_keys(node)
        apply(finding)
        await_findings(node, "disk-error", 0)
    expect_keys(node)


@doctor.remedy("replica-auth", "CONFIG SET masterauth")
def test_a_replica_without_the_password_is_named(make_groups: Factory) -> None:
    ((primary, (replica,)),) = make_groups((1,))
    write_keys(primary, replicas=1)
    with primary.client() as client:
        client.call("CONFIG", "SET", "requirepass", "secret")
        client.call("AUTH", "secret")
        await_findings(replica, "replica-auth", saying="will be unable to reconnect")
        client.call("CLIENT", "KILL", "TYPE", "replica")
        apply(await_findings(replica, "replica-auth", saying="cannot authenticate")[0], NEW_PASSWORD="wrong")
        apply(await_findings(replica, "replica-auth", saying="is refused")[0], NEW_PASSWORD="secret")
        await_that(lambda: linked(replica))
        await_findings(replica, "replica-auth", 0)
    replica.call("CLUSTER", "FAILOVER")
    expect_keys(replica)


@doctor.remedy("replica-auth", "CONFIG SET cluster-secret")
def test_a_replica_with_another_secret_is_named(make_groups: Factory) -> None:
    old, new = "the-old-cluster-secret", "the-new-cluster-secret"
    ((primary, (replica,)),) = make_groups((1,), cluster_secret=old)
    write_keys(primary, replicas=1)
    replica.call("CONFIG", "SET", "cluster-secret", "%s %s" % (new, old))
    primary.call("CLIENT", "KILL", "TYPE", "replica")
    (finding,) = await_findings(primary, "replica-auth")
    assert b"cluster-secret differs" in finding[b"text"]
    apply(finding, NEW_SECRET=old)
    await_that(lambda: linked(replica))
    await_findings(primary, "replica-auth", 0)
    replica.call("CLUSTER", "FAILOVER")
    expect_keys(replica)


@doctor.remedy("slots-unassigned", "CLUSTER ADDSLOTSRANGE")
@doctor.remedy("cluster-down", "CLUSTER EVENTS")
@doctor.remedy("memory-limit", "CONFIG SET maxmemory")
@doctor.remedy("client-limit", "CONFIG SET maxclients")
def test_slots_and_limits(make_node: Factory) -> None:
    node = make_node(cluster_bootstrap="yes").start()
    write_keys(node)
    node.call("CLUSTER", "DELSLOTS", 0, 1, 9)
    follow(node, "cluster-down")
    follow(node, "slots-unassigned")
    node.call("CONFIG", "SET", "maxmemory", 1, "maxclients", 100)
    follow(node, "memory-limit", NEW_LIMIT="1gb")
    clients = [node.client() for _ in range(90)]
    follow(node, "client-limit", NEW_LIMIT=200)
    assert await_findings(node, "")[0][b"code"] == b"no-replica"
    for client in clients:
        client.close()
    expect_keys(node)


@pytest.mark.slow
@doctor.remedy("no-replica", "CLUSTER MEET", "CLUSTER REPLICATE")
@doctor.remedy("too-few-voters", "CLUSTER MEET", "CLUSTER REPLICATE")
@doctor.remedy("failover-disabled", "CONFIG SET cluster-replica-no-failover no")
def test_a_single_node_becomes_able_to_fail_over(make_node: Factory) -> None:
    primary = make_node(cluster_bootstrap="yes").start()
    replicas = [make_node(cluster_replica_no_failover="yes").start() for _ in range(2)]
    write_keys(primary)
    for code, replica in zip(("no-replica", "too-few-voters"), replicas):
        follow(primary, code, NEW_PORT=replica.port)
    (finding,) = await_findings(primary, "failover-disabled")
    apply(finding)
    for node in (primary, *replicas):
        await_findings(node, "", 0)
    clusters.await_voters([primary, *replicas])
    primary.kill()
    expect_keys(next(node for node in replicas if node.port == doctor.target(finding)))


@doctor.remedy("failover-disabled", "CONFIG SET cluster-replica-no-failover no replica-priority 100")
def test_a_replica_with_priority_0_becomes_able_to_fail_over(make_node: Factory) -> None:
    primary, *replicas = nodes = unsharded.form(make_node)
    write_keys(primary, replicas=2)
    for replica in replicas:
        replica.call("CONFIG", "SET", "replica-priority", 0)
    (finding,) = await_findings(primary, "failover-disabled", saying="replica-priority 100")
    apply(finding)
    for node in nodes:
        await_findings(node, "failover-disabled", 0)
    primary.kill()
    expect_keys(next(node for node in replicas if node.port == doctor.target(finding)))


@doctor.remedy("shard-in-one-zone", "CLUSTER MEET", "CLUSTER REPLICATE")
@doctor.remedy("majority-in-one-zone", "CLUSTER FAILOVER")
def test_copies_and_voters_are_spread_over_zones(make_groups: Factory, make_node: Factory) -> None:
    settings = {"cluster_allow_replica_migration": "no"}
    (primary, _), _, (third, _) = make_groups((1, 0, 0), availability_zone="a", **settings)
    third.call("CONFIG", "SET", "availability-zone", "b")
    write_keys(primary)
    new = make_node(availability_zone="c", **settings).start()
    follow(primary, "shard-in-one-zone", NEW_PORT=new.port)
    await_that(lambda: linked(new) and new.cluster_info()["cluster_state"] == "ok")
    apply(await_findings(third, "majority-in-one-zone", saying="CLUSTER FAILOVER")[0])
    expect_keys(new)
    await_findings(third, "", 0, saying="in-one-zone")


@doctor.remedy("voters-down", "CLUSTER FORGET")
def test_lost_voters_are_removed(make_groups: Factory) -> None:
    ((primary, replicas),) = make_groups((2,))
    write_keys(primary)
    await_findings(primary, "", 0)
    for replica in replicas:
        replica.kill()
    follow(primary, "voters-down")
    expect_keys(primary)


@pytest.mark.slow
@doctor.remedy("replication-stalled", "INFO replication persistence")
@doctor.remedy("not-ready", "INFO persistence replication")
@doctor.remedy("no-status", "INFO server")
@doctor.remedy("links-missing", "CLUSTER NODES")
def test_a_silent_primary_is_investigated(make_groups: Factory) -> None:
    ((primary, (replica,)),) = make_groups((1,), appendonly="yes", cluster_node_timeout=NEVER_MS)
    write_keys(primary, replicas=1)
    primary.freeze()
    follow(replica, "replication-stalled")
    replica.kill()
    follow(replica.start(), "not-ready")
    follow(replica, "links-missing")
    (finding,) = await_findings(replica, "no-status")
    primary.process.send_signal(signal.SIGCONT)
    apply(finding)
    assert await_findings(replica, "")[0][b"code"] == b"too-few-voters"
    expect_keys(primary)


@pytest.mark.slow
@doctor.remedy("replica-not-in-sync", "INFO replication persistence")
@doctor.remedy("one-in-sync-copy", "INFO replication")
@doctor.remedy("failover-pending", "CLUSTER FAILOVER FORCE")
def test_a_replica_catches_up_and_is_elected(make_node: Factory) -> None:
    primary, replica, voter = quorum.form(make_node, 1, 1, 1)
    quorum.cut_replication(replica)
    quorum.await_in_sync(primary)
    write_keys(primary)
    follow(voter, "replica-not-in-sync")
    follow(voter, "one-in-sync-copy")
    replica.call("CONFIG", "SET", "masterauth", "", "cluster-node-timeout", NEVER_MS)
    quorum.await_in_sync(primary, replica)
    primary.freeze()
    follow(voter, "failover-pending")
    await_that(lambda: replica.info("replication")["role"] == "master")
    replica.call("CONFIG", "SET", "cluster-node-timeout", 1000)
    expect_keys(replica)


@doctor.remedy("shard-stopped", "CLUSTER DOCTOR")
@doctor.remedy("quorum-stopping", "CLUSTER GETSLOTMIGRATIONS")
def test_a_primary_waits_for_its_voters(make_node: Factory) -> None:
    primary, *voters = nodes = quorum.form(make_node, 1, 0, 2)
    write_keys(primary)
    for node in nodes:
        node.kill()
    primary.directives["cluster_node_timeout"] = NEVER_MS
    follow(primary.start(), "shard-stopped")
    primary.call("CONFIG", "SET", "write-commit", "disk", "cluster-node-timeout", 1000)
    follow(primary, "quorum-stopping")
    for voter in voters:
        voter.directives["write_commit"] = "disk"
        voter.start()
    quorum.await_state(nodes, "off")
    expect_keys(primary)


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="SKEIN_PREVIOUS_NODE is not set")
@doctor.remedy("mixed-versions")
def test_an_upgrade_is_completed(make_node: Factory) -> None:
    old, new = make_node(binary=PREVIOUS, appendonly="yes").start(), make_node(appendonly="yes").start()
    clusters.form([old, new])
    write_keys(old)
    follow(new, "mixed-versions")
    old.terminate()
    old.binary = harness.BINARY
    expect_keys(old.start())
    await_findings(new, "mixed-versions", 0)
