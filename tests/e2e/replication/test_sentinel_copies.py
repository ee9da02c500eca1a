"""Sentinel cannot make a standalone node discard the only copy of some writes."""

import pathlib
import subprocess
from typing import Any

import pytest

import peers
import resp
from conftest import skein_only
from support import harness, redis_primary
from support.lost_data import KEYS, await_following, write
from support.replicas import caught_up, follow, replication
from support.standalone_pairs import (AOF, SNAPSHOTS, TRANSIENT, Make, await_inquiries, await_refusal,
                                      repoint_as_sentinel, replica_of, wipe)
from support.waits import await_that

pytestmark = skein_only


@pytest.mark.parametrize("rescued, restarted", [(False, False), (True, False), (True, True)])
def test_sentinel_does_not_discard_the_last_copy(make_node: Make, rescued: bool, restarted: bool) -> None:
    primary, sibling = make_node(**SNAPSHOTS).start(), make_node(**SNAPSHOTS).start()
    replica = replica_of(make_node, primary)
    wipe(primary)
    primary.start()
    await_refusal(replica)
    if rescued:
        replica.call("REPLICAOF", "NO", "ONE")
    else:
        follow(sibling, primary)
        sibling.call("REPLICAOF", "NO", "ONE")
    if restarted:
        assert replica.terminate() == 0
        del replica.directives["replicaof"]
        replica.start()
    repoint_as_sentinel(replica, primary if rescued else sibling)
    await_inquiries(primary if rescued else sibling)
    await_refusal(replica)


@pytest.mark.slow
@pytest.mark.extras
def test_a_real_sentinel_promotes_the_last_copy_and_never_discards_it(make_node: Make, tmp_path: pathlib.Path) -> None:
    primary = make_node(**SNAPSHOTS).start()
    replica = replica_of(make_node, primary)
    port, file = harness.free_port(), tmp_path / "sentinel.conf"
    file.write_text("bind 127.0.0.1\nport %d\nsentinel monitor m 127.0.0.1 %d 1\n" % (port, primary.port))

    def sentinel(*words: str) -> Any:
        with resp.Client(port) as client:
            return client.call("SENTINEL", *words)

    with subprocess.Popen([peers.redis(), file, "--sentinel"], cwd=tmp_path, stdout=subprocess.DEVNULL) as running:
        try:
            await_that(lambda: len(sentinel("REPLICAS", "m")) == 1)
            wipe(primary)
            primary.start()
            await_refusal(replica)
            replica.call("REPLICAOF", "NO", "ONE")
            await_that(lambda: replication(replica)["role"] == "slave", timeout=60)
            await_refusal(replica)
            await_that(lambda: sentinel("FAILOVER", "m") == b"OK")
            await_that(lambda: replication(primary)["role"] == "slave", timeout=60)
            await_following(primary, replica, KEYS)
        finally:
            running.kill()


def test_a_replica_that_sentinel_has_repointed_still_has_its_copy(make_node: Make) -> None:
    primary = make_node(**SNAPSHOTS).start()
    replica, successor = replica_of(make_node, primary), make_node(**SNAPSHOTS).start()
    successor.kill()
    repoint_as_sentinel(replica, successor)
    assert replica.call("DBSIZE") == KEYS and replication(replica)["slave_priority"] == "100"
    successor.start()
    await_refusal(replica)


@pytest.mark.core
@pytest.mark.parametrize("directives", [SNAPSHOTS, AOF], ids=["snapshots", "aof"])
@pytest.mark.parametrize("emptied", [False, True])
def test_sentinel_replaces_a_copy_only_if_the_successor_has_lost_nothing(make_node: Make, directives: dict[str, Any],
                                                                         emptied: bool) -> None:
    primary = make_node(**directives).start()
    replica, successor = replica_of(make_node, primary, directives), make_node(**directives).start()
    follow(successor, primary)
    caught_up(primary, successor)
    successor.call("REPLICAOF", "NO", "ONE")
    write(primary, 1, "unreplicated")
    caught_up(primary, replica)
    write(successor, 5, "later")
    assert primary.terminate() == 0
    primary.start()
    if emptied:
        wipe(successor)
        successor.start()
    for node in (replica, primary):
        repoint_as_sentinel(node, successor, named=node is replica)
        await_refusal(node, KEYS + 1) if emptied else await_following(node, successor, KEYS + 5)


def test_a_replica_of_redis_follows_the_sibling_that_sentinel_has_promoted(make_node: Make) -> None:
    primary = redis_primary.start_primary(make_node, "redis-7.0", **AOF)
    replica, successor = replica_of(make_node, primary, AOF), make_node(**AOF).start()
    follow(successor, primary)
    await_following(successor, primary, KEYS)
    successor.call("REPLICAOF", "NO", "ONE")
    write(successor, 5, "later")
    repoint_as_sentinel(replica, successor)
    await_following(replica, successor, KEYS + 5)


def test_a_holder_is_not_erased_by_a_sibling_without_persistence(make_node: Make) -> None:
    primary, sibling = make_node(**SNAPSHOTS).start(), make_node(**TRANSIENT).start()
    replica = replica_of(make_node, primary)
    wipe(primary)
    primary.start()
    await_refusal(replica)
    primary.kill()
    assert replica.terminate() == 0
    repoint_as_sentinel(replica.start(), sibling)
    await_refusal(replica)


def test_a_replica_that_refuses_its_primary_disconnects_subscribers_but_sentinel(make_node: Make) -> None:
    primary = make_node(**SNAPSHOTS).start()
    replica = replica_of(make_node, primary)
    wipe(primary)
    primary.start()
    await_refusal(replica)
    with replica.client() as sentinel, replica.client() as subscriber:
        sentinel.call("CLIENT", "SETNAME", "sentinel-0a1b2c3d-pubsub")
        sentinel.call("SUBSCRIBE", "__sentinel__:hello")
        with pytest.raises(ConnectionError):
            subscriber.call("SUBSCRIBE", "news")
            subscriber.reply()
        assert sentinel.call("PING") == [b"pong", b""]
