"""The network between nodes is cut, one way or both."""

import itertools
import time
from typing import Sequence

import resp
from errors import Unexpected, await_true
from faults.fault import FAILOVER, fault
from fleet import names
from judge.promise import Gone
from needs import Need
from node import Node
from scene import Scene
from slots import slot_of


def _await_down(scene: Scene, nodes: Sequence[Node]) -> float:
    return await_true(lambda: all(node.cluster_info()["cluster_state"] == "fail" for node in nodes),
                      3 * scene.fleet.node_timeout + 10,
                      "while isolated, %s still reports cluster_state:ok" % names(nodes))


def isolate(scene: Scene, node: Node, mute: bool = True, deaf: bool = True) -> str:
    others = scene.fleet.others(node)
    began = time.monotonic()
    words = ["%s cut off" % node]
    if mute and deaf:
        scene.isolate(node)
    else:
        scene.cut(*(([node], others) if mute else (others, [node])), both_ways=False)
    if mute:
        scene.fleet.await_failed([node])
        words.append("marked as failed after %.1f s" % (time.monotonic() - began))
    words.append(scene.takeover(node, began))
    if scene.fleet.net.SPARES_CLIENTS:
        _await_down(scene, [node])
    scene.heal()
    return ", ".join([*words, scene.well()])


@fault(Need.ISOLATE, Need.MAJORITY, gone=Gone.UNREPLICATED)
def cut_primary_off(scene: Scene) -> str:
    """Cuts a primary off from all nodes, until it refuses writes and a replica has taken over."""
    return isolate(scene, scene.primary())


@fault(Need.CUT, Need.MAJORITY, gone=Gone.UNREPLICATED)
def mute_primary(scene: Scene) -> str:
    """Blocks a primary's outgoing traffic to other nodes."""
    return isolate(scene, scene.primary(), deaf=False)


@fault(Need.CUT, *FAILOVER, gone=Gone.UNREPLICATED)
def deafen_primary(scene: Scene) -> str:
    """Blocks a primary's incoming traffic from other nodes."""
    return isolate(scene, scene.primary(), mute=False)


@fault(Need.CUT, Need.SHARDS, gone=Gone.UNREPLICATED)
def cut_minority(scene: Scene) -> str:
    """Cuts a third of the primaries off, until they refuse writes and the others report them as failed."""
    few = scene.primaries(len(scene.roles) // 3)
    many = scene.fleet.others(*few)
    slots = {node: node.slots() for node in few}
    scene.hit.update(*slots.values())
    began = time.monotonic()
    scene.cut(few, many)
    _await_down(scene, few)
    stopped = time.monotonic() - began
    for node in few:
        keys = (scene.load.prefix + str(number) for number in itertools.count())
        reply, = node.pipeline([("SET", next(key for key in keys if slot_of(key) in slots[node]), 1, "PX", 1)])
        if not isinstance(reply, resp.Error) or reply.code not in ("CLUSTERDOWN", "MOVED"):
            raise Unexpected("while isolated, %s answered a write with %r" % (node, reply))
    scene.fleet.await_failed(few)
    scene.heal()
    return "%d cut off from %d, unavailable after %.1f s, %s" % (len(few), len(many), stopped, scene.well())


def _cut_replication(scene: Scene, seconds: float) -> str:
    primary, replica = scene.pair()
    before = primary.info("stats")["sync_full"]
    scene.cut([primary], [replica])
    scene.last(seconds / scene.fleet.timeout)
    scene.heal()
    well = scene.well()
    if primary not in scene.fleet.roles():
        raise Unexpected("%s was replaced, though all others reached it" % primary)
    full = primary.info("stats")["sync_full"] != before
    if full and scene.fleet.can(Need.SKEIN) and scene.fleet.can(Need.LOG):  # Others may outrun their backlog.
        raise Unexpected("%s needed a full synchronization after a cut" % replica)
    return "%s and %s partitioned for %.0f s, %s %s a full synchronization" % (
        primary, replica, seconds, well, "with" if full else "without")


@fault(Need.CUT, Need.REPLICAS)
def cut_replication(scene: Scene) -> str:
    """Cuts a replica off from its primary for a node timeout."""
    return _cut_replication(scene, scene.fleet.timeout)


@fault(Need.CUT, Need.REPLICAS)
def cut_replication_for_long(scene: Scene) -> str:
    """Cuts a replica off from its primary for ten seconds."""
    return _cut_replication(scene, 10)
