"""Indexing, queries and snapshots on an in-sync replica trail its log, and delay no commit."""

import pathlib
import random

import pytest

import faulty_disk
from conftest import skein_only
from support import harness, searches, unsharded
from support.node_faults import with_disks
from support.quorum import PATIENT, MakeNode, field
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
SETTINGS = {"write_commit": "quorum-memory", "client_loops": 2, **PATIENT}
FULL_QUEUE = 4096


def backlog(node: harness.Node) -> int:
    return int(node.info("search")["search_indexing_backlog"])


def count(node: harness.Node, query: str) -> int:
    with node.client(300) as client:
        return int(client.call("FT.SEARCH", "ix", query, "LIMIT", 0, 0, "TIMEOUT", 0)[0])


def create_index(nodes: list[harness.Node], schema: str) -> None:
    searches.run(nodes[0], "FT.CREATE ix PREFIX 1 d: SCHEMA " + schema)
    for node in nodes:
        searches.await_idle(node)


def assert_commits_despite_a_full_queue(primary: harness.Node, replica: harness.Node) -> None:
    with primary.client(300) as client:
        client.call("SET", "unrelated", 1)
    assert backlog(replica) >= FULL_QUEUE, "the write has waited for the replica's index"
    assert field(primary, "in_sync") == "2"


def test_a_replica_confirms_and_takes_over_while_it_indexes_a_transaction(make_node: MakeNode) -> None:
    documents = 2 * FULL_QUEUE
    primary, replica = nodes = unsharded.form(make_node, 2, **SETTINGS, appendonly="yes")
    create_index(nodes, "text TEXT")
    with primary.client(300) as client:
        assert client.pipeline([("MULTI",), *searches.wordy_writes(documents, 60), ("EXEC",)])[-1] == [2] * documents
    assert_commits_despite_a_full_queue(primary, replica)
    replica.call("CLUSTER", "FAILOVER")
    assert count(unsharded.await_primary([replica]), "*") == documents


def test_a_slow_query_on_a_replica_delays_no_commit(make_node: MakeNode) -> None:
    primary, replica = nodes = unsharded.form(make_node, 2, **SETTINGS, appendonly="no")
    with primary.client(300) as writer, replica.client() as reporter:
        writer.pipeline([("HSET", "d:%d" % n, "n", 0) for n in range(20000)])
        create_index(nodes, "n NUMERIC")
        reporter.send("FT.AGGREGATE", "ix", "*", "FILTER", "@n" + "+1" * 50000, "GROUPBY", 0, "REDUCE", "COUNT", 0,
                      "TIMEOUT", 0)
        changed = 0
        while backlog(replica) < FULL_QUEUE:
            assert changed < 20000, "the query does not hold up indexing"
            writer.pipeline([("HINCRBY", "d:%d" % n, "n", 1) for n in range(changed, changed + 100)])
            changed += 100
        assert_commits_despite_a_full_queue(primary, replica)
        assert count(replica, "@n:[1 1]") == changed


def test_a_stalled_snapshot_delays_commits_only_beyond_the_allowance(make_node: MakeNode,
                                                                     faulty_calls: pathlib.Path) -> None:
    disks: list[faulty_disk.Disk] = []
    primary, replica = unsharded.form(with_disks(make_node, faulty_calls, disks), 2, **SETTINGS, appendonly="no",
                                      snapshot_buffer_limit="64kb")
    writes = [("SET", n, random.randbytes(1000)) for n in range(12000)]
    with primary.client(60) as writer:
        writer.pipeline(writes)
        next(disk for disk in disks if disk.control.stem == replica.folder.name).set("pwritev delay 600000")
        replica.call("BGSAVE")
        await_that(lambda: int(replica.info("memory")["mem_snapshot_buffer"]) >= 64 << 10)
        assert writer.pipeline(writes) == [b"OK"] * len(writes)
        assert int(replica.info("memory")["mem_snapshot_buffer"]) > 4 << 20
        assert field(primary, "in_sync") == "2"
        replica.call("CONFIG", "SET", "maxmemory", "32mb")
        writer.call("SET", "last", "taken")
        writer.send("SET", "beyond", "waits")
        assert not writer.readable(0.5)
