"""The network between nodes is slow."""

import time

from errors import Unexpected
from faults.fault import FAILOVER, fault
from judge.promise import Gone
from needs import Need
from scene import Scene


@fault(Need.DELAY)
def slow_network(scene: Scene) -> str:
    """Delays all traffic between nodes by a twentieth of a node timeout; no primary may be replaced."""
    scene.delay(scene.fleet.nodes, scene.fleet.nodes, scene.fleet.timeout / 20)
    scene.last(1.2)
    scene.heal()
    well = scene.well()
    if scene.fleet.roles().keys() != scene.roles.keys():
        raise Unexpected("a primary was replaced, though all nodes reached it in time")
    return "%.0f ms each way between all nodes, %s" % (scene.fleet.timeout * 50, well)


@fault(Need.DELAY, *FAILOVER, gone=Gone.UNREPLICATED)
def lag_and_kill(scene: Scene) -> str:
    """Delays replication, and kills the primary; the writes in transit do not arrive."""
    node = scene.primary()
    scene.delay([node], scene.roles[node], scene.fleet.timeout / 8)
    scene.last(0.5)
    scene.cut([node], scene.roles[node])
    scene.kill(node)
    heir = scene.takeover(node, time.monotonic())
    scene.heal()
    scene.start(node)
    return "%s killed while its replicas lagged, %s, %s" % (node, heir, scene.well())
