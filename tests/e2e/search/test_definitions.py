"""The definitions of search indexes are logged, replicated and backed up."""

import os
import pathlib
import shutil

import pytest

import launcher
import peers
from conftest import skein_only
from support import clusters, harness, replicas, unsharded
from support.admin_tool import Factory, admin, admin_json, at
from support.followers import restore, standalone
from support.retention import moment, rewrite
from support.waits import await_that

pytestmark = skein_only
TOOL = os.environ.get("SKEIN_AOF") or harness.ROOT / "bazel-bin" / "ops" / "skein-aof"


def create(node: harness.Node, name: str, field: str = "color") -> None:
    node.call("FT.CREATE", name, "PREFIX", 1, name + ":", "SCHEMA", field, "TAG")


def define(node: harness.Node, *names: str) -> None:
    """Creates indexes, each with an alias and a document."""
    for name in names:
        create(node, name)
        node.call("FT.ALIASADD", name + "-alias", name)
        node.call("HSET", name + ":1", "color", "red")


def indexes(node: harness.Node) -> set[str]:
    """Returns the names of the indexes, and checks that each finds its document through its alias."""
    names = node.call("FT._LIST")
    for name in names:
        assert node.call("FT.SEARCH", name + b"-alias", "@color:{red}", "NOCONTENT") == [1, name + b":1"]
    return {name.decode() for name in names}


def await_copy(primary: harness.Node, replica: harness.Node) -> None:
    count = primary.call("INCR", "copies")
    await_that(lambda: replica.call("GET", "copies") == b"%d" % count)
    replicas.caught_up(primary, replica)


def with_base_and_log(make_node: Factory) -> harness.Node:
    node = standalone(make_node, appendonly="yes", enable_debug_command="yes")
    define(node, "based", "gone")
    rewrite(node)
    define(node, "logged")
    node.call("FT.DROPINDEX", "gone")
    return node


def test_a_crash_and_reloads_keep_them(make_node: Factory) -> None:
    node = with_base_and_log(make_node)
    node.kill()
    assert indexes(node.start()) == {"based", "logged"}
    for reload in "RELOAD", "LOADAOF":
        node.call("DEBUG", reload)
        assert indexes(node) == {"based", "logged"}


def test_an_rdb_file_replaces_them(make_node: Factory) -> None:
    node = standalone(make_node, appendonly="no", enable_debug_command="yes")
    define(node, "saved")
    node.call("SAVE")
    node.call("FT.DROPINDEX", "saved")
    define(node, "unsaved")
    node.call("DEBUG", "RELOAD", "NOSAVE")
    assert indexes(node) == {"saved"}
    node.kill()
    assert indexes(node.start()) == {"saved"}


@pytest.mark.parametrize("flush", ["FLUSHALL", "FLUSHDB"])
def test_only_a_flush_of_database_0_drops_them(make_node: Factory, flush: str) -> None:
    node = standalone(make_node, appendonly="yes")
    define(node, "first")
    assert unsharded.replies(node, "SELECT 1", "FLUSHDB") == [b"OK", b"OK"]
    assert indexes(node) == {"first"}
    node.call(flush)
    assert not indexes(node)
    node.kill()
    assert not indexes(node.start())


@pytest.mark.slow
def test_the_offline_tools_keep_them(make_node: Factory) -> None:
    node, other = with_base_and_log(make_node), make_node(cluster_enabled="no", appendonly="yes")
    node.terminate()
    assert harness.run([TOOL, "dump", node.folder]).stdout.count("IDXSET") == 4
    harness.run([TOOL, "reshard", node.folder, "--to", 3])
    harness.run([TOOL, "export", node.folder, "--rdb", other.folder / "dump.rdb"])
    assert indexes(other.start()) == {"based", "logged"}


@pytest.mark.slow
@pytest.mark.extras
@pytest.mark.parametrize("peer", [peers.redis, peers.valkey], ids=["redis", "valkey"])
def test_other_servers_load_and_replicate_the_keys(make_node: Factory, tmp_path: pathlib.Path, peer: Factory) -> None:
    node = standalone(make_node)
    define(node, "early")
    node.call("SAVE")
    shutil.copy(node.folder / "dump.rdb", tmp_path)
    with launcher.Server(peer(), tmp_path) as server:
        assert server.call("EXISTS", "early:1")
        server.call("REPLICAOF", "127.0.0.1", node.port)
        await_that(lambda: server.info("replication")["master_link_status"] == "up")
        node.call("FLUSHALL")
        define(node, "late")
        await_that(lambda: server.call("KEYS", "*") == [b"late:1"])
        assert server.info("stats")["unexpected_error_replies"] == "0"


@pytest.mark.parametrize("load", ["disabled", *(pytest.param(mode, marks=pytest.mark.slow)
                                                for mode in ("swapdb", "flushdb"))])
def test_a_replica_has_only_those_of_its_primary(make_alone: Factory, load: str) -> None:
    primary, replica = make_alone().start(), make_alone(repl_diskless_load=load).start()
    define(primary, "early", "gone")
    define(replica, "own")
    replicas.follow(replica, primary)
    define(primary, "late")
    primary.call("FT.DROPINDEX", "gone")
    await_copy(primary, replica)
    assert indexes(replica) == {"early", "late"}


@pytest.mark.slow
def test_changes_in_a_divergent_log_are_undone(make_node: Factory) -> None:
    first, second = (standalone(make_node, appendonly="yes") for _ in range(2))
    replicas.follow(second, first)
    define(first, "shared")
    await_copy(first, second)
    second.call("REPLICAOF", "NO", "ONE")
    first.call("FT.DROPINDEX", "shared")
    define(first, "lost")
    replicas.follow(first, second)
    await_copy(second, first)
    assert indexes(first) == {"shared"}


@pytest.mark.slow
def test_a_failover_keeps_them(make_node: Factory) -> None:
    primary, *others = unsharded.form(make_node)
    define(primary, "kept")
    primary.kill()
    assert await_that(lambda: indexes(unsharded.await_primary(others))) == {"kept"}


@pytest.mark.slow
def test_a_node_with_only_an_index_becomes_the_primary(make_node: Factory) -> None:
    alone, nodes = standalone(make_node), unsharded.make(make_node)
    create(alone, "empty")
    alone.call("SAVE")
    shutil.copy(alone.folder / "dump.rdb", nodes[2].folder)
    assert unsharded.await_settled(clusters.start(nodes))[0] is nodes[2]
    assert nodes[2].call("FT._LIST") == [b"empty"]


@pytest.mark.slow
def test_a_backup_restores_them(make_node: Factory, tmp_path: pathlib.Path) -> None:
    source, target, backup = standalone(make_node), standalone(make_node), tmp_path / "backup"
    define(source, "a", "b")
    admin("backup", at(source), backup)
    assert admin_json("verify", backup)["indexes"] == 2
    assert "Search indexes are left out" in admin("restore", backup, at(target), "--match", "a:*")
    assert not indexes(target)
    target.call("FLUSHALL")
    create(target, "a", field="other")
    assert "the target has search indexes" in admin("restore", backup, at(target), code=2)
    define(target, "own")
    admin("restore", backup, at(target), "--merge")
    assert indexes(target) == {"a", "b", "own"}
    admin("restore", backup, at(target), "--replace")
    assert indexes(target) == {"a", "b"}

    sharded = make_node(cluster_bootstrap="yes").start()
    sharded.await_state("ok")
    assert "--skip-indexes" in admin("restore", backup, at(sharded), code=2)
    assert "--skip-indexes" in admin("import", at(source), at(sharded), "--dry-run", code=2)
    admin("restore", backup, at(sharded), "--skip-indexes")
    assert sharded.call("DBSIZE") == 2


@pytest.mark.slow
def test_a_restore_to_a_time_has_those_of_that_time(make_node: Factory, follow: Factory,
                                                    tmp_path: pathlib.Path) -> None:
    node, archive = standalone(make_node, appendonly="yes"), tmp_path / "archive"
    define(node, "based")
    follower = follow(node, archive)
    define(node, "logged")
    before_flush = moment()
    node.call("FLUSHALL")
    define(node, "last")
    follower.await_archived(moment())
    follower.stop()
    for when, names in (before_flush, {"based", "logged"}), ("latest", {"last"}):
        restore(archive, when, node)
        assert indexes(node) == names


@pytest.mark.slow
def test_an_import_copies_them(make_node: Factory) -> None:
    source, target = standalone(make_node, appendonly="yes"), standalone(make_node)
    define(source, "a", "b")
    define(target, "own")
    said = admin("import", at(source), at(target), "--replace", "--cutover", "--cutover-timeout", 20000)
    assert "other clients have written" not in said
    assert indexes(target) == {"a", "b"}
