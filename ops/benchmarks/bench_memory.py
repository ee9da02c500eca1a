"""ops/bench memory: what a key costs, and an element of each type."""

import argparse
import random
import tempfile
from collections.abc import Callable
from typing import Any

import resp
import terminal
from benchmarks import bench_peers, servers

SERVER_CORE = 0
Fill = Callable[[servers.Server, int], None]
Shape = tuple[str, str, Fill, int]  # the unit, a description, how to fill a server, and with how many units
NUMBER = "__rand_int__"


def fill_keys(server: servers.Server, keys: int) -> None:
    server.fill(0, keys)


def fill_one(*words: str) -> Fill:
    """One value: the command gives it an element."""
    return lambda server, elements: server.write(0, elements, *words)


def fill_many(size: int, command: str, *element: str) -> Fill:
    """Values of `size` elements each. In the words of an element, ## stands for its position."""
    words = [word.replace("##", "%02d" % i) for i in range(size) for word in element]
    return lambda server, elements: server.write(0, elements // size, command, "key:" + NUMBER, *words)


def fill_random_scores(server: servers.Server, members: int) -> None:
    """One sorted set, with fractional scores in random order."""
    batch, scores = 500, random.Random(1)
    with resp.Client(server.port, timeout=60) as client:
        for start in range(0, members, batch):
            client.call("ZADD", "zset", *(word for number in range(start, min(start + batch, members))
                                          for word in (repr(scores.random()), "mbr:%012d" % number)))


def shapes(options: argparse.Namespace) -> list[Shape]:
    """Scripts rely on the positions of the results, so add new shapes at the end."""
    large = options.memory_fields
    types = (
        ("field", "hash", ("HSET", "hash", "fld:" + NUMBER, "val:" + NUMBER),
         ("HSET", "f##:" + NUMBER, "v##:" + NUMBER)),
        ("member", "set", ("SADD", "set", "mem:" + NUMBER), ("SADD", "m##:" + NUMBER)),
        ("element", "list", ("RPUSH", "list", "elm:" + NUMBER), ("RPUSH", "e##:" + NUMBER)),
        ("member", "zset", ("ZADD", "zset", NUMBER, "mbr:" + NUMBER), ("ZADD", NUMBER, "m##:" + NUMBER)))

    def small(size: int, unit: str, name: str, words: tuple[str, ...], elements: int) -> Shape:
        return unit, "%ss, %d a %s" % (unit, size, name), fill_many(size, *words), elements

    found: list[Shape] = [("key", "keys", fill_keys, count) for count in options.memory_keys]
    for unit, name, one, many in types:
        found.append((unit, "%ss of one %s" % (unit, name), fill_one(*one), large))
        found.append(small(16, unit, name, many, 16 * large))
    found.append(("member", "members of one zset, random floats", fill_random_scores, large))
    found.append(small(16, "member", "zset, floats", ("ZADD", NUMBER + ".##1", "m##:" + NUMBER), 4 * large))
    return found + [small(size, unit, name, many, 4 * large) for size in (4, 100) for unit, name, _, many in types]


def memory(options: argparse.Namespace) -> dict[str, Any]:
    """Resident bytes, and those that the server counts, before and after it is filled."""
    rows: list[dict[str, Any]] = []
    table = []
    for unit, what, fill, count in shapes(options):
        with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder, \
                bench_peers.running(bench_peers.contestants(folder, SERVER_CORE, options)) as contestants:
            runs = {server.name: [growth(server, fill, count)] for server in contestants}
        compared = {figure: bench_peers.compare_figure(runs, figure) for figure in ("resident", "used_memory")}
        table.append(("%s %s" % (terminal.count(count), what), compared))
        rows += bench_peers.server_rows(
            {name: {"what": what, unit + "s": count, "rss_bytes_per_" + unit: run["resident"],
                    "used_memory_bytes_per_" + unit: run["used_memory"]} for name, (run,) in runs.items()}, compared)
    if not options.json:
        for figure in ("resident", "used_memory"):
            bench_peers.show_head(figure + " bytes each", table[0][1][figure])
            for label, compared in table:
                bench_peers.show(label, compared[figure], 1)
        bench_peers.show_notes("one round; names, values and elements of 16 bytes; one loop and one storage shard")
    return {"memory": rows}


def growth(server: servers.Server, fill: Fill, count: int) -> dict[str, float]:
    """Bytes per key or element."""
    server.write(0, 1000, "SET", "first", "__rand_int__")  # What a client's buffers cost is not a key's cost.
    resident, used = server.memory(), server.used_memory()
    fill(server, count)
    return {"resident": (server.memory() - resident) / count, "used_memory": (server.used_memory() - used) / count}
