"""Short faults in one replica group: each disturbance alone, with a second one, and during a slot migration.

They assume nothing about who takes over, so that any two can overlap on any server. A disturbance lasts until the
group acknowledges writes again, or for a few node timeouts if it does not.
"""

import contextlib
from typing import Callable, ContextManager, Iterator

from faults import clocks, moves, wipes
from faults.fault import FAILOVER, Fault, fault
from faults.victims import ALONE_SECONDS, Victims
from fleet import Fleet, names
from needs import Need
from node import Node
from scene import Scene
from targets.local_node import local

MIX = (Need.LINEAR, Need.LOCAL, Need.LOG_OR_IN_MEMORY, Need.LOAD, Need.CUT, Need.CLOCK, Need.POWER, *FAILOVER)

# Entering one causes it and gives its description; leaving it ends it.
Disturbance = Callable[[Victims], ContextManager[str]]


@contextlib.contextmanager
def _kill(victims: Victims, primary: bool) -> Iterator[str]:
    node = victims.pick(primary)
    victims.scene.kill(node)
    with victims.out(node):
        yield "%s killed" % node
    victims.scene.start(node)


@contextlib.contextmanager
def _pause(victims: Victims, primary: bool) -> Iterator[str]:
    node = victims.pick(primary)
    with victims.scene.frozen(node), victims.out(node):
        yield "%s paused" % node


@contextlib.contextmanager
def _cut(victims: Victims, senders: list[Node], receivers: list[Node], both_ways: bool = False) -> Iterator[str]:
    victims.scene.cut(senders, receivers, both_ways)
    yield "cut %s %s %s" % (names(senders), "<->" if both_ways else "->", names(receivers))
    victims.scene.heal()


def _cut_off(victims: Victims, mute: bool) -> ContextManager[str]:
    sides = [victims.primary], victims.scene.fleet.others(victims.primary)
    return _cut(victims, *sides) if mute else _cut(victims, sides[1], sides[0])


def _cut_link(victims: Victims) -> ContextManager[str]:
    chance = victims.scene.random
    replicas = chance.sample(victims.replicas, chance.randint(1, len(victims.replicas)))
    senders, receivers = chance.sample([[victims.primary], replicas], 2)
    return _cut(victims, senders, receivers, chance.random() < 1 / 3)


@contextlib.contextmanager
def _power_loss(victims: Victims, nodes: list[Node]) -> Iterator[str]:
    dropped = victims.scene.cut_power(*nodes)
    with victims.out(*nodes):
        yield "%s lost power and %d bytes" % (names(nodes), dropped)
    victims.scene.start(*nodes)


def _blackout(victims: Victims) -> ContextManager[str]:
    scene = victims.scene
    nodes = victims.running(scene.group(victims.primary)) if scene.random.random() < 2 / 3 else []
    return _power_loss(victims, nodes or victims.running(scene.fleet.nodes))


@contextlib.contextmanager
def _wipe(victims: Victims, primary: bool) -> Iterator[str]:
    scene, node = victims.scene, victims.pick(primary)
    survivors = [other for other in scene.group(victims.primary) if other is not node]
    if scene.random.random() < 0.5:
        wipes.empty(scene, node)
        yield "%s restarted without its data" % node
        return
    lost_id = wipes.wipe(scene, node)
    yield "%s wiped" % node
    wipes.rejoin(scene, node, lost_id, wipes.heir(scene, survivors))


@contextlib.contextmanager
def _clock_jump(victims: Victims) -> Iterator[str]:
    chance = victims.scene.random
    node, seconds = victims.pick(chance.random() < 0.7), chance.choice((-1, 1)) * chance.randint(60, clocks.HOUR)
    with clocks.skewed(victims.scene, {node: seconds}):
        yield "clock of %s %+d s" % (node, seconds)


@contextlib.contextmanager
def _fail_over(victims: Victims) -> Iterator[str]:
    node, words = victims.pick(False), ("CLUSTER FAILOVER" + victims.scene.random.choice(("", " FORCE"))).split()
    victims.scene.note("%s at %s" % (" ".join(words), node))
    yield "%s %s at %s" % (" ".join(words), "accepted" if node.accepts(*words) else "refused", node)


DISTURBANCES: dict[str, tuple[str, Disturbance]] = {
    "kill-primary": ("Kills a primary", lambda victims: _kill(victims, True)),
    "kill-replica": ("Kills a replica", lambda victims: _kill(victims, False)),
    "pause-primary": ("Pauses a primary", lambda victims: _pause(victims, True)),
    "pause-replica": ("Pauses a replica", lambda victims: _pause(victims, False)),
    "mute-primary": ("Blocks a primary's outgoing traffic", lambda victims: _cut_off(victims, True)),
    "deafen-primary": ("Blocks a primary's incoming traffic", lambda victims: _cut_off(victims, False)),
    "cut-link": ("Cuts a primary off from some of its replicas, one way or both", _cut_link),
    "unplug-primary": ("Cuts the power of a primary", lambda victims: _power_loss(victims, [victims.pick(True)])),
    "unplug-replica": ("Cuts the power of a replica", lambda victims: _power_loss(victims, [victims.pick(False)])),
    "unplug-group": ("Cuts the power of a shard, or of all nodes", _blackout),
    "wipe-primary": ("Deletes a primary's data or its whole disk", lambda victims: _wipe(victims, True)),
    "wipe-replica": ("Deletes a replica's data or its whole disk", lambda victims: _wipe(victims, False)),
    "clock-jump": ("Shifts a clock by up to an hour", _clock_jump),
    "failover": ("Sends CLUSTER FAILOVER, with or without FORCE", _fail_over),
}
# After another disturbance, a wipe could destroy the last in-sync copy.
SECOND = [name for name in DISTURBANCES if not name.startswith("wipe")]
# With write-commit quorum-memory, each of these destroys a copy, as a wipe does.
RESTARTS = [name for name in DISTURBANCES if name.startswith(("kill", "unplug"))]
WHOLE_SHARD = "unplug-group"


def destructive(fleet: Fleet) -> list[str]:
    """The disturbances after which the victim's copy is no longer in sync, although it has kept its directory."""
    if fleet.can(Need.UNPLUG_ALL):
        return []
    return RESTARTS if fleet.can(Need.IN_MEMORY) else [name for name in RESTARTS if name.startswith("unplug")]


def choices(destroying: list[str], second: bool) -> list[str]:
    """The disturbances that spare the data of at least one in-sync copy, if `destroying` are destructive."""
    unsafe = [name for name in destroying if second or name == WHOLE_SHARD]
    return [name for name in (SECOND if second else DISTURBANCES) if name not in unsafe]


def _restart_witnesses(victims: Victims) -> str:
    """Cuts their power and starts them at once. They must remember their votes."""
    with _power_loss(victims, victims.running(victims.scene.fleet.witnesses)) as words:
        return words


def _disturb(scene: Scene, primary: Node, first: str, second: str = "", must_resume: bool = False) -> str:
    victims = Victims(scene, primary)
    if first in destructive(scene.fleet):
        wipes.await_other_copies(scene, primary)
    with contextlib.ExitStack() as stack:
        words = [stack.enter_context(DISTURBANCES[first][1](victims))]
        if second and victims.running(scene.fleet.nodes):
            if scene.random.random() < 0.5:  # The second comes after the cluster has reacted, or while it does.
                victims.hold()
            else:
                scene.last(scene.random.uniform(0, 1.3))
            if victims.running(scene.fleet.witnesses) and scene.random.random() < 0.5:
                words.append(_restart_witnesses(victims))
            words.append(stack.enter_context(DISTURBANCES[second][1](victims)))
        if WHOLE_SHARD == (second or first) or not must_resume and scene.random.random() < 0.25:
            scene.last(scene.random.random())
        else:
            victims.hold(must_resume and victims.must_resume())
    return "%s, %s" % (", then ".join(words), scene.well())


def _variants(name: str) -> Iterator[Fault]:
    def alone(scene: Scene) -> str:
        return _disturb(scene, scene.primary(), name, must_resume=True)

    def with_another(scene: Scene) -> str:
        return _disturb(scene, scene.primary(), name,
                        scene.random.choice(choices(destructive(scene.fleet), second=True)))
    about, needs = DISTURBANCES[name][0], (*MIX, Need.RESTART_ALL, Need.UNPLUG_ALL) if name == WHOLE_SHARD else MIX
    yield Fault(name + "-alone", "mixes", about + ".", alone, needs)
    yield Fault(name + "-and-another", "mixes", about + "; a second fault follows.", with_another, needs)


GENERATED = [variant for name in DISTURBANCES for variant in _variants(name)]


@fault(*MIX, Need.RESTART_ALL)
def cut_link_and_kill_primary(scene: Scene) -> str:
    """Cuts a primary off from its replicas until it acknowledges writes alone, and kills it."""
    victims = Victims(scene, scene.primary())
    with _cut(victims, [victims.primary], victims.replicas, both_ways=True):
        alone = victims.await_write(ALONE_SECONDS + 3 * scene.fleet.timeout)
        scene.last(0.3)
        scene.kill(victims.primary)
        victims.hold()
    scene.start(victims.primary)
    return "%s killed while cut off from its replicas, %s, %s" % (
        victims.primary, "after writes had resumed" if alone else "while writes waited", scene.well())


@fault(*MIX)
def unplug_primary_and_pause_replicas(scene: Scene) -> str:
    """Restarts a primary after a power loss while its replicas are paused; it must not continue without them."""
    primary = scene.primary()
    wipes.await_other_copies(scene, primary)
    local(primary).stall_syncs()
    scene.last(0.2)
    with scene.frozen(*scene.roles[primary], primary):  # The primary stops first, so it removes no replica.
        dropped = scene.cut_power(primary)
        scene.start(primary)
        scene.last(2)
    return "%s lost power and %d bytes while its replicas were paused, %s" % (primary, dropped, scene.well())


def _disturb_move(scene: Scene, by_cli: bool) -> str:
    spare = choices(destructive(scene.fleet), second=False)
    return moves.during_move(scene, lambda *sides: _disturb(
        scene, scene.random.choice(sides), scene.random.choice(spare)), by_cli)


@fault(*MIX, *moves.MOVE)
def move_and_another(scene: Scene) -> str:
    """Disturbs the source shard or the target shard of a move with a random short fault."""
    return _disturb_move(scene, by_cli=False)


@fault(*MIX, *moves.RESHARD, Need.PROMISE)
def reshard_and_another(scene: Scene) -> str:
    """Does the same while redis-cli moves the slots, and then runs redis-cli --cluster fix."""
    return _disturb_move(scene, by_cli=True)
