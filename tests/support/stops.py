"""Clusters with a chosen layout, and what they serve after nodes have stopped."""

import contextlib
from collections.abc import Sequence
from typing import Any

import resp
from support import clusters, harness, quorum
from support.waits import await_that

KEYS = ("b", "c", "a")  # one in each third of the slots
MODES = ("memory", "quorum")


def on_host(number: int) -> dict[str, Any]:
    ip = "127.0.0.%d" % (10 + number)
    return {"bind": ["127.0.0.1", ip], "cluster_announce_ip": ip}


def form(make_node: quorum.MakeNode, mode: str, roles: str, hosts: str = "", **directives: Any) -> list[harness.Node]:
    """A cluster with these `roles` (see clusters.form) and `mode` as its write-commit.
    Each digit of `hosts` is a node's host, which is also its zone. KEYS are on every copy."""
    nodes = []
    for index, role in enumerate(roles):
        own = {**on_host(int(hosts[index])), "availability_zone": "zone-" + hosts[index]} if hosts else {}
        if role == "W":
            own["cluster_witness"] = "yes"
        nodes.append(make_node(**{**quorum.SETTINGS, "write_commit": mode, "cluster_allow_replica_migration": "no",
                                  **directives, **own}))
    primaries = clusters.form(nodes, roles)[:roles.count("P")]
    if mode == "quorum":
        for primary, replicas in clusters.shards(nodes, roles):
            quorum.await_in_sync(primary, *replicas)
    await_that(lambda: serves(nodes), lambda: quorum.logs(nodes))
    for key in KEYS:
        owner = harness.owner(primaries, key)
        await_that(lambda: store(owner, key, roles.count(str(nodes.index(owner)))))  # noqa: B023
    clusters.await_voters(nodes)
    return nodes


def store(primary: harness.Node, key: str, replicas: int) -> bool:
    with primary.client() as client:
        return client.call("SET", key, "kept") == b"OK" and client.call("WAIT", replicas, 1000) >= replicas


def ask(nodes: Sequence[harness.Node], *words: Any) -> Any:
    """The first reply that is no error, or None."""
    for node in nodes:
        with contextlib.suppress(OSError, resp.Error):
            return node.call(*words)
    return None


def serves(nodes: Sequence[harness.Node]) -> bool:
    return all(ask(nodes, "SET", "{%s}probe" % key, 1) for key in KEYS)


def await_serving(nodes: Sequence[harness.Node]) -> None:
    """All shards accept writes and have their keys, for longer than a lease from before could last."""
    def whole() -> bool:
        return serves(nodes) and all(ask(nodes, "GET", key) == b"kept" for key in KEYS)

    def noticed() -> bool:
        lines = next(node for node in nodes if node.is_running()).call("CLUSTER", "NODES").decode().splitlines()
        stopped = [":%d@" % node.port for node in nodes if not node.is_running()]
        return all({"fail", "fail?"} & set(line.split()[2].split(","))
                   for line in lines if any(port in line for port in stopped))

    await_that(lambda: noticed() and whole(), lambda: quorum.logs(nodes))


def can_stop(asked: harness.Node, *nodes: harness.Node) -> bool:
    return asked.call("CLUSTER", "CAN-STOP", *("%s:%d" % (node.announced, node.port) for node in nodes))[1] == 1


def await_redundant(nodes: Sequence[harness.Node]) -> None:
    """Until all agree that any one of them can stop."""
    await_that(lambda: all(can_stop(asked, node) for asked in nodes for node in nodes), lambda: quorum.logs(nodes))


def crash(*nodes: harness.Node) -> None:
    """At the same moment, as far as the others can tell."""
    for node in nodes:
        node.freeze()
    for node in nodes:
        node.kill()
