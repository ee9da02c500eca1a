"""A command that changes the state of a session applies to the very next command of a pipeline."""

import socket
from collections.abc import Callable

import pytest

import resp
from support import harness

pytestmark = pytest.mark.core
MakeNode = Callable[..., harness.Node]


def test_reset_ends_authentication(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", client_loops=2).start()
    with node.client() as client:
        replies = client.pipeline([("CONFIG", "SET", "requirepass", "word"), ("RESET",), ("SET", "a", 1),
                                   ("AUTH", "word"), ("MULTI",), ("RESET",), ("SET", "a", 1), ("AUTH", "word"),
                                   ("GET", "a"), ("RESET",), ("MGET", *"abcdefghijk")])
        assert [getattr(reply, "code", reply) for reply in replies] == [
            b"OK", b"RESET", "NOAUTH", b"OK", b"OK", b"RESET", "NOAUTH", b"OK", None, b"RESET", "ERR"]
        assert "unauthenticated multibulk length" in str(replies[-1])


def test_nothing_runs_after_quit_while_replies_are_pending(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no").start()
    node.call("SETRANGE", "large", 30 << 20, "x")
    with node.client() as client:
        client.send_raw(resp.encode("GET", "large") + resp.encode("QUIT"))
        client.socket.recv(1, socket.MSG_PEEK)
        client.send("SET", "late", 1)
        client.reply()
        assert client.reply() == b"OK" and client.at_end()
    assert node.call("GET", "late") is None


def test_a_refused_select_in_a_transaction_selects_nothing(make_node: MakeNode) -> None:
    node = make_node(cluster_bootstrap="yes").start()
    node.await_state("ok")
    with node.client() as client:
        assert client.pipeline([("MULTI",), ("SELECT", 1), ("SET", "a", 1), ("EXEC",), ("GET", "a")])[-1] == b"1"


def test_settings_apply_within_a_transaction(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", maxmemory_policy="allkeys-lfu", lfu_log_factor=0, lfu_decay_time=0).start()
    read, frequency = ("HGETALL", "h"), ("OBJECT", "FREQ", "h")
    with node.client() as client:
        replies = client.pipeline([("HSET", "h", "f", "v"), ("MULTI",), ("CLIENT", "NO-TOUCH", "ON"), frequency,
                                   ("HELLO", 3, "bad"), read, ("HELLO", 3), read, frequency, ("SELECT", 1), read,
                                   ("EXEC",)])[-1]
    assert (replies[3], replies[5], replies[8]) == ([b"f", b"v"], {b"f": b"v"}, {})
    assert replies[1] == replies[6]


def test_reply_off_covers_a_whole_transaction(single: harness.Node) -> None:
    with single.client() as client:
        client.send_raw(b"CLIENT REPLY OFF\r\nMULTI\r\nCLIENT ID\r\nEXISTS a\r\nEXEC\r\nCLIENT REPLY ON\r\n")
        assert client.reply() == b"OK"
