"""A primary whose disk hangs and that has no replica is not flagged as failed, and serves reads."""

import pytest

import process
from cells import Node
from disks import Disk
from support import clusters, harness
from support.waits import poll_until

pytestmark = pytest.mark.slow

NODE_TIMEOUT = 1.5


@pytest.fixture
def cluster(tmp_path, faulty_calls):
    """Three primaries; the first one's disk does as it is told."""
    folder = tmp_path / "faulty"
    folder.mkdir()
    disk = Disk(folder, faulty_calls)
    common = {"appendonly": "yes", "appendfsync": "everysec", "cluster_node_timeout": int(NODE_TIMEOUT * 1000),
              "client_loops": 2, "storage_shards": 2}
    nodes = [Node(tmp_path / "node-0", dir=disk.data, **common)]
    nodes[0].environment.update(disk.environment())
    nodes += [Node(tmp_path / ("node-%d" % index), **common) for index in (1, 2)]
    try:
        clusters.form(nodes)
        yield nodes, disk
    finally:
        disk.set()
        for node in nodes:
            node.clean_up()


def flags(node, of):
    for line in node.call("CLUSTER", "NODES").decode().splitlines():
        if line.startswith(of):
            return line.split()[2].split(",")
    return []


def test_a_hanging_disk_does_not_fail_a_primary_without_replicas(cluster):
    nodes, disk = cluster
    bad = nodes[0].node_id()
    keys = [key for key in ("k%d" % index for index in range(1000)) if harness.owner(nodes, key) is nodes[0]]
    assert nodes[0].call("SET", keys[0], "1") == b"OK"

    # Slow for less than the timeout: nobody minds.
    disk.set("fdatasync delay %d" % int(NODE_TIMEOUT * 500))

    def well():
        for key in keys[:20]:
            nodes[0].call("SET", key, "2")
        return all({"fail", "fail?"}.isdisjoint(flags(node, bad)) for node in nodes[1:])
    assert process.holds_for(well, 3 * NODE_TIMEOUT)

    # A sync that does not return. No replica could do better.
    disk.set("fdatasync delay 600000")
    assert nodes[0].call("SET", keys[0], "3") == b"OK"
    poll_until(lambda: int(nodes[0].info("persistence")["aof_disk_wait_ms"]) > 3000 * NODE_TIMEOUT, 60)
    assert all({"fail", "fail?"}.isdisjoint(flags(node, bad)) for node in nodes[1:])
    assert nodes[0].call("GET", keys[0]) == b"3"

    disk.set()
    assert nodes[0].call("SET", keys[0], "4") == b"OK"
