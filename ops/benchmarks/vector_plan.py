"""The parameters that bench_vectors.py shares with vector_reference.py, which runs under another interpreter."""

from typing import NamedTuple

DIMENSIONS, NEIGHBOURS, QUERIES = 384, 10, 500
M, EF_CONSTRUCTION = 16, 200
WINDOWS = (10, 20, 40, 80, 160, 320)
MIN_VECTORS, MAX_VECTORS = 1000, 50000  # WordNet must also supply a replacement for each, and the queries.
RANKS = 1000  # Each document has a random rank below this.


class Filter(NamedTuple):
    below: int = RANKS
    topic: int | None = None


# The topic (animals) is far from most queries, which is the hard case for a graph.
FILTERS = {"50 %": Filter(500), "5 %": Filter(50), "0.2 %": Filter(2), "one topic": Filter(topic=5)}


def replacements(count: int) -> range:
    return range(count, 2 * count)


def survivors(count: int) -> range:
    return replacements(count)[::10]
