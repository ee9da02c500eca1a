"""The checker of test_slot_order.py accepts a correct history, and rejects it when one reply is changed."""

from typing import Any

import pytest

from support import slot_steps as steps
from support.serial_order import Anomaly, Op
from support.slot_history import History
from support.slot_steps import Step, append, length, transaction

Event = tuple[str, Step, Any]  # the client, its command and the reply
TWINS = ("left", "right")


def check(events: list[Event], messages: str = "") -> None:
    """The strings x and y start with length 2. All clients overlap, except that "late" starts after the others."""
    history = History()
    for client, step, reply in [("early", append("x", "0"), 2), ("early", append("y", "0"), 2), *events]:
        sent = {"early": 1, "late": 5}.get(client, 3)
        step.enter(history, history.add(Op(step.describe().words, (), client, sent, sent + 1)), reply)
    history.check([list(messages)])


def both(token: str) -> Step:
    return transaction(append("x", token), append("y", token))


WATCH = steps.watched("x", [append("x", "b")])
WRITE = ("a", append("x", "a"), 4)
PUSH = ("a", steps.push("q", "e"), 1)
# The earlier events, the last event, a wrong reply to it, and the complaint.
CASES: dict[str, tuple[list[Event], Event, Any, str]] = {
    "lost write": ([WRITE], ("b", append("x", "b"), 6), 4, "both replaced"),
    "stale read": ([WRITE], ("late", length("x"), 4), 2, "answered before"),
    "wrong content": ([WRITE], ("b", steps.read_logs("x"), [b" 0 a"]), [b" 0 z"], "no write produced"),
    "torn read": ([("a", both("a"), [4, 4])], ("b", steps.read_logs("x", "y"), [b" 0", b" 0"]), [b" 0 a", b" 0"],
                  "cycle"),
    "reordered pipeline": ([WRITE, ("a", append("y", "a"), 4), ("b", length("y"), 4)], ("b", length("x"), 4), 2,
                           "connection order"),
    "write skew": ([("a", transaction(length("x"), append("y", "a")), [2, 4])],
                   ("b", transaction(length("y"), append("x", "b")), [4, 4]), [2, 4], "cycle"),
    "ignored WATCH": ([("b", WATCH[0], b"OK"), ("b", WATCH[1], 2), WRITE], ("b", WATCH[2], None), [6], "cycle"),
    "torn MSET": ([("a", steps.set_twins(TWINS, number), b"OK") for number in (1, 2)],
                  ("b", steps.read_twins(TWINS), [b"1", b"1"]), [b"2", b"1"], "cannot have"),
    "element popped twice": ([PUSH, ("b", steps.blocking_pop("q"), [b"q", b"e"])], ("c", steps.pop("q"), None), [b"e"],
                             "both replaced"),
    "lost element": ([PUSH], ("late", steps.pop("q"), [b"e"]), None, "lost queue"),
    "deleted key returns": ([("a", steps.cache("k", "v", 0, 9), None), ("b", steps.uncache("k"), b"v")],
                            ("late", steps.look_up("GET", "k"), None), b"v", "cycle"),
}


@pytest.mark.parametrize("name", CASES)
def test_a_wrong_reply_is_rejected(name: str) -> None:
    events, (client, step, right), wrong, complaint = CASES[name]
    check([*events, (client, step, right)])
    with pytest.raises(Anomaly, match=complaint):
        check([*events, (client, step, wrong)])


@pytest.mark.parametrize("messages, complaint", [("ba", "cycle"), ("a", "lost or"), ("abb", "or repeated")])
def test_messages_must_follow_the_writes(messages: str, complaint: str) -> None:
    events = [(name, transaction(append("x", name), steps.publish(name)), [size, 1])
              for name, size in (("a", 4), ("b", 6))]
    check(events, "ab")
    with pytest.raises(Anomaly, match=complaint):
        check(events, messages)
