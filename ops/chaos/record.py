"""What a run has done and found: all that the terminal and the page show. Times are those of time.monotonic()."""

import dataclasses
import time

from judge.history import Finding, Verdict
from meter import Meter


@dataclasses.dataclass
class Trial:
    """One fault under load."""

    name: str
    seed: int
    planted: str = ""  # the kind of finding that a fault of the zoo must cause
    began: float = dataclasses.field(default_factory=time.monotonic)
    struck: float = 0  # when the fault began
    healed: float = 0
    ended: float = 0  # when the clients stopped
    words: str = ""  # what the fault saw; empty if it broke off
    events: list[tuple[float, str]] = dataclasses.field(default_factory=list)
    meter: Meter = dataclasses.field(default_factory=Meter)
    verdict: Verdict | None = None
    excuse: str = ""  # the writes that it was allowed to lose
    pause: float | None = None  # the longest time without an acknowledged write to the slots that were hit
    findings: list[Finding] = dataclasses.field(default_factory=list)  # what nothing excuses
    judged: bool = False

    def examples(self, count: int) -> list[Finding]:
        """The first findings of each kind."""
        return [one for kind in dict.fromkeys(one.kind for one in self.findings)
                for one in [one for one in self.findings if one.kind == kind][:count]]

    @property
    def outcome(self) -> str:
        if not self.judged:
            return "failed" if self.findings else "unfinished"
        good = any(one.kind == self.planted for one in self.findings) if self.planted else not self.findings
        return "passed" if good else "failed"


@dataclasses.dataclass
class Run:
    facts: dict[str, str] = dataclasses.field(default_factory=dict)
    trials: list[Trial] = dataclasses.field(default_factory=list)
    skipped: dict[str, str] = dataclasses.field(default_factory=dict)  # by fault, what it needs
    failures: list[str] = dataclasses.field(default_factory=list)  # of the cluster, outside any trial
    left: list[str] = dataclasses.field(default_factory=list)  # what could not be undone
    error: str = ""  # why the harness could not go on
    interrupted: bool = False
    cleaned_up: bool = False  # by --clean-up, which has no trials

    def count(self, outcome: str) -> int:
        return sum(trial.outcome == outcome for trial in self.trials)

    @property
    def failed(self) -> int:
        return self.count("failed") + len(self.failures)

    @property
    def excused(self) -> int:
        """Acknowledged writes that were lost as the configuration allows."""
        return sum(trial.verdict.lost for trial in self.trials if trial.verdict and not trial.findings)

    @property
    def exit_code(self) -> int:
        if self.interrupted:
            return 130
        return 1 if self.failed else 2 if self.error or self.left or not (self.trials or self.cleaned_up) else 0

    @property
    def verdict(self) -> str:
        return {0: "passed", 1: "failed", 2: "incomplete", 130: "interrupted"}[self.exit_code]

    @property
    def conclusion(self) -> str:
        """Who failed; empty if nobody did."""
        harness = bool(self.error or self.left)
        if self.failed:
            return "The cluster failed." + " The harness also failed to finish or to clean up." * harness
        return "The harness failed to finish or to clean up. It found no failure of the cluster." * harness

    def skipped_by_reason(self) -> dict[str, list[str]]:
        return {why: [name for name in self.skipped if self.skipped[name] == why] for why in self.skipped.values()}
