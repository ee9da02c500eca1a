"""Slots that change owner without their keys."""

import pathlib

from support import harness
from support.waits import await_that


def seize(winner: harness.Node, loser: harness.Node, first: int, last: int) -> None:
    """Returns once the loser knows the new owner."""
    winner.call("CLUSTER", "BUMPEPOCH")
    winner.call("CLUSTER", "DELSLOTSRANGE", first, last)
    winner.call("CLUSTER", "ADDSLOTSRANGE", first, last)
    await_that(lambda: owner_port(loser, first) == winner.port)


def owner_port(observer: harness.Node, slot: int) -> int | None:
    return next((owner[1] for first, last, owner, *_ in observer.call("CLUSTER", "SLOTS") if first <= slot <= last),
                None)


def files(node: harness.Node) -> list[pathlib.Path]:
    return sorted(node.folder.glob("lost-keys-*.rdb"))
