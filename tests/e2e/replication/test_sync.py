"""SYNC, PSYNC and REPLCONF, as redis-cli uses them."""

import concurrent.futures
import os
import pathlib
import subprocess
import threading
from collections.abc import Callable

import pytest

import launcher
import peers
import resp
from conftest import skein_only
from support import harness, replicas, typed_keys
from support.sync_stream import ask, read_bulk, read_change
from support.waits import await_that

pytestmark = skein_only
Make = Callable[..., harness.Node]


@pytest.fixture(params=["yes", "no"], ids=["appendonly", "memory"])
def node(request: pytest.FixtureRequest, make_node: Make) -> harness.Node:
    made = make_node(cluster_bootstrap="yes", client_loops=2, storage_shards=3, appendonly=request.param)
    made.start().await_state("ok")
    return made


def listed(node: harness.Node) -> int:
    return len(node.call("CLIENT", "LIST", "TYPE", "replica").splitlines())


@pytest.mark.extras
def test_redis_reads_what_redis_cli_has_fetched(node: harness.Node, tmp_path: pathlib.Path) -> None:
    typed_keys.fill(node, typed_keys.names(500))
    files = set(node.folder.iterdir())
    harness.run(["redis-cli", "-p", node.port, "--rdb", tmp_path / "dump.rdb"])
    with launcher.Server(peers.redis(), tmp_path) as peer:
        assert typed_keys.content(peer) == typed_keys.content(node)
    harness.run(["redis-cli", "-p", node.port, "--functions-rdb", tmp_path / "functions.rdb"])
    assert " 0 keys read" in harness.run(["redis-check-rdb", tmp_path / "functions.rdb"]).stdout
    assert not [file for file in set(node.folder.iterdir()) - files if not file.name.startswith("nodes.conf")]


def test_redis_cli_shows_the_changes_of_a_replica(make_alone: Make) -> None:
    primary, replica = make_alone().start(), make_alone().start()
    replicas.follow(replica, primary)
    with subprocess.Popen(["timeout", "20", "stdbuf", "-oL", "redis-cli", "-p", str(replica.port), "--replica"],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as cli:
        assert cli.stdout is not None
        assert any("done" in line for line in cli.stdout)
        typed_keys.call_all(primary, [["SELECT", 2], ["INCR", "n"], ["MSET", "a", 1, "b", 2]])
        assert [cli.stdout.readline().strip().replace('"', "") for _ in range(6)] == [
            "SELECT,2", "SET,n,1,KEEPTTL", "MULTI", "SET,a,1", "SET,b,2", "EXEC"]
        assert replica.terminate() == 0


@pytest.mark.extras
def test_the_changes_begin_where_the_rdb_ends(node: harness.Node, tmp_path: pathlib.Path) -> None:
    keys, stop = typed_keys.names(12), threading.Event()

    def write() -> None:
        while not stop.is_set():
            typed_keys.call_all(node, [["APPEND", key, "x"] for key in keys] * 10)
        typed_keys.call_all(node, [["APPEND", key, "end"] for key in keys])

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            node.call("BGSAVE")
            stream = ask(node, "PSYNC", "?", "-1")
            assert stream.readline().startswith(b"+FULLRESYNC ")
            (tmp_path / "dump.rdb").write_bytes(read_bulk(stream))
        finally:
            stop.set()
        writer.result()
    changes, ended = [], 0
    while ended < len(keys):
        changes.append(read_change(stream))
        ended += changes[-1][-1] == b"end"
    with launcher.Server(peers.redis(), tmp_path) as peer:
        typed_keys.call_all(peer, changes)
        assert typed_keys.content(peer) == typed_keys.content(node)
    stream.close()
    await_that(lambda: listed(node) == 0)


def test_limits_and_refusals(make_node: Make) -> None:
    node = make_node(cluster_enabled="no").start()
    with node.client() as client:
        for words, error in [("REPLCONF a", "syntax"), ("REPLCONF a b", "Unrecognized"), ("PSYNC ? x", "integer"),
                             ("REPLCONF rdb-only 2", "range"), ("REPLCONF rdb-filter-only x", "Unsupported")]:
            with pytest.raises(resp.Error, match=error):
                client.call(*words.split())
        assert "not supported" in str(client.pipeline([["PSYNC", "?", -1, "FAILOVER"]]))
    streams = [ask(node, "SYNC") for _ in range(8)]
    assert all(read_bulk(stream).startswith(b"REDIS") for stream in streams)
    assert b"8 clients" in ask(node, "SYNC").readline()
    assert node.call("CLIENT", "KILL", "TYPE", "replica") == 8
    assert all(stream.read() == b"" for stream in streams)

    node.call("CONFIG", "SET", "client-output-buffer-limit", "replica 2mb 0 0")
    with ask(node, "SYNC") as deaf:
        read_bulk(deaf)
        await_that(lambda: node.call("SET", "a", b"x" * (1 << 20)) and "does not keep up" in node.log_text())
    node.call("REPLICAOF", "127.0.0.1", harness.free_port())
    await_that(lambda: ask(node, "SYNC").readline().startswith(b"-NOMASTERLINK"))


def test_a_node_stops_while_it_writes_the_rdb(node: harness.Node) -> None:
    typed_keys.call_all(node, [["SET", key, os.urandom(10000)] for key in typed_keys.names(300)])
    node.call("CONFIG", "SET", "snapshot-max-rate", 10000)
    with ask(node, "SYNC"), ask(node, "SYNC"):
        await_that(lambda: listed(node) == 2)
        assert node.terminate(timeout=10) == 0


def test_all_replication_traffic_is_counted(make_node: Make) -> None:
    size = 1 << 20
    primary, replica = (make_node(cluster_enabled="no", appendonly="yes", repl_backlog_size=16384).start()
                        for _ in range(2))

    def await_count(node: harness.Node, direction: str, values: int) -> None:
        field = "total_net_repl_%s_bytes" % direction
        await_that(lambda: int(node.info("stats")[field]) // size == values, lambda: node.info("stats")[field])

    primary.call("SET", "in the snapshot", os.urandom(size))
    replicas.follow(replica, primary)
    await_count(primary, "output", 1)
    await_count(replica, "input", 1)
    replica.call("CONFIG", "SET", "masterauth", "wrong")
    replica.call("CLIENT", "KILL", "TYPE", "master")
    await_that(lambda: listed(primary) == 0)
    primary.call("SET", "from the AOF", os.urandom(size))
    replica.call("CONFIG", "SET", "masterauth", "")
    await_count(primary, "output", 2)
    await_count(replica, "input", 2)
    await_that(lambda: "from the AOF up to" in primary.log_text())
    with ask(primary, "SYNC") as stream:
        read_bulk(stream)
        await_count(primary, "output", 4)


def test_an_impossible_position_gets_a_full_synchronization(make_node: Make) -> None:
    request = "LOGSYNC 8 %s - 1 0/1 16 whole %d -" % ("a" * 40, 2**64 - 1)
    with ask(make_node(cluster_enabled="no", appendonly="yes").start(), *request.split()) as stream:
        assert stream.readline().startswith(b"+FULL ")
