"""What the tests of passwords across a cluster share."""

from typing import Any

import launcher
import resp
from support import harness

SECRET = "0123456789abcdef0123456789abcdef"


def log_in_as(node: harness.Node, user: str, password: str) -> None:
    """From now on, the test's connections to the node log in, if the node accepts that."""
    def client(timeout: float = launcher.REPLY_TIMEOUT) -> resp.Client:
        connection = resp.Client(node.port, timeout=timeout)
        connection.pipeline([("AUTH", user, password)])
        return connection

    node.client = client  # type: ignore[method-assign]


def accepts(node: harness.Node, user: str, password: str) -> bool:
    with resp.Client(node.port, timeout=launcher.REPLY_TIMEOUT) as client:
        reply = client.pipeline([("AUTH", user, password)])[0]
    assert reply == b"OK" or reply.code == "WRONGPASS", reply
    return bool(reply == b"OK")


def library(name: str, value: Any, function: str = "") -> str:
    return "#!lua name=%s\nredis.register_function('%s', function() return %s end)" % (name, function or name, value)
