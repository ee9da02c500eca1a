"""Keys of every type and of several sizes, and a way to read them back that does not depend on encodings."""

from collections.abc import Iterable, Sequence
from typing import Any

import resp
from support import harness

BATCH = 500
READERS: dict[bytes, list[Any]] = {b"string": ["GET"], b"hash": ["HGETALL"], b"list": ["LRANGE", 0, -1],
                                   b"set": ["SMEMBERS"], b"zset": ["ZRANGE", 0, -1, "WITHSCORES"],
                                   b"stream": ["XRANGE", "-", "+"]}


def call_all(node: harness.Node, commands: Sequence[Sequence[Any]]) -> list[Any]:
    with node.client(timeout=60) as client:
        replies = [reply for at in range(0, len(commands), BATCH) for reply in client.pipeline(commands[at:at + BATCH])]
    assert not (errors := [reply for reply in replies if isinstance(reply, resp.Error)]), errors[:3]
    return replies


def fill(node: harness.Node, keys: Iterable[str]) -> None:
    commands: list[list[Any]] = []
    for index, key in enumerate(keys):
        size = 700 if index % 1000 < 6 else 3
        elements = ["%d-%d" % (index, n) for n in range(size)]
        pairs = [word for pair in enumerate(elements) for word in pair]
        kinds: list[list[Any]] = [["SET", key, "".join(elements) * 30], ["HSET", key, *pairs],
                                  ["RPUSH", key, *elements], ["SADD", key, *elements], ["ZADD", key, *pairs],
                                  ["XADD", key, "1-%d" % index, *pairs]]
        commands.append(kinds[index % len(kinds)])
        if index % 7 == 0:
            commands.append(["EXPIRE", key, 100000])
    call_all(node, commands)


def content(*nodes: harness.Node) -> dict[bytes, Any]:
    """Type, value and whether it expires, of the keys named key…. A node that holds a foreign key fails with MOVED."""
    found = {}
    for node in nodes:
        keys = node.call("KEYS", "key*")
        types = call_all(node, [["TYPE", key] for key in keys])
        values = call_all(node, [[READERS[kind][0], key, *READERS[kind][1:]] for key, kind in zip(keys, types)])
        for key, kind, value, ttl in zip(keys, types, values, call_all(node, [["TTL", key] for key in keys])):
            if kind == b"hash":
                value = dict(zip(value[::2], value[1::2]))
            found[key] = (kind, set(value) if kind == b"set" else value, ttl > 0)
    return found


def names(count: int) -> list[str]:
    return ["key:%d" % index for index in range(count)]
