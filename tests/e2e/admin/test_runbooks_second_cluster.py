"""Two clusters behind the same seeds are reported on both sides until their runbook has been followed."""

import pathlib
from collections.abc import Callable
from typing import Any

import pytest

from conftest import skein_only
from support import doctor, formation, harness, http_port, runbooks
from support.logins import SECRET
from support.outages import fill_in
from support.tls_site import Site
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
Factory = Callable[..., Any]
CODE = "second-cluster"


def alerts(node: harness.Node) -> bool:
    """Whether the node exports the series on which SkeinDoctorProblem fires."""
    series = http_port.metrics(node.directives["http_port"]).get("skein_doctor_findings", {})
    return (("code", CODE), ("severity", "problem")) in series


def await_reports(nodes: list[harness.Node], count: int) -> None:
    for node in nodes:
        doctor.await_findings(node, CODE, count)
    await_that(lambda: all(alerts(node) == bool(count) for node in nodes))


def form_shard(nodes: list[harness.Node]) -> harness.Node:
    """Starts two nodes, and returns their primary."""
    for node in nodes:
        node.directives["http_port"] = harness.free_port()
        node.start()
    await_that(lambda: all(formation.shape(node) == (16384, [1], "ok") for node in nodes))
    return next(node for node in nodes if node.info("replication")["role"] == "master")


@doctor.remedy("second-cluster")
def test_a_cluster_that_formed_during_an_outage_is_dissolved(make_node: Factory, make_sandbox: Factory) -> None:
    nodes = formation.make(make_node, 4, cluster_primaries=1, cluster_replicas=1, cluster_secret=SECRET,
                           appendonly="yes", cluster_replica_no_failover="yes")
    old, new = nodes[:2], nodes[2:]
    kept = form_shard(old)
    doctor.write_keys(kept, replicas=1)
    kept.call("SET", "both", "old")
    for node in old:
        node.kill()
    other = form_shard(new)
    doctor.write_keys(other, prefix="new")
    other.call("SET", "both", "new")
    for node in old:
        node.start()

    await_reports(nodes, 1)
    await_that(lambda: all(formation.known(node, 2) for node in nodes))
    page = fill_in(runbooks.Page("second-cluster"), OTHER_HOST="127.0.0.1", OTHER_PORT=other.port,
                   KEPT_HOST="127.0.0.1", KEPT_PORT=kept.port)
    (finding,) = doctor.findings(kept, CODE)
    assert page.quotes(finding[b"text"].decode()) and finding[b"runbook"] == b"ops/runbooks/second-cluster.md"
    assert any(b"includes 127.0.0.1:%d" % node.port in finding[b"text"] for node in new)
    doctor.apply(finding)

    sandbox = make_sandbox()
    page.substitute("skein-admin", str(harness.admin_binary()))
    page.run(sandbox)
    for node in new:
        node.terminate()
    for node in new:
        on_node = runbooks.Page("second-cluster")
        on_node.substitute("/var/lib/skein", str(node.folder))
        on_node.skip_to(page.next)
        on_node.run(sandbox)
    for count, node in enumerate(new, 3):
        node.start()
        await_that(lambda: formation.known(node, count))  # noqa: B023
    page.skip(0)
    page.run(sandbox)
    await_reports(nodes, 0)
    doctor.expect_keys(kept, 2 * doctor.KEYS)
    assert kept.call("GET", "both") == b"new"


def test_a_wrong_seed_is_reported_on_both_sides_over_tls(
        make_node: Factory, make_sandbox: Factory, tmp_path: pathlib.Path) -> None:
    site = Site(tmp_path / "site")
    nodes = [make_node(cluster_bootstrap="yes", cluster_port=harness.free_port(), http_port=harness.free_port(),
                       **site.directives(harness.free_port(), tls_cluster="yes")).start() for _ in range(2)]
    own, wrong = ("127.0.0.1:%d" % node.directives["cluster_port"] for node in nodes)
    doctor.write_keys(nodes[0])
    nodes[0].call("CONFIG", "SET", "cluster-seeds", wrong)
    await_reports(nodes, 1)

    page = fill_in(runbooks.Page("second-cluster"), NODE_PORT=nodes[0].port, OWN_SEEDS=own)
    page.skip_to(len(page.blocks) - 1)
    page.run(make_sandbox())
    page.finish()
    await_reports(nodes, 0)
    assert all(formation.known(node, 1) for node in nodes)
    doctor.expect_keys(nodes[0])
