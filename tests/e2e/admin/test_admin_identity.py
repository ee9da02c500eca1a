"""skein-admin changes and reads only the nodes that the user has named, and deletes nothing that it cannot replace."""

import pathlib
import shutil

import pytest

from conftest import skein_only
from support import harness
from support.admin_tool import Factory, admin, at
from support.backups import finish, start_admin
from support.import_sources import single
from support.redis_primary import attach
from support.waits import await_that
from support.wire import Wire

pytestmark = skein_only


def with_key(make_node: Factory, key: str, clustered: bool = True) -> harness.Node:
    node: harness.Node = make_node(**({"cluster_bootstrap": "yes"} if clustered else {"cluster_enabled": "no"})).start()
    await_that(lambda: node.call("SET", key, 1))
    return node


@pytest.fixture
def backup(make_node: Factory, tmp_path: pathlib.Path) -> pathlib.Path:
    admin("backup", at(with_key(make_node, "saved", clustered=False)), tmp_path / "backup")
    return tmp_path / "backup"


def misannounce(node: harness.Node, other: harness.Node, observer: harness.Node) -> None:
    """As in a container, the node announces a port at which this host has another server."""
    node.call("CONFIG", "SET", "cluster-announce-port", other.port)
    await_that(lambda: b":%d@" % other.port in observer.call("CLUSTER", "NODES"))


def await_blocked_write(node: harness.Node) -> None:
    await_that(lambda: b" flags=b" in node.call("CLIENT", "LIST"))


@pytest.mark.core
def test_a_sole_node_is_used_at_the_given_address(make_node: Factory, backup: pathlib.Path) -> None:
    named, other = with_key(make_node, "named"), with_key(make_node, "other")
    misannounce(named, other, named)
    admin("backup", at(named), backup.with_name("second"))
    for folder, key in ((backup, b"saved"), (backup.with_name("second"), b"named")):
        admin("restore", folder, at(named), "--replace")
        assert (named.call("KEYS", "*"), other.call("KEYS", "*")) == ([key], [b"other"])


@pytest.mark.parametrize("clustered", [True, False])
def test_no_command_uses_an_unrelated_server(make_node: Factory, make_cluster: Factory, backup: pathlib.Path,
                                             clustered: bool) -> None:
    (first, second), other = make_cluster(2), with_key(make_node, "other", clustered)
    first.call("SET", "b", 1)
    misannounce(second, other, first)
    entry = at(first)
    for words in (["restore", backup, entry, "--replace"], ["backup", entry, backup.with_name("second")],
                  ["import", at(single(make_node, "7.0")), entry, "--replace", "--cutover"],
                  ["config", entry, "set", "hz", "20"], ["acl", entry, "setuser", "app"],
                  ["rebalance", entry, "--yes"], ["status", entry, "--json"]):
        assert at(other) + " is not the expected node" in admin(*words, code=1)
    assert "is not the expected node" in admin("doctor", entry)
    assert (first.call("KEYS", "*"), other.call("KEYS", "*")) == ([b"b"], [b"other"])
    assert other.call("ACL", "USERS") == [b"default"] and other.call("CONFIG", "GET", "hz")[1] != b"20"


@pytest.mark.parametrize("clustered", [True, False])
def test_a_reconnection_is_checked(make_node: Factory, backup: pathlib.Path, clustered: bool) -> None:
    named, other = with_key(make_node, "named", clustered), with_key(make_node, "other", clustered)
    wire = Wire(named.port)
    named.call("CLIENT", "PAUSE", 100000, "WRITE")
    tool = start_admin("restore", backup, "127.0.0.1:%d" % wire.port, "--replace", "--retry-for", 2)
    await_blocked_write(named)
    wire.target = ("127.0.0.1", other.port)
    named.kill()
    assert ("not the expected node" if clustered else "another server") in finish(tool, 1)
    assert other.call("KEYS", "*") == [b"other"]


def test_the_primary_of_a_named_replica_is_checked(make_node: Factory, backup: pathlib.Path) -> None:
    primary, replica, other = (with_key(make_node, "old", clustered=False) for _ in range(3))
    wire = Wire(primary.port)
    attach(replica, wire.port)
    admin("restore", backup, at(replica), "--replace")
    wire.target = ("127.0.0.1", other.port)
    assert "different replication ID" in admin("restore", backup, at(replica), "--replace", code=2)
    assert (primary.call("KEYS", "*"), other.call("KEYS", "*")) == ([b"saved"], [b"old"])


def test_restore_loads_the_files_that_it_has_verified(make_node: Factory, backup: pathlib.Path) -> None:
    target = with_key(make_node, "old")
    target.call("CLIENT", "PAUSE", 100000, "WRITE")
    tool = start_admin("restore", backup, at(target), "--replace")
    await_blocked_write(target)
    shutil.rmtree(backup)
    target.call("CLIENT", "UNPAUSE")
    finish(tool)
    assert target.call("KEYS", "*") == [b"saved"]


@pytest.mark.parametrize("rules", ["-restore", "resetkeys ~app:*", "resetkeys ~saved*"])
def test_a_user_who_cannot_restore_does_not_flush(make_node: Factory, backup: pathlib.Path, rules: str) -> None:
    target = with_key(make_node, "old")
    target.call("ACL", "SETUSER", "default", *rules.split())
    for options in (["--dry-run"], []):
        assert "NOPERM" in admin("restore", backup, at(target), "--replace", *options, code=2)
    assert target.call("DBSIZE") == 1


def test_a_restricted_user_does_not_flush_with_an_empty_backup(make_node: Factory, tmp_path: pathlib.Path) -> None:
    admin("backup", at(make_node(cluster_enabled="no").start()), tmp_path / "empty")
    target = with_key(make_node, "old")
    target.call("ACL", "SETUSER", "default", "resetkeys", "~app:*")
    assert "NOPERM" in admin("restore", tmp_path / "empty", at(target), "--replace", code=2)
    assert target.call("DBSIZE") == 1
    target.call("ACL", "SETUSER", "default", "allkeys")
    admin("restore", tmp_path / "empty", at(target), "--replace")
    assert target.call("DBSIZE") == 0


def test_part_of_a_backup_replaces_nothing(make_cluster: Factory, tmp_path: pathlib.Path) -> None:
    node, folder = make_cluster(2)[0], tmp_path / "backup"
    admin("backup", at(node), folder)
    node.call("SET", "b", 1)
    assert "part-2.rdb" in admin("restore", folder / "part-1.rdb", at(node), "--replace", code=2)
    admin("restore", folder / "part-1.rdb", at(node), "--merge")
    assert node.call("DBSIZE") == 1
    admin("restore", *folder.glob("*.rdb"), at(node), "--replace")


@pytest.mark.core
def test_a_source_that_has_lost_its_keys_replaces_nothing(make_node: Factory) -> None:
    target = with_key(make_node, "only copy")
    words = ("import", at(single(make_node, "7.0")), at(target), "--replace", "--cutover", "--cutover-timeout", 20000)
    assert "--allow-fewer-keys" in admin(*words, code=2) and target.call("DBSIZE") == 1
    admin(*words, "--allow-fewer-keys")
    assert target.call("DBSIZE") == 0
