"""Consumer groups: pending entries survive a kill, a rewrite, replication, failover and migration; readers wait."""

from __future__ import annotations

import contextlib
import itertools
import pathlib
import re
import shutil
import threading
from typing import Any, Callable

import pytest

import launcher
import peers
import resp
from conftest import skein_only
from support import clusters, harness, runbooks
from support.blocked_clients import CHANGED, blocked, clients, wait
from support.clusters import join
from support.migrations import as_fields, move
from support.persistence import ALONE, MakeNode, rewrite
from support.redis_folders import Peer
from support.replicas import caught_up, follow
from support.waits import await_that

pytestmark = skein_only
Binary = Callable[[], str]
Server = resp.Client | launcher.Server
PEERS = pytest.mark.parametrize("binary", [peers.redis, peers.valkey])


def fill(server: launcher.Server, key: str, entries: int = 300) -> None:
    """Groups in every state: unread, without a counter, with idle consumers, with pending entries that are deleted."""
    commands: list[list[object]] = [["XADD", key, number, "n", number] for number in range(1, entries + 1)]
    commands += [["XGROUP", "CREATE", key, name, start] for name, start in (("work", 0), ("", "$"), ("12", 7))]
    commands += [["XREADGROUP", "GROUP", "work", name, "COUNT", entries // 4, "STREAMS", key, ">"] for name in "abc"]
    commands += [["XACK", key, "work", *range(1, 200, 3)], ["XGROUP", "CREATECONSUMER", key, "work", "idle"],
                 ["XCLAIM", key, "work", "d", 0, 2, 80, "TIME", 12345, "RETRYCOUNT", 2**40],
                 ["XREADGROUP", "GROUP", "work", "b", "COUNT", 5, "STREAMS", key, 0],
                 ["XREADGROUP", "GROUP", "12", "e", "COUNT", 2, "NOACK", "STREAMS", key, ">"],
                 ["XDEL", key, 5], ["XAUTOCLAIM", key, "work", "f", 0, 0, "COUNT", 4],
                 ["XGROUP", "DELCONSUMER", key, "work", "c"], ["XDEL", key, 20]]
    with server.client() as client:
        assert not [reply for reply in client.pipeline(commands) if isinstance(reply, resp.Error)]


def picture(server: Server, *without: str) -> dict[bytes, Any]:
    """The groups of all streams, without the named fields."""
    def fields(words: list[Any]) -> dict[str, Any]:
        return {name: [fields(one) for one in value] if name == "consumers" else value
                for name, value in as_fields(words).items() if name not in ("nacked-count", *without)}

    return {key: [fields(group) for group in server.call("XINFO", "STREAM", key, "FULL", "COUNT", 0)[-1]]
            for key in server.call("KEYS", "*")}


@pytest.mark.core
def test_a_rewrite_a_replica_and_a_kill(make_node: MakeNode) -> None:
    primary, replica = (make_node(**ALONE).start() for _ in range(2))
    fill(primary, "base")
    rewrite(primary)
    follow(replica, primary)
    fill(primary, "log")
    primary.call("COPY", "log", "copy")
    primary.call("RESTORE", "restored", 0, primary.call("DUMP", "base"))
    assert primary.call("XACK", "copy", "work", 2) == 1
    expected, digest = picture(primary), primary.call("DEBUG", "DIGEST")
    assert [group["pel-count"] for group in expected[b"log"]] == [0, 0, 99]
    caught_up(primary, replica)
    assert (picture(replica), replica.call("DEBUG", "DIGEST")) == (expected, digest)
    with pytest.raises(resp.Error, match="READONLY"):
        replica.call("XREADGROUP", "GROUP", "work", "a", "STREAMS", "log", ">")
    primary.kill()
    said = harness.run([runbooks.AOF, "dump", primary.folder / "appendonlydir"]).stdout
    assert 'XGCONSUMER "base" "work" "d"' in said and 'XGREAD "log" "work" "a"' in said
    assert (picture(primary.start()), primary.call("DEBUG", "DIGEST")) == (expected, digest)


@pytest.mark.slow
def test_a_large_group_shrinks_alike_on_a_replica_and_after_a_restart(make_node: MakeNode) -> None:
    primary, replica = (make_node(**ALONE).start() for _ in range(2))
    follow(replica, primary)
    fill(primary, "s", 20000)
    caught_up(primary, replica)
    before = primary.call("MEMORY", "USAGE", "s")
    assert primary.call("XGROUP", "DELCONSUMER", "s", "work", "b") == 5000
    for node in (primary, replica):
        await_that(lambda: node.call("MEMORY", "USAGE", "s") < before - 5000 * 50)
    primary.call("XGROUP", "SETID", "s", "12", "$")
    assert primary.call("XTRIM", "s", "MINID", 8001, "ACKED") > 3000
    assert primary.call("XTRIM", "s", "MINID", 4001, "DELREF") > 3000
    primary.call("XGROUP", "DELCONSUMER", "s", "work", "a")
    expected = picture(primary), primary.call("DEBUG", "DIGEST")
    caught_up(primary, replica)
    primary.kill()
    for node in (replica, primary.start()):
        assert (picture(node), node.call("DEBUG", "DIGEST")) == expected


@PEERS
def test_payloads_and_files_go_both_ways(make_node: MakeNode, tmp_path: pathlib.Path, binary: Binary) -> None:
    node = make_node("node", cluster_enabled="no").start()
    with launcher.Server(binary(), tmp_path / "peer", sanitize_dump_payload="yes") as peer:
        for key, source, target in (("ours", node, peer), ("theirs", peer, node)):
            fill(source, key)
            target.call("RESTORE", key, 0, source.call("DUMP", key))
        expected = picture(peer)
        assert picture(node) == expected
        peer.call("SAVE")
    node.kill()
    shutil.move(tmp_path / "peer" / "dump.rdb", node.folder)
    assert picture(node.start()) == expected
    node.call("SAVE")
    shutil.copy(node.folder / "dump.rdb", tmp_path / "peer")
    with launcher.Server(binary(), tmp_path / "peer", sanitize_dump_payload="yes") as peer:
        assert picture(peer, "active-time") == picture(node, "active-time")
    with Peer(tmp_path / "peer") as debian:
        assert picture(debian, "active-time", "lag") == picture(node, "active-time", "lag")


@PEERS
@pytest.mark.parametrize("rdb_base", ["yes", "no"])
def test_an_aof_is_imported(make_node: MakeNode, tmp_path: pathlib.Path, binary: Binary, rdb_base: str) -> None:
    with launcher.Server(binary(), tmp_path / "peer", appendonly="yes", aof_use_rdb_preamble=rdb_base) as peer:
        fill(peer, "base")
        rewrite(peer)
        fill(peer, "log")
        peer.terminate()
        shutil.copytree(tmp_path / "peer" / "appendonlydir", tmp_path / "node" / "appendonlydir")
        # What the peer itself finds in its files, which hold less than its memory did.
        expected = picture(peer.start(), "seen-time", "active-time")
    assert picture(make_node("node", **ALONE).start(), "seen-time", "active-time") == expected


@pytest.mark.extras
def test_what_only_redis_has(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    with launcher.Server(peers.redis(), tmp_path / "peer", appendonly="yes", sanitize_dump_payload="yes") as peer:
        fill(peer, "s")
        for command in ("XNACK s work FATAL IDS 2 80 81", "XNACK s work FAIL IDS 1 290 FORCE", "XGROUP SETID s 12 $",
                        "XACKDEL s work ACKED IDS 1 83", "XDELEX s DELREF IDS 1 84", "XTRIM s MINID 50 ACKED",
                        "XADD s DELREF MAXLEN ~ 220 LIMIT 500 * f v"):
            peer.call(*command.split())
        peer.terminate()
        shutil.copytree(tmp_path / "peer" / "appendonlydir", tmp_path / "node" / "appendonlydir")
        node = make_node("node", **ALONE).start()
        assert picture(node, "seen-time", "active-time") == picture(peer.start(), "seen-time", "active-time")
        assert node.call("XRANGE", "s", "-", "+") == peer.call("XRANGE", "s", "-", "+")
        assert node.call("XNACK", "s", "work", "SILENT", "IDS", 1, 86) == 1
        expected = picture(node)[b"s"]
        peer.call("RESTORE", "s", 0, node.call("DUMP", "s"), "REPLACE")
        assert picture(peer)[b"s"] == expected
        peer.call("XADD", "s", "IDMP", "producer", "message", "*", "f", "v")
        node.call("RESTORE", "back", 0, peer.call("DUMP", "s"))
        assert picture(node)[b"back"] == picture(peer)[b"s"]
    node.kill()
    assert picture(node.start())[b"s"] == expected
    said = harness.run([runbooks.AOF, "dump", node.folder / "appendonlydir"]).stdout
    assert re.search('XGRELEASE "s" "work" .*"290-0"', said)


def read(consumer: str, *keys: str) -> list[object]:
    return ["XREADGROUP", "GROUP", "g", consumer, "BLOCK", 0, "STREAMS", *keys, *(">" for _ in keys)]


@pytest.mark.parametrize("loops", [1, 2])
@pytest.mark.core
def test_each_entry_wakes_one_consumer_in_turn(make_node: MakeNode, loops: int) -> None:
    node = make_node(cluster_bootstrap="yes", appendonly="yes", client_loops=loops, storage_shards=loops).start()
    node.await_state("ok")
    for key in ("s", "{s}t"):
        node.call("XGROUP", "CREATE", key, "g", "$", "MKSTREAM")
    with clients(node, 3) as (first, plain, second):
        wait(node, first, *read("first", "s"))
        wait(node, plain, "XREAD", "BLOCK", 0, "STREAMS", "s", "$")
        wait(node, second, *read("second", "{s}t", "s"))
        node.call("XGROUP", "DELCONSUMER", "s", "g", "second")
        assert len(node.call("XINFO", "CONSUMERS", "s", "g")) == 1
        node.call("XADD", "s", 1, "f", "v")
        assert first.reply() == plain.reply() == [[b"s", [[b"1-0", [b"f", b"v"]]]]]
        blocked(node, 1)
        node.call("XADD", "s", 2, "f", "v")
        assert second.reply() == [[b"s", [[b"2-0", [b"f", b"v"]]]]]
        assert first.call("XREADGROUP", "GROUP", "g", "first", "BLOCK", 20, "STREAMS", "s", ">") is None
        assert first.pipeline([["MULTI"], read("first", "s"), ["EXEC"]])[-1] == [None]
    node.kill()
    node.start().await_state("ok")
    assert node.call("XPENDING", "s", "g") == [2, b"1-0", b"2-0", [[b"first", b"1"], [b"second", b"1"]]]


@pytest.mark.core
def test_a_waiting_consumer_is_told_when_its_group_is_gone(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", client_loops=2).start()
    with clients(node, 2) as readers:
        for command, error in (("XGROUP DESTROY s g", "NOGROUP"), ("DEL s", "NOGROUP"), ("RENAME s t", "NOGROUP"),
                               ("PEXPIRE s 1", "NOGROUP"), ("FLUSHALL", "NOGROUP"), ("SWAPDB 0 1", "NOGROUP"),
                               ("SET s text", "WRONGTYPE"), ("REPLICAOF 127.0.0.1 %d" % harness.free_port(), CHANGED)):
            node.call("FLUSHALL")
            node.call("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
            for reader in readers:
                wait(node, reader, *read("c", "s"))
            node.call(*command.split())
            for reader in readers:
                assert reader.raw_reply().startswith(b"-" + error.encode()), command


def claim(consumer: str, min_idle: int, *keys: str) -> list[object]:
    return ["XREADGROUP", "GROUP", "g", consumer, "CLAIM", min_idle, *read(consumer, *keys)[4:]]


@pytest.mark.parametrize("loops", [1, 2])
@pytest.mark.core
def test_a_waiting_consumer_claims_an_entry_when_it_becomes_idle(make_node: MakeNode, loops: int) -> None:
    node, hour = make_node(cluster_bootstrap="yes", client_loops=loops, storage_shards=loops).start(), 3600_000
    node.await_state("ok")
    for key in ("s", "{s}t"):
        node.call("XGROUP", "CREATE", key, "g", "$", "MKSTREAM")
    with clients(node, 4) as (plain, patient, first, second):
        wait(node, plain, *read("plain", "s"))
        wait(node, patient, *claim("patient", hour, "s"))
        wait(node, first, *claim("first", 100, "{s}t", "s"))
        wait(node, second, *claim("second", 150, "s"))
        node.call("XADD", "s", 1, "f", "v")
        assert plain.reply() == [[b"s", [[b"1-0", [b"f", b"v"]]]]]
        for client, min_idle, deliveries in ((first, 100, 1), (second, 150, 2)):
            [[key, [[entry, _, idle, count]]]] = client.reply()
            assert (key, entry, count) == (b"s", b"1-0", deliveries) and idle >= min_idle
        blocked(node, 1)
        node.call("XNACK", "s", "g", "FAIL", "IDS", 1, 1)
        assert patient.reply()[0][1][0][3] == 3
        wait(node, patient, *claim("patient", hour, "s"))
        node.call("XCLAIM", "s", "g", "other", 0, 1, "IDLE", hour - 50, "JUSTID")
        assert patient.reply()[0][1][0][2] >= hour
        assert first.call("XREADGROUP", "GROUP", "g", "c", "CLAIM", hour, "BLOCK", 20, "STREAMS", "s", ">") is None
        assert first.call(*claim("first", 50, "s"))[0][1][0][3] == 5
        node.call("XDEL", "s", 1)
        assert first.call("XREADGROUP", "GROUP", "g", "c", "CLAIM", 0, "BLOCK", 20, "STREAMS", "s", ">") is None


class Worker(threading.Thread):
    """Adds entries, reads them for a group and acknowledges every other one, at whichever node serves the stream."""

    def __init__(self, nodes: list[harness.Node], key: str) -> None:
        super().__init__(daemon=True)
        self.nodes, self.key = nodes, key
        self.delivered: list[bytes] = []
        self.acknowledged: set[bytes] = set()
        self.over = threading.Event()
        self.start()

    def run(self) -> None:
        for node in itertools.cycle(self.nodes):
            with contextlib.suppress(OSError, resp.Error), node.client(timeout=5) as client:
                while not self.over.wait(0.001):
                    client.call("XADD", self.key, "*", "f", "v")
                    reply = client.call("XREADGROUP", "GROUP", "g", self.name, "BLOCK", 10, "STREAMS", self.key, ">")
                    self.delivered += [entry[0] for entry in reply[0][1]] if reply else []
                    if reply and len(self.delivered) % 2 and client.call("XACK", self.key, "g", self.delivered[-1]):
                        self.acknowledged.add(self.delivered[-1])
            if self.over.wait(0.005):
                return


@pytest.mark.slow
def test_workers_go_through_a_migration_and_a_failover(make_node: MakeNode) -> None:
    settings = {"appendonly": "yes", "cluster_node_timeout": 30000}
    nodes = [make_node(**settings) for _ in range(2)]
    clusters.form(nodes)
    source, target, replica = nodes[0], nodes[1], join(nodes, make_node(**settings), nodes[1])
    key, slot = "{ccg}jobs", harness.key_slot("ccg")
    fill(source, "{ccg}still", 20000)
    source.call("XNACK", "{ccg}still", "work", "FAIL", "IDS", 100, *range(300, 400))
    still = picture(source)[b"{ccg}still"]
    source.call("XGROUP", "CREATE", key, "g", 0, "MKSTREAM")
    workers = [Worker(nodes, key) for _ in range(3)]

    def await_work() -> None:
        goals = [len(worker.delivered) + 20 for worker in workers]
        await_that(lambda: all(len(worker.delivered) >= goal for worker, goal in zip(workers, goals)))

    try:
        await_work()
        move(source, target, slot, slot)
        await_work()
        replica.call("CLUSTER", "FAILOVER")
        await_that(lambda: replica.info("replication")["role"] == "master")
        await_work()
    finally:
        for worker in workers:
            worker.over.set()
            worker.join()
    delivered = [entry for worker in workers for entry in worker.delivered]
    assert len(delivered) == len(set(delivered))
    assert {entry[0]: entry[1].decode() for entry in replica.call("XPENDING", key, "g", "-", "+", 10**6)} == {
        entry: worker.name for worker in workers for entry in worker.delivered if entry not in worker.acknowledged}
    assert picture(replica)[b"{ccg}still"] == still
    target.kill()
    assert 'XGRELEASE "{ccg}still"' in harness.run([runbooks.AOF, "dump", target.folder / "appendonlydir"]).stdout
