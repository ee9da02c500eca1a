"""Switching the AOF and restarting from an RDB file do not need a full synchronization, and are safe without one."""

import os
import pathlib
import shutil
from collections.abc import Callable
from typing import Any

import pytest

import launcher
from conftest import skein_only
from support import clusters, doctor, harness, random_writes
from support.lost_data import KEYS, await_following, await_primary, await_status, shard, write
from support.replicas import Load, caught_up, follow, frozen, linked, replication, same
from support.waits import await_that

pytestmark = skein_only
Make = Callable[..., harness.Node]
SNAPSHOTS: dict[str, Any] = {"appendonly": "no", "save": "3600 1"}
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE", "")


def chain(make_node: Make, length: int = 2) -> list[harness.Node]:
    nodes = [make_node(cluster_enabled="no", **SNAPSHOTS).start()]
    write(nodes[0])
    while len(nodes) < length:
        nodes.append(make_node(cluster_enabled="no", replicaof=("127.0.0.1", nodes[-1].port), **SNAPSHOTS).start())
        await_that(lambda: linked(nodes[-1]))
    reset_counts(*nodes)
    return nodes


def reset_counts(*nodes: harness.Node) -> None:
    for node in nodes:
        node.call("CONFIG", "RESETSTAT")


def full_syncs(*nodes: harness.Node) -> int:
    return sum(int(node.info("stats")["sync_full"]) for node in nodes)


def switch(node: harness.Node, value: str) -> None:
    enabled = node.log_text().count("appendonly is yes")
    assert node.call("CONFIG", "SET", "appendonly", value) == b"OK"
    await_that(lambda: value == "no" or node.log_text().count("appendonly is yes") > enabled, node.log_text)


def restart(node: harness.Node) -> None:
    assert node.terminate() == 0
    node.start()


@pytest.mark.parametrize("which", range(3), ids=["primary", "middle", "last"])
def test_switching_the_aof_interrupts_no_flow(make_node: Make, which: int) -> None:
    nodes = chain(make_node, 3)
    load = Load(nodes[0])
    for value in ("yes", "no", "yes"):
        switch(nodes[which], value)
        load.reach(50)
    load.stop()
    same(nodes[0], nodes[2])
    assert full_syncs(*nodes) == 0 and {node.info("stats")["sync_partial_ok"] for node in nodes} == {"0"}
    nodes[which].call("CONFIG", "SET", "save", "")
    nodes[which].directives["appendonly"] = "yes"
    restart(nodes[which])
    write(nodes[0], 5, "later")
    same(nodes[0], nodes[2])
    assert full_syncs(*nodes) == 0


def test_a_cancelled_switch_interrupts_no_flow(make_node: Make) -> None:
    primary, replica = shard(make_node, appendonly="no")
    reset_counts(primary)
    for number, node in enumerate((primary, replica)):
        node.call("CONFIG", "SET", "snapshot-max-rate", 1)
        for value in ("yes", "no"):
            assert node.call("CONFIG", "SET", "appendonly", value) == b"OK"
            write(primary, 6, "%s%d" % (value, number))
    await_following(replica, primary, KEYS + 24)
    assert full_syncs(primary) == 0


@pytest.mark.parametrize("which", range(3), ids=["primary", "middle", "last"])
def test_a_clean_restart_continues(make_node: Make, which: int) -> None:
    nodes = chain(make_node, 3)
    nodes[0].call("FUNCTION", "LOAD", "#!lua name=one\nredis.register_function('one', function() return 1 end)")
    for round_ in range(2):
        restart(nodes[which])
        write(nodes[0], 5, "round%d" % round_)
        same(nodes[0], nodes[2])
        assert full_syncs(*nodes) == 0 and all(len(node.call("FUNCTION", "LIST")) == 1 for node in nodes)


@pytest.mark.slow
def test_a_rolling_restart_of_a_shard_continues(make_node: Make) -> None:
    first, second = shard(make_node, **SNAPSHOTS)
    reset_counts(first)
    for number, (node, primary) in enumerate([(second, first), (first, second), (second, first)], 1):
        restart(node)
        await_primary(primary)
        write(primary, 6, "round%d" % number)
        await_following(node, primary, KEYS + 6 * number)
        assert full_syncs(first, second) == 0
        clusters.await_voters([first, second])


@pytest.mark.slow
def test_a_restart_of_a_whole_shard_continues(make_node: Make) -> None:
    primary, replica = shard(make_node, cluster_replica_no_failover="yes", **SNAPSHOTS)
    assert primary.terminate() == 0 and replica.terminate() == 0
    await_primary(primary.start())
    write(primary, 6, "later")
    await_following(replica.start(), primary, KEYS + 6)
    assert full_syncs(primary) == 0


def test_an_older_snapshot_of_a_replica_gets_each_write_once(make_node: Make) -> None:
    primary, middle, last = chain(make_node, 3)
    primary.call("RPUSH", "list", "a")
    caught_up(primary, middle)
    middle.call("SAVE")
    primary.call("RPUSH", "list", "b")
    caught_up(primary, last)
    middle.kill()
    with frozen(primary):
        middle.start()
        await_that(lambda: "behind its own replica" in middle.log_text() or full_syncs(middle))
    primary.call("RPUSH", "list", "c")
    caught_up(primary, last)
    assert middle.call("LRANGE", "list", 0, -1) == last.call("LRANGE", "list", 0, -1) == [b"a", b"b", b"c"]
    assert full_syncs(primary, middle) == 0


def await_time(node: harness.Node, unix_seconds: int) -> None:
    await_that(lambda: int(node.call("TIME")[0]) > unix_seconds)


@pytest.mark.slow
def test_only_the_primary_expires_the_keys_of_a_snapshot(make_node: Make) -> None:
    primary, replica = chain(make_node)
    expiry = int(primary.call("TIME")[0]) + 3
    for key in ("kept", "expired"):
        primary.call("SET", key, "v", "EXAT", expiry)
    caught_up(primary, replica)
    replica.call("SAVE")
    kept = primary.call("PERSIST", "kept")
    replica.kill()
    await_time(primary, expiry)
    await_following(replica.start(), primary, KEYS + kept)
    primary.call("SET", "expired", "v", "EX", 1)
    assert full_syncs(primary) == 0 and primary.terminate() == 0
    await_time(replica, int(replica.call("TIME")[0]) + 1)
    await_following(replica, primary.start(), KEYS + kept)
    assert full_syncs(primary) == 0


def test_two_nodes_that_start_from_one_snapshot_are_told_apart(make_node: Make) -> None:
    primary, replica = chain(make_node)
    restart(primary)
    twin = make_node(cluster_enabled="no", **SNAPSHOTS)
    twin.folder.mkdir(exist_ok=True)
    shutil.copy(primary.folder / "dump.rdb", twin.folder)
    twin.start().call("SET", "k", "b")
    primary.call("SET", "k", "a")
    same(primary, replica)
    follow(replica, twin)
    await_that(lambda: replica.call("GET", "k") == b"b")


def test_a_position_does_not_apply_to_another_storage_shard_count(make_node: Make) -> None:
    primary, replica = shard(make_node, **SNAPSHOTS)
    reset_counts(primary)
    replica.directives["storage_shards"] = 3
    restart(replica)
    await_following(replica, primary, KEYS)
    assert full_syncs(primary) == 2


def outdate_files(primary: harness.Node, replica: harness.Node) -> None:
    """The primary's files lack 6 keys that the replica has."""
    if primary.directives["appendonly"] == "yes":
        switch(primary, "no")
    else:
        primary.call("SAVE")
        await_time(primary, primary.call("LASTSAVE") + 1)
    write(primary, 6, "later")
    caught_up(primary, replica)


@pytest.mark.slow
@pytest.mark.parametrize("appendonly", ["no", "yes"], ids=["snapshot", "disabled-aof"])
def test_a_primary_with_outdated_files_does_not_truncate_its_replica(make_node: Make, appendonly: str) -> None:
    primary, replica = shard(make_node, appendonly=appendonly, cluster_replica_validity_factor=0)
    outdate_files(primary, replica)
    with frozen(replica):
        primary.kill()
        await_primary(primary.start())
    await_following(primary, replica, KEYS + 6)


@pytest.mark.slow
def test_a_second_crash_does_not_hide_that_the_aof_was_disabled(make_node: Make) -> None:
    primary, replica = shard(make_node, cluster_replica_validity_factor=0)
    outdate_files(primary, replica)
    with frozen(replica):
        primary.kill()
        primary.directives["cluster_node_timeout"] = 600000
        assert replication(primary.start())["master_catching_up"] == "1"
        primary.kill()
        primary.directives["cluster_node_timeout"] = 2000
        await_primary(primary.start())
    await_following(primary, replica, KEYS + 6)


@pytest.mark.slow
@pytest.mark.parametrize("first", ["replica", "primary", "primary with a write"])
def test_the_newer_snapshot_of_a_replica_survives(make_node: Make, first: str) -> None:
    primary, replica = shard(make_node, **SNAPSHOTS)
    outdate_files(primary, replica)
    assert replica.terminate() == 0
    primary.kill()
    if first == "replica":
        replica.start()
        primary.start()
        await_that(lambda: primary.call("DBSIZE") == KEYS + 6, primary.log_text)
    else:
        await_primary(primary.start())
        write(primary, int(first != "primary"), "new")
        await_time(primary, int(primary.call("TIME")[0]) + 1)  # By then, its logs have a time record.
        await_status(replica.start(), "CLUSTER DOCTOR")
        (finding,) = doctor.await_findings(primary, "primary-lost-data")
        assert (b"diverged" in finding[b"fix"]) == (first != "primary")
        doctor.apply(finding)
        await_following(primary, replica, KEYS + 6)


@pytest.mark.parametrize("dialect", ["redis", "valkey"])  # the latter saves no position
def test_the_newer_snapshot_of_a_primary_survives(make_node: Make, dialect: str) -> None:
    primary, replica = shard(make_node, **SNAPSHOTS)
    assert replica.terminate() == 0
    write(primary, 6, "later")
    primary.call("CONFIG", "SET", "rdb-dialect", dialect)
    primary.call("SAVE")
    primary.kill()
    replica.start()
    await_primary(primary.start())
    if dialect == "valkey":
        await_status(replica, "may be newer")
        replica.call("CLUSTER", "REPLICATE", primary.node_id())
    await_following(replica, primary, KEYS + 6)


@pytest.mark.parametrize("peer", random_writes.PEERS)
def test_other_servers_load_a_snapshot_with_a_position(make_node: Make, tmp_path: pathlib.Path, peer: str) -> None:
    primary, _ = chain(make_node)
    primary.call("SAVE")
    assert b"skein-position" in (primary.folder / "dump.rdb").read_bytes()
    (tmp_path / peer).mkdir()
    shutil.copy(primary.folder / "dump.rdb", tmp_path / peer)
    with launcher.Server(random_writes.binary(peer), tmp_path / peer) as server:
        assert server.call("DBSIZE") == KEYS


@pytest.mark.parametrize("commit", ["memory", "replica"])
def test_an_online_replica_counts_for_min_replicas_to_write(make_node: Make, commit: str) -> None:
    primary = make_node(cluster_enabled="no", appendonly="yes", write_commit=commit, min_replicas_to_write=1).start()
    make_node(cluster_enabled="no").start().call("REPLICAOF", "127.0.0.1", primary.port)
    await_that(lambda: "state=online" in replication(primary).get("slave0", ""))
    assert primary.call("SET", "k", "v") == b"OK"


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE; run ops/test --only upgrade")
@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_the_previous_release_follows_and_opens_the_files(make_node: Make, appendonly: str) -> None:
    primary, replica = chain(make_node)
    replica.binary = PREVIOUS
    restart(replica)
    await_following(replica, primary, KEYS)
    restart(primary)
    switch(primary, appendonly)
    write(primary, 5, "later")
    await_following(replica, primary, KEYS + 5)
    assert full_syncs(primary) == 0
    primary.binary, replica.binary = replica.binary, primary.binary
    primary.directives["appendonly"] = appendonly
    assert replica.terminate() == 0
    restart(primary)
    replica.start()
    await_following(replica, primary, KEYS + 5)
