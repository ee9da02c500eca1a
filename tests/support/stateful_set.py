"""Nodes that are replaced as in a StatefulSet."""

import contextlib
from typing import Any, Callable

from redis.cluster import RedisCluster

from support import formation, harness, quorum
from support.http_port import get
from support.waits import poll_until

MakeNode = Callable[..., harness.Node]
PATIENCE = 60
KEYS = 300


def is_ready(node: harness.Node) -> bool:
    with contextlib.suppress(OSError):
        return get(node.directives["http_port"], "/readyz")[0] == 200
    return False


def is_primary(node: harness.Node) -> bool:
    return bool(node.info("replication")["role"] == "master")


class Pods:
    """A formed cluster with one replica of each primary, and KEYS keys."""

    def __init__(self, make_node: MakeNode, primaries: int = 3, zones: str = "", **directives: Any) -> None:
        self.make_node = make_node
        self.nodes = formation.make(make_node, 2 * primaries, cluster_primaries=primaries, cluster_replicas=1,
                                    **{"appendonly": "yes", **directives})
        for index, node in enumerate(self.nodes):
            node.directives.update(http_port=harness.free_port(), cluster_announce_human_nodename="pod-%d" % index)
            if zones:
                node.directives["availability_zone"] = zones[index]
            node.launch()
        self.await_whole()
        with RedisCluster(host="127.0.0.1", port=self.nodes[0].port) as client:
            for number in range(KEYS):
                client.set("key:%d" % number, number)

    def wait(self, condition: Callable[[], object]) -> None:
        poll_until(condition, PATIENCE, lambda: quorum.logs(self.nodes))

    def await_whole(self) -> None:
        """Until all are ready, and know of no other node."""
        def whole(node: harness.Node) -> bool:
            info = node.cluster_info()
            governed = node.directives.get("write_commit") != "quorum" or info["cluster_quorum_state"] == "on"
            return governed and info["cluster_state"] == "ok" and info["cluster_known_nodes"] == str(len(self.nodes))

        self.wait(lambda: all(is_ready(node) and whole(node) for node in self.nodes))

    def replace(self, old: harness.Node, **changes: Any) -> harness.Node:
        """Starts a node with the directives of one that has stopped, and an empty directory."""
        kept = {name: value for name, value in old.directives.items() if name not in ("dir", "port")}
        new = self.make_node(**{**kept, "http_port": harness.free_port(), **changes})
        self.nodes[self.nodes.index(old)] = new
        new.directives["cluster_seeds"] = ["127.0.0.1:%d" % (node.port + 10000) for node in self.nodes]
        return new.start()

    def shard(self) -> tuple[harness.Node, harness.Node]:
        """The primary of slot 0, and its replica."""
        self.wait(lambda: len(self.nodes[0].call("CLUSTER", "SLOTS")[0]) == 4)
        ports = [member[1] for member in self.nodes[0].call("CLUSTER", "SLOTS")[0][2:]]
        primary, replica = (next(node for node in self.nodes if node.port == port) for port in ports)
        return primary, replica

    def lose_shard(self) -> int:
        """Returns how many keys it had."""
        shard = self.shard()
        keys = int(shard[0].call("DBSIZE"))
        for node in shard:
            node.kill()
        for node in shard:
            self.replace(node)
        return keys

    def keys(self) -> int:
        return sum(node.call("DBSIZE") for node in self.nodes if is_primary(node))
