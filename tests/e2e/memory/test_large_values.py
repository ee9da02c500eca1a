"""Long strings, hashes and lists of many elements: what commands read and change, what files and replicas hold."""

import random

import pytest

from conftest import skein_only
from support.persistence import await_idle
from support.replicas import caught_up, follow
from support.waits import poll_until

SIZE, FIELDS = 20_000_000, 100_000


def text(size=SIZE):
    return bytes(random.Random(size).choices(b"abcdefgh", k=1000)) * (size // 1000)


def fill(client):
    client.call("SET", "s", text())
    for first in range(0, FIELDS, 1000):
        client.call("RPUSH", "l", *("element:%d" % i for i in range(first, first + 1000)))
        client.call("HSET", "h", *(word % i for i in range(first, first + 1000) for word in ("field:%d", "value:%d")))


def change(client, word):
    """A hundredth of the fields and elements, and parts all over the string."""
    for i in range(0, FIELDS, 97):
        client.pipeline([("HSET", "h", "field:%d" % i, word), ("SETRANGE", "s", i * 200, word), ("APPEND", "s", "x"),
                         ("LSET", "l", i, word), ("RPUSH", "l", word), ("LPOP", "l")])


def test_parts_of_a_long_string(make_node):
    with make_node(cluster_enabled="no").start().client(timeout=60) as client:
        value = bytearray(text())
        assert client.call("SET", "s", bytes(value)) == b"OK"
        assert client.call("STRLEN", "s") == SIZE
        for offset, part in ((0, b"first"), (14_325, b"across two pieces"), (SIZE - 2, b"end"),
                             (SIZE + 100_000, b"far behind")):
            value.extend(bytes(max(0, offset - len(value))))
            value[offset:offset + len(part)] = part
            assert client.call("SETRANGE", "s", offset, part) == len(value)
            start = max(0, offset - 50)
            assert client.call("GETRANGE", "s", start, offset + 50) == value[start:offset + 51]
        value += b"appended"
        assert client.call("APPEND", "s", "appended") == len(value)
        assert client.call("GETRANGE", "s", -20, -1) == bytes(value[-20:])
        assert client.call("GETRANGE", "s", 5, 4) == b""
        assert client.call("GET", "s") == value
        assert client.call("OBJECT", "ENCODING", "s") == b"raw"
        # A copy is its own.
        assert client.call("COPY", "s", "t") == 1
        assert client.call("SETRANGE", "t", 0, "other") == len(value)
        assert client.call("GETRANGE", "s", 0, 4) == b"first"
        assert client.call("RESTORE", "u", 0, client.call("DUMP", "s")) == b"OK"
        assert client.call("MGET", "u", "t") == [bytes(value), b"other" + bytes(value[5:])]
        assert client.call("GETDEL", "u") == value
        assert client.call("SET", "s", "short", "GET") == value
        assert client.call("UNLINK", "t") == 1
        assert client.call("GET", "s") == b"short"


@pytest.mark.slow
@skein_only
def test_large_values_are_saved_while_they_change(make_node):
    node = make_node(cluster_enabled="no", appendonly="yes", enable_debug_command="yes").start()
    with node.client(timeout=60) as client:
        fill(client)
        for command in ("BGSAVE", "BGREWRITEAOF"):
            client.call(command)
            change(client, command)
            await_idle(node)
        digest = client.call("DEBUG", "DIGEST")
    node.terminate()
    node.start()
    with node.client(timeout=60) as client:
        assert client.call("DEBUG", "DIGEST") == digest
        assert client.call("HLEN", "h") == client.call("LLEN", "l") == FIELDS


@pytest.mark.slow
@skein_only
def test_a_replica_gets_large_values_that_change(make_node):
    primary, replica = (make_node(cluster_enabled="no", enable_debug_command="yes").start() for _ in range(2))
    with primary.client(timeout=60) as client:
        fill(client)
        follow(replica, primary)
        change(client, "new")
        caught_up(primary, replica)
        digest = client.call("DEBUG", "DIGEST")
    poll_until(lambda: replica.call("DEBUG", "DIGEST") == digest, 10)
