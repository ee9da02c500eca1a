"""Nodes are restarted one after the other, with another binary or the same."""

from typing import Sequence

from errors import await_true
from faults import modes, moves
from faults.fault import FAILOVER, fault
from faults.processes import replace, stop_cleanly
from needs import Need
from node import Node
from scene import Scene
from targets.local_node import local

UPGRADE = (Need.UPGRADE, Need.SAVED, Need.LOAD)
BALLAST = 700  # keys of each primary


def _is_rollback(node: Node, binary: str) -> bool:
    """If so, the steps of docs/upgrading.md apply."""
    return local(node).setup.skein and binary != local(node).setup.binary


def roll(scene: Scene, nodes: Sequence[Node], binary: str = "") -> float:
    """Restarts the nodes in turn, with another binary if one is given. Returns the longest recovery."""
    worst = 0.0
    for node in nodes:
        if binary and _is_rollback(node, binary) and "appendonly" not in local(node).setup.directives:
            modes.set_aof(scene, node, "no")
        stop_cleanly(scene, node)
        if binary:
            local(node).binary = binary
        scene.start(node)
        scene.fleet.read_modes()  # The default depends on the version.
        worst = max(worst, scene.fleet.await_well())
    scene.roles = scene.fleet.roles()
    return worst


def replicas_first(scene: Scene) -> list[Node]:
    primaries = scene.primaries(len(scene.roles))
    return scene.fleet.witnesses + [replica for primary in primaries for replica in scene.roles[primary]] + primaries


def _mix(scene: Scene, binary: str) -> list[str]:
    """Changes the binary of one node, and makes it work with the others as a primary. Returns what was done."""
    fleet, done = scene.fleet, []
    first, *others = scene.primaries(len(scene.roles))
    changed = scene.group(first)[-1]
    roll(scene, [changed], binary)
    if changed is not first and fleet.can(Need.MAJORITY):
        scene.note("CLUSTER FAILOVER at %s" % changed)
        fleet.promote(changed)
        fleet.await_well()
        scene.roles = fleet.roles()
        done.append("a manual failover")
    # Redis and Valkey cannot read the data of a later version, so nothing returns to their older nodes.
    both_ways = fleet.can(Need.SKEIN)
    if fleet.can(Need.MOVE):
        target = fleet.await_promotion([changed, first])
        move = moves.prepare(scene, others[0], target, both_ways and fleet.can(Need.ATOMIC))
        scene.hit = set()
        moves.complete(scene, move)
        if both_ways:
            moves.complete(scene, move.back())
        done.append("a slot migration in each direction" if both_ways else "a slot migration")
    # Otherwise the kill would excuse lost writes, and an upgrade must lose none.
    if both_ways and all(map(fleet.can, FAILOVER)) and (fleet.quorum or fleet.all_set("write-commit", "replica")):
        replace(scene, changed)
        scene.roles = fleet.roles()
        done.append("an automatic failover")
    return done


def _rewrite(scene: Scene, node: Node) -> None:
    def done() -> bool:
        state = node.info("persistence")
        return state["aof_rewrite_in_progress"] == state["aof_rewrite_scheduled"] == "0"
    await_true(lambda: node.call("BGREWRITEAOF"), scene.fleet.patience, "%s does not begin a rewrite" % node)
    await_true(done, scene.fleet.patience, "%s does not finish its rewrite" % node)


def change_version(scene: Scene, binary: str) -> str:
    for primary in scene.roles:
        scene.ballast.fill_anywhere(primary, BALLAST)
    for node in scene.fleet.data_nodes:  # The other version is to read base files as well as log records.
        if node.setting("appendonly") == "yes":
            _rewrite(scene, node)
    first = local(scene.fleet.nodes[0])
    if _is_rollback(first, binary) and "write-commit" not in first.setup.directives:
        modes.switch(scene, "memory")
    mixed = _mix(scene, binary)
    worst = roll(scene, [node for node in replicas_first(scene) if local(node).binary != binary], binary)
    scene.fleet.survey()
    return "healthy at most %.1f s after each restart; with mixed versions: %s" % (
        worst, ", ".join(mixed) or "load only")


@fault(*UPGRADE)
def upgrade(scene: Scene) -> str:
    """Replaces the binary of --upgrade-from node by node, with failovers and slot migrations; once per run."""
    return "upgraded, " + change_version(scene, local(scene.fleet.nodes[0]).setup.binary)


@fault(*UPGRADE, Need.SKEIN)
def rollback(scene: Scene) -> str:
    """Returns to the binary of --upgrade-from in the same way, and upgrades again."""
    setup = local(scene.fleet.nodes[0]).setup
    back = change_version(scene, setup.first_binary)
    return "rolled back, %s; upgraded again, %s" % (back, change_version(scene, setup.binary))


@fault(Need.STOP, Need.LOG)
def rolling_restart(scene: Scene) -> str:
    """Sends SIGTERM to each node in turn, replicas first, and starts it."""
    return "all nodes restarted, healthy at most %.1f s after each" % roll(scene, replicas_first(scene))
