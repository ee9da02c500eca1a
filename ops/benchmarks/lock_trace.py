"""Turns the reply to DEBUG LOCK-TRACE STOP into segments of work for lock_model. All times are in nanoseconds."""

import bisect
import collections
import dataclasses
import struct
from typing import Iterable, Sequence

(WAIT, SLOT, SLOT_END, LATCH, LATCH_END, SHARED, SHARED_END, EXCLUSIVE, EXCLUSIVE_END, IDLE, WAKE, COMMANDS,
 TRY_SLOT) = range(1, 14)
EVENT = struct.Struct("<QQ")  # the time, and the kind above the address
KIND_SHIFT = 56
FAMILIES = ("shard lock", "slot", "latch")  # in lock order
FAMILY = {SHARED: 0, SHARED_END: 0, EXCLUSIVE: 0, EXCLUSIVE_END: 0, SLOT: 1, SLOT_END: 1, TRY_SLOT: 1, LATCH: 2,
          LATCH_END: 2}
RELEASES = frozenset((SLOT_END, LATCH_END, SHARED_END, EXCLUSIVE_END))
MAX_EVENTS = 300000  # of each thread; this bounds the CPU time of the analysis
LONGEST_SPIN = 500000  # A loop parks its client before this, so the rest of a longer wait is not CPU time.
OUTLIER_LOCKED, OUTLIER_UNLOCKED, OUTLIER_FACTOR = 50000, 1000000, 10

Step = tuple[int, int, int]  # the work before an event, its kind, and its lock: the family above the address
Segment = list[Step]  # begins and ends without locks


@dataclasses.dataclass
class Trace:
    segments: list[Segment] = dataclasses.field(default_factory=list)  # the work that grows with the number of loops
    background: list[Segment] = dataclasses.field(default_factory=list)  # without the work before the first lock
    duration: int = 0
    commands: int = 0
    waiting: int = 0  # of the loops
    # For each shard lock and latch, the most locks of its family that were held when it was taken.
    depth: dict[int, int] = dataclasses.field(default_factory=dict)
    # For each family, the share of acquisitions that followed one by another thread.
    moved: Sequence[float] = (0, 0, 0)


def work_of(segments: Iterable[Segment]) -> int:
    return sum(step[0] for segment in segments for step in segment)


class _ThreadReader:
    """Adds one thread's events to a trace. A turn lasts from one idle period to the next."""

    def __init__(self, trace: Trace) -> None:
        self.trace = trace
        self.held: dict[int, int] = {}
        self.steps: Segment = []
        self.turn: list[Segment] = []
        self.work = self.commands = self.waiting = 0
        self.acquisitions: list[tuple[int, int]] = []  # the time and the lock

    def read(self, data: bytes) -> None:
        before, previous = 0, IDLE
        for now, word in EVENT.iter_unpack(data):
            kind, value = divmod(word, 1 << KIND_SHIFT)
            if previous == WAIT:
                self.waiting += min(now - before, LONGEST_SPIN)
            elif previous != IDLE:
                self.work += now - before
            before, previous = now, kind
            if kind in RELEASES:
                self._release(kind, FAMILY[kind] << KIND_SHIFT | value)
            elif kind in FAMILY:
                self._acquire(now, kind, FAMILY[kind] << KIND_SHIFT | value)
            elif kind == COMMANDS:
                self.commands += value
            elif kind == IDLE:
                self._end_turn()
            elif kind not in (WAIT, WAKE):
                raise RuntimeError("the lock trace has an event of the unknown kind %d" % kind)
        if self.commands or not _runs_commands(data):  # Otherwise the turn's commands may be beyond the end.
            self._end_turn()

    def _acquire(self, now: int, kind: int, lock: int) -> None:
        if lock in self.held:
            raise RuntimeError("in the lock trace, a thread takes a %s that it holds" % FAMILIES[FAMILY[kind]])
        if kind in (EXCLUSIVE, LATCH):
            self.trace.depth[lock] = max(self.trace.depth.get(lock, 0), list(self.held.values()).count(kind))
        if kind != SHARED:
            self.acquisitions.append((now, lock))
        self.held[lock] = kind
        self.steps.append((self.work, kind, lock))
        self.work = 0

    def _release(self, kind: int, lock: int) -> None:
        if self.held.pop(lock, None) is None:  # The hold began before the trace.
            return
        self.steps.append((self.work, kind, lock))
        self.work = 0
        if not self.held:
            self.turn.append(self.steps)
            self.steps = []

    def _end_turn(self) -> None:
        if self.commands:
            self.trace.segments += self.turn
        else:
            self.trace.background += [[(0, first[1], first[2]), *rest] for first, *rest in self.turn]
        self.trace.commands += self.commands
        self.turn, self.commands = [], 0


def _runs_commands(data: bytes) -> bool:
    return COMMANDS in data[EVENT.size - 1::EVENT.size]


def _moved_shares(readers: Sequence[_ThreadReader]) -> list[float]:
    last: dict[int, int] = {}
    moves: list[list[bool]] = [[] for _ in FAMILIES]
    for _, lock, thread in sorted((now, lock, thread) for thread, reader in enumerate(readers)
                                  for now, lock in reader.acquisitions):
        if lock in last:
            moves[lock >> KIND_SHIFT].append(last[lock] != thread)
        last[lock] = thread
    return [sum(some) / max(len(some), 1) for some in moves]


def parse(threads: Sequence[bytes]) -> Trace:
    """Uses only the period in which all loops were recording. Holds that cross its ends are dropped."""
    if any(len(data) % EVENT.size for data in threads):
        raise RuntimeError("the lock trace has a truncated event")
    loops = [memoryview(data).cast("Q")[::2] for data in threads if _runs_commands(data)]
    begin = max((times[0] for times in loops), default=0)
    end = min((times[min(bisect.bisect_left(times, begin) + MAX_EVENTS, len(times)) - 1] for times in loops), default=0)
    trace = Trace(duration=end - begin)
    readers = [_ThreadReader(trace) for _ in threads]
    for reader, data in zip(readers, threads):
        times = memoryview(data).cast("Q")[::2]
        reader.read(data[bisect.bisect_left(times, begin) * EVENT.size:bisect.bisect_right(times, end) * EVENT.size])
        if _runs_commands(data):
            trace.waiting += reader.waiting
    if not work_of(trace.segments):
        raise RuntimeError("the lock trace has no commands under locks")
    trace.moved = _moved_shares(readers)
    return trace


def _trimmed(segments: Sequence[Segment]) -> list[Segment]:
    similar = collections.defaultdict(list)
    suspects = []
    result = [list(segment) for segment in segments]
    for segment in result:
        previous = IDLE
        for index, (work, kind, lock) in enumerate(segment):
            group = previous, kind, lock if kind == LATCH_END else 0  # Latches guard very different work.
            similar[group].append(work)
            if work > (OUTLIER_LOCKED if index else OUTLIER_UNLOCKED):
                suspects.append((segment, index, similar[group]))
            previous = kind
    for times in similar.values():
        times.sort()
    for segment, index, times in suspects:
        work, kind, lock = segment[index]
        if work > OUTLIER_FACTOR * times[(len(times) - 1) * 9 // 10]:
            segment[index] = times[(len(times) - 1) // 2], kind, lock
    return result


def without_outliers(trace: Trace) -> Trace:
    """Replaces the steps that were probably preempted with the median of similar steps. README.md gives the rule."""
    return dataclasses.replace(trace, segments=_trimmed(trace.segments), background=_trimmed(trace.background))
