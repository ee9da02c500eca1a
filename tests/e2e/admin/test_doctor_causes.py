"""CLUSTER DOCTOR and skein-admin report a lost zone, host or node as one finding."""

import os
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, doctor, formation, harness
from support.admin_tool import Factory, admin, admin_json, at
from support.stateful_set import KEYS, PATIENCE, Pods
from support.waits import await_that

pytestmark = skein_only
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")
SHARED = {"cluster_shared_state": "yes", "cluster_secret": "0123456789abcdef"}


def groups(node: harness.Node) -> list[dict[str, Any]]:
    """Without the note that depends on the number of storage shards."""
    found = map(formation.pairs, node.call("CLUSTER", "DOCTOR", "GROUPED"))
    return [group for group in found if group["code"] != b"many-storage-shards"]


def await_groups(node: harness.Node, *expected: str) -> None:
    def lines() -> list[str]:
        return [(b"%s (%s): %s" % (one["severity"], one["code"], one["text"])).decode() for one in groups(node)]

    await_that(lambda: lines() == list(expected), lambda: groups(node), PATIENCE)


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["replica", "quorum"])
def test_a_lost_zone_is_one_finding_until_its_nodes_restart(make_node: Factory, mode: str) -> None:
    pods = Pods(make_node, zones="aabbcc", write_commit=mode, **SHARED)
    observer, lost = pods.nodes[0], pods.nodes[4:]
    await_groups(observer)
    for node in lost:
        node.kill()
    text = "Zone c is unreachable: pod-4 (%s) and pod-5 (%s)" % (at(lost[0]), at(lost[1]))
    line = "risk (zone-unreachable): " + text
    await_groups(observer, line)

    assert {one[b"cause"].decode() for one in doctor.await_findings(observer, "node-down", 2)} == {text}
    report = admin_json("doctor", at(observer), "--strict", code=1)
    assert [one["code"] for one in report["findings"]].count("node-down") == 2
    assert all(one in report["findings"] for one in report["groups"][0]["consequences"])
    said = admin("doctor", at(observer))
    assert said.startswith(line) and "\n    risk (node-down): " in said and "0 problems, 1 risk " in said
    assert "CLUSTER FORGET" not in said and "CLUSTER FORGET" in admin("doctor", at(observer), "--verbose")
    said = admin("status", at(observer), code=1)
    assert line in said and "pod-4 in zone c" in said and "linking" not in said

    observer.kill()
    await_groups(observer.start(), line)
    down = [node for node in admin_json("status", at(observer), code=1)["nodes"] if node["state"] == "down"]
    assert sorted((node["name"], node["zone"]) for node in down) == [("pod-4", "c"), ("pod-5", "c")]

    for node in lost:
        node.start()
    pods.await_whole()
    pods.wait(lambda: not any(group["nodes"] for group in groups(observer)) and pods.keys() == KEYS)


@pytest.mark.slow
def test_a_lost_node_and_then_its_host(make_node: Factory) -> None:
    observer, first, second = nodes = [
        make_node(cluster_announce_machine=name[0], cluster_announce_human_nodename=name, **SHARED).start()
        for name in ("a1", "b1", "b2")]
    clusters.form(nodes)
    first.kill()
    await_that(lambda: groups(observer)[0]["text"].decode() == "Node b1 (%s) is unreachable" % at(first))
    second.kill()
    doctor.await_findings(observer, "shared-state", saying="gone for good")
    await_groups(observer,
                 "problem (host-unreachable): Host b is unreachable: b1 (%s) and b2 (%s)" % (at(first), at(second)),
                 "risk (no-replica): No working replica for " + at(observer))
    assert "      May lose: ALL KEYS" in admin("doctor", at(observer), code=1)
    for words in (["GROUP"], ["GROUPED", "GROUPED"]):
        with pytest.raises(resp.Error, match="syntax"):
            observer.call("CLUSTER", "DOCTOR", *words)


def test_status_shows_no_slots_of_an_unsharded_cluster(make_node: Factory) -> None:
    node = make_node(cluster_sharding="no", cluster_bootstrap="yes").start()
    node.await_state("ok")
    said = admin("status", at(node))
    assert "primary" in said and "slots" not in said and "16383" not in said


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="SKEIN_PREVIOUS_NODE is not set")
def test_the_findings_of_the_previous_release_are_shown(make_node: Factory) -> None:
    node = make_node(binary=PREVIOUS, cluster_bootstrap="yes").start()
    node.await_state("ok")
    assert "risk (no-replica)" in admin("doctor", at(node))
