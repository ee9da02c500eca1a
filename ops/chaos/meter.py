"""Throughput, latency and errors over time, as the clients see them."""

import collections
import dataclasses
import math
import threading
from typing import Iterable

TICK = 0.1  # seconds
_GROWTH = 1.1  # from one bucket of latencies to the next


@dataclasses.dataclass
class Sample:
    """The calls that ended in some span of time."""

    answered: int = 0
    errors: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    latencies: collections.Counter[int] = dataclasses.field(default_factory=collections.Counter)  # of all calls

    def quantile(self, share: float) -> float | None:
        """Seconds, at most a tenth too many; None without calls."""
        rank = share * self.latencies.total()
        for bucket in sorted(self.latencies):
            rank -= self.latencies[bucket]
            if rank <= 0:
                return _GROWTH ** bucket
        return None


def merged(samples: Iterable[Sample]) -> Sample:
    total = Sample()
    for sample in samples:
        total.answered += sample.answered
        total.errors.update(sample.errors)
        total.latencies.update(sample.latencies)
    return total


class Meter:
    """Any thread. Times are those of time.monotonic()."""

    def __init__(self) -> None:
        self.samples: dict[int, Sample] = collections.defaultdict(Sample)  # by tick; read it once the clients stopped
        self.examples: dict[str, str] = {}  # the first text of each kind of error
        self._lock = threading.Lock()

    def add(self, began: float, ended: float, error: str = "") -> None:
        """The first word of `error` is its kind."""
        with self._lock:
            sample = self.samples[int(ended / TICK)]
            sample.latencies[math.ceil(math.log(max(ended - began, 1e-6), _GROWTH))] += 1
            if error:
                kind = error.split(" ", 1)[0][:40]
                sample.errors[kind] += 1
                self.examples.setdefault(kind, error[:300])
            else:
                sample.answered += 1

    def between(self, began: float = 0, ended: float = math.inf) -> Sample:
        with self._lock:
            return merged(sample for tick, sample in self.samples.items() if began - TICK < tick * TICK <= ended)
