"""The Pub/Sub check: on histories, and on a cluster."""

import pathlib

import pytest

from driver import chaos
from judge import delivery


def kinds(numbers: list[int], confirmed: float = 1.5, survived: bool = True, refused: int = -1) -> list[str]:
    """Message n of five is published at time n."""
    messages = [delivery.Published(number, "c", number != refused) for number in range(5)]
    publisher = delivery.Publisher("a", "1", survived, messages)
    subscriber = delivery.Subscriber("b", "2", True, {"c": confirmed}, {0: numbers})
    return [finding.kind for finding in delivery.check([publisher], [subscriber])]


def test_only_promised_messages_must_arrive() -> None:
    assert kinds([2, 3, 4]) == kinds([0, 2, 3, 4]) == kinds([], confirmed=9) == []
    assert kinds([2, 4], refused=3) == kinds([2], survived=False) == []


@pytest.mark.parametrize("numbers, survived, kind", [
    ([3, 4], True, "message lost"), ([2, 3], True, "message lost"), ([2, 4], False, "message lost"),
    ([2, 3, 3, 4], True, "duplicate message"), ([2, 4, 3], True, "message out of order")])
def test_each_violation_is_found(numbers: list[int], survived: bool, kind: str) -> None:
    assert kinds(numbers, survived=survived) == [kind]


@pytest.mark.slow
@pytest.mark.parametrize("shape", [[], ["--unsharded"]], ids=["sharded", "unsharded"])
def test_no_message_is_lost_in_the_short_faults(tmp_path: pathlib.Path, shape: list[str]) -> None:
    assert chaos(tmp_path, "--short", "--pubsub", "--rate=200", *shape).endswith(" passed, 0 failed\n")
