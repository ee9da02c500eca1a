"""Bitmaps, HyperLogLogs and geospatial indexes: after a kill, on a replica, migrated, evicted, imported, as events."""

from __future__ import annotations

import itertools
import pathlib
from typing import Callable

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.migrations import begin, ended, jobs
from support.redis_folders import Peer
from support.replicas import caught_up, follow
from support.waits import await_that

pytestmark = skein_only
MakeNode = Callable[..., harness.Node]


def fill(client: resp.Client, prefix: str) -> None:
    bits, few, many, places = (prefix + name for name in ("bits", "few", "many", "places"))
    commands: list[list[object]] = [["SETBIT", bits, n**3, 1] for n in range(120)]
    commands += [["PEXPIREAT", bits, 4 * 10**12], ["BITFIELD", bits, "SET", "i33", 5, -7, "INCRBY", "u9", 2000000, 600]]
    commands += [["BITOP", "NOT", prefix + "not", bits], ["PFADD", few, *range(300)], ["PFCOUNT", few]]
    commands += [["PFADD", many, *range(n, 6000, 200)] for n in range(200)]
    commands += [["PFCOUNT", many], ["PFADD", many, *range(-50, 0)], ["PFMERGE", prefix + "union", few, many]]
    commands += [["PFMERGE", prefix + "converted", few], ["PFDEBUG", "TODENSE", prefix + "converted"]]
    commands += [["GEOADD", places, n / 7, n / 11, n] for n in range(200)]
    commands += [["GEORADIUS", places, 9, 6, 700, "km", "STORE", prefix + "circle"]]
    commands += [["GEOSEARCHSTORE", prefix + "box", places, "FROMMEMBER", 50, "BYBOX", 900, 300, "km", "COUNT", 9]]
    assert not [reply for reply in client.pipeline(commands) if isinstance(reply, resp.Error)]


def picture(server: resp.Client | harness.Node) -> dict[bytes, object]:
    def value(key: bytes) -> object:
        if server.call("TYPE", key) == b"string":
            return server.call("GET", key)
        words = server.call("ZRANGE", key, 0, -1, "WITHSCORES")
        return words[::2], [float(score) for score in words[1::2]]
    return {key: (value(key), server.call("PEXPIRETIME", key)) for key in server.call("KEYS", "*")}


@pytest.mark.core
def test_a_replica_and_a_kill(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    primary, replica = (make_node(name, cluster_enabled="no", appendonly="yes").start() for name in ("a", "b"))
    with Peer(tmp_path / "peer") as peer, peer.client() as theirs, primary.client() as ours:
        fill(ours, "base:")
        ours.call("BGREWRITEAOF")
        await_that(lambda: int(primary.info("persistence")["aof_rewrite_in_progress"]) == 0)
        follow(replica, primary)
        caught_up(primary, replica)
        fill(ours, "log:")
        fill(theirs, "base:")
        fill(theirs, "log:")
        expected = picture(theirs)
        count = theirs.call("PFCOUNT", "log:many")
    caught_up(primary, replica)
    assert replica.call("PFCOUNT", "log:many") == count
    assert picture(replica) == expected
    primary.kill()
    assert picture(primary.start()) == expected


def test_a_migration_while_they_change(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    source, target = nodes = [make_node() for _ in range(2)]
    clusters.form(nodes)
    slot = harness.key_slot("ccg")
    with Peer(tmp_path / "peer") as peer, peer.client() as theirs, source.client() as ours:
        for client in (ours, theirs):
            fill(client, "{ccg}")
        begin(source, target, slot, slot)
        for n in itertools.count():
            commands: list[list[object]] = [
                ["SETBIT", "{ccg}bits", n * 977, 1], ["BITFIELD", "{ccg}not", "INCRBY", "u13", n, 5],
                ["PFADD", "{ccg}few", -n], ["PFADD", "{ccg}many", "e%d" % n], ["GEOADD", "{ccg}places", 1, n % 80, n]]
            replies = ours.pipeline(commands)
            theirs.pipeline([words for words, reply in zip(commands, replies) if not isinstance(reply, resp.Error)])
            if jobs(source)[0]["state"] in ("success", "failed"):
                break
        assert ended(source)["state"] == "success"
        assert picture(target) == picture(theirs)


@pytest.mark.slow
@pytest.mark.parametrize("command", [
    ["SETBIT", 80000, 1], ["BITFIELD", "SET", "u8", 80000, 1], ["PFADD", *range(2500)],
    ["GEOADD", *(word for n in range(400) for word in (n / 7, n / 11, n))]], ids=lambda command: command[0])
def test_they_are_evicted_or_refused_at_maxmemory(make_node: MakeNode, command: list[object]) -> None:
    limit, keys = 2 << 20, 600
    node = make_node(cluster_enabled="no", maxmemory=limit).start()
    commands = [[command[0], "key%d" % n, *command[1:]] for n in range(keys)]
    with node.client(timeout=60) as client:
        assert str(client.pipeline(commands)[-1]).startswith("OOM ")
        client.pipeline([["FLUSHALL"], ["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"]])
        await_that(lambda: int(node.info("memory")["used_memory_dataset"]) < limit / 4)
        assert not [reply for reply in client.pipeline(commands) if isinstance(reply, resp.Error)]
    await_that(lambda: int(node.info("memory")["used_memory_dataset"]) <= limit * 1.05)
    await_that(lambda: 0 < int(node.info("stats")["evicted_keys"]) == keys - node.call("DBSIZE") < keys - 50)


def test_a_sparse_hyperloglog_logs_less_than_its_value(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    node = make_node(cluster_enabled="no", appendonly="yes").start()
    commands: list[list[object]] = [["PFADD", "k", n] if n % 10 else ["PFCOUNT", "k"] for n in range(1600)]
    with Peer(tmp_path / "peer") as peer, peer.client() as theirs, node.client() as ours:
        assert ours.pipeline(commands) == theirs.pipeline(commands)
        value = theirs.call("GET", "k")
    node.kill()
    assert sum(path.stat().st_size for path in node.folder.rglob("incr.*")) < len(commands) * len(value) / 3
    assert node.start().call("GET", "k") == value


def test_an_append_only_file_of_redis_is_imported(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    with Peer(tmp_path / "data", "--appendonly", "yes", "--appendfsync", "always") as peer, peer.client() as theirs:
        fill(theirs, "")
        counts = {key: theirs.call("PFCOUNT", key) for key in ("few", "many")}
        expected = picture(theirs)
    node = make_node("data", cluster_enabled="no", appendonly="yes").start()
    assert {key: node.call("PFCOUNT", key) for key in counts} == counts  # an import leaves the cache stale
    assert picture(node) == expected


def test_pfcount_writes_neither_in_a_script_nor_during_a_pause(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", appendonly="yes").start()
    node.call("PFADD", "k", "a", "b")
    stale = node.call("GET", "k")
    assert node.call("EVAL_RO", "return redis.call('PFCOUNT', KEYS[1])", 1, "k") == 2
    node.call("CLIENT", "PAUSE", 60000, "WRITE")
    assert node.call("PFCOUNT", "k") == 2
    assert node.call("GET", "k") == stale
    node.call("CLIENT", "UNPAUSE")
    await_that(lambda: node.call("PFCOUNT", "k") == 2 and node.call("GET", "k") != stale)


@pytest.mark.parametrize("classes, expected", [
    ("E$", "setbit pfadd pfadd"), ("Ez", "zadd georadiusstore"), ("Eg", "")])
def test_events_on_a_primary_and_its_replica(make_node: MakeNode, classes: str, expected: str) -> None:
    primary, replica = (make_node(name, cluster_enabled="no", notify_keyspace_events=classes).start() for name in "ab")
    follow(replica, primary)
    caught_up(primary, replica)
    with primary.client() as first, replica.client() as second:
        for listener in (first, second):
            listener.call("PSUBSCRIBE", "__keyevent@0__:*")
        for command in ("BITFIELD b SET u8 0 1 SET u8 9000 1", "PFADD p a", "PFDEBUG TODENSE p", "PFCOUNT p",
                        "PFADD p b", "GEOADD g 1 1 a", "GEORADIUS g 1 1 1 km STORE to"):
            primary.call(*command.split())
        caught_up(primary, replica)
        for node in (primary, replica):
            node.call("CONFIG", "SET", "notify-keyspace-events", "EA")
        primary.call("DEL", "b")
        for listener in (first, second):
            events = iter(lambda: listener.reply()[2].decode().partition(":")[2], "del")
            assert " ".join(events) == expected
