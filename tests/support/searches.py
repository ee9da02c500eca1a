"""Search indexes and queries."""

import struct
from typing import Any

import pytest

import resp
from support import harness
from support.waits import await_that

Caller = harness.Node | resp.Client
EVERYTHING = ("LIMIT", 0, 1000000)


def run(caller: Caller, command: str, *more: Any) -> Any:
    return caller.call(*command.split(), *more)


def error(caller: Caller, command: str, *more: Any) -> str:
    with pytest.raises(resp.Error) as raised:
        run(caller, command, *more)
    return str(raised.value)


def vector(*numbers: float) -> bytes:
    return struct.pack("<%df" % len(numbers), *numbers)


def keys(caller: Caller, index: str, query: str, *options: Any) -> list[bytes]:
    total, *found = caller.call("FT.SEARCH", index, query, "NOCONTENT", "TIMEOUT", 0, *EVERYTHING, *options)
    assert total == len(found)
    return sorted(found)


def documents(reply: list[Any]) -> dict[bytes, dict[str, bytes]]:
    return {key: resp.as_map(fields) for key, fields in zip(reply[1::2], reply[2::2])}


def info(caller: Caller, index: str, *options: str) -> dict[str, Any]:
    return resp.as_map(caller.call("FT.INFO", index, *options))


def wordy_writes(count: int, words: int, first: int = 0) -> list[tuple[Any, ...]]:
    """These write the hashes d:0, d:1 and so on, each with its number in `n` and words of its own in `text`."""
    return [("HSET", "d:%d" % n, "n", n, "text", " ".join("w%dx%d" % (n, i) for i in range(words)))
            for n in range(first, first + count)]


def fill(node: harness.Node, count: int, first: int = 0) -> None:
    with node.client(120) as client:
        for done in range(0, count, 1000):
            replies = client.pipeline(wordy_writes(min(1000, count - done), 10, first + done))
            assert all(isinstance(reply, int) for reply in replies), replies[-1]


def await_idle(node: harness.Node) -> None:
    fields = ("search_indexing_backlog", "search_vector_backlog", "search_backfills_running")
    await_that(lambda: {node.info("search")[field] for field in fields} == {"0"}, lambda: node.info("search"), 120)
