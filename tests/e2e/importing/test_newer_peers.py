"""Files and replication streams of Redis 8.10 and Valkey 9.2, written from the public descriptions of their formats."""

import socket
import struct

import pytest

import resp
from conftest import skein_only
from support import harness
from support.admin_tool import admin, at
from support.redis_primary import MakeNode
from support.scripted_primary import full_sync, scripted_link
from support.waits import await_that

pytestmark = skein_only
COMPRESSED = harness.ROOT / "storage" / "rdb" / "testdata" / "lz4-linked.vcs"
LONG = b"0123456789abc" * 25_000


def with_files(make_node: MakeNode, files: dict[str, bytes]) -> harness.Node:
    node = make_node(cluster_enabled="no", appendonly="yes", rdbcompression="lz4")
    for name, content in files.items():
        (node.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (node.folder / name).write_bytes(content)
    return node


@pytest.mark.parametrize("layout", ["rdb", "aof file", "aof folder"])
def test_a_node_starts_on_compressed_files(make_node: MakeNode, layout: str) -> None:
    base, commands = COMPRESSED.read_bytes(), resp.encode("APPEND", "last", "!")
    manifest = b"file base.rdb seq 1 type b\nfile incr.aof seq 1 type i\n"
    files = {"rdb": {"dump.rdb": base}, "aof file": {"appendonly.aof": base + commands},
             "aof folder": {"appendonlydir/appendonly.aof.manifest": manifest, "appendonlydir/base.rdb": base,
                            "appendonlydir/incr.aof": commands}}
    node = with_files(make_node, files[layout]).start()
    assert node.call("MGET", "long", "last") == [LONG, b"world" if layout == "rdb" else b"world!"]
    assert node.call("CONFIG", "GET", "rdbcompression") == [b"rdbcompression", b"yes"]


def test_a_truncated_compressed_file_is_refused(make_node: MakeNode) -> None:
    node = with_files(make_node, {"dump.rdb": COMPRESSED.read_bytes()[:-1]})
    assert node.launch().wait() == 2 and "the compressed data is truncated" in node.log_text()


def test_restore_reads_a_compressed_file(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no").start()
    admin("restore", COMPRESSED, at(node))
    assert node.call("MGET", "long", "last") == [LONG, b"world"]


def test_a_replica_follows_the_new_commands_of_redis(make_node: MakeNode) -> None:
    # HIMPORT SET arrives as RESTORE of a hash with its template, without a checksum. BLMOVEM arrives as LMOVEM EXACTLY.
    imported = b"\x1f\x01\x02\x03age\x04name\x0242\x03Ada" + struct.pack("<HQ", 15, 0)
    lines = ["RPUSH from 1 2 3 4 5 6", "lmovem from to left left count 2 obo", "LMOVEM from to RIGHT RIGHT",
             "MULTI", "LMOVEM from to left right EXACTLY 2 BULK", "EXEC", "SET end 1"]
    stream = resp.encode("RESTORE", "hash", 0, imported, "REPLACE")
    stream += b"".join(resp.encode(*line.split()) for line in lines)
    replica = make_node(cluster_enabled="no").start()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        replica.call("REPLICAOF", *listener.getsockname())
        with scripted_link(listener, full_sync(b"REDIS0015\xff" + bytes(8)) + stream, False):
            await_that(lambda: replica.call("EXISTS", "end"), replica.log_text)
    assert replica.call("HMGET", "hash", "name", "age") == [b"Ada", b"42"]
    assert replica.call("LRANGE", "to", 0, -1) == [b"2", b"1", b"6", b"3", b"4"]
    assert replica.call("LRANGE", "from", 0, -1) == [b"5"]
