"""The linearizability checker names each kind of violation, and agrees with a search of all orders."""

import collections
import math
import random
from typing import NamedTuple, Sequence

import pytest

from judge.history import Outcome, Verdict
from judge.linear import VANISHED, SharedKey

A, R, U = Outcome.ACKNOWLEDGED, Outcome.REFUSED, Outcome.UNKNOWN
Writes = Sequence[tuple[float, float, Outcome]]  # write N is the Nth; each began, ended, outcome
Reads = Sequence[tuple[float, float, list[int]]]


def judged(writes: Writes, reads: Reads, final: list[int]) -> Verdict:
    key, verdict = SharedKey("k"), Verdict()
    for began, ended, outcome in writes:
        write = key.begin(began)
        write.ended, write.outcome = ended, outcome
    for read in reads:
        key.add_read(*read)
    key.judge(final, verdict)
    return verdict


CASES: dict[str, tuple[Writes, Reads, list[int], list[str]]] = {
    "empty": ([], [(0, 1, [])], [], []),
    "overlapping writes in either order": ([(0, 5, A), (1, 2, A)], [(3, 4, [2])], [2, 1], []),
    "a read during a write": ([(0, 9, A)], [(1, 2, []), (3, 4, [1])], [1], []),
    "overlapping reads": ([(0, 9, A)], [(1, 4, [1]), (2, 5, [])], [1], []),
    "in doubt, and absent": ([(0, 1, U), (2, 3, A)], [], [2], []),
    "in doubt, and applied late": ([(0, 1, U), (2, 3, A)], [(4, 5, [2])], [2, 1], []),
    "refused, and absent": ([(0, 1, R)], [(2, 3, [])], [], []),
    "misses an acknowledged write": ([(0, 1, A)], [(2, 3, [])], [1], ["stale read"]),
    "misses what was read": ([(0, 9, A)], [(1, 2, [1]), (3, 4, [])], [1], ["stale read"]),
    "misses what was in doubt and read": ([(0, 1, U)], [(2, 3, [1]), (4, 5, [])], [1], ["stale read"]),
    "lost at the end": ([(0, 1, A), (2, 3, A)], [(4, 5, [1])], [1], ["lost"]),
    "lost in the middle": ([(0, 1, A), (2, 3, A)], [], [2], ["lost"]),
    "read, then gone": ([(0, 1, U)], [(2, 3, [1])], [], [VANISHED]),
    "two primaries": ([(0, 1, A), (2, 3, A)], [(4, 5, [2])], [1], ["lost", "stale read"]),
    "against real time": ([(0, 1, A), (2, 3, A)], [], [2, 1], ["out of order"]),
    "two orders": ([(0, 9, A), (0, 9, A)], [(1, 2, [2, 1])], [1, 2], ["out of order"]),
    "a gap in a read": ([(0, 9, A), (0, 9, A)], [(1, 2, [2])], [1, 2], ["out of order"]),
    "read before it was sent": ([(2, 3, A)], [(0, 1, [1])], [1], ["value from the future"]),
    "applied twice": ([(0, 1, U)], [], [1, 1], ["duplicate write"]),
    "refused, and there": ([(0, 1, R)], [], [1], ["refused write applied"]),
    "refused, and read": ([(0, 1, R)], [(2, 3, [1])], [], [VANISHED, "refused write applied"]),
    "garbage": ([(0, 1, A)], [(2, 3, [1, -1])], [1, 7], ["unknown value"] * 2),
}


@pytest.mark.parametrize("name", CASES)
def test_a_history_gets_its_findings(name: str) -> None:
    writes, reads, final, kinds = CASES[name]
    assert sorted(finding.kind for finding in judged(writes, reads, final).findings) == kinds
    assert linearizable(writes, reads, final) == (not kinds)


def test_writes_and_reads_are_counted() -> None:
    verdict = judged([(0, 1, A), (0, 1, A), (0, 1, A), (0, 1, R), (0, 1, U)], [(2, 3, []), (4, 5, [])], [2])
    assert (verdict.acknowledged, verdict.refused, verdict.unknown, verdict.reads) == (3, 1, 1, 2)
    assert (verdict.lost, verdict.count("stale read")) == (2, 2)


class Call(NamedTuple):
    began: float
    ended: float  # infinite if it need not take effect
    appends: int  # 0: a read
    returns: tuple[int, ...]


def linearizable(writes: Writes, reads: Reads, final: list[int]) -> bool:
    """By the definition: some order of the calls agrees with real time, and explains every read."""
    def explains(state: tuple[int, ...], left: frozenset[Call]) -> bool:
        first_end = min((call.ended for call in left), default=math.inf)
        return first_end == math.inf or any(
            explains(state + (call.appends,) if call.appends else state, left - {call})
            for call in left if call.began <= first_end and (call.appends or call.returns == state))
    return explains((), frozenset(
        [Call(began, ended if outcome is A else math.inf, number, ())
         for number, (began, ended, outcome) in enumerate(writes, 1) if outcome is not R]
        + [Call(began, ended, 0, tuple(values)) for began, ended, values in [*reads, (1000, 1001, final)]]))


def random_history(chance: random.Random) -> tuple[Writes, Reads, list[int]]:
    """What a correct server could do, with up to two random changes. Times are integers, so some are equal."""
    writes: list[tuple[float, float, Outcome]] = []
    reads: list[tuple[float, float, list[int]]] = []
    state: list[int] = []
    for at in sorted(chance.randrange(20) for _ in range(chance.randint(2, 8))):
        span = at - chance.randrange(6), at + chance.randrange(6)
        if chance.random() < 0.5:
            reads.append((*span, list(state)))
            continue
        outcome = chance.choice((A, A, A, U, U, R))
        writes.append((*span, outcome))
        if outcome is A or outcome is U and chance.random() < 0.6:
            state.append(len(writes))
    for _ in range(chance.randrange(3)):
        values, began = chance.choice([state, *(read[2] for read in reads)]), chance.randrange(25)
        change = chance.randrange(5)
        if change == 0 and values:
            values.pop(chance.randrange(len(values)))
        elif change == 1:
            values.insert(chance.randint(0, len(values)), chance.randint(1, len(writes) + 1))
        elif change == 2:
            chance.shuffle(values)
        elif change == 3 and reads:
            reads.append((began, began + 1, reads.pop(chance.randrange(len(reads)))[2]))
        elif writes:
            writes[chance.randrange(len(writes))] = began, began + 1, chance.choice((A, U, R))
    chance.shuffle(reads)
    return writes, reads, state


@pytest.mark.slow
def test_the_checker_agrees_with_a_search_of_all_orders() -> None:
    alone: collections.Counter[str] = collections.Counter()
    for seed in range(20000):
        history = random_history(random.Random(seed))
        kinds = {finding.kind for finding in judged(*history).findings}
        assert linearizable(*history) == (not kinds), (seed, history, kinds)
        if len(kinds) <= 1:
            alone[min(kinds, default="")] += 1
    # Each of the eight checks has decided some histories by itself.
    assert len(alone) == 9 and min(alone.values()) >= 10 and alone[""] > 5000, alone
