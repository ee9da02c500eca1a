"""A folder that redis-server filled and left, stopped or killed: Skein starts on it and has every key with its time."""

import os
import pathlib
import shutil
import subprocess

import pytest

import resp
from conftest import skein_only
from support import harness, runbooks, typed_keys
from support.quorum import MakeNode
from support.redis_folders import Peer
from support.waits import poll_until

SECONDS = 30


def fill(client, databases):
    """Effects of many commands, so that the file holds many kinds; then a picture of what there is."""
    for db in databases:
        client.call("SELECT", db)
        for index in range(300):
            key = "key:%d:%d" % (db, index)
            client.call("SET", key, "value %d" % index if index % 3 else str(index))
            if index % 4 == 0:
                client.call("PEXPIRE", key, 3_600_000 + index)
            if index % 5 == 0:
                client.call("APPEND", key, os.urandom(index))
            if index % 7 == 0:
                client.call("INCRBY", "count:%d" % db, index)
            if index % 11 == 0:
                client.call("DEL", key)
        client.call("SET", "kept:%d" % db, "x", "EX", 10_000)
        client.call("SETRANGE", "kept:%d" % db, 5, "yz")
        client.call("GETEX", "kept:%d" % db, "PERSIST")
        client.call("MULTI")
        client.call("MSET", "{t}a%d" % db, "1", "{t}b%d" % db, "2")
        client.call("RENAME", "{t}a%d" % db, "{t}c%d" % db)
        client.call("EXEC")
    return picture(client, databases)


def picture(client, databases):
    held = {}
    for db in databases:
        if len(databases) > 1 or db != 0:
            client.call("SELECT", db)
        cursor = b"0"
        while True:
            cursor, keys = client.call("SCAN", cursor, "COUNT", 500)
            for key in keys:
                held[db, key] = (client.call("GET", key), client.call("PEXPIRETIME", key))
            if cursor == b"0":
                break
    return held


def make(folder, kind, databases):
    words = ["--appendonly", "no" if kind == "dump" else "yes", "--appendfsync", "always"]
    if kind == "stamped":
        words += ["--aof-timestamp-enabled", "yes"]
    if kind == "resp base":
        words += ["--aof-use-rdb-preamble", "no"]
    with Peer(folder, *words) as peer, peer.client() as client:
        want = fill(client, databases)
        if kind in ("rewritten", "resp base"):
            client.call("BGREWRITEAOF")

            def done():
                fields = resp.fields(client.call("INFO", "persistence"))
                return fields["aof_rewrite_in_progress"] == "0" and fields["aof_rewrite_scheduled"] == "0"

            poll_until(done, SECONDS)
            client.call("SELECT", databases[0])
            client.call("SET", "after", "the rewrite")
            want = picture(client, databases)
        if kind == "dump":
            client.call("SAVE")
    if kind in ("single", "preamble"):
        # What versions before 7 had: one file, here the parts of the new form one after the other.
        parts = folder / "appendonlydir"
        names = ["appendonly.aof.1.base.rdb"] if kind == "preamble" else []
        whole = b"".join((parts / name).read_bytes() for name in names + ["appendonly.aof.1.incr.aof"])
        (folder / "appendonly.aof").write_bytes(whole)
        shutil.rmtree(parts)
    return want


KINDS = ("fresh", "rewritten", "resp base", "stamped", "single", "preamble", "dump")


@pytest.mark.slow
@skein_only
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("shards", (0, 3))
def test_a_folder_of_redis_is_taken_in(tmp_path, kind, shards):
    """Shards 0: without a cluster, several databases."""
    folder = tmp_path / "data"
    databases = [0] if shards else [0, 3, 9]
    want = make(folder, kind, databases)
    directives = {"appendonly": "yes", "appendfsync": "always"}
    if shards:
        directives.update(storage_shards=shards, cluster_bootstrap="yes")
    else:
        directives.update(cluster_enabled="no")
    node = harness.Node(folder, **directives)
    before = sorted(path.name for path in folder.iterdir())
    check = subprocess.run([*node.command(), "--check-config"], capture_output=True, text=True, timeout=SECONDS)
    assert check.returncode == 0, check.stderr
    assert sorted(path.name for path in folder.iterdir()) == before, "checking changes nothing"
    try:
        for _ in range(2):  # and once more, as a data set of its own
            node.start()
            with node.client() as client:
                assert picture(client, databases) == want
            node.kill()
        assert any(".imported-" in path.name for path in folder.iterdir())
        assert (folder / "appendonlydir" / "manifest").exists()
    finally:
        node.clean_up()


@skein_only
@pytest.mark.core
def test_without_appendonly_the_dump_is_loaded(tmp_path):
    folder = tmp_path / "data"
    want = make(folder, "dump", [0, 2])
    node = harness.Node(folder, cluster_enabled="no", appendonly="no")
    try:
        node.start()
        with node.client() as client:
            assert picture(client, [0, 2]) == want
        node.kill()
        rdb = bytearray((folder / "dump.rdb").read_bytes())
        rdb[len(rdb) // 2] ^= 1
        (folder / "dump.rdb").write_bytes(rdb)
        node.launch()
        assert node.wait() == 2
        check = subprocess.run([*node.command(), "--check-config"], capture_output=True, text=True, timeout=SECONDS)
        assert check.returncode == 2
        assert "dump.rdb" in check.stderr and "see ops/runbooks/" in check.stderr
        assert check.stderr.strip().splitlines()[-1] in node.log_text(), "the same words"
    finally:
        node.clean_up()


@skein_only
def test_what_cannot_be_held_is_named(tmp_path):
    folder = tmp_path / "data"
    with Peer(folder, "--appendonly", "yes", "--appendfsync", "always") as peer, peer.client() as client:
        client.call("SET", "a", "1")
    with open(next(folder.glob("appendonlydir/*.incr.aof")), "ab") as file:
        file.write(resp.encode("TS.ADD", "cart", "*", "1"))
    node = harness.Node(folder, cluster_enabled="no", appendonly="yes")
    try:
        node.launch()
        assert node.wait() == 2
        assert "cannot load key 'cart' in database 0 (Skein does not support time series)" in node.log_text()
        assert not any(".imported-" in path.name for path in folder.iterdir())
    finally:
        node.clean_up()


@skein_only
def test_what_another_server_has_taken_is_within_our_limits(tmp_path):
    """proto-max-bulk-len is about what clients send now."""
    folder = tmp_path / "data"
    with Peer(folder, "--appendonly", "yes", "--appendfsync", "always") as peer, peer.client() as client:
        client.call("SETRANGE", "large", 1_500_000, "x")
        client.call("APPEND", "larger", "y" * 900_000)
        client.call("APPEND", "larger", "y" * 900_000)
    node = harness.Node(folder, cluster_enabled="no", appendonly="yes", proto_max_bulk_len="1mb")
    try:
        node.start()
        with node.client() as client:
            assert client.call("STRLEN", "large") == 1_500_001 and client.call("STRLEN", "larger") == 1_800_000
            with pytest.raises(resp.Error, match="string exceeds maximum allowed size"):
                client.call("APPEND", "larger", "y")
    finally:
        node.clean_up()


def leave_both(folder: pathlib.Path, older: str, newest: str, times: bool) -> None:
    """Runs Redis with each kind of file in turn. Without `times`, the file times are those of a copy."""
    for name in (older, newest):
        with Peer(folder, "--appendonly", "yes" if name == "appendonlydir" else "no") as peer:
            peer.call("SET", "what", name)
            if name == "dump.rdb":
                peer.call("SAVE")
    # The time of an RDB file is told in seconds.
    changed = (folder / newest).stat().st_mtime + (-60 if times else 60)
    for path in [folder / older, *(folder / older).glob("*")]:
        os.utime(path, (changed, changed))


def refusal_of(node: harness.Node) -> str:
    check = harness.run([*node.command(), "--check-config"], check=False)
    assert check.returncode == node.launch().wait() == 2
    message = harness.messages(check.stdout)[-1]
    assert message in node.log_text() and runbooks.Page("from-redis").quotes(message)
    return message


@skein_only
@pytest.mark.core
@pytest.mark.parametrize("older, newest, times, appendonly, advice", [
    ("appendonlydir", "dump.rdb", True, "no", None),
    ("appendonlydir", "dump.rdb", False, "no", "otherwise move the AOF away"),
    ("appendonlydir", "dump.rdb", True, "yes", "move away the one that Redis was not using"),
    ("dump.rdb", "appendonlydir", True, "yes", None),
    ("dump.rdb", "appendonlydir", False, "yes", None),
    ("dump.rdb", "appendonlydir", True, "no", "set appendonly yes")])
def test_only_what_redis_would_load_is_loaded(make_node: MakeNode, tmp_path: pathlib.Path, older: str, newest: str,
                                              times: bool, appendonly: str, advice: str | None) -> None:
    folder = tmp_path / "data"
    leave_both(folder, older, newest, times)
    node = make_node("data", cluster_enabled="no", appendonly=appendonly)
    if advice is not None:
        assert advice in refusal_of(node)
        if advice == "set appendonly yes":
            node.directives["appendonly"] = "yes"
        else:
            (folder / older).rename(folder / (older + ".replaced-by-hand"))
    for _ in range(2):
        assert node.start().call("GET", "what") == newest.encode()
        node.kill()
    assert len(list(folder.glob(older + ".replaced-*"))) == 1


@skein_only
def test_an_aof_alone_needs_appendonly_yes(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    with Peer(tmp_path / "data", "--appendonly", "yes") as peer:
        peer.call("SET", "leftover", 1)
    assert "dump.rdb is missing" in refusal_of(make_node("data", cluster_enabled="no"))


@skein_only
@pytest.mark.parametrize("appendonly, age", [("no", -60), ("yes", 60)])
def test_the_files_of_a_clean_shutdown_load_with_either_setting(make_node: MakeNode, tmp_path: pathlib.Path,
                                                                appendonly: str, age: int) -> None:
    folder = tmp_path / "data"
    with Peer(folder, "--appendonly", "yes", "--save", "3600 1") as peer, peer.client() as client:
        typed_keys.fill(peer, typed_keys.names(100))
        fill(client, [3])
        want = typed_keys.content(peer)
        assert peer.terminate() == 0
    changed = (folder / "dump.rdb").stat().st_mtime - age
    for path in (folder / "appendonlydir").iterdir():
        os.utime(path, (changed, changed))
    assert typed_keys.content(make_node("data", cluster_enabled="no", appendonly=appendonly).start()) == want


@skein_only
def test_changes_that_redis_does_not_log_are_no_reason_to_refuse(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    folder = tmp_path / "data"
    with Peer(folder, "--appendonly", "yes", "--save", "3600 1") as peer:
        peer.call("ZADD", "scores", "-0", "first")
        peer.call("XADD", "jobs", "1-1", "job", 1)
        peer.call("XGROUP", "CREATE", "jobs", "workers", 0)
        for position in ">", "0":  # The second read raises the delivery count.
            peer.call("XREADGROUP", "GROUP", "workers", "first", "STREAMS", "jobs", position)
        assert peer.terminate() == 0
    for path in (folder / "appendonlydir").iterdir():
        os.utime(path, (1e9, 1e9))
    node = make_node("data", cluster_enabled="no", appendonly="yes")
    assert harness.run([*node.command(), "--check-config"], check=False).returncode == 0
    for path in (folder / "appendonlydir").iterdir():
        os.utime(path, (4e9, 4e9))
    assert "has other data" in refusal_of(make_node("data", cluster_enabled="no")), "Redis would load the RDB file"


@skein_only
@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_the_aof_of_a_running_redis_is_left_alone(make_node: MakeNode, tmp_path: pathlib.Path, appendonly: str) -> None:
    node = make_node("data", cluster_enabled="no", appendonly=appendonly)
    with Peer(tmp_path / "data", "--appendonly", "yes") as peer:
        peer.call("SET", "before", 1)
        peer.call("SAVE")
        for path in (tmp_path / "data" / "appendonlydir").iterdir():
            os.utime(path, (1e9, 1e9))
            if os.geteuid() == 0:  # as in a container, beside a Redis that has its own user
                node.wrapper = ["setpriv", "--bounding-set", "-lease"]
                os.chown(path, 999, 999)
        assert node.launch().wait() == 2
        assert runbooks.Page("folder-in-use").quotes(node.log_text().splitlines()[-1])
        peer.call("SET", "after", 1)
        assert peer.terminate() == 0
    node.directives["appendonly"] = "yes"
    assert node.start().call("DBSIZE") == 2


@skein_only
def test_enabling_the_aof_leaves_that_of_a_running_redis_alone(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    node = make_node("data", cluster_enabled="no").start()
    with Peer(tmp_path / "data", "--appendonly", "yes"), pytest.raises(resp.Error, match="open for writing"):
        node.call("CONFIG", "SET", "appendonly", "yes")
