"""Stalls of single replication connections, after which each replica is behind in a different log."""

import contextlib
from typing import Iterator

import ledger
from errors import await_true
from faults.recovery.common import recovery_fault, relay
from judge.promise import Gone
from node import Node
from scene import Scene
from targets.relay import Direction, Stall


def _write(scene: Scene, primary: Node, stalls: list[Stall]) -> None:
    """Writes to each storage shard, and checks that WAIT counts only the replicas with a working flow for it."""
    replicas = len(scene.roles[primary])
    for shard in range(ledger.storage_shards(primary)):
        working = replicas - sum(stall.shard == shard for stall in stalls)
        # In quorum mode a starved replica reconnects, and WAIT counts it only when all its flows work again.
        least = replicas - len(stalls) if scene.fleet.quorum else working
        count = scene.ledger.write_to_storage_shard(primary, shard, least, most=working)
        scene.note("WAIT counts %d of %d replicas for the writes to storage shard %d" % (count, replicas, shard))


@contextlib.contextmanager
def _stalled(scene: Scene, direction: Direction) -> Iterator[Node]:
    """Yields a primary whose replicas each have a stalled flow, as far as it has different storage shards for them."""
    chance, primary = scene.random, scene.primary()
    replicas, shards = scene.roles[primary], ledger.storage_shards(primary)
    scene.ledger.write_common(primary)
    stalls = []
    for replica, shard in zip(chance.sample(replicas, len(replicas)), chance.sample(range(shards), shards)):
        scene.note("stall the %s of storage shard %d between %s and %s" % (direction.value, shard, primary, replica))
        stalls.append(Stall(primary.address, replica.id, shard, direction))
    relay(scene).stall(stalls)
    await_true(lambda: relay(scene).has_stalled(stalls), scene.fleet.patience, "the flows do not stall")
    if scene.fleet.quorum and chance.random() < 0.5:
        scene.last(0.2)  # The replicas stay in sync. A write would return only after their removal.
    else:
        _write(scene, primary, stalls)
    yield primary
    scene.heal()


def _await_successor(scene: Scene, primary: Node) -> str:
    if scene.fleet.quorum:
        return scene.optional_takeover(primary)
    replicas = scene.roles[primary]
    successor = scene.fleet.await_promotion(replicas, scene.fleet.patience)
    # The old primary must not return in time to supply the records that the successor lacks.
    scene.ledger.write(successor, confirmed_by=len(replicas) - 1)
    scene.note("%s took over" % successor)
    return "%s took over" % successor


def _alone(scene: Scene, direction: Direction) -> str:
    with _stalled(scene, direction) as primary:
        scene.last(scene.random.uniform(0, 2))
    return "flows of %s stalled, %s" % (primary, scene.well())


def _kill_primary(scene: Scene, direction: Direction) -> str:
    with _stalled(scene, direction) as primary:
        scene.kill(primary)
        outcome = _await_successor(scene, primary)
    scene.start(primary)
    return "%s killed, %s, %s" % (primary, outcome, scene.well())


def _pause_primary(scene: Scene, direction: Direction) -> str:
    with _stalled(scene, direction) as primary, scene.frozen(primary):
        outcome = _await_successor(scene, primary)
    return "%s paused, %s, %s" % (primary, outcome, scene.well())


_VARIANTS = (("alone", "", _alone, Gone.NOTHING),
             ("kill-primary", ", and kills the primary", _kill_primary, Gone.UNREPLICATED),
             ("pause-primary", ", and pauses the primary", _pause_primary, Gone.UNREPLICATED))
FAULTS = [recovery_fault("stall-%s-%s" % (direction.name.lower(), name),
                         "Stalls the %s on one replication connection of each replica%s." % (direction.value, about),
                         act, gone, direction=direction)
          for name, about, act, gone in _VARIANTS for direction in Direction]
