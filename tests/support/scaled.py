"""What the tests of growing and shrinking share: keys in all slots, and a client that writes meanwhile."""

import concurrent.futures
import contextlib
import logging
import threading
from typing import Callable, Iterator

from redis.cluster import RedisCluster

from support import harness
from support.waits import poll_until

KEYS = 12000


def fill(nodes: list[harness.Node]) -> None:
    """Every node is offered every key, and takes its own."""
    for node in nodes:
        with node.client() as client:
            client.pipeline([("SET", "key:%d" % number, number) for number in range(KEYS)])


def slots(node: harness.Node) -> list[int]:
    ranges = [word.split("-") for word in harness.slots_by_node(node)[node.node_id()].split()]
    return [slot for bounds in ranges for slot in range(int(bounds[0]), int(bounds[-1]) + 1)]


def errors(nodes: list[harness.Node]) -> set[str]:
    """The kinds that they have answered with, those included that a client library hides by trying again."""
    return {name.removeprefix("errorstat_") for node in nodes for name in node.info("errorstats")}


def await_even(owners: list[harness.Node]) -> None:
    """Until these have all slots and all keys, each its share within 5 %."""
    def keys() -> list[int]:
        return [len(node.call("KEYS", "key:*")) for node in owners]

    def even() -> bool:
        if sum(len(slots(node)) for node in owners) != harness.SLOTS:
            return False
        held = keys()
        return sum(held) == KEYS and all(abs(count * len(owners) / KEYS - 1) < 0.05 for count in held)

    poll_until(even, 60, lambda: (keys(), owners[0].call("CLUSTER", "NODES").decode()), interval=0.2)


@contextlib.contextmanager
def counting(node: harness.Node) -> Iterator[Callable[[], None]]:
    """python3-redis increments counters meanwhile. An error, or an increment lost or doubled, fails the test.

    Gives a function that waits until a further round of increments begins.
    """
    stop, begun = threading.Event(), threading.Event()
    logging.getLogger("redis.cluster").setLevel(logging.CRITICAL)

    def count() -> int:
        rounds = 0
        with RedisCluster(host="127.0.0.1", port=node.port, socket_timeout=30) as client:
            while not stop.wait(0.01):
                rounds += 1
                begun.set()
                for number in range(100):
                    assert client.incr("counter:%d" % number) == rounds
        return rounds

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        counted = pool.submit(count)

        def await_round() -> None:
            begun.clear()
            poll_until(lambda: begun.is_set() or counted.done(), 60)

        try:
            await_round()
            yield await_round
            await_round()
        finally:
            stop.set()
        assert counted.result() > 1
