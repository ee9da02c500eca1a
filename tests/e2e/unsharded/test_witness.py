"""cluster-witness: a node that votes and never holds data."""

import pytest

import resp
from conftest import skein_only
from support import clusters, doctor, formation, harness, quorum, scaled, stops
from support.admin_tool import admin, admin_json, at
from support.quorum import MakeNode
from support.replicas import linked
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"


def two_copies(make_node: MakeNode, mode: str, sharding: str = "no") -> list[harness.Node]:
    """The primary, the replica and the witness of a cluster that has formed by itself."""
    nodes = formation.make(make_node, 3, cluster_primaries=1, cluster_replicas=1, cluster_sharding=sharding,
                           write_commit=mode, appendonly="yes" if mode == "quorum" else "no",
                           cluster_node_timeout=1000)
    nodes[2].directives.update(cluster_witness="yes", maxmemory="50mb", cluster_announce_human_nodename="witness")
    for node in reversed(nodes):
        node.start()
    stops.await_redundant(nodes)
    nodes[:2] = sorted(nodes[:2], key=linked)
    for key in stops.KEYS:
        await_that(lambda: stops.store(nodes[0], key, 1))  # noqa: B023
    return nodes


@pytest.mark.core
def test_the_witness_elects_the_replica(make_node: MakeNode) -> None:
    nodes = two_copies(make_node, "quorum")
    nodes[0].kill()
    stops.await_serving(nodes)


@pytest.mark.parametrize("mode", stops.MODES)
@pytest.mark.parametrize("sharding", ["yes", "no"])
def test_any_one_node_can_be_lost(make_node: MakeNode, mode: str, sharding: str) -> None:
    primary, replica, witness = nodes = two_copies(make_node, mode, sharding)
    for lost in (witness, replica, primary, replica):
        lost.kill()
        stops.await_serving(nodes)
        lost.start()
        stops.await_redundant(nodes)
    assert witness.info("keyspace") == {} and not scaled.slots(witness) and not linked(witness)


@pytest.mark.parametrize("mode", stops.MODES)
def test_a_primary_without_both_others_stops(make_node: MakeNode, mode: str) -> None:
    primary, replica, witness = nodes = two_copies(make_node, mode)
    stops.crash(replica, witness)
    await_that(lambda: not stops.serves([primary]))
    witness.start()
    stops.await_serving(nodes)


def test_a_copy_that_has_missed_writes_is_not_elected(make_node: MakeNode) -> None:
    primary, replica, witness = nodes = two_copies(make_node, "quorum")
    replica.kill()
    await_that(lambda: primary.call("SET", "alone", "kept"))
    stops.crash(primary, witness)
    for node in (replica, witness):
        node.start()
    doctor.await_findings(replica, "no-in-sync-copy")
    assert not stops.serves(nodes)
    quorum.await_value(primary.start(), "alone", b"kept")


@pytest.mark.parametrize("mode", stops.MODES)
def test_a_witness_that_has_lost_its_directory_is_replaced(make_node: MakeNode, mode: str) -> None:
    primary, _, witness = nodes = two_copies(make_node, mode)
    witness.kill()
    nodes[2] = make_node(**{name: value for name, value in witness.directives.items() if name != "dir"}).start()
    clusters.await_whole(nodes)
    stops.await_redundant(nodes)
    primary.kill()
    stops.await_serving(nodes)


@pytest.mark.parametrize("mode, sharding", [("memory", "yes"), ("quorum", "no")])
def test_what_clients_and_operators_see(make_node: MakeNode, mode: str, sharding: str) -> None:
    primary, replica, witness = two_copies(make_node, mode, sharding)
    for words in (("GET", "b"), ("SET", "b", 1), ("BLPOP", "list", 0), ("EVAL", "return 1", 1, "b")):
        with pytest.raises(resp.Error, match="^MOVED" if sharding == "yes" else "is a witness"):
            witness.call(*words)
    with pytest.raises(resp.Error):
        witness.call("EVAL", "return redis.call('SET', 'b', 1)", 0)
    for node, command in ((witness, ["FUNCTION", "LOAD", LIBRARY]), (witness, ["CLUSTER", "FAILOVER", "TAKEOVER"]),
                          (witness, ["CLUSTER", "REPLICATE", primary.node_id()]),
                          (replica, ["CLUSTER", "REPLICATE", witness.node_id()])):
        with pytest.raises(resp.Error, match="is a witness"):
            node.call(*command)
    assert witness.cluster_info()["cluster_witness"] == "yes"
    assert b" master,witness " in primary.call("CLUSTER", "NODES")
    shown = admin_json("status", at(witness))["nodes"]
    assert sorted(node["role"] for node in shown) == ["primary", "replica", "witness"]
    doctor.await_findings(witness, "", 0)
    admin("doctor", at(primary), "--strict")
    replica.kill()
    (finding,) = doctor.await_findings(primary, "no-replica" if mode == "memory" else "one-in-sync-copy",
                                       saying="REPLICATE")
    assert b"NEW_HOST" in finding[b"commands"][-1] and not doctor.findings(primary, "not-ready")


@pytest.mark.parametrize("mode", stops.MODES)
def test_it_answers_sentinel_clients(make_node: MakeNode, mode: str) -> None:
    primary, replica, witness = nodes = two_copies(make_node, mode)
    witness.terminate()
    witness.directives["sentinel_port"] = port = harness.free_port()
    witness.start()
    clusters.await_voters(nodes)
    stops.await_redundant(nodes)
    with resp.Client(port) as sentinel:
        def names(node: harness.Node) -> bool:
            return sentinel.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster") == [b"127.0.0.1", b"%d" % node.port]

        await_that(lambda: names(primary))
        assert len(sentinel.call("SENTINEL", "REPLICAS", "mymaster")) == 1
        sentinel.call("SENTINEL", "FAILOVER", "mymaster")
        await_that(lambda: names(replica) and linked(primary))
        stops.await_redundant(nodes)
        replica.kill()
        await_that(lambda: names(primary))


def test_balancing_passes_it_by(make_node: MakeNode) -> None:
    first, second, witness = nodes = stops.form(make_node, "memory", "PPW", cluster_auto_balance="yes",
                                                cluster_auto_balance_delay=0)
    for node, words in ((witness, "SETSLOT 0 IMPORTING " + first.node_id()), (witness, "DRAIN"),
                        (witness, "ADDSLOTS 0"),
                        (first, "SETSLOT 0 MIGRATING " + witness.node_id()),
                        (witness, "SETSLOT 0 NODE " + witness.node_id()),
                        (first, "MIGRATESLOTS SLOTSRANGE 0 0 NODE " + witness.node_id())):
        with pytest.raises(resp.Error, match="witness"):
            node.call("CLUSTER", *words.split())
    assert at(witness) not in admin("rebalance", at(first), "--dry-run")
    admin("drain", at(second), "--yes")
    assert not scaled.slots(witness)
    with pytest.raises(resp.Error, match="No other primary"):
        first.call("CLUSTER", "DRAIN")
    stops.await_serving(nodes)


def expect_refusal(node: harness.Node, reason: str) -> None:
    """Afterwards it runs as before."""
    node.terminate()
    before = node.directives
    node.directives = {**before, "cluster_enabled": "yes", "cluster_witness": "yes"}
    assert node.launch().wait() == 2 and reason in node.log_text()
    node.directives = before
    node.start()


def test_a_member_of_a_shard_is_refused(make_node: MakeNode) -> None:
    primary, replica = nodes = stops.form(make_node, "memory", "P0", cluster_replica_no_failover="yes")
    expect_refusal(replica, "holds the state of a replica")
    expect_refusal(primary, "holds the state of a primary")
    stops.await_serving(nodes)


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_a_directory_with_data_is_refused(make_node: MakeNode, appendonly: str) -> None:
    node = make_node(cluster_enabled="no", appendonly=appendonly, save="3600 1", storage_shards=1).start()
    node.call("FUNCTION", "LOAD", LIBRARY)
    expect_refusal(node, "holds function libraries")
    node.call("SET", "b", "kept")
    expect_refusal(node, "holds keys")
    assert (node.call("GET", "b"), node.call("FCALL", "one", 0)) == (b"kept", 1)


@pytest.mark.parametrize("directive", [{"cluster_enabled": "no"}, {"cluster_bootstrap": "yes"}])
def test_contradicting_directives_are_refused(make_node: MakeNode, directive: dict[str, str]) -> None:
    node = make_node(cluster_witness="yes", **directive)
    assert node.launch().wait() == 2 and "'cluster-witness yes' with" in node.log_text()
