"""Streams take no more memory than in Redis: when they are new, after deleting and trimming, and after a restart."""

import pathlib
from collections.abc import Callable

import pytest

import launcher
import peers
from conftest import skein_only
from support import harness

pytestmark = [skein_only, pytest.mark.unsanitized]
READING = "'sensor', r(5000), 'temperature', r(400), 'humidity', r(100), 'timestamp', 1700000000 + i"
EVENT = "'type', 'click', 'user', 'user:' .. r(99999), 'price', r(99) .. '.99'"
# Streams, entries in each, their words in Lua, whether a group reads them, and the highest ratio to Redis.
LOADS = {
    "readings": (1, 40000, READING, False, 0.8),
    "events": (1, 30000, EVENT, False, 0.9),
    "mixed": (1, 40000, "'measurement' .. r(5), r(999)", False, 0.8),
    "unique-names": (1, 40000, "'name' .. i, 'value'", False, 1),
    "documents": (1, 10000, "'body', ('x'):rep(100 + r(400))", False, 1),
    "large": (1, 2000, "'body', ('x'):rep(r(6000))", False, 1),
    "pending": (1, 10000, READING, True, 0.8),
    "hundreds": (150, 250, READING, False, 0.8),
    "tens": (2000, 10, READING, False, 0.8),
    "single": (5000, 1, EVENT, False, 0.9),
    "inboxes": (3000, 2, EVENT, True, 0.9),
}


def measure(server: launcher.Server, kind: str) -> list[int]:
    streams, entries, words, grouped, _ = LOADS[kind]

    def run(lua: str) -> None:
        with server.client(timeout=300) as client:
            client.call("EVAL", """local call, count, seed = redis.call, %d, 1
                local function r(n) seed = seed * 16807 %% 2147483647 return seed %% n end
                local function id(i) return 1700000000000 + 7 * i end
                for n = 1, %d do local key = 'stream:' .. n %s end""" % (entries, streams, lua), 0)

    empty = int(server.info("memory")["used_memory"])

    def usage() -> int:
        if kind == "large" and launcher.is_peer(server.binary):
            # MEMORY USAGE omits the allocator's rounding in Redis, which is nearly all the overhead of large entries.
            return int(server.info("memory")["used_memory"]) - empty
        with server.client() as client:
            return sum(client.pipeline([["MEMORY", "USAGE", key, "SAMPLES", 0] for key in client.call("KEYS", "*")]))

    def before_and_after_restart() -> list[int]:
        before = usage()
        server.call("SAVE")
        server.kill()
        server.start()
        return [before, usage()]

    run("for i = 1, count do call('XADD', key, id(i), %s) end" % words)
    if grouped:
        run("call('XGROUP', 'CREATE', key, 'g', 0) call('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', key, '>')")
    fresh = before_and_after_restart()
    run("""call('XTRIM', key, 'MINID', id(math.floor(count / 2)), 'DELREF')
           for i = 2, count do if r(3) == 0 then call('XDELEX', key, 'DELREF', 'IDS', 1, id(i)) end end""")
    return fresh + before_and_after_restart()


@pytest.mark.parametrize("kind", LOADS)
@pytest.mark.extras
def test_streams_take_less_than_in_redis(make_node: Callable[..., harness.Node], tmp_path: pathlib.Path,
                                         kind: str) -> None:
    ours = measure(make_node(cluster_enabled="no").start(), kind)
    with launcher.Server(peers.redis(), tmp_path / "redis", latency_tracking="no") as redis:
        theirs = measure(redis, kind)
    ratios = [round(own / other, 3) for own, other in zip(ours, theirs)]
    print("%s: new, restarted, after deletions, restarted: %s bytes, %s of Redis" % (kind, ours, ratios))
    assert max(ratios) <= LOADS[kind][-1]
    assert ours[1] <= 1.05 * ours[0] and ours[3] <= 1.05 * ours[2]
