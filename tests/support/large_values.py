"""Large values for tests, and a bound on the growth of resident memory."""

import contextlib
import pathlib
import random
from collections.abc import Iterator

from support import harness
from support.memory_use import memory

MIB = 1 << 20
SIZE = 64 * MIB
CONSTANT = 24 * MIB  # buffers, threads and code that is touched for the first time
KEY = "b"  # in the first half of the slots
ELEMENT = 1000


def store(node: harness.Node, kind: str) -> int:
    """Builds KEY with small writes, which leave no freed memory to be reused. Returns its size in memory."""
    rng = random.Random(1)
    with node.client(timeout=60) as client:
        for _ in range(SIZE // ELEMENT // 100):
            elements = [rng.randbytes(ELEMENT) for _ in range(100)]
            client.call(*{"string": ["APPEND", KEY, b"".join(elements)],
                          "list": ["RPUSH", KEY, *elements],
                          "set": ["SADD", KEY, *elements],
                          "hash": ["HSET", KEY, *(word for one in elements for word in (one[:16], one))],
                          "zset": ["ZADD", KEY, *(word for one in elements for word in (rng.random(), one))]}[kind])
        client.call("EXPIRE", KEY, 100000)
        return client.call("MEMORY", "USAGE", KEY, "SAMPLES", 0)


@contextlib.contextmanager
def growing_at_most(limit: int, **nodes: harness.Node) -> Iterator[None]:
    for node in nodes.values():
        pathlib.Path(f"/proc/{node.process.pid}/clear_refs").write_text("5", encoding="ascii")  # resets the peak
    before = {name: memory(node, "VmHWM") for name, node in nodes.items()}
    yield
    grown = {name: (memory(node, "VmHWM") - before[name]) // MIB for name, node in nodes.items()}
    print("growth in MiB:", grown)
    assert max(grown.values()) <= limit // MIB, grown


def digest(node: harness.Node) -> bytes:
    with node.client(timeout=60) as client:
        return client.call("DEBUG", "DIGEST")
