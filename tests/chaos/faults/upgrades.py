"""Nodes are restarted one after the other, with another binary or the same."""

import resp
from faults import moves
from faults.fault import fault
from faults.processes import stop_cleanly
from needs import Need
from node import Node
from scene import Scene
from targets.local_node import local


def _roll(scene: Scene, primary: Node) -> float:
    """Restarts a group, replicas first. Returns the longest recovery."""
    worst = 0.0
    for node in reversed(scene.group(primary)):
        stop_cleanly(scene, node)
        scene.start(node)
        worst = max(worst, scene.fleet.await_well())
    return worst


def _move_to_older(scene: Scene, upgraded: list[Node], older: Node) -> str:
    """It may be refused or fail, as long as nothing is lost."""
    source = scene.fleet.await_promotion(upgraded)
    move = moves.prepare(scene, source, older, source.accepts("CLUSTER", "GETSLOTMIGRATIONS"))
    scene.hit = set()
    scene.note("move %d slots from %s to %s, which is not upgraded" % (len(move.slots), source, older))
    try:
        move.begin()
    except resp.Error as error:
        return str(error)
    outcome = move.finish()
    move.settle()
    return outcome


@fault(Need.UPGRADE, Need.LOG, Need.LOAD)
def upgrade(scene: Scene) -> str:
    """Replaces the binary of --upgrade-from node by node, and moves slots between the versions; once a run."""
    order = scene.primaries(len(scene.roles))
    worst, moved = 0.0, ""
    for index, primary in enumerate(order):
        if index == 1 and scene.fleet.can(Need.MOVE):
            moved = "; a move to an older node: " + _move_to_older(scene, scene.group(order[0]), primary)
        for node in map(local, scene.group(primary)):
            node.binary = node.setup.binary
        worst = max(worst, _roll(scene, primary))
    scene.fleet.survey()
    return "%d nodes upgraded, healthy at most %.1f s after each%s" % (len(scene.fleet.nodes), worst, moved)


@fault(Need.KILL, Need.LOG)
def rolling_restart(scene: Scene) -> str:
    """Sends SIGTERM to each node in turn, replicas first, and starts it."""
    worst = max(_roll(scene, primary) for primary in scene.primaries(len(scene.roles)))
    return "all nodes restarted, healthy at most %.1f s after each" % worst
