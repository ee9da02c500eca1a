"""One round of the production campaign: a new site, some steps under load, and all checks."""

import argparse
import contextlib
import dataclasses
import pathlib
import random
import shutil
import tempfile
import time
from typing import Callable, Sequence

import page
from attribution import AVAILABILITY
from errors import CannotRun, Unexpected, await_none, await_true, describe
from judge.history import Finding
from needs import Need
from production import known, manual, plugins
from production.checks.crashes import ABORTED, aborts
from production.load import PREFIX, RATE, ProductionLoad
from production.overload import LoadMeter
from production.plugins import FINAL, Check, Step
from production.site import Site, open_site
from production.stage import Stage
from record import Run, Trial
from rounds import event_log
from targets import local
from trials import BROKEN
from undo import Undo

UPGRADE = "roll-upgrade"
# The findings of steps that a machine without enough CPU time could cause.
TIMED = (*AVAILABILITY, "writes do not resume", "client hangs")


@dataclasses.dataclass(frozen=True)
class Round:
    seed: int
    steps: tuple[str, ...]


@dataclasses.dataclass
class Result:
    round: Round
    seconds: float = 0
    words: str = ""  # the counts of the clients' calls
    findings: list[tuple[str, str]] = dataclasses.field(default_factory=list)  # each kind, with an example
    known: list[tuple[str, str]] = dataclasses.field(default_factory=list)  # each known fault, with an example
    inconclusive: str = ""  # why the harness could not reach a verdict
    logs: str = ""  # the folder that was kept


def plan(seed: int, steps: Sequence[Step]) -> Round:
    """One random step of each kind, in random order. An upgrade comes first, so the others test the new program."""
    chance = random.Random("production %d" % seed)
    kinds = ([one for one in steps if one.kind == kind] for kind in plugins.KINDS)
    chosen = [chance.choice(some) for some in kinds if some]
    chance.shuffle(chosen)
    chosen.sort(key=lambda one: (one.name != UPGRADE, one.kind == FINAL))
    return Round(seed, tuple(one.name for one in chosen))


class Job:
    def __init__(self, options: argparse.Namespace) -> None:
        self._options = options
        self._folder = pathlib.Path(tempfile.mkdtemp(prefix="skein-chaos-")).resolve()
        self._libraries: dict[Need, str] | None = None
        self.steps = plugins.steps()

    def close(self) -> None:
        shutil.rmtree(self._folder, ignore_errors=True)

    def run(self, one: Round) -> Result:
        options, result = self._options, Result(one)
        if self._libraries is None:
            self._libraries = local.build_libraries(options, self._folder, {Need.CLOCK, Need.POWER, Need.DISK})
        folder = pathlib.Path(tempfile.mkdtemp(prefix="skein-chaos-seed-%d-" % one.seed)).resolve()
        left: list[str] = []
        trial, undo, meter = Trial("production", one.seed), Undo(left), LoadMeter()
        first = options.upgrade_from if options.upgrade_from and UPGRADE in one.steps else options.node
        try:
            site = open_site(manual.read(), options, first, self._libraries, folder, random.Random(one.seed), undo)
            play(site, trial, [self.steps[name] for name in one.steps])
        except BROKEN as error:
            trial.findings.append(Finding("not healthy", "before the first step", str(error)))
        except KeyboardInterrupt:
            undo.run()
            shutil.rmtree(folder)
            raise
        except Exception as error:
            result.inconclusive = describe(error)
        finally:
            meter.close()
            undo.run()
        if not any(finding.kind == ABORTED for finding in trial.findings):
            trial.findings += aborts(folder, "during the checks" if trial.judged else "before the round broke off")
        sort_findings(trial, meter.problem(), result)
        for words in left:
            result.inconclusive = ("%s\n      NOT UNDONE: %s" % (result.inconclusive, words)).lstrip()
        result.seconds, result.words = time.monotonic() - trial.began, trial.verdict.words() if trial.verdict else ""
        if result.findings or result.inconclusive or options.keep or options.strict and result.known:
            result.logs = str(folder)
            (folder / "events.log").write_text(event_log(trial), "utf-8", "replace")
            if trial.judged:
                (folder / "chaos.html").write_text(page.render(Run(trials=[trial])), "utf-8", "replace")
        else:
            shutil.rmtree(folder)
        return result


def sort_findings(trial: Trial, overload: str, result: Result) -> None:
    """Files each finding as known, inconclusive or new. Neither an overload nor a failure of the harness excuses
    wrong data, a revoked login or an abort."""
    timed = {*TIMED, *(kind for check in plugins.checks() for kind in check.timed)}
    events, excuse = [words for _, words in trial.events], result.inconclusive or overload
    aborted = any(one.kind == ABORTED for one in trial.findings)
    new: dict[str, str] = {}
    old: dict[str, str] = {}
    for finding in trial.findings:
        if finding.kind in timed and aborted:
            continue  # It follows from the abort.
        if name := known.match(finding, events):
            old.setdefault(name, str(finding))
        elif finding.kind in timed and excuse:
            result.inconclusive = "%s\n      %s" % (result.inconclusive or overload, finding)
        else:
            new.setdefault(finding.kind, str(finding))
    result.findings, result.known = list(new.items()), list(old.items())


def play(site: Site, trial: Trial, steps: Sequence[Step]) -> None:
    """Takes the steps under load, and records the events and the findings in the trial."""
    load = ProductionLoad(site.cluster, PREFIX, trial.seed, trial.meter, functions=False, search=True)
    stage = Stage(site, load, trial, Undo([]))
    with contextlib.ExitStack() as stack:
        checks = [stack.enter_context(contextlib.closing(check(stage))) for check in plugins.checks()]
        try:
            stage.whole.start()
            stage.load.start(RATE, replicas=False)
            _await_writes(stage)
            await_none(lambda: "" if load.searching.answered(0) else
                       "the search does not start: " + load.searching.last_error, site.cluster.patience)
            trial.struck = time.monotonic()
            healthy = all(_take(stage, one, checks) for one in steps if one.kind != FINAL) or _recover(stage)
        finally:
            trial.healed = trial.ended = time.monotonic()
            try:
                stage.load.stop()
            finally:
                stage.whole.stop()
        for check in checks:
            _collect(stage, check, lambda: check.judge(5 * site.cluster.timeout + 5 if healthy else 0))
        trial.judged = True
        for final in (one for one in steps if one.kind == FINAL and healthy):
            _act(stage, final)


def _act(stage: Stage, step: Step) -> bool:
    """Returns whether the step was completed."""
    if missing := [need.value for need in step.needs if not stage.fleet.can(need)]:
        raise CannotRun("%s needs %s" % (step.name, missing[0]))
    stage.step, stage.hit = step.name, set()
    stage.note("step " + step.name)
    try:
        stage.roles = stage.fleet.roles()
        stage.note(step.act(stage))
        if step.kind != FINAL:
            stage.fleet.await_well()
            _await_writes(stage)
    except BROKEN as error:
        stage.report("aborted", str(error))
        return False
    return True


def _take(stage: Stage, step: Step, checks: Sequence[Check]) -> bool:
    """Takes a step under load, and returns whether it was completed."""
    if not _act(stage, step):
        return False
    for check in checks:
        _collect(stage, check, check.after_step)
    return True


def _recover(stage: Stage) -> bool:
    """Ends the faults of a step that broke off, and restarts crashed nodes. Returns whether the cluster is healthy."""
    stage.undo.run()
    for node in stage.cluster.members:
        node.start()
    stage.fleet.patience = 5 * stage.fleet.timeout
    try:
        stage.fleet.await_well()
    except Unexpected as error:
        stage.note("not healthy: %s" % error)
        return False
    return True


def _await_writes(stage: Stage) -> None:
    began, shards = time.monotonic(), [primary.slots() for primary in stage.fleet.roles()]
    await_true(lambda: all(stage.load.shared.written(slots, began) for slots in shards), stage.fleet.patience,
               "a shard of a healthy cluster accepts no writes", 0.1)
    await_true(lambda: stage.whole.written(began), stage.fleet.patience,
               "the whole database of a healthy cluster accepts no writes", 0.1)


def _collect(stage: Stage, check: Check, look: Callable[[], list[Finding]]) -> None:
    try:
        stage.trial.findings += look()
    except BROKEN as error:
        stage.trial.findings.append(Finding("unreadable", type(check).__name__, str(error)))
