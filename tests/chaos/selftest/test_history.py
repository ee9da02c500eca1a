"""The judge is judged: it names each kind of wrong, and says nothing of what is right."""

import contextlib
from typing import Any, Iterator, Sequence

import pytest

import clients
import digests
import steps
from driver import local_fleet
from judge.bounds import LATE_WRITE_LOST, OLD_WRITE_LOST, Bounds
from judge.history import Group, Journal, Outcome, Read, Register, ScriptGroup, Verdict, judge
from router import Router
from slots import slot_of

A, R, U = Outcome.ACKNOWLEDGED, Outcome.REFUSED, Outcome.UNKNOWN


def made(kind: type[Register], *outcomes: Outcome, replicated: Sequence[int] = ()) -> Register:
    register = kind("k")
    for at, outcome in enumerate(outcomes):
        write = register.begin(at * 10)
        write.outcome = outcome
        write.replicated = at + 1 in replicated
        if outcome is not U:
            write.ended = at * 10 + 5
    return register


def final(value: bytes | None, *outcomes: Outcome, replicated: Sequence[int] = ()) -> Verdict:
    register = made(Register, *outcomes, replicated=replicated)
    return judge([register], [], {"k": value})


def text(value: bytes | None, *outcomes: Outcome, replicated: Sequence[int] = ()) -> Verdict:
    return judge([made(Journal, *outcomes, replicated=replicated)], [], {"k": value})


def kinds(verdict: Verdict) -> list[str]:
    return [finding.kind for finding in verdict.findings]


def test_the_last_acknowledged_value_is_right() -> None:
    assert kinds(final(b"2", A, A)) == []
    assert kinds(final(None)) == []
    assert kinds(final(b"1", A, R)) == []


def test_an_unanswered_write_may_be_there_or_not() -> None:
    assert kinds(final(b"1", A, U)) == []
    assert kinds(final(b"2", A, U)) == []
    assert kinds(final(b"2", A, U, U)) == []
    assert kinds(final(b"2", A, U, A)) == []  # carried out late
    assert kinds(text(b"1;3;2;", A, U, A)) == []


def test_a_lost_write_is_counted() -> None:
    verdict = final(b"1", A, A, U, A)
    assert kinds(verdict) == ["lost"] and verdict.lost == 2 and verdict.lost_replicated == 0
    assert verdict.unexplained(may_lose=True) == []
    assert [finding.kind for finding in verdict.unexplained(may_lose=False)] == ["lost"]
    assert final(None, A).lost == 1


def test_what_a_replica_had_may_never_be_lost() -> None:
    verdict = final(b"1", A, A, A, replicated=(2,))
    assert verdict.lost_replicated == 1
    assert [finding.kind for finding in verdict.unexplained(may_lose=True)] == ["lost though replicated"]
    assert verdict.unexplained(may_lose=True, replicas_too=True) == []


@pytest.mark.parametrize("verdict, exceeded", [
    (text(b"1;4;", A, A, A, A), []), (text(b"2;3;4;", A, A, A, A), [OLD_WRITE_LOST]),
    (text(b"1;2;3;", A, A, A, A), [LATE_WRITE_LOST]), (text(None, A, A, A, A), [OLD_WRITE_LOST, LATE_WRITE_LOST]),
    (text(b"4;", U, A, A, A), []), (final(b"1", A, A, A), []), (final(None, A, A), [OLD_WRITE_LOST]),
    (judge([made(Register, A, A, A)], [Read("k", 16, 17, 1)], {"k": b"3"}), []),
    (judge([made(Register, A, A, A)], [Read("k", 16, 17, 0)], {"k": b"3"}), [OLD_WRITE_LOST])])
def test_only_writes_between_the_checkpoint_and_the_recovery_may_be_lost(verdict: Verdict, exceeded: list[str]) -> None:
    assert verdict.findings and [one.kind for one in Bounds(8, 28).exceeded(verdict.findings)] == exceeded
    assert OLD_WRITE_LOST not in [one.kind for one in Bounds(8, 28, {slot_of("k")}).exceeded(verdict.findings)]


def test_a_refused_write_must_not_be_there() -> None:
    assert kinds(final(b"2", A, R)) == ["refused write applied"]
    assert final(b"2", A, R).unexplained(may_lose=True)
    assert kinds(text(b"1;2;", A, R)) == ["refused write applied"]


def test_a_value_nobody_wrote() -> None:
    assert kinds(final(b"7", A)) == ["unknown value"]
    assert kinds(text(b"1;9;", A)) == ["unknown value"]


def test_a_journal_shows_what_is_there_twice_or_out_of_order_or_missing() -> None:
    assert kinds(text(b"1;2;3;", A, A, A)) == []
    assert kinds(text(b"1;3;", A, U, A)) == []
    assert kinds(text(b"1;2;2;", A, A, U)) == ["duplicate write"]
    assert kinds(text(b"1;2;1;", A, A, A)) == ["duplicate write"]
    assert kinds(text(b"1;3;2;", A, A, A)) == ["out of order"]
    lost = text(b"1;", A, A)
    assert kinds(lost) == ["lost"] and lost.lost == 1
    assert kinds(text(b"1;3;", A, A, A)) == ["hole"]
    assert text(b"", A, A, replicated=(1,)).lost_replicated == 1


def read_at(began: float, ended: float, number: int, *outcomes: Outcome) -> list[str]:
    register = made(Register, *outcomes)
    verdict = judge([register], [Read("k", began, ended, number)], {"k": str(len(outcomes)).encode()})
    return kinds(verdict)


def group(reads: Sequence[Any], final: Any, *outcomes: Outcome, kind: type[Group] = Group) -> list[str]:
    register = made(kind, *outcomes)
    return kinds(judge([register], [Read("k", 6, 7, numbers) for numbers in reads], {"k": final}))


def test_a_transaction_is_there_whole_or_not_at_all() -> None:
    assert group([(1, 1)], (2, 2), A, A) == []
    assert group([], (1, 1), A, U) == group([], (2, 2), A, U) == []  # one that was not answered
    assert group([], (2, 1), A, U) == group([], (0, 1), A) == group([], (1, 2), A, A) == ["partial transaction"]
    assert group([(1, 0)], (2, 2), A, A) == ["partial transaction"]
    assert group([], (1, 1), A, A) == ["lost"]
    assert group([(0, 0)], (2, 2), A, A) == ["stale read"]
    assert group([], (2, 2), A, R) == ["refused write applied"]


def test_a_script_is_there_whole_or_not_at_all() -> None:
    assert group([(1, 1)], (1, 1), A, U, kind=ScriptGroup) == group([], (2, 2), A, U, kind=ScriptGroup) == []
    assert group([(1, 0)], (2, 2), A, A, kind=ScriptGroup) == ["partial script"]
    assert group([], (1, 1), A, A, kind=ScriptGroup) == ["lost"]
    half = judge([made(ScriptGroup, A, U)], [], {"k": (2, 1)})
    assert [finding.kind for finding in half.unexplained(may_lose=True, replicas_too=True)] == ["partial script"]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Router]:
    """A client of one real node."""
    with local_fleet(tmp_path_factory.mktemp("node"), "--loopback", "--primaries=1", "--replicas=0") as fleet:
        fleet.nodes[0].call("FUNCTION", "LOAD", steps.LIBRARY)
        with contextlib.closing(Router(fleet)) as router:
            yield router


@pytest.mark.parametrize("way", steps.SCRIPTED)
def test_every_reader_sees_a_real_script_that_breaks_off(cluster: Router, way: steps.Way) -> None:
    slot = slot_of("k")
    first, second = (clients.group_writes("{k}", number, b"%d x" % number) for number in (1, 2))
    for ran in range(len(second) + 1):
        assert cluster.step(slot, way, first)[1] is A
        assert cluster.step(slot, way, [*second[:ran], ("NO-SUCH-COMMAND", "k")])[1] is U
        for reader in steps.WAYS:
            numbers = clients.number_of(cluster.step(slot, reader, clients.group_reads("{k}"))[0])
            assert group([], numbers, A, U, kind=ScriptGroup) == (["partial script"] if 0 < ran < len(second) else [])


def test_reads_while_it_goes_on() -> None:
    assert read_at(6, 7, 1, A, A) == []
    assert read_at(6, 12, 2, A, A) == []  # the second began while it was read
    assert read_at(16, 17, 1, A, A) == ["stale read"]
    assert read_at(12, 13, 1, A, A) == []  # the second has not been answered yet
    assert read_at(3, 6, 2, A, A) == ["value from the future"]
    assert read_at(3, 4, 0, A, A) == []


def test_a_difference_names_its_slots() -> None:
    held = {1: b"a", 2: b"b", 700: b"c"}
    assert digests.difference(held, dict(held)) == ""
    assert digests.difference(held, {**held, 700: b"d"}) == "slot 700"
    assert digests.difference({1: b"a", 2: b"b"}, {2: b"b", 3: b"c"}) == "slots 1, 3"
    assert digests.difference({}, {slot: b"a" for slot in range(12)}).endswith("8, 9 and 2 more")
