"""Balancing counts a whole database by its size."""

import pytest

from conftest import skein_only
from support import clusters, harness, scaled
from support.admin_tool import Factory, admin, at
from support.waits import await_that
from support.whole_tools import WHOLE, make_whole, slot_of, write

pytestmark = [skein_only, pytest.mark.slow]
QUICK = {"hz": 100, "appendonly": "no", "repl_backlog_size": "64kb", "cluster_node_timeout": 15000}


def enqueue(node: harness.Node, number: int, megabytes: int) -> None:
    make_whole(node, number)
    write(node, WHOLE + number, *["RPUSH queue " + "x" * 10000] * (100 * megabytes))


def queued(node: harness.Node, number: int) -> int:
    with node.client() as client:
        client.call("SELECT", WHOLE + number)
        return int(client.call("LLEN", "queue"))


def await_status(node: harness.Node, text: bytes) -> None:
    await_that(lambda: text in node.call("CLUSTER", "DRAIN", "STATUS"), node.cluster_info, 60)


def test_a_new_shard_takes_one_of_two_databases_and_more_slots(make_cluster: Factory, make_node: Factory) -> None:
    settings = {**QUICK, "cluster_auto_balance": "yes", "cluster_auto_balance_delay": 0}
    (old,) = nodes = make_cluster(1, **settings)
    enqueue(old, 1, 5)
    enqueue(old, 2, 1)
    new = clusters.join(nodes, make_node(**settings))
    await_that(lambda: queued(new, 2) == 100, old.cluster_info, 60)
    await_status(new, b"joining_primaries:\r\n")
    assert queued(old, 1) == 500 and 5000 < len(scaled.slots(old)) < 7000


def test_a_drain_needs_one_primary_with_room_for_the_database(make_cluster: Factory) -> None:
    small, source, large = make_cluster(3, **QUICK)
    enqueue(source, 1, 9)
    for node in small, large:
        node.call("CONFIG", "SET", "maxmemory", "8mb")
    assert "slot %d takes" % slot_of(1) in admin("drain", at(source), "--dry-run", code=2)
    before = scaled.slots(source)
    source.call("CLUSTER", "DRAIN")
    await_status(source, b"whole database 1")
    assert scaled.slots(source) == before
    large.call("CONFIG", "SET", "maxmemory", "32mb")
    await_status(source, b"state:drained")
    assert queued(large, 1) == 900 and len(scaled.slots(small)) > 10000


def test_rebalance_does_not_count_a_long_queue_as_one_key(make_cluster: Factory) -> None:
    first, second = make_cluster(2, **QUICK)
    names = ["key:%d" % index for index in range(8000)]
    for half, node in enumerate((first, second)):
        write(node, 0, *("SET %s %s" % (name, "x" * 1000) for name in names if harness.key_slot(name) // 8192 == half))
    enqueue(second, 1, 2)
    admin("rebalance", at(first), "--yes")
    assert queued(second, 1) == 200 and 2500 < second.call("DBSIZE") < 3500
