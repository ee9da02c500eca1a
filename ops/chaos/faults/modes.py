"""The commit mode changes under load."""

import contextlib
import time
from typing import Iterator, Sequence

from errors import await_true
from faults.fault import fault
from fleet import IN_MEMORY, IN_SYNC, QUORUM_MODES, names
from needs import Need
from node import Node
from scene import Scene


def set_mode(scene: Scene, nodes: Sequence[Node], mode: str) -> None:
    scene.note("CONFIG SET write-commit %s at %s" % (mode, names(nodes)))
    for node in nodes:
        node.call("CONFIG", "SET", "write-commit", mode)
        scene.last(scene.random.uniform(0, 0.1))


def switch(scene: Scene, mode: str) -> float:
    """Returns the seconds until every node reports the new mode."""
    fleet, began = scene.fleet, time.monotonic()
    set_mode(scene, scene.random.sample(fleet.nodes, len(fleet.nodes)), mode)
    fleet.quorum = mode in QUORUM_MODES
    fleet.await_well()
    if fleet.quorum:  # Between the quorum modes, only this field changes.
        kind = "memory" if mode == IN_MEMORY else "disk"
        if mode == IN_SYNC and not fleet.all_set("appendfsync", "always"):
            kind = "aof"
        await_true(lambda: all(node.cluster_info()["cluster_quorum_copy_kind"] == kind
                               for node in fleet.data_nodes), fleet.patience, "not every copy has switched to " + mode)
    took = time.monotonic() - began
    scene.last(0.3)
    return took


def set_aof(scene: Scene, node: Node, value: str) -> None:
    def settled() -> bool:
        info = node.info("persistence")
        return info["aof_rewrite_in_progress"] == info["aof_rewrite_scheduled"] == "0"
    scene.note("CONFIG SET appendonly %s at %s" % (value, node))
    node.call("CONFIG", "SET", "appendonly", value)
    await_true(settled, scene.fleet.patience, "%s does not finish writing its AOF" % node)


@contextlib.contextmanager
def aof_enabled(scene: Scene) -> Iterator[None]:
    """Gives every node an AOF for the duration of the block."""
    lacking = [node for node in scene.fleet.nodes if node.setting("appendonly") == "no"]
    for node in lacking:
        set_aof(scene, node, "yes")
    yield
    for node in lacking:
        set_aof(scene, node, "no")


@fault(Need.LOCAL, Need.QUORUM, Need.LOG_OR_IN_MEMORY, Need.LOAD)
def switch_quorum(scene: Scene) -> str:
    """Switches a quorum mode off and on, or on and off, node by node; no client may get an error."""
    before, began = scene.fleet.nodes[0].setting("write-commit"), time.monotonic()
    others = [mode for mode in ("memory", "disk", "replica", "quorum") if mode != before]
    other = scene.random.choice(others) if scene.fleet.quorum else "quorum"
    with contextlib.ExitStack() as stack:
        if other != "memory":
            stack.enter_context(aof_enabled(scene))
        there, back = switch(scene, other), switch(scene, before)
    scene.forbid_errors(began, "error during a switch")
    return "switched to %s in %.1f s, and back to %s in %.1f s" % (other, there, before, back)
