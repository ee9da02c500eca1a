"""The bounds of a loss that the configuration allows: it must lie between the checkpoint and the recovery."""

import dataclasses
import math
from typing import AbstractSet, Iterable, Iterator

from judge.history import Finding
from slots import slot_of

OLD_WRITE_LOST = "old write lost"
LATE_WRITE_LOST = "write lost after recovery"


@dataclasses.dataclass(frozen=True)
class Bounds:
    checkpoint: float  # every copy had the writes that were acknowledged before this time, on disk if it has an AOF
    recovered: float = math.inf  # the cluster has been healthy since
    volatile: AbstractSet[int] = frozenset()  # slots in which the fault may also destroy older writes

    def exceeded(self, findings: Iterable[Finding]) -> Iterator[Finding]:
        """A finding for each of these that misses a write outside the bounds."""
        for one in findings:
            if not one.missing:
                continue
            first, last = one.missing[0], one.missing[-1]
            if first.ended < self.checkpoint and slot_of(one.key) not in self.volatile:
                yield Finding(OLD_WRITE_LOST, one.key, "write %d was on every copy before the fault (%s)" % (
                    first.number, one.kind))
            if last.began > self.recovered:
                yield Finding(LATE_WRITE_LOST, one.key, "write %d was sent to a healthy cluster (%s)" % (
                    last.number, one.kind))
