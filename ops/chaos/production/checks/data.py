"""The history of both ports is linearizable, and the copies and slot owners agree."""

from typing import Iterable, Sequence

from ballast import at_owners
from judge import history, placement, replicas
from judge.history import Finding, Outcome, Write
from judge.linear import SharedKey
from production.plugins import Check
from production.stage import Stage
from shared import values_of
from slots import slot_of
from trials import BROKEN, lasting


def final_values(stage: Stage) -> dict[str, list[int]]:
    """The numbers in each shared key, after the load has stopped."""
    replies = at_owners(stage.fleet, [("GET", key.key) for key in stage.load.shared.keys])
    sharded = {command[1]: values_of(reply) for command, reply in replies.items()}
    return sharded | stage.whole.final(stage.fleet.patience)


def late_writes(in_doubt: Iterable[tuple[SharedKey, Write, str]], final: dict[str, Sequence[int]]) -> list[Finding]:
    """A write that was answered with INDOUBT has run by then, or never does. So no write that was sent after that
    answer comes before it."""
    found = []
    for key, write, reply in in_doubt:
        values = final[key.key]
        before = set(values[:values.index(write.number)]) if write.number in values else set()
        later = [one for one in key.writes
                 if one.number in before and one.began > write.ended and one.outcome is Outcome.ACKNOWLEDGED]
        if later:
            found.append(Finding("late write", key.key, "write %d ran after one that was sent %.1f s after its %s"
                                 % (write.number, later[-1].began - write.ended, reply)))
    return found


class Data(Check):
    timed = ("replica differs", "stray keys", "two owners", "no owner", "open slot")

    def judge(self, patience: float) -> list[Finding]:
        stage, fleet, load = self.stage, self.stage.fleet, self.stage.load
        verdict = stage.trial.verdict = history.judge(load.keys, load.reads, load.final(patience + 2))
        try:
            load.shared.judge(verdict, patience + 2)
            stage.whole.judge(verdict, patience + 2)
        except BROKEN as error:
            return [*verdict.unexplained(may_lose=False), Finding("unreadable", "", str(error))]
        found = verdict.unexplained(may_lose=False)
        if patience:
            used = set(map(slot_of, load.names() + stage.ballast.keys))
            for look in (lambda: late_writes(load.shared.in_doubt + stage.whole.in_doubt, dict(final_values(stage))),
                         lambda: stage.ballast.check(may_lose=False)):
                found += lasting(look, 0)
            for look in (lambda: placement.owners(fleet), lambda: placement.strays(fleet, used=used),
                         lambda: replicas.compare(fleet, load)):
                found += lasting(look, patience)
        return found
