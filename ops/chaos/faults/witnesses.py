"""A witness fails, alone or together with a node that has data."""

import time

from errors import await_true
from faults import wipes
from faults.fault import FAILOVER, fault
from faults.processes import replace
from judge.promise import Gone
from needs import Need
from node import Node
from scene import Scene

WITNESS = (Need.WITNESS, Need.LOAD, *FAILOVER)


def _witness(scene: Scene) -> Node:
    return scene.random.choice(scene.fleet.witnesses)


def _await_writes_without(scene: Scene, witness: Node) -> None:
    scene.fleet.await_failed([witness])
    scene.last(0.5)
    since = time.monotonic()
    await_true(lambda: not scene.load.unwritten(since), scene.fleet.patience,
               "writes fail while only the witness is unavailable")


@fault(*WITNESS, Need.KILL, Need.STAY_DOWN)
def kill_witness(scene: Scene) -> str:
    """Kills a witness; writes must continue without it."""
    node = _witness(scene)
    scene.kill(node)
    _await_writes_without(scene, node)
    scene.start(node)
    return "witness %s killed, %s" % (node, scene.well())


@fault(*WITNESS, Need.FREEZE)
def pause_witness(scene: Scene) -> str:
    """Pauses a witness; writes must continue without it."""
    node = _witness(scene)
    with scene.frozen(node):
        _await_writes_without(scene, node)
    return "witness %s paused, %s" % (node, scene.well())


@fault(*WITNESS, Need.ISOLATE)
def cut_witness_off(scene: Scene) -> str:
    """Isolates a witness; writes must continue without it."""
    node = _witness(scene)
    scene.isolate(node)
    _await_writes_without(scene, node)
    scene.heal()
    return "witness %s isolated, %s" % (node, scene.well())


@fault(*WITNESS, Need.KILL, Need.STAY_DOWN, gone=Gone.UNREPLICATED)
def kill_witness_and_primary(scene: Scene) -> str:
    """Kills a witness and a primary; a replica must take over when only the witness returns."""
    node, primary, began = _witness(scene), scene.primary(), time.monotonic()
    scene.kill(node, primary)
    scene.last(scene.random.uniform(0, 2))
    scene.start(node)
    takeover = scene.takeover(primary, began)
    scene.start(primary)
    return "witness %s and %s killed, %s, %s" % (node, primary, takeover, scene.well())


@fault(*WITNESS, Need.LOCAL, gone=Gone.UNREPLICATED)
def wipe_witness_and_kill_primary(scene: Scene) -> str:
    """Replaces a witness with a new one, whose vote must then replace a killed primary."""
    node, primary = _witness(scene), scene.primary()
    joined = wipes.rejoin(scene, node, wipes.wipe(scene, node), primary)
    scene.fleet.await_voters()
    return "witness %s wiped, %s; %s" % (node, joined, replace(scene, primary))
