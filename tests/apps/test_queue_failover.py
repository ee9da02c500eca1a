"""A primary is killed while bee-queue adds jobs and works on them. Its replica takes over, and a worker finishes."""

from typing import Callable

import pytest

import defaults
import drivers
from conftest import skein_only
from support import harness
from support.harness import Node
from support.replicas import linked, replication
from support.waits import await_that
from support.wire import Wire

pytestmark = [skein_only, pytest.mark.slow]

JOBS = 200  # that have succeeded before anything goes wrong
LAG_BYTES = 10000  # the log of some dozens of jobs


def acknowledged_until_killed(primary: Node, before_kill: Callable[[], None] = lambda: None) -> set[int]:
    await_that(lambda: "state=online" in replication(primary).get("slave0", ""), lambda: replication(primary))
    with drivers.started("js/bee_queue_feed.js", [primary]) as feed:
        await_that(lambda: primary.call("SCARD", "bq:{jobs}:succeeded") >= JOBS, "the queue stands still")
        before_kill()
        primary.kill()
        acknowledged = set(drivers.report_of(feed))
    assert len(acknowledged) > JOBS // 2
    return acknowledged


def succeeded_on(node: Node) -> set[int]:
    return set(drivers.run("js/bee_queue_drain.js", [node]))


def test_no_acknowledged_job_is_lost_in_a_cluster(make_node: Callable[..., Node]) -> None:
    *primaries, replica = nodes = defaults.form(make_node, "PPP" + str(harness.owner(range(3), "{jobs}")))
    acknowledged = acknowledged_until_killed(harness.owner(primaries, "{jobs}"),
                                             lambda: defaults.await_protected(nodes))
    await_that(lambda: replica.call("SET", "{jobs}:taken-over", "yes"), lambda: replica.log_text()[-3000:])
    assert acknowledged - succeeded_on(replica) == set()


@pytest.mark.parametrize("write_commit, loses", [("replica", False), ("memory", True)])
def test_write_commit_decides_whether_a_lagging_replica_costs_jobs(make_node: Callable[..., Node], write_commit: str,
                                                                   loses: bool) -> None:
    # On one machine a replica is hardly ever behind, so here its wire stands still before the kill.
    primary = make_node(cluster_enabled="no", appendonly="yes", write_commit=write_commit).start()
    wire = Wire(primary.port)
    replica = make_node(cluster_enabled="no", appendonly="yes", replicaof=["127.0.0.1", wire.port]).start()
    await_that(lambda: linked(replica))

    def log_end() -> int:
        return int(replication(primary)["master_repl_offset"])

    def fall_behind() -> None:
        wire.limit = 0
        goal = log_end() + LAG_BYTES
        await_that(lambda: log_end() >= goal, "the primary takes no more jobs")

    try:
        acknowledged = acknowledged_until_killed(primary, fall_behind)
    finally:
        wire.cut()
        wire.limit = None
    replica.call("REPLICAOF", "NO", "ONE")
    lost = acknowledged - succeeded_on(replica)
    assert bool(lost) == loses, sorted(lost)
