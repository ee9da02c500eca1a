"""What clients were told, and whether what is read agrees with it.

Every key has one writer, which waits for each answer before it goes on, and never tries the same value twice. So the
order of a key's writes is known, and what is read can be explained: as what was acknowledged last, or as something
that was asked for afterwards and never answered. What cannot be explained is named: a write that was acknowledged is
lost, an older value has come back, a refused write is there, something is there twice, a value nobody wrote, a part
of a transaction or script.
"""

import bisect
import dataclasses
import enum
from typing import Any, Sequence


class Outcome(enum.Enum):
    ACKNOWLEDGED = "acknowledged"
    REFUSED = "refused"  # an error reply: it must not have been carried out
    UNKNOWN = "unknown"  # the connection broke, or no answer came in time: it may have been, then or later


@dataclasses.dataclass
class Write:
    number: int  # of the key's writes, from 1
    began: float
    ended: float
    outcome: Outcome
    replicated: bool = False  # a replica has said (WAIT) that it has it


@dataclasses.dataclass
class Read:
    key: str
    began: float
    ended: float
    number: Any  # of the write whose value was read; 0: the key was not there. Of a Group: a tuple, one a key


@dataclasses.dataclass
class Finding:
    kind: str
    key: str
    words: str
    # Of a loss or a stale read: the acknowledged or read writes that were missing, oldest first.
    missing: Sequence[Write] = dataclasses.field(default=(), compare=False, repr=False)

    def __str__(self) -> str:
        return ": ".join(part for part in (self.kind, self.key, self.words) if part)


# Which findings a fault may leave behind; everything else is a bug whatever was done to the cluster.
LOSSES = ("lost", "stale read", "hole")
# What is wrong with a key at the end, how many acknowledged writes it lost, and how many of these a replica had.
Final = tuple[Finding | None, int, int]


class Register:
    """A key that is SET to `number` and read back."""

    def __init__(self, key: str) -> None:
        self.key = key
        self.writes: list[Write] = []
        self._acknowledged: list[Write] | None = None  # those of them, once a read is judged

    def begin(self, now: float) -> Write:
        self.writes.append(Write(len(self.writes) + 1, now, float("inf"), Outcome.UNKNOWN))
        return self.writes[-1]

    def last(self, *outcomes: Outcome) -> int:
        return max((write.number for write in self.writes if write.outcome in outcomes), default=0)

    def _explain(self, number: int, known: int, began: float) -> Finding | None:
        """Why `number` may not be read where `known` was the last one acknowledged, or None if it may."""
        if number < 0 or number > len(self.writes):
            words = "it has no number" if number < 0 else "write %d of %d" % (number, len(self.writes))
            return Finding("unknown value", self.key, words)
        if number and self.writes[number - 1].outcome is Outcome.REFUSED:
            return Finding("refused write applied", self.key, "write %d" % number)
        if number and self.writes[number - 1].began > began:
            return Finding("value from the future", self.key, "write %d" % number)
        if number >= known or (number and self.writes[number - 1].outcome is Outcome.UNKNOWN):
            return None  # what was never answered may have been carried out late, after what was sent behind it
        between = [write for write in self.writes[number:known] if write.outcome is Outcome.ACKNOWLEDGED]
        return Finding("stale read", self.key, "write %d was read after %d acknowledged writes" % (
            number, len(between)), between)

    def judge_read(self, read: Read) -> Finding | None:
        """Once no more is written."""
        if self._acknowledged is None:
            self._acknowledged = [write for write in self.writes if write.outcome is Outcome.ACKNOWLEDGED]
        # One writer: they ended in the order of their numbers.
        behind = bisect.bisect_right(self._acknowledged, read.began, key=lambda write: write.ended)
        known = self._acknowledged[behind - 1].number if behind else 0
        return self._explain(read.number, known, read.ended)

    def judge_final_value(self, value: Any) -> Final:
        return self.judge_final(0 if value is None else int(value))

    def judge_final(self, number: int) -> Final:
        known = self.last(Outcome.ACKNOWLEDGED)
        finding = self._explain(number, known, float("inf"))
        if finding is None or finding.kind != "stale read":
            return finding, 0, 0
        lost = [write for write in self.writes[number:] if write.outcome is Outcome.ACKNOWLEDGED]
        return (Finding("lost", self.key, "ends at write %d, %d was acknowledged" % (number, known), lost),
                len(lost), sum(write.replicated for write in lost))


class Group(Register):
    """Several keys that each write sets to `number` in one transaction: it is there whole or not at all."""

    HALF = "partial transaction"

    def _half(self, numbers: Sequence[int]) -> Finding | None:
        if len(set(numbers)) == 1:
            return None
        return Finding(self.HALF, self.key, "its keys are at writes %s" % ", ".join(map(str, numbers)))

    def judge_read(self, read: Read) -> Finding | None:
        return self._half(read.number) or super().judge_read(dataclasses.replace(read, number=read.number[0]))

    def judge_final_value(self, value: Any) -> Final:
        half = self._half(value)
        return (half, 0, 0) if half else self.judge_final(value[0])


class ScriptGroup(Group):
    """A Group that scripts and functions write."""

    HALF = "partial script"


class Journal(Register):
    """A key that each write appends its number to: shows what is there twice, and what is missing in between."""

    def judge_final_value(self, value: Any) -> Final:
        have: set[int] = set()
        highest = 0
        for number in (int(word) if word.isdigit() else -1 for word in (value or b"").split(b";") if word):
            finding = self._explain(number, 0, float("inf"))
            if finding is not None:
                return finding, 0, 0
            if number in have:
                return Finding("duplicate write", self.key, "write %d" % number), 0, 0
            if number < highest and self.writes[number - 1].outcome is not Outcome.UNKNOWN:
                return Finding("out of order", self.key, "write %d follows %d" % (number, highest)), 0, 0
            have.add(number)
            highest = max(highest, number)
        lost = [write for write in self.writes
                if write.outcome is Outcome.ACKNOWLEDGED and write.number not in have]
        if not lost:
            return None, 0, 0
        words = "%d acknowledged writes are missing, the first is %d of %d" % (
            len(lost), lost[0].number, len(self.writes))
        # A hole with acknowledged ones behind it is no lost end: what came later was built upon nothing.
        end = max(have, default=0)
        kind = "hole" if any(write.number < end for write in lost) else "lost"
        return Finding(kind, self.key, words, lost), len(lost), sum(write.replicated for write in lost)


@dataclasses.dataclass
class Verdict:
    acknowledged: int = 0
    refused: int = 0
    unknown: int = 0
    reads: int = 0
    lost: int = 0
    lost_replicated: int = 0
    findings: list[Finding] = dataclasses.field(default_factory=list)

    def count_writes(self, writes: Sequence[Write]) -> None:
        for write in writes:
            self.acknowledged += write.outcome is Outcome.ACKNOWLEDGED
            self.refused += write.outcome is Outcome.REFUSED
            self.unknown += write.outcome is Outcome.UNKNOWN

    def count(self, kind: str) -> int:
        return sum(finding.kind == kind for finding in self.findings)

    def unexplained(self, may_lose: bool, replicas_too: bool = False) -> list[Finding]:
        """What no fault excuses. `may_lose`: acknowledged writes may be gone; `replicas_too`: replicated ones too."""
        found = [finding for finding in self.findings if not (may_lose and finding.kind in LOSSES)]
        if self.lost_replicated and not replicas_too:
            found.append(Finding("lost though replicated", "", "%d writes that a replica had" % self.lost_replicated))
        return found

    def words(self) -> str:
        kinds = sorted({finding.kind for finding in self.findings})
        told = ", ".join("%s %d" % (kind, self.count(kind)) for kind in kinds) or "no anomalies"
        return "%d acknowledged, %d refused, %d unknown, %d reads; lost %d (a replica had %d); %s" % (
            self.acknowledged, self.refused, self.unknown, self.reads, self.lost, self.lost_replicated, told)


def judge(keys: Sequence[Register], reads: Sequence[Read], final: dict[str, Any]) -> Verdict:
    """`final`: what each key holds at the end, bytes or None; of a Group, the numbers of its keys."""
    verdict = Verdict(reads=len(reads))
    registers = {register.key: register for register in keys}
    for register in keys:
        verdict.count_writes(register.writes)
    for read in reads:
        finding = registers[read.key].judge_read(read)
        if finding is not None:
            verdict.findings.append(finding)
    for register in keys:
        finding, lost, replicated = register.judge_final_value(final[register.key])
        verdict.lost += lost
        verdict.lost_replicated += replicated
        if finding is not None:
            verdict.findings.append(finding)
    return verdict
