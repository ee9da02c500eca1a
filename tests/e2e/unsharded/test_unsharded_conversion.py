"""Existing data becomes an unsharded cluster, and nodes that disagree on cluster-sharding stay apart."""

import pathlib
import shutil
from typing import Any

import pytest

from conftest import skein_only
from support import clusters, doctor, harness, quorum, runbooks, unsharded
from support.quorum import MakeNode
from support.released_data import RELEASED, RELEASES, expected, held
from support.unsharded import MODES, replies
from support.waits import await_that, happens_within

pytestmark = skein_only


def standalone(node: harness.Node, **directives: Any) -> harness.Node:
    """A standalone server in the node's folder."""
    return harness.Node(node.folder, **{"cluster_enabled": "no", "appendonly": "yes", **directives})


def give_data(node: harness.Node, count: int = doctor.KEYS) -> None:
    with standalone(node) as server:
        doctor.write_keys(server, count)


def start(nodes: list[harness.Node]) -> list[harness.Node]:
    return [node.await_start() for node in [node.launch() for node in nodes]]


def files(node: harness.Node) -> dict[pathlib.Path, bytes]:
    return {path: path.read_bytes() for path in node.folder.rglob("*") if path.is_file() and path != node.log}


def refusal(node: harness.Node) -> str:
    assert node.launch().wait() == 2, node.log_text()
    return node.log_text()


@pytest.mark.parametrize("release", RELEASES)
def test_a_released_standalone_folder_becomes_the_primary(make_node: MakeNode, release: str) -> None:
    converted, *empty = nodes = unsharded.make(make_node)
    shutil.copytree(RELEASED / release / "single", converted.folder, dirs_exist_ok=True)
    start(empty)
    converted.start()
    assert unsharded.await_settled(nodes)[0] is converted
    converted.kill()
    assert held(unsharded.await_primary(empty), 16) == expected(RELEASED / release / "single.tsv")


@pytest.mark.slow
def test_a_folder_of_a_sharded_node_is_converted_as_the_errors_say(make_node: MakeNode) -> None:
    converted, *_ = nodes = unsharded.make(make_node)
    shutil.copytree(RELEASED / "ca12e69" / "primary", converted.folder, dirs_exist_ok=True)
    assert "move the file away" in refusal(converted)
    (converted.folder / "nodes.conf").unlink()
    assert "skein-aof reshard" in refusal(converted)
    harness.run([runbooks.AOF, "reshard", converted.folder, "--to", 1])
    for node in unsharded.await_settled(start(nodes)):
        assert held(node, 16) == expected(RELEASED / "ca12e69" / "cluster.tsv")


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["no-aof", "quorum"])
def test_an_rdb_file_with_more_databases(make_node: MakeNode, mode: str) -> None:
    converted, *empty = nodes = unsharded.make(make_node, **MODES[mode])
    converted.directives["databases"] = 32
    with standalone(converted, appendonly="no", databases=32) as server:
        replies(server, "SELECT 31", "SET a 1", "SAVE")
    assert unsharded.await_settled(start(nodes))[0] is converted
    converted.kill()
    assert replies(unsharded.await_primary(empty), "SELECT 31", "GET a") == [b"OK", b"1"]


@pytest.mark.slow
def test_functions_count_as_data_and_enough_empty_nodes_do_not_win(make_node: MakeNode) -> None:
    # Gossip omits a node that dies before it has learned its own address.
    converted, *empty = nodes = unsharded.make(make_node, 4, cluster_replicas=2, cluster_announce_ip="127.0.0.1")
    with standalone(converted) as server:
        server.call("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 7 end)")
    start([converted, empty[0]])
    await_that(lambda: empty[0].cluster_info()["cluster_known_nodes"] == "2")
    converted.kill()
    start(empty[1:])
    await_that(lambda: all("has data, and becomes the primary" in node.log_text() for node in empty),
               lambda: quorum.logs(nodes))
    converted.start()
    assert unsharded.await_primary(nodes).call("FCALL", "f", 0) == 7


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["memory", "quorum"])
def test_replicas_without_the_data_yet_are_not_elected(make_node: MakeNode, mode: str) -> None:
    converted, *empty = nodes = unsharded.make(make_node, masterauth="wrong", cluster_replica_validity_factor=0,
                                               **MODES[mode])
    give_data(converted)
    start(nodes)
    await_that(lambda: all(node.call("ROLE")[0] == b"slave" for node in empty))
    clusters.await_voters(nodes)
    converted.kill()
    empty[0].await_state("fail")
    assert not happens_within(lambda: any(node.call("ROLE")[0] == b"master" for node in empty), 3)
    for node in empty + [converted.start()]:
        node.call("CONFIG", "SET", "masterauth", "")
    doctor.expect_keys(unsharded.await_settled(nodes)[0])


@pytest.mark.slow
@pytest.mark.parametrize("choose", [False, True], ids=["as-the-log-says", "as-the-doctor-says"])
def test_two_nodes_with_data_wait_for_the_operator(make_node: MakeNode, choose: bool) -> None:
    first, second, empty = nodes = unsharded.make(make_node)
    give_data(first)
    give_data(second, 5)
    start(nodes)
    await_that(lambda: "Keep it on one node" in empty.log_text(), lambda: quorum.logs(nodes))
    assert [replies(node, "FLUSHALL", "DBSIZE") for node in nodes] == [["MASTERDOWN", n] for n in (doctor.KEYS, 5, 0)]
    if choose:
        doctor.apply(doctor.await_findings(empty, "slots-unassigned", saying="ADDSLOTSRANGE")[0])
        doctor.await_findings(first, "unserved-data")
    second.kill()
    shutil.rmtree(second.folder / "appendonlydir")
    second.start()
    doctor.expect_keys(unsharded.await_settled(nodes)[0])


@pytest.mark.slow
def test_formation_does_not_wait_for_a_node_whose_folder_was_emptied(make_node: MakeNode) -> None:
    first, second, empty = nodes = unsharded.make(make_node)
    give_data(first)
    give_data(second, 5)
    start(nodes)
    await_that(lambda: "Keep it on one node" in empty.log_text(), lambda: quorum.logs(nodes))
    second.kill()
    shutil.rmtree(second.folder)
    second.folder.mkdir()
    second.start()
    assert unsharded.await_settled(nodes)[0] is first
    doctor.expect_keys(first)


@pytest.mark.slow
@doctor.remedy("unserved-data")
def test_a_node_that_comes_too_late_keeps_its_data(make_node: MakeNode) -> None:
    late, *others = nodes = unsharded.make(make_node)
    give_data(late)
    start(others)[0].take_all_slots()
    late.start()
    doctor.follow(others[0], "unserved-data")
    assert replies(late, "FLUSHALL", "CLUSTER REPLICATE " + others[0].node_id()) == ["READONLY", "ERR"]
    for node in nodes:
        node.kill()
    (late.folder / "nodes.conf").unlink()
    for node in others:
        shutil.rmtree(node.folder)
        node.folder.mkdir()
    doctor.expect_keys(unsharded.await_settled(start(nodes))[0])


@pytest.mark.slow
@pytest.mark.parametrize("secret", [{}, {"cluster_secret": "0123456789abcdef" * 2}], ids=["open", "secret"])
@pytest.mark.parametrize("owner", [0, 1], ids=["unsharded-has-data", "sharded-has-data"])
def test_nodes_that_disagree_stay_apart(make_node: MakeNode, secret: dict[str, str], owner: int) -> None:
    ours, theirs = nodes = start([make_node(cluster_sharding="no", **secret), make_node(**secret)])
    nodes[owner].take_all_slots()
    doctor.write_keys(nodes[owner])
    ours.call("CLUSTER", "MEET", "127.0.0.1", theirs.port)
    await_that(lambda: "peer-is-unsharded" in str(theirs.call("CLUSTER", "EVENTS"))
               and "cluster-sharding" in ours.log_text(),
               lambda: quorum.logs(nodes))
    theirs.call("CLUSTER", "MEET", "127.0.0.1", ours.port)
    await_that(lambda: all(node.cluster_info()["cluster_known_nodes"] == "1" for node in nodes))
    assert "this node has cluster-sharding no" in ours.log_text()
    assert not any(" joined" in node.log_text() for node in nodes)
    doctor.expect_keys(nodes[owner])
    # The node that has been refused joins once its setting is corrected.
    if owner == 0:
        theirs.kill()
        theirs.directives["cluster_sharding"] = "no"
        clusters.meet(theirs.start(), ours)


@pytest.mark.slow
@pytest.mark.parametrize("was_unsharded", [False, True])
def test_a_restart_with_the_other_setting_is_refused(make_node: MakeNode, was_unsharded: bool) -> None:
    common = {"name": "node", "appendonly": "yes", "cluster_bootstrap": "yes", "storage_shards": 1}
    both = [make_node(**common), make_node(cluster_sharding="no", **common)]
    node, changed = reversed(both) if was_unsharded else both
    doctor.write_keys(node.start())
    node.kill()
    before = files(node)
    assert "belongs to a cluster with 'cluster-sharding" in refusal(changed)
    assert files(node) == before
    doctor.expect_keys(node.start())


@pytest.mark.slow
def test_the_primary_becomes_a_standalone_server_again(make_node: MakeNode) -> None:
    primary, *_ = nodes = unsharded.form(make_node)
    doctor.write_keys(primary)
    for node in reversed(nodes):
        node.terminate()
    (primary.folder / "nodes.conf").unlink()
    with standalone(primary) as server:
        doctor.expect_keys(server)


@pytest.mark.slow
@pytest.mark.parametrize("name, value", [("cluster-enabled", "no"), ("storage-shards", 2), ("cluster-primaries", 2)])
def test_contradicting_directives(make_node: MakeNode, name: str, value: object) -> None:
    text = refusal(make_node(cluster_sharding="no", **{name.replace("-", "_"): value}))
    assert "'cluster-sharding no'" in text and "'%s %s'" % (name, value) in text
