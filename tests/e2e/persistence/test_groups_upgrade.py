"""Consumer groups and idempotent producers beside a node of the previous release, which has neither."""

from __future__ import annotations

import os

import pytest

from conftest import skein_only
from support import clusters, harness
from support.migrations import begin, ended, fill, move, stored
from support.persistence import MakeNode
from support.replicas import linked
from support.waits import await_that

PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")
pytestmark = [skein_only, pytest.mark.legacy,
              pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE; run ops/test --only legacy")]
FEATURES = pytest.mark.parametrize("command", ["XGROUP CREATE ccg g 0 MKSTREAM", "XADD ccg IDMPAUTO p * f v"])


@FEATURES
def test_a_replica_is_refused_and_disturbs_nobody(make_node: MakeNode, command: str) -> None:
    primary = make_node(cluster_enabled="no", appendonly="yes").start()
    replica = make_node(cluster_enabled="no", binary=PREVIOUS).start()
    primary.call(*command.split())
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    await_that(lambda: "upgrade this replica first" in replica.log_text())
    assert primary.info("stats")["sync_full"] == "0"
    assert "older version" not in primary.log_text()
    primary.call("DEL", "ccg")
    await_that(lambda: linked(replica))


@FEATURES
def test_a_migration_fails_before_a_key_moves(make_node: MakeNode, command: str) -> None:
    source, target = nodes = [make_node(storage_shards=2).start(), make_node(binary=PREVIOUS).start()]
    clusters.form(nodes)
    slot = harness.key_slot("ccg")
    others = [slot + 1, slot + 2]
    fill(source, others, 100)
    source.call(*command.split())
    begin(source, target, slot, slot + 2)
    job = ended(source)
    assert job["state"] == "failed" and "runs an older release: upgrade it first" in job["message"]
    ended(target)
    assert stored(target, others) == 0
    assert source.call("TYPE", "ccg") == b"stream"
    move(source, target, *others)
    assert stored(target, others) == 100
