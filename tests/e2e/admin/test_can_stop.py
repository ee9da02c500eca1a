"""skein-admin can-stop and the doctor's check of hosts and zones. Predictions are checked by stopping the nodes."""

import random
from typing import Any

import pytest

import process
from conftest import skein_only
from support import clusters, doctor, harness, quorum, stops
from support.admin_tool import admin, admin_json, at
from support.quorum import MakeNode
from support.replicas import linked
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]


def check_outcome(nodes: list[harness.Node], serves: bool) -> None:
    if serves:
        stops.await_serving(nodes)
    else:
        await_that(lambda: not stops.serves(nodes))
        assert process.holds_for(lambda: not stops.serves(nodes), 3), quorum.logs(nodes)


# Host 1 stops.
@pytest.mark.parametrize("mode, roles, hosts, directives, reason", [
    pytest.param("memory", "P00", "123", {"cluster_node_timeout": quorum.SAFE_NODE_TIMEOUT}, "",
                 marks=pytest.mark.core),
    ("memory", "P0", "12", {}, "no-majority"),
    ("memory", "P0", "21", {}, ""),
    ("memory", "P00", "211", {}, "no-majority"),
    ("memory", "P000", "1123", {}, ""),
    ("memory", "PP01W", "12213", {}, ""),
    ("memory", "PPP012", "123231", {}, ""),
    ("memory", "PPP012", "112233", {}, "no-majority"),
    ("memory", "PPP012", "123132", {}, "no-copy"),
    ("replica", "P00", "123", {"cluster_replica_no_failover": "yes"}, "failover-disabled"),
    ("disk", "P00", "123", {"min_replicas_to_write": 2}, "too-few-replicas"),
    ("quorum", "P0", "12", {}, "no-majority"),
    ("quorum", "P0", "21", {}, ""),
    ("quorum", "P00", "211", {}, "no-majority"),
    ("quorum", "PWW", "211", {}, ""),
    ("quorum", "PPP012", "112233", {}, ""),
    ("quorum", "PPP012", "123132", {}, "no-copy"),
    ("quorum", "P00", "123", {"cluster_replica_no_failover": "yes"}, "failover-disabled"),
    ("quorum", "P0W", "213", {"min_replicas_to_write": 1}, "too-few-replicas")])
def test_the_prediction_comes_true(make_node: MakeNode, mode: str, roles: str, hosts: str, directives: dict[str, Any],
                                   reason: str) -> None:
    nodes = stops.form(make_node, mode, roles, hosts, **directives)
    gone = [node for node, host in zip(nodes, hosts) if host == "1"]
    await_that(lambda: all(stops.can_stop(node, *gone) != bool(reason) for node in nodes), lambda: quorum.logs(nodes))
    for names in (["zone-1"], ["127.0.0.11"], [node.node_id()[:8] for node in gone]):
        verdict = admin_json("can-stop", at(nodes[-1]), *names, code=1 if reason else 0)
        assert sorted(verdict["nodes"]) == sorted("127.0.0.11:%d" % node.port for node in gone)
        assert {one["code"] for one in verdict["reasons"]} == {reason} - {""}
    warned = b"".join(finding[b"text"] for finding in doctor.findings(nodes[0], "single-point-of-failure"))
    assert (b"without host 127.0.0.11" in warned) == bool(reason)
    stops.crash(*gone)
    check_outcome(nodes, not reason)


@pytest.mark.parametrize("mode", stops.MODES)
@pytest.mark.parametrize("seed", range(2))
def test_random_nodes_stop_until_the_answer_is_no(make_node: MakeNode, mode: str, seed: int) -> None:
    nodes = stops.form(make_node, mode, "PPP0120")
    stops.await_redundant(nodes)
    choice = random.Random(seed)
    running, serves = list(nodes), True
    while serves:
        gone = choice.sample(running, choice.randint(1, 2))
        clusters.await_voters(running, 2000)  # the voters of the last round have been replaced
        serves = stops.can_stop(choice.choice(running), *gone)
        stops.crash(*gone)
        check_outcome(nodes, serves)
        running = [node for node in running if node not in gone]
        for node in running if serves else ():
            for line in node.call("CLUSTER", "NODES").decode().splitlines():
                if "fail" in line.split()[2]:
                    await_that(lambda: node.call("CLUSTER", "FORGET", line.split()[0]))  # noqa: B023


def test_a_node_that_has_just_stopped_counts_as_down(make_node: MakeNode) -> None:
    primary, first, second = nodes = stops.form(make_node, "quorum", "P00")
    for node in nodes:
        node.call("CONFIG", "SET", "cluster-node-timeout", 60000)
    stops.await_redundant(nodes)
    assert admin("can-stop", at(primary), at(first)) == "Yes: the cluster would keep serving without %s.\n" % at(first)
    first.kill()
    said = admin("can-stop", at(primary), at(second), code=1)
    assert "Already down: " + at(first) in said and "1 of 3 votes, and needs 2" in said


def test_names_and_exit_codes(make_node: MakeNode) -> None:
    node = make_node(cluster_announce_hostname="one.example", cluster_announce_human_nodename="one").start()
    assert "16384 slots have no owner" in admin("can-stop", at(node), at(node), code=1)
    node.take_all_slots()
    for name in ("one", "one.example", "one.example:%d" % node.port, node.node_id()):
        assert "no-copy" in admin("can-stop", at(node), name, code=1)
    for name in ("", "on", node.node_id()[:5], "one.example:1", "a\r\n+OK"):
        assert "Unknown node, host or zone" in admin("can-stop", at(node), "one", name, code=2)
    admin("can-stop", at(node), code=2)
    assert "single server" in admin("can-stop", at(make_node(cluster_enabled="no").start()), "one", code=2)
    node.kill()
    admin("can-stop", at(node), "one", code=1)


@doctor.remedy("single-point-of-failure", "CLUSTER MEET", "CLUSTER REPLICATE")
@pytest.mark.parametrize("mode", stops.MODES)
def test_the_doctor_removes_the_dependence_on_a_host(make_node: MakeNode, mode: str) -> None:
    primary, replica, _ = nodes = stops.form(make_node, mode, "P0W", "112")
    doctor.write_keys(primary)
    admin("doctor", at(primary))
    admin("doctor", at(primary), "--strict", code=1)
    new = make_node(**{**quorum.SETTINGS, "write_commit": mode, "availability_zone": "zone-3", **stops.on_host(3)})
    nodes.append(new.start())
    doctor.follow(primary, "single-point-of-failure", NEW_PORT=new.port)
    await_that(lambda: linked(new))
    for node in nodes:
        doctor.await_findings(node, "single-point-of-failure", 0)
    clusters.await_voters(nodes)
    stops.crash(primary, replica)
    doctor.expect_keys(new)
