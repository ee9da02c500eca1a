"""Revocations reach certificate logins, and the connections that have left their client loop."""

import contextlib
import pathlib
import signal
from collections.abc import Callable, Iterator

import pytest

import launcher
import resp
from conftest import skein_only
from support import clusters, harness
from support.migrations import begin, ended, jobs, stored
from support.replicas import follow, linked
from support.shared_state import EVERYTHING, await_status
from support.slot_flows import open_flow
from support.tls_site import Site
from support.waits import await_that

pytestmark = skein_only
MakeNode = Callable[..., harness.Node]
# The users, and what happens to them while a node is down.
CHANGES = {"rotated": "<old", "disabled": "off", "demoted": "-@admin -@dangerous", "kept": ">new"}

REVOCATIONS = pytest.mark.parametrize("revocation", ["DELUSER app", "SETUSER app off"])


def await_end(client: resp.Client) -> None:
    with contextlib.suppress(ConnectionResetError):
        await_that(lambda: client.socket.recv(1 << 16) == b"")


# ---- Changes that arrive in time

@REVOCATIONS
@pytest.mark.parametrize("stream", ["SYNC", "PSYNC ? -1", "CHANGEFEED 1 NOW"])
def test_revoking_a_user_ends_its_stream(make_alone: MakeNode, stream: str, revocation: str) -> None:
    node = make_alone(client_loops=2).start()
    node.call("ACL", "SETUSER", "app", "on", ">old", *EVERYTHING)
    with node.client() as client:
        client.call("AUTH", "app", "old")
        client.send(*stream.split())
        assert client.socket.recv(1) not in (b"", b"-")
        node.call("ACL", *revocation.split())
        await_end(client)


@pytest.mark.slow
def test_a_stream_that_begins_while_its_user_is_deleted_ends_too(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", appendonly="yes", client_loops=4).start()
    with node.client() as admin:
        for _ in range(300):
            admin.call("ACL", "SETUSER", "app", "on", ">old", *EVERYTHING)
            with contextlib.ExitStack() as stack:
                clients = [stack.enter_context(node.client()) for _ in range(4)]
                for client in clients:
                    client.call("AUTH", "app", "old")
                for client in clients:
                    client.send("CHANGEFEED", 1, "NOW")
                admin.call("ACL", "DELUSER", "app")
                for client in clients:
                    await_end(client)


@pytest.mark.slow
@REVOCATIONS
@pytest.mark.parametrize("dialler", ["source", "target"])
def test_revoking_a_user_fails_its_migration(make_node: MakeNode, dialler: str, revocation: str) -> None:
    source, target, replica = clusters.form([make_node(cluster_node_timeout=60000) for _ in range(3)], "PP1")
    dialling, accepting = (source, target) if dialler == "source" else (target, source)
    accepting.call("ACL", "SETUSER", "app", "on", ">old", "+cluster|syncslots")
    dialling.call("CONFIG", "SET", "masteruser", "app", "masterauth", "old")
    source.call("SET", "b", "value")
    slot = harness.key_slot("b")
    replica.freeze()  # the migration waits for it
    if dialling is source:
        begin(source, target, slot, slot)
    else:
        target.call("CLUSTER", "MIGRATION", "IMPORT", slot, slot)
    await_that(lambda: stored(target, [slot]) == 1)
    accepting.call("ACL", "SETUSER", "app", "resetpass")  # this only prevents new logins
    assert jobs(accepting)[0]["message"] == ""
    accepting.call("ACL", *revocation.split())
    assert "revoked" in jobs(accepting)[0]["message"]
    replica.process.send_signal(signal.SIGCONT)
    assert ended(source)["state"] == ended(target)["state"] == "failed"
    await_that(lambda: stored(target, [slot]) == 0)
    assert source.call("GET", "b") == b"value"


# ---- Changes that a node has missed

@pytest.fixture
def site(tmp_path: pathlib.Path) -> Site:
    return Site(tmp_path / "site")


@pytest.fixture
def nodes(make_node: MakeNode, site: Site) -> list[harness.Node]:
    """They have no cluster-secret, so a password is enough for replication and migration."""
    formed = clusters.form([
        make_node(**site.directives(harness.free_port()), tls_cluster="yes", tls_auth_clients_user="CN",
                  storage_shards=1, cluster_shared_state="yes", cluster_node_timeout=60000) for _ in range(3)])
    await_status(formed, state="active", voters=3)
    return formed


@contextlib.contextmanager
def missing_changes(nodes: list[harness.Node]) -> Iterator[harness.Node]:
    """Yields the first node, which learns of CHANGES only after the block."""
    stale, *others = nodes
    for name in CHANGES:
        stale.call("ACL", "SETUSER", name, "on", ">old", *EVERYTHING)
    stale.call("CLUSTER", "SAVECONFIG")
    stale.kill()
    # The replies wait until the primary is suspected.
    others[0].call("CONFIG", "SET", "cluster-node-timeout", 2000)
    for name, change in CHANGES.items():
        others[0].call("ACL", "SETUSER", name, *change.split())
    others[0].call("CONFIG", "SET", "cluster-node-timeout", 60000)
    for other in others:
        other.freeze()
    yield stale.start()
    for other in others:
        other.process.send_signal(signal.SIGCONT)


@pytest.mark.slow
def test_catching_up_closes_the_certificate_logins_of_disabled_users(nodes: list[harness.Node], site: Site) -> None:
    clients = {}
    for name in CHANGES:
        site.issue(name)
    with contextlib.ExitStack() as stack:
        with missing_changes(nodes) as stale:
            for name in CHANGES:
                clients[name] = stack.enter_context(resp.Client(
                    stale.directives["tls_port"], timeout=launcher.REPLY_TIMEOUT, context=site.context(name)))
                assert clients[name].call("ACL", "WHOAMI") == name.encode()
        await_end(clients.pop("disabled"))
        assert [client.call("PING") for client in clients.values()] == [b"PONG"] * 3


@pytest.mark.slow
def test_catching_up_disconnects_refused_replicas(nodes: list[harness.Node], make_node: MakeNode) -> None:
    replicas = {name: make_node(cluster_enabled="no", masteruser=name, masterauth="old").start() for name in CHANGES}

    def kept_flows() -> set[bytes]:
        return {line.split()[0] for line in stale.call("CLIENT", "LIST").splitlines() if b" user=kept " in line}

    with missing_changes(nodes) as stale:
        for replica in replicas.values():
            follow(replica, stale)
        before = kept_flows()
    await_that(lambda: [name for name, replica in replicas.items() if linked(replica)] == ["kept"])
    assert before and kept_flows() == before


@pytest.mark.slow
def test_catching_up_fails_refused_migrations(nodes: list[harness.Node]) -> None:
    source_id = nodes[2].node_id()
    clients, users = {}, {}
    with contextlib.ExitStack() as stack:
        with missing_changes(nodes) as stale:
            for slot, name in enumerate(CHANGES, 16000):
                clients[name] = stack.enter_context(stale.client())
                clients[name].call("AUTH", name, "old")
                users[open_flow(clients[name], "IMPORT", source_id, stale.node_id(), slot)] = name
            await_that(lambda: [job["message"] for job in jobs(stale)] == [""] * len(CHANGES))
        refused = CHANGES.keys() - {"kept"}
        await_that(lambda: {users[job["name"]] for job in jobs(stale) if "revoked" in job["message"]} == refused,
                   lambda: jobs(stale))
        for name in refused:
            await_end(clients[name])
        assert [users[job["name"]] for job in jobs(stale) if not job["message"]] == ["kept"]
