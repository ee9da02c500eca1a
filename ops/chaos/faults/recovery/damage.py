"""A node restarts with a directory that is damaged, or restored from an older backup."""

import ledger
from advice import Operator
from faults.recovery.common import deciding_voters, recovery_fault, rewrite, save, write_to_all_shards
from faults.wipes import await_other_copies
from fleet import names
from needs import Need
from node import Node
from scene import Scene
from targets import folders
from targets.local_node import local

HARMS = {"flip-tail": "Flips a bit in the last acknowledged records of a %s.",
         "flip-file": "Flips a bit in an older record, a base file or the manifest of a %s.",
         "shorten": "Removes acknowledged records from the end of a %s's log.",
         "restore": "Replaces the directory of a %s with an older backup.",
         "roll-back": "Overwrites the files of a %s with an older backup."}
_TAIL_ATTEMPTS = 10


def back_up(scene: Scene, node: Node) -> None:
    """As a volume snapshot of a running node."""
    with scene.frozen(node):
        local(node).await_frozen()
        folders.back_up(local(node).folder)


def _records(node: Node, shard: int) -> list[folders.Extent]:
    return folders.records(folders.newest(local(node).folder, shard, "incr"), ledger.MARKER.encode())


def _freeze_at_tail(scene: Scene, primary: Node, node: Node, shard: int) -> None:
    """Tries to stop the node before the clients' next write proves to its log that the last keys were synced."""
    for _ in range(_TAIL_ATTEMPTS):
        node.freeze(False)
        scene.ledger.write_common(primary)
        local(node).await_frozen()
        if folders.is_unmarked(_records(node, shard)[-1]):
            return


def _harm(scene: Scene, node: Node, harm: str, shard: int) -> str:
    folder, chance = local(node).folder, scene.random
    if harm == "restore":
        folders.restore(folder)
        return "%s restored from a backup" % node
    if harm == "roll-back":
        folders.roll_back(folder)
        return "%s rolled back" % node
    if not scene.fleet.can(Need.LOG):
        extent = folders.whole(folder / "dump.rdb")
    else:
        records = _records(node, shard)
        if harm == "flip-file":
            extent = chance.choice([records[0], folders.whole(folders.newest(folder, shard, "base")),
                                    folders.whole(folder / "appendonlydir/manifest")])
        else:
            extent = records[-1] if harm == "flip-tail" else chance.choice(records)
    return "%s: %s" % (node, extent.truncate(chance) if harm == "shorten" else extent.flip_bit(chance))


def _restart_harmed(scene: Scene, role: str, harm: str) -> str:
    """The node restarts at once, before it can be replaced. A harmed replica, or every third harmed primary, restarts
    together with another copy, so that the shard has to choose between them."""
    primary, replica = scene.pair()
    victim, other = (primary, replica) if role == "primary" else (replica, primary)
    down = [victim, other] if role == "replica" or scene.random.random() < 1 / 3 else [victim]
    shard = scene.random.randrange(ledger.storage_shards(victim))
    scene.ledger.write_common(primary)
    if harm in ("restore", "roll-back"):
        save(scene, victim)
        back_up(scene, victim)
    elif harm == "flip-file" and scene.fleet.can(Need.LOG):
        rewrite(scene, victim)
        scene.ledger.write_common(primary)
    await_other_copies(scene, victim)
    scene.ledger.write_common(primary)
    save(scene, *down)
    if harm == "flip-tail" and scene.fleet.can(Need.LOG):
        _freeze_at_tail(scene, primary, victim, shard)
    scene.kill(*down)
    words = _harm(scene, victim, harm, shard)
    scene.note(words)
    operator = Operator(scene)
    operator.start(*down)
    return "%s killed, %s, %s" % (names(down), words, operator.recover())


def _harm_voters(scene: Scene, harm: str) -> str:
    """The voters have agreed to continue without a replica. They return with it, before the other nodes do."""
    primary, stale, voters = deciding_voters(scene)
    if any(node.witness for node in voters):  # It has no records to damage.
        harm = "restore"
    shard = scene.random.randrange(ledger.storage_shards(primary))
    write_to_all_shards(scene)
    save(scene, *scene.fleet.nodes)
    if harm == "restore":
        for node in voters:
            back_up(scene, node)
    for node in voters:
        await_other_copies(scene, node)
    scene.kill(stale)
    scene.ledger.write(primary)
    # Outside quorum mode, a damaged copy that returns alone is the best one that its shard can know of.
    first = [stale, *voters] if harm == "restore" or scene.fleet.quorum else scene.fleet.nodes
    scene.kill(*scene.fleet.others(stale))
    words = ", ".join(_harm(scene, node, harm, shard) for node in voters)
    scene.note(words)
    operator = Operator(scene)
    operator.start(*first)
    scene.last(3)
    operator.start(*scene.fleet.others(*first))
    return "%s left behind, %s, %s" % (stale, words, operator.recover())


FAULTS = [
    *(recovery_fault("%s-%s" % (harm, role), about % role, _restart_harmed, role=role, harm=harm)
      for harm, about in HARMS.items() for role in ("primary", "replica")),
    recovery_fault("restore-voters", "Restores voters from backups in which a stale replica is still in sync.",
                   _harm_voters, harm="restore"),
    recovery_fault("flip-tail-voters", "Flips a bit in the logs of voters, which return with a stale replica.",
                   _harm_voters, harm="flip-tail")]
