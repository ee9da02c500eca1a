"""Steps that the recovery faults share."""

import functools
from typing import Any, Callable

from errors import Unexpected, await_true
from faults.fault import Fault
from fleet import names
from judge.promise import Gone
from needs import Need
from node import Node
from scene import Scene
from targets.relay import Relay

KIND = "recovery"


def recovery_fault(name: str, about: str, act: Callable[..., str], **arguments: Any) -> Fault:
    return Fault(name, KIND, about, functools.partial(act, **arguments), (Need.RECOVERY, Need.SKEIN, Need.REPLICAS),
                 Gone.UNCOMMON)


def relay(scene: Scene) -> Relay:
    assert isinstance(scene.fleet.net, Relay)
    return scene.fleet.net


def save(scene: Scene, *nodes: Node) -> None:
    """Nodes without an AOF keep only their last snapshot when they are killed."""
    if not scene.fleet.can(Need.LOG):
        for node in nodes:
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


def deciding_voters(scene: Scene, primary: Node, replica: Node) -> list[Node]:
    """Other nodes that form a majority of the shard's voters with either of these two, at most one from each shard.
    Outside quorum mode, they do so with the primary."""
    if scene.fleet.quorum:
        voters: list[Node] = []

        def appointed() -> bool:
            ids = primary.cluster_info()["cluster_quorum_voter_nodes"]
            voters[:] = [node for node in scene.fleet.nodes if node.id in ids]
            return len(voters) == (5 if len(scene.fleet.nodes) >= 5 else 3)
        await_true(appointed, scene.fleet.patience, "the shard of %s has too few voters" % primary)
    else:
        voters = list(scene.roles) if len(scene.roles) >= 3 else scene.fleet.nodes
    groups = [[node for node in scene.group(one) if node in voters and node not in (primary, replica)]
              for one in scene.roles]
    candidates = [scene.random.choice(group) for group in groups if group]
    if len(candidates) < len(voters) // 2:
        raise Unexpected("the voters of %s are in too few shards for this fault" % primary)
    return scene.random.sample(candidates, len(voters) // 2)
