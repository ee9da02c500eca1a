"""Streams: the same as redis-server's after a kill, on a replica and through files; readers that wait."""

from __future__ import annotations

import pathlib
import shutil
from typing import Callable

import pytest

import resp
from conftest import skein_only
from support import harness
from support.blocked_clients import blocked, clients, wait
from support.redis_folders import Peer
from support.replicas import caught_up, follow
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
MakeNode = Callable[..., harness.Node]
HIGHEST = 2**64 - 1


def fill(client: resp.Client, prefix: str) -> None:
    """Streams with holes, without entries, and with ids and sizes at the edges of the listpack encodings."""
    long, empty, edges = (prefix + name for name in ("long", "empty", "edges"))
    commands: list[list[object]] = [["XADD", long, "%d-*" % (n // 3 * 997), n % 9 // 8, -n**5] for n in range(900)]
    commands += [["XDEL", long, n * 997] for n in range(0, 300, 7)]
    commands += [["XTRIM", long, "MAXLEN", 700], ["PEXPIREAT", long, 4 * 10**12]]
    commands += [["XADD", empty, "MAXLEN", 0, 5, "f", "v"], ["XSETID", empty, 9, "ENTRIESADDED", 7, "MAXDELETEDID", 3]]
    commands += [["XADD", edges, "1-*", "f", "x" * size] for size in (0, 63, 64, 125, 126, 4095, 4096, 16378, 2097146)]
    commands += [["XADD", edges, 2, *range(70000)]]
    commands += [["XADD", edges, name, "f", "v"] for name in ("2-%d" % HIGHEST, 3, "3-%d" % 2**63, HIGHEST)]
    assert not [reply for reply in client.pipeline(commands) if isinstance(reply, resp.Error)]


def picture(server: resp.Client | harness.Node) -> dict[bytes, object]:
    """All that the streams tell, but for the figures of the radix tree and of producers, which Redis 7.0 lacks."""
    def info(key: bytes) -> object:
        words = server.call("XINFO", "STREAM", key, "FULL", "COUNT", 0)
        return words[6:14] + words[-4:]

    return {key: (info(key), server.call("XREVRANGE", key, "+", "-"), server.call("XLEN", key),
                  server.call("PEXPIRETIME", key)) for key in server.call("KEYS", "*")}


def test_a_replica_a_kill_and_a_file_for_redis(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    primary, replica = (make_node(name, cluster_enabled="no", appendonly="yes").start() for name in ("a", "b"))
    with Peer(tmp_path / "peer") as peer, peer.client() as theirs, primary.client() as ours:
        fill(ours, "base:")
        ours.call("BGREWRITEAOF")
        await_that(lambda: int(primary.info("persistence")["aof_rewrite_in_progress"]) == 0)
        follow(replica, primary)
        fill(ours, "log:")
        fill(theirs, "base:")
        fill(theirs, "log:")
        for client in (ours, theirs):
            client.call("RESTORE", "restored", 0, theirs.call("DUMP", "log:long"))
        expected = picture(theirs)
    caught_up(primary, replica)
    assert picture(replica) == expected
    primary.kill()
    assert picture(primary.start()) == expected
    assert primary.call("MEMORY", "USAGE", "log:edges") > 2 << 20
    primary.call("CONFIG", "SET", "rdb-listpack-backlen", "long")
    primary.call("SAVE")
    shutil.copy(tmp_path / "a" / "dump.rdb", tmp_path / "peer")
    with Peer(tmp_path / "peer", "--sanitize-dump-payload", "yes") as peer, peer.client() as theirs:
        assert picture(theirs) == expected


@pytest.mark.parametrize("rdb_base", ["yes", "no"])
def test_files_of_redis_are_imported(make_node: MakeNode, tmp_path: pathlib.Path, rdb_base: str) -> None:
    words = ["--appendonly", "yes", "--appendfsync", "always", "--aof-use-rdb-preamble", rdb_base]
    with Peer(tmp_path / "data", *words) as peer, peer.client() as theirs:
        fill(theirs, "")
        theirs.call("BGREWRITEAOF")
        await_that(lambda: b"aof_rewrite_in_progress:0" in theirs.call("INFO", "persistence"))
        theirs.call("XADD", "long", "NOMKSTREAM", "MAXLEN", "~", 10, "LIMIT", 250, "*", "limit", 1)
        assert theirs.call("XTRIM", "long", "MINID", "~", 250000, "LIMIT", 150) > 0
        expected = picture(theirs)
    assert picture(make_node("data", cluster_enabled="no", appendonly="yes").start()) == expected


@pytest.mark.parametrize("loops", [1, 2])
@pytest.mark.core
def test_all_readers_are_woken_and_none_holds_up_another(make_node: MakeNode, loops: int) -> None:
    node = make_node(cluster_bootstrap="yes", client_loops=loops, storage_shards=loops).start()
    node.await_state("ok")
    node.call("XADD", "s", 1, "f", "old")
    with clients(node, 3) as (late, first, second):
        wait(node, late, "XREAD", "BLOCK", 0, "STREAMS", "s", 8)
        wait(node, first, "XREAD", "BLOCK", 0, "STREAMS", "s", "$")
        wait(node, second, "XREAD", "BLOCK", 60000, "STREAMS", "{s}none", "s", "$", "$")
        node.call("XADD", "s", 2, "f", "v")
        assert first.reply() == second.reply() == [[b"s", [[b"2-0", [b"f", b"v"]]]]]
        node.call("SET", "s", "another type")
        node.call("DEL", "s")
        blocked(node, 1)
        node.call("XADD", "s", 9, "f", "v")
        assert late.reply() == [[b"s", [[b"9-0", [b"f", b"v"]]]]]
        assert first.call("XREAD", "BLOCK", 20, "STREAMS", "s", "$") is None
        assert first.pipeline([["MULTI"], ["XREAD", "BLOCK", 0, "STREAMS", "s", "$"], ["EXEC"]])[-1] == [None]
        with pytest.raises(resp.Error, match="Unbalanced"):
            first.call("XREAD", "BLOCK", 0, "STREAMS", "s")


@pytest.mark.core
def test_a_replica_wakes_its_readers_and_publishes(make_node: MakeNode) -> None:
    primary, replica = (make_node(cluster_enabled="no", notify_keyspace_events="Kt").start() for _ in range(2))
    follow(replica, primary)
    caught_up(primary, replica)
    with clients(replica, 2) as (reader, subscriber):
        subscriber.call("SUBSCRIBE", "__keyspace@0__:s")
        wait(replica, reader, "XREAD", "BLOCK", 0, "STREAMS", "s", "$")
        added = primary.call("XADD", "s", "MAXLEN", "~", 10, "*", "f", "v")
        assert reader.reply() == [[b"s", [[added, [b"f", b"v"]]]]]
        assert subscriber.reply()[2] == b"xadd"
