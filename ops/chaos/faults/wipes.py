"""A node loses its disk, and a new, empty node starts at its address."""

import contextlib
import time

from errors import Unexpected, await_true
from faults.fault import FAILOVER, fault
from judge.promise import Gone
from needs import Need
from node import Node
from scene import Scene
from targets.local_node import local
from targets.net import PORT

WIPE = (Need.LOCAL, Need.LOG, Need.LOAD)
BALLAST = 1000  # keys


def await_other_copies(scene: Scene, node: Node) -> None:
    """With write-commit quorum, returns right after all copies in the node's group have confirmed a write. None is then
    about to be removed, so the node is not the last in-sync copy, whose loss no cluster can survive."""
    if not scene.fleet.quorum or node.witness:
        return
    group = next(scene.group(primary) for primary in scene.roles if node in scene.group(primary))
    slots, since = set().union(*(one.slots() for one in group)), time.monotonic()
    await_true(lambda: scene.load.shared.written(slots, since) and all(
        int(one.cluster_info()["cluster_quorum_in_sync"]) == len(group) for one in group),
        scene.fleet.patience, "not all copies in the shard of %s are in sync" % node)


def empty(scene: Scene, node: Node) -> None:
    """Restarts the node without its keys. It keeps its ID."""
    await_other_copies(scene, node)
    scene.kill(node)
    scene.note("delete the data of %s" % node)
    local(node).delete_data()
    scene.start(node)


def wipe(scene: Scene, node: Node) -> str:
    """Returns the ID that the node had."""
    await_other_copies(scene, node)
    lost_id = node.id
    scene.kill(node)
    scene.note("wipe the disk of %s" % node)
    local(node).wipe()
    scene.start(node)
    return lost_id


def heir(scene: Scene, survivors: list[Node]) -> Node:
    """The group's primary after a wipe. If no replica stands for election, they are forced to, as the runbook says."""
    for attempt in range(2 * len(survivors) + 2):
        with contextlib.suppress(Unexpected):
            return scene.fleet.await_promotion(survivors, 4 * scene.fleet.timeout)
        node = survivors[attempt % len(survivors)]
        scene.note("CLUSTER FAILOVER FORCE at %s" % node)
        node.accepts("CLUSTER", "FAILOVER", "FORCE")
    return scene.fleet.await_promotion(survivors, 4 * scene.fleet.timeout)


def rejoin(scene: Scene, node: Node, lost_id: str, primary: Node) -> str:
    """Follows ops/runbooks/lost-node.md: the new node replaces the lost one as a replica or witness."""
    fleet = scene.fleet
    scene.note("forget the lost node, and add %s through %s" % (node, primary))

    def forgotten() -> bool:
        # The new node may already have been met, and have heard of the lost one.
        knowing = [other for other in fleet.nodes if lost_id in other.view()]
        for other in knowing:
            other.call("CLUSTER", "FORGET", lost_id)
        return not knowing
    await_true(forgotten, fleet.patience, "the lost node cannot be forgotten", 0.1)
    primary.call("CLUSTER", "MEET", node.announced, PORT)
    if node.witness:
        return "joined as a new witness, " + scene.well()

    def joined() -> bool:
        # Another fault may have replaced the primary, even with this node if the cluster has placed it by itself.
        followed = primary.myself().primary
        current = primary.id if followed == "-" else followed
        return current == node.id or bool(node.call("CLUSTER", "REPLICATE", current))
    await_true(joined, fleet.patience, "%s does not join" % node, 0.1)
    return "joined as a new replica, " + scene.well()


@fault(*WIPE, *FAILOVER, gone=Gone.UNREPLICATED)
def wipe_primary(scene: Scene) -> str:
    """Replaces a primary with an empty node at the same address; a replica must keep its data and take over."""
    node = scene.primary()
    scene.ballast.fill_anywhere(node, BALLAST)
    began = time.monotonic()
    lost_id = wipe(scene, node)
    takeover = scene.takeover(node, began)
    return "%s wiped, %s, %s" % (node, takeover, rejoin(scene, node, lost_id, heir(scene, scene.roles[node])))


@fault(*WIPE, Need.REPLICAS)
def wipe_replica(scene: Scene) -> str:
    """Replaces a replica with an empty node at the same address."""
    primary, node = scene.pair()
    scene.ballast.fill_anywhere(primary, BALLAST)
    return "replica %s wiped, %s" % (node, rejoin(scene, node, wipe(scene, node), primary))
