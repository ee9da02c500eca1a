"""Runs one fault under load, and lets the judge look at what it has left."""

import argparse
import contextlib
import dataclasses
import time
from typing import Callable, Iterator

import checkpoint
import process
import resp
import steps
from attribution import AVAILABILITY, Attribution, client_rejection
from ballast import at_owners
from clients import Load
from errors import NO_ANSWER, CannotRun, Unexpected, await_none
from faults.fault import Fault
from fleet import Fleet, Roles
from judge import disk, history, placement, replicas, survival
from judge.bounds import Bounds
from judge.history import Finding
from judge.promise import Gone, Promise
from messaging import Messaging
from needs import Need
from node import Node
from record import Run, Trial
from scene import Scene
from searching import drop_indexes
from slots import slot_of
from undo import Undo

BROKEN = (Unexpected, *NO_ANSWER)
# The most seconds of load between the checkpoint and the fault. A longer time would excuse the loss of synced writes.
CHECKPOINT_LEAD = 1.0


class Trials:
    """Unless `thorough`, clients call no functions, only the shared keys must be written before and after a fault, and
    the logs on disk are not compared with memory."""

    def __init__(self, fleet: Fleet, options: argparse.Namespace, prefix: str, run: Run, thorough: bool = True) -> None:
        self._fleet, self._options, self._prefix, self._run = fleet, options, prefix, run
        self._thorough = thorough
        self._strict = options.strict or fleet.can(Need.LINEAR)
        on_replica = fleet.all_set("write-commit", "replica")
        self._promise = Promise(
            on_disk=self._strict or fleet.can(Need.LOG) and (fleet.all_set("appendfsync", "always")
                                                             or fleet.all_set("write-commit", "disk")),
            on_replica=self._strict or on_replica,
            replica_required=self._strict or on_replica and all(
                int(node.setting("min-replicas-to-write") or 0) > 0 for node in fleet.data_nodes))
        self._functions = thorough and fleet.can(Need.LOAD) and all(
            node.accepts("FUNCTION", "LIST") for node in fleet.roles())

    def prepare(self, undo: Undo) -> None:
        """Once, as the first change to the cluster. `undo` is that of the whole run."""
        roles = self._fleet.roles()
        if not self._fleet.can(Need.LOCAL):
            undo.add("make these nodes primaries again: %s" % ", ".join(map(str, roles)), lambda: self._restore(roles))
        if self._functions:
            self._load_library(roles)

    def run(self, fault: Fault, seed: int) -> Trial:
        fleet, ours = self._fleet, self._fleet.can(Need.LOCAL)
        fleet.await_well()
        fleet.await_voters()
        if ours:
            for node in fleet.roles():
                node.call("FLUSHALL")
        if self._options.search:
            drop_indexes(fleet)
        trial = Trial(fault.name, seed, fault.planted)
        load = Load(fleet, "%s%d:" % (self._prefix, len(self._run.trials)), seed, trial.meter, self._functions,
                    bool(self._options.search))
        scene = Scene(fleet, load, trial, fault.gone, Undo(self._run.left))
        attribution = Attribution(fleet, trial)
        self._run.trials.append(trial)
        if not ours:
            scene.undo.add("delete the keys under " + load.prefix, lambda: self._delete_keys(scene))
        try:
            with self._messages_checked(scene):
                bounds = self._strike(scene, fault)
                self._judge(scene, bounds, patient=bool(trial.words) and not fault.planted)
            attribution.check(bool(scene.down))
            trial.judged = True
        except Exception:  # The harness has failed, perhaps before the cluster seemed to.
            trial.findings = [one for one in trial.findings if one.kind not in AVAILABILITY]
            raise
        finally:
            # A local fleet ends with a fault that broke off, and its files are to show how it was then.
            if not ours or trial.judged and trial.words:
                scene.undo.run()
        return trial

    @contextlib.contextmanager
    def _messages_checked(self, scene: Scene) -> Iterator[None]:
        if not self._options.pubsub:
            yield
            return
        with contextlib.closing(Messaging(self._fleet, scene.load.prefix, scene.trial.seed)) as messaging:
            messaging.start()
            yield
            messaging.stop()
            if scene.trial.words:
                scene.trial.findings += lasting(messaging.check, 2 * self._fleet.timeout + 10)

    def _strike(self, scene: Scene, fault: Fault) -> Bounds | None:
        """Returns the bounds of the losses that the configuration allows, if it allows any."""
        fleet, trial, loaded = self._fleet, scene.trial, self._fleet.can(Need.LOAD)
        bounds = None
        try:
            if loaded:
                scene.load.start(self._options.rate, fleet.can(Need.REPLICAS))
                after_checkpoint = min(self._options.calm, CHECKPOINT_LEAD)
                time.sleep(self._options.calm - after_checkpoint)
                bounds = self._checkpoint(scene)
                self._calm(scene, after_checkpoint)
            owners = fleet.owners() if bounds else {}
            trial.struck = time.monotonic()
            try:
                words = fault.act(scene)
            finally:
                bounds = bounds and dataclasses.replace(bounds, volatile=self._volatile(scene, owners))
            trial.healed = time.monotonic()
            if loaded and not fault.planted:
                roles, recovered = bounds and self._healthy_roles(), time.monotonic()
                self._calm(scene, self._options.calm)
                # A busy machine can cause another failover, which may lose writes as the fault did.
                if bounds and roles and roles == self._healthy_roles():
                    bounds = dataclasses.replace(bounds, recovered=recovered)
            trial.words = words
        except BROKEN as error:
            trial.findings.append(Finding("aborted", "", str(error)))
        finally:
            trial.ended = time.monotonic()
            scene.load.stop()
        return bounds

    def _checkpoint(self, scene: Scene) -> Bounds | None:
        """Strict runs allow no loss, and recovery faults have the common keys of their ledger instead."""
        if self._strict or self._fleet.can(Need.RECOVERY):
            return None
        self._calm(scene, 0)
        return Bounds(checkpoint.of_clients(self._fleet, scene.load))

    def _volatile(self, scene: Scene, owners: dict[int, Node]) -> set[int]:
        """The slots of shards that died without an AOF, and those whose only copy MIGRATE may have left unsynced."""
        if not self._fleet.can(Need.LOG):
            return {slot for slot, owner in owners.items() if owner in scene.killed_shards}
        return scene.moved_by_key if self._promise.may_lose_replicated(scene.gone) else set()

    def _healthy_roles(self) -> Roles | None:
        return None if self._fleet.why_not_well() else self._fleet.roles()

    def _calm(self, scene: Scene, seconds: float) -> None:
        """Load without a fault, in which every key must be written."""
        began = time.monotonic()
        time.sleep(seconds)

        def written() -> bool:
            load = scene.load
            if not scene.trial.struck and (reason := client_rejection(scene.trial)):
                raise CannotRun(reason)
            return (not load.shared.unwritten(began) and load.spanning.written(began) and load.searching.answered(began)
                    and not (self._thorough and load.unwritten(began)))
        if not process.wait_until(written, 30):
            raise Unexpected("some keys cannot be written: " + "; ".join(
                scene.trial.meter.examples[kind] for kind in scene.trial.meter.between(began).errors))

    def _judge(self, scene: Scene, bounds: Bounds | None, patient: bool) -> None:
        """`patient`: the cluster is given time to recover and to clean up."""
        fleet, found = self._fleet, scene.trial.findings
        seconds = 5 * fleet.timeout + 20 if patient else 0
        try:
            await_none(fleet.why_not_well, fleet.patience if patient else 0)
        except Unexpected as error:
            found.append(Finding("not healthy", "", str(error)))
            seconds = 0
        found += lasting(lambda: placement.owners(fleet), seconds)
        if not fleet.can(Need.LOAD):
            return
        used = set(map(slot_of, scene.load.names() + scene.ballast.keys))
        found += lasting(lambda: self._history(scene, bounds, seconds), 0)
        found += lasting(lambda: scene.ballast.check(self._promise.may_lose_replicated(scene.gone)), 0)
        if not fleet.unsharded:
            found += lasting(lambda: placement.strays(fleet, used=used), min(seconds, 5 * fleet.timeout + 5))
        found += lasting(lambda: replicas.compare(fleet, scene.load), seconds or 0.2)
        # It takes longest, and the zoo has no more to learn once something is found.
        if (self._thorough and fleet.can(Need.SKEIN) and fleet.can(Need.LOG)
                and not any(one.kind == scene.trial.planted for one in found)):
            found += lasting(lambda: disk.compare(fleet), 0)

    def _history(self, scene: Scene, bounds: Bounds | None, patience: float) -> list[Finding]:
        trial, load = scene.trial, scene.load
        trial.pause = load.pause(scene.hit, trial.struck or trial.began, trial.ended)
        trial.excuse = self._promise.excuse(scene.gone)
        trial.verdict = history.judge(load.keys, load.reads, load.final(patience))
        load.shared.judge(trial.verdict, patience)
        load.spanning.judge(trial.verdict, patience)
        load.searching.judge(trial.verdict, patience)
        if self._fleet.can(Need.RECOVERY):
            gone = Gone.NOTHING if self._fleet.quorum or self._options.strict else scene.gone
            trial.excuse = survival.excuse(gone)
            scene.ledger.judge(trial.verdict)
            return survival.unexplained(trial.verdict, gone)
        if scene.blackout:
            trial.excuse = "writes that no disk had"
            return scene.blackout.unexplained(trial.verdict.findings)
        found = trial.verdict.unexplained(bool(trial.excuse), self._promise.may_lose_replicated(scene.gone))
        ignored = "stale read" if Gone.EMPTIED in scene.gone and not self._strict else ""
        if bounds and trial.excuse:
            found += bounds.exceeded(one for one in trial.verdict.findings if one.kind != ignored)
        return [one for one in found if one.kind != ignored]

    def _load_library(self, roles: Roles) -> None:
        for primary, followers in roles.items():
            loaded, reached = primary.pipeline([("FUNCTION", "LOAD", "REPLACE", steps.LIBRARY),
                                                ("WAIT", len(followers), 30000)])
            if isinstance(loaded, resp.Error):
                raise CannotRun("%s refuses FUNCTION LOAD: %s" % (primary, loaded))
            if isinstance(reached, resp.Error):
                raise CannotRun("%s refuses WAIT: %s" % (primary, reached))
            if reached != len(followers):
                raise Unexpected("the library of %s does not reach its replicas: WAIT returned %s" % (primary, reached))

    def _delete_keys(self, scene: Scene) -> None:
        """Frees the memory between faults. The clean-up at the end of the run finds the keys that this misses."""
        if all(one.kind != "not healthy" for one in scene.trial.findings) and not self._run.left:
            with contextlib.suppress(*BROKEN):
                self._fleet.await_well()
                at_owners(self._fleet, [("DEL", key) for key in scene.load.names() + scene.ballast.keys])

    def _restore(self, roles: Roles) -> None:
        for primary in roles:
            if not primary.slots():
                self._fleet.await_well()
                self._fleet.promote(primary)
                self._fleet.await_well()


def lasting(check: Callable[[], list[Finding]], seconds: float) -> list[Finding]:
    """What the check still finds after so long. One that cannot look has not passed."""
    found: list[Finding] = []

    def clean() -> bool:
        try:
            found[:] = check()
        except BROKEN as error:
            found[:] = [Finding("unreadable", "", str(error))]
        return not found
    process.wait_until(clean, seconds, 0.1)
    return found
