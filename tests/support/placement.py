"""Connections on chosen loops, and keys in chosen storage shards."""

import contextlib
import itertools
from typing import Iterator

import resp
from support import harness
from support.waits import poll_until


def tag(shard: int, shards: int) -> str:
    """A hash tag whose slot is `shard` modulo `shards`."""
    return next(text for text in ("{t%d}" % n for n in itertools.count()) if harness.key_slot(text) % shards == shard)


def _clients_by_loop(client: resp.Client) -> list[int]:
    loops = resp.fields(client.call("INFO", "loops")).values()
    return [int(dict(pair.split("=") for pair in loop.split(","))["clients"]) for loop in loops]


@contextlib.contextmanager
def spread_clients(node: harness.Node, count: int) -> Iterator[list[resp.Client]]:
    """`count` connections, of which number i is on loop i modulo the number of loops. The node must have no others.

    Connections that land on a loop that has enough stay open and idle, so that the node turns to its other loops.
    """
    with contextlib.ExitStack() as stack:
        def connect() -> resp.Client:
            client = stack.enter_context(node.client(timeout=60))
            client.call("PING")
            return client

        if not harness.IS_SKEIN:
            yield [connect() for _ in range(count)]
            return
        observer = connect()
        poll_until(lambda: sum(_clients_by_loop(observer)) == 1, 30, "the node has other clients")
        before = _clients_by_loop(observer)
        loops = len(before)
        found: list[list[resp.Client]] = [[] for _ in range(loops)]
        while any(len(found[loop]) < len(range(loop, count, loops)) for loop in range(loops)):
            assert sum(before) < count + 16 * loops, "the node does not use all its loops: %s" % before
            client = connect()
            after = _clients_by_loop(observer)
            changed = [loop for loop in range(loops) if after[loop] != before[loop]]
            if len(changed) == 1:  # Otherwise, a saturated loop has also moved a connection.
                found[changed[0]].append(client)
            before = after
        yield [found[index % loops][index // loops] for index in range(count)]
