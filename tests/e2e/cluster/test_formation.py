"""New nodes that know where to find each other, and how many primaries and replicas to be, form the cluster."""

from typing import Callable

import pytest
from redis.cluster import RedisCluster

import resp
from conftest import skein_only
from support import harness
from support.formation import make, pairs, shape
from support.waits import happens_within, poll_until

pytestmark = [skein_only, pytest.mark.slow]


def test_six_nodes_form_a_cluster_and_a_new_one_takes_the_place_of_a_lost_one(
        make_node: Callable[..., harness.Node]) -> None:
    nodes = make(make_node, 6, cluster_primaries=3, cluster_replicas=1)
    for node in nodes[:5]:
        node.start()
    assert not happens_within(lambda: shape(nodes[0])[0] > 0, 2), "a part of them has taken slots"
    nodes[5].start()
    for node in nodes:
        poll_until(lambda node=node: shape(node) == (harness.SLOTS, [1, 1, 1], "ok"), 20, lambda: shape(node))
    with RedisCluster(host="127.0.0.1", port=nodes[0].port) as client:
        for index in range(100):
            assert client.set("key:%d" % index, index)
    # A replica's disk is lost: what comes in its place is a new node.
    replica = next(node for node in nodes if node.info("replication")["role"] == "slave")
    replica.kill()
    for path in replica.folder.glob("nodes.conf*"):
        path.unlink()
    replica.start()
    poll_until(lambda: replica.info("replication")["role"] == "slave", 40, lambda: replica.log_text()[-2000:])
    poll_until(lambda: shape(replica) == (harness.SLOTS, [1, 1, 1], "ok"), 20, lambda: shape(replica))


def zones(node: harness.Node) -> list[tuple[bytes, list[bytes]]]:
    """Of each primary and its replicas, as clients are told."""
    shards = []
    for shard in node.call("CLUSTER", "SHARDS"):
        members = [pairs(member) for member in pairs(shard)["nodes"]]
        shards.append(([member["availability-zone"] for member in members if member["role"] == b"master"][0],
                       [member["availability-zone"] for member in members if member["role"] == b"replica"]))
    return sorted(shards)


def test_primaries_and_replicas_stand_in_different_zones(make_node: Callable[..., harness.Node]) -> None:
    nodes = make(make_node, 6, cluster_primaries=3, cluster_replicas=1)
    for node, zone in zip(nodes, "aabbcc"):
        node.directives["availability_zone"] = zone
        node.start()
    for node in nodes:
        poll_until(lambda node=node: shape(node) == (harness.SLOTS, [1, 1, 1], "ok"), 20, lambda: shape(node))
    told = zones(nodes[0])
    assert [primary for primary, _ in told] == [b"a", b"b", b"c"]
    assert all([primary] != replicas for primary, replicas in told), told
    # Clients are told, also when it changes.
    assert nodes[5].info("server")["availability_zone"] == "c"
    assert pairs(nodes[5].call("HELLO"))["availability_zone"] == b"c"
    assert nodes[5].call("CONFIG", "SET", "availability-zone", "d") == b"OK"
    poll_until(lambda: b"d" in [zone for one in zones(nodes[0]) for zone in (one[0], *one[1])], 10)
    with pytest.raises(resp.Error):
        nodes[5].call("CONFIG", "SET", "availability-zone", "x" * 254)


def test_a_node_with_keys_does_not_give_them_up(make_node: Callable[..., harness.Node]) -> None:
    """Nor is it waited for, when there are enough others."""
    nodes = make(make_node, 3, cluster_primaries=1, cluster_replicas=1, appendonly="yes")
    alone = nodes[0]
    alone.directives["cluster_enabled"] = "no"
    seeds = alone.directives.pop("cluster_seeds")
    forms = {name: alone.directives.pop(name) for name in ("cluster_primaries", "cluster_replicas")}
    alone.start()
    alone.call("SET", "key", "value")
    assert alone.terminate() == 0
    alone.directives.update(forms, cluster_enabled="yes", cluster_seeds=seeds)
    for node in nodes[:2]:
        node.start()
    poll_until(lambda: alone.cluster_info()["cluster_known_nodes"] == "2", 10)
    assert not happens_within(lambda: shape(nodes[1])[0] > 0, 5)
    for node in nodes[:2]:
        node.await_condition(lambda: "skein-admin restore" in node.log_text(), "does not say why no cluster forms")
    assert "this node takes no part, because it started with keys" in alone.log_text()
    nodes[2].start()
    poll_until(lambda: shape(nodes[1]) == (harness.SLOTS, [1], "ok"), 20, lambda: shape(nodes[1]))
    assert alone.info("replication")["role"] == "master"
    assert alone.call("DBSIZE") == 1


def test_nodes_that_are_told_different_numbers_say_so(make_node: Callable[..., harness.Node]) -> None:
    nodes = make(make_node, 2, cluster_primaries=2, cluster_replicas=0)
    nodes[1].directives.update(cluster_primaries=1, cluster_replicas=1)
    for node in nodes:
        node.start()
    poll_until(lambda: any("no cluster is formed with" in node.log_text() for node in nodes), 10)


def test_a_node_waits_for_a_cluster_of_2000(make_node: Callable[..., harness.Node]) -> None:
    node = make(make_node, 1, cluster_primaries=1000, cluster_replicas=1)[0].start()
    poll_until(lambda: "need 2000 new nodes" in str(node.call("CLUSTER", "DOCTOR")), 30)


def test_refused_combinations(make_node: Callable[..., harness.Node]) -> None:
    for directives, word in (({"cluster_bootstrap": "yes"}, "cluster-bootstrap"), ({"cluster_replicas": 10}, "2048")):
        node = make_node(cluster_primaries=500, **directives).launch()
        assert node.process.wait(20) == 2
        assert word in node.log_text()
