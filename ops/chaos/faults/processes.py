"""Processes end, or freeze."""

import time

from errors import await_true
from faults.fault import FAILOVER, fault
from fleet import names
from judge.promise import Gone
from needs import Need
from node import Node
from scene import Scene


def restart(scene: Scene, *nodes: Node) -> str:
    """Kills and starts them at once. On a slow machine a replica takes over all the same."""
    scene.kill(*nodes)
    scene.start(*nodes)
    words = "%s killed and started, %s" % (names(nodes), scene.well())
    if Gone.UNSYNCED not in scene.gone and scene.fleet.roles().keys() != scene.roles.keys():
        scene.gone |= Gone.UNREPLICATED
    return words


def replace(scene: Scene, primary: Node, *more: Node) -> str:
    """Kills them, and starts them once a replica has taken over from the primary."""
    began = time.monotonic()
    scene.kill(primary, *more)
    heir = scene.takeover(primary, began)
    scene.start(primary, *more)
    return "%s killed, %s, %s" % (names((primary, *more)), heir, scene.well())


def stop_cleanly(scene: Scene, node: Node) -> str:
    began, told = time.monotonic(), len(node.log_text())
    scene.terminate(node)
    refused = "stopping without" in node.log_text()[told:]
    if refused:  # on a machine too slow for an election in the time it has
        scene.gone |= Gone.UNREPLICATED
    return "%s exited after %.2f s%s" % (node, time.monotonic() - began, " WITHOUT a failover" if refused else "")


@fault(Need.KILL, *FAILOVER, gone=Gone.UNREPLICATED)
def kill_primary(scene: Scene) -> str:
    """Kills a primary, and starts it after a replica has taken over."""
    return replace(scene, scene.primary())


@fault(Need.KILL, Need.LOG, gone=Gone.MEMORY)
def restart_primary(scene: Scene) -> str:
    """Kills a primary, and starts it at once."""
    return restart(scene, scene.primary())


@fault(Need.KILL, Need.REPLICAS, Need.LOAD)
def kill_replica(scene: Scene) -> str:
    """Kills a replica, and starts it after it has missed some writes."""
    primary, replica = scene.pair()

    def written() -> int:
        return int(primary.info("replication")["master_repl_offset"])
    scene.kill(replica)
    goal = written() + 20000
    await_true(lambda: written() >= goal, scene.fleet.patience, "%s receives no writes" % primary)
    scene.start(replica)
    return "replica %s killed, %s" % (replica, scene.well())


@fault(Need.KILL, Need.LOG, gone=Gone.UNSYNCED)
def kill_pair(scene: Scene) -> str:
    """Kills a primary together with its replicas, and starts them."""
    return restart(scene, *scene.group(scene.primary()))


@fault(Need.KILL, Need.LOG, Need.SHARDS, *FAILOVER, gone=Gone.UNREPLICATED)
def kill_two_primaries(scene: Scene) -> str:
    """Kills two primaries together; they are replaced only if the others are a majority."""
    nodes = scene.primaries(2)
    scene.hit = nodes[0].slots() | nodes[1].slots()
    began = time.monotonic()
    scene.kill(*nodes)
    if len(scene.roles) >= 5:
        seen = ", ".join(scene.takeover(node, began) for node in nodes)
    else:
        scene.last(1.5)
        seen = "no majority for a failover"
    scene.start(*nodes)
    return "%s killed, %s, %s" % (names(nodes), seen, scene.well())


@fault(Need.KILL, Need.SHARDS, *FAILOVER, gone=Gone.UNREPLICATED)
def kill_primary_and_another_replica(scene: Scene) -> str:
    """Kills a primary together with a replica of another."""
    one, other = scene.primaries(2)
    scene.hit = one.slots()
    return replace(scene, one, scene.random.choice(scene.roles[other]))


@fault(Need.KILL, Need.STAY_DOWN, Need.MAJORITY, gone=Gone.UNREPLICATED)
def kill_a_few(scene: Scene) -> str:
    """Kills a node in an eighth of the shards, until every other node reports them as failed."""
    scene.roles = scene.fleet.roles()  # Other faults repeat this one.
    lost = [scene.random.choice(scene.group(node)) for node in scene.primaries(max(1, len(scene.roles) // 8))]
    scene.kill(*lost)
    detected = scene.fleet.await_failed(lost)
    scene.start(*lost)
    return "%d killed, marked as failed after %.1f s, %s" % (len(lost), detected, scene.well())


@fault(Need.KILL, Need.LOG, gone=Gone.UNSYNCED)
def kill_everything(scene: Scene) -> str:
    """Kills all nodes together, and starts them."""
    return restart(scene, *scene.fleet.nodes)


@fault(Need.STOP, Need.LOG)
def restart_everything(scene: Scene) -> str:
    """Sends SIGTERM to all nodes together, and starts them."""
    began = time.monotonic()
    scene.terminate(*scene.fleet.nodes)
    took = time.monotonic() - began
    scene.start(*scene.fleet.nodes)
    return "all %d exited in %.2f s, %s" % (len(scene.fleet.nodes), took, scene.well())


@fault(Need.STOP, *FAILOVER)
def terminate_primary(scene: Scene) -> str:
    """Sends SIGTERM to a primary, and starts it after a replica has taken over."""
    node = scene.primary()
    began = time.monotonic()
    ended = stop_cleanly(scene, node)
    heir = scene.takeover(node, began)
    scene.start(node)
    return "%s, %s, %s" % (ended, heir, scene.well())


@fault(Need.FREEZE, Need.MAJORITY, gone=Gone.UNREPLICATED)
def stop_primary(scene: Scene) -> str:
    """Pauses a primary until every other node reports it as failed, and a replica has taken over."""
    node = scene.primary()
    with scene.frozen(node):
        began = time.monotonic()
        detected = scene.fleet.await_failed([node])
        heir = scene.takeover(node, began)
    return "%s paused, marked as failed after %.1f s, %s, %s" % (node, detected, heir, scene.well())


@fault(Need.FREEZE)
def stop_pair(scene: Scene) -> str:
    """Pauses a primary and its replicas for 1.5 node timeouts."""
    nodes = scene.group(scene.primary())
    with scene.frozen(*nodes):
        scene.last(1.5)
    return "%s paused, %s" % (names(nodes), scene.well())
