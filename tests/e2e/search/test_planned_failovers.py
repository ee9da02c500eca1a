"""A planned failover does not promote a replica that is still building its search indexes."""

import concurrent.futures
from typing import Any

import pytest

import resp
import sanitizers
from conftest import skein_only
from support import harness, http_port, replicas, searches, sentinels, unsharded
from support.admin_tool import Factory
from support.followers import standalone
from support.harness import Node
from support.searches import error, run
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
DOCUMENTS = 20000
BALLAST = ["ballast%d" % number for number in range(5 if sanitizers.KIND else 60)]


def restart_with_many_indexes(primary: Node, replica: Node) -> None:
    """The replica then builds them until the test drops the ballast."""
    searches.fill(primary, DOCUMENTS)
    with primary.client(120) as client:
        client.pipeline([("FT.CREATE", name, "SCHEMA", "text", "TEXT") for name in ["i", *BALLAST]])
    replicas.caught_up(primary, replica)
    assert replica.terminate() == 0
    replica.start()
    await_that(lambda: "search indexes" in str(http_port.get(replica.directives["http_port"], "/readyz")))
    await_that(lambda: replicas.linked(replica))


def drop_ballast(primary: Node) -> None:
    with primary.client(120) as client:
        assert not any(isinstance(reply, resp.Error)
                       for reply in client.pipeline([("FT.DROPINDEX", name) for name in BALLAST]))


def cluster(make_node: Factory, other_priority: int, **directives: Any) -> list[Node]:
    """Returns the primary, the replica that is indexing, and another one that the priorities do not prefer."""
    primary, indexing, other = nodes = sentinels.form(make_node, cluster_node_timeout=30000, **directives)
    other.call("CONFIG", "SET", "replica-priority", other_priority)
    restart_with_many_indexes(primary, indexing)
    return unsharded.await_settled(nodes)[:1] + [indexing, other]


def test_commands_refuse_a_replica_without_its_indexes(make_node: Factory) -> None:
    primary, replica, _ = cluster(make_node, other_priority=0)
    assert "search indexes" in error(replica, "CLUSTER FAILOVER")
    assert "search indexes" in error(primary, "FAILOVER")
    assert "search indexes" in error(primary, "FAILOVER TO 127.0.0.1", replica.port)
    with pytest.raises(resp.Error, match="NOGOODSLAVE.*search indexes"):
        sentinels.ask(primary, "FAILOVER")
    await_that(lambda: "indexing" in str(run(primary, "CLUSTER CAN-STOP", primary.node_id())))
    drop_ballast(primary)
    await_that(lambda: http_port.get(replica.directives["http_port"], "/readyz")[0] == 200, None, 300)
    assert replica.info("search")["search_backfills_running"] == "0"
    await_that(lambda: run(primary, "FAILOVER"))
    assert unsharded.await_primary([replica]) is replica


@pytest.mark.parametrize("way", ["FAILOVER", "SENTINEL", "SIGTERM"])
def test_a_replica_with_its_indexes_is_preferred(make_node: Factory, way: str) -> None:
    primary, indexing, other = cluster(make_node, other_priority=200)
    if way == "SIGTERM":
        assert primary.terminate() == 0
    else:
        assert sentinels.ask(primary, "FAILOVER") if way == "SENTINEL" else run(primary, "FAILOVER")
    assert unsharded.await_primary([indexing, other]) is other


@pytest.mark.parametrize("finishes", [True, False])
def test_a_stopping_primary_serves_while_its_successor_is_indexing(make_node: Factory, finishes: bool) -> None:
    primary, replica, _ = cluster(make_node, other_priority=0, shutdown_timeout=600 if finishes else 2)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        stopped = pool.submit(primary.terminate)
        await_that(lambda: "waiting for a replica to build its search indexes" in primary.log_text())
        if finishes:
            run(primary, "HSET d:last text written")
            drop_ballast(primary)
        assert stopped.result() == 0
    assert "handed over" in primary.log_text() and unsharded.await_primary([replica]) is replica
    assert (replica.info("search")["search_backfills_running"] == "0") == finishes
    assert replica.call("DBSIZE") == DOCUMENTS + finishes


@pytest.mark.parametrize("way", ["FORCE", "another replica"])
def test_a_standalone_replica_refuses_to_take_over(make_node: Factory, way: str) -> None:
    primary, indexing, other = (standalone(make_node, appendonly="yes", **more)
                                for more in ({}, {"http_port": harness.free_port()}, {}))
    for replica in indexing, other:
        replicas.follow(replica, primary)
    indexing.directives["replicaof"] = "127.0.0.1 %d" % primary.port
    restart_with_many_indexes(primary, indexing)
    run(primary, "FAILOVER TO 127.0.0.1", indexing.port)
    await_that(lambda: "still building its search indexes" in primary.log_text())
    run(primary, "SET written 1")
    run(primary, "FAILOVER TIMEOUT 60000 FORCE TO 127.0.0.1 %d" % indexing.port if way == "FORCE" else "FAILOVER")
    successor = indexing if way == "FORCE" else other
    await_that(lambda: successor.info("replication")["role"] == "master", primary.log_text)
    assert successor.call("GET", "written") == b"1"


@pytest.mark.parametrize("clustered", [True, False])
def test_a_replica_whose_backfill_is_paused_is_passed_over(make_node: Factory, clustered: bool) -> None:
    if clustered:
        primary, paused, other = sentinels.form(make_node, cluster_node_timeout=30000)
        other.call("CONFIG", "SET", "replica-priority", 200)
    else:
        primary, paused, other = (standalone(make_node) for _ in range(3))
        for replica in paused, other:
            replicas.follow(replica, primary)
    searches.fill(primary, 10000)
    paused.call("CONFIG", "SET", "maxmemory", "4mb")
    run(primary, "FT.CREATE i SCHEMA text TEXT")
    await_that(lambda: paused.info("search")["search_backfills_paused"] == "1")
    if clustered:
        assert primary.terminate() == 0
    else:
        run(primary, "FAILOVER TO 127.0.0.1", paused.port)
        await_that(lambda: "still building its search indexes" in primary.log_text())
        await_that(lambda: run(primary, "FAILOVER"))
    await_that(lambda: other.info("replication")["role"] == "master", primary.log_text)
