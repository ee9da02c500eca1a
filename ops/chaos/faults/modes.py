"""The commit mode changes under load."""

import time

from faults.fault import fault
from needs import Need
from scene import Scene


def _switch(scene: Scene, mode: str) -> float:
    """Returns the seconds until every node reports the new mode."""
    fleet, began = scene.fleet, time.monotonic()
    scene.note("CONFIG SET write-commit " + mode)
    for node in scene.random.sample(fleet.nodes, len(fleet.nodes)):
        node.call("CONFIG", "SET", "write-commit", mode)
        scene.last(scene.random.uniform(0, 0.1))
    fleet.quorum = mode == "quorum"
    fleet.await_well()
    took = time.monotonic() - began
    scene.last(0.3)
    return took


@fault(Need.LOCAL, Need.QUORUM, Need.LOG, Need.LOAD)
def switch_quorum(scene: Scene) -> str:
    """Switches write-commit quorum off and on, or on and off, node by node; no client may get an error."""
    before, began = scene.fleet.nodes[0].setting("write-commit"), time.monotonic()
    other = scene.random.choice(("memory", "disk", "replica")) if scene.fleet.quorum else "quorum"
    there, back = _switch(scene, other), _switch(scene, before)
    scene.forbid_errors(began, "error during a switch")
    return "switched to %s in %.1f s, and back to %s in %.1f s" % (other, there, before, back)
