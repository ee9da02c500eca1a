"""Two faults overlap: replication is disturbed, and then the primary fails."""

import time

from faults import moves
from faults.fault import FAILOVER, fault
from faults.wipes import BALLAST, WIPE, await_other_copies
from judge.promise import Gone
from migration import Atomic
from needs import Need
from scene import Scene
from targets.local_node import local

PAIR = (Need.KILL, Need.STAY_DOWN, Need.LOG, Need.LOAD, *FAILOVER)
# The replicas are unreachable for so long that a primary may stop waiting for them.
REPLICAS_LEFT_BEHIND = Gone.UNREPLICATED | Gone.UNCONFIRMED
MIB = 1 << 20


@fault(*PAIR, Need.FREEZE, gone=Gone.UNREPLICATED)
def drop_link_and_kill_primary(scene: Scene) -> str:
    """Closes the replication links of a primary, and kills it before they are restored."""
    node = scene.primary()
    began = time.monotonic()
    with scene.frozen(*scene.roles[node]):  # so that they cannot reconnect
        scene.note("CLIENT KILL TYPE replica at %s" % node)
        node.call("CLIENT", "KILL", "TYPE", "replica")
        scene.last(0.1)
        scene.kill(node)
        down = time.monotonic() - began
    if down > scene.fleet.timeout / 2:  # on an overloaded machine
        scene.gone |= Gone.UNCONFIRMED
    heir = scene.takeover(node, began)
    scene.start(node)
    return "%s killed %.2f s after its links were closed, %s, %s" % (node, down, heir, scene.well())


@fault(*PAIR, Need.CUT, gone=REPLICAS_LEFT_BEHIND)
def cut_replicas_and_kill_primary(scene: Scene) -> str:
    """Cuts a primary off from its replicas for two node timeouts, and kills it."""
    node = scene.primary()
    scene.cut([node], scene.roles[node])
    scene.last(2)
    scene.kill(node)
    heir = scene.optional_takeover(node)
    scene.heal()
    scene.start(node)
    return "%s killed while cut off from its replicas, %s, %s" % (node, heir, scene.well())


@fault(*PAIR, *WIPE, gone=REPLICAS_LEFT_BEHIND | Gone.EMPTIED)
def freeze_replicas_and_empty_primary(scene: Scene) -> str:
    """Restarts a primary without its data while its replicas are paused; their copy must survive."""
    node = scene.primary()
    scene.ballast.fill_anywhere(node, BALLAST)
    await_other_copies(scene, node)
    with scene.frozen(*scene.roles[node]):
        scene.kill(node)
        scene.note("delete the data of %s" % node)
        local(node).delete_data()
        scene.start(node)
        scene.last(1.5)
    heir = scene.optional_takeover(node)
    return "%s restarted empty, %s, %s" % (node, heir, scene.well())


@fault(*PAIR, *moves.MOVE, Need.ATOMIC, Need.FREEZE, gone=REPLICAS_LEFT_BEHIND)
def freeze_replicas_and_kill_target(scene: Scene) -> str:
    """Moves slots to a primary whose replicas are paused, and kills it; the moved keys must survive."""
    move, _ = moves.round_trip(scene, atomic=True)
    assert isinstance(move, Atomic)
    target = move.target
    # More than the sockets between the target and a frozen replica can hold.
    scene.ballast.fill(move.source, moves.tags_in(scene, move), 28, MIB)
    with scene.frozen(*scene.roles[target]):
        scene.note("move %d slots from %s to %s" % (len(move.slots), move.source, target))
        state = move.attempt(2 * scene.fleet.timeout)
        scene.kill(target)
    heir = scene.optional_takeover(target)
    scene.start(target)
    well = scene.well()
    move.settle()
    moves.await_placement(scene, move)
    moves.complete(scene, move)
    return "%s killed (migration: %s), %s, %s" % (target, state, heir, well)
