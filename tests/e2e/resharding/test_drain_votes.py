"""Drained nodes can be switched off, and CLUSTER FORGET keeps the voters that a shard needs."""

import pytest

import resp
from conftest import skein_only
from support import harness, quorum, stops
from support.quorum import MakeNode
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]


def drain_status(node: harness.Node) -> dict[str, str]:
    return resp.fields(node.call("CLUSTER", "DRAIN", "STATUS"))


def await_drained(*nodes: harness.Node) -> None:
    await_that(lambda: all(drain_status(node)["state"] == "drained" for node in nodes),
               lambda: [drain_status(node) for node in nodes], 120)


@pytest.mark.parametrize("mode", stops.MODES)
def test_drained_shards_are_switched_off_at_once(make_node: MakeNode, mode: str) -> None:
    nodes = stops.form(make_node, mode, "PPP1200")
    staying = [nodes[0], *nodes[5:]]
    for primary, (first, last) in zip(nodes[1:3], harness.spread(3)[1:]):
        # One large migration keeps the drain short.
        primary.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first + 1, last, "NODE", nodes[0].node_id())
    for primary in nodes[1:3]:
        primary.call("CLUSTER", "DRAIN")
    await_drained(*nodes[1:3])
    assert not any(node.node_id() in quorum.field(nodes[0], "voter_nodes") for node in nodes[1:5])
    stops.crash(*nodes[1:5])
    stops.await_serving(nodes)
    stops.await_redundant(staying)
    nodes[0].kill()
    stops.await_serving(nodes)


@pytest.mark.parametrize("mode", stops.MODES)
@pytest.mark.parametrize("roles", ["P00", "P0W"])
def test_drained_nodes_are_switched_off_at_once(make_node: MakeNode, mode: str, roles: str) -> None:
    nodes = stops.form(make_node, mode, roles)
    for node in nodes[1:]:
        node.call("CLUSTER", "DRAIN", "NODE")
    await_drained(*nodes[1:])
    stops.crash(*nodes[1:])
    stops.await_serving(nodes)


def test_a_drain_respects_min_replicas_to_write(make_node: MakeNode) -> None:
    primary, replica, spare = nodes = stops.form(make_node, "quorum", "P0S", min_replicas_to_write=1)
    replica.call("CLUSTER", "DRAIN", "NODE")
    assert drain_status(replica)["waiting_for"] == "another replica to take its place"
    spare.call("CLUSTER", "REPLICATE", primary.node_id())
    await_drained(replica)
    replica.kill()
    stops.await_serving(nodes)


def test_a_voter_that_the_majority_needs_is_not_forgotten(make_node: MakeNode) -> None:
    primary, replica, spare = nodes = stops.form(make_node, "quorum", "P0S")
    replica_id, spare_id = replica.node_id(), spare.node_id()
    replica.kill()
    stops.await_serving(nodes)
    with pytest.raises(resp.Error, match="no majority.*DRAIN NODE"):
        primary.call("CLUSTER", "FORGET", spare_id)
    spare.kill()
    stops.await_serving(nodes)
    with pytest.raises(resp.Error, match="no majority.*Restart it"):
        primary.call("CLUSTER", "FORGET", spare_id)
    spare.start().call("CLUSTER", "DRAIN", "NODE")
    await_drained(spare)
    for gone in (spare_id, replica_id):
        primary.call("CLUSTER", "FORGET", gone)
    stops.crash(primary, spare)
    stops.await_serving([primary.start()])
