"""RedisVL moves one of the points on a line and searches them, forever. Each round prints `ok` or its error."""

import itertools
import sys

from redisvl import query
from redisvl.index import SearchIndex
from redisvl.query.filter import Num, Tag

URL = "redis://127.0.0.1:" + sys.argv[1]
POINTS = 60


def point(number: int, turn: int) -> dict[str, object]:
    return {"name": "p%d" % number, "side": "odd" if number % 2 else "even", "turn": turn,
            "vector": [number, 0.1 / (turn + 1)]}


def play(index: SearchIndex, turn: int) -> None:
    def names(kind: type, *arguments: object, **options: object) -> list[str]:
        return [hit["name"] for hit in index.query(kind(*arguments, return_fields=["name"], **options))]

    number = turn % (POINTS - 1)
    index.load([point(number, turn)], id_field="name")
    for seen, expected in (
            (names(query.FilterQuery, Num("turn") == turn), ["p%d" % number]),
            (names(query.VectorQuery, [number + 0.25, 0], "vector", num_results=2),
             ["p%d" % number, "p%d" % (number + 1)]),
            (sorted(names(query.VectorRangeQuery, [0, 0], "vector", distance_threshold=1e6, num_results=2 * POINTS)),
             sorted("p%d" % each for each in range(POINTS))),
            (index.query(query.CountQuery(Tag("side") == "odd")), POINTS // 2)):
        assert seen == expected, (seen, expected)


def main() -> None:
    fields = [{"name": "name", "type": "tag"}, {"name": "side", "type": "tag"}, {"name": "turn", "type": "numeric"},
              {"name": "vector", "type": "vector", "attrs": {"dims": 2, "algorithm": "hnsw", "distance_metric": "l2"}}]
    SearchIndex.from_dict({"index": {"name": "points", "prefix": "point", "storage_type": "json"}, "fields": fields},
                          redis_url=URL).create()
    index = SearchIndex.from_existing("points", redis_url=URL)
    index.load([point(number, 0) for number in range(POINTS)], id_field="name")
    for turn in itertools.count(1):
        try:
            play(index, turn)
            print("ok", flush=True)
        except Exception as error:
            print(repr(error), flush=True)


main()
