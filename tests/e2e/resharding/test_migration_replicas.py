"""An atomic migration waits for every replica that could replace the target."""

from collections.abc import Callable

import pytest

from conftest import skein_only
from support import clusters, harness
from support.clusters import join
from support.migrations import begin, ended, fill, jobs, move, stored
from support.replicas import follow, frozen
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
Make = Callable[..., harness.Node]
SLOTS = range(10)


def cluster(make_node: Make, **directives: object) -> list[harness.Node]:
    """A source with keys, a target, a third primary, and the target's replica."""
    directives = {"client_loops": 1, "appendonly": "yes", "repl_timeout": 4, **directives}
    nodes = clusters.form([make_node(**directives) for _ in range(4)], "PPP1")
    clusters.await_voters(nodes)
    fill(nodes[0], SLOTS, 200)
    return nodes


def await_failed(observer: harness.Node, node_id: str) -> None:
    await_that(lambda: any(line.startswith(node_id) and "fail" in line.split()[2].split(",")
                           for line in observer.call("CLUSTER", "NODES").decode().splitlines()))


def test_the_job_fails_and_names_the_replica_that_is_down(make_node: Make) -> None:
    source, target, third, replica = cluster(make_node)
    replica_id, keys = replica.node_id(), stored(source, SLOTS)
    # A replica outside the cluster cannot be elected, and does not stand in.
    follow(make_node(cluster_enabled="no").start(), target)
    replica.kill()
    await_failed(target, replica_id)
    begin(source, target, 0, 9)
    job = ended(source)
    assert job["state"] == "failed" and replica_id in job["message"] and "CLUSTER FORGET" in job["message"]
    assert stored(source, SLOTS) == keys
    for node in (source, target, third):
        node.call("CLUSTER", "FORGET", replica_id)
    await_that(lambda: stored(target, SLOTS) == 0)
    move(source, target, 0, 9)


@pytest.mark.core
def test_the_job_waits_for_a_paused_replica(make_node: Make) -> None:
    source, target, third, replica = cluster(make_node, repl_timeout=60)
    replica_id, keys = replica.node_id(), stored(source, SLOTS)
    with frozen(replica):
        await_failed(target, replica_id)
        begin(source, target, 0, 9)
        await_that(lambda: [job["state"] for job in jobs(target)] in (["waiting-for-paused"], ["success"]))
        # A cutover takes less time than a round of heartbeats.
        heard = third.cluster_info()["cluster_stats_messages_received"]
        await_that(lambda: int(third.cluster_info()["cluster_stats_messages_received"]) > int(heard) + 20)
        assert jobs(source)[0]["state"] != "success" and stored(source, SLOTS) == keys
    assert ended(source)["state"] == "success" and stored(replica, SLOTS) == keys


@pytest.mark.parametrize("side", ["source", "target"])
def test_other_replicas_that_are_down_do_not_hold_the_job_up(make_node: Make, side: str) -> None:
    """Those of the source, and those of the target that cannot be elected."""
    nodes = cluster(make_node)
    source, target = nodes[:2]
    primary = source if side == "source" else target
    replica = join(nodes, make_node(cluster_replica_no_failover="no" if side == "source" else "yes"), primary)
    replica_id = replica.node_id()
    clusters.await_voters(nodes)
    replica.kill()
    await_failed(primary, replica_id)
    move(source, target, 0, 9)
    assert stored(source, SLOTS) == 0
