"""write-commit quorum: the voters that all shards share, and what survives the loss of nodes."""

import signal
from typing import Any

import pytest

import process
from conftest import skein_only
from support import clusters, harness
from support.quorum import SAFE_NODE_TIMEOUT, SETTINGS, MakeNode, await_in_sync, await_value, await_voters, field, form
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
KEYS = "bca"  # one for each of three shards


def three_shards(make_node: MakeNode, hosts: str, **directives: Any) -> list[harness.Node]:
    """Three primaries, their replicas, then spare nodes; one on 127.0.0.N for each digit of `hosts`."""
    settings: dict[str, Any] = {**SETTINGS, "client_loops": 1, "storage_shards": 1, **directives}
    nodes = [make_node(bind="127.0.0.1 127.0.0.2 127.0.0.3".split(), cluster_announce_ip="127.0.0." + host,
                       **settings) for host in hosts]
    clusters.form(nodes, "PPP012".ljust(len(nodes), "S"))
    for primary, replica, key in zip(nodes, nodes[3:], KEYS):
        await_in_sync(primary, replica)
        await_that(lambda: primary.call("SET", key, "kept"))  # noqa: B023
    return nodes


@pytest.mark.core
def test_no_host_of_three_has_a_majority_of_the_voters(make_node: MakeNode) -> None:
    nodes = three_shards(make_node, "12321111", cluster_node_timeout=SAFE_NODE_TIMEOUT)
    await_voters(nodes[:6], 5)  # of seven, four would be on the first host
    for node in nodes:
        if node.announced == "127.0.0.1":
            node.kill()
    for node, key in zip((nodes[3], nodes[1], nodes[2]), KEYS):
        await_value(node, key, b"kept")


def test_a_paused_host_keeps_a_vote(make_node: MakeNode) -> None:
    nodes = three_shards(make_node, "123231", cluster_node_timeout=SAFE_NODE_TIMEOUT,
                         cluster_require_full_coverage="no")
    await_voters(nodes, 5)
    running = {node.node_id() for node in nodes if node.announced != "127.0.0.3"}
    paused = [node for node in nodes if node.announced == "127.0.0.3"]
    for node in paused:
        node.freeze()
    await_that(lambda: nodes[0].call("CLUSTER", "NODES").count(b"fail") == 2)
    await_that(lambda: running < set(field(nodes[3], "voter_nodes").split(",")))
    assert process.holds_for(lambda: field(nodes[3], "voters") == "5", 2)
    for node in (nodes[0], nodes[5]):
        node.kill()
    for node in paused:
        node.process.send_signal(signal.SIGCONT)
    await_value(nodes[3], KEYS[0], b"kept")


@pytest.mark.parametrize("first", ["replica", "primary"])
def test_a_clean_stop_leaves_every_copy_electable(make_node: MakeNode, first: str) -> None:
    primary, replica, voter = form(make_node, 1, 1, 1, cluster_node_timeout=60000)
    primary.call("SET", "b", "kept")
    early, late = (replica, primary) if first == "replica" else (primary, replica)
    assert early.terminate() == 0
    assert process.holds_for(lambda: field(late, "in_sync") == "2", 0.5)
    for node in (late, voter):
        assert node.terminate() == 0
    for node in (early, voter):
        node.directives["cluster_node_timeout"] = 1000
        node.start()
    await_value(early, "b", b"kept")


def test_a_paused_replica_is_not_awaited_again_by_a_shard_without_writes(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1)
    replica.freeze()
    await_that(lambda: primary.call("GET", "b") is None)
    await_in_sync(primary)
    number = field(primary, "configuration")
    assert process.holds_for(lambda: primary.call("GET", "b") is None and field(primary, "configuration") == number, 2)
