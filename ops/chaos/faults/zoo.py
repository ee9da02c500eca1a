"""Damage that is planted in a real local cluster, behind the clients' backs. The judge must name each kind."""

import contextlib
import functools
import time
from typing import Any, Callable

import spanning
import steps
from ballast import at_owners
from clients import group_keys
from errors import await_true
from faults.fault import Act, Fault, fault
from judge import disk
from judge.atomicity import Span
from judge.bounds import OLD_WRITE_LOST
from judge.history import Group, Journal, Outcome, Register, ScriptGroup
from judge.promise import Gone
from needs import Need
from node import Node
from router import Router
from scene import Scene
from slots import slot_of, tag_of
from targets.local_node import local


def _plant(kind: str, *needs: Need, gone: Gone = Gone.NOTHING) -> Callable[[Act], Fault]:
    return fault(Need.LOCAL, Need.LOAD, *needs, gone=gone, planted=kind)


def _call(scene: Scene, *words: Any) -> Any:
    return at_owners(scene.fleet, [words])[words]


def _victim(scene: Scene, kind: type[Register], replicated: bool = False) -> Register:
    """Stops the clients, and returns a key with two writes or more, all acknowledged."""
    def fit() -> list[Register]:
        return [one for one in scene.load.keys if type(one) is kind and len(one.writes) >= 2
                and all(write.outcome is Outcome.ACKNOWLEDGED for write in one.writes)
                and any(write.replicated for write in one.writes) == replicated]
    await_true(fit, 30, "the clients make no progress")
    scene.load.stop()
    return scene.random.choice(fit())


def _rewrite_journal(scene: Scene, change: Callable[[list[bytes]], list[bytes]], replicated: bool = False) -> str:
    key = _victim(scene, Journal, replicated).key
    _call(scene, "SET", key, b";".join(change(_call(scene, "GET", key).split(b";")[:-1])))
    return key


@_plant("lost")
def plant_loss(scene: Scene) -> str:
    """Removes the last write of a key."""
    return _rewrite_journal(scene, lambda writes: writes[:-1])


@_plant("hole")
def plant_hole(scene: Scene) -> str:
    """Removes the first write of a key."""
    return _rewrite_journal(scene, lambda writes: writes[1:])


@_plant("lost though replicated", Need.REPLICAS, gone=Gone.UNREPLICATED)
def plant_replicated_loss(scene: Scene) -> str:
    """Removes writes that a replica had, in a fault that may lose others."""
    return _rewrite_journal(scene, lambda writes: [], replicated=True)


@_plant(OLD_WRITE_LOST, gone=Gone.UNSYNCED | Gone.UNREPLICATED)
def plant_old_loss(scene: Scene) -> str:
    """Removes a write that every copy had before the fault, in a fault that may lose later ones."""
    return _rewrite_journal(scene, lambda writes: writes[1:])


@_plant("duplicate write")
def plant_double(scene: Scene) -> str:
    """Repeats a write."""
    return _rewrite_journal(scene, lambda writes: writes + writes[-1:])


@_plant("out of order")
def plant_disorder(scene: Scene) -> str:
    """Reverses the writes of a key."""
    return _rewrite_journal(scene, lambda writes: writes[::-1])


@_plant("unknown value")
def plant_garbage(scene: Scene) -> str:
    """Overwrites a key with garbage."""
    return _rewrite_journal(scene, lambda writes: [b"\xff<garbage>"])


@_plant("stale read")
def plant_stale_read(scene: Scene) -> str:
    """Shows a reader the first value of a key, and puts the last one back."""
    register = _victim(scene, Register)
    last = _call(scene, "GETSET", register.key, 1)
    with contextlib.closing(Router(scene.fleet)) as router:
        scene.load.read(router, register, steps.by_transaction)
    _call(scene, "SET", register.key, last)
    return register.key


@_plant("refused write applied")
def plant_refused_write(scene: Scene) -> str:
    """Makes a primary refuse writes, and applies one of them."""
    register = scene.load.keys[0]
    owner = scene.fleet.owners()[slot_of(register.key)]
    owner.call("CONFIG", "SET", "min-replicas-to-write", 99)
    await_true(lambda: register.last(Outcome.REFUSED), 30, "%s refuses no write" % owner)
    scene.load.stop()
    owner.call("CONFIG", "SET", "min-replicas-to-write", 0)
    owner.call("SET", register.key, register.last(Outcome.REFUSED))
    return register.key


def _halve(scene: Scene, kind: type[Group]) -> str:
    key = group_keys(_victim(scene, kind).key)[0]
    _call(scene, "SET", key, 1)
    return key


@_plant("partial transaction")
def plant_half_transaction(scene: Scene) -> str:
    """Removes one command of a transaction."""
    return _halve(scene, Group)


@_plant("partial script")
def plant_half_script(scene: Scene) -> str:
    """Removes one command of a script."""
    return _halve(scene, ScriptGroup)


def _halve_span(scene: Scene, span: Span) -> str:
    """The clients go on writing afterwards, which must not hide the damage."""
    database, key = span.parts[-1]
    script = "redis.call('SELECT', ARGV[1]) redis.call('SETRANGE', KEYS[1], 0, ';')"
    scene.primary().call("EVAL", script, 1, key, database)
    since = time.monotonic()
    await_true(lambda: scene.load.spanning.written(since), 30, "the clients make no progress")
    return key


@_plant("partial transaction", Need.UNSHARDED, gone=Gone.UNSYNCED | Gone.UNREPLICATED)
def plant_split_transaction(scene: Scene) -> str:
    """Removes an early transaction from one database, in a fault that may lose whole transactions."""
    return _halve_span(scene, scene.load.spanning.spans[0])


@_plant("partial script", Need.UNSHARDED)
def plant_split_script(scene: Scene) -> str:
    """Removes an early script's write from one database."""
    return _halve_span(scene, scene.load.spanning.spans[1])


@_plant("partial transaction", Need.UNSHARDED, Need.REPLICAS)
def plant_partial_read(scene: Scene) -> str:
    """Lets a replica show part of a transaction to a reader, and then applies the rest."""
    (primary, replica), span = scene.pair(), scene.load.spanning.spans[0]
    scene.load.stop()
    appends = spanning.commands(span, "APPEND", "%d;" % span.begin(time.monotonic()).number)
    primary.pipeline([*appends[:2], ("WAIT", len(scene.roles[primary]), 30000)])
    with replica.client() as connection:
        spanning.read_lengths(replica, connection, span)
    primary.pipeline(appends[2:])
    return span.key


def _with_ballast(scene: Scene) -> Node:
    key = scene.load.keys[0].key
    owner = scene.fleet.owners()[slot_of(key)]
    scene.ballast.fill(owner, [tag_of(key)], 20)
    return owner


@_plant("idle key lost", gone=Gone.UNREPLICATED)
def plant_lost_key(scene: Scene) -> str:
    """Deletes a key that nobody writes to."""
    _with_ballast(scene).call("DEL", scene.ballast.keys[-1])
    return scene.ballast.keys[-1]


@_plant("idle key changed")
def plant_lost_expiry(scene: Scene) -> str:
    """Removes the expiry of a key."""
    _with_ballast(scene).call("PERSIST", scene.ballast.keys[0])
    return scene.ballast.keys[0]


@_plant("deleted key reappeared")
def plant_revived_key(scene: Scene) -> str:
    """Writes a deleted key again."""
    scene.ballast.thin(_with_ballast(scene))
    _call(scene, "SET", scene.ballast.keys[0], "back")
    return scene.ballast.keys[0]


@_plant("unreadable")
def plant_lost_library(scene: Scene) -> str:
    """Deletes the function library of the primaries."""
    for node in scene.roles:
        scene.undo.add("load the library at %s" % node, functools.partial(node.call, "FUNCTION", "LOAD", steps.LIBRARY))
        node.call("FUNCTION", "DELETE", steps.NAME)
    return steps.NAME


def _unused_key(scene: Scene, owner: Node) -> str:
    """Stops the clients, and returns a key in an empty slot of the owner."""
    scene.load.stop()
    free = owner.slots() - set(map(slot_of, scene.load.names()))
    return next(key for key in (scene.load.prefix + str(number) for number in range(10 ** 6)) if slot_of(key) in free)


@_plant("stray keys", Need.MOVE)
def plant_stray_key(scene: Scene) -> str:
    """Writes a key to a primary that does not own its slot."""
    owner, other = scene.primaries(2)
    key = _unused_key(scene, owner)
    # The slot stays open, or the server might delete the key before the judge looks.
    other.pipeline([("CLUSTER", "SETSLOT", slot_of(key), "IMPORTING", owner.id), ("ASKING",), ("SET", key, 1)])
    scene.undo.add("close the slot", lambda: other.call("CLUSTER", "SETSLOT", slot_of(key), "STABLE"))
    return "%s at %s" % (key, other)


@_plant("open slot", Need.MOVE)
def plant_open_slot(scene: Scene) -> str:
    """Leaves a slot migrating."""
    owner, other = scene.primaries(2)
    slot = slot_of(_unused_key(scene, owner))
    owner.call("CLUSTER", "SETSLOT", slot, "MIGRATING", other.id)
    scene.undo.add("close the slot", lambda: owner.call("CLUSTER", "SETSLOT", slot, "STABLE"))
    return "slot %d" % slot


@_plant("no owner")
def plant_no_owner(scene: Scene) -> str:
    """Makes a primary give up a slot."""
    owner = scene.primary()
    slot = slot_of(_unused_key(scene, owner))
    owner.call("CLUSTER", "DELSLOTS", slot)
    scene.undo.add("take the slot", lambda: owner.accepts("CLUSTER", "ADDSLOTS", slot))
    return "slot %d" % slot


@_plant("two owners", Need.CUT, Need.MOVE)
def plant_two_owners(scene: Scene) -> str:
    """Makes a primary that is cut off take a slot of another."""
    owner, other = scene.primaries(2)
    slot = slot_of(_unused_key(scene, owner))
    scene.cut(scene.group(other), scene.fleet.others(*scene.group(other)))
    other.call("CLUSTER", "DELSLOTS", slot)
    other.call("CLUSTER", "ADDSLOTS", slot)
    other.call("CLUSTER", "BUMPEPOCH")
    return "slot %d" % slot


@_plant("replica differs", Need.CUT, Need.REPLICAS)
def plant_diverged_replica(scene: Scene) -> str:
    """Keeps a write from a replica."""
    primary, replica = scene.pair()
    key = _unused_key(scene, primary)
    scene.cut([primary], [replica])
    with contextlib.suppress(TimeoutError), primary.client(1) as client:  # With write-commit replica no answer comes.
        client.call("SET", key, 1)
    return "%s at %s" % (key, replica)


@_plant("disk and memory differ", Need.SKEIN, Need.LOG)
def plant_short_log(scene: Scene) -> str:
    """Erases the end of the log of a primary."""
    node = scene.primary()
    scene.load.stop()
    disk.await_durable(node)
    path = max((local(node).folder / "appendonlydir").rglob("*incr*"), key=lambda one: one.stat().st_mtime)
    whole = path.read_bytes().rstrip(b"\0")

    def end_with(data: bytes) -> None:
        with open(path, "r+b") as file:  # in place: the node goes on writing behind it
            file.seek(len(whole) - len(data))
            file.write(data)
    scene.undo.add("repair the log", lambda: end_with(whole[-2000:]))
    end_with(bytes(len(whole[-2000:])))
    return "%s of %s" % (path.name, node)


@_plant("not healthy", Need.REPLICAS)
def plant_dead_node(scene: Scene) -> str:
    """Leaves a replica dead."""
    replica = scene.pair()[1]
    scene.load.stop()
    scene.kill(replica)
    return replica.name
