"""What a fault works with. Every change made through a Scene is put on the timeline, and can be undone."""

import contextlib
import functools
import random
import threading
import time
from typing import Iterator, Sequence

from ballast import Ballast
from clients import Load
from errors import Unexpected
from fleet import Fleet, names
from judge.bounds import Blackout
from judge.history import Finding
from judge.promise import Gone
from ledger import Ledger
from needs import Need
from node import Node
from record import Trial
from targets.local_node import local
from undo import Undo, uninterrupted

_HEAL = "heal the network"
# How long the sync takes that a power loss interrupts: enough for a server that does not wait for it to reply.
_LAST_SYNC_SECONDS = 0.15


class Scene:
    def __init__(self, fleet: Fleet, load: Load, trial: Trial, gone: Gone, undo: Undo) -> None:
        self.fleet = fleet
        self.load = load
        self.trial = trial
        self.gone = gone  # A fault adds to it if it turns out worse than planned.
        self.undo = undo
        self.random = random.Random("%d %s" % (trial.seed, trial.name))
        self.ballast = Ballast(fleet, load.prefix)
        self.ledger = Ledger(fleet, load.prefix)
        self.roles = fleet.roles()  # before the fault
        self.hit: set[int] = set()  # the slots whose pause is measured; none: all
        self.down: set[Node] = set()  # stopped, and not yet serving again
        self.killed_shards: set[Node] = set()  # the primaries that were killed together with all their replicas
        self.blackout: Blackout | None = None  # set once a whole shard has lost writes that it need not sync
        self.moved_by_key: set[int] = set()  # slots whose keys MIGRATE has deleted from their source
        self.whole_slots: set[int] = set()  # They hold whole databases, and move only atomically.

    def note(self, words: str) -> None:
        self.trial.events.append((time.monotonic(), words))

    def last(self, timeouts: float) -> None:
        """Lets a fault last for so many node timeouts."""
        time.sleep(self.fleet.timeout * timeouts)

    def well(self) -> str:
        """Waits for the cluster to recover."""
        words = "healthy after %.1f s" % self.fleet.await_well()
        self.note("healthy")
        return words

    def forbid_errors(self, since: float, kind: str) -> None:
        """Makes a finding of each kind of error that clients have got since then."""
        meter = self.trial.meter
        errors = meter.between(since).errors
        del errors["timeout"]  # That may be the machine; the pause of the writers shows it.
        self.trial.findings += [Finding(kind, "", "%d times %s" % (count, meter.examples[code]))
                                for code, count in errors.items()]

    # ---- Whom it hits ----

    def primaries(self, count: int) -> list[Node]:
        """Groups are drawn in the order of their slots, so that a seed hits the same ones after failovers."""
        return self.random.sample(sorted(self.roles, key=lambda node: min(node.slots(), default=0)), count)

    def primary(self) -> Node:
        node, = self.primaries(1)
        self.hit |= node.slots()
        return node

    def pair(self) -> tuple[Node, Node]:
        primary = self.primary()
        return primary, self.random.choice(self.roles[primary])

    def group(self, primary: Node) -> list[Node]:
        return [primary, *self.roles[primary]]

    def takeover(self, primary: Node, since: float) -> str:
        """Waits for a replica to replace a primary that is out of action, where one must."""
        if not self.roles[primary]:
            return "it has no replica"
        if not self.fleet.can(Need.STAY_DOWN):
            return "restarted by its controller"
        heir = self.fleet.await_promotion(self.roles[primary])
        self.note("%s took over" % heir)
        return "%s took over after %.2f s" % (heir, time.monotonic() - since)

    def optional_takeover(self, primary: Node) -> str:
        """The same for replicas that lag so far behind that they may refuse to take over."""
        try:
            heir = self.fleet.await_promotion(self.roles[primary], 4 * self.fleet.timeout)
        except Unexpected:
            return "no replica took over"
        self.note("%s took over" % heir)
        return "%s took over" % heir

    # ---- Processes ----

    def kill(self, *nodes: Node) -> None:
        if whole := {primary for primary in self.roles if set(self.group(primary)) <= set(nodes)}:
            self.killed_shards |= whole
            self.gone |= Gone.UNSYNCED
        self._end(nodes, clean=False)

    def cut_power(self, *nodes: Node) -> int:
        """Kills local nodes, whose files lose what was not synced. Returns how many bytes that was."""
        self.note("syncs of %s no longer complete" % names(nodes))
        for node in nodes:
            local(node).stall_syncs()
        time.sleep(_LAST_SYNC_SECONDS)
        self.kill(*nodes)
        dropped = sum(local(node).drop_unsynced(random.Random(self.trial.seed)) for node in nodes)
        self.note("%d unsynced bytes are lost" % dropped)
        return dropped

    def terminate(self, *nodes: Node) -> None:
        self._end(nodes, clean=True)

    def _end(self, nodes: Sequence[Node], clean: bool) -> None:
        self.note("%s %s" % ("terminate" if clean else "kill", names(nodes)))
        with uninterrupted():  # A node that is still on its way down cannot be started.
            for node in nodes:
                self.undo.add("start %s" % node, functools.partial(self.start, node))
                self.down.add(node)
                node.end(clean)
            for node in nodes:
                node.await_end(clean)

    def start(self, *nodes: Node) -> None:
        self.note("start " + names(nodes))
        with uninterrupted():
            for node in nodes:
                node.start()
        for node in nodes:
            node.await_start()
            self.down.discard(node)
            self.undo.drop("start %s" % node)

    @contextlib.contextmanager
    def frozen(self, *nodes: Node) -> Iterator[None]:
        self.note("pause " + names(nodes))
        with uninterrupted():
            for node in reversed(nodes):  # Replicas first, so that none takes over between two slow commands.
                self.undo.add("resume %s" % node, functools.partial(node.freeze, False))
                node.freeze(True)
        yield
        self.note("resume " + names(nodes))
        with uninterrupted():
            for node in nodes:
                node.freeze(False)
                self.undo.drop("resume %s" % node)

    @contextlib.contextmanager
    def throttled(self, node: Node) -> Iterator[None]:
        """Lets a local node run for 10 ms in every 110, as a tight CPU quota does."""
        over = threading.Event()

        def throttle() -> None:
            while not over.wait(0.01):
                node.freeze(True)
                over.wait(0.1)
                node.freeze(False)
        self.note("throttle %s" % node)
        thread = threading.Thread(target=throttle)
        thread.start()
        try:
            yield
        finally:
            over.set()
            thread.join()
            self.note("stop throttling %s" % node)

    # ---- The network between nodes ----

    def cut(self, senders: Sequence[Node], receivers: Sequence[Node], both_ways: bool = True) -> None:
        self.note("cut %s %s %s" % (names(senders), "<->" if both_ways else "->", names(receivers)))
        self.undo.add(_HEAL, self.fleet.net.heal)
        with uninterrupted():
            self.fleet.net.cut(senders, receivers)
            if both_ways:
                self.fleet.net.cut(receivers, senders)

    def isolate(self, node: Node) -> None:
        self.note("isolate %s" % node)
        self.undo.add(_HEAL, self.fleet.net.heal)
        with uninterrupted():
            self.fleet.net.isolate(node, self.fleet.others(node))

    def close_client_port(self, node: Node) -> None:
        self.note("drop the packets from the client port of %s" % node)
        self.undo.add(_HEAL, self.fleet.net.heal)
        with uninterrupted():
            self.fleet.net.close_client_port(node)

    def delay(self, some: Sequence[Node], others: Sequence[Node], seconds: float) -> None:
        self.note("delay %s <-> %s by %.0f ms" % (names(some), names(others), seconds * 1000))
        self.undo.add(_HEAL, self.fleet.net.heal)
        self.fleet.net.delay(some, others, seconds)
        self.fleet.net.delay(others, some, seconds)

    def heal(self) -> None:
        self.note(_HEAL)
        with uninterrupted():
            self.fleet.net.heal()
            self.undo.drop(_HEAL)
