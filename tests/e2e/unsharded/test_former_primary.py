"""How clients leave a node of an unsharded cluster that is not, or no longer, the primary: closed connections, and
GET /primary."""

import contextlib
import http.client
import pathlib
import re
import shutil
import signal
import subprocess
from collections.abc import Iterator

import pytest

import launcher
import resp
from conftest import skein_only
from support import clusters, harness, sentinels, unsharded
from support.quorum import MakeNode
from support.replicas import linked
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]


def check(node: harness.Node) -> int:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.directives["http_port"], timeout=30)) as web:
        web.request("GET", "/primary")
        return web.getresponse().status


@contextlib.contextmanager
def closes_its_clients(node: harness.Node) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.client(launcher.START_TIMEOUT)) for _ in range(7)]
        _silent, idle, subscriber, queuing, popping, reading, waiting = clients
        idle.call("PING")
        subscriber.call("SUBSCRIBE", "news")
        queuing.call("MULTI")
        # The reply to PING must not be mistaken for that of BLPOP.
        popping.send_raw(resp.encode("BLPOP", "list", 0) + resp.encode("PING"))
        reading.send("XREAD", "BLOCK", 0, "STREAMS", "stream", "$")
        waiting.send("WAIT", 5, 0)
        await_that(lambda: node.info("clients")["blocked_clients"] == "3")
        yield
        waiting.raw_reply()
        assert [client.at_end() for client in clients] == [True] * len(clients)


def assert_refuses_and_closes(node: harness.Node, code: str) -> None:
    with node.client() as operator, node.client() as late, node.client() as publisher:
        operator.call("CLUSTER", "INFO")
        with pytest.raises(resp.Error, match="^" + code):
            late.call("SET", "late", 1)
        assert late.at_end()
        assert publisher.call("PUBLISH", "other", "late") == 0 and publisher.at_end()
        operator.call("CLUSTER", "DOCTOR")


@pytest.mark.parametrize("write_commit", [pytest.param("quorum", marks=pytest.mark.core), "memory"])
def test_a_replaced_primary_closes_its_connections(make_node: MakeNode, write_commit: str) -> None:
    old, *replicas = nodes = sentinels.form(make_node, write_commit=write_commit, client_loops=2)
    assert list(map(check, nodes)) == [200, 503, 503]
    with sentinels.connect(old) as subscriber, closes_its_clients(old):
        subscriber.call("SUBSCRIBE", "+switch-master")
        sentinels.ask(old, "FAILOVER")
        new = unsharded.await_primary(replicas)
        assert subscriber.reply()[2] == b"mymaster 127.0.0.1 %d 127.0.0.1 %d" % (old.port, new.port)
    await_that(lambda: (check(old), check(new)) == (503, 200) and linked(old))
    assert_refuses_and_closes(old, "READONLY")


@pytest.mark.parametrize("write_commit, reply",
                         [("quorum", b"-INDOUBT"), ("replica", b"-INDOUBT"), ("memory", b"+OK")])
def test_an_isolated_primary_answers_and_then_closes(make_node: MakeNode, write_commit: str, reply: bytes) -> None:
    primary, *replicas = nodes = sentinels.form(make_node, write_commit=write_commit, client_loops=2)
    with primary.client(launcher.START_TIMEOUT) as writer, closes_its_clients(primary):
        for replica in replicas:
            replica.freeze()
        writer.send("SET", "key", "value")
        assert writer.raw_reply().startswith(reply)
        assert writer.at_end()
    assert check(primary) == 503
    assert sentinels.hangs_up(primary, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
    assert_refuses_and_closes(primary, "MASTERDOWN")
    with primary.client() as subscriber:
        subscriber.call("SUBSCRIBE", "news")
        assert subscriber.at_end()
    for replica in replicas:
        replica.process.send_signal(signal.SIGCONT)
    await_that(lambda: sorted(map(check, nodes)) == [200, 503, 503])


@pytest.mark.parametrize("write_commit", ["quorum", "memory"])
def test_a_promoted_replica_closes_its_connections(make_node: MakeNode, write_commit: str) -> None:
    """StackExchange.Redis reads a node's role when it connects, and then only once a minute."""
    _, promoted, other = sentinels.form(make_node, write_commit=write_commit, client_loops=2)
    with promoted.client(launcher.START_TIMEOUT) as reader, promoted.client(launcher.START_TIMEOUT) as operator, \
            other.client() as bystander:
        assert [client.call("ROLE")[0] for client in (reader, bystander)] == [b"slave"] * 2
        assert operator.call("CLUSTER", "FAILOVER") == b"OK"
        assert reader.at_end() and operator.at_end()
        assert promoted.call("ROLE")[0] == b"master"
        unsharded.await_primary([promoted])
        assert bystander.call("ROLE")[0] == b"slave"


def test_the_command_that_changes_the_role_is_answered(make_node: MakeNode) -> None:
    primary, spare = (make_node(cluster_sharding="no").start() for _ in range(2))
    primary.take_all_slots()
    clusters.introduce(primary, [spare])
    for node, command in ((spare, ("CLUSTER", "REPLICATE", primary.node_id())), (primary, ("FAILOVER",)),
                          (primary, ("CLUSTER", "FAILOVER", "TAKEOVER")), (spare, ("CLUSTER", "RESET"))):
        with node.client(launcher.START_TIMEOUT) as operator:
            assert operator.call(*command) == b"OK"
            assert operator.at_end()
        if command[-1] != "RESET":
            unsharded.await_primary([primary, spare])
            await_that(lambda: linked(primary) or linked(spare))


def test_a_primary_that_returns_empty_closes_its_connections(make_node: MakeNode) -> None:
    """Until the election, the Sentinel ports and the chart's Service lead to its address, and its ROLE is master."""
    old, *replicas = sentinels.form(make_node, write_commit="replica")
    for replica in replicas:
        replica.freeze()
    old.kill()
    shutil.rmtree(old.folder)
    old.folder.mkdir()
    old.start()
    with old.client(launcher.START_TIMEOUT) as reader, old.client(launcher.START_TIMEOUT) as subscriber:
        assert reader.call("ROLE")[0] == b"master"
        subscriber.call("SUBSCRIBE", "news")
        assert_refuses_and_closes(old, "MASTERDOWN")
        for replica in replicas:
            replica.process.send_signal(signal.SIGCONT)
        assert reader.at_end() and subscriber.at_end()
    await_that(lambda: linked(old))
    assert_refuses_and_closes(old, "READONLY")


def test_nodes_that_were_never_the_primary_do_not_keep_its_clients(make_node: MakeNode) -> None:
    *copies, witness = nodes = unsharded.make(make_node, cluster_replicas=1)
    witness.directives["cluster_witness"] = "yes"
    for node in nodes:
        node.start()
    _, replica = unsharded.await_settled(copies)
    with replica.client() as reader, replica.client() as subscriber:
        reader.call("GET", "key")
        subscriber.call("SUBSCRIBE", "news")
        assert_refuses_and_closes(replica, "READONLY")
        assert reader.call("GET", "key") is None and subscriber.call("PING") == [b"pong", b""]
    assert_refuses_and_closes(witness, "ERR This node is a witness")


def test_the_check_on_standalone_nodes(make_node: MakeNode) -> None:
    primary, replica = (make_node(cluster_enabled="no", http_port=harness.free_port()).start() for _ in range(2))
    sentinels.require_password([primary, replica], "secret")
    assert check(primary) == 200
    primary.call("CONFIG", "SET", "min-replicas-to-write", 1)
    await_that(lambda: check(primary) == 503)
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    await_that(lambda: (check(primary), check(replica)) == (200, 503))


@pytest.mark.extras
def test_haproxy_with_the_configuration_of_the_manual(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    nodes = sentinels.form(make_node)
    port = harness.free_port()
    text, = re.findall(r"```haproxy\n(.*?)```", (harness.ROOT / "docs" / "sentinel.md").read_text(), re.DOTALL)
    text = text.replace("bind :6379", "bind 127.0.0.1:%d" % port)
    for number, node in enumerate(nodes, 1):
        text = text.replace("10.0.0.%d:6379 check port 8080" % number,
                            "127.0.0.1:%d check port %d" % (node.port, node.directives["http_port"]))
    assert "10.0.0." not in text and ":6379" not in text
    (tmp_path / "haproxy.cfg").write_text(text)

    def leads_to(node: harness.Node) -> bool:
        with resp.Client(port, timeout=2) as client:
            return client.call("INCR", "count") > 0 and client.call("CLUSTER", "MYID").decode() == node.node_id()

    def await_route(candidates: list[harness.Node]) -> None:
        primary = unsharded.await_primary(candidates)
        await_that(lambda: all(leads_to(primary) for _ in range(6)))

    with contextlib.ExitStack() as stack:
        haproxy = stack.enter_context(subprocess.Popen(["/usr/sbin/haproxy", "-db", "-f", tmp_path / "haproxy.cfg"]))
        stack.callback(haproxy.kill)
        await_route(nodes)
        sentinels.ask(nodes[0], "FAILOVER")
        await_route(nodes[1:])
        primary, *replicas = unsharded.await_settled(nodes)
        # A paused node cannot close its connections, so HAProxy has to.
        subscriber = stack.enter_context(resp.Client(port, timeout=launcher.START_TIMEOUT))
        subscriber.call("SUBSCRIBE", "news")
        primary.freeze()
        assert subscriber.at_end()
        await_route(replicas)
