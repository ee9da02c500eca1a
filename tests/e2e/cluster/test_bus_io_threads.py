"""bus-io-threads: auto as it comes, a number for who asks for one; changed while the node runs."""

import os

import pytest

import resp
from support import clusters
from support.waits import poll_until


def workers(node):
    """Threads that the process really has."""
    found = 0
    for task in os.listdir("/proc/%d/task" % node.process.pid):
        try:
            with open("/proc/%d/task/%s/comm" % (node.process.pid, task), encoding="ascii") as file:
                found += file.read().startswith("bus-io-")
        except (FileNotFoundError, ProcessLookupError):  # The thread has just ended.
            pass
    return found


def real_and_reported_workers(node):
    """The bus publishes its statistics after it has started or stopped a worker, so the two may differ briefly."""
    return workers(node), int(node.cluster_info()["cluster_bus_io_threads"])


def test_a_quiet_node_has_no_workers_until_it_is_told_to(make_node):
    nodes = [make_node() for _ in range(3)]
    clusters.form(nodes)
    node = nodes[0]
    assert node.call("CONFIG", "GET", "bus-io-threads") == [b"bus-io-threads", b"auto"]
    assert real_and_reported_workers(node) == (0, 0)
    for value, count in (("2", 2), ("auto", None), ("3", 3), ("1", 1), ("0", 0), ("AUTO", 0)):
        assert node.call("CONFIG", "SET", "bus-io-threads", value) == b"OK"
        assert node.call("CONFIG", "GET", "bus-io-threads")[1] == value.lower().encode()
        if count is not None:
            poll_until(lambda: real_and_reported_workers(node) == (count, count), 10,
                       lambda: real_and_reported_workers(node))
    for value in ("-1", "65", "many", ""):
        with pytest.raises(resp.Error) as caught:
            node.call("CONFIG", "SET", "bus-io-threads", value)
        assert "'auto' or between 0 and 64" in str(caught.value)
    clusters.await_whole(nodes)
