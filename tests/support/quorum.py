"""What the tests of write-commit quorum share."""

from collections.abc import Callable, Sequence
from typing import Any

from support import clusters, harness
from support.waits import await_that

MakeNode = Callable[..., harness.Node]
GOVERNED_MODES = ("quorum", "quorum-memory", "in-sync", "default")
SETTINGS = {"appendonly": "yes", "write_commit": "quorum", "client_loops": 2, "storage_shards": 2,
            "cluster_node_timeout": 1000}
# For tests in which no running node may be suspected.
SAFE_NODE_TIMEOUT = 5000
# For tests in which a paused replica must stay in sync, although another confirms.
PATIENT = {"cluster_node_timeout": 600000, "cluster_quorum_timeout": 600000}
# For tests that must fail if anything waits for the node timeout.
QUORUM_TIMEOUT_ONLY = {"cluster_node_timeout": 3_600_000, "cluster_quorum_timeout": 400}


def field(node: harness.Node, name: str) -> str:
    return node.cluster_info().get("cluster_quorum_" + name, "")


def logs(nodes: Sequence[harness.Node]) -> str:
    return "\n".join("--- %d\n%s" % (node.port, node.log_text()[-2500:]) for node in nodes)


def await_state(nodes: Sequence[harness.Node], state: str) -> None:
    await_that(lambda: all(field(node, "state") == state for node in nodes), lambda: logs(nodes))


def await_in_sync(*copies: harness.Node) -> None:
    """Until each of them knows that exactly they are in sync."""
    ids = sorted(node.node_id() for node in copies)
    await_that(lambda: all(sorted(field(node, "in_sync_nodes").split(",")) == ids for node in copies),
               lambda: logs(copies))


def await_verified(*replicas: harness.Node) -> None:
    """Until they could replace a running primary."""
    await_that(lambda: all(node.cluster_info().get("cluster_quorum_copy_verified") != "0" for node in replicas),
               lambda: logs(replicas))


def voter_count(nodes: int, primaries: int) -> int:
    """On a single host."""
    return min(11, (nodes - 1) | 1, 2 * primaries - 1 if primaries >= 3 else nodes)


def await_voters(nodes: Sequence[harness.Node], count: int) -> None:
    """Until their shards have the same `count` voters. A single voter is each shard's own primary."""
    def shared() -> bool:
        return (all(field(node, "voters") == str(count) for node in nodes)
                and (count == 1 or len({field(node, "voter_nodes") for node in nodes}) == 1))
    await_that(shared, lambda: logs(nodes))


def await_value(node: harness.Node, key: str, value: bytes) -> None:
    await_that(lambda: node.call("GET", key) is not None, lambda: logs([node]))
    assert node.call("GET", key) == value


def await_writable(node: harness.Node) -> None:
    await_that(lambda: node.call("SET", "{b}writable", 1), lambda: logs([node]))


def cut_replication(replica: harness.Node) -> None:
    """The cluster bus stays connected."""
    replica.call("CONFIG", "SET", "masterauth", "wrong")
    replica.call("CLIENT", "KILL", "TYPE", "master")


def form(make_node: MakeNode, primaries: int, replicas: int, spares: int = 0, **directives: Any) -> list[harness.Node]:
    """The primaries, then the replicas of the first, then nodes without data. The first primary owns the key `b`."""
    roles = "P" * primaries + "0" * replicas + "S" * spares
    nodes = clusters.start(make_node(**{**SETTINGS, **directives}) for _ in roles)
    for node in nodes:
        node.call("CONFIG", "RESETSTAT")
    clusters.form(nodes, roles)
    if directives.get("write_commit", "quorum") in GOVERNED_MODES:
        await_state(nodes, "on")
        await_in_sync(nodes[0], *nodes[primaries:primaries + replicas])
        await_verified(*nodes[primaries:primaries + replicas])
        await_voters(nodes[:primaries + replicas], voter_count(len(nodes), primaries))
    return nodes
