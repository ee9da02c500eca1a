"""One job of skein-chaos campaign: a process that runs the rounds it is sent, on a fleet of its own."""

import argparse
import copy
import dataclasses
import datetime
import pathlib
import shutil
import tempfile
import time

import page
import plan
from errors import describe
from faults import catalogue
from fleet import IN_SYNC, QUORUM_MODES
from judge.history import LOSSES, Finding, Verdict
from judge.linear import VANISHED
from judge.survival import COMMON_KEY_LOST
from needs import Need
from record import Run, Trial
from targets import local
from trials import BROKEN, Trials
from undo import Undo
from watchdog import WATCHDOG

# Consequences of lost writes and stale reads. They leave a fleet fit for the next round.
COUNTED = (*LOSSES, VANISHED, "lost though replicated", "idle key lost", COMMON_KEY_LOST)
PATIENCE = 30  # node timeouts that recovery may take


@dataclasses.dataclass(frozen=True)
class Round:
    seed: int
    fault: str
    replicas: int


@dataclasses.dataclass
class Result:
    round: Round
    words: str
    seconds: float
    acknowledged: int
    lost: int
    reads: int
    stale: int
    pause: float | None  # in units of --timeout
    findings: list[str]  # examples; none if it passed
    other: bool  # it has findings that are not COUNTED
    error: str = ""  # why the harness could not complete it
    logs: str = ""  # the folder that was kept
    unsynced: int = 0  # writes that a shard was allowed to lose with its power; `lost` does not count them


class Job:
    """Keeps its fleet from round to round, unless a failure needs its logs or may have damaged it. A recovery
    round has a fleet of its own, so that it depends on no files of earlier rounds."""

    def __init__(self, options: argparse.Namespace) -> None:
        self._options = options
        self._mode = IN_SYNC if options.defaults else options.write_commit
        self._undo = Undo([])
        self._trials: Trials | None = None
        self._shape = (0, False)  # of the fleet: its replicas, and whether it has a witness
        self._keep = False

    def run(self, one: Round) -> Result:
        began, fault = time.monotonic(), catalogue.FAULTS[one.fault]
        recovery = one.fault in catalogue.RECOVERY
        witness = bool(self._options.witness or self._options.unsharded and (
            one.replicas == 1 or Need.WITNESS in fault.needs))
        try:
            if recovery or self._trials is None or self._shape != (one.replicas, witness):
                self._open(one.replicas, witness, recovery)
            plan.impossible([fault], self._fleet, self._options)
            trial, problem = self._try(one)
        except BROKEN as error:
            trial, problem = Trial(one.fault, one.seed), WATCHDOG.problem(began)
            if not problem:
                trial.findings.append(Finding("not healthy", "", "before the fault: %s" % error))
        verdict = trial.verdict or Verdict()
        result = Result(one, trial.words or "FAILED", time.monotonic() - began, verdict.acknowledged, verdict.lost,
                        verdict.reads, verdict.count("stale read"),
                        None if trial.pause is None else trial.pause / self._fleet.timeout,
                        [str(finding) for finding in trial.examples(1)],
                        any(finding.kind not in COUNTED for finding in trial.findings), problem)
        if fault.kind == "blackouts" and not trial.findings:
            result.unsynced, result.lost, result.stale = result.lost, 0, 0
        if problem or result.other or trial.findings and self._mode in QUORUM_MODES or recovery and (
                trial.findings or self._keep):
            self._keep, result.logs = True, str(self._folder)
            if trial.judged:
                (self._folder / "chaos.html").write_text(page.render(Run(trials=[trial])), "utf-8", "replace")
            (self._folder / "events.log").write_text(event_log(trial), "utf-8", "replace")
        if recovery or result.logs or self._options.defaults and fault.kind == "modes":  # That sets directives.
            self.close()
        return result

    def close(self) -> None:
        self._undo.run()
        self._trials = None

    def _try(self, one: Round) -> tuple[Trial, str]:
        """The trial, and why the harness could not complete it."""
        assert self._trials
        earlier = len(self._run.trials)
        try:
            return self._trials.run(catalogue.FAULTS[one.fault], one.seed), ""
        except Exception as error:
            if isinstance(error, BROKEN) or len(self._run.trials) == earlier:
                raise
            return self._run.trials[-1], describe(error)

    def _open(self, replicas: int, witness: bool, recovery: bool) -> None:
        self.close()
        self._run = Run()
        self._shape, self._keep = (replicas, witness), bool(self._options.keep)
        self._folder = pathlib.Path(tempfile.mkdtemp(prefix="skein-chaos-")).resolve()
        self._undo.add("delete the folder", lambda: None if self._keep else shutil.rmtree(self._folder))
        wanted = {Need.CLOCK, Need.POWER, *([Need.DISK] if self._mode in ("quorum", IN_SYNC) else [])}
        if self._options.only:
            wanted = {need for fault in plan.wanted(self._options) for need in fault.needs}
        options = copy.copy(self._options)
        options.replicas, options.witness = replicas, witness
        if not options.defaults:  # Replicas stay in their groups.
            options.set = [("cluster-migration-barrier", 100), *(options.set or ())]
        if recovery:
            options.network, wanted = "relay", set()
            # A replica's data must not become too old for an election while a slow machine prepares the fault.
            options.set = [("cluster-replica-validity-factor", 3 * PATIENCE), *(options.set or ())]
        options.primaries = options.primaries or (1 if recovery and replicas == 2 else 3)
        self._fleet = local.open_fleet(options, self._folder, wanted, self._undo)
        self._fleet.offer_clients(linearizable=True)
        self._fleet.survey()
        self._fleet.patience = max(PATIENCE * self._fleet.timeout, 4 * self._fleet.node_timeout)
        self._trials = Trials(self._fleet, self._options, self._options.prefix, self._run, thorough=False)


def event_log(trial: Trial) -> str:
    """The trial's events with the time of day, as in the nodes' logs, and examples of its findings."""
    offset = time.time() - time.monotonic()
    lines = ["%s %s" % (datetime.datetime.fromtimestamp(at + offset).time().isoformat("milliseconds"), words)
             for at, words in trial.events]
    return "".join("%s\n" % line for line in (*lines, *trial.examples(5)))
