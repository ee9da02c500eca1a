"""Function libraries are data: wherever keys go, they go."""

import os
import shutil

import pytest

import launcher
import peers
import resp
from conftest import skein_only
from support import clusters, harness
from support.replicas import caught_up, follow
from support.waits import await_that

pytestmark = skein_only
TOOL = os.environ.get("SKEIN_AOF") or harness.ROOT / "bazel-bin" / "ops" / "skein-aof"
CLUSTER = {"cluster_bootstrap": "yes", "client_loops": 2, "appendonly": "yes"}


def load(target: harness.Node | resp.Client, name: str) -> None:
    target.call("FUNCTION", "LOAD", "#!lua name={0}\nredis.register_function{{function_name='{0}', "
                "flags={{'no-writes'}}, callback=function() return '{0}' end}}".format(name))


def callable_in(target: harness.Node | resp.Client) -> set[str]:
    return {target.call("FCALL", library[1], 0).decode() for library in target.call("FUNCTION", "LIST")}


def fill(client: resp.Client) -> set[str]:
    """One library ends up in a base, and one in the log behind it."""
    load(client, "based")
    load(client, "gone")
    client.call("BGREWRITEAOF")
    await_that(lambda: b"aof_rewrite_in_progress:0" in client.call("INFO", "persistence"))
    load(client, "logged")
    client.call("FUNCTION", "DELETE", "gone")
    client.call("FLUSHALL")
    return {"based", "logged"}


@pytest.mark.extras
def test_through_a_kill_a_reshard_and_to_redis(make_node, tmp_path):
    node = make_node(**CLUSTER).start()
    node.await_state("ok")
    with node.client() as client:
        names = fill(client)
    node.kill()
    assert harness.run([TOOL, "dump", node.folder]).stdout.count("LIBSET") == 3
    assert callable_in(node.start()) == names
    node.terminate()
    harness.run([TOOL, "reshard", node.folder, "--to", 3])
    harness.run([TOOL, "export", node.folder, "--rdb", tmp_path / "exported.rdb"])
    assert callable_in(node.start()) == names
    node.call("SAVE")
    shutil.copy(node.folder / "dump.rdb", tmp_path / "saved.rdb")
    harness.run(["redis-cli", "-p", node.port, "--functions-rdb", tmp_path / "fetched.rdb"])
    for name in ("exported.rdb", "saved.rdb", "fetched.rdb"):
        with launcher.Server(peers.redis(), tmp_path, dbfilename=name) as server, server.client() as client:
            assert callable_in(client) == names


@pytest.mark.parametrize("appendonly", ["yes", "no"])
@pytest.mark.core
def test_from_the_files_of_redis(make_node, appendonly):
    node = make_node(**{**CLUSTER, "appendonly": appendonly})
    with launcher.Server("redis-server", node.folder, appendonly=appendonly) as server, server.client() as client:
        names = fill(client)
        if appendonly == "no":
            client.call("SAVE")
            shutil.rmtree(node.folder / "appendonlydir")
        # Under everysec Redis replies but postpones its AOF write while an fsync runs, so SIGKILL could lose the tail.
        assert server.terminate() == 0
    for _ in range(2):
        assert callable_in(node.start()) == names
        node.kill()


def test_a_replica_has_those_of_its_primary_alone(make_alone):
    primary, replica = make_alone().start(), make_alone(client_loops=2).start()
    load(primary, "early")
    load(replica, "own")
    follow(replica, primary)
    load(primary, "late")
    caught_up(primary, replica)
    assert callable_in(replica) == {"early", "late"}
    with pytest.raises(resp.Error, match="READONLY"):
        load(replica, "own")
    primary.call("FUNCTION", "FLUSH")
    load(primary, "last")
    caught_up(primary, replica)
    replica.call("REPLICAOF", "NO", "ONE")
    assert callable_in(replica) == {"last"}


@pytest.mark.core
def test_a_replica_that_takes_over_other_shards_takes_them_too(make_node):
    primary, replica = make_node(**CLUSTER, storage_shards=3).start(), make_node(appendonly="yes").start()
    primary.await_state("ok")
    load(primary, "inherited")
    clusters.meet(replica, primary)
    await_that(lambda: replica.call("CLUSTER", "REPLICATE", primary.node_id()))
    await_that(lambda: callable_in(replica) == {"inherited"})


def test_redis_cli_gives_them_to_a_node_that_it_adds(make_node):
    member, newcomer = make_node(**CLUSTER).start(), make_node().start()
    member.await_state("ok")
    load(member, "shared")
    harness.run(["redis-cli", "--cluster", "add-node", *("127.0.0.1:%d" % one.port for one in (newcomer, member))])
    assert callable_in(newcomer) == {"shared"}
