"""How clients leave an unsharded primary that no longer serves: closed connections, and GET /primary."""

import contextlib
import http.client
import pathlib
import re
import signal
import subprocess
from collections.abc import Iterator

import pytest

import harness
import launcher
import resp
import sentinels
import unsharded
from conftest import skein_only
from quorum import MakeNode
from replicas import await_that

pytestmark = skein_only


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
        assert publisher.call("PUBLISH", "news", "late") == 0 and publisher.at_end()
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
    await_that(lambda: (check(old), check(new)) == (503, 200))
    assert_refuses_and_closes(old, "READONLY")


@pytest.mark.parametrize("write_commit, reply",
                         [("quorum", b"-INDOUBT"), ("replica", b"-UNBLOCKED"), ("memory", b"+OK")])
def test_an_isolated_primary_answers_and_then_closes(make_node: MakeNode, write_commit: str, reply: bytes) -> None:
    primary, *replicas = nodes = sentinels.form(make_node, write_commit=write_commit, client_loops=2)
    with primary.client(launcher.START_TIMEOUT) as writer, closes_its_clients(primary):
        for replica in replicas:
            replica.freeze()
        writer.send("SET", "key", "value")
        assert writer.raw_reply().startswith(reply)
        assert writer.at_end()
    assert check(primary) == 503
    with sentinels.connect(primary) as client:
        assert client.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster") is None
        assert client.call("SENTINEL", "MASTERS") == []
    assert_refuses_and_closes(primary, "MASTERDOWN")
    with primary.client() as subscriber:
        subscriber.call("SUBSCRIBE", "news")
        assert subscriber.at_end()
    for replica in replicas:
        replica.process.send_signal(signal.SIGCONT)
    await_that(lambda: sorted(map(check, nodes)) == [200, 503, 503])


def test_the_check_on_standalone_nodes(make_node: MakeNode) -> None:
    primary, replica = (make_node(cluster_enabled="no", http_port=harness.free_port()).start() for _ in range(2))
    sentinels.require_password([primary, replica], "secret")
    assert check(primary) == 200
    primary.call("CONFIG", "SET", "min-replicas-to-write", 1)
    await_that(lambda: check(primary) == 503)
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    await_that(lambda: (check(primary), check(replica)) == (200, 503))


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
