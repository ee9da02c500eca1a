"""A replica of Redis or Valkey when the primary sends what it cannot apply, or the link, the disk or the node fails."""

import os
import pathlib
import signal
import socket
from typing import Any, Iterator

import pytest

import faulty_disk
import resp
from conftest import skein_only
from support import harness
from support.redis_primary import MakeNode, attach, await_offset, await_same, everything, start_primary, start_replica
from support.replicas import held_keys, linked, replication
from support.scripted_primary import EMPTY_RDB, await_error, await_stop, full_sync, scripted_link
from support.waits import await_that
from support.wire import Wire

pytestmark = skein_only
MULTI, EXEC = resp.encode("MULTI"), resp.encode("EXEC")
each_log = pytest.mark.parametrize("appendonly", ["yes", "no"])


@pytest.fixture
def listener() -> Iterator[socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield server


@pytest.mark.extras
def test_a_command_on_an_unsupported_type_stops_replication_until_replicaof(make_node: MakeNode) -> None:
    primary, replica = start_primary(make_node), start_replica(make_node)
    attach(replica, primary.port)
    with primary.client() as client:
        client.call("SET", "before", 1)
        assert client.call("WAIT", 1, 0) == 1
        client.pipeline([["MULTI"], ["SET", "beside", 1], ["ARSET", "seats", 0, "x"], ["EXEC"], ["SET", "after", 1]])
        await_stop(replica, "'ARSET seats'")
        assert client.call("WAIT", 1, 300) == 0
    assert replica.call("KEYS", "*") == [b"before"]
    stats = primary.info("stats")
    assert (stats["sync_full"], stats["sync_partial_ok"]) == ("1", "0")

    assert replica.call("REPLICAOF", "127.0.0.1", primary.port) == b"OK"
    await_stop(replica, "key 'seats'")
    assert replica.call("KEYS", "*") == [b"before"]
    primary.call("DEL", "seats")
    attach(replica, primary.port)
    await_same(primary, replica)
    assert replication(replica)["replication_stopped"] == "0"


@pytest.mark.parametrize("command", ["XADD k ACKED MAXLEN 5 * f v", "SORT l BY w* ALPHA LIMIT 0 1 STORE k"])
@pytest.mark.extras
def test_a_command_whose_result_can_differ_is_logged_once(make_node: MakeNode, command: str) -> None:
    primary, replica = start_primary(make_node), start_replica(make_node)
    attach(replica, primary.port)
    for commands, warnings in ((["RPUSH l 1 2", "SORT l STORE d", "XADD s MAXLEN 5 * acked v"], 0), ([command] * 2, 1)):
        for each in commands:
            primary.call(*each.split())
        await_offset(primary, replica)
        assert replica.log_text().count("can differ from the primary's") == warnings


@pytest.mark.extras
def test_skip_unsupported_keys_lists_them_and_replicates_the_rest(make_node: MakeNode) -> None:
    primary, replica = start_primary(make_node), start_replica(make_node, skip_unsupported_keys="yes")
    primary.call("ARSET", "early", 0, "x")
    attach(replica, primary.port)
    with primary.client() as client:
        client.pipeline([["MULTI"], ["ARSET", "late", 0, "x"], ["SET", "k", 1], ["EXEC"]])
    await_offset(primary, replica)
    assert replica.call("KEYS", "*") == [b"k"]
    assert "skipped key 'early'" in replica.log_text() and "skipped key 'late'" in replica.log_text()


@each_log
@pytest.mark.extras
def test_a_database_that_the_replica_lacks_stops_replication(make_node: MakeNode, appendonly: str) -> None:
    primary, replica = start_primary(make_node), start_replica(make_node, databases=4, appendonly=appendonly)
    attach(replica, primary.port)
    with primary.client() as client:
        client.pipeline([["SELECT", 9], ["SET", "k", 1]])
    await_stop(replica, "'SELECT 9' cannot be applied: the data is in database 9")
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    await_stop(replica, "the primary's RDB file")
    assert replica.call("REPLICAOF", "NO", "ONE") == b"OK" and replica.call("INCR", "k") == 1


@pytest.mark.parametrize("sent, text", [
    (resp.encode("LPUSH", "k", "x"), "WRONGTYPE"), (resp.encode("NO\x1bSUCH", "k"), "'NO\\x1bSUCH k'"),
    (b"+OK\r\n", "not a command"), (EXEC, "EXEC without MULTI")], ids=["error", "unknown", "garbage", "exec"])
def test_nothing_is_applied_after_a_bad_command(make_node: MakeNode, listener: socket.socket, sent: bytes,
                                                text: str) -> None:
    replica = start_replica(make_node, replicaof=listener.getsockname())
    good = resp.encode("SET", "k", 1)
    with scripted_link(listener, full_sync() + good + sent + resp.encode("DEL", "k")):
        await_stop(replica, text)
    assert replica.call("GET", "k") == b"1"
    assert replication(replica)["master_repl_offset"] == str(100 + len(good))


def test_L20_a_transaction_is_applied_and_logged_whole(make_node: MakeNode, listener: socket.socket) -> None:
    replica = start_replica(make_node, appendonly="yes", replicaof=listener.getsockname())
    select, half = resp.encode("SELECT", 0), MULTI + resp.encode("INCR", "a")
    with scripted_link(listener, full_sync() + select + half):
        await_that(lambda: replication(replica)["slave_read_repl_offset"] == str(100 + len(select + half)))
        assert replica.call("DBSIZE") == 0
    with scripted_link(listener, b"+CONTINUE\r\n" + half + resp.encode("INCR", "b") + EXEC) as (_, asked):
        assert asked == [b"a" * 40, b"%d" % (101 + len(select))]
        await_that(lambda: replica.call("MGET", "a", "b") == [b"1", b"1"])
    replica.kill()
    log, = (replica.folder / "appendonlydir").rglob("incr.*")
    os.truncate(log, log.read_bytes().rindex(b"\r\nb\r\n"))
    assert replica.start().call("DBSIZE") == 0


def test_a_silent_primary_is_given_up_after_repl_timeout(make_node: MakeNode, listener: socket.socket) -> None:
    replica = start_replica(make_node, repl_timeout=1, replicaof=listener.getsockname())
    with scripted_link(listener, full_sync()), scripted_link(listener, b"-LOADING\r\n") as (_, asked):
        assert asked == [b"a" * 40, b"101"] and "repl-timeout" in replica.log_text()


def test_a_corrupt_rdb_file_leaves_the_data(make_node: MakeNode, listener: socket.socket) -> None:
    replica = start_replica(make_node)
    replica.call("SET", "own", 1)
    replica.call("REPLICAOF", *listener.getsockname())
    with scripted_link(listener, full_sync(EMPTY_RDB[:-1] + b"x")):
        await_stop(replica, "checksum")
    replica.call("REPLICAOF", "NO", "ONE")
    assert replica.call("GET", "own") == b"1"


@pytest.mark.extras
def test_cluster_secret_rules_out_a_redis_primary(make_node: MakeNode) -> None:
    primary, replica = start_primary(make_node), start_replica(make_node, cluster_secret=os.urandom(16).hex())
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    await_error(replica, "cannot prove cluster-secret")


def with_keys(make_node: MakeNode, **directives: Any) -> harness.Node:
    primary = start_primary(make_node, rdbcompression="no", **directives)
    primary.call("DEBUG", "POPULATE", 2000, "key", 1000)
    return primary


@each_log
@pytest.mark.parametrize("diskless", ["yes", "no"])
@pytest.mark.parametrize("then", ["mend", "promote"])
@pytest.mark.extras
def test_an_interrupted_full_synchronization_leaves_the_data(make_node: MakeNode, appendonly: str, diskless: str,
                                                             then: str) -> None:
    primary = with_keys(make_node, repl_diskless_sync=diskless)
    replica = start_replica(make_node, appendonly=appendonly)
    replica.call("SET", "own", 1)
    wire = Wire(primary.port)
    wire.limit = 1000000
    replica.call("REPLICAOF", "127.0.0.1", wire.port)
    await_that(lambda: int(replication(replica).get("master_sync_read_bytes", 0)) > 900000)
    state = replication(replica)
    assert (state["master_link_status"], state["master_sync_in_progress"]) == ("down", "1")
    assert (int(state["master_sync_total_bytes"]) > 2000000) == (diskless == "no")
    assert replica.call("ROLE")[3] == b"sync" and held_keys(replica) == 1
    if then == "promote":
        assert replica.call("REPLICAOF", "NO", "ONE") == b"OK"
        assert replica.call("INCR", "own") == 2 and replica.call("DBSIZE") == 1
        await_that(lambda: not list(replica.folder.glob("temp-*")))
    wire.cut()
    wire.limit = None
    if then == "mend":
        await_that(lambda: replication(replica)["master_sync_in_progress"] == "0")
        assert not linked(replica) and held_keys(replica) == 1
        wire.mend()
        await_same(primary, replica)
        assert (replica.folder / "before-sync").exists() == (appendonly == "yes")


@pytest.mark.parametrize("point, replaced", [("reload.base-synced", False), ("reload.folder-synced", False),
                                             ("reload.listed", True), ("reload.old-removed", True)])
@pytest.mark.extras
def test_L12_a_crash_in_a_full_synchronization_leaves_the_old_data_or_the_new(make_node: MakeNode, point: str,
                                                                              replaced: bool) -> None:
    primary, replica = with_keys(make_node), make_node(cluster_enabled="no", appendonly="yes")
    replica.environment["SKEIN_KILL_AT"] = point
    replica.start().call("SET", "own", 1)
    expected = everything(primary if replaced else replica)
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    assert replica.wait() == -signal.SIGKILL
    replica.environment.clear()
    assert everything(replica.start()) == expected


def on_faulty_disk(make_node: MakeNode, library: pathlib.Path) -> tuple[harness.Node, faulty_disk.Disk]:
    replica = make_node(cluster_enabled="no", appendonly="yes", auto_aof_rewrite_percentage=0)
    disk = faulty_disk.Disk(library, replica.folder, replica.folder / "control")
    replica.environment = disk.environment()
    return replica.start(), disk


@pytest.mark.extras
def test_a_full_disk_delays_replication_and_loses_nothing(make_node: MakeNode, faulty_calls: pathlib.Path) -> None:
    primary = with_keys(make_node)
    replica, disk = on_faulty_disk(make_node, faulty_calls)
    replica.call("SET", "own", 1)
    disk.set("pwritev fail 28")
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    await_error(replica, "No space left")
    assert held_keys(replica) == 1
    disk.set()
    await_offset(primary, replica)

    disk.set("pwritev fail 28")
    primary.call("INCR", "n")
    await_that(lambda: replica.info("persistence")["aof_last_write_status"] == "err")
    with primary.client() as client:
        client.call("INCR", "n")
        assert client.call("WAIT", 1, 300) == 0
        disk.set()
        assert client.call("WAIT", 1, 0) == 1
    await_same(primary, replica)


@pytest.mark.unsanitized
@pytest.mark.extras
def test_memory_is_bounded_when_the_primary_is_faster_than_the_disk(make_node: MakeNode,
                                                                    faulty_calls: pathlib.Path) -> None:
    primary = start_primary(make_node, client_output_buffer_limit="replica 0 0 0")
    replica, disk = on_faulty_disk(make_node, faulty_calls)
    attach(replica, primary.port)
    before = replica.memory()
    disk.set("pwritev delay 60000")
    with primary.client() as client:
        for number in range(400):
            client.call("SET", "k", bytes([number % 256]) * (1 << 20))
        assert client.call("WAIT", 1, 2000) == 0
        assert replica.memory() - before < 150 << 20
        disk.set()
        await_offset(primary, replica)
    await_same(primary, replica)
