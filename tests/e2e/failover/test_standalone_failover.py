"""FAILOVER: a standalone primary exchanges roles with a replica."""

import signal
import socket
import subprocess

import pytest

import peers
import resp
from conftest import skein_only
from support import harness
from support.ipv6 import Node as Ipv6Node, has_ipv6
from support.migrations import Appender
from support.replicas import follow, linked, replication, same
from support.tls_site import Site
from support.waits import await_that

pytestmark = skein_only


def error(node, *words):
    with pytest.raises(resp.Error) as raised:
        node.call(*words)
    return str(raised.value)


def state(node):
    return replication(node)["master_failover_state"]


def pair(make, **directives):
    primary, replica = (make(cluster_enabled="no", client_loops=2, **directives).start() for _ in range(2))
    follow(replica, primary)
    await_that(lambda: "state=online" in replication(primary)["slave0"])
    return primary, replica


def await_exchange(old, new):
    await_that(lambda: replication(new)["role"] == "master" and linked(old) and state(old) == "no-failover",
               lambda: old.log_text()[-2000:] + new.log_text()[-2000:])
    assert replication(old)["master_port"] == str(new.port)


@pytest.mark.slow
def test_no_acknowledged_write_is_lost(make_alone):
    old, new = pair(make_alone)
    writers = [Appender([old, new], "list:%d" % index) for index in range(3)]
    for writer in writers:
        writer.start()
    for turn in range(6):
        for writer in writers:
            writer.await_more()
        full = old.info()["sync_full"], new.info()["sync_full"]
        await_that(lambda: "state=online" in replication(old)["slave0"])
        assert old.call("FAILOVER", *(["TO", "127.0.0.1", new.port] if turn % 2 else [])) == b"OK"
        await_exchange(old, new)
        assert (old.info()["sync_full"], new.info()["sync_full"]) == full
        assert old.call("CONFIG", "GET", "replicaof")[1] == b"127.0.0.1 %d" % new.port
        assert new.call("CONFIG", "GET", "replicaof")[1] == b""
        old, new = new, old
    for writer in writers:
        writer.check(old)


def test_paused_and_blocked_clients(make_alone):
    primary, replica = pair(make_alone)
    replica.freeze()
    primary.call("SET", "key", "old")
    with primary.client() as blocked, primary.client() as writer:
        blocked.send("BLPOP", "list", 0)
        await_that(lambda: primary.info()["blocked_clients"] == "1")
        assert writer.call("FAILOVER") == b"OK"
        writer.send("SET", "key", "new")
        assert state(primary) == "waiting-for-sync"
        assert primary.call("GET", "key") == b"old"
        assert error(primary, "FAILOVER") == "ERR FAILOVER already in progress."
        assert error(primary, "REPLICAOF", "NO", "ONE") == "ERR REPLICAOF not allowed while failing over."
        replica.process.send_signal(signal.SIGCONT)
        assert writer.raw_reply().startswith(b"-READONLY")
        assert blocked.raw_reply().startswith(b"-UNBLOCKED")
    await_exchange(primary, replica)
    assert replica.call("GET", "key") == b"old"


@pytest.mark.parametrize("words", [["TIMEOUT", 100], []], ids=["timeout", "abort"])
def test_writes_resume_if_the_replica_does_not_catch_up(make_node, words):
    primary, replica = pair(make_node)
    replica.freeze()
    primary.call("SET", "key", "old")
    with primary.client() as writer:
        assert writer.call("FAILOVER", *words) == b"OK"
        writer.send("SET", "key", "new")
        if not words:
            assert primary.call("FAILOVER", "ABORT") == b"OK"
        assert writer.reply() == b"OK"
    assert state(primary) == "no-failover"
    replica.process.send_signal(signal.SIGCONT)
    same(primary, replica)
    assert replication(replica)["role"] == "slave"


def test_the_first_replica_to_catch_up_takes_over(make_node):
    primary, slow = pair(make_node)
    fast = make_node(cluster_enabled="no").start()
    follow(fast, primary)
    slow.freeze()
    primary.call("SET", "key", "value")
    primary.call("FAILOVER")
    await_exchange(primary, fast)
    slow.process.send_signal(signal.SIGCONT)
    fast.call("SET", "later", "value")
    same(fast, slow)


@pytest.mark.slow
def test_force_promotes_a_replica_that_lacks_writes(make_alone):
    primary, replica = pair(make_alone)
    primary.call("SET", "kept", 1)
    same(primary, replica)
    replica.freeze()
    for _ in range(3):  # more than the sockets hold
        primary.call("SET", "large", b"x" * (16 << 20))
    primary.call("FAILOVER", "TO", "127.0.0.1", replica.port, "FORCE", "TIMEOUT", 50)
    await_that(lambda: state(primary) == "failover-in-progress")
    replica.process.send_signal(signal.SIGCONT)
    await_exchange(primary, replica)
    same(replica, primary)
    assert primary.call("GET", "kept") == b"1"


def test_the_primary_stays_if_it_could_not_follow_the_replica(make_node):
    primary, replica = pair(make_node)
    replica.call("CONFIG", "SET", "requirepass", "secret")
    with primary.client() as client:
        assert client.pipeline([["FAILOVER"], ["SET", "key", 1]]) == [b"OK", b"OK"]
    assert "FAILOVER aborted: it refuses: NOAUTH" in primary.log_text()
    primary.call("CONFIG", "SET", "masterauth", "secret")
    primary.call("FAILOVER")
    await_that(lambda: linked(primary))


def test_writes_stay_paused_while_the_outcome_is_unknown(make_node):
    primary = make_node(cluster_enabled="no").start()
    with socket.create_server(("127.0.0.1", 0)) as silent, primary.client() as writer:
        silent.settimeout(30)
        follow(make_node(cluster_enabled="no", replica_announce_port=silent.getsockname()[1]).start(), primary)
        writer.call("FAILOVER")
        writer.send("SET", "key", 1)
        for _ in range(2):
            with silent.accept()[0] as asked:
                assert b"failover" in asked.recv(4096)
        assert (state(primary), primary.call("GET", "key")) == ("failover-in-progress", None)
        primary.call("FAILOVER", "ABORT")
        assert writer.reply() == b"OK"


@pytest.mark.slow
def test_shutdown_during_a_failover(make_node):
    primary, replica = pair(make_node)
    replica.freeze()
    primary.call("SET", "key", 1)
    primary.call("FAILOVER", "TO", "127.0.0.1", replica.port, "FORCE", "TIMEOUT", 1)
    await_that(lambda: state(primary) == "failover-in-progress")
    assert primary.terminate() == 0


@pytest.mark.slow
def test_over_tls_with_a_secret(make_node, tmp_path):
    site = Site(tmp_path / "site")
    ports = [harness.free_port() for _ in range(2)]
    primary, replica = (make_node(cluster_enabled="no", tls_replication="yes", cluster_secret="0123456789abcdef" * 2,
                                  **site.directives(port)).start() for port in ports)
    replica.call("REPLICAOF", "127.0.0.1", ports[0])
    await_that(lambda: "state=online" in replication(primary).get("slave0", ""))
    primary.call("FAILOVER", "TO", "127.0.0.1", ports[1])
    await_that(lambda: linked(primary) and replication(replica)["role"] == "master")


@pytest.mark.skipif(not has_ipv6(), reason="there is no ::1 here")
@pytest.mark.extras
def test_over_ipv6(tmp_path):
    with (Ipv6Node(tmp_path / "a", bind="::1", cluster_enabled="no") as primary,
          Ipv6Node(tmp_path / "b", bind="::1", cluster_enabled="no") as replica):
        replica.call("REPLICAOF", "::1", primary.port)
        await_that(lambda: "state=online" in replication(primary).get("slave0", ""))
        primary.call("FAILOVER", "TO", "::1", replica.port)
        await_exchange(primary, replica)


def test_refusals(make_node, single):
    assert error(single, "FAILOVER") == "ERR FAILOVER not allowed in cluster mode."
    primary, replica = pair(make_node)
    for words, expected in {
        "ABORT": "No failover in progress.", "ABORT x": "syntax error", "TO a": "syntax error",
        "FORCE FORCE": "syntax error", "TIMEOUT 0": "FAILOVER timeout must be greater than 0",
        "TIMEOUT x": "value is not an integer or out of range", "TO a x": "value is not an integer or out of range",
        "FORCE": "FAILOVER with force option requires both a timeout and target HOST and IP.",
        "TO 127.0.0.1 %d" % (replica.port + 65536): "FAILOVER target HOST and PORT is not a replica.",
    }.items():
        assert error(primary, "FAILOVER", *words.split()) == "ERR " + expected
    assert error(replica, "FAILOVER") == "ERR FAILOVER is not valid when server is a replica."

    def ask(run_id, end):
        return error(replica, "LOGSYNC", 8, run_id, "-", 7000, "0/1", 16, "failover", end, "-")

    assert "not a replica of this primary" in ask("a" * 40, 0)
    assert "has not caught up" in ask(primary.info()["run_id"], 1 << 40)
    replica.kill()
    await_that(lambda: replication(primary)["connected_slaves"] == "0")
    assert error(primary, "FAILOVER") == "ERR FAILOVER requires connected replicas."


@pytest.mark.extras
def test_coordinated_failover_by_valkey_sentinel(make_node, tmp_path):
    program = peers.valkey()
    primary, replica = pair(make_node)
    port, file = harness.free_port(), tmp_path / "sentinel.conf"
    file.write_text("bind 127.0.0.1\nport %d\nsentinel monitor m 127.0.0.1 %d 1\n" % (port, primary.port))

    def sentinel(*words):
        with resp.Client(port) as client:
            return client.call("SENTINEL", *words)

    writer = Appender([primary, replica], "list")
    writer.start()
    with subprocess.Popen([program, file, "--sentinel"], cwd=tmp_path, stdout=subprocess.DEVNULL) as running:
        try:
            await_that(lambda: sentinel("FAILOVER", "m", "COORDINATED") == b"OK")
            await_that(lambda: sentinel("GET-MASTER-ADDR-BY-NAME", "m")[1] == b"%d" % replica.port)
            await_exchange(primary, replica)
        finally:
            running.kill()
    writer.await_more()
    writer.check(replica)
