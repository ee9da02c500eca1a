"""Commands that reach a node between its CLUSTER MEET and the arrival of the cluster's shared state."""

import contextlib
from collections.abc import Iterator
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, proxies
from support.logins import SECRET, accepts, library
from support.shared_state import EVERYTHING, await_status, setting, status
from support.waits import await_that
from support.wire import Wire

pytestmark = skein_only
# Only the shared state contains this text, and every message contains the empty one.
STATE, ANYTHING = b"user/default", b""
CHANGES = [("ACL", "SETUSER", "new", "on", ">one"), ("ACL", "DELUSER", "app"), ("CONFIG", "SET", "timeout", 77),
           ("FT.CREATE", "index", "SCHEMA", "title", "TEXT"), ("CLUSTER", "SHARED-STATE", "SET", "maxclients", 500),
           ("FUNCTION", "LOAD", library("f", 1))]


class Pair:
    """Two nodes whose bus passes through wires. The member has all slots, and the newcomer has not met it yet."""

    def __init__(self, make_node: proxies.MakeNode, member: dict[str, Any], newcomer: dict[str, Any]) -> None:
        self.wires: list[Wire] = []
        self.member = self._start(make_node, cluster_bootstrap="yes", **member)
        self.newcomer = self._start(make_node, **newcomer)

    def _start(self, make_node: proxies.MakeNode, **directives: Any) -> harness.Node:
        port = harness.free_port()
        self.wires.append(Wire(port + 10000))
        node = make_node(port=port, proxy_port=harness.free_port(), cluster_announce_bus_port=self.wires[-1].port,
                         cluster_secret=SECRET, cluster_node_timeout=30000, **directives)
        node.start()
        return node

    def hold(self, text: bytes | None) -> None:
        for wire in self.wires:
            wire.held = text

    def meet(self, held: bytes) -> None:
        """Does what redis-cli --cluster add-node does, while messages with this text are delayed."""
        self.hold(held)
        self.newcomer.call("CLUSTER", "MEET", "127.0.0.1", self.member.port, self.wires[0].port)
        await_that(lambda: any(wire.has_held.is_set() for wire in self.wires))
        if held == STATE:
            self.newcomer.await_state("ok")
            assert status(self.newcomer)["state"] == "joining"


def sharing_pair(make_node: proxies.MakeNode, **newcomer: Any) -> Pair:
    pair = Pair(make_node, {}, newcomer)
    pair.member.call("ACL", "SETUSER", "app", "on", ">one", *EVERYTHING)
    pair.member.call("CLUSTER", "SHARED-STATE", "SET", "timeout", 1000)
    pair.member.call("SET", "key", "value")
    return pair


def error_code(client: resp.Client) -> str:
    with pytest.raises(resp.Error) as raised:
        client.reply()
    return str(raised.value.code)


@contextlib.contextmanager
def waiting(requests: list[tuple[int, tuple[Any, ...]]]) -> Iterator[list[resp.Client]]:
    """Sends each command to its port on a connection of its own, and checks that none is answered."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(resp.Client(port, timeout=30)) for port, _ in requests]
        for client, (_, words) in zip(clients, requests):
            client.send(*words)
        clients[-1].readable(0.2)
        assert [words for client, (_, words) in zip(clients, requests) if client.readable(0)] == []
        yield clients


@pytest.mark.parametrize("held", [STATE, ANYTHING], ids=["state", "handshake"])
def test_commands_wait_for_the_users(make_node: proxies.MakeNode, held: bytes) -> None:
    pair = sharing_pair(make_node)
    pair.meet(held)
    port, proxy_port = pair.newcomer.port, pair.newcomer.directives["proxy_port"]
    with waiting([(proxy_port, ("GET", "key")), (proxy_port, ("AUTH", "app", "one")), (port, ("FT._LIST",)),
                  (port, ("AUTH", "app", "wrong")), (port, ("HELLO", 2, "AUTH", "app", "one"))]) as clients:
        assert pair.newcomer.call("PING") == b"PONG" and pair.newcomer.info("keyspace") == {}
        pair.hold(None)
        assert [client.reply() for client in clients[:3]] == [b"value", b"OK", []]
        assert error_code(clients[3]) == "WRONGPASS" and b"proto" in clients[4].reply()
        assert [client.call("GET", "key") for client in clients[:2]] == [b"value"] * 2


def test_a_waiting_command_does_not_run_with_a_login_that_the_cluster_rejects(make_node: proxies.MakeNode) -> None:
    pair = sharing_pair(make_node, user="app on >outdated ~* +@all")
    pair.meet(STATE)
    with proxies.connect(pair.newcomer) as writer, resp.Client(pair.newcomer.port) as administrator:
        for client, words in (writer, ("SET", "key", "changed")), (administrator, CHANGES[0]):
            client.call("AUTH", "app", "outdated")
            client.send(*words)
        assert not writer.readable(0.2)
        pair.hold(None)
        for client in writer, administrator:
            with contextlib.suppress(ConnectionError):
                assert error_code(client) == "NOPERM"
    assert pair.member.call("GET", "key") == b"value" and not accepts(pair.member, "new", "one")


@pytest.mark.parametrize("held", [STATE, ANYTHING], ids=["state", "handshake"])
def test_changes_on_a_joining_node_reach_the_cluster(make_node: proxies.MakeNode, held: bytes) -> None:
    pair = sharing_pair(make_node)
    pair.meet(held)
    with waiting([(pair.newcomer.port, words) for words in CHANGES]) as clients:
        pair.hold(None)
        assert [client.reply() for client in clients] == [b"OK", 1, b"OK", b"OK", b"OK", b"f"]
    await_status([pair.member, pair.newcomer], state="active", users=2, libraries=1, last_error="")
    for node in pair.member, pair.newcomer:
        assert accepts(node, "new", "one") and not accepts(node, "app", "one")
        assert node.call("FT._LIST") == [b"index"] and setting(node, "maxclients") == "500"
    assert setting(pair.newcomer, "timeout") == "77"


def test_a_change_stays_on_a_node_that_joins_a_cluster_without_sharing(make_node: proxies.MakeNode) -> None:
    pair = Pair(make_node, {"cluster_shared_state": "no"}, {})
    pair.meet(ANYTHING)
    proxy_port = pair.newcomer.directives["proxy_port"]
    with waiting([(pair.newcomer.port, CHANGES[0]), (proxy_port, ("GET", "key"))]) as clients:
        pair.hold(None)
        assert [client.reply() for client in clients] == [b"OK", None]
    await_status([pair.newcomer], state="off")
    assert accepts(pair.newcomer, "new", "one") and not accepts(pair.member, "new", "one")


def test_a_user_that_is_created_right_after_add_node_exists_on_all_nodes(make_node: proxies.MakeNode) -> None:
    member, = clusters.form([make_node(cluster_secret=SECRET)])
    newcomer = make_node(cluster_secret=SECRET).start()
    harness.run(["redis-cli", "--cluster", "add-node", *("127.0.0.1:%d" % node.port for node in (newcomer, member))])
    assert newcomer.call(*CHANGES[0]) == b"OK"
    assert accepts(member, "new", "one") and accepts(newcomer, "new", "one")


def test_a_change_during_the_creation_reaches_all_nodes(make_node: proxies.MakeNode) -> None:
    first, second = nodes = clusters.start(make_node(cluster_secret=SECRET) for _ in range(2))
    second.call("CLUSTER", "ADDSLOTSRANGE", 101, 16383)
    first.call("CLUSTER", "ADDSLOTSRANGE", 0, 100)
    with resp.Client(first.port, timeout=30) as client:
        assert client.pipeline([("CLUSTER", "MEET", "127.0.0.1", second.port), CHANGES[0]]) == [b"OK", b"OK"]
    await_status(nodes, state="active", users=2)


@pytest.mark.slow
def test_nodes_that_have_met_without_slots_accept_changes(make_node: proxies.MakeNode) -> None:
    nodes = clusters.start(make_node(cluster_secret=SECRET) for _ in range(2))
    clusters.introduce(nodes[0], nodes[1:])
    for node in nodes:
        assert node.call(*CHANGES[0]) == b"OK"
    nodes[0].take_all_slots()
    await_status(nodes, state="active", users=2)


@pytest.mark.slow
@pytest.mark.parametrize("held", [STATE, ANYTHING], ids=["state", "handshake"])
def test_commands_are_refused_if_the_state_does_not_arrive(make_node: proxies.MakeNode, held: bytes) -> None:
    pair = sharing_pair(make_node)
    pair.meet(held)
    with waiting([(pair.newcomer.port, words) for words in CHANGES[:5]]) as clients:
        assert {error_code(client) for client in clients} == {"TRYAGAIN"}
    with proxies.connect(pair.newcomer, timeout=3) as client:
        assert {reply.code for reply in client.pipeline([("GET", "key")] * 10)} == {"LOADING"}
    pair.hold(None)
    await_status([pair.newcomer], state="active")
    assert accepts(pair.newcomer, "app", "one") and not accepts(pair.newcomer, "new", "one")
