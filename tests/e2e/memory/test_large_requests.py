"""Requests that take many reads, or have many keys."""

import random
import socket
import time
from collections.abc import Callable

import pytest

import resp
from support import harness
from support.waits import poll_until

MakeNode = Callable[..., harness.Node]
KIB = 1 << 10


def await_input(node: harness.Node, size: int) -> None:
    """Waits until the node has read so much of one client's request."""
    def longest() -> int:
        return max(int(word[5:]) for word in node.call("CLIENT", "LIST").split() if word.startswith(b"qbuf="))

    poll_until(lambda: longest() >= size, 20, longest)


@pytest.mark.parametrize("missing", [1, 100, 64 * KIB - 1, 64 * KIB, 1100 * KIB])
def test_commands_are_served_after_a_large_argument(make_node: MakeNode, missing: int) -> None:
    node = make_node(cluster_enabled="no").start()
    value = random.Random(1).randbytes(1500 * KIB)
    request = resp.encode("SET", "key", value)
    with node.client() as client:
        client.send_raw(request[:-missing])
        await_input(node, len(request) - missing)
        client.send_raw(request[-missing:])
        assert client.reply() == b"OK"
        assert client.call("GET", "key") == value


def test_the_reply_to_a_large_argument_does_not_depend_on_a_timer(make_node: MakeNode) -> None:
    # A request that waited for the next tick would take a second, and the loop would reach its deadline.
    node = make_node(cluster_enabled="no", hz=1).start()
    rng = random.Random(1)
    deadline = time.monotonic() + 120
    with node.client() as client:
        for _ in range(400):
            size = rng.randrange(60 * KIB, 1300 * KIB)
            assert client.call("SET", "key", bytes(size)) == b"OK"
            assert client.call("STRLEN", "key") == size
            assert time.monotonic() < deadline


def test_a_client_that_sends_a_large_argument_slowly_is_not_idle(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", timeout=1).start()
    request = resp.encode("SET", "key", bytes(900 * KIB))
    with node.client() as client:
        for at in range(30):
            client.send_raw(request[at * KIB:(at + 1) * KIB])
            assert not client.readable(0.1), "the node has closed the connection"
        client.send_raw(request[30 * KIB:])
        assert client.reply() == b"OK"


@pytest.mark.parametrize("ending", ["silence", "shutdown"])
def test_an_unfinished_argument_ends_with_its_connection(make_node: MakeNode, ending: str) -> None:
    node = make_node(cluster_enabled="no", timeout=1 if ending == "silence" else 0).start()
    with node.client() as client:
        client.send_raw(resp.encode("SET", "key", bytes(900 * KIB))[:200 * KIB])
        if ending == "shutdown":
            client.socket.shutdown(socket.SHUT_WR)
        assert client.at_end()
    assert node.call("EXISTS", "key") == 0


@pytest.mark.parametrize("keys", [2, 9, 300])
def test_pipelined_commands_find_each_of_their_keys(make_node: MakeNode, keys: int) -> None:
    node = make_node(cluster_enabled="no").start()
    groups = [[b"%d:%d" % (group, number % 200) for number in range(keys)] for group in range(40)]
    with node.client() as client:
        client.pipeline([("MSET", *(word for key in group for word in (key, key + b"!"))) for group in groups])
        assert client.pipeline([("MGET", *reversed(group)) for group in groups]) == [
            [key + b"!" for key in reversed(group)] for group in groups]
        assert [client.call("GET", key) for key in groups[-1]] == [key + b"!" for key in groups[-1]]
        assert client.pipeline([("DEL", *group) for group in groups]) == [len(set(group)) for group in groups]
