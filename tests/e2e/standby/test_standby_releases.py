"""The previous release knows nothing of standbys and would accept writes, so it must not get their data."""

import os

import pytest

from conftest import skein_only
from support import clusters, harness, migrations, retention
from support.admin_tool import Factory, admin, at
from support.standbys import KEY, SETTINGS, SLOT, await_same, single_nodes
from support.waits import await_that

PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE", "")
pytestmark = [skein_only, pytest.mark.upgrade,
              pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE; run ops/test --only upgrade")]


def test_a_rollback_needs_a_promotion(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node)
    source.call("SET", KEY, 1)
    start_link(source, standby).stop()
    retention.rewrite(standby)
    standby.terminate()
    standby.binary = PREVIOUS
    assert standby.launch().wait() == 2
    standby.binary = harness.BINARY
    standby.start().await_state("ok")
    admin("promote", at(standby), "--accept-data-loss")
    retention.rewrite(standby)
    standby.terminate()
    standby.binary = PREVIOUS
    standby.start().await_state("ok")
    assert standby.call("INCR", KEY) == 2


def test_an_older_member_gets_no_keys(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node)
    source.call("SET", KEY, 1)
    start_link(source, standby)
    older = clusters.join([standby], make_node(binary=PREVIOUS, **SETTINGS))
    migrations.begin(standby, older, SLOT, SLOT)
    assert "upgrade the target" in migrations.ended(standby)["message"]
    await_that(lambda: older.call("CLUSTER", "REPLICATE", standby.node_id()))
    await_that(lambda: "cannot be part of a standby cluster" in older.log_text())
    assert older.call("DBSIZE") == 0
    older.terminate()
    older.binary = harness.BINARY
    older.start()
    source.call("SET", KEY, 2)
    await_same([source], [standby])
    await_that(lambda: older.call("DBSIZE") == 1)
