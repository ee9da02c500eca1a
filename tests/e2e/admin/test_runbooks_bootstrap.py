"""A node with cluster-bootstrap that has lost its data directory does not serve a second data set."""

import shutil
from collections.abc import Callable
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, doctor, harness, quorum, runbooks
from support.clusters import replicate
from support.http_port import get
from support.outages import fill_in
from support.replicas import linked
from support.waits import await_that

pytestmark = skein_only
Factory = Callable[..., Any]


def assert_stopped(node: harness.Node) -> None:
    for command in (("GET", "b"), ("SET", "b", 1)):
        with pytest.raises(resp.Error, match="CLUSTERDOWN .*wiped-bootstrap-node.md"):
            node.call(*command)
    assert get(node.directives["http_port"], "/readyz")[0] == 503


@pytest.mark.slow
@pytest.mark.parametrize("mode", [pytest.param("quorum", marks=pytest.mark.core), "memory", "disk", "replica"])
@doctor.remedy("bootstrap-conflict")
def test_a_wiped_node_stops_and_rejoins(make_node: Factory, make_sandbox: Factory, mode: str) -> None:
    settings = {"write_commit": mode, "appendonly": "yes", "cluster_allow_reads_when_down": "yes"}
    first = make_node(cluster_bootstrap="yes", http_port=harness.free_port(), **settings).start()
    peers = [make_node(**settings).start() for _ in range(2)]
    for peer in peers:
        clusters.meet(peer, first)
        replicate(peer, first)
    for node in (first, *peers):
        doctor.await_findings(node, "", 0)
    doctor.write_keys(first, replicas=2)
    lost = first.node_id()
    first.kill()
    shutil.rmtree(first.folder)
    first.folder.mkdir()
    (finding,) = doctor.await_findings(first.start(), "bootstrap-conflict")
    assert_stopped(first)
    page = runbooks.Page("wiped-bootstrap-node")
    assert page.quotes(finding[b"text"].decode()) and "wiped-bootstrap-node.md" in first.log_text()
    doctor.apply(finding)

    await_that(lambda: any(peer.info("replication")["role"] == "master" for peer in peers), lambda: quorum.logs(peers))
    primary = next(peer for peer in peers if peer.info("replication")["role"] == "master")
    doctor.await_findings(primary, "node-down", saying="different ID")
    primary.call("CLUSTER", "FORGET", lost)
    first.terminate()
    first.directives["cluster_bootstrap"] = "no"
    first.start()
    assert_stopped(first)

    first.terminate()
    sandbox = make_sandbox()
    page.substitute("/var/lib/skein", str(first.folder))
    page.run(sandbox)
    assert "cluster-bootstrap" not in sandbox.configuration.read_text()
    clusters.meet(first.start(), primary)
    replicate(first, primary)
    await_that(lambda: linked(first) and first.call("DBSIZE") == doctor.KEYS)
    doctor.expect_keys(primary)


def stray_and_address(make_node: Factory) -> tuple[harness.Node, int]:
    """A stopped node that will call this port."""
    gone, stray = make_node(cluster_bootstrap="yes").start(), make_node().start()
    clusters.meet(stray, gone)
    stray.call("CLUSTER", "SAVECONFIG")
    stray.kill()
    gone.kill()
    return stray, gone.port


def test_a_separate_cluster_continues_on_request(make_node: Factory, make_sandbox: Factory) -> None:
    stray, port = stray_and_address(make_node)
    node = make_node(port=port, cluster_bootstrap="yes", appendonly="yes").start()
    doctor.write_keys(node)
    caller = stray.start().node_id()
    doctor.await_findings(node, "bootstrap-conflict", saying="CLUSTER FORGET " + caller)
    page = fill_in(runbooks.Page("wiped-bootstrap-node"), NODE_PORT=port, CALLER_ID=caller)
    page.skip(0)
    page.run(make_sandbox())
    page.finish()
    doctor.expect_keys(node)
    node.kill()
    node.start()
    await_that(lambda: "of another cluster expects" in node.log_text())
    doctor.expect_keys(node)


def test_a_stray_node_does_not_stop_an_established_cluster(make_node: Factory) -> None:
    stray, port = stray_and_address(make_node)
    node = make_node(port=port, cluster_bootstrap="yes").start()
    clusters.meet(make_node().start(), node)
    await_that(lambda: "joined" in node.log_text())
    doctor.write_keys(node)
    stray.start()
    await_that(lambda: "of another cluster expects" in node.log_text())
    doctor.expect_keys(node)
