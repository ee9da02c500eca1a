"""A standalone replica keeps its copy when its primary restarts without writes that the replica has."""

import os
import re
import shutil
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import redis_primary
from support.lost_data import KEYS, await_following, await_status, write
from support.replicas import caught_up, follow, frozen, held_keys, linked, replication
from support.standalone_pairs import (AOF, SNAPSHOTS, TRANSIENT, Make, await_inquiries, await_refusal,
                                      discard, replica_of, wipe)
from support.waits import await_that

pytestmark = skein_only
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE", "")
each_redis = pytest.mark.parametrize("kind", redis_primary.BINARIES)


@pytest.mark.core
@pytest.mark.parametrize("remedy", ["keep", "discard"])
@pytest.mark.parametrize("directives", [SNAPSHOTS, AOF], ids=["snapshots", "aof"])
def test_an_emptied_primary_does_not_erase_its_replica(make_node: Make, directives: dict[str, Any],
                                                       remedy: str) -> None:
    primary = make_node(**directives).start()
    replica = replica_of(make_node, primary, directives)
    wipe(primary)
    write(primary.start(), 5, "new")
    status = await_refusal(replica)
    assert replica.call("REPLICAOF", "127.0.0.1", primary.port).startswith(b"OK Already connected")
    if remedy == "discard":
        discard(replica, status)
        await_following(replica, primary, 5)
    else:
        assert "run REPLICAOF NO ONE here and make the primary a replica of this node" in status
        replica.call("REPLICAOF", "NO", "ONE")
        follow(primary, replica)
        await_following(primary, replica, KEYS)
    await_that(lambda: replication(replica)["holds_last_copy"] == "0")


@pytest.mark.core
@pytest.mark.parametrize("directives", [SNAPSHOTS, AOF], ids=["snapshots", "aof"])
def test_an_outdated_primary_is_followed_only_with_its_newer_files(make_node: Make, directives: dict[str, Any]) -> None:
    primary = make_node(**directives).start()
    replica = replica_of(make_node, primary, directives)
    older, newer = (primary.folder.with_name(name) for name in ("older", "newer"))
    assert primary.terminate() == 0
    shutil.copytree(primary.folder, older)
    write(primary.start(), 1, "later")
    await_following(replica, primary, KEYS + 1)
    assert primary.terminate() == 0
    primary.folder.rename(newer)
    older.rename(primary.folder)
    write(primary.start(), 20, "new")
    await_refusal(replica, KEYS + 1)
    primary.kill()
    primary.folder.rename(older)
    newer.rename(primary.folder)
    await_following(replica, primary.start(), KEYS + 1)


@pytest.mark.core
@pytest.mark.parametrize("directives", [SNAPSHOTS, AOF], ids=["snapshots", "aof"])
def test_a_restarted_replica_keeps_its_copy_unless_its_primary_is_changed(make_node: Make,
                                                                          directives: dict[str, Any]) -> None:
    primary, other = make_node(**SNAPSHOTS).start(), make_node(**SNAPSHOTS).start()
    replica = replica_of(make_node, primary, directives)
    assert replica.terminate() == 0
    wipe(primary)
    assert replica.start().call("DBSIZE") == KEYS
    primary.start()
    await_refusal(replica)
    assert replica.terminate() == 0
    await_refusal(replica.start())
    assert replica.terminate() == 0
    replica.directives["replicaof"] = ("127.0.0.1", other.port)
    await_following(replica.start(), other, 0)


@pytest.mark.slow
def test_a_refusal_outlasts_changes_on_the_primary(make_node: Make) -> None:
    primary = make_node(**SNAPSHOTS).start()
    replica = replica_of(make_node, primary)
    primary.kill()
    primary.start()
    await_refusal(replica)
    write(primary, 2 * KEYS, "new")
    assert primary.terminate() == 0
    primary.start().call("CONFIG", "SET", "save", "")
    await_inquiries(primary)
    await_refusal(replica)


def test_a_primary_without_persistence_is_followed(make_node: Make) -> None:
    primary = make_node(**TRANSIENT).start()
    replica = replica_of(make_node, primary)
    primary.kill()
    await_following(replica, primary.start(), 0)


def test_crashes_that_lose_no_write_do_not_stop_replication(make_node: Make) -> None:
    primary = make_node(**SNAPSHOTS).start()
    replica = replica_of(make_node, primary)
    primary.call("SAVE")
    for _ in range(2):
        primary.kill()
        await_that(lambda: not linked(replica))
        await_following(replica, primary.start(), KEYS)
        caught_up(primary, replica)


def test_the_operator_can_flush_and_choose_another_primary(make_node: Make) -> None:
    primary, other = make_node(**SNAPSHOTS).start(), make_node(**SNAPSHOTS).start()
    replica = replica_of(make_node, primary)
    primary.call("FLUSHALL")
    await_following(replica, primary, 0)
    write(primary)
    await_following(replica, primary, KEYS)
    follow(replica, other)
    await_following(replica, other, 0)


def test_a_lagging_node_that_was_promoted_at_the_same_address_is_followed(make_node: Make) -> None:
    primary = make_node(**AOF).start()
    replica = replica_of(make_node, primary, AOF)
    successor = make_node(**AOF).start()
    follow(successor, primary)
    caught_up(primary, successor)
    successor.call("REPLICAOF", "NO", "ONE")
    write(primary, 1, "later")
    caught_up(primary, replica)
    primary.kill()
    assert successor.terminate() == 0
    successor.port = successor.directives["port"] = primary.port
    await_following(replica, successor.start(), KEYS)


@pytest.mark.core
def test_a_replica_without_a_copy_does_not_erase_its_own_replica(make_node: Make) -> None:
    primary = make_node(**TRANSIENT).start()
    middle = replica_of(make_node, primary, TRANSIENT)
    last = make_node(**TRANSIENT).start()
    follow(last, middle)
    primary.kill()
    middle.kill()
    middle.start()
    await_that(lambda: "no copy of its primary's data" in replication(last).get("flow0_error", ""))
    assert last.call("DBSIZE") == KEYS


@pytest.mark.core
@each_redis
@pytest.mark.parametrize("loss", ["empty", "outdated", "aof"])
def test_a_restarted_redis_does_not_erase_its_replica(make_node: Make, kind: str, loss: str) -> None:
    primary = redis_primary.start_primary(make_node, kind, **(AOF if loss == "aof" else SNAPSHOTS))
    replica = replica_of(make_node, primary)
    if loss == "outdated":
        primary.call("SAVE")
    write(primary, 1, "later")
    await_following(replica, primary, KEYS + 1)
    primary.kill() if loss == "outdated" else wipe(primary)
    write(primary.start(), 5, "new")
    await_refusal(replica, KEYS + 1)
    assert replica.terminate() == 0
    status = await_refusal(replica.start(), KEYS + 1)
    assert primary.info("stats")["sync_full"] == "0"
    discard(replica, status)
    await_following(replica, primary, KEYS + 5 if loss == "outdated" else 5)


@each_redis
@pytest.mark.parametrize("directives", [SNAPSHOTS, AOF, TRANSIENT], ids=["snapshots", "aof", "transient"])
def test_a_redis_that_restarts_cleanly_is_followed(make_node: Make, kind: str, directives: dict[str, Any]) -> None:
    primary = redis_primary.start_primary(make_node, kind, **directives)
    replica = replica_of(make_node, primary)
    assert primary.terminate() == 0
    write(primary.start(), 5, "new")
    await_following(replica, primary, 5 if directives is TRANSIENT else KEYS + 5)


def test_a_redis_whose_aof_lacks_keys_does_not_erase_its_replica(make_node: Make) -> None:
    primary = redis_primary.start_primary(make_node, "redis-7.0", appendfsync="always", **AOF)
    replica = replica_of(make_node, primary)
    sizes = {file: file.stat().st_size for file in primary.folder.glob("appendonlydir/*.aof")}
    write(primary, KEYS // 2, "later")
    await_following(replica, primary, KEYS + KEYS // 2)
    primary.kill()
    for file, size in sizes.items():
        os.truncate(file, size)
    primary.start()
    await_refusal(replica, KEYS + KEYS // 2)


def test_an_emptied_redis_does_not_erase_keys_with_a_ttl(make_node: Make) -> None:
    primary = redis_primary.start_primary(make_node, "redis-7.0", **AOF)
    replica = replica_of(make_node, primary)
    primary.call("EVAL", "for _, key in ipairs(redis.call('KEYS', '*')) do redis.call('EXPIRE', key, 3600) end", 0)
    await_that(lambda: "expires=%d" % KEYS in replica.info("keyspace")["db0"])
    with frozen(replica):
        wipe(primary)
        write(primary.start(), 1, "new")
    await_refusal(replica)


@pytest.mark.parametrize("seconds, wiped", [(86400, False), (60, True)], ids=["complete", "emptied"])
def test_only_unexpired_keys_count_against_a_restarted_redis(make_node: Make, seconds: int, wiped: bool) -> None:
    primary = redis_primary.start_primary(make_node, "redis-7.0", **AOF)
    replica = make_node(replicaof=("127.0.0.1", primary.port), **SNAPSHOTS).start()
    await_following(replica, primary, 0)
    primary.call("SET", "session", 1, "EX", seconds)
    primary.call("EVAL", "for i = 1, ARGV[1] do redis.call('SET', 'brief' .. i, 1, 'PX', 1500) end", 0, KEYS)
    await_that(lambda: held_keys(replica) == KEYS + 1)
    assert primary.terminate() == 0
    await_that(lambda: replica.call("GET", "brief%d" % KEYS) is None)
    if wiped:
        wipe(primary)
        primary.start()
        await_refusal(replica, KEYS + 1)
    else:
        await_following(replica, primary.start(), 1)


@pytest.mark.core
@pytest.mark.parametrize("directives", [SNAPSHOTS, AOF], ids=["snapshots", "aof"])
def test_a_promoted_node_that_restarts_with_its_old_replicaof_keeps_its_writes(make_node: Make,
                                                                               directives: dict[str, Any]) -> None:
    primary = make_node(**directives).start()
    promoted = replica_of(make_node, primary, directives)
    promoted.call("REPLICAOF", "NO", "ONE")
    write(promoted, 5, "later")
    assert promoted.terminate() == 0
    await_refusal(promoted.start(), KEYS + 5)


@pytest.mark.parametrize("kind", ["redis", "transient"])
def test_a_node_that_crashes_after_its_promotion_keeps_its_writes(make_node: Make, kind: str) -> None:
    primary = (redis_primary.start_primary(make_node, "redis-7.0", **AOF) if kind == "redis" else
               make_node(**TRANSIENT).start())
    promoted = replica_of(make_node, primary, {**AOF, "appendfsync": "always"})
    promoted.call("REPLICAOF", "NO", "ONE")
    assert " promoted " in (promoted.folder / "dump.rdb.origin").read_text()
    write(promoted, 5, "later")
    promoted.kill()
    await_refusal(promoted.start(), KEYS + 5)


@pytest.mark.parametrize("saved", [True, False])
def test_a_node_that_was_promoted_without_a_copy_keeps_its_writes(make_node: Make, saved: bool) -> None:
    primary = make_node(**SNAPSHOTS).start()
    promoted = replica_of(make_node, primary)
    primary.kill()
    promoted.kill()
    promoted.start().call("REPLICAOF", "NO", "ONE")
    write(promoted, 5, "later")
    if saved:
        assert promoted.terminate() == 0
        primary.start()
        await_status(promoted.start(), "keeps its copy")
        assert held_keys(promoted) == 5
    else:
        promoted.kill()
        promoted.start()
    with pytest.raises(resp.Error, match="LOADING"):
        promoted.call("GET", "key0")
    if not saved:
        await_following(promoted, primary.start(), 0)


def test_a_cancelled_replicaof_does_not_protect_unrelated_data(make_node: Make) -> None:
    primary, node = make_node(**SNAPSHOTS), make_node(**SNAPSHOTS).start()
    write(node, 5, "unrelated")
    node.call("REPLICAOF", "127.0.0.1", primary.port)
    node.call("REPLICAOF", "NO", "ONE")
    assert node.terminate() == 0
    node.directives["replicaof"] = ("127.0.0.1", primary.port)
    write(primary.start())
    await_following(node.start(), primary, KEYS)


@pytest.mark.parametrize("change", [{"rdb-dialect": "valkey"}, {"dbfilename": "other.rdb"}], ids=str)
def test_a_refusal_outlasts_changes_to_the_files(make_node: Make, change: dict[str, str]) -> None:
    primary = make_node(**SNAPSHOTS).start()
    replica = replica_of(make_node, primary, {**SNAPSHOTS, "enable-protected-configs": "yes"})
    wipe(primary)
    primary.start()
    await_refusal(replica)
    replica.call("CONFIG", "SET", *next(iter(change.items())))
    await_inquiries(primary)
    assert replica.terminate() == 0
    replica.directives.update(change)
    await_status(replica.start(), "keeps its copy")
    assert held_keys(replica) == KEYS


def test_a_cache_leaves_the_origin_of_another_server_alone(make_node: Make) -> None:
    primary, other = make_node(**SNAPSHOTS).start(), make_node(**TRANSIENT).start()
    replica = replica_of(make_node, primary)
    cache = replica_of(make_node, other, {**TRANSIENT, "dir": str(replica.folder)})
    assert cache.terminate() == 0 and replica.terminate() == 0
    wipe(primary)
    primary.start()
    await_refusal(replica.start())


@pytest.mark.parametrize("before, after", [("yes", "no"), ("no", "yes")])
def test_a_restart_with_another_appendonly_keeps_the_history(make_node: Make, before: str, after: str) -> None:
    primary = make_node(**{**SNAPSHOTS, "appendonly": before}).start()
    replica = replica_of(make_node, primary, {**SNAPSHOTS, "appendonly": before})
    assert primary.terminate() == 0
    primary.directives["appendonly"] = replica.directives["appendonly"] = after
    write(primary.start(), 1, "later")
    await_following(replica, primary, KEYS + 1)
    assert replica.terminate() == 0
    wipe(primary)
    primary.start()
    await_refusal(replica.start(), KEYS + 1)


@pytest.mark.parametrize("emptied", [False, True])
def test_a_replica_of_a_redis_replica(make_node: Make, emptied: bool) -> None:
    root = redis_primary.start_primary(make_node, "redis-7.0", **SNAPSHOTS)
    middle = redis_primary.start_primary(make_node, "redis-7.0", replicaof=("127.0.0.1", root.port), **SNAPSHOTS)
    write(root)
    last = make_node(replicaof=("127.0.0.1", middle.port), **SNAPSHOTS).start()
    await_that(lambda: linked(middle))
    await_following(last, middle, KEYS)
    if emptied:
        wipe(root)
        root.start()
        await_refusal(last)
    else:
        assert middle.terminate() == 0
        write(root, 1, "later")
        await_following(last, middle.start(), KEYS + 1)


def test_a_restarted_replica_of_redis_claims_no_offset(make_node: Make) -> None:
    primary = redis_primary.start_primary(make_node, "redis-7.0", **AOF)
    replica = replica_of(make_node, primary, AOF)
    assert replica.terminate() == 0
    primary.kill()
    assert int(replication(replica.start())["slave_repl_offset"]) <= 1


@pytest.mark.parametrize("remedy", ["repeat", "return"])
def test_a_promotion_that_cannot_be_saved_fails(make_node: Make, remedy: str) -> None:
    primary = make_node(**SNAPSHOTS).start()
    promoted = replica_of(make_node, primary)
    file = promoted.folder / "dump.rdb.origin"
    await_that(file.exists)
    file.unlink()
    file.mkdir()
    with pytest.raises(resp.Error, match="dump.rdb.origin.*repeat the command"):
        promoted.call("REPLICAOF", "NO", "ONE")
    with pytest.raises(resp.Error, match="READONLY"):
        promoted.call("SET", "later", 1)
    file.rmdir()
    if remedy == "repeat":
        assert promoted.call("REPLICAOF", "NO", "ONE") == b"OK" and " promoted " in file.read_text()
        assert promoted.call("SET", "later", 1) == b"OK"
    else:
        follow(promoted, primary)
        write(primary, 1, "later")
        await_following(promoted, primary, KEYS + 1)


@pytest.mark.parametrize("restart", ["clean", "crash", "emptied-redis"])
def test_the_end_of_a_chain_follows_a_restarted_replica_of_redis(make_node: Make, restart: str) -> None:
    primary = redis_primary.start_primary(make_node, "redis-7.0", **SNAPSHOTS)
    middle = replica_of(make_node, primary)
    last = make_node(replicaof=("127.0.0.1", middle.port), **SNAPSHOTS).start()
    middle.call("SAVE")
    write(primary, 1, "later")
    await_following(last, middle, KEYS + 1)
    with frozen(last):
        if restart == "clean":
            assert middle.terminate() == 0
        elif restart == "crash":
            middle.kill()
        else:
            wipe(middle)
            wipe(primary)
            primary.start()
        write(primary, 5, "new")
        await_following(middle.start(), primary, 5 if restart == "emptied-redis" else KEYS + 6)
    if restart == "emptied-redis":
        await_refusal(last, KEYS + 1)
        assert middle.terminate() == 0
        await_following(middle.start(), primary, 5)
        await_inquiries(middle)
        await_refusal(last, KEYS + 1)
    else:
        await_following(last, middle, KEYS + 6)


@pytest.mark.parametrize("remedy", ["edit", "keep", "discard"])
def test_a_repointed_replica_neither_serves_nor_loses_its_copy_after_a_restart(make_node: Make, remedy: str) -> None:
    first, second, third = (make_node(**SNAPSHOTS).start() for _ in range(3))
    replica = replica_of(make_node, first)
    write(second, KEYS + 5)
    follow(replica, second)
    await_following(replica, second, KEYS + 5)
    assert replica.terminate() == 0
    if remedy == "edit":
        replica.directives["replicaof"] = ("127.0.0.1", third.port)
        return await_following(replica.start(), third, 0)
    await_status(replica.start(), "keeps its copy")
    assert replica.terminate() == 0
    status = await_status(replica.start(), "keeps its copy")
    with pytest.raises(resp.Error, match="LOADING"):
        replica.call("GET", "key0")
    assert held_keys(replica) == KEYS + 5
    if remedy == "discard":
        discard(replica, status)
        return await_following(replica, first, KEYS)
    assert replica.call(*re.findall(r"REPLICAOF \S+ \S+", status)[0].split()) == b"OK"
    await_following(replica, second, KEYS + 5)


def test_an_edited_replicaof_applies_after_several_restarts(make_node: Make) -> None:
    first, second = make_node(**SNAPSHOTS).start(), make_node(**SNAPSHOTS).start()
    replica = replica_of(make_node, first)
    second.kill()
    replica.directives["replicaof"] = ("127.0.0.1", second.port)
    for _ in range(2):
        assert replica.terminate() == 0
        replica.start()
        await_that(lambda: replication(replica).get("flow0_error"))
    await_following(replica, second.start(), 0)


@pytest.mark.core
def test_promoting_an_outdated_node_again_does_not_erase_its_replica(make_node: Make) -> None:
    first = make_node(**SNAPSHOTS).start()
    promoted = replica_of(make_node, first)
    first.kill()
    promoted.call("REPLICAOF", "NO", "ONE")
    replica = make_node(replicaof=("127.0.0.1", promoted.port), **SNAPSHOTS).start()
    await_following(replica, promoted, KEYS)
    promoted.call("SAVE")
    write(promoted, 5, "later")
    await_following(replica, promoted, KEYS + 5)
    promoted.kill()
    promoted.start().call("REPLICAOF", "NO", "ONE")
    await_refusal(replica, KEYS + 5)


@pytest.mark.core
def test_a_redis_that_refuses_info_is_judged_by_its_replication_id(make_node: Make) -> None:
    primary = redis_primary.start_primary(make_node, "redis-7.0", rename_command=("INFO", "FACTS"), **SNAPSHOTS)
    replica = replica_of(make_node, primary)
    assert replica.terminate() == 0
    await_following(replica.start(), primary, KEYS)
    wipe(primary)
    primary.start()
    await_refusal(replica)


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE; run ops/test --only upgrade")
def test_a_primary_of_the_previous_release_does_not_erase_its_replica(make_node: Make) -> None:
    primary = make_node(binary=PREVIOUS, **SNAPSHOTS).start()
    replica = replica_of(make_node, primary)
    assert primary.terminate() == 0
    write(primary.start(), 1, "later")
    await_following(replica, primary, KEYS + 1)
    wipe(primary)
    primary.start()
    await_refusal(replica, KEYS + 1)


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE; run ops/test --only upgrade")
def test_a_cache_follows_an_emptied_primary_of_the_previous_release(make_node: Make) -> None:
    primary = make_node(binary=PREVIOUS, **TRANSIENT).start()
    replica = replica_of(make_node, primary, TRANSIENT)
    primary.kill()
    write(primary.start(), 5, "new")
    await_following(replica, primary, 5)
