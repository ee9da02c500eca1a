"""write-commit quorum: how a cluster enters and leaves the mode, and what the mode refuses."""


import pytest

import process
import resp
from conftest import skein_only
from support import clusters, formation, harness, scaled
from support.quorum import SETTINGS, MakeNode, await_in_sync, await_state, await_value, field, form, logs
from support.replicas import linked
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]


def switch(nodes: list[harness.Node], mode: str) -> None:
    for node in nodes:
        node.call("CONFIG", "SET", "write-commit", mode)
        node.directives["write_commit"] = mode
    await_state(nodes, "on" if mode == "quorum" else "off")


@pytest.mark.parametrize("how", ["by itself", "redis-cli"])
def test_a_new_cluster_starts_in_the_mode(make_node: MakeNode, how: str) -> None:
    if how == "by itself":
        nodes = [node.start() for node in formation.make(make_node, 6, cluster_primaries=3, appendonly="yes",
                                                         write_commit="quorum")]
    else:
        nodes = [make_node(**SETTINGS).start() for _ in range(6)]
        harness.run(["redis-cli", "--cluster", "create", *("127.0.0.1:%d" % node.port for node in nodes),
                     "--cluster-replicas", 1, "--cluster-yes"])
    await_that(lambda: all([field(node, name) for name in ("state", "in_sync", "voters")] == ["on", "2", "5"]
                           for node in nodes), lambda: logs(nodes))
    assert "All 16384 slots covered" in harness.run(["redis-cli", "--cluster", "check",
                                                     "127.0.0.1:%d" % nodes[0].port]).stdout


@pytest.mark.parametrize("primaries", [1, 3])
def test_the_mode_is_switched_under_load(make_node: MakeNode, primaries: int) -> None:
    nodes = form(make_node, primaries, 2, write_commit="memory", cluster_node_timeout=2000)
    primary, replicas = nodes[0], nodes[primaries:]
    await_that(lambda: all(map(linked, replicas)))
    clusters.await_voters(nodes)
    with scaled.counting(primary) as await_round:
        primary.call("CONFIG", "SET", "write-commit", "quorum")
        await_that(lambda: "does not have write-commit quorum" in field(primary, "waiting_for"))
        for mode in ("quorum", "replica", "quorum"):
            await_round()
            switch(nodes, mode)
        await_in_sync(primary, *replicas)
        replicas[0].call("CLUSTER", "FAILOVER")
        await_that(lambda: linked(primary))
        switch(nodes, "replica")
    assert scaled.errors(nodes) <= {"MOVED"}
    # The primaries elect again.
    clusters.await_voters(nodes)
    replicas[0].call("SET", "b", "kept")
    replicas[0].kill()
    await_that(lambda: any(node.info("replication")["role"] == "master" for node in (primary, replicas[1])),
               lambda: logs(nodes))


def test_one_node_without_the_setting_does_not_end_the_promise(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1)
    for node in (primary, replica):
        node.call("CONFIG", "SET", "write-commit", "memory", "appendfsync", "no")
    with pytest.raises(resp.Error, match="still in force"):
        replica.call("CONFIG", "SET", "appendonly", "no")
    before = [int(node.info("persistence")["aof_fsyncs"]) for node in (primary, replica)]
    for _ in range(5):
        primary.call("SET", "b", "kept")
    assert all(int(node.info("persistence")["aof_fsyncs"]) >= count + 5
               for node, count in zip((primary, replica), before))
    primary.kill()
    await_value(replica, "b", b"kept")
    assert field(replica, "state") == "on"


def test_only_configurations_move_slots(make_node: MakeNode) -> None:
    first, second, spare = nodes = form(make_node, 2, 0, 1)
    for node, command, said in (
            (first, "CLUSTER SETSLOT 0 NODE " + second.node_id(), "MIGRATESLOTS"),
            (second, "CLUSTER SETSLOT 0 NODE " + second.node_id(), "MIGRATESLOTS"),
            (spare, "CLUSTER SETSLOT 0 NODE " + spare.node_id(), "MIGRATESLOTS"),
            (second, "CLUSTER DELSLOTS 0 1", "only its owner"),
            (first, "CONFIG SET appendonly no", "appendonly yes")):
        with pytest.raises(resp.Error, match=said):
            node.call(*command.split())
    assert all(node.call("CLUSTER", "BUMPEPOCH").startswith(b"STILL ") for node in nodes)
    first.call("CLUSTER", "DELSLOTS", 0)
    await_that(lambda: second.call("CLUSTER", "ADDSLOTS", 0))
    for node in (first, second):
        node.kill()
        node.start()
    clusters.await_whole(nodes)
    assert 0 in scaled.slots(second) and 0 not in scaled.slots(first)


def test_only_the_owner_can_reassign_a_slot_in_a_transaction(make_node: MakeNode) -> None:
    owner, other = form(make_node, 2, 0, 0)
    commands = [("MULTI",), ("CLUSTER", "DELSLOTS", 0), ("CLUSTER", "ADDSLOTS", 0), ("EXEC",)]
    with other.client() as client:
        deleted, added = client.pipeline(commands)[-1]
    assert deleted == b"OK" and "already busy" in str(added)
    with owner.client() as client:
        assert client.pipeline(commands)[-1] == [b"OK", b"OK"]
    for node in (owner, other):
        node.kill()
        node.start()
    clusters.await_whole([owner, other])
    assert 0 in scaled.slots(owner) and 0 not in scaled.slots(other)


def test_slots_of_a_forgotten_primary_stay_with_its_shard(make_node: MakeNode) -> None:
    primary, other, replica, _ = form(make_node, 2, 1, 1)
    primary.call("SET", "b", "kept")
    forget = ("CLUSTER", "FORGET", primary.node_id())
    with pytest.raises(resp.Error, match="running primary"):
        other.call(*forget)
    for node in (replica, primary):
        node.freeze()
    await_that(lambda: other.call(*forget))
    for command in ("CLUSTER ADDSLOTS 0", "CLUSTER SETSLOT 0 NODE " + other.node_id()):
        with pytest.raises(resp.Error, match="belong to the shard of|not being migrated"):
            other.call(*command.split())
    primary.kill()
    replica.kill()
    await_value(replica.start(), "b", b"kept")


def test_the_last_copy_is_not_reset_or_moved(make_node: MakeNode) -> None:
    primary, replica, spare = form(make_node, 1, 1, 1, cluster_replica_no_failover="yes")
    primary.call("SET", "b", "kept")
    primary.kill()
    await_that(lambda: "fail" in replica.call("CLUSTER", "NODES").decode().replace("nofailover", ""))
    for command in ("CLUSTER RESET", "CLUSTER REPLICATE NO ONE", "CLUSTER REPLICATE " + spare.node_id()):
        with pytest.raises(resp.Error, match="last in-sync copy"):
            replica.call(*command.split())
    replica.call("CLUSTER", "FAILOVER", "FORCE")
    await_value(replica, "b", b"kept")


def test_redis_cli_removes_a_replica(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1)
    primary.call("SET", "b", "kept")
    harness.run(["redis-cli", "--cluster", "del-node", "127.0.0.1:%d" % primary.port, replica.node_id()])
    await_in_sync(primary)
    await_value(primary, "b", b"kept")


def test_a_node_that_claims_slots_of_the_cluster_cannot_join(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1)
    primary.call("SET", "b", "kept")
    stranger = make_node().start()
    stranger.call("CLUSTER", "ADDSLOTS", harness.key_slot("b"))
    stranger.call("CLUSTER", "SET-CONFIG-EPOCH", 100)
    stranger.call("CLUSTER", "MEET", "127.0.0.1", replica.port)
    await_that(lambda: "it can join after CLUSTER RESET" in replica.log_text())
    assert process.holds_for(lambda: primary.call("GET", "b") == b"kept", 1)
    stranger.call("CLUSTER", "RESET")
    stranger.call("CLUSTER", "MEET", "127.0.0.1", replica.port)
    await_that(lambda: stranger.node_id() in primary.call("CLUSTER", "NODES").decode())
    await_that(lambda: stranger.cluster_info()["cluster_state"] == "ok")
