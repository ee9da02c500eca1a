"""Steps that the recovery faults share."""

import functools
from typing import Any, Callable

from errors import CannotRun, await_true
from faults.fault import Fault
from fleet import names
from judge.promise import Gone
from needs import Need
from node import Node
from scene import Scene
from targets.relay import Relay

KIND = "recovery"
_MAX_VOTERS = 11


def recovery_fault(name: str, about: str, act: Callable[..., str], gone: Gone = Gone.UNCOMMON,
                   **arguments: Any) -> Fault:
    return Fault(name, KIND, about, functools.partial(act, **arguments), (Need.RECOVERY, Need.SKEIN, Need.REPLICAS),
                 gone)


def relay(scene: Scene) -> Relay:
    assert isinstance(scene.fleet.net, Relay)
    return scene.fleet.net


def save(scene: Scene, *nodes: Node) -> None:
    """Nodes without an AOF keep only their last snapshot when they are killed."""
    if not scene.fleet.can(Need.LOG):
        for node in nodes:
            if not node.witness:
                node.call("SAVE")


def write_to_all_shards(scene: Scene) -> None:
    for primary in scene.roles:
        scene.ledger.write_common(primary)


def disconnect(scene: Scene, *replicas: Node) -> None:
    scene.note("block replication to " + names(replicas))
    relay(scene).block(*replicas)


def rewrite(scene: Scene, node: Node) -> None:
    await_true(lambda: node.call("BGREWRITEAOF"), scene.fleet.patience, "%s does not start a rewrite" % node)

    def done() -> bool:
        info = node.info("persistence")
        return info["aof_rewrite_in_progress"] == info["aof_rewrite_scheduled"] == "0"
    await_true(done, scene.fleet.patience, "%s does not finish its rewrite" % node)


def _voters(scene: Scene, primary: Node) -> list[Node]:
    fleet = scene.fleet
    if not fleet.quorum:
        return list(scene.roles) if len(scene.roles) >= 3 else fleet.nodes
    voters: list[Node] = []

    def appointed() -> bool:
        ids = primary.cluster_info()["cluster_quorum_voter_nodes"]
        voters[:] = [node for node in fleet.nodes if node.id in ids]
        return len(voters) == min(_MAX_VOTERS, (len(fleet.nodes) - 1) | 1)
    await_true(appointed, fleet.patience, "the shard of %s has too few voters" % primary)
    return voters


def deciding_voters(scene: Scene) -> tuple[Node, Node, list[Node]]:
    """A primary, one of its replicas, and other nodes that form a majority of the shard's voters with either of them.
    Outside quorum mode, they do so with the primary. Every shard has a copy that is not among those others."""
    chance = scene.random
    for primary in scene.primaries(len(scene.roles)):
        voters = _voters(scene, primary)
        replicas = [node for node in scene.roles[primary] if node in voters or not scene.fleet.quorum]
        if primary not in voters or not replicas:
            continue
        replica = chance.choice(replicas)
        candidates = [node for node in scene.fleet.witnesses if node in voters]
        for group in map(scene.group, scene.roles):
            voting = [node for node in group if node in voters and node not in (primary, replica)]
            candidates += chance.sample(voting, min(len(voting), len(group) - 1))
        if len(candidates) >= len(voters) // 2:
            scene.hit |= primary.slots()
            return primary, replica, chance.sample(candidates, len(voters) // 2)
    raise CannotRun("the voters are in too few shards for this fault")
