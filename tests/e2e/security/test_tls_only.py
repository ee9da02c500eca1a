"""With port 0, nothing secret travels unencrypted."""

import os
import pathlib
import re
import shlex
import socket
from collections.abc import Callable
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.admin_tool import admin, with_file
from support.browser import get, query
from support.tls_site import Site
from support.waits import await_that
from targets.tcp_proxy import TcpProxy, chunks

pytestmark = [skein_only, pytest.mark.slow]
Make = Callable[..., harness.Node]
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")
IMPLIED = ("tls-cluster", "tls-replication", "http-plain-logins")


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Site:
    return Site(tmp_path_factory.mktemp("site"))


@pytest.fixture
def make(make_node: Make, site: Site) -> Make:
    """make(**directives) gives a node that has only a TLS port, and is not yet started."""
    def make_one(**directives: Any) -> harness.Node:
        node = make_node(**directives)
        node.directives.update(site.directives(node.port), port=0)
        node.client = lambda timeout=10: resp.Client(node.port, timeout=timeout, context=site.context())
        return node
    return make_one


def implied(node: harness.Node) -> list[str]:
    return [node.call("CONFIG", "GET", name)[1].decode() for name in IMPLIED]


def has_plain_connection(node: harness.Node) -> bool:
    established = r":%04X \S+ 01 " % node.directives["port"]
    return re.search(established, pathlib.Path("/proc/net/tcp").read_text()) is not None


@pytest.mark.parametrize("directives, encrypted", [({}, True), ({"tls_cluster": "no"}, False)])
def test_messages_between_nodes_are_encrypted(make: Make, directives: dict[str, str], encrypted: bool) -> None:
    seen = bytearray()

    def record(source: Any) -> Any:
        for data in chunks(source):
            seen.extend(data)
            yield data

    publisher, listener = make(**directives), make(**directives)
    taps = [TcpProxy(("127.0.0.1", node.port + 10000), lambda link: (record, record)) for node in (publisher, listener)]
    try:
        for node, tap in zip((publisher, listener), taps):
            node.directives["cluster_announce_bus_port"] = tap.port
        clusters.form([publisher, listener])
        with listener.client() as subscriber:
            subscriber.call("SUBSCRIBE", "resets")
            publisher.call("PUBLISH", "resets", "confidential")
            assert subscriber.reply()[2] == b"confidential"
    finally:
        for tap in taps:
            tap.close()
    assert seen and (b"confidential" not in seen) == encrypted


def test_a_standalone_replica_uses_tls(make: Make) -> None:
    primary, replica = clusters.start(make(cluster_enabled="no") for _ in range(2))
    primary.call("SET", "key", "value")
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    await_that(lambda: replica.call("GET", "key") == b"value", replica.log_text)


def test_nothing_is_sent_to_the_plain_port_of_a_member(make: Make, make_node: Make, site: Site) -> None:
    closed, replica = make(proxy_port=harness.free_port()), make()
    plain = make_node(**site.directives(0, tls_cluster="yes"))
    clusters.form([closed, plain, replica], "PPS")
    refusal, own, other = "its port is 0", "b", "a"
    closed.call("SET", own, "value")
    with pytest.raises(resp.Error, match=refusal):
        closed.call("MIGRATE", "127.0.0.1", plain.port, own, 0, 5000)
    with resp.Client(closed.directives["proxy_port"], timeout=60, context=site.context()) as proxy:
        with pytest.raises(resp.Error):
            proxy.call("SET", other, "value")
    slot = harness.key_slot(own)
    closed.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", plain.node_id())
    await_that(lambda: refusal in str(closed.call("CLUSTER", "GETSLOTMIGRATIONS")), closed.log_text)
    replica.call("CLUSTER", "REPLICATE", plain.node_id())
    await_that(lambda: refusal in str(replica.info("replication")), replica.log_text)
    assert plain.call("DBSIZE") == 0


@pytest.mark.parametrize("password", ["", "secret"])
def test_the_plain_http_port_has_only_probes_and_figures(make: Make, password: str) -> None:
    node = make(cluster_bootstrap="yes", http_port=harness.free_port(), tls_auth_clients="no",
                http_data_access="yes", slowlog_log_slower_than=0).start()
    node.await_state("ok")
    node.call("CONFIG", "SET", "requirepass", password)
    assert [get(node, path)[0] for path in ("/livez", "/readyz", "/metrics")] == [200] * 3
    if password:
        for path in "/", "/cluster.json":
            status, headers, _ = get(node, path, "default:" + password)
            assert status == 403 and "WWW-Authenticate" not in headers
    else:
        node.call("SET", "card", "4111-1111")
        assert "4111-1111" not in await_that(lambda: '"SET' in (body := get(node, "/cluster.json")[2]) and body)
    assert query(node, ("GETRANGE", "card", 0, 99), target="0" * 40, login="default:" + password)[0] == 403


def test_the_settings_survive_a_change_of_ports_and_a_restart(make: Make, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "node.conf"
    node = with_file(make, file, http_port=harness.free_port())
    assert implied(node) == ["yes", "yes", "no"]
    node.call("CONFIG", "SET", "tls-replication", "no")
    node.call("CONFIG", "REWRITE")
    node.terminate()
    assert implied(node.start()) == ["yes", "no", "no"]
    node.call("CONFIG", "SET", "port", harness.free_port())
    node.call("CONFIG", "REWRITE")
    assert implied(node) == ["yes", "no", "no"] and "\ntls-cluster yes\n" in file.read_text()


def test_closing_the_plain_port_leaves_nothing_unencrypted(make: Make) -> None:
    member, replica = make(http_port=harness.free_port()), make(cluster_enabled="no")
    for node in member, replica:
        node.directives["port"] = harness.free_port()
    clusters.start([member, replica])
    with pytest.raises(resp.Error, match="set tls-cluster yes on all nodes first"):
        member.call("CONFIG", "SET", "port", 0)
    assert implied(member) == ["no", "no", "yes"]
    member.call("CONFIG", "SET", "tls-cluster", "yes")
    member.call("CONFIG", "SET", "port", 0)
    assert implied(member) == ["yes", "yes", "no"]
    replica.call("REPLICAOF", "127.0.0.1", member.port)
    with pytest.raises(resp.Error, match="replication would stay unencrypted"):
        replica.call("CONFIG", "SET", "port", 0)
    replica.call("CONFIG", "SET", "port", 0, "tls-replication", "no")
    assert implied(replica)[1] == "no"


def test_closing_the_plain_port_closes_its_connections(make: Make, make_node: Make, tmp_path: pathlib.Path) -> None:
    plain, path = harness.free_port(), str(tmp_path / "s")
    primary, secure_replica = make(cluster_enabled="no", unixsocket=path), make(cluster_enabled="no")
    plain_replica = make_node(cluster_enabled="no")
    primary.directives["port"] = plain
    clusters.start([primary, secure_replica, plain_replica])
    secure_replica.call("REPLICAOF", "127.0.0.1", primary.port)
    plain_replica.call("REPLICAOF", "127.0.0.1", plain)
    await_that(lambda: all(node.info("replication")["master_link_status"] == "up"
                           for node in (secure_replica, plain_replica)))
    with (resp.Client(plain) as operator, resp.Client(plain) as idle, resp.Client(plain) as subscriber,
          resp.Client(plain) as blocked, primary.client() as secure, socket.socket(socket.AF_UNIX) as local):
        local.connect(path)
        with pytest.raises(resp.Error):
            idle.call("CONFIG", "SET", "port", 0, "tls-port", plain_replica.port)
        subscriber.call("SUBSCRIBE", "news")
        blocked.send("BLPOP", "jobs", 0)
        await_that(lambda: int(primary.info("clients")["blocked_clients"]) == 1)
        assert operator.pipeline([["CONFIG", "SET", "port", 0], ["PING"]]) == [b"OK", b"PONG"]
        assert [client.socket.recv(1) for client in (idle, subscriber, blocked)] == [b""] * 3
        await_that(lambda: plain_replica.info("replication")["master_link_status"] == "down")
        local.sendall(b"PING\r\n")
        assert local.recv(7) == b"+PONG\r\n" and operator.call("PING") == b"PONG"
        assert secure.pipeline([["SET", "key", 1], ["WAIT", 1, 0]]) == [b"OK", 1]
        assert int(primary.info("stats")["sync_partial_ok"]) == 0


def test_closing_the_plain_port_moves_forwarded_commands_to_tls(make: Make, site: Site) -> None:
    nodes = [make(proxy_port=harness.free_port(), cluster_secret="0123456789abcdef" * 2) for _ in range(2)]
    for node in nodes:
        node.directives.update(port=harness.free_port(), cluster_port=node.port + 10000)
    clusters.form(nodes)
    entry, owner = nodes
    with resp.Client(entry.directives["proxy_port"]) as before:
        before.call("MSET", "a", 1, "b", 2)
        assert has_plain_connection(owner)
        for node in nodes:
            node.call("CONFIG", "SET", "tls-cluster", "yes")
        entry.call("CONFIG", "SET", "port", 0)
        assert before.socket.recv(1) == b""
    await_that(lambda: not has_plain_connection(owner))
    with resp.Client(entry.directives["proxy_port"], context=site.context()) as after:
        assert after.call("MGET", "a", "b") == [b"1", b"2"] and not has_plain_connection(owner)


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE; run ops/test --only upgrade")
@pytest.mark.parametrize("prepared", [True, False], ids=["step before the upgrade", "advice of the log"])
def test_a_cluster_with_a_plain_bus_upgrades_one_node_at_a_time(make: Make, site: Site, tmp_path: pathlib.Path,
                                                                prepared: bool) -> None:
    def upgrade(node: harness.Node) -> None:
        node.terminate()
        node.command = lambda words=node.command(): [harness.BINARY, *words[1:]]
        node.start()

    def await_links() -> None:
        await_that(lambda: all(node.cluster_info()["cluster_state"] == "ok" and
                               not re.search(b"disconnected|fail", node.call("CLUSTER", "NODES")) for node in nodes))

    def secure_the_bus(command: str) -> None:
        admin(*shlex.split(command.replace("HOST:PORT", "127.0.0.1:%d" % nodes[0].port)), *site.words())

    nodes = clusters.form(with_file(make, tmp_path / ("%d.conf" % index), binary=PREVIOUS) for index in range(3))
    if prepared:
        secure_the_bus("config HOST:PORT set tls-cluster yes --save")
    upgrade(nodes[2])
    if not prepared:
        secure_the_bus(await_that(lambda: re.search("'skein-admin (.*?)'", nodes[2].log_text()))[1])
    for node in nodes[:2]:
        await_links()
        upgrade(node)
    await_links()
    assert [implied(node)[0] for node in nodes] == ["yes"] * 3
