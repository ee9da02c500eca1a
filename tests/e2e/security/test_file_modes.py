"""Files with data or secrets are not readable by other users."""

import os
import pathlib
from collections.abc import Iterator

import pytest

from conftest import skein_only
from support import harness, runbooks
from support.admin_tool import Factory, admin, at, with_file

pytestmark = skein_only


@pytest.fixture(autouse=True)
def usual_umask() -> Iterator[None]:
    before = os.umask(0o022)
    yield
    os.umask(before)


def modes(path: pathlib.Path) -> set[int]:
    return {each.stat().st_mode & 0o777 for each in (path, *path.rglob("*"))}


def test_backups_are_private(make_node: Factory, tmp_path: pathlib.Path) -> None:
    node = make_node(cluster_enabled="no").start()
    admin("backup", at(node), tmp_path / "own")
    admin("backup", at(node), tmp_path / "shared", "--group-readable")
    assert (modes(tmp_path / "own"), modes(tmp_path / "shared")) == ({0o700, 0o600}, {0o750, 0o640})


def test_the_files_of_a_node(make_node: Factory, tmp_path: pathlib.Path) -> None:
    config, users, log = tmp_path / "node.conf", tmp_path / "users.acl", tmp_path / "log"
    users.write_text("")
    node = with_file(make_node, config, cluster_enabled="no", appendonly="yes", aclfile=users, logfile=log)
    for command in ("SET k v", "SAVE", "CONFIG REWRITE", "ACL SAVE"):
        node.call(*command.split())
    node.terminate()
    for path in (config, users, log, node.folder / "dump.rdb", node.folder / "appendonlydir"):
        assert modes(path) <= {0o750, 0o640}, path


def test_the_file_with_the_member_key(make_node: Factory) -> None:
    assert modes(make_node().start().folder / "nodes.conf") == {0o640}


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
@pytest.mark.extras
def test_what_root_writes_offline_belongs_to_the_folders_owner(make_node: Factory) -> None:
    node = make_node(cluster_enabled="no", appendonly="yes").start()
    node.terminate()
    os.chown(node.folder, 12345, 12345)
    harness.run([runbooks.AOF, "reshard", str(node.folder), "--to", "3"])
    assert {path.stat().st_uid for path in (node.folder / "appendonlydir").rglob("*")} == {12345}
