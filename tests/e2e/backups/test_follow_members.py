"""The tools that run for long stay with their cluster, wherever its addresses come to lead."""

import pathlib
import subprocess

import pytest

from conftest import skein_only
from support import clusters, harness
from support.admin_tool import Factory, admin, admin_json, at
from support.followers import periods, restore, standalone
from support.retention import moment
from support.waits import await_that
from support.wire import Wire

pytestmark = [skein_only, pytest.mark.slow]


def cluster_with(make_cluster: Factory, key: str) -> harness.Node:
    (node,) = make_cluster(1, appendonly="yes")
    node.call("SET", key, 1)
    return node


def become_another_cluster(node: harness.Node) -> None:
    """The node keeps its ID and its connections."""
    node.call("CLUSTER", "RESET", "SOFT")
    node.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    await_that(lambda: node.call("SET", "foreign", 1))


def keys_at(make_node: Factory, place: pathlib.Path, when: int) -> set[bytes]:
    target = standalone(make_node)
    restore(place, when, target)
    return set(target.call("KEYS", "*"))


@pytest.mark.parametrize("reused", [False, True], ids=["removed", "reused"])
def test_the_first_node_may_leave(make_cluster: Factory, make_node: Factory, follow: Factory, tmp_path: pathlib.Path,
                                  reused: bool) -> None:
    primary, place = cluster_with(make_cluster, "before"), tmp_path / "archive"
    seed = clusters.join([primary], make_node(), primary)
    follower = follow(seed, place)
    primary.call("CLUSTER", "FORGET", seed.node_id())
    if reused:
        become_another_cluster(seed)
    else:
        seed.call("CLUSTER", "RESET", "SOFT")
    follower.await_archived(moment())  # A follower that is about to leave the primary gets this far too.
    primary.call("SET", "after", 1)
    end = moment()
    follower.await_archived(end)
    follower.stop()
    assert keys_at(make_node, place, end) == {b"before", b"after"}

    follower = follow("%s,%s" % (at(seed), at(primary)), place)
    follower.stop()
    assert "snapshot" not in follower.said() and len(periods(place)) == 1


def test_an_open_feed_does_not_lead_into_another_cluster(make_cluster: Factory, make_node: Factory, follow: Factory,
                                                         tmp_path: pathlib.Path) -> None:
    (node,), place = make_cluster(1), tmp_path / "archive"
    follower = follow(node, place)
    become_another_cluster(node)
    follower.await_text("belongs to another cluster")
    follower.stop()
    assert not keys_at(make_node, place, periods(place)[-1][1])

    assert "--new-cluster" in admin("backup", at(node), place, "--follow", "--cluster-name", "shop", code=2)
    follow(node, place, "--new-cluster").stop()
    follow(node, place).stop()
    assert keys_at(make_node, place, periods(place)[-1][1]) == {b"foreign"}


def test_a_given_address_may_lead_to_a_new_member(make_cluster: Factory, make_node: Factory, follow: Factory,
                                                  tmp_path: pathlib.Path) -> None:
    """As the name of a service does, after all nodes that the follower knows have been replaced."""
    old, place = cluster_with(make_cluster, "before"), tmp_path / "archive"
    service = Wire(old.port)
    follower = follow("127.0.0.1:%d" % service.port, place)
    service.cut()
    new = clusters.join([old], make_node(appendonly="yes"), old)
    new.call("CLUSTER", "FAILOVER")
    await_that(lambda: new.call("SET", "after", 1))
    service.target = ("127.0.0.1", new.port)
    service.mend()
    follower.await_archived(moment())
    follower.stop()
    assert keys_at(make_node, place, periods(place)[-1][1]) == {b"before", b"after"}


def test_a_node_is_awaited_at_the_start_and_at_the_stop(make_cluster: Factory, make_node: Factory, follow: Factory,
                                                        tmp_path: pathlib.Path) -> None:
    node, place = cluster_with(make_cluster, "before"), tmp_path / "archive"
    wire = Wire(node.port)
    address = "127.0.0.1:%d" % wire.port
    wire.cut()
    assert "gave up" in admin("backup", address, place, "--follow", "--retry-for", 1, code=1)
    follower = follow(address, place, wait=False)
    follower.await_text("retrying")
    wire.mend()
    follower.await_text("Following")
    wire.cut()
    node.call("SET", "after", 1)
    end = moment()
    follower.process.terminate()
    wire.mend()
    follower.await_text("Archived up to")
    assert keys_at(make_node, place, end) == {b"before", b"after"}


def test_commands_take_several_addresses(make_cluster: Factory, make_node: Factory, tmp_path: pathlib.Path) -> None:
    node, other, blank = cluster_with(make_cluster, "ours"), cluster_with(make_cluster, "theirs"), make_node().start()
    down = Wire(node.port)
    down.cut()
    seeds, backup = "127.0.0.1:%d,%s,%s" % (down.port, at(blank), at(node)), tmp_path / "backup"
    assert admin_json("backup", seeds, backup)["keys"] == 1
    admin("events", seeds)
    admin("rebalance", seeds, "--dry-run")
    admin("import", seeds, at(standalone(make_node)), "--dry-run")
    assert "is not HOST:PORT" in admin("drain", seeds, code=2)
    assert "different clusters" in admin("restore", backup, at(other) + "," + seeds, "--replace", code=2)
    assert other.call("KEYS", "*") == [b"theirs"]


def test_events_stay_with_their_cluster(make_cluster: Factory, make_node: Factory, tmp_path: pathlib.Path) -> None:
    primary, log = cluster_with(make_cluster, "ours"), tmp_path / "events"
    seed = clusters.join([primary], make_node(), primary)
    words = [harness.admin_binary(), "events", at(seed), "--follow"]
    with log.open("w") as output, subprocess.Popen(words, stdout=output) as tool:
        try:
            await_that(log.read_text)
            primary.call("CLUSTER", "FORGET", seed.node_id())
            become_another_cluster(seed)
            primary.call("CONFIG", "SET", "maxmemory-samples", 9)
            await_that(lambda: "maxmemory-samples" in log.read_text(), log.read_text)
        finally:
            tool.kill()
