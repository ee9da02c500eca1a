"""The runbook for shards that write-commit quorum has stopped."""

import pytest

from conftest import skein_only
from support import doctor, quorum, runbooks
from support.doctor import await_findings
from support.outages import fill_in
from support.quorum_trio import Factory, read
from support.replica_groups import view
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]


def test_stopped_shard(make_trio: Factory, make_sandbox: Factory) -> None:
    (primary, replica, _), sandbox = make_trio(min_replicas_to_write=1), make_sandbox()
    page = fill_in(runbooks.Page("stopped-shard"), PRIMARY_PORT=primary.port, SURVIVOR_PORT=replica.port)
    replica.directives["min_replicas_to_write"] = 0
    replica.kill()
    assert page.quotes(await_findings(primary, "too-few-in-sync")[0][b"text"].decode())
    page.run(sandbox)
    assert read(primary) == b"kept"
    primary.kill()
    replica.start()
    assert page.quotes(await_findings(replica, "no-in-sync-copy")[0][b"text"].decode())
    page.run(sandbox)
    page.finish()
    assert read(replica) == b"kept"
    doctor.expect_keys(replica)


def test_lost_node_leaves_the_shard_protected(make_trio: Factory, make_node: Factory,
                                              make_sandbox: Factory) -> None:
    (lost, survivor, _), sandbox = make_trio(), make_sandbox()
    survivor.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    new = make_node(write_commit="quorum", appendonly="yes").start()
    page = fill_in(runbooks.Page("lost-node"), SURVIVOR_PORT=survivor.port, LOST_ID=lost.node_id(),
                   NEW_HOST="127.0.0.1", NEW_PORT=new.port, PRIMARY_ID=survivor.node_id())
    lost.kill()
    await_findings(survivor, "failover-blocked")
    page.run(sandbox, 2)
    await_findings(survivor, "node-down")
    page.run(sandbox, 2)
    await_that(lambda: survivor.node_id() in view(new))
    page.run(sandbox)
    page.finish()
    assert "cluster_quorum_in_sync_nodes" in page.text
    await_that(lambda: new.node_id() in quorum.field(survivor, "in_sync_nodes"))
    await_findings(survivor, "", 0)
    survivor.kill()
    doctor.expect_keys(new)
