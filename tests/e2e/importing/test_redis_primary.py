"""REPLICAOF a live Redis 7.0, Redis 8.8 or Valkey 9.1.

FOLLOW_SEED selects other random writes, and FOLLOW_ROUNDS makes the differential test longer.
"""

import concurrent.futures
import contextlib
import os
import pathlib
import signal
import threading

import pytest

import resp
from benchmarks import mixed_data
from conftest import skein_only
from support import harness
from support.redis_primary import (BINARIES, LIBRARY, MakeNode, Writes, attach, await_offset, await_same, everything,
                                   start_primary, start_replica)
from support.replicas import caught_up, follow, linked, replication
from support.tls_site import Site
from support.waits import await_that
from support.wire import Wire

pytestmark = skein_only
SEED = int(os.environ.get("FOLLOW_SEED", 1))
ROUNDS = int(os.environ.get("FOLLOW_ROUNDS", 12))
each_primary = pytest.mark.parametrize("kind", BINARIES)


def syncs(primary: harness.Node) -> tuple[int, int]:
    stats = primary.info("stats")
    return int(stats["sync_full"]), int(stats["sync_partial_ok"])


def attach_under_writes(writes: Writes, ports: dict[harness.Node, int]) -> None:
    attached = threading.Event()

    def write() -> None:
        while not attached.is_set():
            writes.run(10, groups=False)

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            for replica, port in ports.items():
                attach(replica, port)
        finally:
            attached.set()
        writer.result()


@pytest.mark.slow
@each_primary
@pytest.mark.parametrize("diskless, appendonly", [("yes", "yes"), ("no", "no")], ids=["diskless-aof", "disk-memory"])
def test_random_writes_give_what_they_give_on_the_primary_or_its_own_replica(
        make_node: MakeNode, kind: str, diskless: str, appendonly: str) -> None:
    primary = start_primary(make_node, kind, repl_diskless_sync=diskless, repl_backlog_size="64mb",
                            rdb_key_save_delay=300, stream_node_max_entries=3, hz=100)
    reference = start_primary(make_node, kind, stream_node_max_entries=3)
    replica = start_replica(make_node, appendonly=appendonly, client_loops=3)
    chained = start_replica(make_node)
    follow(chained, replica)
    wire = Wire(primary.port)
    with contextlib.closing(Writes(primary, SEED)) as writes:
        writes.run(5000)
        attach_under_writes(writes, {replica: wire.port, reference: primary.port})
        for number in range(ROUNDS):
            writes.run(500)
            if number % 3 == 1:
                wire.cut()
            writes.run(500)
            wire.mend()
            await_offset(primary, reference)
            await_offset(primary, replica)
            await_same(primary, replica, reference)
    assert syncs(primary) == (2, (ROUNDS + 1) // 3)
    await_same(primary, chained, reference)
    if appendonly == "yes":
        replica.kill()
        await_same(primary, replica.start(), reference)


@pytest.mark.core
def test_a_node_follows_redis_and_takes_over(make_node: MakeNode) -> None:
    primary, replica = start_primary(make_node, "redis-7.0"), start_replica(make_node)
    mixed_data.fill(primary.port, 300)
    attach(replica, primary.port)
    primary.call("INCR", "later")
    await_offset(primary, replica)
    replica.call("REPLICAOF", "NO", "ONE")
    assert mixed_data.content([replica]) == mixed_data.content([primary])
    assert replica.call("INCR", "later") == 2


@each_primary
def test_info_role_and_wait_are_as_with_a_redis_replica(make_node: MakeNode, kind: str) -> None:
    primary = start_primary(make_node, kind, repl_ping_replica_period=3600)
    replica = start_replica(make_node, replica_announce_ip="replica.example")
    attach(replica, primary.port)
    with primary.client() as client:
        for number in range(200):  # Periodic acknowledgements alone would take 20 seconds.
            client.call("SET", "k", number)
            assert client.call("WAIT", 1, 0) == 1
            assert replica.call("GET", "k") == b"%d" % number
    await_offset(primary, replica)
    theirs, ours = replication(primary), replication(replica)
    assert theirs["slave0"].startswith("ip=replica.example,port=%d,state=online," % replica.port)
    expected = {"role": "slave", "master_protocol": "psync", "replication_stopped": "0", "master_sync_in_progress": "0",
                "master_replid": theirs["master_replid"], "second_repl_offset": "-1"}
    expected |= dict.fromkeys(("master_repl_offset", "slave_repl_offset", "slave_read_repl_offset"),
                              theirs["master_repl_offset"])
    assert {name: ours[name] for name in expected} == expected
    assert replica.call("ROLE") == [b"slave", b"127.0.0.1", primary.port, b"connected",
                                    int(theirs["master_repl_offset"])]
    assert replica.call("REPLICAOF", "127.0.0.1", primary.port) == b"OK Already connected to specified master"
    assert replica.call("CLIENT", "KILL", "TYPE", "master") == 1
    await_that(lambda: syncs(primary) == (1, 1) and linked(replica))


@each_primary
def test_partial_resynchronization_after_the_primarys_failover(make_node: MakeNode, kind: str) -> None:
    primary, successor = start_primary(make_node, kind), start_primary(make_node, kind)
    replica = start_replica(make_node)
    attach(successor, primary.port)
    attach(replica, primary.port)
    with primary.client() as client:
        client.pipeline([("SELECT", 5), ("INCR", "n")])
        assert client.call("WAIT", 2, 0) == 2
    primary.kill()
    await_that(lambda: not linked(replica) and not linked(successor))
    successor.call("REPLICAOF", "NO", "ONE")
    successor.call("INCR", "later")
    attach(replica, successor.port)
    await_same(successor, replica)
    assert syncs(successor) == (0, 1)
    for name in ("master_replid", "master_replid2", "second_repl_offset"):
        assert replication(replica)[name] == replication(successor)[name]


@pytest.mark.extras
def test_a_replica_of_redis_as_the_primary_gives_the_selected_database(make_node: MakeNode) -> None:
    primary, middle, replica = start_primary(make_node), start_primary(make_node), start_replica(make_node)
    attach(middle, primary.port)
    with primary.client() as client:
        client.pipeline([("SELECT", 5), ("INCR", "n"), ("WAIT", 1, 0)])
        attach(replica, middle.port)
        client.call("INCR", "n")  # without another SELECT in the stream
    await_same(primary, replica)


@pytest.mark.extras
def test_a_redis_replica_of_the_node_follows_a_change_of_primary(make_node: MakeNode) -> None:
    first, second, last = (start_primary(make_node) for _ in range(3))
    replica = start_replica(make_node)
    attach(last, replica.port)
    for primary in (first, second):
        primary.call("SET", "in-rdb", primary.port)
        attach(replica, primary.port)
        primary.call("SET", "in-stream", primary.port, "EX", 1000)
        await_same(primary, last)


@pytest.mark.extras
def test_only_the_primary_expires_keys(make_node: MakeNode) -> None:
    primary, replica = start_primary(make_node), start_replica(make_node)
    primary.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    primary.call("SET", "in-rdb", 1, "PX", 1)
    attach(replica, primary.port)
    replica.freeze()
    primary.call("SET", "renewed", 1, "PX", 500)
    with primary.client() as client:
        client.pipeline([("INCR", "renewed"), ("PERSIST", "renewed"), ("SET", "clock", 1, "PX", 500)])
    await_that(lambda: primary.call("EXISTS", "clock") == 0)
    replica.process.send_signal(signal.SIGCONT)
    await_offset(primary, replica)
    assert replica.call("MGET", "renewed", "in-rdb") == [b"2", None] and replica.call("DBSIZE") == 2
    assert replica.call("OBJECT", "IDLETIME", "renewed") < 1000
    primary.call("GET", "in-rdb")
    await_offset(primary, replica)
    assert replica.call("DBSIZE") == 1


@pytest.mark.extras
def test_messages_notifications_and_functions_reach_the_replicas_clients(make_node: MakeNode) -> None:
    primary, replica = start_primary(make_node), start_replica(make_node, notify_keyspace_events="EA", client_loops=2)
    reader = "#!lua name=%s\nredis.register_function{function_name='%s', flags={'no-writes'}, callback=function() end}"
    primary.call("FUNCTION", "LOAD", reader % ("early", "early"))
    replica.call("FUNCTION", "LOAD", LIBRARY % ("own", "own", 1))
    attach(replica, primary.port)
    with replica.client() as listener:
        listener.pipeline([("SUBSCRIBE", "news"), ("SUBSCRIBE", "__keyevent@0__:set"), ("SSUBSCRIBE", "sharded")])
        for words in (("PUBLISH", "news", "a"), ("SET", "b", 1), ("SPUBLISH", "sharded", "c")):
            primary.call(*words)
        assert [listener.reply()[2] for _ in range(3)] == [b"a", b"b", b"c"]
    primary.call("FUNCTION", "LOAD", reader % ("late", "late"))
    await_same(primary, replica)
    assert [replica.call("FCALL_RO", name, 0) for name in ("early", "late")] == [None, None]


@pytest.mark.extras
def test_promotion_makes_a_writable_primary_that_keeps_its_replicas(make_node: MakeNode) -> None:
    primary = start_primary(make_node)
    replica, chained = start_replica(make_node, appendonly="yes"), start_replica(make_node, appendonly="yes")
    attach(replica, primary.port)
    follow(chained, replica)
    primary.call("SET", "k", 1)
    await_offset(primary, replica)
    with pytest.raises(resp.Error, match="READONLY"):
        replica.call("INCR", "k")
    assert replica.call("REPLICAOF", "NO", "ONE") == b"OK"
    assert replica.call("INCR", "k") == 2 and "master_protocol" not in replication(replica)
    replica.call("SET", "brief", 1, "PX", 1)
    await_that(lambda: replica.call("DBSIZE") == 1)
    caught_up(replica, chained)
    assert chained.call("GET", "k") == b"2" and syncs(replica)[0] == 1
    replica.kill()
    assert replica.start().call("GET", "k") == b"2"


@pytest.mark.parametrize("other", ["promoted", "skein"])
@pytest.mark.extras
def test_data_that_has_changed_meanwhile_gets_a_full_synchronization(make_node: MakeNode, other: str) -> None:
    primary, replica = start_primary(make_node), start_replica(make_node)
    primary.call("SET", "k", "redis")
    attach(replica, primary.port)
    if other == "promoted":
        replica.call("REPLICAOF", "NO", "ONE")
        replica.call("SET", "k", "own")
    else:
        attach(replica, start_replica(make_node).port)
    attach(replica, primary.port)
    await_same(primary, replica)
    assert syncs(primary) == (2, 0)


@pytest.mark.extras
def test_the_aof_can_be_switched_and_rewritten_while_the_link_stays_up(make_node: MakeNode) -> None:
    primary, replica, chained = start_primary(make_node), start_replica(make_node), start_replica(make_node)
    reference = start_primary(make_node)
    attach(reference, primary.port)
    attach(replica, primary.port)
    follow(chained, replica)

    def idle() -> bool:
        state = replica.info("persistence")
        return state["aof_rewrite_in_progress"] == state["aof_rewrite_scheduled"] == "0"

    with contextlib.closing(Writes(primary, SEED)) as writes:
        for words in ("CONFIG SET appendonly yes", "CONFIG SET appendonly no", "CONFIG SET appendonly yes",
                      "BGREWRITEAOF"):
            replica.call(*words.split())
            writes.run(500, groups=False)
            await_that(idle)
            await_offset(primary, reference)
            await_same(primary, chained, reference)
    assert syncs(primary) == (2, 0)
    replica.kill()
    replica.directives["appendonly"] = "yes"
    await_same(primary, replica.start(), reference)


@pytest.mark.extras
def test_a_restarted_replica_serves_its_log_until_the_primary_is_back(make_node: MakeNode) -> None:
    primary = start_primary(make_node)
    wire = Wire(primary.port)
    primary.call("SET", "in-rdb", 1)
    replica = start_replica(make_node, appendonly="yes", replicaof=("127.0.0.1", wire.port))
    await_that(lambda: linked(replica))
    primary.call("SET", "in-stream", 1)
    await_same(primary, replica)
    before = everything(replica)
    wire.cut()
    assert replica.terminate() == 0
    primary.call("SET", "missed", 1)
    assert everything(replica.start()) == before
    wire.mend()
    await_same(primary, replica)


@each_primary
def test_password_and_user(make_node: MakeNode, kind: str) -> None:
    primary, replica = start_primary(make_node, kind), start_replica(make_node)
    with primary.client() as admin:
        admin.call("SET", "k", 1)
        admin.call("ACL", "SETUSER", "copier", "on", ">other", "+replconf")
        admin.call("CONFIG", "SET", "requirepass", "secret")
        replica.call("REPLICAOF", "127.0.0.1", primary.port)
        for user, password, error in (("", "", "NOAUTH"), ("", "wrong", "WRONGPASS"), ("copier", "other", "NOPERM")):
            replica.call("CONFIG", "SET", "masteruser", user, "masterauth", password)
            await_that(lambda: error in replication(replica).get("flow0_error", ""), lambda: str(replication(replica)))
        admin.call("ACL", "SETUSER", "copier", "+psync")
        await_that(lambda: replica.call("GET", "k") == b"1")
        replica.call("CONFIG", "SET", "masteruser", "", "masterauth", "secret")
        admin.call("ACL", "DELUSER", "copier")
        admin.call("SET", "k", 2)
        await_that(lambda: replica.call("GET", "k") == b"2")


@pytest.mark.slow
@each_primary
@pytest.mark.parametrize("diskless", ["yes", "no"])
def test_tls(make_node: MakeNode, tmp_path: pathlib.Path, kind: str, diskless: str) -> None:
    site, port = Site(tmp_path / "site"), harness.free_port()
    primary = start_primary(make_node, kind, repl_diskless_sync=diskless, **site.directives(port))
    replica = start_replica(make_node, tls_replication="yes", **site.directives(0))
    primary.call("SET", "in-rdb", os.urandom(12 << 20))
    attach(replica, port)
    with primary.client() as client:
        for size in (1, 17000, 300000, 12 << 20):
            client.call("SET", size, os.urandom(size))
            assert client.call("WAIT", 1, 0) == 1
    await_same(primary, replica)


@pytest.mark.parametrize("load", ["disabled", "on-empty-db"])
@pytest.mark.extras
def test_diskless_loading_asks_for_an_uncompressed_file(make_node: MakeNode, load: str) -> None:
    primary = start_primary(make_node, repl_diskless_sync="yes")
    primary.call("SET", "key", "x" * 1000000)
    replica = start_replica(make_node, repl_diskless_load=load)
    attach(replica, primary.port)
    assert replica.call("STRLEN", "key") == 1000000
    assert (int(replica.info("stats")["total_net_repl_input_bytes"]) < 1000000) == (load == "disabled")
