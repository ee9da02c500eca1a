"""ops/bench memory: what a key costs, and an element of each type."""

import argparse
import tempfile
from collections.abc import Callable
from typing import Any

import bench_peers
import servers
import terminal

SERVER_CORE = 0
Fill = Callable[[servers.Server, int], None]
FEW = 16  # elements of each of many values


def fill_keys(server: servers.Server, keys: int) -> None:
    server.fill(0, keys)


def fill_one(*words: str) -> Fill:
    """One value: the command gives it an element."""
    return lambda server, elements: server.write(0, elements, *words)


def fill_many(command: str, element: Callable[[int], tuple[str, ...]]) -> Fill:
    """Values of FEW elements each."""
    words = [word for i in range(FEW) for word in element(i)]
    return lambda server, elements: server.write(0, elements // FEW, command, "key:__rand_int__", *words)


def memory(options: argparse.Namespace) -> dict[str, Any]:
    """Resident bytes, and those that the server counts, before and after it is filled."""
    random = "__rand_int__"
    types = (
        ("field", "hash", fill_one("HSET", "hash", "fld:" + random, "val:" + random),
         fill_many("HSET", lambda i: ("f%02d:%s" % (i, random), "v%02d:%s" % (i, random)))),
        ("member", "set", fill_one("SADD", "set", "mem:" + random),
         fill_many("SADD", lambda i: ("m%02d:%s" % (i, random),))),
        ("element", "list", fill_one("RPUSH", "list", "elm:" + random),
         fill_many("RPUSH", lambda i: ("e%02d:%s" % (i, random),))),
        ("member", "zset", fill_one("ZADD", "zset", random, "mbr:" + random),
         fill_many("ZADD", lambda i: (random, "m%02d:%s" % (i, random)))))
    shapes: list[tuple[str, str, Fill, int]] = [("key", "keys", fill_keys, count) for count in options.memory_keys]
    for unit, name, one, many in types:
        shapes.append((unit, "%ss of one %s" % (unit, name), one, options.memory_fields))
        shapes.append((unit, "%ss, %d a %s" % (unit, FEW, name), many, FEW * options.memory_fields))
    rows: list[dict[str, Any]] = []
    table = []
    for unit, what, fill, count in shapes:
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
