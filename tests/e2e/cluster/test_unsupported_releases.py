"""A node of a release before 0.5.0 is refused, and the refusal names the remedy. The older nodes are stand-ins."""

import socket
from collections.abc import Callable

import pytest

import resp
from conftest import skein_only
from support import harness, proxies
from support.other_release import OtherRelease
from support.replicas import linked
from support.waits import await_that

pytestmark = skein_only
MakeNode = Callable[..., harness.Node]
REMEDY = "runs a release before 0.5.0: upgrade all nodes to 0.5.0 first, or stop all nodes"


@pytest.mark.parametrize("older_end", ["dialler", "acceptor"])
def test_the_bus_refuses_it(make_node: MakeNode, older_end: str) -> None:
    port = harness.free_port()
    with OtherRelease(port + 10000, proxies.SECRET, minor=4, roles=(older_end.encode(),)) as path:
        acceptor = make_node(port=port, cluster_announce_bus_port=path.port, cluster_secret=proxies.SECRET).start()
        dialler = make_node(cluster_secret=proxies.SECRET).start()
        older, current = (dialler, acceptor) if older_end == "dialler" else (acceptor, dialler)
        dialler.call("CLUSTER", "MEET", "127.0.0.1", port, path.port)
        await_that(lambda: path.rewritten >= 3 and REMEDY in current.log_text(), current.log_text)
        (line,) = (line for line in current.log_text().splitlines() if REMEDY in line)
        assert older.node_id() in line
        assert older.node_id() not in current.call("CLUSTER", "NODES").decode()


def test_a_primary_refuses_it(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no").start()
    request = ("a" * 40, "-", 7000, "0/1", 16, "part", 0, "-")
    with pytest.raises(resp.Error, match="the replica " + REMEDY):
        node.call("LOGSYNC", 7, *request)
    assert node.info("stats")["sync_full"] == "0"
    with node.client() as previous:
        assert previous.call("LOGSYNC", 8, *request).startswith(b"FULL 8 ")


def test_a_replica_refuses_it_and_keeps_its_data(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no").start()
    node.call("SET", "key", "kept")
    with socket.create_server(("127.0.0.1", 0)) as primary:
        primary.settimeout(harness.START_TIMEOUT)
        node.call("REPLICAOF", *primary.getsockname())
        with primary.accept()[0] as flow:
            assert b"LOGSYNC" in flow.recv(4096)
            flow.sendall(b"+FULL 7 %s\r\n" % (b"a" * 40))
            await_that(lambda: REMEDY in node.log_text(), node.log_text)
    assert not linked(node)
    node.call("REPLICAOF", "NO", "ONE")
    assert node.call("GET", "key") == b"kept"
