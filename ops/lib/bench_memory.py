"""ops/bench memory: what a key costs, and an element of each type."""

import argparse
import os
import tempfile
from collections.abc import Callable
from typing import Any

import servers
import terminal

SERVER_CORE = 0
Fill = Callable[[servers.Server, int], None]
FEW = 16  # elements of each of many values
LAYOUT = {"client-loops": 1, "storage-shards": 1}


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
    with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder:
        for unit, what, fill, count in shapes:
            for started in (servers.Server("skein", os.path.join(folder, "skein"), SERVER_CORE, LAYOUT),
                            servers.peer(os.path.join(folder, "peer"), SERVER_CORE, {}, options, LAYOUT)):
                with started as server:
                    # What a client's buffers cost is not a key's cost.
                    server.write(0, 1000, "SET", "first", "__rand_int__")
                    resident, used = server.memory(), server.used_memory()
                    fill(server, count)
                    rows.append({"server": server.name, "what": what, unit + "s": count,
                                 "rss_bytes_per_" + unit: (server.memory() - resident) / count,
                                 "used_memory_bytes_per_" + unit: (server.used_memory() - used) / count})
                if not options.json:
                    show(rows[-1], unit, len(rows) == 1)
    if not options.json:
        terminal.say()
        terminal.say("  names, values and elements of 16 bytes, one loop and one shard")
    return {"memory": rows}


def show(row: dict[str, Any], unit: str, first: bool) -> None:
    """One row of the table, the first with its head."""
    if first:
        terminal.say()
        terminal.say(terminal.paint("  %-14s %12s %-20s   %14s   %14s" % (
            "bytes each", "", "", "resident", "used_memory"), "bold"))
    terminal.say("  %-14s %12s %-20s   %14.1f   %14.1f" % (
        row["server"], terminal.count(row[unit + "s"]), row["what"], row["rss_bytes_per_" + unit],
        row["used_memory_bytes_per_" + unit]))
