"""Faults that need nothing but RESP."""

import time

from faults.fault import FAILOVER, fault
from needs import Need
from scene import Scene


@fault()
def calm(scene: Scene) -> str:
    """Runs the clients without any fault."""
    return "no fault"


@fault(*FAILOVER)
def failover_by_hand(scene: Scene) -> str:
    """Sends CLUSTER FAILOVER to a replica."""
    primary, replica = scene.pair()
    began = time.monotonic()
    scene.note("CLUSTER FAILOVER at %s" % replica)
    scene.fleet.promote(replica)
    return "%s took over from %s after %.3f s, %s" % (replica, primary, time.monotonic() - began, scene.well())


@fault()
def pause_writes(scene: Scene) -> str:
    """Pauses all writes to a primary for a node timeout, with CLIENT PAUSE."""
    node = scene.primary()
    scene.note("CLIENT PAUSE at %s" % node)
    scene.undo.add("CLIENT UNPAUSE at %s" % node, lambda: node.accepts("CLIENT", "UNPAUSE"))
    node.call("CLIENT", "PAUSE", int(scene.fleet.timeout * 1000), "WRITE")
    scene.last(1)
    return "%s paused, %s" % (node, scene.well())


@fault(Need.REPLICAS)
def drop_replication(scene: Scene) -> str:
    """Closes the connections of a primary to its replicas, with CLIENT KILL."""
    node = scene.primary()
    scene.note("CLIENT KILL TYPE replica at %s" % node)
    return "%s closed %d connections, %s" % (node, node.call("CLIENT", "KILL", "TYPE", "replica"), scene.well())
