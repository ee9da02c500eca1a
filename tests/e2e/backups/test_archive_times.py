"""A listed time restores exactly, whatever clocks and migrations have done."""

import os
import pathlib
import struct
import time

import pytest

from conftest import skein_only
from support import clusters, harness, migrations
from support.admin_tool import Factory, admin, admin_json, at
from support.backups import LIBRARY
from support.followers import TIMEOUT, periods, restore, standalone
from support.replicas import caught_up
from support.retention import moment
from support.waits import await_that

pytestmark = skein_only
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")


class Clock:
    """The wall clock of a node that has not been started yet."""

    def __init__(self, node: harness.Node, folder: pathlib.Path) -> None:
        library, self.control = folder / "skewed_clock.so", folder / "skew"
        source = harness.ROOT / "ops/chaos/targets/skewed_clock.c"
        harness.run(["gcc", "-shared", "-fPIC", "-o", library, source, "-ldl"])
        self.control.write_bytes(bytes(8))
        node.environment.update(LD_PRELOAD=str(library), SKEIN_CLOCK_CONTROL=str(self.control))

    def set(self, seconds: int) -> None:
        with self.control.open("r+b") as file:
            file.write(struct.pack("q", seconds))


@pytest.mark.slow
@pytest.mark.parametrize("step, watched", [(7200, True), (-7200, True), (7200, False)])
def test_a_clock_step_hides_no_later_write(make_node: Factory, follow: Factory, tmp_path: pathlib.Path,
                                           step: int, watched: bool) -> None:
    node, place = make_node(cluster_enabled="no", appendonly="yes"), tmp_path / "archive"
    clock = Clock(node, tmp_path)
    follower = follow(node.start(), place)
    node.call("INCR", "n")
    early = moment()
    follower.stop()
    if watched:
        follower = follow(node, place)
    clock.set(step)
    await_that(lambda: abs(int(node.call("TIME")[0]) - time.time()) > 3600)
    node.call("INCR", "n")
    if watched:
        follower.await_text("warning: the clock")
    clock.set(0)
    if not watched:
        follower = follow(node, place)
    follower.await_text("warning: the clock")
    follower.await_archived(moment())
    follower.stop()
    follower = follow(node, place)
    node.call("INCR", "n")
    moment()
    node.call("FLUSHALL")
    follower.stop()
    assert int(node.info("persistence")["last_archived_time"]) <= time.time()
    (changes,) = admin_json("backups", place)["changes"]
    assert changes["clock_steps"] and periods(place)[-1][1] <= moment()
    for when, value in (early, b"1"), (changes["flushes"][0]["restore_to"], b"3"), ("latest", None):
        restore(place, when, node)
        assert node.call("GET", "n") == value


@pytest.mark.slow
@pytest.mark.parametrize("restarted", ["node", "follower"])
def test_a_clock_that_is_corrected_between_two_connections_hides_no_earlier_time(
        make_node: Factory, follow: Factory, tmp_path: pathlib.Path, restarted: str) -> None:
    node, place = make_node(cluster_enabled="no", appendonly="yes"), tmp_path / "archive"
    clock = Clock(node, tmp_path)
    follower = follow(node.start(), place)
    node.call("INCR", "n")
    early = moment()
    follower.await_archived(early)
    node.call("INCR", "n")
    clock.set(-7200)
    follower.await_text("warning: the clock")
    if restarted == "node":
        node.terminate()
        clock.set(0)
        node.start()
    else:
        follower.stop()
        clock.set(0)
        follower = follow(node, place)
    node.call("INCR", "n")
    follower.await_archived(moment())
    follower.stop()
    for when, value in (early, b"1"), ("latest", b"3"):
        restore(place, when, node)
        assert node.call("GET", "n") == value


@pytest.mark.slow
def test_a_chain_that_began_under_a_slow_clock_hides_no_earlier_time(make_node: Factory, follow: Factory,
                                                                     tmp_path: pathlib.Path) -> None:
    node, place = make_node(cluster_enabled="no"), tmp_path / "archive"
    clock = Clock(node, tmp_path)
    follower = follow(node.start(), place)
    node.call("SET", "n", 1)
    early = moment()
    follower.await_archived(early)
    follower.stop()
    # The node has no AOF, so its chain cannot be continued after the restart.
    node.terminate()
    clock.set(-7200)
    node.start().call("SET", "n", 2)
    follow(node, place).stop()
    assert len(list(place.glob("changes-*"))) == 2
    clock.set(0)
    await_that(lambda: time.time() - int(node.call("TIME")[0]) < 3600)
    follower = follow(node, place)
    node.call("SET", "n", 3)
    follower.await_archived(moment())
    follower.stop()
    for when, value in (early, b"1"), ("latest", b"3"):
        restore(place, when, node)
        assert node.call("GET", "n") == value


@pytest.mark.slow
def test_the_times_that_a_restarted_primary_skips_are_a_gap(make_node: Factory, follow: Factory,
                                                            tmp_path: pathlib.Path) -> None:
    node, place = make_node(cluster_enabled="no", appendonly="yes"), tmp_path / "archive"
    clock = Clock(node, tmp_path)
    follower = follow(node.start(), place)
    node.terminate()
    clock.set(7200)
    node.start().call("INCR", "n")
    skipped = moment()
    await_that(lambda: admin_json("backups", place)["changes"][0]["clock_steps"], follower.said, TIMEOUT)
    clock.set(0)
    follower.await_archived(moment())
    follower.stop()
    assert not any(first <= skipped <= last for first, last in periods(place))


@pytest.mark.slow
@pytest.mark.parametrize("binary", [None, pytest.param(PREVIOUS, marks=[
    pytest.mark.upgrade, pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE")])],
    ids=["same release", "previous release"])
def test_missed_migrations_are_read_from_the_log(make_cluster: Factory, make_node: Factory, follow: Factory,
                                                 tmp_path: pathlib.Path, binary: str | None) -> None:
    """No process that has seen them survives: a replica replaces one primary, and the other one restarts."""
    settings = {"appendonly": "yes", "storage_shards": 2}
    nodes, place = make_cluster(2, **settings), tmp_path / "archive"
    home, away = nodes
    replica = clusters.join(nodes, make_node(binary=binary, **settings), home)
    keys = [tag + "n" for tag in migrations.tags_of(range(4))]
    caught_up(home, replica)
    follow(home, place).stop()
    moments = []
    for source, owner in (home, away), (away, home):
        migrations.move(source, owner, 0, 3)
        await_that(lambda: owner.call("EXISTS", keys[0]) is not None)
        for key in keys:
            owner.call("INCR", key)
        moments.append(moment())
    caught_up(home, replica)
    replica.call("CLUSTER", "FAILOVER")
    await_that(lambda: home.info("replication")["role"] == "slave", timeout=TIMEOUT)
    away.terminate()
    away.start().await_state("ok")
    follower = follow(away, place)
    follower.await_archived(moment())
    follower.stop()
    assert len(periods(place)) == 1
    target = standalone(make_node)
    for count, when in enumerate(moments, 1):
        restore(place, when, target)
        assert target.call("MGET", *keys) == [b"%d" % count] * len(keys)


@pytest.mark.slow
def test_an_abandoned_migration_leaves_no_gap(make_cluster: Factory, make_node: Factory, follow: Factory,
                                              tmp_path: pathlib.Path) -> None:
    (source, other), place = make_cluster(2), tmp_path / "archive"
    key = migrations.tags_of([5])[0]
    source.call("SET", key, 1)
    follower = follow(source, place)
    other.call("CLUSTER", "SETSLOT", 5, "IMPORTING", source.node_id())
    source.call("CLUSTER", "SETSLOT", 5, "MIGRATING", other.node_id())
    other.call("CLUSTER", "SETSLOT", 5, "STABLE")
    source.call("INCR", key)
    end = moment()
    follower.stop()
    target = standalone(make_node)
    restore(place, end, target)
    assert target.call("GET", key) == b"2"


@pytest.mark.slow
def test_the_log_the_metric_and_the_listing_agree(make_cluster: Factory, follow: Factory,
                                                  tmp_path: pathlib.Path) -> None:
    (node,), place = make_cluster(1, cluster_require_full_coverage="no"), tmp_path / "archive"
    follower = follow(node, place)
    node.call("CLUSTER", "DELSLOTS", 5)
    await_that(lambda: node.call("INCR", "n") and "lacks the slots 5;" in follower.said(), follower.said, TIMEOUT)
    assert int(node.info("persistence")["last_archived_time"]) == periods(place)[-1][1] // 1000
    node.call("CLUSTER", "ADDSLOTS", 5)
    follower.await_text("Following", 2)


def test_the_newest_state_is_verified_and_restored(make_node: Factory, follow: Factory, tmp_path: pathlib.Path) -> None:
    node, place = standalone(make_node), tmp_path / "archive"
    node.call("FUNCTION", "LOAD", LIBRARY)
    follower = follow(node, place)
    node.call("SET", "cart", "archived")
    moment()
    follower.stop()
    assert admin_json("verify", place)["snapshots"] == 1
    node.call("FLUSHALL")
    node.call("FUNCTION", "FLUSH")
    admin("restore", place, at(node), "--latest", "--merge", "--match", "cart")
    assert node.call("GET", "cart") == b"archived" and node.call("FUNCTION", "LIST") == []
    restore(place, "latest", node, "--merge", "--match", "cart", "--with-functions")
    assert node.call("FCALL", "answer", 0) == 42

    (chain,) = place.glob("changes-*")
    for file in chain.glob("*/part-*"):
        intact = file.read_bytes()
        file.write_bytes(intact[:-1] + bytes([intact[-1] ^ 1]))
        assert file.name in admin("verify", place, code=2)
        file.unlink()
        assert chain.name in admin("verify", place, code=2)
        file.write_bytes(intact)
    admin("backup", at(node), place, "--keep", 1, "--cluster-name", "shop")
    assert "The latest backup is" in admin("restore", place, at(node), "--latest", "--replace")
    min(chain.glob("*/MANIFEST")).unlink()
    assert chain.name in admin("verify", place, code=2)
