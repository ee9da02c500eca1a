"""The runbook for a backfill that is paused at maxmemory."""

import pytest

from conftest import skein_only
from support import backfills, doctor, runbooks, unsharded
from support.outages import fill_in
from support.quorum_trio import Factory

pytestmark = [skein_only, pytest.mark.slow]


@pytest.mark.parametrize("drop", [False, True], ids=["make room", "drop the index"])
def test_backfill_paused(make_node: Factory, make_sandbox: Factory, drop: bool) -> None:
    node, sandbox = unsharded.form(make_node, cluster_node_timeout=15000, write_commit="memory")[0], make_sandbox()
    page = fill_in(runbooks.Page("backfill-paused"), NODE_PORT=node.port, PRIMARY_PORT=node.port, INDEX_NAME="large",
                   NEW_LIMIT="1gb")
    backfills.pause(node, "large")
    assert page.quotes(doctor.await_findings(node, "backfill-paused")[0][b"text"].decode())
    page.run(sandbox)
    end = page.skip(0 if drop else 1)
    page.run(sandbox)
    page.skip_to(end)
    page.finish()
    doctor.await_findings(node, "backfill-paused", 0)
    if drop:
        assert node.call("FT._LIST") == []
    else:
        backfills.await_complete(node, "large")
    assert node.call("DBSIZE") == backfills.DOCUMENTS
