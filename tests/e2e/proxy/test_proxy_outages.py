"""On proxy-port, nothing runs after it was given up, and no client waits for an outage that the node already knows."""

import os
import signal
import socket
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, migrations, proxies
from support.proxies import MakeNode, await_blocked, connect, error_of
from support.waits import await_that
from support.wire import Wire

pytestmark = skein_only
WRITES: dict[str, list[list[Any]]] = {
    "command": [["SET", "key", "older"]],
    "pipeline": [["SET", "key", "older"]] * 20,
    "transaction": [["MULTI"], ["SET", "key", "older"], ["EXEC"]],
    "script": [["EVAL", "return redis.call('SET', KEYS[1], 'older')", 1, "key"]],
}


def wired_pair(make_node: MakeNode, **directives: Any) -> tuple[harness.Node, harness.Node, Wire]:
    """The owner of all slots, an entry, and the wire that carries their link."""
    settings = {**proxies.SETTINGS, "client_loops": 1, "cluster_node_timeout": 2000, **directives}
    port = harness.free_port()
    wire = Wire(port)
    owner = make_node(port=port, cluster_announce_port=wire.port, cluster_announce_bus_port=port + 10000,
                      proxy_port=harness.free_port(), **settings)
    entry = make_node(proxy_port=harness.free_port(), **settings)
    clusters.form([owner, entry], "PS")
    return owner, entry, wire


def channels(owner: harness.Node) -> int:
    return int(owner.call("CLIENT", "LIST").count(b"laddr=proxy:0"))


@pytest.mark.parametrize("command", ["KILL ID", "UNBLOCK"])
@pytest.mark.parametrize("port", ["proxy", "ordinary", "remote"])
def test_kill_and_unblock_wait_for_the_owner(make_node: MakeNode, command: str, port: str) -> None:
    owner, entry, wire = wired_pair(make_node, cluster_node_timeout=15000, client_loops=2 if port == "proxy" else 1)
    ports = {"proxy": entry.directives["proxy_port"], "ordinary": entry.port, "remote": owner.directives["proxy_port"]}
    with connect(entry) as worker, connect(entry) as idle, resp.Client(ports[port]) as admin:
        idle.call("GET", "key")
        worker_id, idle_id = worker.call("CLIENT", "ID"), idle.call("CLIENT", "ID")
        worker.send("BLPOP", "jobs", 0)
        await_blocked(owner)
        wire.dead = wire.links()
        assert admin.call("CLIENT", "KILL", "ID", idle_id) == 1
        admin.send("CLIENT", *command.split(), worker_id)
        assert not admin.readable(0.3)
        wire.dead = []
        assert admin.reply() == 1
        owner.call("RPUSH", "jobs", "job")
        assert owner.call("LLEN", "jobs") == 1


@pytest.mark.slow
def test_kill_outlasts_the_lease_of_a_lost_link(make_node: MakeNode) -> None:
    owner, entry, wire = wired_pair(make_node)
    with connect(entry) as worker:
        worker_id = worker.call("CLIENT", "ID")
        worker.send("BLPOP", "jobs", 0)
        await_blocked(owner)
        wire.dead = wire.links()
        assert entry.call("CLIENT", "KILL", "ID", worker_id) == 1
        owner.call("RPUSH", "jobs", "job")
        await_blocked(owner, 0)
        assert owner.call("LLEN", "jobs") == 1


@pytest.mark.slow
@pytest.mark.parametrize("kind", WRITES)
def test_a_late_write_does_not_run_after_indoubt(make_node: MakeNode, kind: str) -> None:
    owner, entry, wire = wired_pair(make_node)
    with connect(entry) as client:
        client.call("SET", "key", "first")
        wire.dead = wire.links()
        assert str(client.pipeline(WRITES[kind])[-1]).startswith("INDOUBT")
        client.call("SET", "key", "newer")
        wire.holds_replies = True  # otherwise the wire might notice the closed end before it delivers the write
        wire.dead = []
        await_that(lambda: channels(owner) <= 1)
        assert owner.call("GET", "key") == b"newer"


def test_a_parked_write_does_not_run_after_a_reset_that_only_the_entry_sees(make_node: MakeNode) -> None:
    owner, entry, wire = wired_pair(make_node)
    with connect(entry) as client, owner.client() as direct:
        client.call("SET", "key", "first")
        owner.call("CLIENT", "PAUSE", 600000, "WRITE")
        client.send("SET", "key", "older")
        await_blocked(owner)
        direct.send("GETSET", "key", "newer")  # it resumes after the forwarded write
        await_blocked(owner, 2)
        wire.dead = wire.links()
        for link in wire.dead:
            link.client.shutdown(socket.SHUT_WR)
        assert client.raw_reply().startswith(b"-INDOUBT")
        owner.call("CLIENT", "UNPAUSE")
        assert direct.reply() == b"first"


@pytest.mark.slow
def test_an_answered_blpop_takes_no_later_job(make_node: MakeNode) -> None:
    owner, entry, wire = wired_pair(make_node)
    with connect(entry) as worker:
        worker.send("BLPOP", "jobs", 0)
        await_blocked(owner)
        wire.dead = wire.links()
        assert worker.raw_reply().startswith(b"-INDOUBT")
        owner.call("RPUSH", "jobs", "job")
        assert worker.call("LPOP", "jobs") == b"job"


@pytest.mark.slow
def test_a_thawed_entry_serves_only_the_clients_that_have_stayed(make_node: MakeNode) -> None:
    owner, entry, _ = wired_pair(make_node)
    with connect(entry) as patient, connect(entry) as worker:
        worker.send("BLPOP", "jobs", 0)
        await_blocked(owner)
        with connect(entry) as impatient:
            impatient.call("SET", "key", "first")
            entry.freeze()
            with connect(entry) as unaccepted:
                for client in (impatient, unaccepted):
                    client.send("SET", "key", "abandoned")
                patient.send("INCR", "count")
                assert not impatient.readable(2)
        owner.call("SET", "key", "newer")
        owner.call("RPUSH", "jobs", "job")
        entry.process.send_signal(signal.SIGCONT)
        assert patient.reply() == 1 and worker.reply() == [b"jobs", b"job"]
        await_that(lambda: patient.call("CLIENT", "LIST").count(b":%d " % entry.directives["proxy_port"]) == 2)
        assert patient.call("GET", "key") == b"newer"


def test_xread_keeps_its_position_when_its_slot_moves(make_node: MakeNode) -> None:
    source, target, entry = proxies.form(make_node, cluster_node_timeout=60000)
    source.call("XADD", "b", "1-1", "seen", "before")
    with connect(entry) as reader:
        reader.send("XREAD", "BLOCK", 0, "STREAMS", "{b}absent", "b", "$", "$")
        await_blocked(source)
        entry.freeze()
        slot = harness.key_slot("b")
        migrations.move(source, target, slot, slot)
        await_that(lambda: target.call("XADD", "b", "2-1", "added", "meanwhile"))
        entry.process.send_signal(signal.SIGCONT)
        await_that(lambda: reader.readable(0) or int(target.info("clients")["blocked_clients"]))
        target.call("XADD", "b", "3-1", "added", "later")
        assert reader.reply() == [[b"b", [[b"2-1", [b"added", b"meanwhile"]]]]]


def test_a_script_that_returns_the_words_of_a_refusal_runs_once(make_node: MakeNode) -> None:
    owner, entry, _ = wired_pair(make_node)
    words = "CLUSTERDOWN this node is no longer the elected primary of its shard"
    script = "redis.call('INCR', KEYS[1]) return redis.error_reply(ARGV[1])"
    with connect(entry) as client:
        assert error_of(client, "EVAL", script, 1, "runs", words) == words
    assert owner.call("GET", "runs") == b"1"


def test_a_loading_replica_looks_ready(make_node: MakeNode) -> None:
    owner, entry, wire = wired_pair(make_node, repl_diskless_load="flushdb", cluster_node_timeout=60000)
    with owner.client() as direct:
        direct.pipeline([("SET", number, os.urandom(3000)) for number in range(4000)])
    wire.limit = 1 << 20
    entry.call("CLUSTER", "REPLICATE", owner.node_id())
    with connect(entry) as client, entry.client() as ordinary:
        await_that(lambda: isinstance(ordinary.pipeline([["PING"]])[0], resp.Error))
        assert client.pipeline([["STRLEN", 1], ["PING"]]) == [3000, b"PONG"]
        assert b"\nloading:0" in client.call("INFO") and b"\nloading:1" in ordinary.call("INFO")


@pytest.mark.slow
@pytest.mark.parametrize("full_coverage", ["yes", "no"])
def test_a_new_connection_does_not_wait_for_an_old_outage(make_node: MakeNode, full_coverage: str) -> None:
    dead, entry, _ = proxies.form(make_node, cluster_require_full_coverage=full_coverage, cluster_node_timeout=2000)
    dead.kill()
    await_that(lambda: b"master,fail " in entry.call("CLUSTER", "NODES"))
    request = ["SET", "c", 1] if full_coverage == "yes" else ["MSET", "c", 1, "b", 1]
    with connect(entry) as first:
        assert error_of(first, *request).startswith("CLUSTERDOWN")
    for _attempt in range(4):
        with connect(entry) as client:
            client.send(*request)
            # The first connection has waited for five seconds.
            assert client.readable(4) and client.raw_reply().startswith(b"-CLUSTERDOWN")
    assert entry.call("DBSIZE") == 0


def test_the_wait_for_a_primary_is_configurable(make_node: MakeNode) -> None:
    owner, entry, _ = wired_pair(make_node, cluster_node_timeout=60000, proxy_retry_timeout=300)
    owner.kill()
    with connect(entry) as client:
        assert error_of(client, "GET", "key").startswith("CLUSTERDOWN")


def test_a_node_that_leaves_closes_its_proxy_clients(make_node: MakeNode) -> None:
    owner, entry, _ = wired_pair(make_node, cluster_node_timeout=60000)
    with connect(entry, timeout=15) as client, connect(entry) as worker:
        client.call("SET", "key", 1)
        worker.send("BLPOP", "jobs", 0)
        await_blocked(owner)
        owner.call("CLUSTER", "FORGET", entry.node_id())
        entry.call("CLUSTER", "RESET")
        assert client.at_end()
        assert worker.raw_reply().startswith(b"-INDOUBT") and worker.at_end()
    with connect(entry) as client:
        await_that(lambda: error_of(client, "GET", "key").startswith("LOADING"))  # It no longer has the users.
