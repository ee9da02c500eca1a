"""Servers may share a directory, but each file in it has one owner."""

import pathlib
from typing import Any

import pytest

import faulty_disk
import resp
from conftest import skein_only
from support import harness, quorum, runbooks
from support.quorum import MakeNode
from support.waits import await_that

pytestmark = skein_only
IN_USE = "dump.rdb: is in use by another process"


@pytest.fixture
def shared(tmp_path: pathlib.Path) -> pathlib.Path:
    (tmp_path / "shared").mkdir()
    return tmp_path / "shared"


@pytest.fixture
def make(make_node: MakeNode, shared: pathlib.Path) -> MakeNode:
    def make_server(**directives: Any) -> harness.Node:
        return make_node(**{"cluster_enabled": "no", "dir": shared, "save": "3600 1", **directives})
    return make_server


def refused(node: harness.Node) -> str:
    assert node.launch().wait() == 2
    return node.log_text()


def names(node: harness.Node) -> list[bytes]:
    return sorted(node.call("KEYS", "*"))


@pytest.mark.core
@pytest.mark.parametrize("second", [{}, {"appendonly": "yes", "appenddirname": "other", "save": ""}])
def test_a_second_server_cannot_use_the_same_snapshot(make: MakeNode, second: dict[str, str]) -> None:
    first = make().start()
    first.call("SET", "first", 1)
    assert IN_USE in refused(make(**second))
    first.terminate()
    assert names(first.start()) == [b"first"]


def test_caches_share_a_file_name_until_one_of_them_saves(make: MakeNode) -> None:
    first, second = make(save="").start(), make(save="").start()
    first.call("SET", "first", 1)
    first.call("SAVE")
    with pytest.raises(resp.Error):
        second.call("SAVE")
    for change in ("save", "3600 1"), ("appendonly", "yes"):
        with pytest.raises(resp.Error, match=IN_USE):
            second.call("CONFIG", "SET", *change)
    second.kill()
    assert IN_USE in refused(second)
    first.kill()
    assert names(first.start()) == [b"first"]


def test_the_claim_follows_dir_and_dbfilename(make: MakeNode, shared: pathlib.Path, tmp_path: pathlib.Path) -> None:
    first = make(enable_protected_configs="yes").start()
    beside = make(dbfilename="other.rdb", enable_protected_configs="yes").start()
    elsewhere = make(dir=tmp_path, enable_protected_configs="yes").start()
    for node, change in (beside, ("dbfilename", "dump.rdb")), (elsewhere, ("dir", str(shared))):
        before = node.call("CONFIG", "GET", change[0])
        with pytest.raises(resp.Error, match=IN_USE):
            node.call("CONFIG", "SET", *change)
        assert node.call("CONFIG", "GET", change[0]) == before
    first.call("CONFIG", "SET", "dbfilename", "new.rdb")
    beside.call("CONFIG", "SET", "dbfilename", "dump.rdb")
    assert "new.rdb: is in use" in refused(make(dbfilename="new.rdb"))
    assert IN_USE in refused(make())


def test_a_running_save_keeps_its_files(make: MakeNode, shared: pathlib.Path, faulty_calls: pathlib.Path) -> None:
    first = make(enable_protected_configs="yes")
    disk = faulty_disk.Disk(faulty_calls, shared / "temp-", first.folder / "faults")
    first.environment.update(disk.environment())
    first.start().call("SET", "first", 1)
    disk.set("pwritev delay 600000")
    first.call("BGSAVE")
    await_that(lambda: list(shared.glob("temp-*")))
    first.call("CONFIG", "SET", "dbfilename", "new.rdb")
    assert IN_USE in refused(make())
    make(dbfilename="other.rdb").start()
    assert [path.name for path in shared.glob("temp-*")] == ["temp-dump.rdb.tmp"]
    first.kill()
    make().start()
    assert not list(shared.glob("temp-*"))


@pytest.mark.core
def test_a_server_without_an_aof_leaves_that_of_another_alone(make: MakeNode) -> None:
    logged, saved = make(appendonly="yes", dbfilename="logged.rdb").start(), make(dbfilename="saved.rdb")
    logged.call("SET", "logged", 1)
    saved.start().call("SET", "saved", 1)
    saved.terminate()
    logged.kill()
    assert names(saved.start()) == [b"saved"]
    assert names(logged.start()) == [b"logged"]


def test_a_renamed_server_does_not_start_without_its_aof(make: MakeNode) -> None:
    node = make(appendonly="yes").start()
    node.call("SET", "kept", 1)
    node.kill()
    for appendonly in "yes", "no":
        node.directives.update(appendonly=appendonly, dbfilename="new.rdb")
        advice = refused(node).splitlines()[-1]
        assert runbooks.Page("folder-in-use").quotes(advice)
    pathlib.Path(advice.split("delete ")[1].split(";")[0]).unlink()
    assert names(node.start()) == [b"kept"]


@pytest.mark.parametrize("name", ["dump.rdb", "new.rdb"])
def test_a_server_that_is_renamed_while_it_runs_keeps_its_aof(make: MakeNode, name: str) -> None:
    node = make(appendonly="yes", enable_protected_configs="yes").start()
    node.call("SET", "kept", 1)
    node.call("CONFIG", "SET", "dbfilename", "new.rdb")
    node.kill()
    node.directives["dbfilename"] = name
    assert names(node.start()) == [b"kept"]


def test_the_aof_of_a_stopped_server_is_not_taken_over(make: MakeNode) -> None:
    logged = make(appendonly="yes", dbfilename="logged.rdb").start()
    other = make(appendonly="no", dbfilename="other.rdb").start()
    logged.call("SET", "logged", 1)
    logged.terminate()
    with pytest.raises(resp.Error, match="was written by a server with dbfilename logged.rdb"):
        other.call("CONFIG", "SET", "appendonly", "yes")
    other.terminate()
    other.directives["appendonly"] = "yes"
    assert "set another appenddirname" in refused(other)
    assert names(logged.start()) == [b"logged"]


@pytest.mark.slow
def test_cluster_nodes_have_their_own_state_files(make_node: MakeNode, shared: pathlib.Path) -> None:
    owners = iter("abc")

    def make_member(**directives: Any) -> harness.Node:
        name = next(owners)
        return make_node(dir=shared, cluster_config_file=name + ".conf", dbfilename=name + ".rdb", appenddirname=name,
                         **directives)

    primary, _, _ = quorum.form(make_member, 1, 1, 1)
    primary.call("SET", "key", 1)
    for name in "a.conf.synced-offsets", "b.conf.synced-offsets", "b.conf.data-origin":
        await_that((shared / name).exists)
    assert not [path.name for path in shared.iterdir() if not path.name.startswith(("a", "b", "c."))
                and path.name != "c"]
