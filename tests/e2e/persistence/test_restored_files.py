"""Which data a node without `appendonly` loads after its dump.rdb or its AOF has been restored."""

import pathlib
import shutil
import time
from typing import Any

import pytest

from conftest import skein_only
from support import harness, redis_primary
from support.default_aof import Make, check_config, set_aside, unset
from support.lost_data import KEYS, await_following, write
from support.waits import await_that

pytestmark = skein_only


@pytest.mark.core
@pytest.mark.parametrize("checksum, recreated", [("yes", False), ("no", False), ("yes", True)])
def test_a_restored_snapshot_replaces_the_aof(make_node: Make, checksum: str, recreated: bool) -> None:
    node = unset(make_node, rdbchecksum=checksum).start()
    if recreated:
        node.call("CONFIG", "SET", "appendonly", "no")
        node.call("CONFIG", "SET", "appendonly", "yes")
        await_that(lambda: "the AOF is now active" in node.log_text())
        shutil.rmtree(next(node.folder.glob("appendonlydir.replaced-*")))
    write(node)
    node.call("SAVE")
    backup = (node.folder / "dump.rdb").read_bytes()
    node.call("FLUSHDB")
    node.call("SET", "mistake", 1)
    assert node.terminate() == 0
    await_later_file_time(node)
    (node.folder / "dump.rdb").write_bytes(backup[:-20])
    assert check_config(node)[0] == 2 and harness.run(node.command(), check=False).returncode == 2
    assert not set_aside(node)
    (node.folder / "dump.rdb").write_bytes(backup)
    assert check_config(node)[0] == 0
    assert node.start().call("DBSIZE") == KEYS and "this node has not written this file" in node.log_text()
    node.call("SET", "later", 1)
    node.kill()
    assert node.start().call("DBSIZE") == KEYS + 1
    assert set_aside(node) == ["appendonlydir.replaced"] and (node.folder / "dump.rdb").read_bytes() == backup


@pytest.mark.parametrize("stop", ["clean", "crash"])
def test_a_snapshot_that_is_restored_with_appendonly_no_is_not_ignored(make_node: Make, stop: str) -> None:
    node = unset(make_node).start()
    write(node)
    node.call("SAVE")
    backup = (node.folder / "dump.rdb").read_bytes()
    node.call("FLUSHDB")
    node.call("SET", "mistake", 1)
    node.call("SAVE")
    await_that(lambda: time.time() > node.call("LASTSAVE") + 1)
    node.call("SET", "mistake", 2)
    node.terminate() if stop == "clean" else node.kill()
    (node.folder / "dump.rdb").write_bytes(backup)
    node.directives["appendonly"] = "no"
    if stop == "crash":
        code, said = check_config(node)
        assert code == 2 and "to load the snapshot, move that directory away" in said
        shutil.rmtree(node.folder / "appendonlydir")
    assert node.start().call("DBSIZE") == KEYS
    node.terminate()
    del node.directives["appendonly"]
    assert node.start().call("DBSIZE") == KEYS


@pytest.mark.parametrize("stop", ["clean", "crash"])
@pytest.mark.parametrize("at_startup", ["yes", "no"])
def test_a_restore_is_noticed_by_a_node_that_has_never_saved(make_node: Make, tmp_path: pathlib.Path, at_startup: str,
                                                             stop: str) -> None:
    node = unset(make_node, appendonly=at_startup, save="").start()
    node.call("CONFIG", "SET", "appendonly", "yes")
    await_that(lambda: at_startup == "yes" or "the AOF is now active" in node.log_text())
    await_that(lambda: int(node.info("persistence")["aof_rewrite_in_progress"]) == 0)
    write(node)
    harness.run(["redis-cli", "-p", node.port, "--rdb", tmp_path / "backup"])
    second = int(time.time())
    await_that(lambda: int(time.time()) > second)  # A snapshot has its time in seconds.
    node.call("FLUSHDB")
    node.call("SET", "mistake", 1)
    node.terminate() if stop == "clean" else node.kill()
    shutil.copy(tmp_path / "backup", node.folder / "dump.rdb")
    node.directives["appendonly"] = "no"
    assert (node.start() if stop == "clean" else follow_advice(node, "appendonlydir")).call("DBSIZE") == KEYS


def await_later_file_time(node: harness.Node) -> None:
    """File times advance in steps of some milliseconds. This waits until a new file is later than all writes."""
    now, probe = time.time(), node.folder / "probe"
    await_that(lambda: probe.write_text("x") and probe.stat().st_mtime > now + 0.002)


def follow_advice(node: harness.Node, moved: str) -> harness.Node:
    assert check_config(node)[0] == 2 and node.launch().wait() == 2 and "may have been restored" in node.log_text()
    (node.folder / moved).rename(node.folder / "away")
    return node.start()


@pytest.mark.parametrize("moved, keys", [("appendonlydir", KEYS), ("dump.rdb", 2 * KEYS)])
def test_a_copy_of_the_latest_snapshot_needs_a_decision(make_node: Make, moved: str, keys: int) -> None:
    node = unset(make_node).start()
    write(node)
    assert node.terminate() == 0
    await_later_file_time(node)
    (node.folder / "dump.rdb").touch()
    write(node.start(), KEYS, "later")
    node.kill()
    await_later_file_time(node)
    (node.folder / "dump.rdb").touch()
    assert not set_aside(node) and follow_advice(node, moved).call("DBSIZE") == keys


@pytest.mark.parametrize("cluster", ["no", "yes"])
@pytest.mark.parametrize("latest", [False, True])
def test_a_snapshot_that_is_put_back_with_its_times_needs_a_decision(make_node: Make, tmp_path: pathlib.Path,
                                                                     cluster: str, latest: bool) -> None:
    node = unset(make_node, cluster_enabled=cluster, **({"cluster_bootstrap": "yes"} if cluster == "yes" else {}))
    node.start()
    await_that(lambda: node.call("DEL", "key") == 0)
    write(node)
    node.call("SAVE")
    harness.run(["cp", "-p", node.folder / "dump.rdb", tmp_path / "backup"])
    write(node, 1, "mistake")
    if not latest:
        node.call("SAVE")
    node.kill()
    await_later_file_time(node)
    harness.run(["cp", "-p", tmp_path / "backup", node.folder / "dump.rdb"])
    follow_advice(node, "appendonlydir")
    await_that(lambda: node.call("DBSIZE") == KEYS)


@pytest.mark.parametrize("command", ["chmod o-r,g+w dump.rdb", "chown $(id -u) *", "chown -R $(id -u) .",
                                     "ln dump.rdb backup"])
def test_new_attributes_of_the_snapshot_are_no_restore(make_node: Make, command: str) -> None:
    node = unset(make_node).start()
    node.call("SAVE")
    write(node)
    node.kill()
    await_later_file_time(node)
    harness.run(["sh", "-c", 'cd "$0" && ' + command, node.folder])
    assert node.start().call("DBSIZE") == KEYS


def test_deleting_the_files_of_a_synchronization_is_no_restore(make_node: Make) -> None:
    primary, node = unset(make_node).start(), unset(make_node).start()
    write(primary)
    write(node, 1, "old")
    node.call("SAVE")
    await_later_file_time(node)
    node.call("REPLICAOF", "127.0.0.1", primary.port)
    await_following(node, primary, KEYS)
    node.kill()
    shutil.rmtree(node.folder / "before-sync")
    assert node.start().call("DBSIZE") == KEYS


@pytest.mark.slow
@pytest.mark.parametrize("keys", [0, KEYS])
def test_after_a_crash_a_later_snapshot_replaces_only_an_empty_aof(make_node: Make, keys: int) -> None:
    node, other = unset(make_node).start(), unset(make_node).start()
    write(node, keys)
    node.kill()
    second = int(time.time())
    await_that(lambda: int(time.time()) > second)  # A snapshot has its time in seconds.
    write(other, 5, "other")
    other.call("SAVE")
    shutil.copy(other.folder / "dump.rdb", node.folder)
    assert (follow_advice(node, "appendonlydir") if keys else node.start()).call("DBSIZE") == 5


def test_a_restored_aof_is_recognized_without_the_lock_file(make_node: Make, tmp_path: pathlib.Path) -> None:
    node = unset(make_node).start()
    write(node)
    shutil.copytree(node.folder / "appendonlydir", tmp_path / "backup")
    node.call("FLUSHDB")
    assert node.terminate() == 0
    shutil.rmtree(node.folder / "appendonlydir")
    (node.folder / "dump.rdb.lock").unlink()
    (tmp_path / "backup").rename(node.folder / "appendonlydir")
    assert follow_advice(node, "dump.rdb").call("DBSIZE") == KEYS


def test_a_restore_that_is_followed_by_writes_needs_a_decision(make_node: Make) -> None:
    node = unset(make_node).start()
    write(node)
    node.call("SAVE")
    backup = (node.folder / "dump.rdb").read_bytes()
    node.call("FLUSHDB")
    node.call("SAVE")
    (node.folder / "dump.rdb").write_bytes(backup)
    write(node, 1, "later")
    node.kill()
    assert follow_advice(node, "appendonlydir").call("DBSIZE") == KEYS


@pytest.mark.core
@pytest.mark.parametrize("chmod", [False, True])
def test_a_backup_into_the_directory_does_not_replace_later_writes(make_node: Make, chmod: bool) -> None:
    node = unset(make_node).start()
    write(node)
    harness.run(["redis-cli", "-p", node.port, "--rdb", node.folder / "dump.rdb"])
    write(node, KEYS, "later")
    node.kill()
    if chmod:
        await_later_file_time(node)
        (node.folder / "dump.rdb").chmod(0o640)
    assert follow_advice(node, "dump.rdb").call("DBSIZE") == 2 * KEYS


def handle_directory(node: harness.Node, how: str) -> None:
    """Gives the files new times, in an order that makes dump.rdb the newest."""
    await_later_file_time(node)
    if how == "chmod":
        harness.run(["chmod", "-R", "g+r", node.folder])
        return
    for path in [*node.folder.glob("appendonlydir/**/*"), *node.folder.glob("*.lock"), node.folder / "dump.rdb"]:
        if path.name == "dump.rdb":
            await_later_file_time(node)
        path.touch()


@pytest.mark.parametrize("how", ["chmod", "copy"])
def test_file_times_do_not_change_what_is_loaded(make_node: Make, how: str) -> None:
    node = unset(make_node).start()
    write(node)
    node.call("SAVE")
    backup = (node.folder / "dump.rdb").read_bytes()
    write(node, KEYS, "later")
    node.kill()
    handle_directory(node, how)
    assert node.start().call("DBSIZE") == 2 * KEYS and node.terminate() == 0
    (node.folder / "dump.rdb").write_bytes(backup)
    listed = (node.folder / "appendonlydir" / "dump.rdb.checksums").stat().st_mtime
    await_that(lambda: time.time() > listed + 1.1)
    handle_directory(node, how)
    assert node.start().call("DBSIZE") == KEYS


@pytest.mark.core
@pytest.mark.parametrize("directives", [{}, {"appendonly": "yes", "save": "900 1"}], ids=["implied", "explicit"])
@pytest.mark.parametrize("running", [False, True])
def test_a_restored_aof_does_not_lose_to_a_newer_snapshot(make_node: Make, tmp_path: pathlib.Path,
                                                          directives: dict[str, str], running: bool) -> None:
    node = unset(make_node, **directives).start()
    write(node)
    if not running:
        assert node.terminate() == 0
    shutil.copytree(node.folder / "appendonlydir", tmp_path / "backup")
    if not running:
        node.start()
        second = int(time.time())
        await_that(lambda: int(time.time()) > second)  # A snapshot has its time in seconds.
    node.call("FLUSHDB")
    assert node.terminate() == 0
    shutil.rmtree(node.folder / "appendonlydir")
    (tmp_path / "backup").rename(node.folder / "appendonlydir")
    assert follow_advice(node, "dump.rdb").call("DBSIZE") == KEYS


@pytest.mark.parametrize("copy", [shutil.copy, shutil.copy2], ids=["new-times", "same-times"])
def test_a_backup_of_both_files_is_restored_whole(make_node: Make, tmp_path: pathlib.Path, copy: Any) -> None:
    node, backup = unset(make_node).start(), tmp_path / "backup"
    node.call("SAVE")
    write(node)
    node.kill()
    shutil.copytree(node.folder, backup)
    node.start().call("FLUSHDB")
    assert node.terminate() == 0
    shutil.rmtree(node.folder / "appendonlydir")
    shutil.copytree(backup / "appendonlydir", node.folder / "appendonlydir", copy_function=copy)
    await_later_file_time(node)
    copy(backup / "dump.rdb", node.folder)
    assert node.start().call("DBSIZE") == KEYS


def test_a_snapshot_is_loaded_together_with_another_layout(make_node: Make) -> None:
    source = unset(make_node).start()
    write(source)
    assert source.terminate() == 0
    node = unset(make_node, cluster_enabled="yes", storage_shards=2).start()
    assert node.terminate() == 0
    await_later_file_time(node)
    (node.folder / "dump.rdb").unlink()
    (node.folder / "dump.rdb").symlink_to(source.folder / "dump.rdb")
    node.directives["cluster_enabled"] = "no"
    del node.directives["storage_shards"]
    assert node.start().call("DBSIZE") == KEYS


def test_an_aof_of_redis_inside_the_own_one_is_refused(make_node: Make) -> None:
    redis, node = redis_primary.start_primary(make_node, "redis-7.0", appendonly="yes"), unset(make_node).start()
    write(redis)
    assert redis.terminate() == 0 and node.terminate() == 0
    source, target = redis.folder / "appendonlydir", node.folder / "appendonlydir"
    shutil.copytree(source, target, dirs_exist_ok=True)
    node.directives["appendonly"] = "yes"
    assert check_config(node)[0] == 2 and node.launch().wait() == 2 and "move the directory away" in node.log_text()
    target.rename(node.folder / "away")
    (node.folder / "dump.rdb").unlink()
    shutil.copytree(source, target)
    assert node.start().call("DBSIZE") == KEYS


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_snapshots_taken_with_an_explicit_setting_are_not_mistaken_for_a_restore(make_node: Make,
                                                                                 appendonly: str) -> None:
    node = unset(make_node).start()
    assert node.terminate() == 0
    node.directives["appendonly"] = appendonly
    node.start().call("SAVE")
    node.call("CONFIG", "SET", "appendonly", "yes")
    await_that(lambda: node.info("persistence")["aof_rewrite_in_progress"] == "0")
    write(node)
    node.kill()
    del node.directives["appendonly"]
    assert node.start().call("DBSIZE") == KEYS
