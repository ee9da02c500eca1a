"""Writes that span several storage shards."""

import contextlib
import threading
from collections.abc import Callable, Iterator
from typing import Any

import resp
from support import clusters, harness
from support.harness import Node
from support.waits import await_that

Make = Callable[..., Node]
SHARDS = 3
OPTIONS = {"client_loops": 2, "storage_shards": SHARDS, "appendonly": "yes", "cluster_node_timeout": 15000}
KEYS_OF = [[key for key in map("key:{:02}".format, range(99)) if harness.key_slot(key) % SHARDS == shard]
           for shard in range(SHARDS)]
KEYS = [keys[0] for keys in KEYS_OF]
INCREMENT = ("EVAL", "for _, key in ipairs(ARGV) do redis.call('INCR', key) end", 0, *KEYS)


def values(node: Node) -> list[int]:
    script = "local v = {} for i, key in ipairs(ARGV) do v[i] = redis.call('GET', key) or 0 end return v"
    with node.client() as client:
        client.call("READONLY")
        return [int(value) for value in client.call("EVAL_RO", script, 0, *KEYS)]


def serving(node: Node) -> Node:
    node.start().await_state("ok")
    return node


def make_primary(make_node: Make, **directives: Any) -> Node:
    return serving(make_node(**{**OPTIONS, "cluster_bootstrap": "yes", **directives}))


def add_replica(make_node: Make, primary: Node, **directives: Any) -> Node:
    replica = make_node(**{**OPTIONS, **directives}).start()
    clusters.meet(replica, primary)
    await_that(lambda: replica.call("CLUSTER", "REPLICATE", primary.node_id()) == b"OK")
    return replica


def await_values(node: Node, expected: list[int]) -> None:
    await_that(lambda: values(node) == expected, lambda: node.log_text()[-3000:])


@contextlib.contextmanager
def incrementing(node: Node) -> Iterator[list[Any]]:
    """Yields the growing list of successful replies."""
    replies: list[Any] = []
    stop = threading.Event()

    def run() -> None:
        with contextlib.suppress(OSError, resp.Error), node.client() as client:
            while not stop.is_set():
                replies.extend(reply for reply in client.pipeline([INCREMENT] * 5) if reply is None)

    threads = [threading.Thread(target=run) for _ in range(3)]
    for thread in threads:
        thread.start()
    try:
        await_that(lambda: len(replies) > 50)
        yield replies
    finally:
        stop.set()
        for thread in threads:
            thread.join()
