"""Builds clusters with CLUSTER commands, and adds nodes to them."""

import time
from collections.abc import Iterable, Sequence

from support.harness import Node, slots_by_node, spread
from support.replicas import linked, replication
from support.waits import TIMEOUT, await_that, poll_until


def start(nodes: Iterable[Node]) -> list[Node]:
    """Starts those that have never run, in parallel. Returns all of them."""
    nodes = list(nodes)
    for node in [node.launch() for node in nodes if node.process is None]:
        node.await_start()
    return nodes


def form(nodes: Iterable[Node], roles: str = "") -> list[Node]:
    """Starts the nodes and forms a cluster. Returns them once all know the layout and the replicas are connected.

    `roles` has a character for each node: P is a primary, a digit is a replica of the node with that index, and
    S (spare) and W (witness) only join. By default all are primaries. The primaries share the slots evenly.
    """
    nodes = start(nodes)
    layout = shards(nodes, roles or "P" * len(nodes))
    for epoch, ((primary, _), (first, last)) in enumerate(zip(layout, spread(len(layout))), 1):
        primary.call("CLUSTER", "ADDSLOTSRANGE", first, last)
        primary.call("CLUSTER", "SET-CONFIG-EPOCH", epoch)
    primaries = [primary for primary, _ in layout]
    introduce(primaries[0], primaries[1:])
    await_whole(primaries)
    if others := [node for node in nodes if node not in primaries]:
        introduce(primaries[0], others)
        await_whole(nodes)
    pairs = [(primary, replica) for primary, replicas in layout for replica in replicas]
    for primary, replica in pairs:
        replica.call("CLUSTER", "REPLICATE", primary.node_id())
    for _, replica in pairs:
        _await_link(replica)
        _await_listed_as_replica(replica, nodes)
    for node in nodes:
        node.await_sharing()
    return nodes


def shards(nodes: Sequence[Node], roles: str) -> list[tuple[Node, list[Node]]]:
    """Each primary with its replicas, as form() assigns them."""
    assert len(roles) == len(nodes) and all(role in "PSW" or roles[int(role)] == "P" for role in roles), roles
    return [(primary, [node for node, role in zip(nodes, roles) if role == str(index)])
            for index, primary in enumerate(nodes) if roles[index] == "P"]


def join(nodes: list[Node], newcomer: Node, primary: Node | None = None) -> Node:
    """Starts a node and adds it to the cluster and to `nodes`, as a replica if `primary` is given."""
    introduce(nodes[0], [newcomer.start()])
    nodes.append(newcomer)
    await_whole(nodes)
    newcomer.await_sharing()
    if primary is not None:
        newcomer.call("CLUSTER", "REPLICATE", primary.node_id())
        _await_link(newcomer)
        await_that(lambda: primary.call("CLUSTER", "REPLICAS", primary.node_id()))
    return newcomer


def replicate(replica: Node, primary: Node) -> None:
    """Makes a member a replica as soon as it knows the primary, and waits for its link."""
    await_that(lambda: replica.call("CLUSTER", "REPLICATE", primary.node_id()) == b"OK")
    _await_link(replica)


def introduce(member: Node, newcomers: list[Node]) -> None:
    """Repeats CLUSTER MEET until it takes effect, because a handshake can time out on a busy machine."""
    def all_known() -> bool:
        listed = member.call("CLUSTER", "NODES").decode()
        missing = [node for node in newcomers if node.node_id() not in listed]
        for node in missing:
            member.call("CLUSTER", "MEET", node.announced, node.port)
        return not missing

    # A newcomer closes its connections when it receives the shared users.
    await_that(all_known, lambda: member.log_text()[-2000:], 30)


def meet(newcomer: Node, node: Node) -> None:
    """Adds a running node without slots to a healthy cluster. The other members may not know it yet."""
    known = str(int(node.cluster_info()["cluster_known_nodes"]) + 1)
    introduce(newcomer, [node])
    poll_until(lambda: newcomer.cluster_info()["cluster_known_nodes"] == known and
               newcomer.cluster_info()["cluster_state"] == "ok", 30, lambda: newcomer.log_text()[-2000:])


def await_whole(nodes: Sequence[Node], timeout: float = TIMEOUT) -> None:
    """Every node knows every other, and all see the same owners."""
    def whole() -> bool:
        views = set()
        for node in nodes:
            state = node.cluster_info()
            if state["cluster_state"] != "ok" or int(state["cluster_known_nodes"]) != len(nodes):
                return False
            views.add(tuple(sorted(slots_by_node(node).items())))
        return len(views) == 1

    await_that(whole, lambda: "the nodes do not agree:\n" + "\n".join(
        node.call("CLUSTER", "NODES").decode() for node in nodes), timeout)


def await_voters(nodes: Sequence[Node], later_ms: int = 500) -> None:
    """Waits until every node has heard from every other, at least `later_ms` from now.

    A new node is its own only voter at first. If it dies before the others are its voters, none can declare it failed.
    """
    since = time.time() * 1000 + later_ms

    def heard() -> bool:
        return all(int(line.split()[5]) >= since for node in nodes
                   for line in node.call("CLUSTER", "NODES").decode().splitlines() if "myself" not in line)

    poll_until(heard, 30, "the nodes do not hear each other")


def _await_link(replica: Node) -> None:
    await_that(lambda: linked(replica), lambda: "%s\n%s" % (replication(replica), replica.log_text()[-3000:]))


def _await_listed_as_replica(replica: Node, observers: Sequence[Node]) -> None:
    name = replica.node_id().encode()
    for node in observers:
        await_that(lambda: any(line.startswith(name) and b"slave" in line
                               for line in node.call("CLUSTER", "NODES").splitlines()),
                   "node %d does not list node %d as a replica" % (node.port, replica.port))
