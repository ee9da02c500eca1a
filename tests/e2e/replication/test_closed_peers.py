"""A peer that closes its connection while the node's socket is full is noticed at once, even without a TCP reset."""

import os
import socket
from collections.abc import Callable
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import harness
from support.waits import await_that

pytestmark = skein_only
HOUR = 3600
REQUESTS = {"skein": ("LOGSYNC", 8, "a" * 40, "-", 7000, "0/1", 16, "part", 0, "-"), "redis": ("PSYNC", "?", -1)}


@pytest.fixture
def source(make_node: Callable[..., harness.Node]) -> harness.Node:
    """Has more data than the socket buffers hold."""
    node = make_node(cluster_enabled="no", repl_timeout=HOUR).start()
    node.call("SET", "large", os.urandom(24 << 20))
    return node


@pytest.mark.parametrize("words", REQUESTS.values(), ids=list(REQUESTS))
def test_a_full_synchronization_ends(source: harness.Node, words: tuple[Any, ...]) -> None:
    with source.client() as replica:
        replica.call("REPLCONF", "capa", "eof")
        replica.send(*words)
        await_that(lambda: b"flags=S" in source.call("CLIENT", "LIST"))
        replica.socket.shutdown(socket.SHUT_WR)
        await_that(lambda: b"flags=S" not in source.call("CLIENT", "LIST"), source.log_text)
        await_that(lambda: source.info("replication")["connected_slaves"] == "0")


def test_migrate_fails_and_keeps_the_key(source: harness.Node) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener, source.client() as client:
        listener.settimeout(30)
        client.send("MIGRATE", *listener.getsockname(), "large", 0, HOUR * 1000)
        with listener.accept()[0] as target:
            target.sendall(b"+OK\r\n")  # for SELECT
            target.shutdown(socket.SHUT_WR)
            with pytest.raises(resp.Error, match="IOERR error or timeout writing"):
                client.reply()
    assert source.call("EXISTS", "large") == 1
