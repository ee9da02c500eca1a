"""A discrete-event simulation that replays a lock trace on any number of cores. README.md lists its assumptions.

Each thread is a generator that yields the nanoseconds for which it works, or None to wait until it is granted a lock.
There is no deadlock, because a thread waits only while all its locks precede the wanted one in one total order.
"""

import collections
import heapq
import itertools
import random
from typing import Iterable, Iterator, NamedTuple

from benchmarks.lock_trace import (EXCLUSIVE, FAMILIES, FAMILY, KIND_SHIFT, LATCH, LATCH_END, RELEASES, SHARED, SLOT,
                                   SLOT_END, TRY_SLOT, Segment, Trace, work_of)

TRANSFER = 67  # nanoseconds to move a cache line between cores, as measured on the machine of docs/performance.md
BASE_EVENTS, EVENTS_PER_CORE = 80000, 6000
Activity = Iterator[float | None]


class Result(NamedTuple):
    speed: float  # recorded work done per unit of time
    waiting: dict[str, float]  # the share of the loops' time, by the family of the lock


class _Lock:
    def __init__(self, rank: tuple[int, int, int], last: int) -> None:
        self.rank = rank
        self.last = last  # the core that has its cache line
        self.holders = 0
        self.shared = False
        self.queue: collections.deque[tuple[_Thread, int]] = collections.deque()

    def admits(self, kind: int) -> bool:
        return not self.holders or (self.shared and kind == SHARED)

    def grant(self, thread: "_Thread", kind: int) -> None:
        self.holders += 1
        self.shared = kind == SHARED
        thread.held[self] = kind


class _Machine:
    def __init__(self, trace: Trace, cores: int, transfer: float) -> None:
        self.trace, self.cores, self.transfer = trace, cores, transfer
        self.included = {kind: transfer * trace.moved[FAMILY[kind]] for kind in (SLOT, TRY_SLOT, LATCH, EXCLUSIVE)}
        self.now = 0.0
        self.chance = random.Random(1)
        self.locks: dict[int, _Lock] = {}
        self.threads: list[_Thread] = []
        self.ready: list[tuple[float, int]] = []  # a heap of times and thread numbers
        self.exclusive_waiters = 0

    def lock(self, name: int) -> _Lock:
        if name not in self.locks:
            self.locks[name] = _Lock((name >> KIND_SHIFT, self.trace.depth.get(name, 0), name),
                                     self.chance.randrange(self.cores))
        return self.locks[name]

    def shuffled(self, segments: list[Segment]) -> Iterator[Segment]:
        return itertools.cycle(self.chance.sample(segments, len(segments)))

    def start(self, segments: Iterator[Segment]) -> None:
        heapq.heappush(self.ready, (self.now, len(self.threads)))
        self.threads.append(_Thread(self, len(self.threads), segments))

    def run(self, events: int) -> list[float]:
        """Returns totals since the start: the time, the loops' work, and their waiting for each family."""
        for _ in range(events):
            self.now, number = heapq.heappop(self.ready)
            if (delay := next(self.threads[number].activity)) is not None:
                heapq.heappush(self.ready, (self.now + delay, number))
        return [self.now, *map(sum, zip(*(thread.totals() for thread in self.threads[:self.cores])))]


class _Thread:
    def __init__(self, machine: _Machine, number: int, segments: Iterator[Segment]) -> None:
        self.machine, self.number = machine, number
        self.held: dict[_Lock, int] = {}
        self.work = self.busy_until = self.waiting_since = 0.0
        self.waiting = [0.0 for _ in FAMILIES]
        self.wanted: _Lock | None = None
        self.transfers = 0.0  # the time that cache line transfers add to the next step
        self.activity = self._replay(segments)

    def totals(self) -> list[float]:
        waiting = list(self.waiting)
        if self.wanted:
            waiting[self.wanted.rank[0]] += self.machine.now - self.waiting_since
        return [self.work - max(self.busy_until - self.machine.now, 0), *waiting]

    def _replay(self, segments: Iterator[Segment]) -> Activity:
        machine, held = self.machine, self.held
        for segment in segments:
            for index, (work, kind, name) in enumerate(segment):
                delay = max(work - machine.included.get(kind, 0), 0) + self.transfers
                self.work += work
                self.transfers, self.busy_until = 0, machine.now + delay
                yield delay
                lock = machine.lock(name)
                if kind in RELEASES:
                    if lock in held:
                        self._release(lock)
                    continue
                if kind == SLOT and machine.exclusive_waiters:
                    yield from self._make_way(segment, index)
                if kind == SLOT and lock.holders:
                    yield from self._flush(segment, index)
                if kind != TRY_SLOT or not lock.holders:
                    yield from self._acquire(lock, kind)

    def _acquire(self, lock: _Lock, kind: int) -> Activity:
        machine = self.machine
        if not lock.queue and lock.admits(kind):
            lock.grant(self, kind)
        elif later := [other for other in self.held if other.rank > lock.rank]:
            yield from self._acquire_in_order({lock: kind, **self._give_up(later)})
        else:
            lock.queue.append((self, kind))
            self.wanted, self.waiting_since = lock, machine.now
            machine.exclusive_waiters += kind == EXCLUSIVE
            yield None
            machine.exclusive_waiters -= kind == EXCLUSIVE
            self.waiting[lock.rank[0]] += machine.now - self.waiting_since
            self.wanted = None
        if kind != SHARED and lock.last != self.number:
            lock.last = self.number
            self.transfers += machine.transfer

    def _acquire_in_order(self, locks: dict[_Lock, int]) -> Activity:
        for lock in sorted(locks, key=lambda lock: lock.rank):
            yield from self._acquire(lock, locks[lock])

    def _release(self, lock: _Lock) -> int:
        """Returns the kind of the hold."""
        lock.holders -= 1
        while lock.queue and lock.admits(lock.queue[0][1]):
            thread, kind = lock.queue.popleft()
            lock.grant(thread, kind)
            heapq.heappush(self.machine.ready, (self.machine.now, thread.number))
        return self.held.pop(lock)

    def _give_up(self, locks: Iterable[_Lock]) -> dict[_Lock, int]:
        return {lock: self._release(lock) for lock in locks}

    def _make_way(self, segment: Segment, index: int) -> Activity:
        """Leaves shared mode and enters it again, if another thread wants one of these shard locks exclusively."""
        shared = [lock for lock, kind in self.held.items() if kind == SHARED]
        if any(lock.queue for lock in shared):
            yield from self._flush(segment, index)
            yield from self._acquire_in_order(self._give_up(shared))

    def _flush(self, segment: Segment, index: int) -> Activity:
        """Releases the slots early. That costs an extra log append: the last latch hold before the recorded release."""
        slots = [lock for lock, kind in self.held.items() if kind in (SLOT, TRY_SLOT)]
        if not slots:
            return
        work, kind, name = next(segment[at - 1] for at in range(index, len(segment)) if segment[at][1] == SLOT_END)
        if kind == LATCH_END and (latch := self.machine.lock(name)) not in self.held:
            yield from self._acquire(latch, LATCH)
            yield work + self.transfers
            self.transfers = 0
            self._release(latch)
        self._give_up(slots)


def replay(trace: Trace, cores: int, transfer: float = TRANSFER) -> Result:
    """The loops draw from one shuffled sequence of segments. One more thread repeats the background holds."""
    machine = _Machine(trace, cores, transfer)
    segments = machine.shuffled(trace.segments)
    for _ in range(cores):
        machine.start(segments)
    if trace.background:
        pause = max(trace.duration - work_of(trace.background), 0) // len(trace.background)
        machine.start([(pause, first[1], first[2]), *rest] for first, *rest in machine.shuffled(trace.background))
    events = BASE_EVENTS + EVENTS_PER_CORE * cores
    warm = machine.run(events // 5)
    elapsed, work, *waiting = (after - before for before, after in zip(warm, machine.run(events)))
    return Result(work / elapsed, {family: time / elapsed / cores for family, time in zip(FAMILIES, waiting)})
