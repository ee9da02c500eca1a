"""An index with an HNSW field, for tests of saved graphs."""

import pathlib
import random

from support import harness, searches
from support.waits import await_that

COUNT = 400
FIELD = "VECTOR HNSW 8 TYPE FLOAT32 DIM 8 DISTANCE_METRIC L2 EF_CONSTRUCTION 24"


def vector(number: int) -> bytes:
    chance = random.Random(number)
    return searches.vector(*(chance.random() for _ in range(8)))


def add(node: harness.Node, numbers: range) -> None:
    with node.client(120) as client:
        assert set(client.pipeline([("HSET", "v:%d" % n, "v", vector(n)) for n in numbers])) == {1}
    searches.await_idle(node)


def build(node: harness.Node, count: int = COUNT) -> harness.Node:
    searches.run(node, "FT.CREATE i SCHEMA tag TAG v " + FIELD)
    add(node, range(count))
    return node


def files(node: harness.Node) -> list[pathlib.Path]:
    return sorted(node.folder.glob("search-graphs/*"))


def await_saves(node: harness.Node, count: int = 1) -> None:
    await_that(lambda: int(node.info("search")["search_graph_saves"]) >= count, node.log_text, 120)


def restored(node: harness.Node) -> int:
    """Waits until the graphs are complete, and returns the number of vectors that did not have to be linked."""
    await_that(lambda: node.info("search")["search_documents"] != "0", node.log_text)
    searches.await_idle(node)
    return int(node.info("search")["search_vectors_restored"])


def expect_recall(node: harness.Node, numbers: range) -> None:
    """A narrow walk of the graph finds nearly each of these vectors."""
    sample = numbers[::len(numbers) // 50]
    query = ("FT.SEARCH", "i", "*=>[KNN 1 @v $q EF_RUNTIME 10]", "NOCONTENT", "PARAMS", 2, "q")
    assert sum(node.call(*query, vector(n)) == [1, b"v:%d" % n] for n in sample) >= 0.9 * len(sample)
