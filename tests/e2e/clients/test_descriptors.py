"""Files, links and clients share the limit on open files. Clients are refused first, and with an error."""

import contextlib
import os
import pathlib
import re
import resource
import socket
import time
from collections.abc import Iterator

import pytest

import resp
from conftest import skein_only
from support import admin_tool, clusters, doctor, harness, http_port, proxies
from support.proxies import MakeNode
from support.replicas import linked
from support.tls_site import Site
from support.waits import await_that, happens_within, poll_until

pytestmark = skein_only
FULL = "ERR max number of clients reached"
SMALL = {"client_loops": 1, "storage_shards": 1}
CAP_SYS_RESOURCE = 1 << 24


@pytest.fixture
def held() -> Iterator[contextlib.ExitStack]:
    """Keeps connections open until it is closed, or the test ends."""
    harness.allow_many_files()
    with contextlib.ExitStack() as stack:
        yield stack


def limited(node: harness.Node, soft: int, hard: int) -> harness.Node:
    """The node starts with these limits, and without the privilege to raise the hard one."""
    node.wrapper = ["prlimit", "--nofile=%d:%d" % (soft, hard)]
    capabilities = pathlib.Path("/proc/self/status").read_text(encoding="ascii").split("CapEff:")[1].split()[0]
    if int(capabilities, 16) & CAP_SYS_RESOURCE:
        node.wrapper += ["setpriv", "--bounding-set=-sys_resource", "--inh-caps=-sys_resource"]
    return node


def set_soft_limit(node: harness.Node, soft: int | None = None) -> None:
    """Without a number, restores the limit."""
    hard = resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)[1]
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (hard if soft is None else soft, hard))


def fill(held: contextlib.ExitStack, port: int, most: int) -> int:
    """Connects until a client is refused, which must happen with an error. Returns how many were served."""
    for served in range(most):
        client = held.enter_context(resp.Client(port))
        reply = client.pipeline([("PING",)])[0]
        if reply != b"PONG":
            assert str(reply) == FULL
            return served
    return most


def figure(admin: resp.Client, name: str) -> int:
    return int(resp.fields(admin.call("INFO", "clients"))[name])


def expect_files_are_written(admin: resp.Client) -> None:
    assert admin.call("CLUSTER", "SAVECONFIG") == admin.call("SAVE") == b"OK"
    admin.call("BGREWRITEAOF")
    poll_until(lambda: b"aof_rewrite_in_progress:0" in admin.call("INFO", "persistence"))
    assert b"aof_last_bgrewrite_status:ok" in admin.call("INFO", "persistence")


def test_config_set_raises_the_limit_or_names_the_highest_value(make_node: MakeNode,
                                                                held: contextlib.ExitStack) -> None:
    node = limited(make_node(cluster_bootstrap="yes", appendonly="yes", maxclients=10, **SMALL), 256, 900).start()
    assert resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE) == (900, 900)
    admin = held.enter_context(node.client())
    set_soft_limit(node, 256)
    refusal = proxies.error_of(admin, "CONFIG", "SET", "timeout", 77, "maxclients", 5000)
    (highest,) = map(int, re.findall(r"'maxclients'.* try with (\d+)", refusal))
    for other in (("timeout", 77), ("appendonly", "no")):
        assert "try with %d" % highest in proxies.error_of(admin, "CONFIG", "SET", *other, "maxclients", highest + 1)
    assert resp.as_map(admin.call("CONFIG", "GET", "timeout", "maxclients", "appendonly")) == {
        "timeout": b"0", "maxclients": b"10", "appendonly": b"yes"}

    set_soft_limit(node, 256)
    assert admin.call("CONFIG", "SET", "maxclients", highest) == b"OK"
    assert figure(admin, "descriptors_needed") == figure(admin, "descriptor_limit") == 900
    poll_until(lambda: figure(admin, "connected_clients") == 1)
    assert fill(held, node.port, 900) == highest - 1 > 256
    expect_files_are_written(admin)


def test_a_start_lowers_maxclients_or_is_refused(make_node: MakeNode) -> None:
    node = limited(make_node(cluster_bootstrap="yes", **SMALL), 40, 40).launch()
    assert node.wait() == 2 and "only 40 open files. Raise the limit" in node.log_text()
    limited(node, 256, 1024).start()
    assert "maxclients is lowered from 10000 to %s:" % node.info()["maxclients"] in node.log_text()
    assert not doctor.findings(node, "descriptor-limit")
    node.kill()
    (advised,) = set(map(int, re.findall(r"systemd\) to (\d+)", node.log_text())))
    if advised <= resource.getrlimit(resource.RLIMIT_NOFILE)[1]:
        assert limited(node, 256, advised).start().info()["maxclients"] == "10000"


def test_a_node_full_of_clients_has_room_for_links(make_node: MakeNode, held: contextlib.ExitStack) -> None:
    settings = {**proxies.SETTINGS, "appendonly": "yes", "client_loops": 4}
    nodes = [make_node(proxy_port=harness.free_port(), **settings) for _ in range(3)]
    replica = nodes.pop()
    full, _ = clusters.form(nodes)
    admin = held.enter_context(full.client())
    pool = [held.enter_context(proxies.connect(node)) for node in nodes for _ in range(4)]
    set_soft_limit(full, 700)
    poll_until(lambda: figure(admin, "descriptor_limit") == 700)
    share = 700 - (figure(admin, "descriptors_needed") - figure(admin, "maxclients"))
    assert 32 < fill(held, full.directives["proxy_port"], 700) < share
    assert fill(held, full.port, 10) < 10

    for client in pool:  # Every loop of both nodes opens its links now.
        assert client.call("MSET", "a", 1, "b", 2) == b"OK"
    clusters.introduce(nodes[1], [replica.start()])
    await_that(lambda: replica.call("CLUSTER", "REPLICATE", admin.call("CLUSTER", "MYID")))
    poll_until(lambda: linked(replica) and replica.call("DBSIZE") == 1)
    expect_files_are_written(admin)


@doctor.remedy("descriptor-limit", "CONFIG SET maxclients")
def test_a_shortage_is_reported_until_the_advice_is_followed(make_node: MakeNode) -> None:
    node = make_node(cluster_bootstrap="yes", maxclients=200, http_port=harness.free_port(), **SMALL).start()
    doctor.write_keys(node)

    def await_shortage(expected: bool) -> None:
        def agree() -> bool:
            metrics = http_port.metrics(node.directives["http_port"])
            short = metrics["skein_descriptors_needed"][()] > metrics["skein_descriptor_limit"][()]
            alerts = (("code", "descriptor-limit"), ("severity", "risk")) in metrics.get("skein_doctor_findings", {})
            return short == alerts == bool(doctor.findings(node, "descriptor-limit")) == expected

        poll_until(agree)

    await_shortage(False)
    set_soft_limit(node, int(node.info()["descriptors_needed"]))
    clusters.meet(make_node(**SMALL).start(), node)  # The links of one more node do not fit.
    await_shortage(True)
    (finding,) = doctor.findings(node, "descriptor-limit")
    (advised,) = map(int, re.findall(rb"prlimit --pid PID --nofile=(\d+)", finding[b"fix"]))
    harness.run(["prlimit", "--pid", node.process.pid, "--nofile=%d" % advised])
    await_shortage(False)

    harness.run(["prlimit", "--pid", node.process.pid, "--nofile=%d" % (advised - 100)])
    await_shortage(True)
    doctor.follow(node, "descriptor-limit")
    await_shortage(False)
    assert node.info()["maxclients"] == "100"
    doctor.expect_keys(node)


def test_links_beyond_their_share_take_from_clients_and_not_from_files(make_node: MakeNode,
                                                                       held: contextlib.ExitStack) -> None:
    bus_port = harness.free_port()
    node = make_node(cluster_bootstrap="yes", appendonly="yes", cluster_node_timeout=60000, cluster_port=bus_port,
                     **SMALL)
    admin = held.enter_context(limited(node, 400, 400).start().client())

    def exhausted() -> bool:  # The bus gives each of these connections five seconds for its handshake.
        for source in ("127.0.0.1", "127.0.0.2") * 50:
            held.enter_context(socket.create_connection(("127.0.0.1", bus_port), 10, (source, 0)))
        return b"no-descriptor" in admin.call("CLUSTER", "INFO")

    poll_until(exhausted)
    assert fill(held, node.port, 400) < 400
    expect_files_are_written(admin)


@pytest.mark.parametrize("shortage", ["maxclients", "descriptors"])
def test_a_bounded_number_of_tls_clients_get_the_error(make_node: MakeNode, held: contextlib.ExitStack,
                                                       tmp_path: pathlib.Path, shortage: str) -> None:
    site, port = Site(tmp_path / "tls"), harness.free_port()
    node = make_node(cluster_bootstrap="yes", tls_handshake_timeout=300, **SMALL, **site.directives(port)).start()
    admin = held.enter_context(node.client())
    poll_until(lambda: figure(admin, "connected_clients") == 1)
    if shortage == "maxclients":
        admin.call("CONFIG", "SET", "maxclients", 1)
    else:
        set_soft_limit(node, 600)
        poll_until(lambda: figure(admin, "descriptor_limit") == 600)
    served = fill(held, node.port, 600)

    def complaint() -> str:
        return harness.run([harness.admin_binary(), "doctor", "127.0.0.1:%d" % port, "--tls", "--cacert",
                            site.path("ca.crt"), "--cert", site.path("client.crt"), "--key", site.path("client.key")],
                           check=False).stdout

    waiting = [held.enter_context(socket.create_connection(("127.0.0.1", port), 60)) for _ in range(33)]
    assert waiting.pop().recv(1) == b""
    assert figure(admin, "connected_clients") == served + 1
    assert "too many clients" in complaint()
    for connection in waiting:
        with site.context().wrap_socket(connection) as secure:
            assert secure.recv(100).decode() == "-%s\r\n" % FULL
    assert "does not answer: " + FULL in complaint()


def test_the_limit_of_a_full_node_is_raised_through_another(make_node: MakeNode) -> None:
    full, other, _ = proxies.form(make_node, cluster_shared_state="yes")
    for node in (full, other):
        poll_until(lambda: b"state:active" in node.call("CLUSTER", "SHARED-STATE", "STATUS"))  # noqa: B023
    with full.client() as only:
        only.call("CONFIG", "SET", "maxclients", 1)
        (finding,) = doctor.await_findings(other, "client-limit")
        admin_tool.admin("config", admin_tool.at(other), "set", "maxclients", 100)
        await_that(lambda: full.call("PING"))
    assert b"skein-admin config OTHER_HOST:PORT set maxclients NEW_LIMIT" in finding[b"fix"]


def cpu_seconds(node: harness.Node) -> float:
    fields = pathlib.Path("/proc/%d/stat" % node.process.pid).read_text(encoding="ascii").rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


@pytest.mark.parametrize("limit", [80, 16, pytest.param(0, marks=pytest.mark.slow)])
def test_a_node_survives_a_lowered_limit(make_node: MakeNode, held: contextlib.ExitStack, tmp_path: pathlib.Path,
                                         limit: int) -> None:
    ports = {name: harness.free_port() for name in ("proxy_port", "http_port", "https_port", "cluster_port")}
    node = make_node(cluster_bootstrap="yes", appendonly="yes", cluster_secret=proxies.SECRET, **SMALL, **ports,
                     **Site(tmp_path / "tls").directives(harness.free_port())).start()
    doctor.write_keys(node)
    admin = held.enter_context(node.client())
    fill(held, node.port, 100)
    for _ in range(20):  # The HTTP thread then watches more descriptors than the limit allows.
        held.enter_context(socket.create_connection(("127.0.0.1", ports["https_port"])))
    http_port.get(ports["http_port"], "/livez")
    set_soft_limit(node, limit)
    for port in (node.port, *ports.values()):
        held.enter_context(socket.create_connection(("127.0.0.1", port)))
    if limit > 0:
        assert fill(held, node.port, 1) == fill(held, ports["proxy_port"], 1) == 0
        assert admin.call("CLUSTER", "SAVECONFIG") == b"OK"
    if limit == 80:
        expect_files_are_written(admin)
        await_that(lambda: http_port.metrics(ports["http_port"])["skein_descriptor_limit"][()] == limit)
    # These may fail, but must neither stop the node nor lose a write.
    admin.pipeline([("SAVE",), ("BGREWRITEAOF",), ("CLUSTER", "SAVECONFIG"), ("INFO", "everything"), ("EVAL", "", 0),
                    ("CLUSTER", "DOCTOR"), ("CONFIG", "SET", "tls-session-caching", "yes")])
    replies = admin.pipeline([("SET", "{b}counted:during%d" % index, index) for index in range(10)])
    began, used = time.monotonic(), cpu_seconds(node)
    assert not happens_within(lambda: not node.is_running(), 1)
    assert cpu_seconds(node) - used < (time.monotonic() - began) / 4

    set_soft_limit(node)
    await_that(lambda: node.call("PING") and http_port.get(ports["http_port"], "/readyz")[0] == 200)
    poll_until(lambda: b"aof_rewrite_in_progress:0" in admin.call("INFO", "persistence"))
    expect_files_are_written(admin)
    node.kill()
    doctor.expect_keys(node.start(), doctor.KEYS + replies.count(b"OK"))
