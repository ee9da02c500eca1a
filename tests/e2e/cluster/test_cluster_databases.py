"""cluster-databases: several databases in cluster mode."""

import pathlib
import random
import threading

import pytest

import peers
import resp
from conftest import skein_only
from support import clusters, harness
from support.clusters import join
from support.databases import TAG, alone, fill, run, sizes
from support.migrations import begin, ended, move
from support.replicas import caught_up, linked
from support.waits import await_that

pytestmark = skein_only


def test_commands(make_node):
    node = alone(make_node, cluster_databases=4)
    key, copy = TAG + "key", TAG + "copy"
    assert run(node, 3, ["SET", key, 1], ["COPY", key, copy, "DB", 1], ["MOVE", key, 2]) == [b"OK", 1, 1]
    assert run(node, 2, ["CLUSTER", "COUNTKEYSINSLOT", 0], ["CLUSTER", "GETKEYSINSLOT", 0, 9]) == [1, [key.encode()]]
    assert node.call("CLUSTER", "COUNTKEYSINSLOT", 0) == 0
    assert node.call("CLUSTER", "SLOT-STATS", "SLOTSRANGE", 0, 0)[0][1][:2] == [b"key-count", 2]
    assert node.call("EVAL", "redis.call('SELECT', 1) return redis.call('GET', KEYS[1])", 1, copy) == b"1"
    assert set(run(node, 2, ["SELECT", 4], ["SELECT", -1], ["MOVE", key, 4], ["COPY", key, copy, "DB", 4])) == {
        "ERR DB index is out of range"}
    assert run(node, 2, ["SWAPDB", 0, 1], ["FLUSHDB"]) == ["ERR SWAPDB is not allowed in cluster mode", b"OK"]
    assert sizes(node) == {1: 1}


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_changing_the_number(make_node, appendonly):
    node = alone(make_node, appendonly=appendonly, save="3600 1")

    def restart(databases):
        node.directives["cluster_databases"] = databases
        node.start().await_state("ok")

    fill(node, [0])
    node.terminate()
    restart(40)
    fill(node, [2, 39])
    node.terminate()
    node.directives["cluster_databases"] = 39
    for more in ([], ["--check-config"]):
        refused = harness.run([*node.command(), *more], check=False)
        assert refused.returncode == 2
        assert "database 39, but cluster-databases is 39" in refused.stdout
    restart(40)
    assert sizes(node) == {0: 80, 2: 80, 39: 80}
    run(node, 39, ["FLUSHDB"])
    node.terminate()
    restart(3)
    assert sizes(node) == {0: 80, 2: 80}


def test_replication_and_failover(make_node):
    primary = alone(make_node, cluster_databases=20, appendonly="yes")
    fill(primary, [0, 19])
    nodes = [primary]
    replica = join(nodes, make_node(cluster_databases=20), primary)
    run(primary, 19, ["MOVE", TAG + "0", 5])
    caught_up(primary, replica)
    assert sizes(replica) == {0: 80, 5: 1, 19: 79}
    replica.call("CLUSTER", "FAILOVER")
    await_that(lambda: run(replica, 5, ["GET", TAG + "0"]) == [b"19"])


def test_a_replica_needs_the_databases_of_its_primary(make_node):
    primary = alone(make_node, cluster_databases=4)
    fill(primary, [3])
    nodes = [primary]
    with pytest.raises(resp.Error, match="The primary has 4 databases"):
        join(nodes, make_node(cluster_databases=2), primary)
    replica = join(nodes, make_node(cluster_databases=5), primary)
    assert sizes(replica) == {3: 80}
    replica.kill()
    replica.directives["cluster_databases"] = 3
    replica.start()
    await_that(lambda: "the primary has 4 databases" in replica.log_text())
    assert not linked(replica)


@pytest.mark.slow
def test_atomic_migration_moves_all_databases_under_load(make_cluster, make_node):
    nodes = make_cluster(2, cluster_databases=4, storage_shards=2, client_loops=2, enable_debug_command="yes",
                         appendonly="yes", cluster_allow_replica_migration="no")
    source, target = nodes
    replica = join(nodes, make_node(cluster_databases=4, enable_debug_command="yes"), target)
    model = alone(make_node, cluster_databases=4)
    for node in (source, model):
        fill(node, range(3), 5000)
    done, accepted = threading.Event(), []

    def write():
        draw = random.Random(1)
        with source.client() as client:
            while not done.is_set():
                key, other = ("%s%d" % (TAG, draw.randrange(6000)) for _ in range(2))
                command = draw.choice([["MOVE", key, draw.randrange(4)], ["APPEND", key, "x"], ["DEL", key],
                                       ["COPY", key, other, "DB", draw.randrange(4), "REPLACE"],
                                       ["RENAME", key, other]])
                commands = [["SELECT", draw.randrange(4)], command]
                if not isinstance(client.pipeline(commands)[1], resp.Error):
                    accepted.extend(commands)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        await_that(lambda: len(accepted) > 100)
        move(source, target, 0, 1)
    finally:
        done.set()
        writer.join()
    run(model, 0, *accepted)
    assert sizes(source) == {}
    assert sizes(target) == sizes(model)
    caught_up(target, replica)
    for db in range(4):
        keys = [["GET", "%s%d" % (TAG, index)] for index in range(6000)]
        assert run(target, db, *keys) == run(model, db, *keys)
    assert replica.call("DEBUG", "DIGEST") == target.call("DEBUG", "DIGEST")


def check_smaller_target(source, target):
    clusters.form([source, target])
    fill(source, [0, 3])
    begin(source, target, 0, 1)
    job = ended(source)
    assert job["state"] == "failed"
    assert "keys in database 3, but cluster-databases is 1 on the target" in job["message"]
    assert sizes(source) == {0: 80, 3: 80}
    ended(target)
    await_that(lambda: sizes(target) == {})
    assert "SELECT is not allowed" in run(source, 3, ["MIGRATE", "127.0.0.1", target.port, TAG + "0", 3, 5000])[0]
    assert run(source, 3, ["DBSIZE"], ["FLUSHDB"]) == [80, b"OK"]
    move(source, target, 0, 1)
    assert (sizes(source), sizes(target)) == ({}, {0: 80})


def test_a_target_with_fewer_databases(make_node):
    check_smaller_target(make_node(cluster_databases=4).start(), make_node().start())


def test_key_by_key(make_cluster):
    source, target = make_cluster(2, cluster_databases=4)
    key = TAG + "key"
    run(source, 3, ["SET", key, 1])
    target.call("CLUSTER", "SETSLOT", 0, "IMPORTING", source.node_id())
    source.call("CLUSTER", "SETSLOT", 0, "MIGRATING", target.node_id())
    with pytest.raises(resp.Error, match="still hold keys"):
        source.call("CLUSTER", "SETSLOT", 0, "NODE", target.node_id())
    assert run(source, 3, ["MOVE", key, 1])[0].startswith("TRYAGAIN")
    assert run(source, 3, ["MIGRATE", "127.0.0.1", target.port, key, 3, 5000]) == [b"OK"]
    assert run(target, 3, ["ASKING"], ["MOVE", key, 1])[1].startswith("TRYAGAIN")
    for node in (target, source):
        node.call("CLUSTER", "SETSLOT", 0, "NODE", target.node_id())
    assert (sizes(source), sizes(target)) == ({}, {3: 1})


@pytest.mark.core
def test_a_transaction_is_routed_before_its_first_command_runs(make_cluster) -> None:
    source, target = make_cluster(2, cluster_databases=4)
    key = TAG + "key"
    source.call("SET", key, 0)
    target.call("CLUSTER", "SETSLOT", 0, "IMPORTING", source.node_id())
    source.call("CLUSTER", "SETSLOT", 0, "MIGRATING", target.node_id())
    for node in (source, target):
        for command in (["MOVE", key, 1], ["COPY", key, key, "REPLACE", "DB", 1]):
            reply = run(node, 0, ["ASKING"], ["MULTI"], ["INCR", key], command, ["EXEC"])[-1]
            assert str(reply).startswith("TRYAGAIN")
            assert run(node, 0, ["ASKING"], ["GET", key])[1] == b"0"
        reply = run(node, 0, ["ASKING"], ["EVAL", "redis.call('MOVE', KEYS[1], 1)", 1, key])[1]
        assert reply.startswith("TRYAGAIN")
        source.call("MIGRATE", "127.0.0.1", target.port, key, 0, 5000)
    with source.client() as client:
        client.pipeline([["MULTI"], ["CLIENT", "SETNAME", "ran"], ["SPUBLISH", key, "x"]])
        for node in (target, source):
            node.call("CLUSTER", "SETSLOT", 0, "NODE", target.node_id())
        await_that(lambda: str(run(source, 0, ["SPUBLISH", key, "x"])[0]).startswith("MOVED"))
        with pytest.raises(resp.Error, match="^MOVED"):
            client.call("EXEC")
        assert client.call("CLIENT", "GETNAME") is None


def test_a_moving_key_is_looked_for_in_the_database_that_select_has_chosen(make_cluster):
    source, target = make_cluster(2, cluster_databases=4)
    key, other = TAG + "key", TAG + "other"
    for db in (0, 2):
        run(source, db, ["MSET", key, db, other, db])
    target.call("CLUSTER", "SETSLOT", 0, "IMPORTING", source.node_id())
    source.call("CLUSTER", "SETSLOT", 0, "MIGRATING", target.node_id())
    assert run(source, 2, ["MIGRATE", "127.0.0.1", target.port, "", 2, 5000, "KEYS", key, other]) == [b"OK"]

    def transaction(node, db, *commands):
        return run(node, db, ["ASKING"], ["MULTI"], *commands, ["EXEC"])[-1]

    assert transaction(source, 0, ["SELECT", 2], ["INCR", key]).startswith("ASK")
    assert transaction(source, 0, ["GET", key], ["SELECT", 2], ["INCR", key]).startswith("TRYAGAIN")
    assert transaction(source, 1, ["SELECT", 0], ["SELECT", 4], ["GET", key])[-1] == b"0"
    assert transaction(target, 2, ["SELECT", 0], ["MGET", key, other]).startswith("TRYAGAIN")
    assert transaction(target, 2, ["GET", key], ["SELECT", 0], ["SET", key, 1]).startswith("TRYAGAIN")
    script = "redis.call('SELECT', 2) return redis.call('INCR', KEYS[1])"
    assert run(source, 0, ["EVAL", script, 1, key])[0].startswith("TRYAGAIN")
    assert "non local key" in run(source, 0, ["EVAL_RO", script.replace("INCR", "GET"), 1, key])[0]
    assert (sizes(source), sizes(target)) == ({0: 2}, {2: 2})


@pytest.mark.parametrize("more", [[], ["--cluster-use-atomic-slot-migration"]], ids=["key-by-key", "atomic"])
@pytest.mark.extras
def test_reshard_with_valkey_cli(make_cluster, more):
    program = pathlib.Path(peers.valkey()).with_name("valkey-cli")
    source, target = make_cluster(2, cluster_databases=4)
    fill(source, [0, 3])
    harness.run([program, "--cluster", "reshard", "127.0.0.1:%d" % source.port, "--cluster-from", source.node_id(),
                 "--cluster-to", target.node_id(), "--cluster-slots", 2, "--cluster-yes", *more])
    await_that(lambda: (sizes(source), sizes(target)) == ({}, {0: 80, 3: 80}))


@pytest.mark.extras
def test_redis_cli_cannot_leave_other_databases_behind(make_cluster):
    source, target = make_cluster(2, cluster_databases=4, cluster_secret="0123456789abcdef" * 2)
    fill(source, [0, 3])
    address = "127.0.0.1:%d" % source.port
    done = harness.run(["redis-cli", "--cluster", "reshard", address, "--cluster-from", source.node_id(),
                        "--cluster-to", target.node_id(), "--cluster-slots", 1, "--cluster-yes"], check=False)
    assert "slot 0 still has keys outside database 0" in done.stdout
    assert run(source, 3, ["GET", TAG + "0"]) == [b"3"]
    harness.run([pathlib.Path(peers.valkey()).with_name("valkey-cli"), "--cluster", "fix", address, "--cluster-yes"])
    assert sizes(source) == sizes(target) == {0: 40, 3: 40}
    await_that(lambda: run(target, 3, ["GET", TAG + "0"]) == [b"3"])


def test_a_lost_slot_is_emptied_in_all_databases(make_cluster):
    loser, winner = make_cluster(2, cluster_databases=4)
    fill(loser, [1, 3], 300)
    winner.call("CLUSTER", "SETSLOT", 0, "NODE", winner.node_id())
    await_that(lambda: sizes(loser) == {1: 300, 3: 300})
