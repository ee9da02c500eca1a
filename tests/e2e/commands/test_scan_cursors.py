"""A scan returns every element that stays, or an error, whichever processes its cursor is passed to."""

import itertools
import os
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.replicas import caught_up, follow

pytestmark = skein_only
MakeNode = Callable[..., harness.Node]
SCANS = ["SCAN", "HSCAN {b}hash", "SSCAN {b}set", "ZSCAN {b}sorted"]
COUNT = 6000


def names(count: int) -> set[bytes]:
    """Half of them share a slot."""
    return {(b"{b}%d" if number % 2 else b"k%d") % number for number in range(count)}


def fill(node: harness.Node, count: int = COUNT) -> None:
    pairs = [word for name in names(count) for word in (name, 1)]
    with node.client() as client:
        client.pipeline([["SET", name, 1] for name in names(count)])
        client.call("HSET", "{b}hash", *pairs)
        client.call("SADD", "{b}set", *names(count))
        client.call("ZADD", "{b}sorted", *reversed(pairs))


class Scan:
    def __init__(self, command: str) -> None:
        self.command = command.split()
        self.cursor = b"0"
        self.seen: set[bytes] = set()

    def step(self, server: Any, count: int = 100) -> bool:
        """Returns whether the scan continues."""
        self.cursor, page = server.call(*self.command, self.cursor, "COUNT", count)
        assert self.command[0] == "CLUSTERSCAN" or int(self.cursor) < 2 ** 53
        self.seen.update(page)
        return self.cursor != b"0"

    def finish(self, servers: Iterable[Any]) -> set[bytes]:
        for server in itertools.islice(itertools.cycle(servers), 1000):
            if not self.step(server):
                return self.seen
        raise AssertionError("%s does not end" % self.command)


def halfway(node: harness.Node) -> Iterator[Scan]:
    for command in SCANS:
        scan = Scan(command)
        while len(scan.seen) < COUNT // 2:
            assert scan.step(node)
        yield scan


def assert_complete(scans: Iterable[Scan], node: harness.Node) -> None:
    with node.client() as client:
        missing = {scan.command[0]: len(names(COUNT) - scan.finish([client])) for scan in scans}
    assert not any(missing.values()), missing


@pytest.mark.core
@pytest.mark.parametrize("shards", [1, 3])
def test_a_scan_continues_on_another_node_and_after_a_restart(make_node: MakeNode, shards: int) -> None:
    first, second = (clusters.form([make_node(storage_shards=count, appendonly="yes")])[0] for count in (3, shards))
    fill(first)
    fill(second)
    assert_complete(list(halfway(first)), second)
    scans = list(halfway(second))
    second.terminate()
    clusters.await_whole([second.start()])
    assert_complete(scans, second)


def test_a_scan_survives_a_full_synchronization(make_node: MakeNode) -> None:
    primary, replica = (make_node(cluster_enabled="no").start() for _ in range(2))
    fill(primary)
    fill(replica)
    scans = list(halfway(replica))
    follow(replica, primary)
    assert_complete(scans, replica)


def test_a_scan_survives_changes_of_encoding(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no").start()
    fill(node)
    scans = list(halfway(node))
    for key, packed in itertools.product(["{b}hash", "{b}set", "{b}sorted"], [True, False]):
        for kind in ("hash", "set", "zset"):
            node.call("CONFIG", "SET", kind + "-max-listpack-entries", 2 * COUNT if packed else 1)
        node.call("RESTORE", key, 0, node.call("DUMP", key), "REPLACE")
    assert_complete(scans, node)


@pytest.mark.parametrize("count", [600, COUNT])
def test_a_client_that_alternates_between_nodes_finishes(make_node: MakeNode, count: int) -> None:
    primary, replica = clusters.form([make_node(), make_node()], "P0")
    fill(primary, count)
    caught_up(primary, replica)
    with primary.client() as one, replica.client() as other:
        other.call("READONLY")
        for command in [*SCANS, "CLUSTERSCAN"]:
            assert Scan(command).finish([one, other]) >= names(count), command


@pytest.mark.slow
def test_a_very_large_scan_that_alternates_between_nodes_gets_an_error(make_node: MakeNode) -> None:
    nodes = [make_node(cluster_enabled="no").start() for _ in range(2)]
    for node in nodes:
        node.call("EVAL", "for i = 1, 1.1e6 do redis.call('SADD', KEYS[1], i) end", 1, "set")
    with pytest.raises(resp.Error, match="moved between nodes too often"):
        Scan("SSCAN set").finish(nodes)


def test_a_cursor_survives_the_14_digits_of_lua(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no").start()
    fill(node)
    for command in SCANS:
        scan = Scan(command)
        while scan.step(node):
            assert node.call("EVAL", "return tostring(tonumber(ARGV[1]))", 0, scan.cursor) == scan.cursor


def test_restarts_in_different_slots_do_not_add_up(make_node: MakeNode) -> None:
    primary, replica = clusters.form([make_node(), make_node()], "P0")
    keys = {b"{%d}%d" % (tag, number) for tag in range(6) for number in range(2000)}
    with primary.client() as one, replica.client() as other:
        one.pipeline([["SET", key, 1] for key in keys])
        caught_up(primary, replica)
        other.call("READONLY")
        assert Scan("CLUSTERSCAN").finish([one] * 12 + [other] * 12) == keys


@pytest.mark.upgrade
@pytest.mark.skipif("SKEIN_PREVIOUS_NODE" not in os.environ, reason="run ops/test --only upgrade")
def test_a_cursor_of_the_previous_release_misses_nothing(make_node: MakeNode) -> None:
    old = make_node(cluster_enabled="no", binary=os.environ["SKEIN_PREVIOUS_NODE"]).start()
    new = make_node(cluster_enabled="no").start()
    fill(old)
    fill(new)
    for scan in halfway(old):
        assert scan.finish([new]) >= names(COUNT)
