"""Clusters of primaries with replicas."""

import pytest

from support import clusters
from support.replicas import linked, replication
from support.waits import await_that

PATIENCE = 60


def view(node):
    """{id: (flags, id of its primary or "-", slots)} as a node sees it."""
    seen = {}
    for line in node.call("CLUSTER", "NODES").decode().splitlines():
        words = line.split(" ")
        seen[words[0]] = (set(words[2].split(",")) - {"myself"}, words[3], tuple(words[8:]))
    return seen


def await_agreed(nodes):
    """All see the same nodes in the same roles, nobody as failed, and every replica follows."""
    def agreed():
        views = [view(node) for node in nodes]
        return (all(seen == views[0] for seen in views) and len(views[0]) == len(nodes) and
                not any({"fail", "fail?", "handshake"} & flags for flags, _, _ in views[0].values()) and
                all(node.cluster_info()["cluster_state"] == "ok" for node in nodes) and
                all(replication(node)["role"] == "master" or linked(node) for node in nodes))

    await_that(agreed, lambda: "\n".join(node.call("CLUSTER", "NODES").decode() for node in nodes), PATIENCE)


@pytest.fixture
def make_groups(make_node):
    """make_groups((2, 1, 0)): three primaries with so many replicas each, as [(primary, [replica, ...]), ...]."""
    def make(sizes, **directives):
        roles = "P" * len(sizes) + "".join(str(index) * size for index, size in enumerate(sizes))
        nodes = clusters.form([make_node(**directives) for _ in roles], roles)
        await_agreed(nodes)
        return clusters.shards(nodes, roles)

    return make
