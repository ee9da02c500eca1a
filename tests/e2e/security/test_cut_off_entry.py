"""A node that has lost the bus still reaches the primaries, but they do not trust its outdated passwords."""

import contextlib

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, proxies
from support.shared_state import EVERYTHING, SHARED, await_status
from support.waits import await_that
from targets.partitions import Partitions
from targets.tcp_proxy import TcpProxy

pytestmark = skein_only


def log_in(node: harness.Node, password: str) -> resp.Client:
    client = proxies.connect(node)
    client.call("AUTH", "app", password)
    return client


def route_bus(node: harness.Node, partitions: Partitions[harness.Node]) -> TcpProxy:
    """Announces another port, because nodes bypass an announced IP address that does not work."""
    port = node.directives["cluster_announce_bus_port"] = harness.free_port()
    partitions.serve(node, "127.0.0.2", "127.0.0.1", [port])
    return TcpProxy(("127.0.0.1", node.port + 10000), listen=("127.0.0.2", port))


@pytest.mark.slow
def test_a_primary_refuses_a_password_that_the_entry_does_not_know_to_be_revoked(make_node: proxies.MakeNode) -> None:
    bus: Partitions[harness.Node] = Partitions(lambda node: node.process.pid if node.process else 0)
    with contextlib.closing(bus), contextlib.ExitStack() as stack:
        nodes = [make_node(proxy_port=harness.free_port(), **SHARED) for _ in range(3)]
        for node in nodes:
            stack.enter_context(route_bus(node, bus))
        owner, other, entry = clusters.form(nodes, "PSS")
        await_status(nodes, state="active", voters=3)
        owner.call("ACL", "SETUSER", "app", "on", ">revoked", ">valid", *EVERYTHING)
        # The reply has not waited for a new member whose link was still being set up.
        await_that(lambda: entry.call("ACL", "GETUSER", "app"))
        # The links of CLUSTER MEET bypass the proxies.
        entry.terminate()
        entry.start().await_state("ok")
        with log_in(entry, "valid") as valid:
            await_that(lambda: valid.pipeline([["SET", "key", "first"]]) == [b"OK"])
        bus.cut([entry], [owner, other])
        bus.cut([owner, other], [entry])
        owner.call("ACL", "SETUSER", "app", "<revoked")
        with log_in(entry, "revoked") as revoked, log_in(entry, "valid") as valid:
            assert valid.call("SET", "key", "valid") == b"OK"
            assert "does not accept this password" in proxies.error_of(revoked, "SET", "key", "revoked")
        assert owner.call("GET", "key") == b"valid"


def test_an_earlier_login_outlasts_its_password_when_both_nodes_know_of_that(make_node: proxies.MakeNode) -> None:
    owner, entry = nodes = clusters.form([make_node(proxy_port=harness.free_port(), **SHARED) for _ in range(2)], "PS")
    await_status(nodes, state="active", voters=2)
    entry.call("ACL", "SETUSER", "app", "on", ">old", *EVERYTHING)
    with log_in(entry, "old") as client:
        entry.call("ACL", "SETUSER", "app", "<old", ">new")
        assert client.call("SET", "key", "value") == b"OK"
    assert owner.call("GET", "key") == b"value"


@pytest.mark.slow
def test_an_entry_without_sharing_cannot_forward_the_password_of_its_file(make_node: proxies.MakeNode) -> None:
    owner, _, entry = nodes = clusters.form(
        [make_node(proxy_port=harness.free_port(), user="app on >old ~* +@all", **SHARED) for _ in range(3)], "PSS")
    await_status(nodes, state="active", voters=3)
    owner.call("ACL", "SETUSER", "app", "<old", ">new")
    entry.terminate()
    entry.directives["cluster_shared_state"] = "no"
    entry.start().await_state("ok")
    with log_in(entry, "old") as client:
        assert "does not accept this password" in proxies.error_of(client, "SET", "key", "value")
