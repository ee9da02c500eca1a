"""Moves slots from one replica group to another: atomically, or key by key as redis-cli does."""

import abc
import time
from typing import Any, Iterator

import process
import resp
from errors import Unexpected, await_none, await_true
from fleet import Fleet
from node import Node
from slots import in_words, ranges

FINAL = ("success", "failed", "cancelled")
OVER = "over"
STEP_SECONDS = 0.02  # of network delay, which gives each step of an atomic move a chance to be hit
HANDOVER_SECONDS = 6 * STEP_SECONDS


class Migration(abc.ABC):
    """A group is named by a slot that stays with it, since its primary may change."""

    WAY: str
    source: Node
    target: Node

    def __init__(self, fleet: Fleet, slots: set[int], source_slot: int, target_slot: int) -> None:
        self.fleet, self.slots = fleet, slots
        self._groups = source_slot, target_slot
        self.locate()

    def back(self, way: "type[Migration] | None" = None) -> "Migration":
        return (way or type(self))(self.fleet, self.slots, *reversed(self._groups))

    def complete(self) -> float:
        """Moves all slots that have not arrived, in a healthy cluster. Returns the seconds that the servers took."""
        self.locate()
        began = time.monotonic()
        if self.slots <= self.target.slots():
            return 0
        if astray := self.slots - self.source.slots() - self.target.slots():
            raise Unexpected("slots %s are with neither %s nor %s, but with %s: a shard may have split" % (
                in_words(astray), self.source, self.target, self.fleet.owners().get(min(astray), "nobody")))
        self.begin()
        outcome = self.finish()
        took = time.monotonic() - began
        self.fleet.await_well()
        self.locate()
        if missing := self.slots - self.target.slots():
            raise Unexpected("slots %s do not move from %s to %s: %s" % (
                in_words(missing), self.source, self.target, outcome))
        return took

    @abc.abstractmethod
    def begin(self) -> None:
        """With the slots that the source has."""

    @abc.abstractmethod
    def advance(self, share: float, seconds: float) -> str:
        """Until about this share of a move is done that takes `seconds` in all. Returns its state then, or OVER."""

    @abc.abstractmethod
    def finish(self) -> str:
        """Lets it run to its end, and returns the outcome."""

    @abc.abstractmethod
    def settle(self) -> str:
        """After a fault, with all nodes back: until no slot is on its way. Returns the outcome."""

    def locate(self) -> None:
        """Finds the current primaries of both groups."""
        def found() -> bool:
            owners = self.fleet.owners()
            if not owners.keys() >= set(self._groups):
                return False
            self.source, self.target = (owners[slot] for slot in self._groups)
            return True
        await_true(found, self.fleet.patience, "a shard has no primary")


class Atomic(Migration):
    """CLUSTER MIGRATESLOTS. The servers must recover from faults by themselves."""

    WAY = "atomically"
    _earlier: frozenset[str] = frozenset()  # names of the source's jobs before this one

    def begin(self) -> None:
        self._earlier = frozenset(job["name"] for job in _jobs(self.source))
        bounds = [slot for both in ranges(self.slots & self.source.slots()) for slot in both]
        self.source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", *bounds, "NODE", self.target.id)

    def advance(self, share: float, seconds: float) -> str:
        """The change of owner is short and matters most, so it counts as the second half."""
        if share < 0.5:
            process.holds_for(self._state, 2 * share * seconds, 0.002)
        else:
            process.holds_for(lambda: (state := self._state()) and not state.startswith("failover"), 2 * seconds, 0.002)
            process.holds_for(self._state, (2 * share - 1) * HANDOVER_SECONDS, 0.002)
        return self._state() or OVER

    def attempt(self, seconds: float) -> str:
        """Begins a move that may be refused, fail or wait. Returns its state when it ends, or after `seconds`."""
        try:
            self.begin()
        except resp.Error as error:
            return "refused: %s" % error
        return process.holds_for(self._state, seconds, 0.02) or self.finish()

    def finish(self) -> str:
        await_true(lambda: not self._state(), self.fleet.patience, "the migration does not end", 0.005)
        return "; ".join(": ".join(filter(None, (job["state"], job.get("message"))))
                         for job in self._mine()) or "forgotten"

    def settle(self) -> str:
        await_none(lambda: "; ".join("a migration of %s stays in state %s" % (node, job["state"])
                                     for node in self.fleet.nodes for job in _jobs(node) if job["state"] not in FINAL),
                   self.fleet.patience)
        self.fleet.await_well()
        return self.finish()

    def _mine(self) -> list[dict[str, Any]]:
        return [job for job in _jobs(self.source) if job["name"] not in self._earlier]

    def _state(self) -> str:
        return next((job["state"] for job in self._mine() if job["state"] not in FINAL), "")


def _jobs(node: Node) -> list[dict[str, Any]]:
    try:
        rows = node.call("CLUSTER", "GETSLOTMIGRATIONS")
    except resp.Error as error:
        if "unknown" in str(error).lower():  # an older server, during an upgrade
            return []
        raise
    return [{name.decode(): value.decode(errors="replace").strip() if isinstance(value, bytes) else value
             for name, value in zip(row[::2], row[1::2])} for row in rows]


class KeyByKey(Migration):
    """CLUSTER SETSLOT and MIGRATE. After a fault the harness finishes the open slot, as an operator would."""

    WAY = "key by key"
    _open: int | None = None

    def begin(self) -> None:
        self._todo = sorted(self.slots & self.source.slots())

    def advance(self, share: float, seconds: float) -> str:
        for slot in self._todo[:int(share * (len(self._todo) - 1))]:
            self._move(slot)
        for slot in list(self._todo):
            for _ in self._batches(slot):
                return "slot %d open" % slot
        return OVER

    def finish(self) -> str:
        for slot in list(self._todo):
            self._move(slot)
        return "success"

    def settle(self) -> str:
        if self._open is not None:
            self.locate()
            self._move(self._open)
        self.fleet.await_well()
        return "the open slot was finished"

    def _move(self, slot: int) -> None:
        for _ in self._batches(slot):
            pass

    def _batches(self, slot: int) -> Iterator[None]:
        self._open = slot
        if slot not in self.target.slots():
            self.target.call("CLUSTER", "SETSLOT", slot, "IMPORTING", self.source.id)
            self.source.call("CLUSTER", "SETSLOT", slot, "MIGRATING", self.target.id)
            address, login = self.source.view()[self.target.id].address, self.target.access.login
            auth = ("AUTH" if len(login) == 1 else "AUTH2", *login) if login else ()
            while keys := self.source.call("CLUSTER", "GETKEYSINSLOT", slot, 100):
                self._migrate(*address, "", 0, 5000, "REPLACE", *auth, "KEYS", *keys)
                yield
        for node in (self.target, self.source):
            node.call("CLUSTER", "SETSLOT", slot, "NODE", self.target.id)
        self._todo.remove(slot)
        self._open = None

    def _migrate(self, *arguments: Any) -> None:
        # The connection that the source keeps to the target may have broken in the fault.
        await_true(lambda: self.source.call("MIGRATE", *arguments), 30, "%s cannot MIGRATE" % self.source)
