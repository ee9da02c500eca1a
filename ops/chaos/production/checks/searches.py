"""Every answer of a search agrees with the history of the documents, and both ports answer after each step."""

import time

import process
from judge.history import Finding, Verdict
from judge.search import FAILS
from production.plugins import Check


class Searches(Check):
    timed = (FAILS,)

    def after_step(self) -> list[Finding]:
        began, load = time.monotonic(), self.stage.load.searching
        if process.wait_until(lambda: load.answered(began), self.stage.fleet.patience, 0.1):
            return []
        return [Finding(FAILS, self.stage.step, "a healthy cluster does not answer: " + load.last_error)]

    def judge(self, patience: float) -> list[Finding]:
        verdict = Verdict()
        self.stage.load.searching.judge(verdict, patience)
        self.stage.note("search: " + verdict.words())
        return verdict.unexplained(may_lose=False)
