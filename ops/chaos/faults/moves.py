"""Slots move, alone and during other faults.

Slots that the clients write to go to another group undisturbed, which shows how long a move takes. The fault strikes at
a random point of their way back. That move may fail; it must then leave no keys behind, and succeed when repeated.
"""

import time
from typing import Callable

from errors import CannotRun, await_none
from faults.cuts import isolate
from faults.disks import DISK, fill_up
from faults.fault import FAILOVER, fault
from faults.processes import replace, restart, stop_cleanly
from judge import placement
from judge.promise import Gone
from migration import OVER, STEP_SECONDS, Atomic, KeyByKey, Migration
from needs import Need
from node import Node
from redis_cli import Reshard
from scene import Scene
from slots import SLOTS, slot_of, tag_of

MOVE = (Need.MOVE, Need.LOAD)
KILL = (*MOVE, Need.KILL, Need.LOG)
RESHARD = (*MOVE, Need.BY_KEY, Need.REDIS_CLI)
BALLAST = 250  # keys in each slot that the clients write to


def prepare(scene: Scene, source: Node, target: Node, atomic: bool, below: int = SLOTS) -> Migration:
    """Chooses slots of the source that the clients write to, and adds ballast to them."""
    stays, *movable = sorted(slot for slot in source.slots() if slot < below)
    own = set(movable) if atomic else set(movable) - scene.whole_slots
    tags = [tag_of(register.key) for register in scene.load.keys if slot_of(register.key) in own]
    if not tags:
        raise CannotRun("no key of the clients is in a slot that %s can give away: try another seed" % source)
    # Some stay, so that the source still takes writes.
    tags = scene.random.sample(tags, min(12 if atomic else 5, (len(tags) + 1) // 2))
    shared = [tag_of(one.key) for one in scene.load.shared.keys if slot_of(one.key) in own]
    tags = [tag for tag in tags if tag not in shared] + shared[::2]
    width = 50 if atomic and scene.fleet.can(Need.LOCAL) else 1
    scene.hit = own & {slot_of(tag) + step for tag in tags for step in range(width)}
    # A whole database must also survive moves that leave it where it is.
    scene.hit |= {slot for slot in sorted(own & scene.whole_slots) if scene.random.random() < 0.5}
    scene.ballast.fill(source, tags, BALLAST * len(tags))
    if not atomic:
        scene.moved_by_key |= scene.hit
    return (Atomic if atomic else KeyByKey)(scene.fleet, scene.hit, stays, min(target.slots()))


def tags_in(scene: Scene, move: Migration) -> list[str]:
    """The hash tags of the clients' keys that the move takes along."""
    return [tag_of(register.key) for register in scene.load.keys if slot_of(register.key) in move.slots]


def round_trip(scene: Scene, atomic: bool, by_cli: bool = False) -> tuple[Migration, Migration]:
    """A move between two random primaries and its reverse, which also runs when the fault is undone. `by_cli`:
    redis-cli moves the slots back. They go to a primary with higher slots, because it takes the lowest ones."""
    home, away = scene.primaries(2)
    if by_cli:
        home, away = sorted((home, away), key=lambda node: min(node.slots()))
    out = prepare(scene, home, away, atomic, min(away.slots()) if by_cli else SLOTS)
    back = out.back(Reshard if by_cli else None)

    def undo() -> None:
        scene.fleet.await_well()
        out.settle()
        back.settle()
        back.complete()
    scene.undo.add("move slots %s back to the shard of %s" % (sorted(out.slots), home), undo)
    return out, back


def complete(scene: Scene, move: Migration) -> float:
    scene.note("move %d slots from %s to %s" % (len(move.slots), move.source, move.target))
    took = move.complete()
    move.settle()
    scene.note("the slots have moved")
    return took


def await_placement(scene: Scene, move: Migration) -> None:
    await_none(lambda: "; ".join(map(str, placement.owners(scene.fleet) + placement.strays(scene.fleet, move.slots))),
               5 * scene.fleet.timeout + 5, 0.2)


def _there_and_back(scene: Scene, atomic: bool, by_cli: bool = False) -> str:
    out, back = round_trip(scene, atomic, by_cli)
    began = time.monotonic()
    there = complete(scene, out)
    scene.ballast.thin(out.target)  # The old owner may still have its copies.
    home = complete(scene, back)
    if atomic:
        scene.forbid_errors(began, "error during a move")
    return "%d slots moved %s from %s to %s in %.2f s, and back%s in %.2f s" % (
        len(out.slots), out.WAY, out.source, out.target, there, " " + back.WAY if by_cli else "", home)


def during_move(scene: Scene, strike: Callable[[Node, Node], str], by_cli: bool = False,
                before: Callable[[], None] = lambda: None) -> str:
    """`strike` gets the source and the target, and returns when all nodes are back. `before` runs just before the move
    that it interrupts."""
    # Only the quorum modes promise that a move key by key loses nothing in a failover.
    by_key = by_cli or scene.fleet.quorum and scene.fleet.can(Need.BY_KEY) and scene.random.random() < 0.5
    atomic = scene.fleet.can(Need.ATOMIC) and not by_key
    out, back = round_trip(scene, atomic, by_cli)
    delayed = atomic and scene.fleet.can(Need.DELAY)
    if delayed:
        sides = [out.source, out.target]
        scene.delay(sides, scene.random.choice((sides, scene.fleet.nodes)), STEP_SECONDS)
    share = scene.random.random()
    while True:
        seconds = complete(scene, out)
        await_placement(scene, out)
        before()
        scene.roles = scene.fleet.roles()  # A busy machine may have caused a failover.
        back.locate()
        scene.note("begin to move them back")
        back.begin()
        state = back.advance(share, seconds)
        if state != OVER or share == 0:
            break
        scene.note("the migration finished before the fault; retrying")
        back.settle()
        back.complete()
        share = max(0, share - 0.2)
    words = strike(back.source, back.target)
    if delayed:
        scene.heal()
    outcome = back.settle()
    scene.note("the move has ended: " + outcome)
    await_placement(scene, back)
    repeated = ", then moved the rest" if back.complete() else ""
    return "moving %d slots %s from %s to %s (%s): %s; %s%s" % (
        len(back.slots), back.WAY, out.target, out.source, state, words, outcome, repeated)


@fault(*MOVE)
def move_slots(scene: Scene) -> str:
    """Moves slots to another primary and straight back; an atomic move must cause no error."""
    return _there_and_back(scene, scene.fleet.can(Need.ATOMIC))


@fault(*MOVE, Need.BY_KEY)
def move_key_by_key(scene: Scene) -> str:
    """Moves slots to another primary and back with MIGRATE, even if the servers support atomic migration."""
    return _there_and_back(scene, atomic=False)


@fault(*RESHARD)
def reshard(scene: Scene) -> str:
    """Moves slots to another primary with MIGRATE, and back with redis-cli --cluster reshard."""
    return _there_and_back(scene, atomic=False, by_cli=True)


@fault(*MOVE, Need.ATOMIC)
def move_and_cancel(scene: Scene) -> str:
    """Sends CLUSTER CANCELSLOTMIGRATIONS to the source of a move."""
    def cancel(source: Node, target: Node) -> str:
        scene.note("cancel the move")
        return "asked to cancel" if source.accepts("CLUSTER", "CANCELSLOTMIGRATIONS") else "too late to cancel"
    return during_move(scene, cancel)


@fault(*KILL, gone=Gone.MEMORY)
def move_and_kill_source(scene: Scene) -> str:
    """Kills the source of a move, and starts it at once."""
    return during_move(scene, lambda source, target: restart(scene, source))


@fault(*KILL, gone=Gone.MEMORY)
def move_and_kill_target(scene: Scene) -> str:
    """Kills the target of a move, and starts it at once."""
    return during_move(scene, lambda source, target: restart(scene, target))


@fault(*KILL, gone=Gone.MEMORY)
def move_and_kill_both(scene: Scene) -> str:
    """Kills the source and the target of a move, and starts them at once."""
    return during_move(scene, lambda source, target: restart(scene, source, target))


@fault(*KILL, gone=Gone.UNSYNCED)
def move_and_kill_everything(scene: Scene) -> str:
    """Kills all nodes during a move, and starts them."""
    return during_move(scene, lambda source, target: restart(scene, *scene.fleet.nodes))


@fault(*KILL, Need.STAY_DOWN, *FAILOVER, gone=Gone.UNREPLICATED)
def move_and_replace_source(scene: Scene) -> str:
    """Kills the source of a move, and starts it after a replica has taken over."""
    return during_move(scene, lambda source, target: replace(scene, source))


@fault(*KILL, Need.STAY_DOWN, *FAILOVER, gone=Gone.UNREPLICATED)
def move_and_replace_target(scene: Scene) -> str:
    """Kills the target of a move, and starts it after a replica has taken over."""
    return during_move(scene, lambda source, target: replace(scene, target))


def _fail_over(scene: Scene, primary: Node) -> str:
    replica = scene.random.choice(scene.roles[primary])
    scene.note("CLUSTER FAILOVER at %s" % replica)
    scene.fleet.promote(replica)
    return "%s took over from %s, %s" % (replica, primary, scene.well())


@fault(*MOVE, *FAILOVER)
def move_and_failover_source(scene: Scene) -> str:
    """Sends CLUSTER FAILOVER to a replica of the source of a move."""
    return during_move(scene, lambda source, target: _fail_over(scene, source))


@fault(*MOVE, *FAILOVER)
def move_and_failover_target(scene: Scene) -> str:
    """Sends CLUSTER FAILOVER to a replica of the target of a move."""
    return during_move(scene, lambda source, target: _fail_over(scene, target))


@fault(*MOVE, Need.STOP, Need.LOG)
def move_and_terminate(scene: Scene) -> str:
    """Sends SIGTERM to one side of a move, and starts it."""
    def terminate(*sides: Node) -> str:
        node = scene.random.choice(sides)
        ended = stop_cleanly(scene, node)
        scene.start(node)
        return "%s, %s" % (ended, scene.well())
    return during_move(scene, terminate)


@fault(*MOVE, Need.FREEZE, *FAILOVER, gone=Gone.UNREPLICATED)
def move_and_freeze(scene: Scene) -> str:
    """Pauses one side of a move until a replica has taken over."""
    def freeze(*sides: Node) -> str:
        node = scene.random.choice(sides)
        with scene.frozen(node):
            heir = scene.takeover(node, time.monotonic())
        return "%s paused, %s, %s" % (node, heir, scene.well())
    return during_move(scene, freeze)


@fault(*MOVE, Need.CUT)
def move_and_cut(scene: Scene) -> str:
    """Partitions the source and the target of a move, one way or both, for two node timeouts."""
    def cut(*sides: Node) -> str:
        one, other = scene.random.sample(sides, 2)
        scene.cut([one], [other], both_ways=scene.random.random() < 0.5)
        scene.last(2)
        scene.heal()
        return "partitioned, " + scene.well()
    return during_move(scene, cut)


@fault(*MOVE, Need.ISOLATE, Need.MAJORITY, gone=Gone.UNREPLICATED)
def move_and_cut_off(scene: Scene) -> str:
    """Cuts one side of a move off from all nodes, until a replica has taken over."""
    return during_move(scene, lambda *sides: isolate(scene, scene.random.choice(sides)))


@fault(*MOVE, *DISK)
def move_and_full_source(scene: Scene) -> str:
    """Fills the disk of the source of a move."""
    return during_move(scene, lambda source, target: fill_up(scene, source))


@fault(*MOVE, *DISK)
def move_and_full_target(scene: Scene) -> str:
    """Fills the disk of the target of a move."""
    return during_move(scene, lambda source, target: fill_up(scene, target))
