"""The lock model of ops/bench, on synthetic traces with known answers."""

import random
from typing import Iterable

import pytest

from benchmarks import bench_model, lock_model, lock_trace
from benchmarks.lock_trace import (COMMANDS, EXCLUSIVE, EXCLUSIVE_END, IDLE, LATCH, LATCH_END, SHARED, SHARED_END, SLOT,
                                   SLOT_END, TRY_SLOT, WAIT, WAKE, Step)

DONE = (0, COMMANDS, 1)


@pytest.fixture(autouse=True)
def short_replays(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lock_model, "BASE_EVENTS", 10000)
    monkeypatch.setattr(lock_model, "EVENTS_PER_CORE", 200)


def encode(events: Iterable[Step]) -> bytes:
    """Each event has the nanoseconds since the previous one, its kind and its lock."""
    now, data = 0, bytearray()
    for delay, kind, lock in [(0, WAKE, 0), *events]:
        now += delay
        data += now.to_bytes(8, "little") + (kind << 56 | lock).to_bytes(8, "little")
    return bytes(data)


def trace(*threads: Iterable[Step]) -> lock_trace.Trace:
    return lock_trace.parse([encode(events) for events in threads])


def command(outside: int, inside: int, kind: int = EXCLUSIVE, lock: int = 1) -> list[Step]:
    return [(outside, kind, lock), (inside, SLOT_END if kind == TRY_SLOT else kind + 1, lock), DONE]


def speed(recorded: lock_trace.Trace, cores: int, transfer: int = 0) -> object:
    return pytest.approx(lock_model.replay(recorded, cores, transfer).speed, rel=0.02)


@pytest.mark.parametrize("kind, family", [(EXCLUSIVE, "shard lock"), (SLOT, "slot"), (LATCH, "latch")])
def test_a_serial_tenth_limits_the_speed_to_ten(kind: int, family: str) -> None:
    recorded = trace(command(900, 100, kind))
    assert [speed(recorded, cores) for cores in (1, 2, 8, 16, 64)] == [1, 2, 8, 10, 10]
    assert lock_model.replay(recorded, 20, 0).waiting[family] == pytest.approx(0.5, abs=0.01)


@pytest.mark.parametrize("kind", [SHARED, TRY_SLOT])
def test_shared_holds_and_attempts_do_not_wait(kind: int) -> None:
    assert speed(trace(command(100, 900, kind)), 64) == 64


def test_loops_replay_different_segments() -> None:
    assert speed(trace(step for slot in range(100) for step in command(100, 900, SLOT, slot)), 64) == 64


def test_waiting_idle_time_and_partial_holds_are_not_work() -> None:
    recorded = trace([(0, SLOT_END, 7), (10, IDLE, 0), (5000, WAKE, 0), (20, WAIT, 1), *command(700, 40), (5, SLOT, 7)])
    assert (lock_trace.work_of(recorded.segments), recorded.waiting, recorded.commands) == (70, 700, 1)


def test_the_trace_ends_when_one_loop_stops_recording() -> None:
    assert trace(10 * command(90, 10), 50 * command(90, 10)).commands == 20


def test_a_transfer_is_charged_only_once() -> None:
    alone = trace(100 * command(900, 100))
    assert [speed(alone, cores, 100) for cores in (1, 2, 64)] == [1, 2 / 1.1, 5]
    alternating = trace(100 * command(900, 100), [(0, IDLE, 0), (500, WAKE, 0), *100 * command(900, 100)])
    assert [speed(alternating, cores, 100) for cores in (1, 2, 64)] == [1 / 0.9, 2, 5]


def test_background_holds_interrupt_shared_mode_and_do_not_multiply() -> None:
    batches = [step for batch in range(20) for step in (
        (0, SHARED, 1), *(step for slot in range(500) for step in command(0, 100, SLOT, 500 * batch + slot)),
        (0, SHARED_END, 1))]
    recorded = trace(batches, 200 * [(4000, EXCLUSIVE, 1), (1000, EXCLUSIVE_END, 1)])
    assert [speed(recorded, cores) for cores in (2, 8)] == [0.8 * 2, 0.8 * 8]


def test_a_turn_without_commands_is_background_work() -> None:
    hold = [(10, EXCLUSIVE, 1), (10, EXCLUSIVE_END, 1)]
    recorded = trace([*hold, (0, IDLE, 0), (0, WAKE, 0), *hold, *hold, DONE])
    assert (len(recorded.background), len(recorded.segments)) == (1, 2)


def test_a_loop_appends_its_records_before_it_waits_for_a_slot() -> None:
    recorded = trace(step for own in range(1, 100) for step in (
        (0, SLOT, own), (0, SLOT, 0), (0, LATCH, 1), (100, LATCH_END, 1), (0, SLOT_END, own), (0, SLOT_END, 0), DONE))
    assert speed(recorded, 16) == 0.5


def test_no_order_of_locks_deadlocks() -> None:
    chance, events = random.Random(1), []
    for _ in range(300):
        locks = chance.sample([(kind, lock) for lock in range(3)
                               for kind in (SLOT, LATCH, chance.choice((SHARED, EXCLUSIVE)))], 4)
        events += [(chance.randrange(100), kind + end, lock) for end in (0, 1) for kind, lock in locks] + [DONE]
    assert 0.5 < lock_model.replay(trace(events), 16, 0).speed < 8


def test_only_rare_long_steps_count_as_preemption() -> None:
    slow = 5 * command(0, 200000, LATCH, 2)
    recorded = trace(99 * command(900, 100, LATCH) + command(900, 200000, LATCH) + slow)
    assert lock_trace.work_of(lock_trace.without_outliers(recorded).segments) == 100 * 1000 + 5 * 200000


def test_rates_are_multiples_of_a_real_loop() -> None:
    recorded = trace([(30000, WAIT, 1), *command(10000, 10000, LATCH)])
    row = bench_model.evaluate(recorded, efficiency=0.6)
    assert (row["limit"], row["waiting"]["measured"]) == ("latch", 0.2)
    assert [point["to_one_loop"] for point in row["modelled"].values()] == pytest.approx([0.75, 1.5, 3, 3, 3], rel=0.02)
    assert bench_model.evaluate(recorded, efficiency=1.2)["modelled"][1]["to_one_loop"] == pytest.approx(1)


@pytest.mark.parametrize("threads, message", [
    ([], "no commands"), ([b"short"], "truncated"), ([encode([(1, 99, 0), DONE])], "unknown kind"),
    ([encode([(1, SLOT, 1), (1, SLOT, 1), DONE])], "slot that it holds")])
def test_an_unusable_trace_is_refused(threads: list[bytes], message: str) -> None:
    with pytest.raises(RuntimeError, match=message):
        lock_trace.parse(threads)
