"""The advice of CLUSTER DOCTOR after CLUSTER FORGET of a running primary keeps the keys that the cluster serves."""

from collections.abc import Callable

import pytest

from conftest import skein_only
from support import doctor, harness

pytestmark = skein_only
MakeCluster = Callable[..., list[harness.Node]]
TAG = "a"  # in the slots of the last of three primaries


def forget_last_primary(make_cluster: MakeCluster) -> tuple[list[harness.Node], harness.Node]:
    """Returns the remaining primaries, and the forgotten one. That has the highest epoch, so its claim would win."""
    *remaining, forgotten = make_cluster(3)
    doctor.write_keys(forgotten, tag=TAG)
    remaining[0].call("CLUSTER", "FORGET", forgotten.node_id())
    return remaining, forgotten


@pytest.mark.slow
@doctor.remedy("node-forgotten", "CLUSTER NODES")
def test_slots_that_were_assigned_again_keep_their_new_keys(make_cluster: MakeCluster) -> None:
    remaining, forgotten = forget_last_primary(make_cluster)
    (unassigned,) = doctor.await_findings(remaining[0], "slots-unassigned")
    doctor.apply(unassigned)
    (owner,) = [node for node in remaining if node.port == doctor.target(unassigned)]
    doctor.write_keys(owner, count=7, tag=TAG)
    (finding,) = doctor.await_findings(forgotten, "node-forgotten")
    assert not any(b"MEET" in command for command in finding[b"commands"])
    doctor.apply(finding)
    doctor.expect_keys(owner, count=7, tag=TAG)


@pytest.mark.slow
def test_a_primary_whose_slots_have_no_owner_returns_with_its_keys(make_cluster: MakeCluster) -> None:
    remaining, forgotten = forget_last_primary(make_cluster)
    doctor.await_findings(remaining[0], "slots-unassigned", saying="If the owner was forgotten")
    (finding,) = doctor.await_findings(forgotten, "node-forgotten")
    fix = finding[b"fix"].decode()
    assert doctor.run(fix[fix.index("redis-cli"):]) == "OK"
    doctor.await_findings(forgotten, "node-forgotten", 0)
    doctor.await_findings(remaining[0], "slots-unassigned", 0)
    doctor.expect_keys(forgotten, tag=TAG)
