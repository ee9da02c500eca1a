"""Blocks clients, and waits until a node counts them."""

import contextlib
from typing import Iterator

import resp
from support import harness
from support.waits import await_that

CHANGED = "UNBLOCKED force unblock from blocking operation, instance state changed"


@contextlib.contextmanager
def clients(node: harness.Node, count: int) -> Iterator[list[resp.Client]]:
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(node.client(timeout=20))) for _ in range(count)]


def blocked(node: harness.Node, count: int) -> None:
    """Waits until so many clients wait."""
    await_that(lambda: int(node.info("clients")["blocked_clients"]) == count)


def wait(node: harness.Node, client: resp.Client, *words: object) -> None:
    """The client begins to wait; no other does meanwhile."""
    before = int(node.info("clients")["blocked_clients"])
    client.send(*words)
    blocked(node, before + 1)
    # Counted by the client's loop; what it has sent its shard's loop arrives before what anybody asks after this.
    node.call("DBSIZE")
