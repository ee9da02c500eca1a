"""Random commands on long streams with few and many groups give Redis's results, across crashes and failovers."""

import pathlib
import random
from collections.abc import Callable
from typing import Any

import pytest

import launcher
import peers
import resp
from conftest import skein_only
from support import harness
from support.replicas import caught_up, follow

pytestmark = skein_only
GROUPS = {"plain": 0, "few": 3, "many": 24}
EDGES = ["", "-", "-0", "007", "+1", "1.5", 99, 100, -1, 2**63, -2**63, 10**19 - 1, 1 - 10**19, 2**64, b"\0\xff"]
# Templates with their weights. `new` is one of the newest IDs, and `old` one of the oldest.
ON_ENTRIES = {
    "XADD key next words": 400, "XDEL key id id new": 40, "XDEL key run": 2, "XDELEX key refs IDS 2 id old": 30,
    "XTRIM key MINID old refs": 2, "XADD key DELREF MAXLEN 1500 next words": 5, "XRANGE key id + COUNT 20": 10,
    "XREVRANGE key id - COUNT 20": 10, "XREAD COUNT 3 STREAMS key id": 10, "XLEN key": 5, "COPY key copy REPLACE": 3,
}
ON_GROUPS = ON_ENTRIES | {
    "XREADGROUP GROUP group consumer COUNT 9 STREAMS key >": 60, "XACK key group run": 40,
    "XREADGROUP GROUP group consumer COUNT 4 STREAMS key id": 10, "XACKDEL key group refs IDS 3 id old new": 60,
    "XCLAIM key group consumer 0 id old FORCE": 20, "XAUTOCLAIM key group consumer 0 id COUNT 3": 10,
    "XNACK key group FAIL IDS 2 id new": 10, "XGROUP CREATE key group new": 40, "XGROUP SETID key group new": 30,
    "XGROUP SETID key group id": 1, "XGROUP DELCONSUMER key group consumer": 5, "XGROUP DESTROY key group": 2,
    "XPENDING key group": 5,
}


class StreamCommands:
    """Makes the commands for one stream."""

    def __init__(self, key: str, seed: int) -> None:
        self.key, self.random = key, random.Random("%s %d" % (key, seed))
        self.last = (1_700_000_000_000, 0)
        self.ids = ["1-1"]

    def next_id(self) -> str:
        r, (ms, sequence) = self.random, self.last
        later = (ms + 1 + r.getrandbits(r.choice((1, 8, 40))), r.getrandbits(r.choice((0, 0, 6, 62))))
        self.last = r.choice((later, (ms, sequence + 1)))
        self.ids.append("%d-%d" % self.last)
        return self.ids[-1]

    def words(self) -> list[Any]:
        r = self.random
        shape = r.randrange(r.choice((1, 1, 4, 50)))
        longest = r.choices((20, 200, 5000, 40000), (300, 90, 5, 1))[0]
        return [word for field in range(1 + shape % 5) for word in ("field%d" % (shape + field), r.choice(
            (r.choice(EDGES), r.getrandbits(r.randrange(66)) * r.choice((1, -1)), r.randbytes(r.randrange(longest)))))]

    def expand(self, word: str) -> list[Any]:
        r = self.random
        if word == "next":
            return [self.next_id()]
        if word == "words":
            return self.words()
        if word == "run":
            return self.ids[r.randrange(len(self.ids)):][:r.randint(1, 150)]
        return [r.choice({"key": [self.key], "id": self.ids, "new": self.ids[-30:], "old": self.ids[:60],
                          "group": [str(number) for number in range(GROUPS[self.key])], "consumer": ["a", "b", "c"],
                          "refs": ["KEEPREF", "DELREF", "ACKED"]}.get(word, [word]))]

    def batch(self, count: int) -> list[list[Any]]:
        table = ON_GROUPS if GROUPS[self.key] else ON_ENTRIES
        templates = self.random.choices(list(table), list(table.values()), k=count)
        if self.random.random() < 0.2:
            templates.append("XTRIM key MINID id refs")
        return [[part for word in template.split() for part in self.expand(word)] for template in templates]


def contents(server: launcher.Server) -> dict[Any, Any]:
    """Entries, group positions and pending entries, without times."""
    found: dict[Any, Any] = {}
    with server.client(timeout=60) as client:
        for key in client.call("KEYS", "*"):
            info = resp.as_map(client.call("XINFO", "STREAM", key, "FULL", "COUNT", 0))
            found[key] = [info[name] for name in ("entries", "entries-added", "max-deleted-entry-id")]
            for group in map(resp.as_map, info["groups"]):
                found[key, group["name"]] = (group["last-delivered-id"], group["entries-read"], group["lag"],
                                             [(name, owner, count) for name, owner, _, count in group["pending"]])
    return found


def compare_replies(node: launcher.Server, redis: launcher.Server, stream: StreamCommands) -> None:
    commands = stream.batch(700)
    with node.client(timeout=60) as ours, redis.client(timeout=60) as theirs:
        for command, own, expected in zip(commands, ours.pipeline(commands), theirs.pipeline(commands)):
            assert repr(own) == repr(expected), command
        for first, _ in theirs.call("XRANGE", stream.key, "-", "+", "COUNT", 1):
            del stream.ids[:max(stream.ids.index(first.decode()) - 10, 0)]


@pytest.mark.parametrize("seed", (1, 2))
@pytest.mark.extras
def test_streams_follow_redis(make_node: Callable[..., harness.Node], tmp_path: pathlib.Path, seed: int) -> None:
    primary, replica = (make_node(name, cluster_enabled="no", appendonly="yes").start() for name in "ab")
    streams = [StreamCommands(key, seed) for key in GROUPS]
    with launcher.Server(peers.redis(), tmp_path / "redis") as redis:
        for step in range(12):
            if step % 4 == 2:
                primary.await_condition(lambda: primary.call("BGREWRITEAOF"), "does not rewrite")
            for stream in streams:
                compare_replies(primary, redis, stream)
            if step == 1:
                follow(replica, primary)
            if step % 3 != 2:
                continue
            expected = contents(redis)
            caught_up(primary, replica)
            primary.kill()
            replica.call("REPLICAOF", "NO", "ONE")
            for found in (contents(primary.start()), contents(replica)):
                assert not [name for name in found | expected if found.get(name) != expected.get(name)]
            primary, replica = replica, primary
            follow(replica, primary)
