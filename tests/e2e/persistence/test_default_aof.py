"""A node without `appendonly` has an AOF, and its directory can still be handled like one that has only dump.rdb."""

import os
import pathlib
import shutil
from collections.abc import Iterator

import pytest

from conftest import skein_only
from support import harness, redis_primary, runbooks
from support.default_aof import Make, check_config, set_aside, setting, unset
from support.lost_data import KEYS, await_following, await_status, write
from support.replicas import caught_up
from support.waits import await_that

pytestmark = skein_only
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE", "")


def refusal(node: harness.Node) -> str:
    code, said = check_config(node)
    assert code == 2 and harness.run(node.command(), check=False).returncode == 2
    assert runbooks.Page("folder-in-use").quotes(said.splitlines()[-1])
    return said


@pytest.mark.core
@pytest.mark.parametrize("directives", [{}, {"save": "900 1"}, {"dbfilename": "a.rdb"}], ids=["none", "save", "name"])
def test_a_crash_loses_no_write(make_node: Make, directives: dict[str, str]) -> None:
    node = unset(make_node, **directives).start()
    assert setting(node, "appendonly") == "yes"
    assert setting(node, "save") == directives.get("save", "3600 1 300 100 60 10000")
    for round_ in range(1, 4):
        write(node, KEYS, "saved%d" % round_)
        if round_ == 2:
            node.call("SAVE")
        write(node, KEYS, "logged%d" % round_)
        node.kill()
        assert node.start().call("DBSIZE") == 2 * round_ * KEYS
    assert not set_aside(node)


def test_a_cache_gets_no_aof_but_keeps_a_live_one(make_node: Make) -> None:
    node = unset(make_node, save="").start()
    assert setting(node, "appendonly") == "no" and not (node.folder / "appendonlydir").exists()
    node.kill()
    del node.directives["save"]
    write(node.start())
    node.kill()
    node.directives["save"] = ""
    assert setting(node.start(), "appendonly") == "yes" and node.call("DBSIZE") == KEYS
    node.call("CONFIG", "SET", "appendonly", "no")
    node.kill()
    assert setting(node.start(), "appendonly") == "no"


@pytest.mark.core
@pytest.mark.parametrize("leftover", [False, True])
def test_the_snapshot_of_redis_is_imported_and_stays(make_node: Make, leftover: bool) -> None:
    redis = redis_primary.start_primary(make_node, "redis-7.0", appendonly="yes" if leftover else "no")
    write(redis)
    redis.call("SAVE")
    assert redis.terminate() == 0
    node = unset(make_node)
    shutil.copytree(redis.folder, node.folder, dirs_exist_ok=True)
    write(node.start(), 1, "later")
    node.kill()
    assert node.start().call("DBSIZE") == KEYS + 1
    assert (node.folder / "dump.rdb").read_bytes() == (redis.folder / "dump.rdb").read_bytes()


def test_a_leftover_aof_of_redis_does_not_replace_its_snapshot(make_node: Make) -> None:
    redis = redis_primary.start_primary(make_node, "redis-7.0", appendonly="yes")
    write(redis, 1, "old")
    redis.call("CONFIG", "SET", "appendonly", "no")
    write(redis)
    redis.call("SAVE")
    node = unset(make_node)
    shutil.copytree(redis.folder, node.folder, dirs_exist_ok=True)
    for file in node.folder.glob("appendonlydir/*"):
        os.utime(file, (1e9, 1e9))
    assert node.start().call("DBSIZE") == KEYS + 1


@pytest.mark.core
@pytest.mark.parametrize("binary", [
    pytest.param(None, id="current"),
    pytest.param(PREVIOUS, id="previous", marks=[
        pytest.mark.upgrade, pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE")])])
def test_the_first_aof_continues_replication(make_node: Make, binary: str | None) -> None:
    primary = unset(make_node, appendonly="no", binary=binary).start()
    replica = unset(make_node, appendonly="no", binary=binary, replicaof=("127.0.0.1", primary.port)).start()
    write(primary)
    for count, node in enumerate([replica, primary, replica, primary], 1):
        caught_up(primary, replica)
        copies = replica.log_text().count("full synchronization done")
        assert node.terminate() == 0
        node.binary = harness.BINARY
        node.directives.pop("appendonly", None)
        assert setting(node.start(), "appendonly") == "yes"
        write(primary, count, "later")
        await_following(replica, primary, KEYS + count)
        assert replica.log_text().count("full synchronization done") == copies


def test_a_primary_whose_first_aof_is_outdated_does_not_erase_its_replica(make_node: Make) -> None:
    primary = unset(make_node, appendonly="no").start()
    replica = unset(make_node, replicaof=("127.0.0.1", primary.port)).start()
    await_following(replica, primary, 0)
    primary.call("SAVE")
    write(primary)
    await_following(replica, primary, KEYS)
    primary.kill()
    del primary.directives["appendonly"]
    primary.start()
    await_status(replica, "keeps its copy")
    assert replica.call("DBSIZE") == KEYS


@pytest.mark.core
def test_another_layout_is_converted(make_node: Make) -> None:
    node = unset(make_node, cluster_enabled="yes", cluster_bootstrap="yes", storage_shards=3).start()
    await_that(lambda: node.call("SET", "first", 1))
    write(node)
    node.kill()
    node.directives["storage_shards"] = 2
    assert check_config(node)[0] == 2 and node.launch().wait() == 2 and "manifest=3, config=2" in node.log_text()
    del node.directives["storage_shards"], node.directives["cluster_bootstrap"]
    node.directives["cluster_enabled"] = "no"
    assert check_config(node)[0] == 0 and node.start().call("DBSIZE") == KEYS + 1
    node.call("MOVE", "first", 5)
    node.kill()
    node.directives["databases"] = 5
    code, said = check_config(node)
    assert code == 2 and "the data is in database 5, but databases is 5" in said
    assert "the data is in database 5, but databases is 5" in harness.run(node.command(), check=False).stdout
    node.directives["databases"] = 6
    assert setting(node.start(), "databases") == "6" and "keys=1," in node.info("keyspace")["db5"]


def test_servers_with_their_own_dbfilename_share_a_directory(make_node: Make) -> None:
    nodes = [unset(make_node, dbfilename=name) for name in ("dump.rdb", "a.rdb", "b.rdb")]
    for count, node in enumerate(nodes, 1):
        node.directives["dir"] = str(nodes[0].folder)
        write(node.start(), count)
    for node in nodes:
        node.kill()
    nodes[2].directives["appendonly"] = "yes"
    assert [node.start().call("DBSIZE") for node in reversed(nodes)] == [3, 2, 1]


@pytest.mark.core
@pytest.mark.parametrize("old, new", [("dump.rdb", "a.rdb"), ("a.rdb", "b.rdb"), ("a.rdb", "dump.rdb")])
def test_another_dbfilename_does_not_leave_the_writes_behind(make_node: Make, old: str, new: str) -> None:
    node = unset(make_node, dbfilename=old).start()
    write(node)
    node.kill()
    node.directives["dbfilename"] = new
    assert "start and stop it with its previous file names" in refusal(node)
    node.directives["dbfilename"] = old
    assert node.start().terminate() == 0
    (node.folder / old).rename(node.folder / new)
    node.directives["dbfilename"] = new
    assert node.start().call("DBSIZE") == KEYS


@pytest.mark.core
def test_a_cache_does_not_take_over_the_aof_of_another_server(make_node: Make) -> None:
    owner = unset(make_node).start()
    write(owner)
    owner.kill()
    cache = unset(make_node, save="", dir=str(owner.folder))
    assert "was written by a server with port %d; set another dbfilename" % owner.port in refusal(cache)
    cache.directives["dbfilename"] = "cache.rdb"
    assert cache.start().call("DBSIZE") == 0 and owner.start().call("DBSIZE") == KEYS


@pytest.mark.parametrize("included", [False, True])
def test_config_rewrite_leaves_no_empty_replicaof(make_node: Make, included: bool) -> None:
    node = unset(make_node)
    file, line = node.folder / "skein.conf", "replicaof 127.0.0.1 %d\n" % harness.free_port()
    (node.folder / "more.conf").write_text(line)
    file.write_text("include %s\n" % (node.folder / "more.conf") if included else line)
    node.wrapper = ["sh", "-c", 'exec "$0" skein.conf "$@"']
    node.start().call("REPLICAOF", "NO", "ONE")
    node.call("CONFIG", "REWRITE")
    lines = [line for line in file.read_text().splitlines() if line.startswith("replicaof")]
    assert lines == (["replicaof no one"] if included else [])


def test_config_rewrite_saves_only_a_chosen_setting(make_node: Make) -> None:
    node = unset(make_node)
    file = node.folder / "skein.conf"
    file.write_text("")
    node.wrapper = ["sh", "-c", 'exec "$0" skein.conf "$@"']
    node.start().call("CONFIG", "REWRITE")
    assert "appendonly" not in file.read_text().replace(str(node.folder), "") and "\nsave" not in file.read_text()
    node.call("CONFIG", "SET", "save", "")
    node.call("CONFIG", "REWRITE")
    assert "\nappendonly yes\n" in file.read_text()
    file.write_text("")
    node.call("CONFIG", "SET", "appendonly", "yes", "save", "3600 1 300 100 60 10000")
    node.call("CONFIG", "REWRITE")
    assert "\nappendonly yes\n" in file.read_text() and "\nsave 3600 1" in file.read_text()
    node.call("CONFIG", "SET", "appendonly", "no")
    node.call("CONFIG", "REWRITE")
    assert "\nappendonly no\n" in file.read_text()


@pytest.fixture
def small_disk(tmp_path: pathlib.Path) -> Iterator[pathlib.Path]:
    folder = tmp_path / "disk"
    folder.mkdir()
    if harness.run(["mount", "-t", "tmpfs", "-o", "size=32m", "tmpfs", folder], check=False).returncode != 0:
        pytest.skip("needs the right to mount a tmpfs")
    yield folder
    harness.run(["umount", "--lazy", folder])


def test_a_node_without_room_for_its_first_aof_starts_and_says_so(make_node: Make, small_disk: pathlib.Path) -> None:
    node = unset(make_node, cluster_enabled="yes", cluster_bootstrap="yes", appendonly="no", dir=str(small_disk))
    node.start()
    await_that(lambda: node.call("SET", "large", os.urandom(8 << 20)))
    assert node.terminate() == 0
    (small_disk / "filler").write_bytes(bytes(10 << 20))
    del node.directives["appendonly"]
    code, said = check_config(node)
    assert code == 0 and "would run without an AOF" in said
    assert setting(node.start(), "appendonly") == "no" and node.call("DBSIZE") == 1
    assert node.call("SAVE") == b"OK"
    advice = "CONFIG SET appendonly yes"
    await_that(lambda: advice in repr(node.call("CLUSTER", "DOCTOR")))
    (small_disk / "filler").unlink()
    node.call(*advice.split())
    await_that(lambda: advice not in repr(node.call("CLUSTER", "DOCTOR")))


def test_a_small_disk_is_not_filled_by_the_log(make_node: Make, small_disk: pathlib.Path) -> None:
    node = unset(make_node, dir=str(small_disk)).start()
    for _ in range(48):
        assert node.call("SET", "key", os.urandom(1 << 20)) == b"OK"
        await_that(lambda: int(node.info("persistence")["aof_current_size"]) < 16 << 20)
