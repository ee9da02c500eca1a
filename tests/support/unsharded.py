"""Unsharded clusters (cluster-sharding no) for tests."""

import contextlib
from collections.abc import Callable, Sequence
from typing import Any

import resp
from support import clusters, harness, quorum
from support.replicas import linked
from support.waits import await_that

SETTINGS = {"cluster_sharding": "no", "appendonly": "yes", "write_commit": "quorum", "cluster_node_timeout": 1000}


def formation(nodes: Sequence[harness.Node]) -> dict[str, Any]:
    """The directives with which these nodes form a cluster."""
    return {"cluster_seeds": ["127.0.0.1:%d" % (node.port + 10000) for node in nodes], "cluster_primaries": 1,
            "cluster_replicas": len(nodes) - 1}


def make(make_node: quorum.MakeNode, count: int = 3, each: Callable[[int], dict[str, Any]] | None = None,
         **directives: Any) -> list[harness.Node]:
    """Nodes that form a cluster once they are started. `each(index)` returns the extra directives of one node."""
    nodes = [make_node(**{**SETTINGS, **directives, **(each(index) if each else {})}) for index in range(count)]
    for node in nodes:
        node.directives = {**formation(nodes), **node.directives}
    return nodes


def form(make_node: quorum.MakeNode, count: int = 3, each: Callable[[int], dict[str, Any]] | None = None,
         **directives: Any) -> list[harness.Node]:
    """A cluster that can fail over: the primary, then its replicas."""
    return await_settled(clusters.start(make(make_node, count, each, **directives)))


def await_primary(nodes: Sequence[harness.Node]) -> harness.Node:
    """The one of these nodes that accepts writes. The probe changes no data."""
    found = []

    def look() -> bool:
        for node in nodes:
            with contextlib.suppress(OSError, resp.Error):
                node.call("DEL", "unsharded:probe")
                found.append(node)
                return True
        return False

    await_that(look, lambda: quorum.logs(nodes))
    return found[0]


def await_settled(nodes: Sequence[harness.Node]) -> list[harness.Node]:
    """Waits until one node is the primary and the others could replace it. Returns them, the primary first."""
    await_that(lambda: sum(map(linked, nodes)) == len(nodes) - 1, lambda: quorum.logs(nodes))
    primary = await_primary(nodes)
    if primary.directives.get("write_commit", "").startswith("quorum"):
        quorum.await_state(nodes, "on")
        quorum.await_in_sync(*nodes)
        await_that(lambda: len(nodes) < 3 or all(int(quorum.field(node, "voters")) >= 3 for node in nodes),
                   lambda: quorum.logs(nodes))
    else:
        clusters.await_voters(nodes)
    return [primary, *(node for node in nodes if node is not primary)]


MODES: dict[str, dict[str, Any]] = {
    "no-aof": {"write_commit": "memory", "appendonly": "no"},
    **{mode: {"write_commit": mode} for mode in ("memory", "disk", "replica", "quorum")}}


def replies(node: harness.Node, *commands: str) -> list[Any]:
    """The replies on one connection; of an error, its code."""
    with node.client() as client:
        return [reply.code if isinstance(reply, resp.Error) else reply
                for reply in client.pipeline([command.split() for command in commands])]
