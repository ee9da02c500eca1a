"""Linearizability of a key that many clients append unique values to, and read as a whole.

The key's final value gives the only possible order of the appends, and the length of a read gives its place among
them. So no search is needed: the history is linearizable exactly if nothing that was acknowledged or read is missing
at the end, every read is a prefix of the final value, and this order agrees with real time.
"""

import dataclasses
import itertools
import math
import threading
from typing import Iterator

from judge.history import Finding, Outcome, Verdict, Write

VANISHED = "read value vanished"


@dataclasses.dataclass
class _Branch:
    """Reads that are prefixes of one sequence. A linearizable history has one branch."""

    values: list[int]
    reads: list[tuple[float, float, int]]  # when each began and ended, and its length


class SharedKey:
    """The history of one key. Any thread may record; judge it once the clients have stopped."""

    def __init__(self, key: str) -> None:
        self.key = key
        self.writes: list[Write] = []  # each appends its number
        self._branches: list[_Branch] = []
        self._lock = threading.Lock()

    def begin(self, now: float) -> Write:
        with self._lock:
            self.writes.append(Write(len(self.writes) + 1, now, math.inf, Outcome.UNKNOWN))
            return self.writes[-1]

    def add_read(self, began: float, ended: float, values: list[int]) -> None:
        with self._lock:
            for branch in reversed(self._branches):
                if branch.values[:len(values)] == values[:len(branch.values)]:
                    branch.values += values[len(branch.values):]
                    break
            else:
                branch = _Branch(list(values), [])
                self._branches.append(branch)
            branch.reads.append((began, ended, len(values)))

    def judge(self, final: list[int], verdict: Verdict) -> None:
        """Adds to the verdict. `final` was read after all other calls had ended or been given up."""
        verdict.count_writes(self.writes)
        verdict.reads += sum(len(branch.reads) for branch in self._branches)
        sequences = [final, *(branch.values for branch in self._branches)]
        if impossible := dict.fromkeys(found for values in sequences for found in self._impossible(values)):
            verdict.findings += [Finding(kind, self.key, words) for kind, words in impossible]
        known = self._known()
        kept = [number for number in final if self._exists(number)]
        missing = known.keys() - set(kept)
        lost = [number for number in missing if self._write(number).outcome is Outcome.ACKNOWLEDGED]
        verdict.lost += len(lost)
        for kind, numbers, words in (
                ("lost", lost, "acknowledged writes are missing"),
                (VANISHED, missing.difference(lost), "unacknowledged writes were read and are missing")):
            if numbers:
                writes = [dataclasses.replace(self._write(number), ended=known[number]) for number in sorted(numbers)]
                verdict.findings.append(
                    Finding(kind, self.key, "%d %s, the first is %d" % (len(numbers), words, min(numbers)), writes))
        found = [*self._against_real_time(kept, known)]
        for branch in self._branches:
            found += self._wrong_reads(branch, kept, known)
        verdict.findings += [Finding(kind, self.key, words) for kind, words in found]

    def _exists(self, number: int) -> bool:
        return 1 <= number <= len(self.writes)

    def _write(self, number: int) -> Write:
        return self.writes[number - 1]

    def _impossible(self, values: list[int]) -> Iterator[tuple[str, str]]:
        """What is wrong with these values whenever they were read."""
        seen = set()
        for number in values:
            if not self._exists(number):
                yield "unknown value", "write %d of %d" % (number, len(self.writes))
            elif self._write(number).outcome is Outcome.REFUSED:
                yield "refused write applied", "write %d" % number
            elif number in seen:
                yield "duplicate write", "write %d" % number
            seen.add(number)

    def _known(self) -> dict[int, float]:
        """When a client first knew that a write had happened, from its acknowledgement or from a read."""
        known = {write.number: write.ended for write in self.writes if write.outcome is Outcome.ACKNOWLEDGED}
        for branch in self._branches:
            covered = 0
            for _, ended, length in sorted(branch.reads, key=lambda read: read[1]):
                for number in filter(self._exists, branch.values[covered:length]):
                    known[number] = min(known.get(number, math.inf), ended)
                covered = max(covered, length)
        return known

    def _against_real_time(self, final: list[int], known: dict[int, float]) -> Iterator[tuple[str, str]]:
        latest: Write | None = None  # of the earlier values, the one that was sent last
        for write in map(self._write, final):
            if latest and known.get(write.number, math.inf) < latest.began:
                yield "out of order", "write %d follows %d, which was sent later" % (write.number, latest.number)
            if not latest or write.began > latest.began:
                latest = write

    def _wrong_reads(self, branch: _Branch, final: list[int], known: dict[int, float]) -> Iterator[tuple[str, str]]:
        """A read that only lacks lost writes is not reported as stale: their loss is reported once."""
        kept = set(final)
        shared = [number for number in branch.values if number in kept]
        if shared != final[:len(shared)]:
            yield "out of order", "a read is not a prefix of the final value"

        def since(number: int) -> tuple[float, int]:
            return known.get(number, math.inf) if number in kept else math.inf, number
        # By the length of a read: the write it lacks that was known first, and the last one sent that it has.
        absent = min(map(since, kept.difference(branch.values)), default=(math.inf, 0))
        lacks = list(itertools.accumulate(map(since, reversed(branch.values)), min, initial=absent))[::-1]
        has = list(itertools.accumulate(((self._write(number).began if self._exists(number) else -math.inf, number)
                                         for number in branch.values), max, initial=(-math.inf, 0)))
        for began, ended, length in branch.reads:
            if lacks[length][0] < began:
                yield "stale read", "it lacks write %d, which was known %.3f s before it began" % (
                    lacks[length][1], began - lacks[length][0])
            if has[length][0] > ended:
                yield "value from the future", "write %d" % has[length][1]
