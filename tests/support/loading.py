"""Holds a node while it loads its data."""

import pathlib
from typing import Any, Callable, Iterator

import pytest

import faulty_disk
from support import harness

KEYS = 2000


class Held:
    """A node with data; shard 0 of it is not read before the test says so."""

    def __init__(self, node: harness.Node, library: pathlib.Path) -> None:
        self.node = node
        self.disk = faulty_disk.Disk(library, node.folder / "appendonlydir" / "shard-0", node.folder / "control")

    def launch(self) -> harness.Node:
        self.disk.set("pread delay 600000")
        self.node.environment = self.disk.environment()
        return self.node.launch()

    def release(self) -> None:
        self.disk.set()


@pytest.fixture
def held(make_node: Callable[..., harness.Node], faulty_calls: pathlib.Path) -> Iterator[Callable[..., Held]]:
    def make(**directives: Any) -> Held:
        node = make_node(appendonly="yes", client_loops=2, **directives).start()
        with node.client() as client:
            for index in range(KEYS):
                client.call("SET", "key:%d" % index, "x" * 100)
        assert node.terminate() == 0
        return Held(node, faulty_calls)

    yield make
