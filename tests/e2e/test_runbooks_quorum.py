"""The runbook for shards that write-commit quorum has stopped."""

import runbooks
from conftest import skein_only
from test_groups import make_groups  # noqa: F401
from test_quorum_status import Factory, make_trio, read  # noqa: F401
from test_runbooks_cluster import await_findings, fill_in

pytestmark = skein_only


def test_stopped_shard(make_trio: Factory, make_sandbox: Factory) -> None:  # noqa: F811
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
