"""Clusters whose commit mode, persistence, timeouts and threads are those of a user who sets nothing."""

import functools
from collections.abc import Sequence
from typing import Any

from support import clusters, harness, proxies, quorum, sentinels, unsharded
from support.quorum import MakeNode
from support.waits import await_that

# The harness and its helpers set these for other tests.
_TUNING = ("write_commit", "appendonly", "save", "cluster_node_timeout", "client_loops", "clients_per_loop",
           "storage_shards")


def make(make_node: MakeNode, **directives: Any) -> harness.Node:
    node = make_node(**directives)
    for name in _TUNING:
        node.directives.pop(name, None)
    return node


def await_protected(nodes: Sequence[harness.Node]) -> None:
    """Waits until every replica could replace its primary."""
    def protected() -> bool:
        shards = [node.call("CLUSTER", "MYSHARDID") for node in nodes]
        return all(quorum.field(node, "in_sync") == str(shards.count(shard)) for node, shard in zip(nodes, shards))

    quorum.await_state(nodes, "on")
    await_that(protected, lambda: quorum.logs(nodes))
    quorum.await_verified(*(node for node in nodes if node.info("replication")["role"] == "slave"))
    quorum.await_voters(nodes, (len(nodes) - 1) | 1)


def form(make_node: MakeNode, roles: str) -> list[harness.Node]:
    nodes = clusters.form([make(make_node) for _ in roles], roles)
    await_protected(nodes)
    return nodes


def form_with_proxies(make_node: MakeNode, replica_of: Sequence[int], **directives: Any) -> list[harness.Node]:
    nodes = proxies.form(functools.partial(make, make_node), replica_of, **directives)
    await_protected(nodes)
    return nodes


def form_with_sentinels(make_node: MakeNode) -> list[harness.Node]:
    return await_settled(sentinels.form(functools.partial(make, make_node)))


def await_settled(nodes: Sequence[harness.Node]) -> list[harness.Node]:
    """For an unsharded cluster. Returns the nodes, the primary first."""
    await_protected(nodes)
    return unsharded.await_settled(nodes)
