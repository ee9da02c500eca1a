"""Every copy of a shard loses power. It must return by itself, and may lack only writes that were not synced."""

import time

import checkpoint
from errors import Unexpected
from faults import moves
from faults.fault import fault
from fleet import names
from judge.bounds import Blackout, Bounds
from needs import Need
from node import Node
from scene import Scene

BLACKOUT = (Need.PROMISE, Need.LINEAR, Need.LOCAL, Need.LOG, Need.LOAD, Need.POWER)


def _takeovers(nodes: list[Node]) -> int:
    return max(int(node.cluster_info()["cluster_quorum_takeovers"]) for node in nodes)


def _unplug(scene: Scene, primaries: list[Node], synced: float) -> str:
    """Cuts the power of their shards, and starts the nodes in random order. `synced`: the time of a checkpoint."""
    groups = [group for group in map(scene.group, scene.roles) if set(group) & set(primaries)]
    nodes = [node for group in groups for node in group]
    if len(groups) == len(scene.roles):
        nodes += scene.fleet.witnesses
    slots, before = scene.hit.union(*(node.slots() for node in nodes)), list(map(_takeovers, groups))
    dropped = scene.cut_power(*nodes)
    if not scene.fleet.can(Need.UNPLUG_ALL):
        scene.blackout = Blackout(slots, Bounds(synced, time.monotonic()))
    scene.last(scene.random.random())
    scene.start(*scene.random.sample(nodes, len(nodes)))
    well = scene.well()
    for group, count in zip(groups, before):
        if scene.blackout and _takeovers(group) == count:
            raise Unexpected("%s lost power, but report no possible loss" % names(group))
    return "%s lost power and %d bytes, %s" % (names(nodes), dropped, well)


def _unplug_after_checkpoint(scene: Scene, primaries: list[Node]) -> str:
    for primary in primaries:
        scene.ballast.fill_anywhere(primary, 100)
    synced = checkpoint.of_clients(scene.fleet, scene.load, scene.ballast.keys)
    time.sleep(scene.random.random())
    return _unplug(scene, primaries, synced)


@fault(*BLACKOUT)
def unplug_shard(scene: Scene) -> str:
    """Cuts the power of a primary and its replicas."""
    return _unplug_after_checkpoint(scene, [scene.primary()])


@fault(*BLACKOUT)
def unplug_everything(scene: Scene) -> str:
    """Cuts the power of all nodes."""
    return _unplug_after_checkpoint(scene, list(scene.roles))


def _during_move(scene: Scene, by_cli: bool) -> str:
    synced = 0.0

    def take_checkpoint() -> None:
        nonlocal synced
        synced = checkpoint.of_clients(scene.fleet, scene.load, scene.ballast.keys)

    def unplug(source: Node, target: Node) -> str:
        return _unplug(scene, scene.random.choice(([source], [target], list(scene.roles))), synced)
    return moves.during_move(scene, unplug, by_cli, take_checkpoint)


@fault(*BLACKOUT, *moves.MOVE)
def move_and_unplug(scene: Scene) -> str:
    """Cuts the power of the source shard of a move, of its target shard, or of all nodes."""
    return _during_move(scene, by_cli=False)


@fault(*BLACKOUT, *moves.RESHARD)
def reshard_and_unplug(scene: Scene) -> str:
    """Does the same while redis-cli moves the slots."""
    return _during_move(scene, by_cli=True)
