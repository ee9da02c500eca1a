"""Wall clocks jump, by less than the day that the clients' keys have to live."""

import contextlib
import time
from typing import Iterator

from errors import CannotRun
from faults.fault import FAILOVER, fault
from faults.processes import replace
from judge.promise import Gone
from needs import Need
from node import Node
from scene import Scene
from targets.local_node import local

HOUR = 3600


@contextlib.contextmanager
def skewed(scene: Scene, skews: dict[Node, int]) -> Iterator[None]:
    scene.note("clocks: " + ", ".join("%s %+d s" % pair for pair in skews.items()))
    try:
        for node, seconds in skews.items():
            local(node).set_clock(seconds)
            if abs(int(node.call("TIME")[0]) - time.time() - seconds) > 30:
                raise CannotRun("the clock of %s cannot be set: is the server linked statically?" % node)
        yield
    finally:
        for node in skews:
            local(node).set_clock(0)
        scene.note("clocks restored")


@fault(Need.CLOCK)
def clock_jumps(scene: Scene) -> str:
    """Sets the clock of a primary an hour ahead, then an hour behind."""
    node = scene.primary()
    for seconds in (HOUR, -HOUR):
        with skewed(scene, {node: seconds}):
            scene.last(0.6)
    return "the clock of %s jumped by an hour each way, %s" % (node, scene.well())


@fault(Need.CLOCK, *FAILOVER, gone=Gone.UNREPLICATED)
def clocks_apart_and_kill(scene: Scene) -> str:
    """Shifts every clock by up to an hour, and kills a primary."""
    node = scene.primary()
    with skewed(scene, {one: scene.random.randint(-HOUR, HOUR) for one in scene.fleet.nodes}):
        return "with all clocks skewed: " + replace(scene, node)
