"""Redis 7.0, Redis 8.8 and Valkey 9.1 as replicas of a node."""

import concurrent.futures
import contextlib
import os
import pathlib
import socket
from collections.abc import Callable, Iterator
from typing import Any, BinaryIO

import pytest

import launcher
import resp
from conftest import skein_only
from support import clusters, harness, random_writes, replicas, typed_keys
from support.redis_replicas import await_caught_up, state
from support.tls_site import Site
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
Make = Callable[..., harness.Node]
Follow = Callable[..., launcher.Server]
SHARDED = {"cluster_bootstrap": "yes", "client_loops": 2, "storage_shards": 3, "cluster_databases": 16}


@pytest.fixture
def follow(tmp_path: pathlib.Path) -> Iterator[Follow]:
    """follow(peer, node) starts a replica. It exits if a command of its primary fails."""
    with contextlib.ExitStack() as stack:
        def start(peer: str, node: harness.Node, **directives: Any) -> launcher.Server:
            return stack.enter_context(launcher.Server(
                random_writes.binary(peer), tmp_path / peer, replicaof=("127.0.0.1", node.port),
                propagation_error_behavior="panic", **directives))

        yield start


def start(make_node: Make, sharded: bool = False, **directives: Any) -> harness.Node:
    node = make_node(**(SHARDED if sharded else {"cluster_enabled": "no"}), **directives).start()
    if sharded:
        node.await_state("ok")
    return node


def full_syncs(node: harness.Node) -> int:
    return int(node.info("stats")["sync_full"])


@pytest.mark.parametrize("layout", ["standalone", "sharded", "replica"])
@pytest.mark.parametrize("peer", random_writes.PEERS)
def test_random_writes_have_the_same_result(make_node: Make, follow: Follow, peer: str, layout: str) -> None:
    primary = source = start(make_node, layout == "sharded", appendonly="yes" if layout == "sharded" else "no")
    if layout == "replica":
        source = start(make_node)
        replicas.follow(source, primary)
    with contextlib.closing(random_writes.Writer(primary, random_writes.LACKS[peer])) as writer:
        writer.write(3000)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            during_the_sync = pool.submit(writer.write, 3000)
            replica = follow(peer, source)
            during_the_sync.result()
        await_caught_up(source, replica)
        for _ in range(random_writes.WRITES // 1000):
            writer.write(1000)
            random_writes.assert_same(primary, replica)
    await_caught_up(source, replica)
    assert full_syncs(source) == 1
    assert replica.info("stats")["unexpected_error_replies"] == "0"


@pytest.mark.parametrize("peer", random_writes.PEERS)
@pytest.mark.extras
def test_restored_values_and_libraries(make_node: Make, follow: Follow, peer: str) -> None:
    """The payloads are those of Redis 8.8, which the other two cannot read."""
    node, other = start(make_node), start(make_node)
    replica = follow(peer, node)
    await_caught_up(node, replica)
    with launcher.Server(random_writes.binary("redis-8.8"), other.folder / "source") as source:
        keys = typed_keys.names(12)
        typed_keys.fill(source, keys)
        for name in "ab":
            source.call("FUNCTION", "LOAD", f"#!lua name={name}\nredis.register_function('{name}', function() end)")
        for key in keys:
            node.call("RESTORE", key, 1000000, source.call("DUMP", key))
        for policy in ("APPEND", "REPLACE", "FLUSH"):
            node.call("FUNCTION", "RESTORE", source.call("FUNCTION", "DUMP"), policy)
    await_caught_up(node, replica)
    random_writes.assert_same(node, replica)
    assert full_syncs(node) == 1


FEATURES = {"hash field TTLs": ["HSET k f v", "HEXPIRE k 1000 FIELDS 1 f"],
            "idempotent producers": ["XADD k 1-1 f v", "XADD k IDMP p m * f v"],
            "entries released by XNACK": ["XADD k 1-1 f v", "XGROUP CREATE k g 0", "XNACK k g FAIL IDS 1 1-1 FORCE"]}


@pytest.mark.parametrize("peer, feature", [("redis-7.0", feature) for feature in FEATURES] + [
    ("valkey-9.1", feature) for feature in FEATURES if "TTL" not in feature])
def test_an_unknown_feature_stops_replication(make_node: Make, follow: Follow, peer: str, feature: str) -> None:
    node = start(make_node)
    replica = follow(peer, node)
    *harmless, fatal = (command.split() for command in FEATURES[feature])
    typed_keys.call_all(node, harmless)
    await_caught_up(node, replica)
    before = random_writes.picture(replica)
    typed_keys.call_all(node, [fatal, ["SET", "later", 1]])
    message = "the replica cannot hold key 'k': " + feature
    replica.await_condition(lambda: message in replica.log_text(), "is not told why")
    # The next attempt that gets as far as the RDB is refused too.
    node.await_condition(lambda: node.log_text().count(message) >= 2, "does not log the refusals")
    assert message in node.info("replication")["sync_last_refusal"]
    assert replica.info("replication")["master_link_status"] == "down"
    assert random_writes.picture(replica) == before
    assert "Retrying with SYNC" not in replica.log_text()

    node.call("DEL", "k")
    await_caught_up(node, replica)
    random_writes.assert_same(node, replica)


def test_a_flush_of_many_keys_in_several_storage_shards(make_node: Make, follow: Follow) -> None:
    node = start(make_node, sharded=True)
    typed_keys.call_all(node, [["MSET", *(word for n in range(1000) for word in ("{a}%d-%d" % (batch, n), 1))]
                               for batch in range(70)])
    replica = follow("redis-7.0", node)
    await_caught_up(node, replica)
    typed_keys.call_all(node, [["FLUSHALL"], ["SET", "after", 1]])
    node.await_condition(lambda: full_syncs(node) == 2, "does not synchronize again")
    await_caught_up(node, replica)
    assert replica.call("KEYS", "*") == [b"after"]


@pytest.mark.extras
def test_a_script_in_several_storage_shards_and_databases(make_node: Make, follow: Follow) -> None:
    node = start(make_node, sharded=True)
    replica = follow("redis-8.8", node)
    await_caught_up(node, replica)
    node.call("SET", "old", 1)
    node.call("EVAL", "redis.call('FLUSHALL') for i=1,20 do redis.call('SELECT', i % 7) redis.call('INCR', i) end", 0)
    node.call("SET", "new", 1)
    await_caught_up(node, replica)
    random_writes.assert_same(node, replica)
    assert replica.info("commandstats")["cmdstat_exec"].startswith("calls=1,")


@pytest.mark.extras
def test_slots_that_come_and_go(make_node: Make, follow: Follow) -> None:
    nodes = [make_node(client_loops=2, storage_shards=2 + n, cluster_databases=16) for n in range(2)]
    clusters.form(nodes)
    with contextlib.closing(random_writes.Writer(nodes[0], "FLUSH")) as writer:
        writer.write(8000)
    replica = follow("redis-8.8", nodes[1])
    await_caught_up(nodes[1], replica)
    assert len(random_writes.picture(nodes[0])) > 10
    for source, target in (nodes, nodes[::-1]):
        source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 8191, "NODE", target.node_id())
        await_that(lambda: not source.info("keyspace"))
        await_caught_up(nodes[1], replica)
        random_writes.assert_same(nodes[1], replica)
    assert full_syncs(nodes[1]) == 1


def test_a_database_that_the_replica_lacks_is_not_mistaken_for_another(make_node: Make, follow: Follow) -> None:
    node = start(make_node, databases=32)
    replica = follow("redis-7.0", node)
    await_caught_up(node, replica)
    typed_keys.call_all(node, [["SELECT", 20], ["SET", "a", 1]])
    assert replica.wait() == 1
    assert "more than 16 databases" in replica.log_text()


@pytest.mark.extras
def test_timeouts_on_both_sides(make_node: Make, follow: Follow) -> None:
    node = start(make_node, repl_ping_replica_period=1, repl_timeout=3, rdbcompression="no",
                 snapshot_max_rate=400000)
    typed_keys.call_all(node, [["SET", key, "x" * 10000] for key in typed_keys.names(240)])
    replica = follow("valkey-9.1", node, repl_timeout=3)  # The RDB takes twice as long.
    await_caught_up(node, replica)
    offset = int(state(node)["offset"])
    ping = len(resp.encode("PING"))
    node.await_condition(lambda: int(state(node)["offset"]) >= offset + 5 * ping, "does not get PINGs acknowledged")
    assert full_syncs(node) == 1
    replica.freeze()
    node.await_condition(lambda: "has not acknowledged" in node.log_text() and not state(node), "keeps a dead replica")


@pytest.mark.extras
def test_the_replica_keeps_its_data_while_the_node_replaces_its_own(make_node: Make, follow: Follow) -> None:
    node, primary = start(make_node), start(make_node)
    node.call("SET", "old", 1)
    primary.call("SET", "new", 1)
    replica = follow("redis-8.8", node)
    await_caught_up(node, replica)
    replicas.follow(node, primary)
    random_writes.assert_same(primary, replica)
    assert "cmdstat_flushall" not in replica.info("commandstats")


@pytest.mark.parametrize("peer", random_writes.PEERS)
def test_a_replica_logs_in_over_tls(make_node: Make, tmp_path: pathlib.Path, peer: str) -> None:
    site, port = Site(tmp_path / "site"), harness.free_port()
    node = start(make_node, **site.directives(port))
    node.call("ACL", "SETUSER", "copier", "on", ">secret", "+psync", "+replconf", "+ping")
    node.call("SET", "in-rdb", os.urandom(3 << 20))
    with launcher.Server(random_writes.binary(peer), tmp_path / peer, replicaof=("127.0.0.1", port),
                         tls_replication="yes", masteruser="copier", masterauth="wrong",
                         **site.directives(0)) as replica:
        replica.await_condition(lambda: "WRONGPASS" in replica.log_text(), "is not refused")
        assert replica.call("DBSIZE") == 0
        replica.call("CONFIG", "SET", "masterauth", "secret")
        await_caught_up(node, replica)
        node.call("SET", "in-stream", os.urandom(3 << 20))
        random_writes.assert_same(node, replica)


MODULE_WRITES = {"ReJSON": ("JSON.SET", "order", "$", "{}"), "bf": ("BF.ADD", "order", "item")}


@pytest.mark.core
@pytest.mark.parametrize("module", MODULE_WRITES)
@pytest.mark.parametrize("peer", random_writes.PEERS)
def test_a_replica_without_a_module_is_not_in_sync(make_node: Make, tmp_path: pathlib.Path, peer: str,
                                                   module: str) -> None:
    node = start(make_node, rdb_dialect=peer.split("-")[0])  # It decides how a Bloom filter hashes.
    node.call("SET", "earlier", 1)
    with launcher.Server(random_writes.binary(peer), tmp_path / peer, replicaof=("127.0.0.1", node.port)) as replica:
        await_caught_up(node, replica)
        typed_keys.call_all(node, [list(MODULE_WRITES[module]), ["SET", "later", 1]])

        def refused_twice() -> bool:  # in the stream, and then in the snapshot
            assert (state(node).get("state"), state(node).get("pending_bytes")) != ("online", "0")
            return node.log_text().count("it lacks the %s module" % module) >= 2

        node.await_condition(refused_twice, "does not refuse the replica")
        assert "order" in node.info("replication")["sync_last_refusal"]
        node.call("ACL", "SETUSER", "app", "on", ">pw", "~app:*", "+@all")
        with node.client() as restricted:
            restricted.call("AUTH", "app", "pw")
            assert b"sync_last_refusal:(redacted)" in restricted.call("INFO", "replication")
        assert replica.info("replication")["master_link_status"] == "down" and replica.call("KEYS", "*") == [b"earlier"]
        assert node.call("WAIT", 1, 1) == 0 and node.call("ROLE")[2] == []
        node.call("DEL", "order")
        await_caught_up(node, replica)
        assert replica.call("GET", "later") == b"1"


@pytest.mark.parametrize("peer", random_writes.PEERS)
def test_a_replica_that_cannot_load_a_module_value_is_never_online(make_node: Make, tmp_path: pathlib.Path,
                                                                   peer: str) -> None:
    node = start(make_node)
    with launcher.Server(random_writes.binary(peer), tmp_path / peer) as replica:
        node.call(*MODULE_WRITES["ReJSON"])
        replica.call("REPLICAOF", "127.0.0.1", node.port)

        def failed() -> bool:
            assert state(node).get("state") != "online"
            return "ReJSON-RL" in replica.log_text() and not state(node)

        node.await_condition(failed, "keeps the replica")


@pytest.mark.parametrize("peer", random_writes.PEERS)
def test_a_replica_that_has_the_commands_of_a_module_stays_connected(make_node: Make, follow: Follow,
                                                                     peer: str) -> None:
    node = start(make_node)
    # The renamed commands stand in for the module.
    replica = follow(peer, node, rename_command=("TYPE", "JSON.TYPE", "--rename-command", "HSET", "JSON.SET"))
    await_caught_up(node, replica)
    node.call(*MODULE_WRITES["ReJSON"])
    await_caught_up(node, replica)
    assert replica.call("KEYS", "*") == [b"order"] and full_syncs(node) == 1


def handshake(node: harness.Node, *options: str) -> BinaryIO:
    with socket.create_connection(("127.0.0.1", node.port), 10) as connection:
        connection.sendall(resp.encode("REPLCONF", "listening-port", 1, *options))
        stream = connection.makefile("rb")
        assert stream.readline() == b"+OK\r\n"
        connection.sendall(resp.encode("PSYNC", "?", -1))
        return stream


def test_a_redis_8_that_does_not_load_the_rdb_gets_an_older_version(make_node: Make) -> None:
    node = start(make_node)
    ids = set()
    for options, head in [("capa rdb-channel-repl", "REDIS00%d" % version) for version in (14, 13, 12)] + [
            ("capa psync2", "REDIS0010"), ("version 8.1.0", "REDIS0011"), ("version 9.1.0", "VALKEY080")]:
        with handshake(node, *options.split()) as stream:
            lines = (line for line in stream if line.strip())
            ids.add(next(lines).split()[1])
            assert stream.read(int(next(lines)[1:]))[:9] == head.encode()
        await_that(lambda: not state(node))
    assert len(ids) == 6
