"""Faults during a full synchronization, or a rewrite of the log."""

from errors import Unexpected, await_true
from faults.fault import FAILOVER, fault
from faults.processes import replace, restart
from faults.wipes import empty
from judge.promise import Gone
from needs import Need
from node import Node
from scene import Scene

FULL_SYNC = (Need.LOCAL, Need.LOG, Need.REPLICAS)


def _fill(scene: Scene, primary: Node) -> None:
    scene.ballast.fill_anywhere(primary, 20000)


def _during(node: Node, section: str, field: str, seconds: float) -> str:
    """Waits for work to begin, which may be too short to be seen."""
    try:
        await_true(lambda: node.info(section).get(field) == "1", seconds, field, 0.002)
    except Unexpected:
        return "during or after"
    return "during"


def _begin_full_sync(scene: Scene) -> tuple[Node, Node, str]:
    primary, replica = scene.pair()
    _fill(scene, primary)
    empty(scene, replica)
    return primary, replica, "%s the full synchronization of %s: " % (
        _during(replica, "replication", "master_sync_in_progress", 2), replica)


def _begin_rewrite(scene: Scene, *nodes: Node) -> str:
    _fill(scene, nodes[0])
    for node in nodes:
        node.call("BGREWRITEAOF")
    return "%s a rewrite: " % _during(nodes[0], "persistence", "aof_rewrite_in_progress", 1)


@fault(*FULL_SYNC, gone=Gone.UNSYNCED)
def kill_primary_in_full_sync(scene: Scene) -> str:
    """Kills a primary while its replica has an incomplete data set, and so must not take over."""
    primary, _, when = _begin_full_sync(scene)
    return when + restart(scene, primary)


@fault(*FULL_SYNC)
def kill_replica_in_full_sync(scene: Scene) -> str:
    """Kills a replica during its full synchronization."""
    _, replica, when = _begin_full_sync(scene)
    return when + restart(scene, replica)


@fault(*FULL_SYNC, Need.CUT)
def cut_full_sync(scene: Scene) -> str:
    """Cuts a replica off from its primary during its full synchronization."""
    primary, replica, when = _begin_full_sync(scene)
    scene.cut([primary], [replica])
    scene.last(1)
    scene.heal()
    return "%scut off from %s, %s" % (when, primary, scene.well())


@fault(Need.KILL, Need.LOG, *FAILOVER, gone=Gone.UNREPLICATED)
def kill_primary_in_rewrite(scene: Scene) -> str:
    """Writes 10 MB to a primary, and kills it while it rewrites its log."""
    primary = scene.primary()
    return _begin_rewrite(scene, primary) + replace(scene, primary)


@fault(Need.KILL, Need.LOG, gone=Gone.UNSYNCED)
def kill_pair_in_rewrite(scene: Scene) -> str:
    """Writes 10 MB to a primary, and kills it and its replicas while they rewrite their logs."""
    nodes = scene.group(scene.primary())
    return _begin_rewrite(scene, *nodes) + restart(scene, *nodes)
