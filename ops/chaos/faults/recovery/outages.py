"""The whole cluster stops and starts, or loses a majority for good."""

from advice import Operator
from errors import Unexpected
from faults.recovery.common import deciding_voters, disconnect, recovery_fault, save, write_to_all_shards
from faults.wipes import await_other_copies
from fleet import names
from scene import Scene
from targets import folders
from targets.local_node import local


def _restart_cluster(scene: Scene, clean: bool, moved: bool) -> str:
    """Before a move, and in half of the other rounds, one replica of each shard misses the last writes."""
    chance, nodes = scene.random, scene.fleet.nodes
    stop = scene.terminate if clean else scene.kill
    write_to_all_shards(scene)
    if not clean:
        save(scene, *nodes)
    stale = [chance.choice(replicas) for replicas in scene.roles.values()] if moved or chance.random() < 0.5 else []
    for primary, replica in zip(scene.roles, stale):
        if clean:  # One at a time, so that each shard keeps a majority of its voters.
            stop(replica)
            scene.ledger.write(primary)
            scene.last(1)
        else:
            disconnect(scene, replica)
    for primary in scene.roles:
        scene.ledger.write(primary)
    stop(*(node for node in chance.sample(nodes, len(nodes)) if local(node).pid))
    scene.heal()
    if moved:
        scene.note("copy every directory to new storage")
        for node in nodes:
            folders.back_up(local(node).folder)
            folders.restore(local(node).folder)
    order, split = chance.sample(nodes, len(nodes)), chance.randrange(1, len(nodes))
    scene.start(*order[:split])
    scene.last(chance.choice((0, 0.5, 2)))
    scene.start(*order[split:])
    return "all nodes %s%s, %d of them stale, %s" % (
        "stopped" if clean else "killed", " and moved" * moved, len(stale), Operator(scene).recover())


def _lose_majority(scene: Scene) -> str:
    primary, _, voters = deciding_voters(scene)
    lost = [primary, *voters]
    write_to_all_shards(scene)
    for node in lost:
        await_other_copies(scene, node)
    scene.kill(*lost)
    for node in lost:
        scene.undo.drop("start %s" % node)
    operator = Operator(scene)
    words = operator.recover(lost)
    if not set(operator.followed) - {"node-down"}:
        raise Unexpected("the shard of %s has recovered without the doctor, so it had a majority" % primary)
    return "%s lost, %s" % (names(lost), words)


FAULTS = [
    *(recovery_fault("%s%s-cluster" % (verb, "-and-move" * moved), "Sends %s to all nodes%s, and starts them." % (
        signal, ", copies their directories to new storage" * moved), _restart_cluster, clean=verb == "stop",
        moved=moved) for verb, signal in (("stop", "SIGTERM"), ("kill", "SIGKILL")) for moved in (False, True)),
    recovery_fault("lose-majority", "Kills a primary and most of its voters permanently; follows CLUSTER DOCTOR.",
                   _lose_majority)]
