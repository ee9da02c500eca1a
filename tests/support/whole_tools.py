"""Whole databases as the tools reach them: by their IDs, on the ordinary port."""

from collections.abc import Sequence
from typing import Any

import resp
from benchmarks import mixed_data
from support import harness
from support.admin_tool import admin, admin_json, at
from support.waits import await_that

WHOLE = 0x8000
# Writes whose keys would be in different slots of a sharded database. They follow fill().
ACROSS_SLOTS = ("MSET a 1 b 2 c 3", "RENAME a renamed", "COPY b copied", "LMOVE queue active LEFT RIGHT",
                "SUNIONSTORE union workers idle", "DEL c job:0")


def slot_of(number: int) -> int:
    return number * 10125 % harness.SLOTS


def make_whole(node: harness.Node, *numbers: int) -> None:
    await_that(lambda: b"disconnected" not in node.call("CLUSTER", "NODES"))  # The change needs all links.
    for number in numbers:
        admin("database", at(node), number, "whole")


def listed(node: harness.Node) -> list[int]:
    return [entry["database"] for entry in admin_json("database", at(node))["databases"]]


def owner(primaries: Sequence[harness.Node], number: int) -> harness.Node:
    """The primary of a whole database in a freshly formed cluster."""
    return next(node for node, (first, last) in zip(primaries, harness.spread(len(primaries)))
                if first <= slot_of(number) <= last)


def write(node: harness.Node, database: int, *commands: str) -> None:
    with node.client() as client:
        client.call("SELECT", database)
        replies = client.pipeline([command.split() for command in commands])
    assert not any(isinstance(reply, resp.Error) for reply in replies), replies


def fill(node: harness.Node, database: int) -> None:
    write(node, database, *("HSET job:%d state new" % index for index in range(100)), "RPUSH queue 1 2 3",
          "SADD workers x y", "SADD idle z", "XADD events 1-1 a b", "SET lock 1 PXAT %d" % mixed_data.FAR_FUTURE_MS)


def whole_content(primaries: Sequence[harness.Node], number: int) -> dict[bytes, Any]:
    return mixed_data.content([owner(primaries, number)], WHOLE + number)
