"""A replica answers reads only once it has had a copy of its primary's data, and counts from then on."""

from collections.abc import Callable
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, redis_primary
from support.replicas import follow, linked, replication
from support.waits import await_that, poll_until

pytestmark = skein_only
Make = Callable[..., harness.Node]
KEY = "{b}key"  # The first primary of a cluster serves it.
READS: list[tuple[Any, ...]] = [
    ("GET", KEY), ("EXISTS", KEY), ("MGET", KEY, KEY), ("DBSIZE",), ("SCAN", 0), ("KEYS", "*"), ("RANDOMKEY",),
    ("XREAD", "BLOCK", 1, "STREAMS", KEY, 0), ("EVAL_RO", "return redis.call('GET', KEYS[1])", 1, KEY)]


def assert_lacks_copy(client: resp.Client) -> None:
    replies = client.pipeline(READS) + client.pipeline([("MULTI",), ("GET", KEY), ("EXEC",)])[2:]
    assert [reply for reply in replies if not isinstance(reply, resp.Error) or "no copy" not in str(reply)] == []
    assert replies[0].code == "LOADING"
    assert client.pipeline([("MULTI",), ("PING",), ("CONFIG", "GET", "port"), ("EXEC",)])[-1][0] == b"PONG"


@pytest.mark.parametrize("kind", ["skein", "redis-7.0"])
@pytest.mark.parametrize("own_keys", [False, True], ids=["new", "with-other-keys"])
def test_a_standalone_replica_refuses_reads_until_it_has_a_copy(make_node: Make, kind: str, own_keys: bool) -> None:
    primary = (make_node(cluster_enabled="no").start() if kind == "skein" else
               redis_primary.start_primary(make_node, kind))
    primary.call("SET", KEY, "v")
    primary.call("ACL", "SETUSER", "copier", "on", ">right", "+@all")
    directives = {} if own_keys else {"replicaof": ("127.0.0.1", primary.port)}
    replica = make_node(cluster_enabled="no", client_loops=2, masteruser="copier", masterauth="wrong", **directives)
    with replica.start().client() as client:
        if own_keys:
            client.call("SET", KEY, "unrelated")
            client.call("REPLICAOF", "127.0.0.1", primary.port)
        assert_lacks_copy(client)
        client.call("CONFIG", "SET", "masterauth", "right")
        poll_until(lambda: linked(replica), interval=0)
        assert client.call("GET", KEY) == b"v"
        primary.kill()
        await_that(lambda: not linked(replica))
        assert client.call("GET", KEY) == b"v"


def test_promotion_and_failover_need_no_copy(make_node: Make) -> None:
    first, second = (make_node(cluster_enabled="no").start() for _ in range(2))
    first.call("SET", KEY, "v")
    first.call("REPLICAOF", "127.0.0.1", harness.free_port())
    first.call("REPLICAOF", "NO", "ONE")
    follow(second, first)
    assert first.call("WAIT", 1, 0) == 1
    first.call("FAILOVER")
    poll_until(lambda: first.call("GET", KEY) == b"v" and linked(first), interval=0)


@pytest.mark.parametrize("roles", ["PPS", "PP1"], ids=["new", "moved"])
def test_a_cluster_replica_refuses_reads_until_it_has_a_copy(make_node: Make, roles: str) -> None:
    primary, _, replica = clusters.form([make_node(client_loops=2) for _ in roles], roles)
    await_that(lambda: primary.call("SET", KEY, "v"))
    replica.call("CONFIG", "SET", "masterauth", "wrong")
    with replica.client() as client:
        client.call("READONLY")
        client.call("CLUSTER", "REPLICATE", primary.node_id())
        assert_lacks_copy(client)
        client.call("CONFIG", "SET", "masterauth", "")
        poll_until(lambda: linked(replica), interval=0)
        assert client.call("GET", KEY) == b"v"


@pytest.mark.parametrize("commit", ["memory", "replica"])
def test_setting_min_replicas_to_write_counts_an_online_replica(make_node: Make, commit: str) -> None:
    primary = make_node(cluster_enabled="no", appendonly="yes", write_commit=commit, client_loops=2).start()
    for _ in range(3):
        replica = make_node(cluster_enabled="no").start()
        replica.call("REPLICAOF", "127.0.0.1", primary.port)
        poll_until(lambda: "state=online" in replication(primary).get("slave0", ""), interval=0)
        with primary.client() as client:
            assert client.pipeline([("CONFIG", "SET", "min-replicas-to-write", 1), ("SET", "k", "v"),
                                    ("CONFIG", "SET", "min-replicas-to-write", 0)]) == [b"OK"] * 3
        assert replica.terminate() == 0
        await_that(lambda: replication(primary)["connected_slaves"] == "0")
