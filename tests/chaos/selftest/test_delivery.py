"""The Pub/Sub check: on histories, and on a cluster."""

import pathlib

import pytest

import messaging
from driver import chaos
from judge import delivery
from support import quorum, unsharded
from support.waits import await_that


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


def test_a_replaced_primary_promises_no_delivery_while_it_saves_its_role(make_node: quorum.MakeNode) -> None:
    primary, replica, _ = unsharded.form(make_node, write_commit="memory")

    def promises() -> bool:
        with primary.client() as client:
            return messaging.is_current_primary(client)

    def block_state_file() -> bool:
        (primary.folder / "nodes.conf.new").mkdir()
        return True

    assert promises()
    await_that(block_state_file)
    replica.call("CLUSTER", "FAILOVER", "TAKEOVER")
    await_that(lambda: not promises())
    assert await_that(lambda: primary.call("ROLE"))[0] == b"master"
