"""CLUSTER MIGRATESLOTS and CLUSTER MIGRATION. Errors are those of valkey-server 9.1 and redis-server 8.8."""

import concurrent.futures
import contextlib
import pathlib
import signal
import socket
import struct
import threading
from collections.abc import Callable, Iterator

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, typed_keys
from support.clusters import join
from support.migrations import as_fields, begin, ended, fill, jobs, libraries_at_work, move, stored, tags_of
from support.tls_site import Site
from support.waits import await_that

pytestmark = skein_only
Make = Callable[..., harness.Node]
MakeCluster = Callable[..., list[harness.Node]]
SETTINGS = {"client_loops": 2, "appendonly": "yes", "enable_debug_command": "yes", "cluster_node_timeout": 30000}
TAG = tags_of([0])[0]
LIBRARY = "#!lua name=%s\nredis.register_function('%s', function() return %d end)"


@pytest.fixture
def trio(make_node: Make) -> list[harness.Node]:
    """A source, a target with another number of shards, and the target's replica."""
    return clusters.form([make_node(storage_shards=shards, **SETTINGS) for shards in (2, 3, 3)], "PP1")


@contextlib.contextmanager
def halfway(trio: list[harness.Node]) -> Iterator[None]:
    """The keys of the slots 0 to 9 are at the target, which waits for its replica."""
    source, target, replica = trio
    replica.freeze()
    begin(source, target, 0, 9)
    await_that(lambda: [job["state"] for job in jobs(target)[:1]] == ["waiting-for-paused"], lambda: jobs(source))
    yield
    replica.process.send_signal(signal.SIGCONT)


@pytest.mark.core
def test_keys_of_every_type_move_and_stay(trio: list[harness.Node]) -> None:
    source, target, replica = trio
    source.call("SET", "key-long" + TAG, b"x" * (20 << 20))
    source.call("SETRANGE", "key-sparse" + TAG, 5 << 20, "x")
    source.call("SADD", "key-large" + TAG, *range(50000))
    source.call("HSETEX", "key-timed" + TAG, "EX", 1000, "FIELDS", 1, "f", "v")
    before, digest = fill(source, [*range(10), 50], 3000), source.call("DEBUG", "DIGEST")
    move(source, target, 50, 50, 0, 9)
    assert (stored(source, range(60)), target.call("DEBUG", "DIGEST")) == (0, digest)
    assert replica.call("DEBUG", "DIGEST") == digest
    with pytest.raises(resp.Error, match="MOVED 0 127.0.0.1:%d" % target.port):
        source.call("GET", TAG)
    ours, theirs = ended(source), ended(target)
    assert (ours["operation"], theirs["operation"], ours["slot_ranges"]) == ("EXPORT", "IMPORT", "0-9 50-50")
    for field in ("name", "slot_ranges", "source_node", "target_node", "state", "transferred_bytes"):
        assert ours[field] == theirs[field]
    assert int(target.cluster_info()["cluster_my_epoch"]) > 2

    name = source.call("CLUSTER", "MIGRATION", "IMPORT", 0, 9, 50, 50)
    for node, operation in ((source, "import"), (target, "migrate")):
        ended(node)
        task, = map(as_fields, node.call("CLUSTER", "MIGRATION", "STATUS", "ID", name))
        assert (task["operation"], task["state"], task["dest"]) == (operation, "completed", source.node_id())
    assert stored(replica, range(60)) == 0
    source.kill()
    source.start().await_state("ok")
    assert typed_keys.content(source) == before


def test_what_is_refused(cluster: list[harness.Node]) -> None:
    ids = {"ME": cluster[0].node_id(), "PEER": cluster[1].node_id(), "NONE": "1" * 40}
    for words, error in {
        "MIGRATESLOTS x y": "syntax error",
        "MIGRATESLOTS SLOTSRANGE 1": "No end slot for final slot range",
        "MIGRATESLOTS SLOTSRANGE 1 2": "syntax error",
        "MIGRATESLOTS SLOTSRANGE NODE PEER": "No slot ranges specified",
        "MIGRATESLOTS SLOTSRANGE 1 2 3 NODE PEER": "Invalid or out of range slot",
        "MIGRATESLOTS SLOTSRANGE 2 1 NODE PEER": "Start slot number 2 is greater than end slot number 1.",
        "MIGRATESLOTS SLOTSRANGE 1 5 3 8 NODE PEER": "Slot range 3-8 overlaps with previous range 1-5.",
        "MIGRATESLOTS SLOTSRANGE 1 6000 NODE PEER": "Requested slots span multiple shards",
        "MIGRATESLOTS SLOTSRANGE 6000 6000 NODE PEER": "Slots are not served by this node.",
        "MIGRATESLOTS SLOTSRANGE 1 2 NODE ME": "Target node can not be this node.",
        "MIGRATESLOTS SLOTSRANGE 1 2 NODE x": "Invalid node name: x",
        "MIGRATESLOTS SLOTSRANGE 1 2 NODE PEER SLOTSRANGE 3 3 NODE NONE": "Unknown node name: 111",
        "MIGRATESLOTS SLOTSRANGE 1 2 NODE PEER SLOTSRANGE 2 3 NODE PEER": "Slot ranges in migrations overlap",
        "MIGRATESLOTS" + "".join(" SLOTSRANGE %d %d NODE PEER" % (n, n) for n in range(257)): "a node runs 256",
        "CANCELSLOTMIGRATIONS": "No migrations ongoing",
        "MIGRATION x y": "unknown argument",
        "MIGRATION STATUS ID": "wrong number of arguments",
        "MIGRATION IMPORT 1 2 3": "wrong number of arguments",
        "MIGRATION IMPORT 1 5 3 8": "Slot 3 specified multiple times",
        "MIGRATION IMPORT 1 1": "this node is already the owner of the slot range",
        "MIGRATION IMPORT 6000 6000 16000 16000": "slots belong to different source nodes",
        "SLOTFLOW 2 IMPORT NONE PEER ME 1 1": "this node speaks version 1",
        "SLOTFLOW 1 IMPORT NONE PEER ME": "syntax error",
        "SLOTFLOW 1 IMPORT NONE PEER NONE 1 1": "another node has this address",
    }.items():
        with pytest.raises(resp.Error, match="^ERR " + error):
            cluster[0].call("CLUSTER", *(ids.get(word, word) for word in words.split()))
    assert (jobs(cluster[0]), cluster[0].call("CLUSTER", "MIGRATION", "CANCEL", "ALL")) == ([], 0)


@pytest.mark.core
def test_halfway_the_source_alone_has_the_keys(trio: list[harness.Node]) -> None:
    source, target, _ = trio
    fill(source, range(10), 100)
    target.call("CONFIG", "SET", "notify-keyspace-events", "KA")
    with source.client() as blocked, source.client() as listener, target.client() as events:
        blocked.send("BLPOP", "nothing" + TAG, 0)
        listener.call("SSUBSCRIBE", TAG)
        events.call("PSUBSCRIBE", "*")
        with halfway(trio):
            assert source.cluster_info()["cluster_slot_migration_active_tasks"] == "1"
            assert stored(target, range(10)) == 100
            assert [target.call(*words) for words in (["DBSIZE"], ["KEYS", "*"], ["RANDOMKEY"])] == [0, [], None]
            assert target.call("SCAN", 0, "COUNT", 1000)[1] == []
            with pytest.raises(resp.Error, match="I am already migrating slot 5"):
                begin(source, target, 5, 20)
            with pytest.raises(resp.Error, match="part of an atomic migration"):
                target.call("CLUSTER", "SETSLOT", 5, "IMPORTING", source.node_id())
            source.call("MSET", "key-a" + TAG, 1, "key-b" + TAG, 2)
            source.call("RENAME", "key:0" + TAG, "key-a" + TAG)
            before = typed_keys.content(source)
        assert ended(source)["state"] == "success"
        with pytest.raises(resp.Error, match="MOVED 0"):
            blocked.reply()
        assert listener.reply()[0] == b"sunsubscribe"
        assert events.call("PING") == [b"pong", b""]
    assert typed_keys.content(target) == before


@pytest.mark.parametrize("side, words, state, why", [
    (0, "CLUSTER CANCELSLOTMIGRATIONS", "cancelled", "on request"),
    (1, "CLUSTER MIGRATION CANCEL ALL", "failed", "says: cancelled on request"),
    (0, "FLUSHALL", "failed", "of the source have been flushed"),
    (1, "FLUSHALL", "failed", "of the target have been flushed")])
def test_a_job_that_ends_early_leaves_nothing(trio: list[harness.Node], side: int, words: str, state: str,
                                              why: str) -> None:
    source, target, replica = trio
    fill(source, range(10), 100)
    with halfway(trio):
        trio[side].call(*words.split())
        before = typed_keys.content(source)
    job = ended(source)
    assert job["state"] == state and why in job["message"]
    await_that(lambda: stored(target, range(10)) == stored(replica, range(10)) == 0)
    move(source, target, 0, 9)
    assert typed_keys.content(target) == before


def test_a_node_stops_in_the_middle(trio: list[harness.Node]) -> None:
    fill(trio[0], range(10), 100)
    with halfway(trio):
        assert trio[0].terminate() == 0
    assert ended(trio[1])["state"] == "failed"


def test_a_target_without_room_refuses(make_cluster: MakeCluster) -> None:
    source, target = make_cluster(2, appendonly="no")
    typed_keys.call_all(source, [["SET", "%s%d" % (TAG, n), b"x" * 100000] for n in range(200)])
    target.call("CONFIG", "SET", "maxmemory", int(target.info()["used_memory"]) + (5 << 20),
                "maxmemory-policy", "allkeys-random")
    begin(source, target, 0, 0)
    assert "maxmemory" in ended(source)["message"]
    target.call("CONFIG", "SET", "maxmemory", 0)
    move(source, target, 0, 0)
    assert target.call("DBSIZE") == 200


@pytest.mark.parametrize("how", ["MIGRATESLOTS", "IMPORTING", "NODE"])
def test_functions_go_ahead_of_slots(make_cluster: MakeCluster, how: str) -> None:
    source, target = make_cluster(2, **SETTINGS)

    def attempt() -> str:
        if how == "MIGRATESLOTS":
            begin(source, target, 0, 0)
            return str(ended(source)["message"] or "OK")
        with target.client() as client:
            named = source if how == "IMPORTING" else target
            return str(client.pipeline([["CLUSTER", "SETSLOT", 0, how, named.node_id()]])[0])

    for name in ("one", "two"):
        source.call("FUNCTION", "LOAD", LIBRARY % (name, name, 1))
    target.call("FUNCTION", "LOAD", LIBRARY % ("two", "two", 2))
    assert "library 'two' differs" in attempt()
    target.call("FUNCTION", "DELETE", "two")
    target.call("FUNCTION", "LOAD", LIBRARY % ("own", "two", 2))
    assert "Function two already exists" in attempt()
    assert len(target.call("FUNCTION", "LIST")) == 1 and b"[" not in target.call("CLUSTER", "NODES")
    target.call("FUNCTION", "LOAD", "REPLACE", LIBRARY % ("own", "own", 2))
    assert "OK" in attempt()
    assert [target.call("FCALL", name, 0) for name in ("one", "two", "own")] == [1, 1, 2]


@pytest.mark.slow
def test_over_tls_with_a_password_and_a_secret(make_node: Make, tmp_path: pathlib.Path) -> None:
    site = Site(tmp_path / "site")
    source, target = nodes = [make_node(**site.directives(harness.free_port()), tls_replication="yes",
                                        cluster_secret="correct-horse-battery-staple",
                                        cluster_shared_state="no").start() for _ in range(2)]  # masterauth is needed
    clusters.form(nodes)
    before = fill(source, [0], 1000)
    words = ["CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 0, "NODE", target.node_id()]
    with target.client() as admin:
        admin.call("CONFIG", "SET", "requirepass", "sesame")
        source.call(*words)
        assert "masterauth" in ended(source)["message"]
        source.call("CONFIG", "SET", "masterauth", "sesame")
        source.call(*words)
        assert ended(source)["state"] == "success"
        admin.call("CONFIG", "SET", "requirepass", "")
    assert typed_keys.content(target) == before and int(target.info()["tls_handshakes"]) == 2

    # Whoever has no proof is told nothing, and starts no job.
    with socket.create_connection(("127.0.0.1", target.port), 10) as stranger, stranger.makefile("rb") as answers:
        stranger.sendall(("CLUSTER SLOTFLOW 1 EXPORT %s %s %s 0 0\r\n"
                          % ("1" * 40, source.node_id(), target.node_id())).encode())
        assert answers.readline().startswith(b"+CHALLENGE")
        stranger.sendall(struct.pack("<IIQ", 3, 0, 1 << 30))
        assert answers.read() == b""
    assert len(jobs(target)) == 1


@pytest.mark.slow
def test_commands_of_all_kinds_see_nothing_but_moved(make_cluster: MakeCluster) -> None:
    nodes = make_cluster(3, storage_shards=2, **SETTINGS)
    stop = threading.Event()
    script = "redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])"

    def work(tag: str) -> int:
        a, b, count, at = "a" + tag, "b" + tag, 0, 0
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(node.client()) for node in nodes]
            while not stop.is_set():
                write = [["EVAL", script, 2, a, b]] if count % 2 else [["MULTI"], ["INCR", a], ["INCR", b], ["EXEC"]]
                *_, wrote, read = replies = clients[at].pipeline([*write, ["MGET", a, b]])
                assert all(str(one).startswith(("MOVED", "EXECABORT")) for one in replies
                           if isinstance(one, resp.Error)), replies
                count += not isinstance(wrote, resp.Error)
                if isinstance(read, resp.Error):
                    at = [node.port for node in nodes].index(int(str(read).rsplit(":")[-1]))
                else:
                    assert [int(word or 0) for word in read] == [count, count]
        return count

    firsts = [first for first, _ in harness.spread(3)]
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        workers = [pool.submit(work, tag) for tag in tags_of(first + n for first in firsts for n in (0, 1))]
        try:
            for turn in range(12):  # every node gives and takes at once
                for index, first in enumerate(firsts):
                    begin(nodes[(index + turn) % 3], nodes[(index + turn + 1) % 3], first, first + 1)
                for node in nodes:
                    ended(node)
        finally:
            stop.set()
        assert all(worker.result() > 0 for worker in workers)
    assert {job["state"] for node in nodes for job in jobs(node)} == {"success"}


@pytest.mark.slow
def test_client_libraries_notice_nothing(make_cluster: MakeCluster, make_node: Make, tmp_path: pathlib.Path) -> None:
    nodes = make_cluster(3, **SETTINGS)
    new = join(nodes, make_node(**SETTINGS))
    with libraries_at_work(nodes, tmp_path) as groups:
        for node, (first, last) in zip(nodes, harness.spread(3)):
            for source, target in ((node, new), (new, node)):
                move(source, target, first, last)
                groups.await_work(5)
