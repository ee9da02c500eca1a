"""cluster-sharding no: clients see a standalone server, and operators a cluster."""

import contextlib
import functools
import json
import pathlib
import signal
import threading
import urllib.request
from collections.abc import Iterator
from typing import Any

import pytest
import redis.cluster

import resp
from conftest import skein_only
from support import clusters, doctor, harness, quorum, unsharded
from support.admin_tool import admin, admin_json, at
from support.quorum import MakeNode
from support.replicas import caught_up, linked
from support.tls_site import Site
from support.unsharded import MODES, replies
from support.waits import await_that

pytestmark = skein_only
Nodes = list[harness.Node]
COUNTERS = [(database, key) for database in (0, 3, 15) for key in "abc"]
INCREMENTS = [command for database, key in COUNTERS for command in (("SELECT", database), ("INCR", key))]
TRANSACTION = [("MULTI",), *INCREMENTS, ("EXEC",)]
SCRIPT = [("EVAL", " ".join("redis.call('%s', '%s')" % command for command in INCREMENTS), 0)]


def counters(node: harness.Node) -> set[int]:
    return {int(replies(node, "SELECT %d" % database, "GET " + key)[1] or 0) for database, key in COUNTERS}


@pytest.fixture(scope="module")
def group(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Nodes]:
    """For tests that change no roles."""
    with contextlib.ExitStack() as stack:
        def make_node(**directives: Any) -> harness.Node:
            return stack.push(harness.Node(tmp_path_factory.mktemp("unsharded"), **directives))

        yield unsharded.form(make_node, each=lambda _: {"http_port": harness.free_port()}, client_loops=2,
                             cluster_node_timeout=4000)


def test_clients_detect_a_standalone_server(group: Nodes) -> None:
    for node, role in zip(group, (b"master", b"slave", b"slave")):
        assert (node.info()["redis_mode"], node.info()["cluster_enabled"]) == ("standalone", "0")
        hello = node.call("HELLO", 2)
        assert hello[hello.index(b"mode") + 1] == b"standalone" and node.call("ROLE")[0] == role
        with pytest.raises(resp.Error, match="^ERR This instance has cluster support disabled$"):
            node.call("CLUSTER", "SLOTS")
        assert replies(node, "CLIENT SETINFO lib-name SE.Redis", "CLUSTER NODES") == [b"OK", "ERR"]
    with pytest.raises(redis.exceptions.RedisClusterException, match="not enabled"):
        redis.cluster.RedisCluster("127.0.0.1", group[0].port)
    assert "not configured as a cluster node" in harness.run(["redis-cli", "--cluster", "check", at(group[0])],
                                                             check=False).stdout


def test_commands_reply_as_on_a_standalone_node(group: Nodes, make_node: MakeNode) -> None:
    commands = ["FLUSHALL", "SELECT 15", "MSET a 1 b 2 w_x 2 w_y 1", "RENAME a c", "MGET a b c", "COPY b d DB 7",
                "MOVE c 3", "RPUSH list x y", "SORT list BY w_* GET w_* STORE sorted", "BLMOVE sorted to LEFT LEFT 0",
                "BLPOP none to 0", "WATCH b list", "MULTI", "INCR b", "SWAPDB 3 15", "GET c", "EXEC",
                "EVAL return(redis.call('MSET','p',1,'q',2)) 2 a b", "DBSIZE", "SPUBLISH channel text", "SELECT 16",
                "MOVE p 16", "ASKING"]
    expected = replies(make_node(cluster_enabled="no").start(), *commands)
    assert [reply for reply in expected if isinstance(reply, str)] == ["ERR"] * 3
    assert replies(group[0], *commands) == expected
    assert group[0].call("EVAL", "#!lua flags=no-cluster\nreturn redis.call('EXISTS', 'a', 'b')", 0) == 0
    caught_up(group[0], group[1])
    assert replies(group[1], "SELECT 15", "MGET c p q")[1] == [b"1", b"1", b"2"]


def test_migrate_moves_keys_of_any_slots(group: Nodes, make_node: MakeNode) -> None:
    other = make_node(cluster_enabled="no").start()
    group[0].call("MSET", "m", 1, "n", 2)
    assert replies(group[0], "MIGRATE 127.0.0.1 %d m 5 30000" % other.port) == [b"OK"]
    group[0].call("SET", "o", 3)
    assert group[0].call("MIGRATE", "127.0.0.1", other.port, "", 5, 30000, "KEYS", "n", "o") == b"OK"
    assert replies(other, "SELECT 5", "MGET m n o")[1] == [b"1", b"2", b"3"]


def test_a_replica_serves_reads_and_refuses_writes(group: Nodes) -> None:
    primary, replica, _ = group
    primary.call("SET", "read", 1)
    caught_up(primary, replica)
    assert replies(replica, "GET read", "EVAL return(redis.call('GET','read')) 1 other") == [b"1", b"1"]
    assert set(replies(replica, "SET a 1", "DEL a b", "FLUSHALL", "SWAPDB 0 1", "BLPOP a b 0", "FUNCTION FLUSH",
                       "EVAL return(redis.call('SET','a',1)) 0")) == {"READONLY"}
    assert replies(replica, "MULTI", "SET a 1", "EXEC") == [b"OK", "READONLY", "EXECABORT"]
    with replica.client() as client, pytest.raises(resp.Error, match="^REDIRECT %s$" % at(primary)):
        client.call("CLIENT", "CAPA", "redirect")
        client.call("SET", "a", 1)


@pytest.mark.parametrize("prefix", ["", "S"])
def test_messages_travel_from_the_primary_to_its_replicas(group: Nodes, prefix: str) -> None:
    primary, replica, _ = group
    with primary.client() as near, replica.client() as far:
        for client in near, far:
            client.call(prefix + "SUBSCRIBE", "a", "b")
            assert client.reply()[2] == 2
        assert replica.call(prefix + "PUBLISH", "a", "local") == 1
        assert far.reply()[2] == b"local"
        assert primary.call(prefix + "PUBLISH", "b", "everywhere") == 1
        assert near.reply()[2] == far.reply()[2] == b"everywhere"


def test_operators_see_a_cluster(group: Nodes) -> None:
    primary = group[0]
    assert primary.cluster_info()["cluster_sharding"] == primary.info()["cluster_sharding"] == "no"
    assert len(primary.call("CLUSTER", "SHARDS")) == 1
    await_that(lambda: not doctor.findings(primary), lambda: doctor.findings(primary))
    admin("doctor", at(group[1]))
    assert {node["id"]: node["role"] for node in admin_json("status", at(group[1]))["nodes"]} == {
        node.node_id(): "primary" if node is primary else "replica" for node in group}
    admin("config", at(primary), "set", "slowlog-max-len", 77)
    assert all(node.call("CONFIG", "GET", "slowlog-max-len")[1] == b"77" for node in group)
    assert "nothing to rebalance" in admin("rebalance", at(primary), code=1)
    web = "http://127.0.0.1:%d/" % primary.directives["http_port"]
    with urllib.request.urlopen(web + "cluster.json") as page:
        assert len(json.load(page)["nodes"]) == 3
    with urllib.request.urlopen(web + "metrics") as page:
        assert b"redis_cluster_known_nodes 3" in page.read()


def test_no_command_makes_a_second_shard_or_writer(make_node: MakeNode) -> None:
    primary, replica, spare = nodes = [make_node(cluster_sharding="no").start() for _ in range(3)]
    assert replies(primary, "GET a", "SET a 1", "FLUSHALL") == ["MASTERDOWN"] * 3
    assert replies(primary, "CLUSTER ADDSLOTS 1", "CLUSTER ADDSLOTSRANGE 0 16383") == ["ERR", b"OK"]
    for node in replica, spare:
        node.call("CLUSTER", "MEET", "127.0.0.1", primary.port)
    clusters.await_whole(nodes)
    replica.call("CLUSTER", "REPLICATE", primary.node_id())
    await_that(lambda: linked(replica))
    for node in nodes:
        for command in ("DELSLOTS 1", "DELSLOTSRANGE 0 16383", "FLUSHSLOTS", "BUMPEPOCH", "DRAIN",
                        "MIGRATION IMPORT 0 9", "SETSLOT 1 NODE " + spare.node_id(),
                        "MIGRATESLOTS SLOTSRANGE 0 9 NODE " + spare.node_id()):
            with pytest.raises(resp.Error, match="cluster-sharding no"):
                node.call("CLUSTER", *command.split())
        assert replies(node, "CLUSTER ADDSLOTSRANGE 0 16383", "REPLICAOF 127.0.0.1 %d" % spare.port,
                       "CONFIG SET cluster-primaries 2", "CONFIG SET cluster-sharding yes") == ["ERR"] * 4
    assert [replies(node, "REPLICAOF NO ONE")[0] for node in nodes] == [b"OK", "ERR", "ERR"]
    assert replica.call("REPLICAOF", "127.0.0.1", primary.port).startswith(b"OK Already")
    assert replies(spare, "GET a", "SET a 1", "FLUSHALL") == ["MASTERDOWN", "READONLY", "READONLY"]
    assert unsharded.await_primary(nodes[::-1]) is primary


@pytest.mark.slow
@pytest.mark.parametrize("mode", [pytest.param(mode, marks=[pytest.mark.core] * (mode == "quorum")) for mode in MODES])
def test_transactions_and_scripts_are_atomic_across_a_failover(make_node: MakeNode, mode: str) -> None:
    old, *others = nodes = unsharded.form(make_node, client_loops=2, **MODES[mode])
    acknowledged = []

    def write(commands: list[Any]) -> None:
        with contextlib.suppress(OSError), old.client() as client:
            while True:
                if not isinstance(client.pipeline(commands)[-1], resp.Error):
                    acknowledged.append(1)

    writers = [threading.Thread(target=write, args=(commands,)) for commands in (TRANSACTION, SCRIPT)]
    for writer in writers:
        writer.start()
    await_that(lambda: len(acknowledged) > 50 and all(min(counters(node)) > 0 for node in others))
    old.kill()
    for writer in writers:
        writer.join()
    new = unsharded.await_primary(others)
    [count] = counters(new)
    assert count >= (len(acknowledged) if mode == "quorum" else 1)
    old.start()
    await_that(lambda: linked(old) and counters(old) == {count}, lambda: quorum.logs(nodes))


@pytest.mark.parametrize("commands", [TRANSACTION, SCRIPT], ids=["transaction", "script"])
def test_a_torn_write_is_undone_whole(make_node: MakeNode, commands: list[Any]) -> None:
    node = make_node(cluster_sharding="no", cluster_bootstrap="yes", appendonly="yes", appendfsync="no",
                     client_loops=4).start()
    with unsharded.await_primary([node]).client() as client:
        client.pipeline(commands * 2)
    node.kill()
    [log] = node.folder.glob("appendonlydir/*/*incr*")
    log.write_bytes(log.read_bytes().rstrip(b"\0")[:-10])
    assert counters(unsharded.await_primary([node.start()])) == {1}


@pytest.mark.parametrize("topology",
                         [{"cluster_enabled": "no"}, {"cluster_sharding": "no", "cluster_bootstrap": "yes"}],
                         ids=["standalone", "unsharded"])
def test_reads_across_slots_wait_for_the_commit(make_node: MakeNode, topology: dict[str, str]) -> None:
    primary = make_node(appendonly="yes", write_commit="replica", cluster_node_timeout=600000, **topology).start()
    replica = make_node(cluster_enabled="no", replicaof=["127.0.0.1", primary.port]).start()
    await_that(lambda: linked(replica))
    with unsharded.await_primary([primary]).client() as writer, contextlib.ExitStack() as stack:
        writer.pipeline([("RPUSH", "list", "x"), ("WAIT", 1, 0)])
        replica.freeze()
        writer.send("SET", "w_x", "new")
        await_that(lambda: "cmdstat_set" in primary.info("commandstats"))
        readers = []
        for command in ("MGET other w_x", "SORT_RO list BY nosort GET w_*",
                        "EVAL return(redis.call('SORT_RO','list','BY','nosort','GET','w_*')) 1 list"):
            readers.append(stack.enter_context(primary.client()))
            readers[-1].send(*command.split())
            assert not readers[-1].readable(0.2), command
        replica.process.send_signal(signal.SIGCONT)
        assert [reader.reply()[-1] for reader in readers] == [b"new"] * 3


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["memory", "quorum"])
def test_errors_without_a_majority(make_node: MakeNode, mode: str) -> None:
    primary, replica, third = unsharded.form(make_node, **MODES[mode])
    primary.call("SET", "a", 1)
    caught_up(primary, replica)
    replica.freeze()
    third.kill()

    def refuses(command: str) -> bool:
        [reply] = replies(primary, command)
        assert not isinstance(reply, str) or reply in ("MASTERDOWN", "INDOUBT")
        return bool(reply == "MASTERDOWN")

    for command in "GET a", "SET b 1", "SWAPDB 1 2", "BLPOP c d 0", "EVAL return(redis.call('GET','a')) 0":
        await_that(functools.partial(refuses, command), command)
    primary.kill()
    replica.process.send_signal(signal.SIGCONT)
    replica.await_state("fail")
    assert replies(replica, "GET a", "SET a 2") == [b"1", "READONLY"]
    replica.call("CONFIG", "SET", "replica-serve-stale-data", "no")
    await_that(lambda: replies(replica, "GET a") == ["MASTERDOWN"])


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["no-aof", "quorum"])
def test_failover_and_a_rolling_restart_keep_all_data(make_node: MakeNode, mode: str) -> None:
    primary, _, target = nodes = unsharded.form(make_node, cluster_node_timeout=3000, **MODES[mode])
    primary.call(*SCRIPT[0])
    assert replies(target, "FAILOVER") + replies(primary, "FAILOVER TO 127.0.0.1 1", "FAILOVER ABORT") == ["ERR"] * 3
    assert primary.call("FAILOVER", "TO", "127.0.0.1", target.port) == b"OK"
    assert unsharded.await_settled(nodes)[0] is target
    for node in nodes:
        unsharded.await_primary(nodes).call(*SCRIPT[0])
        assert node.terminate() == 0
        node.start()
        unsharded.await_settled(nodes)
    await_that(lambda: all(counters(node) == {4} for node in nodes), lambda: quorum.logs(nodes))


def test_a_replica_says_that_its_only_primary_is_unreachable(make_node: MakeNode) -> None:
    primary, replica = unsharded.form(make_node, 2, cluster_require_full_coverage="no")
    primary.kill()
    doctor.await_findings(replica, "cluster-down", saying="the primary is unreachable")


@pytest.mark.slow
@doctor.remedy("node-forgotten", "CLUSTER MEET")
def test_the_doctor_tells_a_node_that_it_was_forgotten(make_node: MakeNode) -> None:
    primary, _, forgotten = unsharded.form(make_node, **MODES["memory"])
    doctor.write_keys(primary)
    primary.call("CLUSTER", "FORGET", forgotten.call("CLUSTER", "MYID"))
    doctor.follow(forgotten, "node-forgotten")
    doctor.await_findings(forgotten, "node-forgotten", 0)
    doctor.expect_keys(primary)


def test_the_doctor_reports_unequal_databases(make_node: MakeNode) -> None:
    primary, *_ = unsharded.form(make_node, each=lambda index: {"databases": 4 if index else 32})
    doctor.await_findings(primary, "unequal-setting", saying="Put databases 32")


@pytest.mark.slow
def test_role_lists_tls_ports_under_tls_replication(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    site = Site(tmp_path / "site")
    primary, replica = unsharded.form(make_node, 2, lambda _: site.directives(harness.free_port()),
                                      tls_replication="yes")
    assert replica.call("ROLE")[2] == primary.directives["tls_port"]
    assert [int(port) for _, port, _ in primary.call("ROLE")[2]] == [replica.directives["tls_port"]]


def test_replicas_adopt_the_databases_of_a_new_primary(make_node: MakeNode) -> None:
    primary, _, larger = nodes = unsharded.form(make_node, cluster_node_timeout=3000)
    primary.call(*SCRIPT[0])
    larger.terminate()
    larger.directives["databases"] = 32
    larger.start()
    unsharded.await_settled(nodes)
    # The restarted replica is still an in-sync copy, but its bus link may not be up yet.
    await_that(lambda: primary.call("FAILOVER", "TO", "127.0.0.1", larger.port), lambda: quorum.logs(nodes))
    await_that(lambda: replies(larger, "SELECT 31", "SET a 1") == [b"OK"] * 2, lambda: quorum.logs(nodes))
    unsharded.await_settled(nodes)
    larger.kill()
    successor = unsharded.await_primary(nodes)
    assert counters(successor) == {1} and replies(successor, "SELECT 31", "GET a") == [b"OK", b"1"]


@pytest.mark.slow
def test_a_replaced_primary_serves_no_old_value_while_its_role_is_master(make_node: MakeNode) -> None:
    old, *replicas = unsharded.form(make_node, write_commit="replica")
    old.kill()
    unsharded.await_primary(replicas).call("SET", "key", "new")
    old.launch()

    def is_replica() -> bool:
        with contextlib.suppress(OSError, resp.Error), old.client() as client:
            for _ in range(100000):
                value, role = client.pipeline([("GET", "key"), ("ROLE",)])
                if isinstance(role, list) and role[0] == b"slave":
                    return True
                assert value is not None
        return False

    await_that(is_replica)
