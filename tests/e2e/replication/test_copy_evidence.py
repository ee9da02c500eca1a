"""How a standalone replica tells a primary that has lost writes from a healthy one, with little to go by."""

import contextlib
from collections.abc import Iterator
from typing import Any

import pytest

from conftest import skein_only
from support import harness, redis_primary
from support.lost_data import KEYS, await_following, write
from support.replicas import frozen, linked, replication
from support.standalone_pairs import (AOF, SNAPSHOTS, TRANSIENT, Make, await_refusal, discard, repoint_as_sentinel,
                                      replica_of, wipe)
from support.waits import await_that

pytestmark = skein_only
each_redis = pytest.mark.parametrize("kind", redis_primary.BINARIES)
COPIER: dict[str, Any] = {"user": ("copier", "on", ">secret", "+psync", "+replconf", "+ping")}
AS_COPIER: dict[str, Any] = {"masteruser": "copier", "masterauth": "secret"}


def redis(make_node: Make, kind: str = "redis-7.0", **directives: Any) -> harness.Node:
    return redis_primary.start_primary(make_node, kind, **{**SNAPSHOTS, **directives})


def redis_below(make_node: Make, top: harness.Node, kind: str = "redis-7.0", **directives: Any) -> harness.Node:
    node = redis(make_node, kind, replicaof=("127.0.0.1", top.port), **directives)
    await_that(lambda: linked(node))
    return node


def below(make_node: Make, primary: harness.Node, keys: int = 0, **directives: Any) -> harness.Node:
    node = make_node(replicaof=("127.0.0.1", primary.port), **{**SNAPSHOTS, **directives}).start()
    await_following(node, primary, keys)
    return node


@contextlib.contextmanager
def stopped(node: harness.Node) -> Iterator[None]:
    assert node.terminate() == 0
    yield
    node.start()


def expire_backlog(primary: harness.Node) -> None:
    primary.call("CONFIG", "SET", "repl-backlog-ttl", 1)
    primary.call("CLIENT", "KILL", "TYPE", "replica")
    await_that(lambda: replication(primary)["repl_backlog_active"] == "0")


@pytest.mark.core
@pytest.mark.parametrize("kind, directives", [*((kind, SNAPSHOTS) for kind in redis_primary.BINARIES),
                                              ("redis-7.0", TRANSIENT)])
def test_an_outdated_top_does_not_erase_the_end_of_a_redis_chain(make_node: Make, kind: str,
                                                                 directives: dict[str, Any]) -> None:
    top = redis(make_node, kind)
    middle = redis_below(make_node, top, kind, **directives)
    last = below(make_node, middle)
    write(top)
    await_that(lambda: top.call("SAVE"))  # The snapshot for its replica may still be running.
    write(top, 5, "later")
    await_following(last, middle, KEYS + 5)
    top.kill()
    top.start()
    discard(last, await_refusal(last, KEYS + 5))
    await_following(last, middle, KEYS)


@pytest.mark.slow
@pytest.mark.parametrize("disguise", ["aof", "writes", "promotion"])
def test_nothing_makes_an_outdated_top_pass_for_a_complete_one(make_node: Make, disguise: str) -> None:
    top = redis(make_node)
    middle = redis_below(make_node, top, **(SNAPSHOTS if disguise == "writes" else AOF))
    last = below(make_node, middle)
    write(top)
    await_that(lambda: top.call("SAVE"))
    write(top, 5, "later")
    await_following(last, middle, KEYS + 5)
    with frozen(last):
        with frozen(middle):
            top.kill()
            write(top.start(), 50 if disguise == "writes" else 1, "new")
        await_following(middle, top, top.call("DBSIZE"))
        if disguise == "promotion":
            middle.call("REPLICAOF", "NO", "ONE")
    await_refusal(last, KEYS + 5)


@pytest.mark.slow
def test_the_end_of_a_redis_chain_follows_a_failover_at_the_top(make_node: Make) -> None:
    top = redis(make_node)
    middle, successor = redis_below(make_node, top), redis_below(make_node, top)
    last = below(make_node, middle)
    write(top)
    await_following(successor, top, KEYS)
    successor.call("REPLICAOF", "NO", "ONE")
    write(top, 1, "unreplicated")
    await_following(last, middle, KEYS + 1)
    write(successor, 5, "later")
    middle.call("REPLICAOF", "127.0.0.1", successor.port)
    await_following(last, middle, KEYS + 5)


@pytest.mark.parametrize("event", ["restart", "cache", pytest.param("backlog", marks=pytest.mark.slow)])
def test_the_end_of_a_healthy_redis_chain_follows(make_node: Make, event: str) -> None:
    directives = TRANSIENT if event == "cache" else SNAPSHOTS
    top = redis(make_node, repl_ping_replica_period=3600, **directives)
    middle = redis_below(make_node, top, **directives)
    last = below(make_node, middle, repl_backlog_ttl=1 if event == "backlog" else 3600, **directives)
    write(top)
    await_following(last, middle, KEYS)
    with frozen(middle):
        if event == "backlog":
            expire_backlog(top)
        else:
            top.call("CONFIG", "SET", "shutdown-timeout", 0)
            assert top.terminate() == 0
            top.start()
        write(top, 5, "new")
    await_following(last, middle, 5 if event == "cache" else KEYS + 5)


@pytest.mark.slow
@pytest.mark.parametrize("event", ["disconnection", "restart"])
def test_the_end_follows_when_redis_copies_the_same_skein_node_again(make_node: Make, event: str) -> None:
    top = make_node(**SNAPSHOTS).start()
    middle = redis_below(make_node, top)
    last = below(make_node, middle)
    write(top)
    await_following(last, middle, KEYS)
    if event == "restart":
        middle.kill()
        middle.start()
    else:
        assert middle.call("CLIENT", "KILL", "TYPE", "master") == 1
    write(top, 5, "later")
    await_following(last, middle, KEYS + 5)
    wipe(top)
    top.start()
    await_refusal(last, KEYS + 5)


@pytest.mark.slow
@each_redis
@pytest.mark.parametrize("restarted", [False, True])
def test_without_info_an_expired_backlog_is_no_loss(make_node: Make, kind: str, restarted: bool) -> None:
    primary = redis(make_node, kind, **COPIER)
    replica = replica_of(make_node, primary, {**SNAPSHOTS, **AS_COPIER})
    with stopped(replica) if restarted else frozen(replica):
        expire_backlog(primary)
        write(primary, 5, "new")
    await_following(replica, primary, KEYS + 5)


@pytest.mark.slow
def test_without_info_a_crashed_replica_follows_after_the_backlog_has_expired(make_node: Make) -> None:
    primary = redis(make_node, **COPIER)
    replica = replica_of(make_node, primary, {**AOF, **AS_COPIER, "appendfsync": "always"})
    origin = replica.folder / "dump.rdb.origin"
    await_that(origin.exists)
    earlier = origin.read_text()
    write(primary, 1, "later")
    await_that(lambda: any(b"later0" in log.read_bytes() for log in replica.folder.glob("appendonlydir/*/incr.*")))
    replica.kill()
    origin.write_text(earlier)  # The crash has come before the position of the last write was saved.
    expire_backlog(primary)
    await_following(replica.start(), primary, KEYS + 1)


@pytest.mark.slow
def test_without_info_a_successor_that_lacks_only_messages_is_followed(make_node: Make) -> None:
    primary = redis(make_node, **COPIER)
    successor = redis_below(make_node, primary, **COPIER)
    replica = replica_of(make_node, primary, {**SNAPSHOTS, **AS_COPIER})
    await_following(successor, primary, KEYS)
    successor.call("REPLICAOF", "NO", "ONE")
    primary.call("PUBLISH", "news", "x" * 1000)
    redis_primary.await_offset(primary, replica)
    primary.kill()
    write(successor, 1, "later")
    with successor.client() as client:
        client.call("CONFIG", "SET", "port", primary.port)
    successor.port = primary.port
    await_following(replica, successor, KEYS + 1)


@pytest.mark.parametrize("how", ["sentinel", "address", "address-without-info"])
def test_a_failover_of_redis_is_followed(make_node: Make, how: str) -> None:
    primary = redis(make_node, **COPIER)
    successor = redis_below(make_node, primary, **COPIER)
    replica = replica_of(make_node, primary, {**SNAPSHOTS, **({} if how == "address" else AS_COPIER)})
    await_following(successor, primary, KEYS)
    successor.call("REPLICAOF", "NO", "ONE")
    write(primary, 1, "unreplicated")
    await_following(replica, primary, KEYS + 1)
    write(successor, 5, "later")
    primary.kill()
    if how == "sentinel":
        repoint_as_sentinel(replica, successor)
    else:
        with successor.client() as client:
            client.call("CONFIG", "SET", "port", primary.port)
        successor.port = primary.port
    await_following(replica, successor, KEYS + 5)


@pytest.mark.core
def test_without_info_an_outdated_redis_is_refused(make_node: Make) -> None:
    primary = redis(make_node, **COPIER)
    replica = replica_of(make_node, primary, {**SNAPSHOTS, **AS_COPIER})
    primary.call("SAVE")
    write(primary, 1, "later")
    await_following(replica, primary, KEYS + 1)
    primary.kill()
    primary.start()
    await_refusal(replica, KEYS + 1)


@each_redis
@pytest.mark.parametrize("directives", [SNAPSHOTS, AOF], ids=["snapshots", "aof"])
def test_replication_from_redis_resumes_after_both_have_restarted(make_node: Make, kind: str,
                                                                  directives: dict[str, Any]) -> None:
    primary = redis(make_node, kind)
    replica = replica_of(make_node, primary, directives)
    assert replica.terminate() == 0 and primary.terminate() == 0
    write(primary.start(), 5, "new")
    await_following(replica.start(), primary, KEYS + 5)


@pytest.mark.core
@pytest.mark.parametrize("clean", [False, True])
def test_a_restarted_replica_refuses_an_outdated_redis(make_node: Make, clean: bool) -> None:
    primary = redis(make_node, repl_ping_replica_period=3600)
    replica = replica_of(make_node, primary, {**AOF, "appendfsync": "always"})
    primary.call("SAVE")
    await_that(lambda: " %s " % replication(primary)["master_repl_offset"] in
               (replica.folder / "dump.rdb.origin").read_text())
    write(primary, 1, "later")
    await_following(replica, primary, KEYS + 1)
    await_that(lambda: any(b"later0" in log.read_bytes() for log in replica.folder.glob("appendonlydir/*/incr.*")))
    primary.kill()
    replica.terminate() if clean else replica.kill()
    primary.start()
    await_refusal(replica.start(), KEYS + 1)


@pytest.mark.core
@pytest.mark.parametrize("kind", ["skein", "redis"])
def test_a_middle_node_without_persistence_protects_the_end(make_node: Make, kind: str) -> None:
    top = redis(make_node) if kind == "redis" else make_node(**SNAPSHOTS).start()
    middle = replica_of(make_node, top, TRANSIENT)
    last = below(make_node, middle, KEYS)
    middle.kill()
    write(top, 5, "later")
    await_following(last, middle.start(), KEYS + 5)
    middle.kill()
    wipe(top)
    top.start()
    await_following(middle.start(), top, 0)
    await_refusal(last, KEYS + 5)


@pytest.mark.parametrize("kind", ["skein", "redis"])
def test_a_middle_node_that_restarts_as_an_empty_primary_is_no_cache(make_node: Make, kind: str) -> None:
    top = redis(make_node) if kind == "redis" else make_node(**SNAPSHOTS).start()
    middle = redis(make_node, **TRANSIENT) if kind == "redis" else make_node(**TRANSIENT).start()
    write(top)
    middle.call("REPLICAOF", "127.0.0.1", top.port)
    await_following(middle, top, KEYS)
    last = below(make_node, middle, KEYS)
    wipe(middle)
    middle.start()
    await_refusal(last)
    middle.call("REPLICAOF", "127.0.0.1", top.port)
    await_following(last, middle, KEYS)


@pytest.mark.parametrize("directives", [SNAPSHOTS, TRANSIENT], ids=["snapshots", "transient"])
def test_a_restarted_middle_node_does_not_guess_for_the_end(make_node: Make, directives: dict[str, Any]) -> None:
    top = redis(make_node, rename_command=("CONFIG", "SETTINGS"))
    middle = replica_of(make_node, top, TRANSIENT)
    last = below(make_node, middle, KEYS, **directives)
    middle.kill()
    wipe(top)
    top.start()
    await_following(middle.start(), top, 0)
    await_following(last, middle, 0) if directives is TRANSIENT else await_refusal(last)


@pytest.mark.slow
@pytest.mark.parametrize("middles", [1, 2])
def test_a_running_middle_node_does_not_guess_for_the_end(make_node: Make, middles: int) -> None:
    top = redis(make_node, rename_command=("CONFIG", "SETTINGS"))
    middle = replica_of(make_node, top, TRANSIENT)
    if middles == 2:
        middle = below(make_node, middle, KEYS, **TRANSIENT)
    last, cache = below(make_node, middle, KEYS), below(make_node, middle, KEYS, **TRANSIENT)
    kept = KEYS
    for keys in 5, 2:
        wipe(top)
        write(top.start(), keys, "new")
        await_following(cache, middle, keys)
        discard(last, await_refusal(last, kept))
        await_following(last, middle, keys)
        kept = keys


@pytest.mark.parametrize("kind", ["skein", "redis"])
def test_a_restarted_replica_still_follows_a_cache(make_node: Make, kind: str) -> None:
    cache = redis(make_node, **TRANSIENT) if kind == "redis" else make_node(**TRANSIENT).start()
    replica = replica_of(make_node, cache)
    await_that((replica.folder / "dump.rdb.origin").exists)
    with stopped(replica):
        cache.kill()
        write(cache.start(), 5, "new")
    await_following(replica, cache, 5)


@pytest.mark.parametrize("kind", ["skein", "redis"])
@pytest.mark.parametrize("directives", [SNAPSHOTS, TRANSIENT], ids=["snapshots", "transient"])
def test_the_end_of_a_chain_follows_a_restarted_cache(make_node: Make, kind: str, directives: dict[str, Any]) -> None:
    top = redis(make_node, **TRANSIENT) if kind == "redis" else make_node(**TRANSIENT).start()
    middle = replica_of(make_node, top, directives)
    last = below(make_node, middle, KEYS)
    middle.kill()
    top.kill()
    write(top.start(), 5, "new")
    await_following(middle.start(), top, 5)
    await_following(last, middle, 5)


def test_the_end_of_a_chain_learns_that_redis_has_restarted(make_node: Make) -> None:
    top = redis(make_node)
    middle = replica_of(make_node, top, TRANSIENT)
    last = below(make_node, middle, KEYS)
    assert top.terminate() == 0
    write(top.start(), 1, "later")
    await_following(last, middle, KEYS + 1)
    middle.kill()
    write(top, 2, "later")
    await_following(last, middle.start(), KEYS + 2)


@pytest.mark.core
def test_a_replica_that_is_restored_from_its_snapshot_is_protected(make_node: Make) -> None:
    primary = make_node(**SNAPSHOTS).start()
    replica = replica_of(make_node, primary, {**AOF, "save": "3600 1"})
    assert replica.terminate() == 0
    (replica.folder / "appendonlydir").rename(replica.folder / "away")
    wipe(primary)
    primary.start()
    await_refusal(replica.start())


@pytest.mark.core
def test_sentinel_does_not_promote_a_restarted_replica_before_it_has_replicated(make_node: Make) -> None:
    primary = make_node(**AOF).start()
    replica = replica_of(make_node, primary, AOF)
    assert replica.terminate() == 0
    write(primary, 5, "later")
    primary.kill()
    assert replication(replica.start())["slave_priority"] == "0"
    await_following(replica, primary.start(), KEYS + 5)
    primary.kill()
    assert replication(replica)["slave_priority"] == "100"


@pytest.mark.core
@pytest.mark.parametrize("setting", ["dir", "dbfilename"])
def test_the_origin_stays_with_the_aof(make_node: Make, setting: str) -> None:
    primary = make_node(**AOF).start()
    promoted = make_node(replicaof=("127.0.0.1", primary.port), enable_protected_configs="yes", **AOF).start()
    backups = promoted.folder / "backups"
    backups.mkdir()
    await_that((promoted.folder / "dump.rdb.origin").exists)
    promoted.call("CONFIG", "SET", setting, str(backups) if setting == "dir" else "other.rdb")
    promoted.call("REPLICAOF", "NO", "ONE")
    write(promoted)
    promoted.kill()
    await_refusal(promoted.start())
    assert not list(backups.glob("*.origin"))
