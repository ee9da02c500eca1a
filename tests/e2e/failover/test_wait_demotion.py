"""WAIT and WAITAOF never confirm a write that the node may have discarded as a replica."""

from typing import Callable

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.blocked_clients import wait
from support.clusters import join
from support.replicas import follow, linked
from support.waits import await_that

pytestmark = skein_only
MakeNode = Callable[..., harness.Node]


@pytest.mark.core
@pytest.mark.parametrize("words", ["WAIT 1 0", "WAITAOF 1 1 0"])
def test_a_standalone_primary_that_was_a_replica_meanwhile(make_node: MakeNode, words: str) -> None:
    node, other = (make_node(cluster_enabled="no", appendonly="yes", client_loops=2).start() for _ in range(2))
    other.call("SET", "kept", 1)
    with node.client() as early, node.client() as late, node.client() as writing:
        for client in (early, late, writing):
            client.call("SET", "lost", "x" * 10000)
        wait(node, early, *words.split())
        follow(node, other)
        assert early.raw_reply().startswith(b"-UNBLOCKED")
        node.call("REPLICAOF", "NO", "ONE")
        follow(other, node)
        assert node.call("GET", "lost") is None
        with pytest.raises(resp.Error, match="UNBLOCKED"):
            late.call(*words.split())
        writing.call("SET", "new", 1)
        assert writing.call(*words.split()) in (1, [1, 1])


def test_a_cluster_primary_that_is_replaced(make_node: MakeNode) -> None:
    nodes = [make_node() for _ in range(3)]
    clusters.form(nodes)
    replica = join(nodes, make_node(), nodes[0])
    with nodes[0].client() as client:
        client.call("SET", "{ccg}k", 1)
        wait(nodes[0], client, "WAIT", 2, 0)
        replica.call("CLUSTER", "FAILOVER", "TAKEOVER")
        assert client.raw_reply().startswith(b"-UNBLOCKED")
    await_that(lambda: linked(nodes[0]))
