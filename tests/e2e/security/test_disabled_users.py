"""Disabling a user closes its connections. test_revoked_streams.py covers its streams and migrations."""

import contextlib
import pathlib

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, proxies
from support.admin_tool import admin, at
from support.blocked_clients import wait
from support.logins import accepts
from support.placement import spread_clients
from support.proxies import MakeNode, connect, error_of
from support.replicas import follow, linked
from support.shared_state import EVERYTHING, SHARED, await_status
from support.waits import await_that

pytestmark = skein_only
APP = ("ACL", "SETUSER", "app", "on", ">pw", *EVERYTHING)


@pytest.mark.parametrize("change", [
    ["ACL SETUSER app off"], ["ACL SETUSER app reset"], ["ACL LOAD"],
    ["MULTI", "ACL SETUSER app off", "ACL SETUSER app on", "EXEC"]], ids=["off", "reset", "load", "off-and-on"])
def test_clients_in_every_state_are_closed(make_node: MakeNode, tmp_path: pathlib.Path, change: list[str]) -> None:
    file = tmp_path / "users.acl"
    file.write_text("user app off >pw ~* &* +@all\n")
    node = make_node(cluster_enabled="no", client_loops=2, aclfile=file).start()
    node.call(*APP)
    with spread_clients(node, 6) as clients, node.client() as operator:
        for client in clients:
            client.call("AUTH", "app", "pw")
        _, blocked, subscriber, queuing, tracking, monitor = clients
        wait(node, blocked, "BLPOP", "list", 0)
        subscriber.call("SUBSCRIBE", "news")
        queuing.pipeline([["MULTI"], ["SET", "key", 1]])
        tracking.pipeline([["HELLO", 3], ["CLIENT", "TRACKING", "ON", "BCAST"]])
        monitor.call("MONITOR")
        operator.pipeline([line.split() for line in change])
        # PUBLISH may count a subscriber that is closed but not yet freed. That it receives nothing is checked below.
        assert operator.pipeline([["PUBLISH", "news", 1], ["RPUSH", "list", 1], ["LLEN", "list"]])[1:] == [1, 1]
        assert all(client.at_end() for client in clients[:-1])
        await_that(lambda: operator.call("PUBLISH", "news", 2) == 0)
        await_that(lambda: b"user=app" not in operator.call("CLIENT", "LIST"))


def test_changes_that_leave_a_user_enabled_close_nothing(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no").start()
    node.call(*APP)
    with node.client() as app:
        app.call("AUTH", "app", "pw")
        for rules in (["resetpass", ">new"], ["off", "on"], ["reset", "on", ">newer", *EVERYTHING]):
            node.call("ACL", "SETUSER", "app", *rules)
            assert app.call("PING") == b"PONG"


@pytest.mark.parametrize("queued", [False, True])
def test_a_user_that_disables_itself_is_answered_and_runs_nothing_more(make_node: MakeNode, queued: bool) -> None:
    node = make_node(cluster_enabled="no", client_loops=2).start()
    node.call(*APP)
    commands = [["ACL", "SETUSER", "app", "off"], ["ACL", "SETUSER", "app", "on"]]
    with node.client() as app:
        app.call("AUTH", "app", "pw")
        if queued:
            disabled, enabled = app.pipeline([["MULTI"], *commands, ["EXEC"]])[-1]
            assert (disabled, enabled.code) == (b"OK", "NOPERM")
        else:
            app.send_raw(b"".join(resp.encode(*words) for words in commands))
            assert app.reply() == b"OK"
        assert app.at_end()
    assert not accepts(node, "app", "pw")


def test_disabling_the_default_user_spares_clients_that_have_not_logged_in(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", client_loops=2).start()
    node.call(*APP)
    with contextlib.ExitStack() as stack:
        operator, implicit = (stack.enter_context(node.client()) for _ in range(2))
        operator.call("AUTH", "app", "pw")
        implicit.call("PING")
        operator.call("ACL", "SETUSER", "default", ">pw")
        explicit, late, anonymous = (stack.enter_context(node.client()) for _ in range(3))
        explicit.call("AUTH", "pw")
        assert error_of(late, "PING").startswith("NOAUTH") and error_of(anonymous, "PING").startswith("NOAUTH")
        operator.call("ACL", "SETUSER", "default", "nopass")
        late.call("SUBSCRIBE", "news")
        operator.call("ACL", "SETUSER", "default", "off")
        assert implicit.at_end() and explicit.at_end() and late.at_end()
        assert error_of(anonymous, "PING").startswith("NOAUTH")
        assert anonymous.pipeline([["AUTH", "app", "pw"], ["PING"]]) == [b"OK", b"PONG"]


def test_a_replica_is_disconnected_until_its_user_is_enabled_again(make_node: MakeNode) -> None:
    primary = make_node(cluster_enabled="no", user="copier on >pw +psync").start()
    replica = make_node(cluster_enabled="no", masteruser="copier", masterauth="pw").start()
    follow(replica, primary)
    primary.call("ACL", "SETUSER", "copier", "off")
    primary.call("SET", "key", 1)
    await_that(lambda: not linked(replica))
    assert replica.call("GET", "key") is None
    primary.call("ACL", "SETUSER", "copier", "on")
    await_that(lambda: replica.call("GET", "key") == b"1")


def test_proxy_port_obeys_the_entry_and_the_owner(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node, cluster_shared_state="no")
    for node in nodes:
        node.call(*APP)
    with connect(nodes[0]) as app, connect(nodes[0]) as blocked:
        app.pipeline([["AUTH", "app", "pw"], ["SET", "c", 1]])
        nodes[1].call("ACL", "SETUSER", "app", "off")
        await_that(lambda: b"user=app" not in nodes[1].call("CLIENT", "LIST"))
        assert "app is disabled on the node that owns the key" in error_of(app, "GET", "c")
        blocked.call("AUTH", "app", "pw")
        wait(nodes[2], blocked, "BLPOP", "a", 0)
        nodes[0].call("ACL", "SETUSER", "app", "off")
        assert app.at_end() and blocked.at_end()
        proxies.await_blocked(nodes[2], 0)


def test_a_shared_change_closes_clients_on_all_nodes_but_no_links(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node, replica_of=[0], cluster_shared_state="yes")
    await_status(nodes, state="active", voters=4)
    nodes[0].call(*APP)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(client) for node in nodes for client in (node.client(), connect(node))]
        app, direct = stack.enter_context(connect(nodes[0])), stack.enter_context(nodes[0].client())
        for client in (app, direct):
            client.call("AUTH", "app", "pw")
        await_that(lambda: app.call("MSET", "a", 1, "b", 2, "c", 3))
        for client in clients:
            client.call("PING")
        assert clients[0].call("ACL", "SETUSER", "default", "off") == b"OK"
        assert all(client.at_end() for client in clients)
        assert app.call("MGET", "a", "b", "c") == [b"1", b"2", b"3"]
        assert direct.pipeline([["SET", "b", 4], ["WAIT", 1, 0]]) == [b"OK", 1]


def test_sentinel_port_closes_its_clients(make_node: MakeNode) -> None:
    node = clusters.form([make_node(cluster_sharding="no", sentinel_port=harness.free_port(), **SHARED)])[0]
    await_status([node], state="active")
    node.call(*APP)
    with resp.Client(node.directives["sentinel_port"]) as app:
        app.call("AUTH", "app", "pw")
        app.call("SUBSCRIBE", "+switch-master")
        node.call("ACL", "SETUSER", "app", "off")
        assert app.at_end()


def test_skein_admin_does_not_disable_its_own_user(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no").start()
    node.call(*APP)
    for rule in ("off", "reset"):
        assert "log in as another user" in admin("acl", at(node), "setuser", "default", rule, code=2)
    admin("acl", at(node), "setuser", "default", "reset", "on", "nopass", *EVERYTHING)
    admin("acl", at(node), "setuser", "default", "off", "--user", "app", "--pass", "pw")
    assert not accepts(node, "default", "any")
