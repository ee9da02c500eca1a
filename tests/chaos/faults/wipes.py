"""A node loses its disk, and a new, empty node starts at its address."""

import time

from errors import await_true
from faults.fault import FAILOVER, fault
from judge.promise import Gone
from needs import Need
from node import Node
from scene import Scene
from targets.local_node import local
from targets.net import PORT

WIPE = (Need.LOCAL, Need.LOG, Need.LOAD)
BALLAST = 1000  # keys


def _wipe(scene: Scene, node: Node) -> str:
    """Returns the ID that the node had."""
    lost_id = node.id
    scene.kill(node)
    scene.note("wipe the disk of %s" % node)
    local(node).wipe()
    scene.start(node)
    return lost_id


def _rejoin(scene: Scene, node: Node, lost_id: str, primary: Node) -> str:
    """Follows ops/runbooks/lost-node.md: the new node replaces the lost one as a replica."""
    fleet = scene.fleet
    scene.note("forget the lost node, and add %s as a replica of %s" % (node, primary))

    def forgotten() -> bool:
        knowing = [other for other in fleet.others(node) if lost_id in other.view()]
        for other in knowing:
            other.call("CLUSTER", "FORGET", lost_id)
        return not knowing
    await_true(forgotten, fleet.patience, "the lost node cannot be forgotten", 0.1)
    primary.call("CLUSTER", "MEET", node.announced, PORT)
    await_true(lambda: node.call("CLUSTER", "REPLICATE", primary.id), fleet.patience, "%s does not join" % node, 0.1)
    return "joined as a new replica, " + scene.well()


@fault(*WIPE, *FAILOVER, gone=Gone.UNREPLICATED)
def wipe_primary(scene: Scene) -> str:
    """Replaces a primary with an empty node at the same address; a replica must keep its data and take over."""
    node = scene.primary()
    scene.ballast.fill_anywhere(node, BALLAST)
    began = time.monotonic()
    lost_id = _wipe(scene, node)
    takeover = scene.takeover(node, began)
    heir = scene.fleet.await_promotion(scene.roles[node])
    return "%s wiped, %s, %s" % (node, takeover, _rejoin(scene, node, lost_id, heir))


@fault(*WIPE, Need.REPLICAS)
def wipe_replica(scene: Scene) -> str:
    """Replaces a replica with an empty node at the same address."""
    primary, node = scene.pair()
    scene.ballast.fill_anywhere(primary, BALLAST)
    return "replica %s wiped, %s" % (node, _rejoin(scene, node, _wipe(scene, node), primary))
