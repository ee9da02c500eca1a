"""The shard that a short fault disturbs, and how long the fault lasts."""

import contextlib
import time
from typing import Iterator

import process
from errors import Unexpected
from node import Node
from scene import Scene

ALONE_SECONDS = 3  # at least so long write-commit replica waits for a replica


class Victims:
    """A replica group, with the roles that it had before the first disturbance. `partial`: the victim keeps
    answering on the cluster bus, so it may be replaced only after the node timeout."""

    def __init__(self, scene: Scene, primary: Node, partial: bool = False) -> None:
        self._detection = scene.fleet.node_timeout if partial else scene.fleet.timeout
        self.scene, self.primary, self.replicas = scene, primary, scene.roles[primary]
        self._shards = {node: node.slots() for node in scene.roles}
        self.slots = self._shards[primary]
        self._out: set[Node] = set()  # down or frozen

    def running(self, nodes: list[Node]) -> list[Node]:
        return [node for node in nodes if node not in self._out]

    def pick(self, primary: bool) -> Node:
        """A running node of that role, or else of the group, or else of the cluster."""
        return self.scene.random.choice(self.running([self.primary] if primary else self.replicas)
                                        or self.running(self.scene.group(self.primary))
                                        or self.running(self.scene.fleet.nodes))

    @contextlib.contextmanager
    def out(self, *nodes: Node) -> Iterator[None]:
        self._out.update(nodes)
        yield
        self._out.difference_update(nodes)

    def await_write(self, seconds: float) -> bool:
        since = time.monotonic()
        return bool(process.wait_until(lambda: self.scene.load.shared.written(self.slots, since), seconds))

    @property
    def deadline(self) -> float:
        """The seconds that a single fault may stop writes. The slowest rule, for a slow replica, needs two node
        timeouts; the rest is for a busy machine."""
        return self._detection + 2 * self.scene.fleet.timeout + 3

    def must_resume(self) -> bool:
        """Whether the servers' configuration promises writes while one node of the group is out."""
        return self.scene.fleet.quorum and self.pick(False).setting("min-replicas-to-write") == "0"

    def require_writes(self, since: float) -> None:
        """Every shard must acknowledge a write that is sent from now on, within the deadline after `since`."""
        now, shared = time.monotonic(), self.scene.load.shared
        for primary, slots in self._shards.items():
            if not process.wait_until(lambda: shared.written(slots, now), since + self.deadline - time.monotonic()):
                raise Unexpected("the shard of %s accepts no writes for %.0f s during a single fault" % (
                    primary, time.monotonic() - since))

    def hold(self, must_resume: bool = False) -> None:
        """Until a disturbance has been noticed, and the pinned readers have had time to ask for newer writes."""
        scene, fleet, began = self.scene, self.scene.fleet, time.monotonic()
        scene.last(1.2)
        if must_resume:
            self.require_writes(began)
        if must_resume or self.await_write(max(2 * fleet.timeout, ALONE_SECONDS - fleet.timeout)):
            scene.last(0.3)
