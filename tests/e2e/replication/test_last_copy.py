"""A replica checks who its primary is, and does not give up the last copy of the data."""

import contextlib
import os
import pathlib
import shutil
from collections.abc import Callable, Iterator
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.doctor import apply, await_findings
from support.lost_data import (KEYS, TAGS, Make, await_following, await_primary, await_status, lose_data, origin, shard,
                               write)
from support.replicas import caught_up, follow, frozen, linked, replication, served
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]


@contextlib.contextmanager
def stopped(node: harness.Node) -> Iterator[None]:
    node.kill()
    yield
    node.start()


def keys_in(make_node: Make, folder: pathlib.Path, **directives: Any) -> int:
    node = make_node(**directives)
    shutil.copytree(folder, node.folder, dirs_exist_ok=True)
    return node.start().call("DBSIZE")


@pytest.mark.core
def test_a_new_node_at_the_address_of_the_primary_is_not_followed(make_node: Make) -> None:
    primary, replica = shard(make_node)
    primary.kill()
    stranger = make_node(port=primary.port, storage_shards=2, appendonly="yes").start()
    await_that(lambda: linked(replica) and replica.call("DBSIZE") == 0 or
               stranger.node_id() in replication(replica).get("flow0_error", ""))
    assert replica.call("DBSIZE") == KEYS and replication(stranger)["connected_slaves"] == "0"


def test_a_restarted_primary_fetches_nothing_from_a_new_node_at_the_address_of_its_replica(make_node: Make) -> None:
    primary, replica = shard(make_node)
    replica.kill()
    stranger = make_node(port=replica.port, storage_shards=5, appendonly="yes").start()
    lose_data(primary)
    assert "the node at this address is " + stranger.node_id() in primary.log_text()
    assert primary.call("CONFIG", "GET", "storage-shards")[1] == b"2"


@pytest.mark.parametrize("primaries, appendonly, away", [pytest.param(1, "no", frozen, marks=pytest.mark.core),
                                                         (3, "yes", frozen), (1, "yes", stopped)])
def test_the_replica_replaces_a_primary_that_has_lost_its_data(make_node: Make, primaries: int, appendonly: str,
                                                               away: Callable[..., Any]) -> None:
    primary, replica, *_ = shard(make_node, primaries, appendonly=appendonly, cluster_replica_validity_factor=0)
    with away(replica):
        lose_data(primary)
        write(primary, 7, "meanwhile")
    await_primary(replica)
    await_following(primary, replica, KEYS)
    assert replication(replica)["holds_last_copy"] == "0"
    if appendonly == "yes":
        assert keys_in(make_node, primary.folder / "before-sync", appendonly="yes") == 7


def test_a_primary_that_returns_with_another_number_of_storage_shards_is_replaced(make_node: Make) -> None:
    primary, replica = shard(make_node, cluster_replica_validity_factor=0)
    with frozen(replica):
        primary.directives["storage_shards"] = 3
        lose_data(primary)
    await_primary(replica)
    await_following(primary, replica, KEYS)


@pytest.mark.parametrize("elected", [False, True], ids=["follows", "is-elected"])
def test_a_second_replica_that_is_empty_does_not_win(make_node: Make, elected: bool) -> None:
    primary, full, empty, *_ = shard(make_node, 3, 2, appendonly="no", cluster_replica_validity_factor=0,
                                     cluster_allow_replica_migration="no")
    with frozen(full):
        with stopped(empty):
            primary.kill()
            primary.start()
        await_primary(primary)
        write(primary, 7, "meanwhile")
        await_following(empty, primary, 7)
        if elected:
            assert empty.call("CLUSTER", "FAILOVER") == b"OK"
            await_primary(empty)
            await_following(primary, empty, 7)
            primary.kill()
    await_primary(full)
    await_following(empty, full, KEYS)


def test_the_replica_that_takes_over_fetches_what_another_has_beyond_it(make_node: Make) -> None:
    primary, ahead, behind, *_ = shard(make_node, 3, 2, cluster_replica_validity_factor=0,
                                       cluster_allow_replica_migration="no")
    behind.kill()
    write(primary, 50, "later")
    caught_up(primary, ahead)
    for node in (primary, ahead):
        node.kill()
    shutil.rmtree(primary.folder / "appendonlydir")
    primary.start()
    await_primary(primary)
    # The replica that is behind notices the loss first.
    ahead.directives["masterauth"] = "prevents-synchronization"
    ahead.start()
    behind.directives["masterauth"] = "prevents-synchronization"
    behind.start()
    clusters.await_voters([primary, ahead, behind])
    assert behind.call("CONFIG", "SET", "masterauth", "") == b"OK"
    await_primary(behind)
    assert ahead.call("CONFIG", "SET", "masterauth", "") == b"OK"
    await_following(ahead, behind, KEYS + 50)


@pytest.mark.parametrize("choice", ["serve", "discard"])
def test_a_replica_that_must_not_take_over_waits_for_the_operator(make_node: Make, choice: str) -> None:
    primary, replica = shard(make_node, cluster_replica_no_failover="yes")
    with frozen(replica):
        lose_data(primary)
        write(primary, 7, "meanwhile")
    status = await_status(replica, "cluster-replica-no-failover")
    assert "CLUSTER REPLICATE " + primary.node_id() in status and status in replica.log_text()
    for words in (("RESET",), ("REPLICATE", "NO", "ONE")):
        with pytest.raises(resp.Error, match="last copy"):
            replica.call("CLUSTER", *words)
    assert replica.call("DBSIZE") == KEYS and replication(replica)["holds_last_copy"] == "1"
    if choice == "serve":
        apply(*await_findings(primary, "primary-lost-data"))
        await_following(primary, replica, KEYS)
    else:
        assert replica.call("CLUSTER", "REPLICATE", primary.node_id()) == b"OK"
        await_following(replica, primary, 7)
        assert keys_in(make_node, replica.folder / "before-sync", appendonly="yes") == KEYS


@pytest.mark.parametrize("snapshot", ["newer", "older"])
def test_a_primary_that_restarts_from_a_snapshot_is_replaced_only_by_a_newer_copy(make_node: Make,
                                                                                  snapshot: str) -> None:
    primary, replica = shard(make_node, appendonly="no")
    if snapshot == "older":
        primary.call("SAVE")
        await_that(lambda: int(primary.call("TIME")[0]) > primary.call("LASTSAVE") + 1)
        write(primary, 5, "later")
        caught_up(primary, replica)
    with frozen(replica):
        if snapshot == "newer":
            primary.call("FLUSHALL")
            write(primary, 7, "later")
            primary.call("CONFIG", "SET", "rdb-dialect", "valkey")  # saves no position, so only the time tells
            primary.call("SAVE")
        primary.kill()
        primary.start()
        await_that(lambda: primary.call("DEL", TAGS[0]) == 0, primary.log_text)
        write(primary, 1, "after")
    if snapshot == "older":
        await_following(primary, replica, KEYS + 5)
    else:
        await_status(replica, "snapshot that may be newer")
        assert replica.call("CLUSTER", "REPLICATE", primary.node_id()) == b"OK"
        await_following(replica, primary, 8)


def backdate(replica: harness.Node) -> None:
    """The stopped replica last heard from its primary an hour earlier."""
    path = replica.folder / "data-origin"
    header, *lines = path.read_text().splitlines()
    older = ["%s %d" % (line.rpartition(" ")[0], int(line.split()[-1]) - 3600000) for line in lines]
    path.write_text("\n".join([header, *older, ""]))


def test_a_copy_that_is_too_old_is_kept_but_does_not_take_over(make_node: Make) -> None:
    primary, replica = shard(make_node)
    with stopped(replica):
        backdate(replica)
        lose_data(primary)
    await_status(replica, "cluster-replica-validity-factor")
    assert replica.call("DBSIZE") == KEYS


def test_a_backup_is_restored_once_the_replicas_have_no_data(make_node: Make) -> None:
    primary, replica = shard(make_node)
    assert primary.call("SAVE") == b"OK"
    write(primary, 50, "later")
    caught_up(primary, replica)
    for node in (replica, primary):
        node.kill()
        (node.folder / "appendonlydir").rename(node.folder / "discarded")
    primary.start()
    replica.start()
    served(primary)
    await_following(replica, primary, KEYS)


def test_a_primary_that_has_switched_its_log_is_followed(make_node: Make) -> None:
    primary, replica = shard(make_node)
    with stopped(replica):
        assert primary.call("CONFIG", "SET", "appendonly", "no") == b"OK"
        write(primary, 50, "later")
    await_following(replica, primary, KEYS + 50)
    assert not (replica.folder / "before-sync").exists()


def test_a_replica_that_is_too_far_behind_is_synchronized_after_a_restart_of_the_primary(make_node: Make) -> None:
    primary, replica = shard(make_node)
    with stopped(replica):
        write(primary, 50, "later")
        primary.call("BGREWRITEAOF")
        await_that(lambda: primary.info("persistence")["aof_rewrite_in_progress"] == "0" and
                   not list(primary.folder.glob("appendonlydir/*/incr.1.aof")))
        primary.kill()
        primary.start()
    await_following(replica, primary, KEYS + 50)
    assert "full synchronization done" in replica.log_text().rpartition("replica of")[2]
    assert not (replica.folder / "before-sync").exists()


def test_a_replica_can_be_moved_to_an_empty_shard(make_node: Make) -> None:
    _, replica, other = shard(make_node, 2)
    assert replica.call("CLUSTER", "REPLICATE", other.node_id()) == b"OK"
    await_following(replica, other, 0)
    assert not (replica.folder / "before-sync").exists()


def test_a_replica_that_is_moved_away_with_the_last_copy_keeps_its_files(make_node: Make) -> None:
    primary, replica, other = shard(make_node, 2, cluster_replica_no_failover="yes")
    with frozen(replica):
        lose_data(primary)
    await_status(replica, "cannot take over")
    assert replica.call("CLUSTER", "REPLICATE", other.node_id()) == b"OK"
    await_following(replica, other, 0)
    assert keys_in(make_node, replica.folder / "before-sync", appendonly="yes") == KEYS


@pytest.mark.parametrize("factor", [0, 10])
@pytest.mark.core
def test_a_restarted_replica_is_elected_while_its_primary_is_down(make_node: Make, factor: int) -> None:
    primary, replica, *_ = shard(make_node, 3, cluster_replica_validity_factor=factor)
    with stopped(replica):
        primary.kill()
        if factor == 0 and origin(replica):
            backdate(replica)
    await_primary(replica)
    assert replica.call("DBSIZE") == KEYS


def test_an_idle_replica_keeps_the_age_of_its_data_up_to_date(make_node: Make) -> None:
    _, replica = shard(make_node)
    for _ in range(3):
        before = origin(replica)
        await_that(lambda: origin(replica) != before)


@pytest.mark.parametrize("reason", ["validity-factor", "not complete"])
def test_a_restarted_replica_with_old_or_foreign_data_is_not_elected(make_node: Make, reason: str) -> None:
    primary, replica, other, _ = shard(make_node, 3, cluster_allow_replica_migration="no")
    if reason == "validity-factor":
        with stopped(replica):
            primary.kill()
            backdate(replica)
    else:
        other_id = other.node_id()
        other.kill()
        assert replica.call("CLUSTER", "REPLICATE", other_id) == b"OK"
        replica.kill()
        replica.start()
    await_that(lambda: reason in str(replica.call("CLUSTER", "EVENTS")) and
               any(",fail " in line for line in replica.call("CLUSTER", "NODES").decode().splitlines()))
    assert replication(replica)["role"] == "slave"


def test_a_primary_does_not_fetch_the_data_of_another_shard(make_node: Make) -> None:
    _, replica, other = shard(make_node, 2)
    assert replica.call("CONFIG", "SET", "masterauth", "prevents-synchronization") == b"OK"
    assert replica.call("CLUSTER", "REPLICATE", other.node_id()) == b"OK"
    await_that(lambda: other.call("CLUSTER", "REPLICAS", other.node_id()))
    assert other.call("CLUSTER", "SAVECONFIG") == b"OK"
    other.kill()
    shutil.rmtree(other.folder / "appendonlydir")
    other.start()
    await_that(lambda: other.call("DBSIZE") >= 0)
    assert "asking the 1 replicas" in other.log_text() and other.call("DBSIZE") == 0


@pytest.mark.core
def test_the_keys_of_a_lost_slot_stay_while_its_new_owner_is_down(make_cluster: Callable[..., Any]) -> None:
    loser, down, running = make_cluster(3, cluster_node_timeout=1000, client_loops=1)
    write(loser, len(TAGS))
    for slot, winner in enumerate((down, running)):
        loser.call("CLUSTER", "SETSLOT", slot, "MIGRATING", winner.node_id())  # postpones the deletion
        winner.call("CLUSTER", "SETSLOT", slot, "NODE", winner.node_id())
        await_that(lambda: [slot, slot, winner.port] in [[*r[:2], r[2][1]] for r in loser.call("CLUSTER", "SLOTS")])
    with stopped(down):
        await_that(lambda: b"fail" in loser.call("CLUSTER", "NODES"))
        for slot in range(2):
            loser.call("CLUSTER", "SETSLOT", slot, "STABLE")
        await_that(lambda: loser.call("CLUSTER", "COUNTKEYSINSLOT", 1) == 0)
        assert loser.call("CLUSTER", "COUNTKEYSINSLOT", 0) == 1
    await_that(lambda: loser.call("CLUSTER", "COUNTKEYSINSLOT", 0) == 0)


def test_outside_a_cluster_the_replaced_files_are_kept(make_alone: Make, make_node: Make) -> None:
    primary, replica = make_alone(save="").start(), make_alone(save="").start()
    follow(replica, primary)

    def restart_empty() -> None:
        primary.kill()
        shutil.rmtree(primary.folder / "appendonlydir", ignore_errors=True)
        primary.start()
        if primary.directives["appendonly"] == "yes":  # Only a cache is followed without the operator's consent.
            replica.call("REPLICAOF", "NO", "ONE")
            follow(replica, primary)
        await_that(lambda: replication(replica)["master_replid"] == replication(primary)["master_replid"])
        await_following(replica, primary, 0)

    for keys in (KEYS, 7):
        write(primary, keys)
        # Larger than the steps in which replaced files are freed.
        primary.call("SET", "large", os.urandom(33 << 20) if keys == 7 else "")
        caught_up(primary, replica)
        if replica.directives["appendonly"] == "no":
            assert replica.call("SAVE") == b"OK"
        restart_empty()
        restart_empty()  # an empty data set does not displace the kept one
        assert keys_in(make_node, replica.folder / "before-sync", cluster_enabled="no") == keys + 1
    assert [path.name for path in replica.folder.glob("before-sync*")] == ["before-sync"]
    assert "the previous files are kept in" in replica.log_text()
