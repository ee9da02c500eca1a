"""Disks are slow, hang, or fill up."""

import contextlib
import errno
import time
from typing import ContextManager, Iterator

from errors import await_true
from faults.fault import FAILOVER, fault
from judge.promise import Gone
from needs import Need
from node import Node
from scene import Scene
from targets.local_node import local

DISK = (Need.DISK, Need.LOG, Need.LOAD)


@contextlib.contextmanager
def _disk(scene: Scene, node: Node, words: str, *lines: str) -> Iterator[None]:
    scene.note("the disk of %s %s" % (node, words))
    local(node).set_disk(*lines)
    try:
        yield
    finally:
        local(node).set_disk()
        scene.note("the disk of %s is healthy" % node)


def slow_syncs(scene: Scene, node: Node, seconds: float) -> ContextManager[None]:
    delay = seconds * 1000
    return _disk(scene, node, "takes %d ms per sync" % delay, "fdatasync delay %d" % delay, "fsync delay %d" % delay)


def slow_writes(scene: Scene, node: Node, millis: int) -> ContextManager[None]:
    return _disk(scene, node, "takes %d ms per write" % millis, "pwritev delay %d" % millis)


def no_space(scene: Scene, node: Node) -> ContextManager[None]:
    return _disk(scene, node, "is full", "pwritev fail %d" % errno.ENOSPC)


@contextlib.contextmanager
def _full(scene: Scene, node: Node) -> Iterator[None]:
    with no_space(scene, node):
        await_true(lambda: node.info("persistence")["aof_last_write_status"] == "err", 30,
                   "%s does not report that its disk is full" % node)
        yield


def fill_up(scene: Scene, node: Node) -> str:
    with _full(scene, node):
        scene.last(0.5)
    await_true(lambda: node.info("persistence")["aof_last_write_status"] == "ok", 30,
               "%s does not notice that its disk has free space" % node)
    return "the disk of %s was full for a while, %s" % (node, scene.well())


@fault(*DISK)
def slow_disk(scene: Scene) -> str:
    """Makes each sync of a node take a quarter of a node timeout."""
    node = scene.random.choice(scene.group(scene.primary()))
    with slow_syncs(scene, node, scene.fleet.timeout / 4):
        scene.last(1)
    return "each sync of %s took %d ms more, %s" % (node, scene.fleet.timeout * 250, scene.well())


@fault(*DISK, *FAILOVER, gone=Gone.UNREPLICATED)
def hanging_disk(scene: Scene) -> str:
    """Lets the syncs of a primary hang until a replica has taken over."""
    node = scene.primary()
    with slow_syncs(scene, node, 4 * scene.fleet.timeout):
        heir = scene.takeover(node, time.monotonic())
    return "syncs of %s hung, %s, %s" % (node, heir, scene.well())


@fault(*DISK)
def full_disk_of_primary(scene: Scene) -> str:
    """Fills the disk of a primary, which must refuse writes until there is free space."""
    return fill_up(scene, scene.primary())


@fault(*DISK, Need.REPLICAS)
def full_disk_of_replica(scene: Scene) -> str:
    """Fills the disk of a replica."""
    return fill_up(scene, scene.pair()[1])


@fault(*DISK, *FAILOVER, gone=Gone.UNREPLICATED)
def full_disk_and_kill(scene: Scene) -> str:
    """Kills a primary whose disk is full."""
    node = scene.primary()
    with _full(scene, node):
        scene.kill(node)
        heir = scene.takeover(node, time.monotonic())
    scene.start(node)
    return "%s killed with a full disk, %s, %s" % (node, heir, scene.well())
