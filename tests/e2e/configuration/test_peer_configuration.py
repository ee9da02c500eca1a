"""Directives, compared with Redis and Valkey: the files that they rewrite, and the values they accept."""

import re

import pytest

import directive_reference
import launcher
import peers
import resp
from conftest import skein_only
from support import harness

pytestmark = skein_only

# Not varied: they request what Skein lacks, or would disturb the test.
NOT_VARIED = {"replica-read-only", "slave-read-only", "import-mode", "rdma-port", "port", "tls-port", "tls-cluster",
              "tls-replication", "appendonly", "maxmemory", "maxmemory-clients", "timeout", "cluster-databases",
              "tls-auth-clients-user"}
TEXTS = {"save": "900 1 300 10", "requirepass": "two words", "masterauth": "\"quoted\"", "masteruser": "sync",
         "client-output-buffer-limit": "normal 1048576 0 0 slave 1073741824 1024 5 pubsub 0 0 0",
         "notify-keyspace-events": "xE", "oom-score-adj-values": "1 2 3", "locale-collate": "C",
         "shutdown-on-sigterm": "nosave now", "bind-source-addr": "127.0.0.1", "proc-title-template": "{title} {port}",
         "latency-tracking-info-percentiles": "50 99.99", "maxmemory": "1073741824", "maxmemory-clients": "10%",
         "cluster-announce-hostname": "node.example.com", "tls-protocols": "TLSv1.2 TLSv1.3"}
AT_START = {"unixsocketperm": 770, "enable_module_command": "local", "databases": 20, "always_show_logo": "yes",
            "server_cpulist": "0", "tcp_backlog": 100, "disable_thp": "no"}

OTHER_VERDICTS = {("array-sparse-kmax", "1"), ("array-sparse-kmin", "256"),  # Redis compares the two with each other
                  ("cluster-blacklist-ttl", "-1"), ("cluster-blacklist-ttl", "-2"),  # Valkey reads them as unsigned
                  ("mptcp", "yes"), ("repl-mptcp", "yes")}  # in Valkey it depends on the build


class FromFile(launcher.Server):
    """Its directives are in a file, and `extra` on the command line."""

    extra: tuple[str, ...] = ()

    def command(self):
        return [self.binary, str(self.folder / "server.conf"), *self.extra]


def error_of(client, name, value):
    reply, = client.pipeline([("CONFIG", "SET", name, value)])
    return str(reply) if isinstance(reply, resp.Error) else ""


def settings(client):
    words = [word.decode() for word in client.call("CONFIG", "GET", "*")]
    return dict(zip(words[::2], words[1::2]))


def choices(error):
    return re.findall(r"[\w-]+", error.partition("one of the following: ")[2])


def vary(client):
    """Gives every number, flag and enumeration another value, where the peer allows that."""
    for name, value in settings(client).items():
        if name in NOT_VARIED:
            continue
        if value in ("yes", "no"):
            error_of(client, name, "no" if value == "yes" else "yes")
        elif value.isdigit():
            error_of(client, name, int(value) + 1)
        elif name not in TEXTS and value and not value.startswith("/") and name not in ("bind", "dbfilename"):
            others = [choice for choice in choices(error_of(client, name, "?")) if choice != value]
            error_of(client, name, others[0] if others else value)
    for name, value in TEXTS.items():
        assert not error_of(client, name, value)


@pytest.mark.parametrize("cluster", ["no", "yes"], ids=["standalone", "cluster"])
@pytest.mark.parametrize("binary", [peers.redis, peers.valkey])
def test_a_rewritten_file_starts_as_it_is(tmp_path, binary, cluster):
    peer = FromFile(binary(), tmp_path, cluster_enabled=cluster, **AT_START)
    peer.extra = tuple(launcher.arguments(peer.directives))
    (tmp_path / "server.conf").touch()
    with peer, peer.client() as client:
        defaults = settings(client)
        vary(client)
        client.call("CONFIG", "REWRITE")
        changed = {name: value for name, value in settings(client).items() if value != defaults[name]}
    assert len(changed) > 100
    (tmp_path / "nodes.conf").unlink(missing_ok=True)  # the peer's membership, in its own format
    peer.log.unlink()
    node = FromFile(harness.BINARY, tmp_path, peer.port)
    node.extra = ("--cluster-enabled", "no") if cluster == "no" else ()  # the peers do not write their default
    try:
        node.launch().await_condition(lambda: node.call("AUTH", TEXTS["requirepass"]), "does not answer")
        with node.client() as client:
            client.call("AUTH", TEXTS["requirepass"])
            ours = settings(client)
        assert {name: ours.get(name) for name in changed} == changed
    finally:
        node.clean_up()


def without_effect():
    return [name for entry in directive_reference.read_help(harness.BINARY).without_effect for name in entry.lines]


def startup_error(server, name, value):
    """What the program says about this directive on its command line. The invalid port ends it in any case."""
    if server.binary == harness.BINARY:
        done = harness.run([server.binary, "--check-config", "--" + name, value], check=False, cwd=server.folder)
        return done.stdout if done.returncode else ""
    said = harness.run([server.binary, "--" + name, value, "--port", "?"], check=False, cwd=server.folder).stdout
    return "" if ">>> 'port" in said else said


@pytest.mark.extras
def test_directives_without_effect_accept_what_a_peer_accepts(make_node, tmp_path):
    # The peers' CONFIG SET would act on these, or checks more than the value.
    by_startup = {"io-threads", "key-memory-histograms", "lua-enable-insecure-api", "array-sparse-kmin",
                  "array-sparse-kmax"}
    with launcher.Server(peers.redis(), tmp_path / "redis") as redis, \
            launcher.Server(peers.valkey(), tmp_path / "valkey") as valkey:
        node = make_node(cluster_enabled="no").start()

        def error(server, name, value):
            if name in by_startup:
                return startup_error(server, name, value)
            with server.client() as client:
                found = error_of(client, name, value)
            return startup_error(server, name, value) if "immutable" in found else found

        different, compared = [], 0
        for name in without_effect():
            knowing = [peer for peer in (redis, valkey) if peer.call("CONFIG", "GET", name)]
            if not knowing:
                continue
            compared += 1
            values = {"?", "{?}", "yes", "0", "1", "-1", "-2", "1kb", "300", str(1 << 31)}
            for said in [error(peer, name, value) for peer in knowing for value in ("?", -(1 << 62), 1 << 62)]:
                values.update(choices(said))
                if bounds := re.search(r"between (-?\d+) and (\d+)", said):
                    low, high = map(int, bounds.groups())
                    values.update(map(str, (low - 1, low, high, high + 1)))
            different += [(name, value) for value in sorted(values)
                          if all(error(peer, name, value) for peer in knowing) != bool(error(node, name, value))]
    assert compared > 50 and [one for one in different if one not in OTHER_VERDICTS] == []


def test_a_directive_without_effect_says_so(make_node):
    node = make_node(cluster_enabled="no", activerehashing="no").start()
    node.await_condition(lambda: "no effect: activerehashing (tables grow" in node.log_text(), "does not log it")
    node.call("CONFIG", "SET", "hz", 20, "SLAVE-LAZY-FLUSH", "yes")
    assert re.findall(r"CONFIG SET: no effect: (.*) \(", node.log_text()) == ["replica-lazy-flush"]
