"""The three readers of a node's committed records behave alike: Skein replicas, SYNC and CHANGEFEED."""

import contextlib
import socket
from collections.abc import Callable, Iterator

import pytest

import resp
from conftest import skein_only
from support import harness
from support.redis_primary import MakeNode
from support.replicas import follow
from support.waits import await_that

pytestmark = skein_only
REQUESTS = {"replica": "LOGSYNC 8 %s - 7000 0/1 16 part 0 -" % ("a" * 40), "sync": "SYNC",
            "feed": "CHANGEFEED 1 SNAPSHOT"}
MEGABYTE = 1 << 20


class Reader:
    """Reads the bytes of any of the protocols, in which short values appear as they are."""

    def __init__(self, node: harness.Node, request: str) -> None:
        self.node, self.received = node, bytearray()
        self.socket = socket.socket()
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        self.socket.settimeout(30)
        self.socket.connect(("127.0.0.1", node.port))
        self.address = "%s:%d" % self.socket.getsockname()
        self.socket.sendall(resp.encode(*request.split()))

    def read_until(self, value: bytes) -> None:
        searched = 0
        while self.received.find(value, searched) < 0:
            searched = max(0, len(self.received) - len(value))
            piece = self.socket.recv(MEGABYTE)
            assert piece, self.node.log_text()
            self.received += piece

    def listed(self) -> bool:
        return " addr=%s " % self.address in self.node.call("CLIENT", "LIST").decode()

    def await_end(self) -> None:
        """The node must give the reader up before it reads any further."""
        await_that(lambda: not self.listed(), self.node.log_text)
        with contextlib.suppress(ConnectionResetError):
            while piece := self.socket.recv(MEGABYTE):
                self.received += piece


Connect = Callable[[], Reader]


@pytest.fixture(params=["yes", pytest.param("no", marks=pytest.mark.slow)], ids=["aof", "memory"])
def node(request: pytest.FixtureRequest, make_node: MakeNode) -> harness.Node:
    return make_node(cluster_enabled="no", appendonly=request.param, rdbcompression="no", save="", repl_timeout=3600,
                     shutdown_timeout=0).start()


@pytest.fixture(params=REQUESTS)
def connect(request: pytest.FixtureRequest, node: harness.Node) -> Iterator[Connect]:
    with contextlib.ExitStack() as stack:
        def connected() -> Reader:
            reader = Reader(node, REQUESTS[request.param])
            stack.enter_context(reader.socket)
            return reader
        yield connected


def following(node: harness.Node, connect: Connect) -> Reader:
    """A reader that has received its snapshot and a later write."""
    node.call("SET", "mark", "in the snapshot")
    reader = connect()
    reader.read_until(b"in the snapshot")
    node.call("SET", "mark", "in a record")
    reader.read_until(b"in a record")
    return reader


def stalled(node: harness.Node, connect: Connect, phase: str) -> Reader:
    """A reader that has stopped reading, with more data outstanding than its connection can hold."""
    reader = following(node, connect) if phase == "records" else None
    for key in range(16):
        assert node.call("SET", key, b"x" * MEGABYTE) == b"OK"
    reader = reader or connect()
    reader.read_until(b"x" * 100)
    return reader


def test_a_record_larger_than_any_message_arrives(node: harness.Node, connect: Connect) -> None:
    reader = following(node, connect)
    node.call("SET", "large", b"x" * (3 * MEGABYTE))
    node.call("SET", "mark", "after the large one")
    reader.read_until(b"after the large one")
    # The framing contributes a few such bytes, but a lost or repeated message would be far more.
    assert 0 <= reader.received.count(b"x") - 3 * MEGABYTE < 100


def test_a_replaced_log_ends_the_reader(node: harness.Node, connect: Connect, make_node: MakeNode) -> None:
    reader = following(node, connect)
    other = make_node(cluster_enabled="no").start()
    other.call("SET", "mark", "another history")
    follow(node, other)
    other.call("SET", "later", "another history")
    reader.await_end()
    assert b"another history" not in reader.received and b"FLUSHALL" not in reader.received


@pytest.mark.slow
@pytest.mark.parametrize("phase", ["snapshot", "records"])
def test_a_stalled_reader_delays_no_write_and_can_be_killed(node: harness.Node, connect: Connect, phase: str) -> None:
    reader = stalled(node, connect, phase)
    for key in range(16):
        assert node.call("APPEND", key, "y") == MEGABYTE + 1
    assert reader.listed() and node.call("CLIENT", "KILL", "ADDR", reader.address) == 1
    reader.await_end()


@pytest.mark.slow
def test_a_stalled_reader_times_out(node: harness.Node, connect: Connect) -> None:
    node.call("CONFIG", "SET", "repl-timeout", 3)
    stalled(node, connect, "snapshot").await_end()


@pytest.mark.slow
@pytest.mark.parametrize("phase", ["snapshot", "records"])
def test_a_stalled_reader_does_not_hold_up_shutdown(node: harness.Node, connect: Connect, phase: str) -> None:
    assert stalled(node, connect, phase).listed()
    node.process.terminate()
    assert node.wait() == 0
