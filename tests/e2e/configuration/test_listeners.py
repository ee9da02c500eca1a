"""Where clients connect: the Unix socket, CONFIG SET of bind, port and tls-port, and reloaded certificates."""

import grp
import os
import pathlib
import socket
import stat
import tempfile

import pytest
import redis

import resp
from conftest import skein_only
from support import clusters, harness
from support.replicas import linked
from support.tls_site import Site
from support.waits import await_that

pytestmark = skein_only


@pytest.fixture
def path():
    """For a Unix socket. Paths below tmp_path can be too long."""
    with tempfile.TemporaryDirectory(prefix="skein-") as folder:
        yield pathlib.Path(folder) / "node.sock"


def answers(port, host="127.0.0.1", context=None):
    try:
        with resp.Client(port, host, context=context) as client:
            return client.call("PING") == b"PONG"
    except ConnectionRefusedError:
        return False


def answers_at(path):
    return harness.run(["redis-cli", "-s", path, "PING"], check=False).stdout == "PONG\n"


def setting(client, name):
    return client.call("CONFIG", "GET", name)[1].decode()


def test_clients_of_the_unix_socket_are_local(make_node, path):
    group = grp.getgrall()[-1] if os.geteuid() == 0 else grp.getgrgid(os.getegid())
    node = make_node(cluster_enabled="no", client_loops=2, unixsocket=path, unixsocketperm="660",
                     unixsocketgroup=group.gr_name, protected_mode="yes", enable_debug_command="local").start()
    assert (stat.S_IMODE(path.stat().st_mode), path.stat().st_gid) == (0o660, group.gr_gid)
    with redis.Redis(unix_socket_path=str(path)) as client:
        value = os.urandom(3 << 20)
        assert client.set("k", value) and client.get("k") == value == node.call("GET", "k")
        assert client.execute_command("DEBUG", "SLEEP", 0)
        assert client.config_get("unixsocketperm") == {"unixsocketperm": "660"}
        listed = {one["flags"]: (one["addr"], one["laddr"]) for one in client.client_list()}
        assert listed["U"] == ("%s:0" % path, "%s:0" % path)
    assert b" flags=N " in node.call("CLIENT", "INFO")
    assert node.terminate() == 0
    assert not path.exists()


@pytest.mark.parametrize("bind", ["*", "127.0.0.1 127.0.0.2"])
def test_laddr_is_the_address_that_the_client_dialled(make_node, bind):
    node = make_node(cluster_enabled="no").start()
    node.call("CONFIG", "SET", "bind", bind)
    for host in ("127.0.0.1", "127.0.0.2"):
        with resp.Client(node.port, host) as client:
            assert " laddr=%s:%d " % (host, node.port) in client.call("CLIENT", "INFO").decode()


def test_a_standalone_node_needs_no_tcp_port_and_replaces_a_stale_socket(make_node, path):
    node = make_node(cluster_enabled="no", unixsocket=path)
    node.directives["port"] = 0
    for _ in range(2):
        node.launch()
        await_that(lambda: answers_at(path), node.log_text)
        assert not answers(node.port)
        node.kill()
        assert path.is_socket()


def test_the_socket_is_removed_when_a_script_is_abandoned(make_node, path):
    node = make_node(cluster_enabled="no", unixsocket=path, busy_reply_threshold=10).start()
    with node.client() as runner, node.client() as other:
        runner.send("EVAL", "redis.call('SET', 'k', 1) while true do end", 0)
        await_that(lambda: "BUSY" in str(other.pipeline([("GET", "k")])[0]))
        other.send("SHUTDOWN", "NOSAVE")
        assert node.wait() == 0
    assert not path.exists()


def test_a_socket_that_cannot_be_made_prevents_the_start(make_node, path):
    def refusal(**directives):
        node = make_node(**{"cluster_enabled": "no", "unixsocket": path, **directives}).launch()
        assert node.wait() == 2
        return node.log_text()

    assert "longer than 107 bytes" in refusal(unixsocket=path.parent / ("x" * 108))
    assert "No such file or directory" in refusal(unixsocket=path / "below")
    assert "'unixsocketgroup no-such-group': no such group" in refusal(unixsocketgroup="no-such-group")
    assert "octal" in refusal(unixsocketperm="778")
    path.write_text("precious")
    assert "is not a socket" in refusal()
    assert path.read_text() == "precious"
    path.unlink()
    make_node(cluster_enabled="no", unixsocket=path).start()
    assert "another process listens on it" in refusal()
    assert answers_at(path)
    refused = harness.run([harness.BINARY, "--check-config", "--port", 0, "--unixsocket", path], check=False)
    assert refused.returncode == 2 and "a cluster node needs a TCP port" in refused.stdout


def test_config_set_moves_the_port_and_the_addresses(make_node):
    node = make_node(cluster_enabled="no", client_loops=2).start()
    old, new = node.port, harness.free_port()
    with node.client() as first, node.client() as second:
        assert second.call("CONFIG", "SET", "port", new) == b"OK"
        assert answers(new) and not answers(old) and not answers(new, "127.0.0.2")
        assert resp.fields(first.call("INFO", "server"))["tcp_port"] == str(new)
        assert first.call("CONFIG", "SET", "bind", "127.0.0.1 127.0.0.2") == b"OK"  # one address stays
        assert answers(new) and answers(new, "127.0.0.2")
        both = ("CONFIG", "SET", "bind", "127.0.0.2", "port", old)
        assert second.pipeline([("MULTI",), both, ("EXEC",)])[2] == [b"OK"]
        assert answers(old, "127.0.0.2") and not answers(old) and not answers(new, "127.0.0.2")
    assert node.terminate() == 0


@pytest.mark.slow
def test_a_config_set_that_cannot_listen_changes_nothing(make_node, tmp_path):
    site, tls_port, free, taken = Site(tmp_path / "site"), *(harness.free_port() for _ in range(3))
    node = make_node(cluster_enabled="no", **site.directives(tls_port)).start()
    with node.client() as client, socket.create_server(("127.0.0.1", taken)), \
            socket.create_server(("127.0.0.2", tls_port)):
        for words, error in [(("port", taken), "'port'.*in use"), (("port", free, "tls-port", taken), "in use"),
                             (("bind", "127.0.0.1 127.0.0.2"), "'bind'.*in use"),
                             (("port", tls_port), "choose another"),
                             (("port", 0, "tls-port", 0), "could not connect"),
                             (("port", free, "tls-key-file", "/nonexistent"), "nonexistent"),
                             (("appendonly", "yes", "port", taken), "in use"),
                             (("appendonly", "yes", "tls-key-file", "/nonexistent"), "nonexistent"),
                             (("appendonly", "yes", "cluster-secret-file", "/nonexistent"), "nonexistent")]:
            with pytest.raises(resp.Error, match=error):
                client.call("CONFIG", "SET", "hz", 20, *words)
            assert [setting(client, name) for name in ("hz", "port", "bind", "appendonly")] == [
                "10", str(node.port), "127.0.0.1", "no"]
            assert not list(node.folder.glob("appendonlydir*"))
            assert answers(node.port) and answers(tls_port, context=site.context())
            assert not answers(free) and not answers(node.port, "127.0.0.2")


@pytest.mark.slow
def test_config_set_opens_swaps_and_closes_the_tls_port(make_node, tmp_path):
    site, other = Site(tmp_path / "site"), harness.free_port()
    node = make_node(cluster_enabled="no").start()
    with node.client() as client:
        with pytest.raises(resp.Error, match="tls-cert-file"):
            client.call("CONFIG", "SET", "tls-port", other)
        assert not answers(other)
        client.call("CONFIG", "SET", *(word for name, value in site.directives(other).items()
                                       for word in (name.replace("_", "-"), value)))
        assert answers(other, context=site.context())
        client.call("CONFIG", "SET", "port", other, "tls-port", node.port)
        assert answers(other) and answers(node.port, context=site.context())
        client.call("CONFIG", "SET", "tls-port", 0)
        assert answers(other) and not answers(node.port)


def test_a_cluster_node_announces_its_new_port(make_node):
    primary, replica = make_node(cluster_bootstrap="yes").start(), make_node().start()
    primary.await_state("ok")
    clusters.meet(replica, primary)
    replica.call("CLUSTER", "REPLICATE", primary.node_id())
    await_that(lambda: linked(replica))
    bus_port, new = primary.port + 10000, harness.free_port()
    primary.call("CONFIG", "SET", "port", new)
    primary.port = new
    await_that(lambda: b"127.0.0.1:%d@%d" % (new, bus_port) in replica.call("CLUSTER", "NODES"))
    with pytest.raises(resp.Error, match=r"MOVED \d+ 127.0.0.1:%d" % new):
        replica.call("GET", "k")
    with primary.client(timeout=60) as client:
        assert setting(client, "cluster-port") == str(bus_port)
        client.call("CLIENT", "KILL", "TYPE", "replica")
        client.call("SET", "k", "v")
        assert client.call("WAIT", 1, 30000) == 1


@pytest.mark.slow
def test_changed_certificates_are_reloaded(make_node, tmp_path):
    site, port = Site(tmp_path / "site"), harness.free_port()
    node = make_node(cluster_bootstrap="yes", tls_cluster="yes", tls_auto_reload_interval=1,
                     **site.directives(port)).start()

    def subject():
        with resp.Client(port, context=site.context()) as client:
            return client.socket.getpeercert()["subject"][0][0][1]

    site.issue("renewed")
    with resp.Client(port, context=site.context()) as connected:
        os.replace(site.path("renewed.crt"), site.path("node.crt"))
        await_that(lambda: "the previous ones stay in use" in node.log_text(), node.log_text)
        assert subject() == "node", "the key does not match yet"
        os.replace(site.path("renewed.key"), site.path("node.key"))
        await_that(lambda: subject() == "renewed", node.log_text)
        assert connected.call("PING") == b"PONG"
        site.issue("expired", days=0)
        for suffix in ".key", ".crt":
            os.replace(site.path("expired" + suffix), site.path("node" + suffix))
        await_that(lambda: "does not replace a valid one" in node.log_text(), node.log_text)
        assert subject() == "renewed"
