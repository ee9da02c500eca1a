"""GET sends a large string from where it is stored. Its reply must still be what a copy would have been."""

import random

import pytest

import resp
from support.client_ports import Serve, core_on_one_node
from support.waits import happens_within

SIZES = (16383, 16384, 65536, 65537, 3_000_000)


@core_on_one_node
@pytest.mark.parametrize("appendonly", ("no", "yes"))
def test_a_slow_reader_gets_the_values_as_they_were(serve: Serve, appendonly: str) -> None:
    service = serve(cluster_enabled="no", appendonly=appendonly, appendfsync="always")
    generator = random.Random(1)
    commands: list[list[object]] = []
    expected: list[object] = []
    for size in SIZES * 3:
        value = generator.randbytes(size)
        commands += [["SET", size, value], ["GET", size], ["SETRANGE", size, 9, "x"], ["GET", size]]
        expected += [b"OK", value, size, value[:9] + b"x" + value[10:]]
    with service.client() as client:
        client.send_raw(b"".join(resp.encode(*words) for words in [*commands, ["SET", "done", 1]]))
        happens_within(lambda: service.call("EXISTS", "done"), 2)  # unless the node waits for the reader
        assert [i for i, reply in enumerate(expected) if client.reply() != reply] == []


@core_on_one_node
def test_a_skipped_reply_leaves_nothing_behind(serve: Serve) -> None:
    service = serve(cluster_enabled="no")
    service.call("MSET", "a", "a" * 100_000, "b", "b" * 100_000)
    with service.client() as client:
        commands = (["GET", "b"], ["CLIENT", "REPLY", "SKIP"], ["GET", "a"], ["MGET", "b"], ["PING"])
        client.send_raw(b"".join(resp.encode(*words) for words in commands))
        assert [client.reply() for _ in range(3)] == [b"b" * 100_000, [b"b" * 100_000], b"PONG"]
