"""With tls-cluster and no cluster-secret, nodes recognize each other on their client ports."""

import os
import pathlib
import socket
from typing import Any, Callable

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, proxies
from support.logins import accepts, log_in_as
from support.replicas import linked
from support.tls_site import Site
from support.waits import await_that

pytestmark = skein_only
Factory = Callable[..., harness.Node]
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")
MEMBER = "(cluster member)"


@pytest.fixture
def site(tmp_path: pathlib.Path) -> Site:
    return Site(tmp_path / "site")


@pytest.fixture
def make_member(make_node: Factory, site: Site) -> Factory:
    """Each node has its own certificate, and asks clients for none, as in docs/production.md."""
    def make(name: str, **directives: Any) -> harness.Node:
        site.issue(name)
        node = make_node(name, **{
            **site.directives(harness.free_port(), tls_cert_file=site.path(name + ".crt"),
                              tls_key_file=site.path(name + ".key")),
            "tls_cluster": "yes", "tls_auth_clients": "no", "cluster_shared_state": "yes", "requirepass": "old",
            "cluster_node_timeout": 15000, **directives})
        log_in_as(node, "default", "old")
        return node

    return make


def await_sharing(nodes: list[harness.Node]) -> None:
    await_that(lambda: all(b"state:active" in node.call("CLUSTER", "SHARED-STATE", "STATUS") for node in nodes))


def await_copy(primary: harness.Node, replica: harness.Node, value: str) -> None:
    primary.call("SET", "b", value)
    await_that(lambda: linked(replica))
    with replica.client() as client:
        client.call("READONLY")
        await_that(lambda: client.call("GET", "b") == value.encode())


@pytest.mark.slow
@pytest.mark.parametrize("tls_replication", ["yes", "no"])
def test_replicas_migrations_and_proxies_outlast_new_passwords_and_certificates(
        make_member: Factory, site: Site, tls_replication: str) -> None:
    nodes = [make_member(name, masterauth="old", tls_replication=tls_replication, proxy_port=harness.free_port())
             for name in ("first", "second", "replica")]
    first, second, replica = clusters.form(nodes, "PP0")
    await_sharing(nodes)
    first.call("ACL", "SETUSER", "default", ">new")
    await_that(lambda: all(accepts(node, "default", "new") for node in nodes))
    for node in nodes:
        log_in_as(node, "default", "new")
    first.call("ACL", "SETUSER", "default", "<old")
    await_that(lambda: not any(accepts(node, "default", "old") for node in nodes))

    replica.terminate()
    replica.start()
    await_copy(first, replica, "after a restart")

    site.issue("first")
    first.call("CONFIG", "SET", "tls-key-file", site.path("first.key"))
    replica.terminate()
    site.issue("replica")
    replica.start()
    await_copy(first, replica, "with new certificates")

    with proxies.connect(replica) as client:
        client.call("AUTH", "new")
        await_that(lambda: client.call("MSET", "a", "1", "b", "2") == b"OK")
        slot = harness.key_slot("b")
        first.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", second.node_id())
        await_that(lambda: second.call("DBSIZE") == 2 and first.call("DBSIZE") == 0)
        assert client.call("MGET", "a", "b") == [b"1", b"2"]


def test_a_replica_without_masterauth_is_not_reported(make_member: Factory) -> None:
    primary, replica = clusters.form([make_member("primary"), make_member("replica")], "P0")
    await_sharing([primary, replica])
    await_copy(primary, replica, "1")
    await_that(lambda: "replica-auth" not in repr(primary.call("CLUSTER", "DOCTOR")))


def test_a_certificate_of_the_same_authority_is_not_a_member(make_member: Factory, site: Site) -> None:
    member, = clusters.form([make_member("member", tls_auth_clients="yes")])
    await_sharing([member])
    member.call("SET", "b", "secret")

    def reply_to(*words: str) -> bytes:
        with socket.create_connection(("127.0.0.1", member.directives["tls_port"]), 30) as plain:
            with site.context("client").wrap_socket(plain) as secure, secure.makefile("rb") as replies:
                secure.sendall(resp.encode(*words))
                return bytes(replies.readline())

    for claimed in ("", member.node_id(), "f" * 40):
        assert reply_to("AUTH", MEMBER, "x" * 32 + claimed).startswith(b"-WRONGPASS")
    assert b"does not know this node" in reply_to("PROXYLINK", "1", "f" * 40, "0" * 64)


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="SKEIN_PREVIOUS_NODE is not set")
@pytest.mark.parametrize("older", ["primary", "replica"])
def test_the_previous_release_replicates_through_an_upgrade_and_a_rollback(make_member: Factory, older: str) -> None:
    nodes = [make_member(name, masterauth="old", tls_replication="yes", binary=PREVIOUS if name == older else None)
             for name in ("primary", "replica")]
    primary, replica = clusters.start(nodes)
    changed, other = (primary, replica) if older == "primary" else (replica, primary)
    primary.take_all_slots()
    clusters.meet(other, changed)  # A node admits one of the previous release only by invitation.
    clusters.replicate(replica, primary)
    await_sharing(nodes)
    await_copy(primary, replica, "1")

    # A primary hands over to its replica when it stops, so the roles may change.
    for binary in (harness.BINARY, str(PREVIOUS)):
        changed.terminate()
        changed.binary = binary
        changed.start()
        if binary == PREVIOUS:
            other.call("CLUSTER", "MEET", "127.0.0.1", changed.port)
        await_that(lambda: any(map(linked, nodes)))
        primary, replica = sorted(nodes, key=linked)
        await_copy(primary, replica, binary)
