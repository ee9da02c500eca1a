"""What is written or published after a revocation never reaches the revoked login, even on a node that was away."""

import contextlib
import shutil
import signal
import time
from collections.abc import Callable
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.logins import accepts
from support.quorum import await_in_sync, await_writable
from support.shared_state import EVERYTHING, SHARED, await_status
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
MakeNode = Callable[..., harness.Node]
KEY = "{b}"  # The first shard has its slot.


def form(make_node: MakeNode, roles: str, **directives: Any) -> list[harness.Node]:
    nodes = clusters.form([make_node(**SHARED, cluster_node_timeout=3000, **directives) for _ in roles], roles)
    await_status(nodes, state="active", voters=len(nodes))
    await_writable(nodes[0])
    nodes[0].call("SET", KEY, "earlier")
    return nodes


def allow(nodes: list[harness.Node], password: str) -> None:
    nodes[0].call("ACL", "SETUSER", "app", "on", "resetpass", ">" + password, *EVERYTHING)
    await_that(lambda: all(accepts(node, "app", password) for node in nodes))


def thaw(node: harness.Node) -> None:
    assert node.process is not None
    node.process.send_signal(signal.SIGCONT)


def read_until_closed(node: harness.Node, password: str, while_frozen: Callable[[], object]) -> set[object]:
    """The login waits in the socket, so that it is among the first things that the node does when it resumes."""
    seen: set[object] = set()
    with node.client() as client:
        client.call("READONLY")
        node.freeze()
        while_frozen()
        client.send("AUTH", "app", password)
        thaw(node)
        deadline = time.monotonic() + 20
        with contextlib.suppress(OSError, resp.Error):
            client.reply()
            while True:  # The window is short, so there is no pause.
                seen.update(value for value in client.pipeline([["GET", KEY]]) if isinstance(value, bytes))
                assert time.monotonic() < deadline
    return seen


@pytest.mark.parametrize("write_commit", ["in-sync", "memory"])
def test_a_resumed_replica_shows_no_new_data(make_node: MakeNode, write_commit: str) -> None:
    primary, replica, _ = nodes = form(make_node, "P00", write_commit=write_commit)
    for turn in range(3):
        def revoke_and_write(value: str = "later %d" % turn) -> None:
            primary.call("ACL", "SETUSER", "app", "resetpass", ">new")
            primary.call("SET", KEY, value)

        allow(nodes, "old")
        assert b"later %d" % turn not in read_until_closed(replica, "old", revoke_and_write)
        with replica.client() as client:
            await_that(lambda: client.pipeline([["READONLY"], ["GET", KEY]])[1] == b"later %d" % turn)


def test_a_resumed_primary_shows_no_new_data(make_node: MakeNode) -> None:
    owner, other, _ = nodes = form(make_node, "PPP", cluster_require_full_coverage="no")
    for turn in range(3):
        allow(nodes, "old")
        with owner.client() as writer:
            def revoke_and_write(value: str = "later %d" % turn) -> None:
                other.call("ACL", "SETUSER", "app", "resetpass", ">new")
                writer.send("SET", KEY, value)

            assert b"later %d" % turn not in read_until_closed(owner, "old", revoke_and_write)
        await_writable(owner)


def test_a_resumed_node_passes_no_new_message_to_a_deleted_user(make_node: MakeNode) -> None:
    primary, replica, _ = nodes = form(make_node, "P00", write_commit="in-sync")
    for _ in range(3):
        allow(nodes, "old")
        with replica.client() as deleted, replica.client() as valid:
            deleted.call("AUTH", "app", "old")
            for client in (deleted, valid):
                client.call("SUBSCRIBE", "news")
            primary.call("PUBLISH", "news", "earlier")
            assert deleted.reply()[2] == valid.reply()[2] == b"earlier"
            replica.freeze()
            primary.call("ACL", "DELUSER", "app")
            primary.call("PUBLISH", "news", "later")
            thaw(replica)
            assert valid.reply()[2] == b"later"
            assert deleted.at_end()


@pytest.mark.parametrize("sharding", ["yes", "no"])
@pytest.mark.parametrize("user", ["app", "default"])
@pytest.mark.parametrize("was_primary", [False, True])
def test_a_restarted_node_shows_no_new_data(make_node: MakeNode, sharding: str, user: str, was_primary: bool) -> None:
    """The default user has no password at first, so its clients never log in."""
    nodes = clusters.form([make_node(**SHARED, cluster_sharding=sharding, write_commit="in-sync",
                                     cluster_node_timeout=3000) for _ in range(3)], "P00")
    await_status(nodes, state="active", voters=3)
    await_in_sync(*nodes)
    node = nodes[0 if was_primary else 1]
    nodes[0].call("SET", "key", "earlier")
    nodes[0].call("ACL", "SETUSER", "app", "on", ">old", *EVERYTHING)
    await_that(lambda: accepts(node, "app", "old"))
    node.kill()
    primary = await_that(lambda: next((one for one in nodes if one is not node and one.call("ROLE")[0] == b"master"),
                                      None))
    await_writable(primary)
    with primary.client() as client:
        client.call("ACL", "SETUSER", user, "resetpass", ">new")
        client.pipeline([["AUTH", user, "new"]])
        client.call("SET", "key", "later")

    def is_refused() -> bool:
        """It connects while the node is still loading, and reads until the connection is closed."""
        with contextlib.suppress(OSError), node.client() as client:
            if user == "app" and str(client.pipeline([["AUTH", "app", "old"]])[0]).startswith("WRONGPASS"):
                return True
            while not str(value := client.pipeline([["READONLY"], ["GET", "key"]])[1]).startswith("NOAUTH"):
                assert value != b"later" and time.monotonic() < deadline
            return True
        return False

    node.launch()
    deadline = time.monotonic() + 20
    while not is_refused():  # The window is short, so there is no pause.
        assert time.monotonic() < deadline


@pytest.mark.parametrize("commands", [["PUBLISH news later"], ["MULTI", "PUBLISH news later", "EXEC"]])
def test_a_resumed_node_publishes_nothing_to_a_deleted_user(make_node: MakeNode, commands: list[str]) -> None:
    primary, replica, _ = nodes = form(make_node, "P00", write_commit="in-sync")
    allow(nodes, "old")
    with replica.client() as deleted, replica.client() as valid, replica.client() as publisher:
        deleted.call("AUTH", "app", "old")
        for client in (deleted, valid):
            client.call("SUBSCRIBE", "news")
        publisher.call("PING")
        replica.freeze()
        primary.call("ACL", "DELUSER", "app")
        for command in commands:
            publisher.send(*command.split())
        thaw(replica)
        assert valid.reply()[2] == b"later"
        assert deleted.at_end()


def test_a_resumed_node_shows_no_new_command_to_a_deleted_user(make_node: MakeNode) -> None:
    primary, replica, _ = nodes = form(make_node, "P00", write_commit="in-sync")
    for _ in range(3):
        allow(nodes, "old")
        with replica.client() as deleted, replica.client() as reader:
            reader.call("PING")
            deleted.call("AUTH", "app", "old")
            deleted.call("MONITOR")
            replica.freeze()
            primary.call("ACL", "DELUSER", "app")
            reader.send("ECHO", "later")
            thaw(replica)
            assert reader.reply() == b"later"
            with pytest.raises(ConnectionError):
                while True:
                    assert b"later" not in deleted.reply()


def test_a_restarted_node_lets_no_deleted_user_monitor(make_node: MakeNode) -> None:
    primary, replica, other = nodes = form(make_node, "P00", write_commit="memory")
    allow(nodes, "old")
    replica.terminate()
    primary.call("ACL", "DELUSER", "app")
    for node in primary, other:
        node.freeze()
    replica.directives["cluster_node_timeout"] = 60000  # It must not conclude that it is cut off.
    replica.start()
    with replica.client() as deleted:
        deleted.call("AUTH", "app", "old")
        assert str(deleted.pipeline([["MONITOR"]])[0]).startswith("LOADING")
        for node in primary, other:
            thaw(node)
        assert deleted.at_end()
    with replica.client() as valid:
        await_that(lambda: valid.pipeline([["MONITOR"]]) == [b"OK"])


def test_a_forgotten_replica_gets_no_new_data(make_node: MakeNode) -> None:
    primary, other, replica = form(make_node, "PP0", write_commit="memory")
    for node in primary, other:
        node.call("CLUSTER", "FORGET", replica.node_id())
    await_that(lambda: "not known to be a member" in replica.log_text())
    assert replica.info("replication")["master_link_status"] == "down"


def test_the_primary_need_not_have_noticed_that_its_replica_is_away(make_node: MakeNode) -> None:
    primary, replica, other = nodes = form(make_node, "P0S", write_commit="memory")
    primary.call("CONFIG", "SET", "cluster-node-timeout", 60000)

    def revoke_and_write() -> None:
        other.call("ACL", "SETUSER", "app", "resetpass", ">new")
        primary.call("SET", KEY, "later")
        await_that(lambda: "not known to be a member" in primary.log_text())

    allow(nodes, "old")
    assert b"later" not in read_until_closed(replica, "old", revoke_and_write)


def test_a_restored_replica_shows_no_new_data(make_node: MakeNode) -> None:
    primary, replica, _ = nodes = form(make_node, "P00", write_commit="memory", appendonly="yes")
    allow(nodes, "old")
    replica.terminate()
    backup = shutil.copytree(replica.folder, str(replica.folder) + ".backup")
    replica.start()
    primary.call("ACL", "SETUSER", "app", "resetpass", ">new")
    await_that(lambda: accepts(replica, "app", "new"))
    replica.kill()
    primary.call("SET", KEY, "later")
    shutil.rmtree(replica.folder)
    shutil.move(backup, replica.folder)

    def is_refused() -> bool:
        with contextlib.suppress(OSError), replica.client() as client:
            if str(reply := client.pipeline([["AUTH", "app", "old"]])[0]).startswith("WRONGPASS"):
                return True
            while reply == b"OK":
                assert client.pipeline([["READONLY"], ["GET", KEY]])[1] != b"later" and time.monotonic() < deadline
        return False

    replica.launch()
    deadline = time.monotonic() + 20
    while not is_refused():  # The window is short, so there is no pause.
        assert time.monotonic() < deadline
