"""The bounds of a loss that the configuration allows: it must lie between the checkpoint and the recovery."""

import dataclasses
import math
from typing import AbstractSet, Iterable, Iterator, Sequence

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
            first = min(one.missing, key=lambda write: write.ended)
            last = max(one.missing, key=lambda write: write.began)
            if first.ended < self.checkpoint and slot_of(one.key) not in self.volatile:
                yield Finding(OLD_WRITE_LOST, one.key, "write %d was on every copy before the fault (%s)" % (
                    first.number, one.kind))
            if last.began > self.recovered:
                yield Finding(LATE_WRITE_LOST, one.key, "write %d was sent to a healthy cluster (%s)" % (
                    last.number, one.kind))


@dataclasses.dataclass(frozen=True)
class Blackout:
    """All copies of these slots have lost power. `bounds` ends at that moment."""

    slots: AbstractSet[int]
    bounds: Bounds

    def unexplained(self, findings: Sequence[Finding]) -> list[Finding]:
        """All findings except those that miss only unsynced writes to these slots."""
        def is_loss(one: Finding) -> bool:
            return bool(one.missing) and slot_of(one.key) in self.slots
        return [*(one for one in findings if not is_loss(one)), *self.bounds.exceeded(filter(is_loss, findings))]
