"""The checks of --search can fail, and clusters pass them through kills, failovers and migrations."""

import pathlib

import pytest

from ballast import at_owners
from driver import local_fleet, rounds
from judge import search
from judge.history import Outcome, Register, Verdict
from meter import Meter
from searching import SearchLoad
from support.waits import poll_until

ODD = search.QUERIES[1]


def kinds(hits: list[int], at: float, total: int | None = None, second: Outcome = Outcome.ACKNOWLEDGED) -> list[str]:
    """Judges an answer to the query for odd writes. Write n of five takes from time n to n + 0.5."""
    document = Register("d")
    for number in range(1, 6):
        write = document.begin(number)
        write.ended, write.outcome = number + 0.5, second if number == 2 else Outcome.ACKNOWLEDGED
    answer = search.Answer(ODD, len(hits) if total is None else total, [("d", number) for number in hits])
    return [one.kind for one in (answer.contradiction([document]), *answer.judge([document], at, at + 0.1)) if one]


def test_answers_that_the_history_explains_pass() -> None:
    assert kinds([], 0) == kinds([1], 1.7) == kinds([1], 2.2) == kinds([], 2.2) == kinds([], 6) == []
    assert kinds([], 3.7, second=Outcome.UNKNOWN) == []


def test_each_wrong_answer_is_found() -> None:
    assert kinds([], 3.7) == kinds([1], 2.7) == kinds([], 2.7, second=Outcome.REFUSED) == ["stale read"]
    assert kinds([2], 2.7) == kinds([1, 1], 1.7) == kinds([1], 1.7, total=2) == kinds([5], 6) == [search.WRONG_ANSWER]
    assert kinds([3], 1.7) == ["value from the future"]


@pytest.mark.slow
@pytest.mark.parametrize("shape", ["--unsharded", "--replicas=0"])
def test_an_index_that_differs_from_the_keys_is_found(shape: str, tmp_path: pathlib.Path) -> None:
    with local_fleet(tmp_path, "--search", shape, "--loopback", "--timeout=15000") as fleet:
        load = SearchLoad(fleet, "test:", 1, Meter(), ["{%d}" % number for number in range(16)])
        load.start()
        try:
            poll_until(lambda: load.answered(0), 60)
        finally:
            load.stop()

        def found() -> set[str]:
            verdict = Verdict()
            load.judge(verdict, 60)
            return {finding.kind for finding in verdict.findings}

        assert found() == set()
        at_owners(fleet, [("HSET", load.indexes[0].documents[1].key, "rest", "not a number")])
        assert found() == {search.INDEX_DIFFERS, "lost"}


@pytest.mark.slow
@pytest.mark.parametrize("configuration, faults", [
    ("quorum --unsharded", "kill-primary-alone pause-primary-alone kill-cluster"),
    ("no-aof --unsharded", "sync-transfer-kill-primary"),
    ("quorum --proxy --primaries=3", "kill-primary-alone move-slots"),
    ("no-aof --primaries=3", "move-key-by-key")])
def test_a_short_campaign_passes(configuration: str, faults: str, tmp_path: pathlib.Path) -> None:
    said = rounds(tmp_path, "%s --search --timeout=2000 --only %s" % (configuration, faults), 0)
    assert "0 of %d rounds failed" % len(faults.split()) in said
