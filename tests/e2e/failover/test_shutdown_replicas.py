"""A shutdown waits for lagging replicas, and fails over to one that responds."""

import pathlib
from collections.abc import Callable
from typing import Any

import pytest

import launcher
import resp
from conftest import skein_only
from support import harness, quorum, random_writes
from support.lost_data import KEYS, await_primary, shard, write
from support.redis_replicas import await_caught_up
from support.replicas import follow, frozen, replication
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
Make = Callable[..., harness.Node]
LARGE_KEYS = 200


def pair(make_node: Make, **directives: Any) -> tuple[harness.Node, harness.Node]:
    directives = {"cluster_enabled": "no", "save": "", "shutdown_timeout": 600, **directives}
    primary, replica = make_node(**directives).start(), make_node(**directives).start()
    follow(replica, primary)
    return primary, replica


def overfill_sockets(primary: harness.Node) -> None:
    with primary.client() as client:
        for i in range(LARGE_KEYS):
            client.call("SET", "{b}%d" % i, b"x" * 100_000)


def await_waiting(primary: harness.Node, times: int = 1) -> None:
    await_that(lambda: primary.log_text().count("waiting for replicas") == times or primary.process.poll() is not None)


@pytest.mark.core
def test_a_lagging_replica_gets_every_write(make_node: Make) -> None:
    primary, replica = pair(make_node)
    with frozen(replica):
        overfill_sockets(primary)
        primary.process.terminate()
        await_waiting(primary)
    assert primary.wait() == 0
    assert replica.call("DBSIZE") == LARGE_KEYS and "not acknowledged" not in primary.log_text()


@pytest.mark.parametrize("no_failover, role", [("no", "master"), ("yes", "slave")])
def test_a_lagging_cluster_replica_gets_every_write(make_node: Make, no_failover: str, role: str) -> None:
    primary, replica = shard(make_node, cluster_node_timeout=60000, shutdown_timeout=600,
                             cluster_replica_no_failover=no_failover)
    with frozen(replica):
        overfill_sockets(primary)
        primary.process.terminate()
        await_waiting(primary)
    assert primary.wait() == 0
    assert replica.call("DBSIZE") == KEYS + LARGE_KEYS and replication(replica)["role"] == role


def test_a_lagging_redis_replica_gets_every_write(make_node: Make, tmp_path: pathlib.Path) -> None:
    primary = make_node(cluster_enabled="no", save="", shutdown_timeout=600).start()
    binary = random_writes.binary(next(iter(random_writes.PEERS)))
    with launcher.Server(binary, tmp_path / "redis", replicaof=("127.0.0.1", primary.port)) as replica:
        await_caught_up(primary, replica)
        with frozen(replica):
            overfill_sockets(primary)
            primary.process.terminate()
            await_waiting(primary)
        assert primary.wait() == 0
        assert replica.call("DBSIZE") == LARGE_KEYS


def test_a_write_that_waits_for_a_replica_is_answered(make_node: Make) -> None:
    primary, replica = pair(make_node, appendonly="yes", write_commit="replica", cluster_node_timeout=60000)
    with primary.client() as writer:
        assert writer.pipeline([("SET", "first", 1), ("WAIT", 1, 0)]) == [b"OK", 1]
        with frozen(replica):
            writer.send("SET", "second", 2)
            await_that(lambda: primary.info("commandstats")["cmdstat_set"].startswith("calls=2"))
            primary.process.terminate()
            await_waiting(primary)
        assert writer.reply() == b"OK"
    assert primary.wait() == 0 and replica.call("GET", "second") == b"2"


@pytest.mark.parametrize("end", [("SHUTDOWN", "NOW"), ("CONFIG", "SET", "shutdown-timeout", "1")], ids=" ".join)
def test_what_was_not_delivered_is_logged(make_node: Make, end: tuple[str, ...]) -> None:
    primary, replica = pair(make_node)
    with frozen(replica), primary.client() as first, primary.client() as second:
        first.call("SET", "k", "v")
        first.send("SHUTDOWN", "FORCE")
        await_waiting(primary)
        second.send(*end)
        assert primary.wait() == 0
    assert "replica 127.0.0.1:%d has not acknowledged" % replica.port in primary.log_text()


def test_info_counts_down_while_a_shutdown_waits(make_node: Make) -> None:
    field = "shutdown_in_milliseconds"
    primary, replica = pair(make_node)
    assert field not in primary.info("server")
    with frozen(replica):
        primary.call("SET", "k", "v")
        primary.process.terminate()
        await_waiting(primary)
        left = int(primary.info("server")[field])
        assert 500_000 < left <= 600_000
        await_that(lambda: int(primary.info("server")[field]) < left)
        assert primary.call("SHUTDOWN", "ABORT") == b"OK"
        await_that(lambda: field not in primary.info("server"))


def test_abort_resumes_writes(make_node: Make) -> None:
    primary, replica = pair(make_node)
    with frozen(replica), primary.client() as stopper, primary.client() as writer:
        writer.call("SET", "k", "before")
        stopper.send("SHUTDOWN")
        await_waiting(primary)
        writer.send("SET", "k", "after")
        assert primary.call("GET", "k") == b"before"
        assert primary.call("SHUTDOWN", "ABORT") == b"OK"
        with pytest.raises(resp.Error, match="Errors trying to SHUTDOWN"):
            stopper.reply()
        assert writer.reply() == b"OK"
        primary.process.terminate()
        await_waiting(primary, 2)
        assert primary.call("SHUTDOWN", "ABORT") == b"OK"
        with pytest.raises(resp.Error, match="No shutdown in progress"):
            primary.call("SHUTDOWN", "ABORT")
        assert writer.call("SET", "k", "last") == b"OK"


@pytest.mark.parametrize("silent", [0, 1])
@pytest.mark.parametrize("mode", ["lagging", "idle", "quorum"])
def test_the_successor_is_a_replica_that_responds(make_node: Make, mode: str, silent: int) -> None:
    if mode == "quorum":
        primary, *replicas = quorum.form(make_node, 1, 2, shutdown_timeout=600, cluster_node_timeout=4000)
    else:
        primary, *replicas = shard(make_node, 3, 2, cluster_node_timeout=60000, shutdown_timeout=600,
                                   cluster_allow_replica_migration="no")[:3]
    replicas.sort(key=lambda node: node.node_id())
    with frozen(replicas[silent]):
        if mode == "lagging":
            write(primary, 6, "later")
        assert primary.terminate() == 0
        assert "handed over to a replica" in primary.log_text()
        assert "cannot fail over to 127.0.0.1:%d" % replicas[silent].port not in primary.log_text()
        if mode != "quorum":  # where two of the three voters are now gone
            await_primary(replicas[1 - silent])


def test_nodes_that_stop_together_do_not_wait_for_each_other(make_node: Make) -> None:
    nodes = shard(make_node, 3, 2, cluster_node_timeout=60000, shutdown_timeout=600)
    write(nodes[0], KEYS, "later")
    for node in nodes:
        node.process.terminate()
    assert [node.wait() for node in nodes] == [0] * len(nodes)
