"""Nodes are replaced as in a StatefulSet: with the same name, and the next one as soon as /readyz allows."""

import collections
import os

import pytest

import resp
from conftest import skein_only
from support import formation, harness, quorum, scaled
from support.http_port import metrics
from support.stateful_set import KEYS, MakeNode, Pods, is_primary, is_ready

pytestmark = [skein_only, pytest.mark.slow]
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")


def doctor(node: harness.Node) -> dict[str, list[bytes]]:
    """The commands of each finding, by its code."""
    findings = [formation.pairs(entry) for entry in node.call("CLUSTER", "DOCTOR")]
    return {finding["code"].decode(): finding["commands"] for finding in findings}


@pytest.mark.parametrize("primaries", [1, 3])
@pytest.mark.parametrize("mode", ["memory", "replica", "quorum"])
def test_a_rolling_update_without_volumes_keeps_the_keys(make_node: MakeNode, mode: str, primaries: int) -> None:
    pods = Pods(make_node, primaries, write_commit=mode)
    for old in list(pods.nodes):
        assert old.terminate() == 0
        new = pods.replace(old)
        pods.wait(lambda new=new: is_ready(new))
        assert not is_primary(new) and new.call("DBSIZE") > 0
    pods.await_whole()
    assert pods.keys() == KEYS


@pytest.mark.parametrize("mode", ["memory", "quorum"])
def test_the_only_replica_does_not_depend_on_a_primary_that_has_handed_over(make_node: MakeNode, mode: str) -> None:
    """Without clients to redirect, the primary stops as soon as it can, and its vote never comes back."""
    pods = Pods(make_node, 1, write_commit=mode)
    for _ in range(8):
        primary = pods.shard()[0]
        assert primary.terminate() == 0
        assert "handed over" in primary.log_text()
        pods.replace(primary)
        pods.await_whole()
    assert pods.keys() == KEYS


@pytest.mark.core
def test_a_replacement_without_a_name_is_not_ready_before_it_has_the_data(make_node: MakeNode) -> None:
    pods = Pods(make_node, 1)
    replica = pods.shard()[1]
    replica.terminate()
    new = pods.replace(replica, cluster_announce_human_nodename="")
    pods.wait(lambda: is_ready(new))
    assert new.call("DBSIZE") == KEYS


def test_a_host_name_identifies_a_predecessor_only_with_its_ports(make_node: MakeNode) -> None:
    pods = Pods(make_node, 1, cluster_announce_hostname="machine")
    primary, replica = pods.shard()
    old_id = replica.node_id()
    replica.kill()
    new = pods.replace(replica, cluster_announce_human_nodename="")
    pods.wait(lambda: is_ready(new))
    assert "this node replaces" not in new.log_text()
    second_id = new.node_id()
    new.kill()
    pods.replace(new, port=new.port)
    pods.wait(lambda: second_id not in primary.call("CLUSTER", "NODES").decode())
    assert old_id in primary.call("CLUSTER", "NODES").decode()


def test_spare_nodes_take_over_a_lost_shard(make_node: MakeNode) -> None:
    pods = Pods(make_node, cluster_replace_lost_shards="yes")
    lost = pods.lose_shard()
    pods.await_whole()
    assert pods.keys() == KEYS - lost
    quorum.await_writable(pods.shard()[0])
    for node in pods.nodes:
        found = metrics(node.directives["http_port"])
        assert found["skein_cluster_lost_shards"] == {(): 0}
        assert found["skein_cluster_lost_shards_replaced_total"] == {(): 1}
        assert "shard-replaced" in doctor(node) and "has taken over its slots" in node.log_text()
    with pytest.raises(resp.Error, match="only an operator may give up acknowledged writes"):
        pods.nodes[0].call("CONFIG", "SET", "write-commit", "quorum")


@pytest.mark.parametrize("mode", ["replica", "quorum"])
def test_the_command_replaces_a_lost_shard_and_no_other(make_node: MakeNode, mode: str) -> None:
    pods = Pods(make_node, write_commit=mode)
    shard = pods.shard()
    other = next(node for node in pods.nodes if node not in shard)
    assert other.call("CLUSTER", "REPLACE-LOST-SHARDS") == 0
    for node in shard:
        node.kill()
    other.await_state("fail")
    with pytest.raises(resp.Error, match="its data may come back"):
        other.call("CLUSTER", "REPLACE-LOST-SHARDS")
    for node in shard:
        node.launch()
    pods.await_whole()
    assert pods.keys() == KEYS

    lost = pods.lose_shard()
    pods.wait(lambda: all(node.cluster_info()["cluster_lost_shards"] == "1" for node in pods.nodes))
    assert sum(map(is_ready, pods.nodes)) == len(pods.nodes) - 2
    assert doctor(other)["shard-lost"][0].endswith(b" CLUSTER REPLACE-LOST-SHARDS")
    assert other.call("CLUSTER", "REPLACE-LOST-SHARDS") == 1
    pods.await_whole()
    assert pods.keys() == KEYS - lost
    primary, replica = pods.shard()
    quorum.await_writable(primary)
    if mode == "quorum":
        quorum.await_in_sync(primary, replica)


def test_the_command_needs_no_majority_of_primaries_under_quorum(make_node: MakeNode) -> None:
    """The other shard may have lost most of its voters too, and then the old nodes stay known."""
    pods = Pods(make_node, 2, write_commit="quorum")
    other = next(node for node in pods.nodes if node not in pods.shard())
    lost = pods.lose_shard()
    pods.wait(lambda: all(node.cluster_info()["cluster_lost_shards"] == "1" for node in pods.nodes))
    assert other.call("CLUSTER", "REPLACE-LOST-SHARDS") == 1
    quorum.await_state(pods.nodes, "on")
    pods.wait(lambda: all(map(is_ready, pods.nodes)))
    quorum.await_in_sync(*pods.shard())
    assert pods.keys() == KEYS - lost
    quorum.await_writable(pods.shard()[0])


@pytest.mark.parametrize("mode", ["replica", "quorum"])
def test_primaries_spread_over_the_zones_again(make_node: MakeNode, mode: str) -> None:
    pods = Pods(make_node, zones="aabbcc", write_commit=mode, cluster_auto_balance_delay=0)

    def primaries_by_zone() -> collections.Counter[str]:
        return collections.Counter(node.directives["availability_zone"] for node in pods.nodes if is_primary(node))

    for node in pods.nodes[:2]:
        node.terminate()
        node.start()
        pods.await_whole()
    assert primaries_by_zone()["a"] == 0
    for node in pods.nodes:
        node.call("CONFIG", "RESETSTAT")
    with scaled.counting(pods.nodes[0]):
        for node in pods.nodes:
            node.call("CONFIG", "SET", "cluster-auto-balance", "yes")
        pods.wait(lambda: primaries_by_zone() == {"a": 1, "b": 1, "c": 1})
    assert scaled.errors(pods.nodes) <= {"MOVED"}
    assert sum(node.log_text().count("to spread the primaries") for node in pods.nodes) <= 2


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE; run ops/test --only upgrade")
def test_nodes_of_the_latest_release_are_replaced(make_node: MakeNode) -> None:
    pods = Pods(make_node, binary=PREVIOUS)
    lost = int(pods.shard()[0].call("DBSIZE"))
    shard = pods.shard()
    for node in shard:
        node.kill()
    for node in shard:
        pods.replace(node, cluster_replace_lost_shards="yes")
    pods.await_whole()
    for old in [node for node in pods.nodes if node.binary != harness.BINARY]:
        old.terminate()
        new = pods.replace(old)
        pods.wait(lambda new=new: is_ready(new))
    pods.await_whole()
    assert pods.keys() == KEYS - lost
