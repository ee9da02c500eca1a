"""Faults that outlast the timeouts, and then heal."""

import contextlib
import time
from typing import Callable, ContextManager, Iterator

from errors import Unexpected
from faults import clocks, partial
from faults.victims import Victims
from fleet import names
from needs import Need
from node import Node
from production.cluster import machine
from production.plugins import LASTING, step
from production.stage import Stage


def _outlast(stage: Stage) -> None:
    """The longest wait is that of proxy-port: two node timeouts, and at least five seconds."""
    time.sleep(max(2 * stage.fleet.timeout, 5) + 1)


@step(LASTING)
def late_packets(stage: Stage) -> str:
    """Holds back the packets between a primary and some nodes, heals the network, and then delivers them."""
    network, primary = stage.site.network, stage.primary()
    others = stage.fleet.others(primary)
    others = stage.random.sample(others, stage.random.choice((1, 1, 2, len(others))))
    stage.note("hold the packets %s <-> %s" % (primary, names(others)))
    stage.undo.add("release the packets", network.heal)
    network.hold([primary], others)
    network.hold(others, [primary])
    _outlast(stage)
    stage.heal()
    time.sleep(stage.random.uniform(0.2, 1))
    return "%d packets delivered late" % network.deliver_held()


@step(LASTING)
def long_pause(stage: Stage) -> str:
    """Pauses a node until all its clients and peers have given up."""
    node = stage.member()
    with stage.frozen(node):
        _outlast(stage)
    return "%s paused" % node


@step(LASTING)
def shard_outage(stage: Stage) -> str:
    """Kills every copy of a shard for so long that the doctor and the alerts must report it."""
    nodes = stage.group(stage.primary())
    stage.kill(*nodes)
    _outlast(stage)
    stage.start(*nodes)
    return "%s were down" % names(nodes)


@step(LASTING, Need.CLOCK)
def clock_step(stage: Stage) -> str:
    """Steps the clocks of a shard by up to two hours, and back."""
    seconds = stage.random.choice((-1, 1, 1)) * stage.random.randint(60, 2 * clocks.HOUR)
    nodes = stage.group(stage.primary())
    with clocks.skewed(stage, dict.fromkeys(nodes, seconds)):
        stage.last(stage.random.uniform(0.3, 1.5))
    return "the clocks of %s were off by %+d s" % (names(nodes), seconds)


@contextlib.contextmanager
def _cut_off(victims: Victims, node: Node) -> Iterator[None]:
    victims.scene.isolate(node)
    yield
    victims.scene.heal()


_REPLICA_FAULTS: dict[str, Callable[[Victims, Node], ContextManager[None]]] = {
    "is paused": lambda victims, node: victims.scene.frozen(node),
    "is cut off": _cut_off,
    "has a closed client port": partial.FAILURES["closed-port"][1],
    "has a hung disk": partial.FAILURES["hung-syncs"][1],
    "is stuck in a command": partial.FAILURES["long-command"][1],
}


@step(LASTING, Need.DISK)
def replica_then_primary(stage: Stage) -> str:
    """Disables a replica, and then kills and restarts its primary, which must serve again."""
    victims = Victims(stage, stage.primary())
    replica, state = victims.pick(primary=False), stage.random.choice(list(_REPLICA_FAULTS))
    words = "%s restarted while its replica %s %s" % (victims.primary, replica, state)
    logged = {node: len(node.log_text()) for node in map(machine, stage.group(victims.primary))}
    with _REPLICA_FAULTS[state](victims, replica):
        stage.last(stage.random.uniform(0, 1))
        stage.kill(victims.primary)
        stage.last(stage.random.uniform(0, 0.3))
        stage.start(victims.primary)
        try:
            victims.require_writes(time.monotonic())
        except Unexpected as error:
            # The replica cannot be asked, but both nodes log each configuration of their shard.
            won = any(": primary %s," % replica.id[:8] in node.log_text()[start:] for node, start in logged.items())
            stage.report("writes do not resume", "%s; the replica %s, and %s" % (
                words, "won" if won else "did not win", error))
    return words
