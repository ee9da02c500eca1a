"""How a database becomes whole, and that the choice and the keys survive whatever happens to the nodes."""

import os
import pathlib
import shutil
import signal
from collections.abc import Sequence
from typing import Any

import pytest

from conftest import skein_only
from support import clusters, harness, migrations, proxies, whole_access as whole
from support.proxies import MakeNode, error_of
from support.waits import await_that

pytestmark = skein_only
KEYS = [b"key:%d" % number for number in range(300)]


def placement(node: harness.Node) -> dict[str, Any]:
    """The only row of CLUSTER DATABASE LIST, or an empty one."""
    rows = node.call("CLUSTER", "DATABASE", "LIST")
    return {name.decode(): value for row in rows for name, value in zip(row[::2], row[1::2])}


def await_outcome(nodes: Sequence[harness.Node], state: bytes, placed: bytes) -> None:
    wanted = {"state": state, "placement": placed, "waiting_for": []}
    await_that(lambda: all(placement(node).get(name) == wanted[name] for node in nodes for name in wanted),
               lambda: str([placement(node) for node in nodes]))


def filled(make_node: MakeNode, replica_of: Sequence[int] = (), **directives: Any) -> list[harness.Node]:
    nodes = proxies.form(make_node, replica_of, **{"cluster_databases": 1, **directives})
    whole.make_whole(nodes[0])
    with whole.connect(nodes[0]) as client:
        assert client.call("MSETNX", *(word for key in KEYS for word in (key, key))) == 1
    return nodes


def assert_complete(entry: harness.Node) -> None:
    with whole.connect(entry) as client:
        assert client.call("MGET", *KEYS) == KEYS
        assert client.call("DBSIZE") == len(KEYS)


def test_the_errors_of_a_new_cluster_name_the_remedy(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node, cluster_databases=1)
    with proxies.connect(nodes[0]) as client:
        assert "'skein-admin database HOST:PORT 1 whole'" in error_of(client, "SELECT", 1)
        assert error_of(client, "SELECT", 16) == "ERR DB index is out of range"
        assert "skein-admin database" in error_of(client, "RENAME", "a", "b")
        whole.make_whole(nodes[0])
        commands = [["SET", "a", 0], ["SELECT", 1], ["SET", "a", 1], ["RENAME", "a", "b"], ["GET", "b"],
                    ["SELECT", 0], ["MGET", "a", "b"]]
        assert client.pipeline(commands)[4::2] == [b"1", [b"0", None]]
    with nodes[1].client() as direct:
        assert "proxy-port" in error_of(direct, "SELECT", 1)
        assert direct.pipeline([["SELECT", whole.ID]] + [["MGET", "a", "b"]] * 9)[1:] == [[None, b"1"]] * 9
    with nodes[0].client() as direct:
        direct.call("SELECT", whole.ID)
        for command in ["GET", "b"], ["DBSIZE"], ["EVAL", "return 1", 0]:
            assert error_of(direct, *command).startswith("MOVED %d " % whole.SLOT)


@pytest.mark.core
def test_only_an_empty_database_changes(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node)
    with whole.connect(nodes[0]) as client, nodes[2].client() as direct, nodes[2].client() as waiting:
        client.call("SET", "a", "kept")
        await_that(lambda: "has keys" in error_of(direct, "CLUSTER", "DATABASE", 1, "WHOLE"))
        await_that(lambda: nodes[0].call("CLUSTER", "DATABASE", 1, "WHOLE"))
        await_outcome(nodes, b"refused", b"sharded")
        assert b"has keys" in placement(nodes[1])["reason"]
        assert client.call("GETDEL", "a") == b"kept"

        waiting.call("SELECT", 1)
        waiting.send("BLPOP", "a", 0)
        proxies.await_blocked(nodes[2])
        whole.make_whole(nodes[0])
        proxies.await_blocked(nodes[2], 0)
        assert client.call("MSETNX", "a", 1, "b", 2) == 1

        direct.call("SET", "a", 0)
        assert "whole database" in error_of(direct, "MOVE", "a", 1)
        assert "whole database" in error_of(direct, "EVAL", "redis.call('SELECT', 1)", 0)
        assert direct.pipeline([["MULTI"], ["SELECT", 1], ["SET", "a", 9], ["EXEC"]])[-1].code == "EXECABORT"
        direct.call("SELECT", 1)
        refused = [["SET", "a", 9]] * 9 + [["DBSIZE"], ["WATCH", "a"], ["EVAL", "redis.call('SET', 'a', 9)", 0]]
        assert all("proxy-port" in str(reply) for reply in direct.pipeline(refused))

        nodes[0].call("CLUSTER", "DATABASE", 1, "SHARDED")
        await_outcome(nodes, b"refused", b"whole")
        client.call("FLUSHDB")
        nodes[0].call("CLUSTER", "DATABASE", 1, "SHARDED")
        await_outcome(nodes, b"ready", b"sharded")
        client.call("SET", "a", 3)
        assert direct.call("GET", "a") == b"3"


def test_a_change_discards_a_transaction_that_has_queued_its_select(make_node: MakeNode) -> None:
    node = proxies.form(make_node)[0]
    with node.client() as client:
        assert client.pipeline([["SET", "b", "kept"], ["MULTI"], ["SELECT", 1], ["FLUSHDB"]])[2:] == [b"QUEUED"] * 2
        whole.make_whole(node)
        assert error_of(client, "EXEC").startswith("EXECABORT")
        assert client.call("GET", "b") == b"kept"


def test_keys_that_are_watched_in_another_database_cannot_join_a_transaction(make_node: MakeNode) -> None:
    with proxies.connect(filled(make_node)[0]) as client:
        watch, select, write = ["WATCH", "a"], ["SELECT", 1], [["MULTI"], ["SET", "b", 1], ["EXEC"]]
        *_, refusal, end = client.pipeline([watch, select, *write])
        assert "send SELECT before WATCH" in str(refusal) and end.code == "EXECABORT"
        assert client.pipeline([select, watch, *write])[-1] == [b"OK"]


def test_a_change_waits_for_a_frozen_node_that_has_keys(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node, cluster_node_timeout=60000)
    with whole.connect(nodes[0]) as client, proxies.connect(nodes[0]) as other:
        client.call("SET", "a", "kept")
        await_that(lambda: nodes[0].call("CLUSTER", "DATABASE", 1, "SHARDED"))
        frozen = nodes[2].node_id().encode()
        nodes[2].freeze()
        try:
            nodes[0].call("CLUSTER", "DATABASE", 1, "WHOLE")
            await_that(lambda: placement(nodes[0]).get("waiting_for") == [frozen])
            assert error_of(client, "SET", "b", 1).startswith("TRYAGAIN")
            assert other.call("INCR", "b") == 1
        finally:
            nodes[2].process.send_signal(signal.SIGCONT)
        await_outcome(nodes, b"refused", b"sharded")
        assert client.call("GET", "a") == b"kept"


@pytest.mark.core
def test_it_fails_over_migrates_and_restarts(make_node: MakeNode) -> None:
    nodes = filled(make_node, [1], appendonly="yes")
    with whole.connect(nodes[0]) as scanner, whole.connect(nodes[0]) as worker:
        cursor, found = scanner.call("SCAN", 0, "COUNT", 100)
        proxies.fail_over(nodes[3], nodes)
        assert_complete(nodes[2])
        with nodes[2].client() as direct:
            refusal = error_of(direct, "CLUSTER", "SETSLOT", whole.SLOT, "IMPORTING", nodes[3].node_id())
            assert "CLUSTER MIGRATESLOTS" in refusal
        worker.send("BLPOP", "urgent", "default", 0)
        proxies.await_blocked(nodes[3])
        migrations.move(nodes[3], nodes[2], whole.SLOT, whole.SLOT)
        scanner.call("RPUSH", "default", "job")
        assert worker.reply() == [b"default", b"job"]
        while cursor != b"0":
            cursor, more = scanner.call("SCAN", cursor, "COUNT", 100)
            found += more
        assert set(found) == set(KEYS)
    await_that(lambda: [whole.key_count(node) for node in nodes] == [0, 0, len(KEYS), 0])
    newcomer = make_node(**{**proxies.SETTINGS, "proxy_port": harness.free_port(), "storage_shards": 3})
    clusters.join(nodes, newcomer, nodes[2])
    assert_complete(newcomer)
    assert whole.key_count(newcomer) == len(KEYS)
    for node in nodes:
        node.kill()
    clusters.await_whole([node.start() for node in nodes])
    assert_complete(nodes[0])


@pytest.mark.core
def test_it_stays_while_other_slots_come_and_go(make_node: MakeNode) -> None:
    nodes = filled(make_node)
    for source, target in (nodes[1], nodes[2]), (nodes[2], nodes[1]):
        migrations.move(source, target, whole.SLOT - 20, whole.SLOT - 1)
        clusters.await_whole(nodes)
        assert_complete(nodes[0])
    nodes[1].call("CLUSTER", "FLUSHSLOT", whole.SLOT + 2)
    assert_complete(nodes[0])


def test_a_crash_disconnects_a_waiting_worker_as_a_standalone_server_does(make_node: MakeNode) -> None:
    nodes = filled(make_node)
    with whole.connect(nodes[0]) as worker:
        worker.send("BLPOP", "urgent", "default", 0)
        proxies.await_blocked(nodes[1])
        nodes[1].kill()
        assert worker.at_end()


@pytest.mark.slow
def test_an_owner_that_was_restored_from_before_the_change_denies_nothing(make_node: MakeNode,
                                                                          tmp_path: pathlib.Path) -> None:
    nodes = proxies.form(make_node, [1], cluster_databases=1, **proxies.QUORUM)
    owner = nodes[1]
    owner.freeze()
    shutil.copytree(owner.folder, tmp_path / "old")
    owner.process.send_signal(signal.SIGCONT)
    whole.make_whole(nodes[0])
    with whole.connect(nodes[0]) as client:
        client.call("MSET", "a", 1, "b", 2)
        owner.kill()
        client.send("MGET", "a", "b")
        shutil.rmtree(owner.folder)
        shutil.copytree(tmp_path / "old", owner.folder)
        owner.start()
        assert client.reply() == [b"1", b"2"]
    await_outcome(nodes, b"ready", b"whole")


def test_the_data_files_carry_the_choice(make_node: MakeNode) -> None:
    owner = filled(make_node)[1]
    owner.call("SAVE")
    rebuilt = make_node(**{**proxies.SETTINGS, "proxy_port": harness.free_port(), "cluster_bootstrap": "yes"})
    standalone = make_node(cluster_enabled="no")
    for node in rebuilt, standalone:
        os.makedirs(node.folder, exist_ok=True)
        shutil.copy(os.path.join(owner.folder, "dump.rdb"), node.folder)
        node.start()
    await_outcome([rebuilt], b"ready", b"whole")
    assert_complete(rebuilt)
    with standalone.client() as client:
        client.call("SELECT", 1)
        assert client.call("MGET", *KEYS) == KEYS


def test_users_and_observers_see_its_number(make_node: MakeNode) -> None:
    nodes = filled(make_node, notify_keyspace_events="Ex")
    for node in nodes:
        node.call("ACL", "SETUSER", "queue", "on", ">secret", "~*", "+@all", "db=1")
        node.call("ACL", "SETUSER", "cache", "on", ">secret", "~*", "+@all", "db=0")
    with whole.connect(nodes[0]) as client, proxies.connect(nodes[2]) as subscriber, nodes[1].client() as direct:
        subscriber.call("SUBSCRIBE", "__keyevent@1__:expired")
        client.call("AUTH", "queue", "secret")
        client.call("SET", "brief", 1, "PX", 1)
        assert subscriber.reply()[2] == b"brief"
        assert b" db=1 " in client.call("CLIENT", "INFO")
        client.call("AUTH", "cache", "secret")
        assert error_of(client, "GET", KEYS[0]).startswith("NOPERM")
        direct.call("AUTH", "cache", "secret")
        assert error_of(direct, "SELECT", whole.ID).startswith("NOPERM")


def test_database_0_can_be_whole(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node, cluster_databases=1)
    await_that(lambda: nodes[1].call("CLUSTER", "DATABASE", 0, "WHOLE"))
    await_outcome(nodes, b"ready", b"whole")
    with proxies.connect(nodes[2]) as client:
        replies = client.pipeline([["MSETNX", "a", 1, "b", 2], ["RESET"], ["RENAME", "a", "c"], ["MGET", "b", "c"]])
        assert replies[-1] == [b"2", b"1"]
        client.call("FLUSHALL")
        assert client.call("DBSIZE") == 0
