"""The follower keeps up, and a time that its archive lists restores exactly what the clients had written by then."""

import contextlib
import datetime
import json
import random
import time
from typing import Iterator, Sequence

import launcher
import process
from clients import number_of, reads_of
from errors import Unexpected
from judge.history import Finding, Group, Journal, Outcome, Read
from judge.linear import SharedKey
from production.admin import last_line
from production.checks.data import final_values
from production.checks.transactions import COUNTERS
from production.plugins import Check
from production.stage import Stage
from production.whole_load import DATABASE, parts_of
from shared import values_of

DIFFERS, BEHIND, EXITED = "restore differs", "archive behind", "follower exited"
LOCKED_OUT = "follower locked out"  # No lack of CPU time explains this exit.
_SAMPLES, _EDGES = 2, 8
_MARGIN = 0.005  # seconds; the archive's times have a resolution of one millisecond


def difference(key: SharedKey, restored: Sequence[int], final: Sequence[int], moment: float) -> str:
    """Why the key cannot have had these values at that moment, or ""."""
    if list(restored) != list(final[:len(restored)]):
        return "its value is not a prefix of the final one"
    present = set(restored)
    for write in key.writes:
        if write.number in present and write.began > moment + _MARGIN:
            return "it has write %d, which was sent %.3f s later" % (write.number, write.began - moment)
        if write.number not in present and write.outcome is Outcome.ACKNOWLEDGED and write.ended < moment - _MARGIN:
            return "it lacks write %d, which was acknowledged %.3f s earlier" % (write.number, moment - write.ended)
    return ""


def times_to_restore(periods: Sequence[tuple[int, int]], first: int, last: int, events: Sequence[int],
                     chance: random.Random) -> list[int]:
    """Chooses among the listed milliseconds from `first` to `last`. Errors are most likely at the ends of a period and
    in the second after an event, so those are tried besides random ones and the last one."""
    listed = {millis for low, high in periods for millis in range(max(low, first), min(high, last) + 1)}
    edges = {millis for period in periods for millis in period}
    eventful = {millis + chance.randrange(1000) for millis in events}
    chosen = set(sorted(listed)[-1:])
    for times, count in (edges & listed, _EDGES), (eventful & listed, _SAMPLES), (listed, _SAMPLES):
        chosen.update(chance.sample(sorted(times), min(count, len(times))))
    return sorted(chosen)


def impossible_periods(periods: Sequence[tuple[int, int]], began: int, now: int) -> list[Finding]:
    """No data belongs to a time before the cluster was started, or to one that has not come yet."""
    return [Finding(DIFFERS, "", "the times from %+.3f s to %+.3f s are listed, but the round has lasted %.3f s"
                    % ((low - began) / 1000, (high - began) / 1000, (now - began) / 1000))
            for low, high in periods if low < began or high > now]


@contextlib.contextmanager
def restore_target(stage: Stage) -> Iterator[launcher.Server]:
    setup = stage.site.setup
    target = launcher.Server(setup.binary, setup.folder / "restored", 7000, cluster_enabled="no", client_loops=1)
    with contextlib.ExitStack() as stack:
        try:
            stack.enter_context(target)
        except launcher.NotReady as error:
            raise Unexpected(str(error)) from None
        yield target


class Archive(Check):
    timed = (BEHIND, EXITED)

    def __init__(self, stage: Stage) -> None:
        super().__init__(stage)
        self._epoch = time.time() - time.monotonic()  # turns the times of the history into those of the archive

    def judge(self, patience: float) -> list[Finding]:
        stage, follower = self.stage, self.stage.site.follower
        found = []
        goal = int(stage.trial.ended + self._epoch)
        current = patience and process.wait_until(lambda: self._reported() >= goal, patience, 0.3)
        said = last_line(follower.output())
        follower.stop()
        found += [Finding(LOCKED_OUT if "WRONGPASS" in words else EXITED, "", words) for words in follower.exits]
        found += [Finding("follower aborted", "", words) for words in follower.crashes]
        if not patience:
            return found
        periods = self._periods()
        if not current or not any(last >= goal * 1000 for _, last in periods):
            found.append(Finding(BEHIND, "", "the end of the round %s; the follower last said: %s" % (
                "is reported as archived, but is not listed" if current else "is not archived", said)))
        found += impossible_periods(periods, self._millis(stage.trial.began), int(time.time() * 1000))
        return found + self._restore_some(periods)

    def _millis(self, moment: float) -> int:
        return int((moment + self._epoch) * 1000)

    def _reported(self) -> int:
        return max(int(node.info("persistence").get("last_archived_time", 0)) for node in self.stage.fleet.nodes)

    def _periods(self) -> list[tuple[int, int]]:
        """The first and last millisecond of each listed period."""
        def millis(text: str) -> int:
            return round(datetime.datetime.fromisoformat(text).timestamp() * 1000)
        site = self.stage.site
        listing = json.loads(site.admin.run("backups", site.follower.archive, "--json"))
        return [(millis(one["from"]), millis(one["until"]))
                for changes in listing["changes"] for one in changes["restorable"]]

    def _restore_some(self, periods: list[tuple[int, int]]) -> list[Finding]:
        stage = self.stage
        chosen = times_to_restore(periods, self._millis(stage.trial.struck), self._millis(stage.trial.ended),
                                  [self._millis(moment) for moment, _ in stage.trial.events], stage.random)
        if not chosen:
            return [Finding(BEHIND, "", "no time of the round is listed, so none was restored")]
        final, found = final_values(stage), []
        with restore_target(stage) as target:
            for millis in chosen:
                found += self._restore(target, millis, final)
        return found

    def _restore(self, target: launcher.Server, millis: int, final: dict[str, list[int]]) -> list[Finding]:
        load, site, moment = self.stage.load, self.stage.site, millis / 1000 - self._epoch
        when = datetime.datetime.fromtimestamp(millis / 1000).time().isoformat("milliseconds")
        try:
            site.admin.run("restore", site.follower.archive, "127.0.0.1:%d" % target.port, "--to-time", millis,
                           "--replace")
        except Unexpected as error:
            return [Finding(DIFFERS, when, "the time is listed, but %s" % error)]
        with target.client() as client:
            wrong = {key.key: difference(key, values_of(client.call("GET", key.key)), final[key.key], moment)
                     for key in load.shared.keys}
            for register in (one for one in load.keys if not isinstance(one, Journal)):
                held = client.pipeline(reads_of(register))
                number = number_of(held if isinstance(register, Group) else held[0])
                finding = register.judge_read(Read(register.key, moment - _MARGIN, moment + _MARGIN, number))
                wrong[register.key] = "%s (%s)" % (finding.words, finding.kind) if finding else ""
            if len(set(client.call("MGET", *COUNTERS))) > 1:
                wrong[COUNTERS[0]] = "a transaction across shards is incomplete"
            client.call("SELECT", DATABASE)
            for key in self.stage.whole.keys:
                parts = client.call("MGET", *parts_of(key))
                wrong[key.key] = ("its parts differ" if len(set(parts)) > 1
                                  else difference(key, values_of(parts[0]), final[key.key], moment))
        return [Finding(DIFFERS, when, "%s: %s" % pair) for pair in wrong.items() if pair[1]]
