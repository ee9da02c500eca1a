"""Unless repl-diskless-load is set, a replica whose disk cannot take a snapshot loads it in memory."""

import errno
import os
import pathlib
import resource
from typing import Any

import pytest

import faulty_disk
from conftest import skein_only
from support import clusters, harness
from support.clusters import join
from support.redis_primary import MakeNode, attach, start_primary
from support.replicas import caught_up, content, held_keys, linked, replication, same
from support.waits import await_that
from support.wire import Wire

pytestmark = skein_only
FALLBACK = "falling back to loading the snapshot in memory"
MB = 1 << 20


@pytest.fixture
def make_replica(make_node: MakeNode, faulty_calls: pathlib.Path) -> MakeNode:
    """Makes nodes that cannot write temporary files."""
    def make(error: int = errno.ENOSPC, **directives: Any) -> harness.Node:
        node = make_node(**{"cluster_enabled": "no", "appendonly": "no", "save": "", **directives})
        disk = faulty_disk.Disk(faulty_calls, node.folder / "temp-", node.folder / "control")
        disk.set("pwritev fail %d" % error)
        node.environment.update(disk.environment())
        return node

    return make


def fill(node: harness.Node, prefix: str) -> None:
    for number in range(40):
        node.call("SET", "%s%d" % (prefix, number), os.urandom(100_000))


@pytest.mark.parametrize("kind, error", [("skein", errno.ENOSPC), ("skein", errno.EROFS), ("skein", errno.EIO),
                                         ("more-databases", errno.ENOSPC), ("redis", errno.ENOSPC)])
def test_the_old_keys_stay_until_the_new_ones_are_in_memory(make_node: MakeNode, make_replica: MakeNode, kind: str,
                                                            error: int) -> None:
    primary = (start_primary(make_node) if kind == "redis" else
               make_node(cluster_enabled="no", databases=16 if kind == "skein" else 20).start())
    replica = make_replica(error).start()
    fill(primary, "new")
    replica.call("SET", "old", 1)
    wire = Wire(primary.port)
    wire.limit = 2 * MB
    replica.call("REPLICAOF", "127.0.0.1", wire.port)
    await_that(lambda: replica.info("persistence")["async_loading"] == "1", replica.log_text)
    assert held_keys(replica) == 1
    wire.limit = None
    await_that(lambda: linked(replica), replica.log_text)
    assert content(replica) == content(primary)
    assert FALLBACK in replica.log_text()
    assert replica.call("CONFIG", "GET", "repl-diskless-load")[1] == b"disabled"


@pytest.mark.parametrize("shards", [2, 3])
def test_several_storage_shards(make_node: MakeNode, make_replica: MakeNode, shards: int) -> None:
    nodes = [make_node(storage_shards=count) for count in (2, shards)]
    clusters.form(nodes)
    for node, tag in zip(nodes, ("{b}", "{a}")):
        fill(node, tag)
    replica = join(nodes, make_replica(cluster_enabled="yes", storage_shards=2), nodes[0])
    caught_up(nodes[0], replica)
    replica.call("CLUSTER", "REPLICATE", nodes[1].node_id())
    await_that(lambda: sorted(replica.call("KEYS", "*")) == sorted(nodes[1].call("KEYS", "*")), replica.log_text)
    caught_up(nodes[1], replica)
    assert FALLBACK in replica.log_text()


def test_an_aof_needs_the_disk(make_node: MakeNode, make_replica: MakeNode) -> None:
    primary, replica = make_node(cluster_enabled="no").start(), make_replica(appendonly="yes").start()
    replica.call("SET", "old", 1)
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    await_that(lambda: "have room for the snapshot" in replica.log_text(), replica.log_text)
    assert held_keys(replica) == 1 and FALLBACK not in replica.log_text()


def limit_memory(replica: harness.Node) -> None:
    status = pathlib.Path("/proc/%d/status" % replica.process.pid).read_text()
    limit = int(status.split("VmData:")[1].split()[0]) * 1024 + 36 * MB  # less than a second copy must leave free
    resource.prlimit(replica.process.pid, resource.RLIMIT_DATA, (limit, resource.RLIM_INFINITY))


@pytest.mark.slow
@pytest.mark.unsanitized
@pytest.mark.parametrize("kind", ["same", "other", "redis"])
def test_without_memory_for_both_the_keys_stay_until_a_snapshot_is_verified(make_node: MakeNode, make_replica: MakeNode,
                                                                            kind: str) -> None:
    primary = (start_primary(make_node) if kind == "redis" else
               make_node(cluster_enabled="no", appendonly="no", repl_backlog_size="16kb").start())
    replica = make_replica().start()
    wire = Wire(primary.port)
    if kind == "same":
        attach(replica, wire.port)
        primary.call("SET", "old", 1)
        same(primary, replica)
    else:
        replica.call("SET", "old", 1)
    wire.cut()
    await_that(lambda: replication(primary)["connected_slaves"] == "0")
    fill(primary, "new")
    limit_memory(replica)
    wire.limit = 3 * MB
    wire.mend()
    replica.call("REPLICAOF", "127.0.0.1", wire.port)
    await_that(lambda: "verifies a snapshot" in replica.log_text(), replica.log_text)
    received = int(replica.info("stats")["total_net_repl_input_bytes"])
    await_that(lambda: int(replica.info("stats")["total_net_repl_input_bytes"]) > received + MB, replica.log_text)
    assert held_keys(replica) == 1
    wire.limit = None
    await_that(lambda: linked(replica), replica.log_text)
    resource.prlimit(replica.process.pid, resource.RLIMIT_DATA, (resource.RLIM_INFINITY,) * 2)  # for the replies
    assert content(replica) == content(primary) and "deleting the old keys first" in replica.log_text()
