"""Automatic placement on hosts, and what the doctor says while formation, seeds, spare nodes or failovers wait."""

import os
import re
from collections.abc import Sequence
from typing import Any

import pytest

import ports
from conftest import skein_only
from support import clusters, doctor, harness, quorum, stops
from support.quorum import MakeNode
from support.replicas import linked
from support.waits import await_that

pytestmark = skein_only
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")
Nodes = Sequence[harness.Node]


def seed(node: harness.Node) -> str:
    return "%s:%d" % (node.announced, node.port + ports.BUS_OFFSET)


def prepare(make_node: MakeNode, hosts: Sequence[str], primaries: int = 3, replicas: int = 1,
            **directives: Any) -> list[harness.Node]:
    """One node on each of the named machines. They form a cluster once they are started."""
    nodes = [make_node(cluster_announce_machine=host, cluster_primaries=primaries, cluster_replicas=replicas,
                       **directives) for host in hosts]
    for node in nodes:
        node.directives["cluster_seeds"] = [seed(other) for other in nodes]
    return nodes


def start(nodes: Nodes) -> None:
    for node in [node.launch() for node in nodes]:
        node.await_start()


def owners(nodes: Nodes) -> list[harness.Node]:
    slots = harness.slots_by_node(nodes[0])
    return [node for node in nodes if slots.get(node.node_id())]


def await_formed(nodes: Nodes, replicas: int) -> None:
    clusters.await_whole(nodes)
    await_that(lambda: sum(map(linked, nodes)) == replicas, lambda: quorum.logs(nodes))


def await_any_host_can_stop(nodes: Nodes, hosts: Sequence[str]) -> None:
    await_that(lambda: all(node.call("CLUSTER", "CAN-STOP", host)[1] == 1 for node in nodes for host in set(hosts)),
               lambda: str(doctor.findings(nodes[0])) + quorum.logs(nodes))


def check_keys(nodes: Nodes) -> None:
    primary = next(node for node in owners(nodes) if stops.ask([node], "EXISTS", "b") is not None)
    doctor.write_keys(primary)
    doctor.expect_keys(primary)


@pytest.mark.slow
@pytest.mark.parametrize("mode, sizes, primaries, replicas", [("memory", (3, 2, 1), 3, 1), ("quorum", (4, 1, 1), 2, 2)])
def test_any_host_can_stop_after_formation_and_a_rolling_restart(
        make_node: MakeNode, mode: str, sizes: tuple[int, ...], primaries: int, replicas: int) -> None:
    hosts = ["host-%d" % index for index, size in enumerate(sizes) for _ in range(size)]
    nodes = prepare(make_node, hosts, primaries, replicas, appendonly="yes", write_commit=mode,
                    cluster_auto_balance="yes", cluster_auto_balance_delay=0)
    start(nodes)
    await_formed(nodes, primaries * replicas)
    await_any_host_can_stop(nodes, hosts)
    for key in stops.KEYS:
        await_that(lambda: stops.ask(nodes, "SET", key, "kept"))  # noqa: B023
    # The largest host comes first, so that it ends up with most primaries.
    for node in nodes:
        await_that(lambda: stops.can_stop(node, node), lambda: quorum.logs(nodes))  # noqa: B023
        assert node.terminate() == 0
        node.start()
        await_formed(nodes, primaries * replicas)
    await_any_host_can_stop(nodes, hosts)
    clusters.await_voters(nodes)
    stops.crash(*(node for node, host in zip(nodes, hosts) if host == "host-0"))
    stops.await_serving(nodes)


def test_the_recipe_of_the_manual_works_with_two_nodes_on_each_machine(make_node: MakeNode) -> None:
    page = (harness.ROOT / "docs" / "configuration.md").read_text(encoding="utf-8")
    (recipe,) = re.findall(r"(?s)\*\*Automatically.*?```conf\n(.*?)```", page)
    nodes = [make_node(**stops.on_host(1 + index % 3)) for index in range(6)]
    for number, node in enumerate(nodes[:3], 1):  # these stand for the nodes on the default port
        recipe = recipe.replace("10.0.0.%d:16379" % number, seed(node)).replace("10.0.0.%d" % number, node.announced)
    omitted = ("#", "requirepass", "masterauth")  # These nodes connect over loopback, so they need no password.
    for node in nodes:
        node.directives.update({name: values for name, *values in map(str.split, recipe.splitlines())
                                if name not in omitted})
    start(nodes)
    await_formed(nodes, 3)
    await_any_host_can_stop(nodes, [node.announced for node in nodes])


@pytest.mark.slow
@doctor.remedy("formation-pending")
@doctor.remedy("seeds-failing")
def test_a_pending_formation_says_what_it_needs(make_node: MakeNode) -> None:
    first, second, late = nodes = prepare(make_node, "abc", 3, 0)
    bystanders = [make_node(cluster_seeds=seed(first), cluster_witness=witness) for witness in ("yes", "no")]
    start([first, second, *bystanders])
    (finding,) = doctor.await_findings(first, "formation-pending", saying="need 3 new nodes, and this node reaches 2")
    assert b"Start 1 more" in finding[b"fix"] and b"cluster-seeds" in finding[b"fix"]
    doctor.apply(finding)
    (finding,) = doctor.await_findings(first, "seeds-failing")
    assert finding[b"text"].endswith(b": " + seed(late).encode())
    doctor.apply(finding)
    for node in (first, *bystanders):
        doctor.await_findings(node, "formation-pending")
        assert "ADDSLOTS" not in str([one[b"commands"] for one in doctor.findings(node)])
    await_that(lambda: all(text in first.log_text() for text in ("need 3 new nodes", "lead to no member")))

    late.directives["cluster_primaries"] = 2
    late.start()
    doctor.await_findings(first, "formation-pending", saying="every node has cluster-primaries 3")
    late.call("CONFIG", "SET", "cluster-primaries", 3)
    clusters.await_whole(nodes + bystanders)
    for code in ("formation-pending", "seeds-failing"):
        doctor.await_findings(first, code, 0)
    check_keys(nodes)


@pytest.mark.slow
@doctor.remedy("nodes-missing")
def test_a_cluster_that_waits_for_nodes_says_how_many(make_node: MakeNode) -> None:
    nodes = prepare(make_node, "abcd", 1, 0, cluster_auto_balance="yes", cluster_auto_balance_delay=600000)
    first = nodes[0].start()
    first.await_state("ok")
    assert not doctor.findings(first, "nodes-missing")
    for name, value, new, text in (("cluster_replicas", 1, nodes[1:2], "No spare node is left"),
                                   ("cluster_primaries", 2, nodes[2:], "once 4 nodes are running")):
        for node in nodes:
            node.directives[name] = value
            if node.is_running():
                node.call("CONFIG", "SET", name.replace("_", "-"), value)
        doctor.apply(doctor.await_findings(first, "nodes-missing", saying=text)[0])
        start(new)
        doctor.await_findings(first, "nodes-missing", 0)
    await_formed(nodes, 2)
    check_keys(nodes)


@pytest.mark.slow
@doctor.remedy("spread-pending", "CLUSTER EVENTS")
def test_primaries_leave_a_host_once_the_cluster_is_at_rest(make_node: MakeNode) -> None:
    nodes = stops.form(make_node, "memory", "PPP012")
    first, last = nodes[0], nodes[-1]
    for node, host in zip(nodes, "aabbcc"):
        node.call("CONFIG", "SET", "cluster-announce-machine", host)
    doctor.await_findings(first, "single-point-of-failure", saying="without host a. ")
    last.call("CLUSTER", "DRAIN", "NODE")
    for node in nodes:
        node.call("CONFIG", "SET", "cluster-auto-balance-delay", 600000, "cluster-auto-balance", "yes")
    doctor.apply(doctor.await_findings(first, "spread-pending", saying="drained nodes to be removed")[0])
    last.call("CLUSTER", "DRAIN", "CANCEL")
    for node in nodes:
        node.call("CONFIG", "SET", "cluster-auto-balance-delay", 0)
    await_any_host_can_stop(nodes, "abc")
    for code in ("spread-pending", "single-point-of-failure"):
        doctor.await_findings(first, code, 0)
    check_keys(nodes)


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE; run ops/test --only upgrade")
def test_nodes_of_the_latest_release_take_part(make_node: MakeNode) -> None:
    nodes = [make_node(binary=PREVIOUS if index % 2 else None, cluster_primaries=3, cluster_replicas=2,
                       **stops.on_host(1 + index % 3)) for index in range(9)]
    for node in nodes:
        node.directives["cluster_seeds"] = [seed(other) for other in nodes]
    start(nodes)
    await_formed(nodes, 6)
    await_that(lambda: [node.info("replication")["connected_slaves"] for node in owners(nodes)] == ["2"] * 3,
               lambda: quorum.logs(nodes))
