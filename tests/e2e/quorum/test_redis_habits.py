"""Procedures that operators bring from Redis, in a cluster with the default write-commit."""

import subprocess
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, scaled
from support.cluster_tool import redis_cli
from support.open_slots import address
from support.quorum import (SAFE_NODE_TIMEOUT, SETTINGS, MakeNode, await_in_sync, await_state, await_value,
                            await_verified, await_voters, field, form, logs, voter_count)
from support.waits import await_that

pytestmark = skein_only
DEFAULT: dict[str, Any] = {"write_commit": "default", "appendfsync": "no", "client_loops": 1, "storage_shards": 1,
                           "cluster_node_timeout": SAFE_NODE_TIMEOUT}
KEYS = "bca"  # one for each of three shards


def start(make_node: MakeNode, roles: str, **directives: Any) -> list[harness.Node]:
    nodes = clusters.form([make_node(**{**SETTINGS, **DEFAULT, **directives}) for _ in roles], roles)
    await_state(nodes, "on")
    for (primary, replicas), key in zip(clusters.shards(nodes, roles), KEYS):
        await_in_sync(primary, *replicas)
        await_verified(*replicas)
        await_that(lambda: primary.call("SET", key, "kept"))  # noqa: B023
    await_voters([node for node, role in zip(nodes, roles) if role != "S"], voter_count(len(nodes), 3))
    return nodes


@pytest.mark.slow
def test_three_primaries_survive_the_loss_of_six_replicas(make_node: MakeNode) -> None:
    nodes = start(make_node, "PPP012012")
    for replica in nodes[3:]:
        replica.freeze()
    for replica in nodes[3:]:
        replica.kill()
    for primary, key in zip(nodes, KEYS):
        assert primary.call("APPEND", key, "!") == len("kept!")


@pytest.mark.slow
@pytest.mark.parametrize("order", ["041523", "304152", "012345"])
def test_a_cluster_is_flushed_and_reset_node_by_node(make_node: MakeNode, order: str) -> None:
    nodes = start(make_node, "PPP012")
    clusters.await_voters(nodes)  # A node that is still introducing itself would bring a reset one back.
    for node in (nodes[int(index)] for index in order):
        with node.client() as client:
            reply, = client.pipeline([("FLUSHALL",)])
        assert reply == b"OK" or str(reply).startswith("READONLY"), logs([node])
        assert node.call("CLUSTER", "RESET") == b"OK"
    assert [len(node.call("CLUSTER", "NODES").splitlines()) for node in nodes] == [1] * len(nodes)
    assert [node.call("DBSIZE") for node in nodes] == [0] * len(nodes)


@pytest.mark.slow
def test_a_primary_that_is_reset_is_replaced_by_its_replica(make_node: MakeNode) -> None:
    nodes = start(make_node, "PPP0")
    nodes[0].call("FLUSHALL")
    assert nodes[0].call("CLUSTER", "RESET") == b"OK"
    await_that(lambda: nodes[3].call("SET", KEYS[0], "new"), lambda: logs(nodes))


@pytest.mark.slow
def test_a_reset_in_a_transaction_needs_no_confirmation_by_the_replicas(make_node: MakeNode) -> None:
    nodes = start(make_node, "PPP0", quorum_reads="linearizable", cluster_quorum_timeout=60000)
    nodes[0].call("FLUSHALL")
    nodes[3].freeze()
    with nodes[0].client() as client:
        assert client.pipeline([["MULTI"], ["CLUSTER", "RESET", "HARD"], ["EXEC"]])[-1] == [b"OK"]


@pytest.mark.slow
def test_voters_are_forgotten_in_quick_succession(make_node: MakeNode) -> None:
    primary, *spares = form(make_node, 1, 0, 4, **DEFAULT)
    for spare in [spare.node_id() for spare in spares]:
        assert primary.call("CLUSTER", "FORGET", spare) == b"OK"
    await_voters([primary], 1)


def test_a_takeover_without_a_vote_replies_when_the_node_serves(make_node: MakeNode) -> None:
    primary, replica = form(make_node, 1, 1, **DEFAULT)
    primary.kill()
    with replica.client() as client:
        assert client.pipeline([("CLUSTER", "FAILOVER", "TAKEOVER"), ("SET", "b", "new")]) == [b"OK", b"OK"]
    assert field(replica, "takeovers") == "1"


def shrink_to_five_slots(node: harness.Node, heir: harness.Node, nodes: list[harness.Node]) -> int:
    """The tool takes one slot at a time. Returns the first of the five."""
    slots = scaled.slots(node)
    assert node.call("CLUSTER", "DELSLOTSRANGE", slots[5], slots[-1]) == b"OK"
    await_that(lambda: heir.call("CLUSTER", "ADDSLOTSRANGE", slots[5], slots[-1]))
    clusters.await_whole(nodes)
    return slots[0]


@pytest.mark.slow
def test_fix_gives_up_an_unreachable_shard(make_node: MakeNode) -> None:
    nodes = start(make_node, "PPP02S", cluster_node_timeout=2000)
    lost = [nodes[2], nodes[4]]
    nodes[2].call("FLUSHALL")
    slot = shrink_to_five_slots(nodes[2], nodes[1], nodes)
    for node in lost:
        node.freeze()
    for node in lost:
        node.kill()

    # Neither command gives up the shard without the other.
    await_that(lambda: nodes[0].call("CLUSTER", "NODES").count(b",fail ") == len(lost))
    with pytest.raises(resp.Error, match="already busy"):
        nodes[0].call("CLUSTER", "ADDSLOTS", slot)
    assert nodes[0].call("CLUSTER", "DELSLOTS", slot) == b"OK"
    assert len(nodes[0].call("CLUSTER", "NODES").splitlines()) == len(nodes)

    fix = ["redis-cli", "--cluster", "fix", address(nodes[0]), "--cluster-fix-with-unreachable-masters"]
    done = subprocess.run(fix, input="yes\n", capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    clusters.await_whole([node for node in nodes if node not in lost])
    for primary, key in zip(nodes[:2], KEYS):
        await_value(primary, key, b"kept")
    redis_cli("check", address(nodes[0]))


@pytest.mark.slow
def test_a_shard_is_not_given_up_later_than_the_command(make_node: MakeNode) -> None:
    nodes = start(make_node, "PPP", cluster_node_timeout=60000)
    slot = scaled.slots(nodes[2])[0]
    nodes[2].kill()
    await_that(lambda: nodes[0].call("CLUSTER", "DELSLOTS", slot))
    with pytest.raises(resp.Error, match="No majority has confirmed"):
        nodes[0].call("CLUSTER", "ADDSLOTS", slot)
    await_value(nodes[2].start(), KEYS[2], b"kept")


@pytest.mark.slow
def test_a_node_that_receives_a_slot_while_it_waits_is_not_reset(make_node: MakeNode) -> None:
    source, paused, spare = nodes = form(make_node, 2, 0, 1, **DEFAULT)
    source.call("CLUSTER", "DELSLOTS", 0)
    await_that(lambda: spare.cluster_info()["cluster_slots_assigned"] == "16383")
    paused.freeze()  # It cannot replace its voter, so the reset waits.
    with spare.client() as resetting:
        resetting.send("CLUSTER", "RESET")
        assert not resetting.readable(0.1)
        spare.call("CLUSTER", "ADDSLOTS", 0)
        assert resetting.raw_reply().startswith(b"-TRYAGAIN This node has received slots")
    assert len(spare.call("CLUSTER", "NODES").splitlines()) == len(nodes)


def test_an_empty_primary_gets_the_highest_epoch(make_node: MakeNode) -> None:
    """The Valkey operator assigns slots only after that."""
    owner, _, spare = form(make_node, 2, 0, 1, **DEFAULT)
    epoch = int(spare.call("CLUSTER", "BUMPEPOCH").split()[1])
    assert epoch >= int(spare.cluster_info()["cluster_current_epoch"]) > 0
    assert owner.call("CLUSTER", "BUMPEPOCH").startswith(b"STILL ")
    assert owner.call("SET", "b", "value") == b"OK"


@pytest.mark.slow
def test_a_shard_with_a_running_replica_is_not_given_up(make_node: MakeNode) -> None:
    nodes = start(make_node, "PPP2S", cluster_node_timeout=2000)
    slot = scaled.slots(nodes[2])[0]
    nodes[3].call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    nodes[2].kill()
    await_that(lambda: b"fail " in nodes[0].call("CLUSTER", "NODES"))
    with pytest.raises(resp.Error, match="only its owner"):
        nodes[0].call("CLUSTER", "DELSLOTS", slot)
    with pytest.raises(resp.Error, match="already busy"):
        nodes[0].call("CLUSTER", "ADDSLOTS", slot)
