"""Checks that a subscriber gets each message that is published after its subscription, once and in order."""

import dataclasses

from judge.history import Finding


@dataclasses.dataclass(frozen=True)
class Published:
    began: float
    topic: str  # the channel or pattern that subscribers use for it
    promised: bool  # it was acknowledged by a node that passes messages on


@dataclasses.dataclass
class Session:
    """One connection to one process."""

    node: str
    run_id: str
    survived: bool = False  # the process runs at the end; for a subscriber, so does the connection


@dataclasses.dataclass
class Publisher(Session):
    messages: list[Published] = dataclasses.field(default_factory=list)  # by number


@dataclasses.dataclass
class Subscriber(Session):
    confirmed: dict[str, float] = dataclasses.field(default_factory=dict)  # by topic
    received: dict[int, list[int]] = dataclasses.field(default_factory=dict)  # numbers, by publisher


def check(publishers: list[Publisher], subscribers: list[Subscriber]) -> list[Finding]:
    """At most one finding for each pair. The last messages may be missing if either side has ended."""
    found = []
    for subscriber in subscribers:
        for index, publisher in enumerate(publishers):
            route = "%s to %s" % (publisher.node, subscriber.node)
            numbers = subscriber.received.get(index, [])
            wrong = next(((a, b) for a, b in zip(numbers, numbers[1:]) if b <= a), None)
            if wrong:
                kind = "duplicate message" if numbers.count(wrong[1]) > 1 else "message out of order"
                found.append(Finding(kind, route, "message %d came after %d" % (wrong[1], wrong[0])))
                continue
            end = len(publisher.messages) if publisher.survived and subscriber.survived else max(numbers, default=0)
            arrived = set(numbers)
            missing = [number for number, one in enumerate(publisher.messages[:end]) if number not in arrived
                       and one.promised and one.began > subscriber.confirmed.get(one.topic, float("inf"))]
            if missing:
                found.append(Finding("message lost", route, "%d missing without a disconnection, first %d for %s" % (
                    len(missing), missing[0], publisher.messages[missing[0]].topic)))
    return found
