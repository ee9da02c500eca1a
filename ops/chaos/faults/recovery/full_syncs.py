"""Kills at each phase of a full synchronization, whose replicas had a complete copy before it."""

import time
from typing import Sequence

import ledger
from advice import Operator
from errors import Unexpected, await_none, await_true
from faults.recovery.common import disconnect, recovery_fault, relay, rewrite
from fleet import names
from judge.history import Finding
from needs import Need
from node import Node
from scene import Scene
from targets.relay import Point

# When the kill comes, where one storage shard is held, and where the others are.
PHASES = {
    "start": ("before the first byte of the snapshots", Point.START, Point.START),
    "transfer": ("in the middle of the snapshots", Point.MIDDLE, Point.MIDDLE),
    "one-shard": ("when only one storage shard has arrived", Point.COMPLETE, Point.MIDDLE),
    "last-frame": ("when only the last frame of one storage shard is missing", Point.END, Point.COMPLETE),
    "load": ("when the snapshots have arrived but are not acknowledged", Point.END, Point.END),
    "catch-up": ("between the snapshots and the records that follow them", Point.COMPLETE, Point.COMPLETE)}
_SETTLE_SECONDS = 0.2  # for a replica to act on the frames that it has received


def _hold(scene: Scene, replicas: Sequence[Node], points: list[Point]) -> None:
    for node in replicas:
        relay(scene).hold(node, points)
    await_true(lambda: all(len(relay(scene).held(node)) == len(points) for node in replicas), scene.fleet.patience,
               "the full synchronization of %s does not reach its phase" % names(replicas))
    scene.note("the flows of %s are held at %s" % (names(replicas), ", ".join(point.name for point in points)))


def _begin(scene: Scene, primary: Node, replicas: Sequence[Node], points: list[Point]) -> None:
    """The replicas miss records that are then neither in the backlog nor in the AOF."""
    backlog = primary.setting("repl-backlog-size")
    primary.call("CONFIG", "SET", "repl-backlog-size", "16kb")
    disconnect(scene, *replicas)
    scene.ledger.write(primary, count=80, size=5000)
    if scene.fleet.can(Need.LOG):
        rewrite(scene, primary)
    _hold(scene, replicas, points)
    primary.call("CONFIG", "SET", "repl-backlog-size", backlog)
    time.sleep(_SETTLE_SECONDS)


def _acknowledged(scene: Scene, replica: Node, shards: int) -> bool:
    return sum(flow.acknowledged for flow in relay(scene).held(replica).values()) == shards


def _freeze_in_load(scene: Scene, primary: Node, replica: Node, shards: int) -> None:
    """Lets the replica run for a few milliseconds with the last frames. Starts again if that was enough to finish."""
    longest = 2 ** scene.random.uniform(-1, 5) / 1000
    for seconds in (longest, longest / 4, 0):
        replica.freeze(True)
        _hold(scene, [replica], [Point.COMPLETE] * shards)
        if seconds:
            replica.freeze(False)
            time.sleep(seconds)
            replica.freeze(True)
        if not _acknowledged(scene, replica, shards):
            scene.note("%s has loaded for %.1f ms" % (replica, seconds * 1000))
            return
        replica.freeze(False)
        _begin(scene, primary, [replica], [Point.END] * shards)
    raise Unexpected("%s acknowledges a snapshot before it has loaded it" % replica)


def _has_copy(scene: Scene, replica: Node, keys: list[str]) -> bool:
    def why_not() -> str:
        missing = set(keys) - {key.decode() for key in replica.call("KEYS", "*%s*" % ledger.MARKER)}
        return "%d of %d keys are missing" % (len(missing), len(keys)) if missing else ""
    try:
        await_none(why_not, scene.fleet.patience / 3)
    except Unexpected as error:
        scene.trial.findings.append(Finding("copy dropped", str(replica), str(error)))
        return False
    return True


def _kill_in_full_sync(scene: Scene, role: str, phase: str) -> str:
    fleet, operator = scene.fleet, Operator(scene)
    primary, replica = scene.pair()
    replicas, shards = scene.roles[primary], ledger.storage_shards(primary)
    points = scene.random.sample([PHASES[phase][1]] + [PHASES[phase][2]] * (shards - 1), shards)
    keys = scene.ledger.write_common(primary)
    _begin(scene, primary, replicas, points)
    if phase == "load":
        _freeze_in_load(scene, primary, replica, shards)
    elif phase == "catch-up":
        await_true(lambda: _acknowledged(scene, replica, shards), fleet.patience,
                   "%s does not acknowledge its snapshots" % replica)
    victim = primary if role == "primary" else replica
    scene.kill(victim)
    disconnect(scene, *replicas)
    words = "%s killed" % victim
    if victim is replica:
        scene.start(replica)
        if fleet.can(Need.LOG):
            _has_copy(scene, replica, keys)
        scene.heal()
    else:
        replica.freeze(False)
        scene.heal()
        if all(_has_copy(scene, node, keys) for node in replicas) and not fleet.quorum:
            words += ", %s took over" % fleet.await_promotion(replicas, fleet.patience)
        else:  # They lack acknowledged writes, and get the time to be elected wrongly.
            scene.last(scene.random.uniform(0, 2))
        scene.start(primary)
    return "%s, %s" % (words, operator.recover())


FAULTS = [recovery_fault("sync-%s-kill-%s" % (phase, role),
                         "Kills the %s of a full synchronization %s." % (role, PHASES[phase][0]),
                         _kill_in_full_sync, role=role, phase=phase)
          for phase in PHASES for role in ("primary", "replica")]
