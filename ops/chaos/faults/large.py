"""Large values of every type are replicated, moved and recovered. One write then keeps a node busy for a long time."""

from ballast import tags_of
from errors import Unexpected
from faults import moves
from faults.disks import DISK, slow_writes
from faults.fault import FAILOVER, fault
from faults.pairs import MIB
from faults.processes import replace
from judge.promise import Gone
from needs import Need
from node import Node
from scene import Scene

TYPES = 7  # consecutive ballast keys that cover all types
WRITES = 5


def _fill_string(scene: Scene, primary: Node, tags: list[str]) -> None:
    scene.ballast.fill(primary, tags, -len(scene.ballast.keys) % TYPES)  # The next key is a string.
    scene.ballast.fill(primary, tags, 1, 64 * MIB)


@fault(Need.KILL, Need.LOG, Need.LOAD, *FAILOVER, gone=Gone.UNREPLICATED)
def large_values_and_kill(scene: Scene) -> str:
    """Writes a 4 MiB value of each type to a primary, and kills it."""
    node = scene.primary()
    scene.ballast.fill_anywhere(node, TYPES, 4 * MIB)
    return replace(scene, node)


@fault(*DISK, Need.REPLICAS)
def large_values_and_slow_disk(scene: Scene) -> str:
    """Writes 1 MiB values to a primary whose disk stalls again and again."""
    node = scene.primary()
    for _ in range(3):
        with slow_writes(scene, node, 300):
            scene.ballast.fill_anywhere(node, 2, MIB)
        scene.ballast.fill_anywhere(node, 1, MIB)
    return "9 values written to %s, %s" % (node, scene.well())


@fault(Need.LOCAL, Need.LOAD, gone=Gone.UNREPLICATED)
def large_values_and_throttle(scene: Scene) -> str:
    """Writes 32 MiB strings to a primary that gets a tenth of its CPU time."""
    node = scene.primary()
    key, value = "%s{%s}large" % (scene.load.prefix, tags_of(node)[0]), scene.random.randbytes(32 * MIB)
    with scene.throttled(node), node.client(scene.fleet.patience) as client:
        for _ in range(WRITES):
            client.call("SET", key, value)
    if node.call("GET", key) != value:
        raise Unexpected("%s returns a wrong value for %s" % (node, key))
    return "%d values written to %s, %s" % (WRITES, node, scene.well())


@fault(*moves.MOVE, Need.LOCAL, gone=Gone.UNREPLICATED)
def move_large_value(scene: Scene) -> str:
    """Moves slots that hold a 64 MiB string to another primary."""
    move, _ = moves.round_trip(scene, scene.fleet.can(Need.ATOMIC))
    source, target = move.source, move.target
    _fill_string(scene, source, moves.tags_in(scene, move))
    return "%d slots moved %s from %s to %s in %.2f s" % (
        len(move.slots), move.WAY, source, target, moves.complete(scene, move))
