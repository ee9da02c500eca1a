"""The doctor's findings about whole databases, and their remedies."""

import signal

import pytest

from conftest import skein_only
from support import clusters, doctor, harness, http_port
from support.admin_tool import Factory, admin, at
from support.waits import await_that
from support.whole_tools import WHOLE, make_whole, write

pytestmark = [skein_only, pytest.mark.slow]


@doctor.remedy("whole-database-large", "CONFIG SET maxmemory")
def test_the_warning_comes_while_writes_still_succeed(make_cluster: Factory) -> None:
    port = harness.free_port()
    (node,) = make_cluster(1, maxmemory="32mb", repl_backlog_size="64kb", appendonly="no", http_port=port)
    doctor.write_keys(node)
    make_whole(node, 1)
    megabyte = ["RPUSH queue " + "x" * 10000] * 100
    write(node, WHOLE + 1, *megabyte * 15)
    assert doctor.findings(node, "whole-database-large") == []
    write(node, WHOLE + 1, *megabyte * 10)
    doctor.await_findings(node, "whole-database-large")
    write(node, WHOLE + 1, *megabyte)
    await_that(lambda: "whole-database-large" in str(http_port.metrics(port).get("skein_doctor_findings")),
               lambda: doctor.findings(node), doctor.PATIENCE)
    doctor.follow(node, "whole-database-large", NEW_LIMIT="64mb")
    doctor.await_findings(node, "whole-database-large", count=0)
    doctor.expect_keys(node)


@doctor.remedy("database-keys-unreachable", "CLUSTER DATABASE")
def test_keys_from_an_older_snapshot_are_recovered(make_cluster: Factory) -> None:
    (node,) = make_cluster(1, appendonly="no")
    doctor.write_keys(node)
    node.call("SAVE")
    node.call("FLUSHDB")
    make_whole(node, 0)
    assert at(node) in admin("status", at(node))
    node.kill()
    node.start()
    doctor.follow(node, "database-keys-unreachable")
    doctor.expect_keys(node)
    doctor.await_findings(node, "database-keys-unreachable", count=0)


@doctor.remedy("database-change-pending")
def test_a_change_names_the_member_that_it_waits_for(make_cluster: Factory) -> None:
    first, second = make_cluster(2, cluster_node_timeout=60000)
    doctor.write_keys(first)
    make_whole(first, 2)
    second.freeze()
    try:
        first.call("CLUSTER", "DATABASE", 1, "WHOLE")
        doctor.apply(doctor.await_findings(first, "database-change-pending", saying="waits for " + at(second))[0])
    finally:
        second.process.send_signal(signal.SIGCONT)
    doctor.await_findings(first, "database-change-pending", count=0)
    doctor.expect_keys(first)


@doctor.remedy("whole-database-unsupported")
def test_a_new_member_has_too_few_databases(make_cluster: Factory, make_node: Factory) -> None:
    (first,) = nodes = make_cluster(1)
    doctor.write_keys(first)
    make_whole(first, 5)
    new = clusters.join(nodes, make_node(databases=5))
    doctor.apply(doctor.await_findings(first, "whole-database-unsupported", saying="at least 6")[0])
    # A node that is killed before it has saved the other members starts alone.
    new.call("CLUSTER", "SAVECONFIG")
    new.kill()
    new.directives["databases"] = 6
    new.start()
    clusters.await_whole(nodes)
    doctor.await_findings(new, "whole-database-unsupported", count=0)
    doctor.expect_keys(first)
