"""After CLUSTER FORGET of a primary, neither its return nor the advice of CLUSTER DOCTOR deletes keys."""

from collections.abc import Callable

import pytest

from conftest import skein_only
from support import clusters, doctor, harness, lost_slots
from support.admin_tool import admin, at
from support.replica_groups import view
from support.waits import poll_until

pytestmark = skein_only
MakeCluster = Callable[..., list[harness.Node]]
MakeNode = Callable[..., harness.Node]
FORGOTTEN_SECONDS = 60  # for which members ignore a forgotten node
TAG = "a"  # in the slots of the last of three primaries


def forget_last_primary(make_cluster: MakeCluster) -> tuple[list[harness.Node], harness.Node]:
    """Returns the remaining primaries, and the forgotten one. That has the highest epoch."""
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
    clusters.await_whole([*remaining, forgotten], timeout=FORGOTTEN_SECONDS / 2)
    doctor.await_findings(forgotten, "node-forgotten", 0)
    doctor.await_findings(remaining[0], "slots-unassigned", 0)
    doctor.expect_keys(forgotten, tag=TAG)


@pytest.mark.slow
@pytest.mark.parametrize("sent_to", ["forgotten", "owner"])
def test_two_owners_of_a_slot_do_not_meet(make_cluster: MakeCluster, make_node: MakeNode, sent_to: str) -> None:
    (owner, other), forgotten = forget_last_primary(make_cluster)
    poll_until(lambda: forgotten.node_id() not in view(other), doctor.PATIENCE)
    owner.call("CLUSTER", "ADDSLOTSRANGE", *harness.spread(3)[2])
    doctor.write_keys(owner, count=7, tag=TAG)
    sender, receiver = (owner, forgotten) if sent_to == "owner" else (forgotten, owner)
    sender.call("CLUSTER", "MEET", "127.0.0.1", receiver.port)
    poll_until(lambda: "with a new data directory" in owner.log_text(), doctor.PATIENCE)
    # Only a node that still claims its slots is told to check who owns them.
    doctor.await_findings(forgotten, "node-forgotten", saying="Check who owns")
    assert forgotten.call("DBSIZE") == doctor.KEYS
    forgotten.terminate()
    renewed = make_node(port=forgotten.port).start()
    owner.call("CLUSTER", "MEET", "127.0.0.1", renewed.port)
    clusters.await_whole([owner, other, renewed])
    doctor.expect_keys(owner, count=7, tag=TAG)


@pytest.mark.slow
@doctor.remedy("shard-down", "CLUSTER BUMPEPOCH")
def test_a_node_that_missed_the_forget_does_not_revive_a_lost_shard(make_cluster: MakeCluster,
                                                                    make_node: MakeNode) -> None:
    *remaining, lost = make_cluster(3)
    absent = make_node().start()
    absent.call("CLUSTER", "MEET", "127.0.0.1", lost.port)
    clusters.await_whole([*remaining, lost, absent])
    lost_id = lost.node_id()
    absent.terminate()
    lost.kill()
    (finding,) = doctor.await_findings(remaining[0], "shard-down")
    doctor.apply(finding)
    (owner,) = [node for node in remaining if node.port == doctor.target(finding)]
    doctor.write_keys(owner, tag=TAG)
    # A restart ends the minute in which a forgotten node is ignored.
    owner.call("SAVE")
    owner.terminate()
    owner.start()
    absent.start()
    poll_until(lambda: lost_id in view(owner), doctor.PATIENCE)
    doctor.expect_keys(owner, tag=TAG)


@pytest.mark.parametrize("heir_is", ["a member", "a member with a replica", "new"])
def test_a_running_primary_that_is_brought_back_loses_no_key_of_either_side(make_node: MakeNode, heir_is: str) -> None:
    *remaining, forgotten, absent = clusters.form((make_node(appendonly="yes") for _ in range(4)), "PPPS")
    doctor.write_keys(forgotten, prefix="old", tag=TAG)
    absent.terminate()
    for node in remaining:
        node.call("CLUSTER", "FORGET", forgotten.node_id())
    heir = remaining[0]
    if heir_is != "a member":
        added = make_node(appendonly="yes").start()
        clusters.introduce(heir, [added])
        remaining.append(added)
        poll_until(lambda: view(added).keys() == view(remaining[0]).keys(), doctor.PATIENCE)
        if heir_is == "new":
            heir = added
        else:
            clusters.replicate(added, heir)
    heir.call("CLUSTER", "ADDSLOTSRANGE", *harness.spread(3)[2])
    doctor.write_keys(heir, count=7, prefix="new", tag=TAG)
    # A restart ends the minute in which a forgotten node is ignored.
    for node in reversed(remaining):
        node.terminate()
    clusters.await_whole([node.start() for node in [*remaining, absent]] + [forgotten])
    doctor.expect_keys(heir, count=7, tag=TAG)
    poll_until(lambda: forgotten.call("DBSIZE") == 0, doctor.PATIENCE)
    admin("restore", *lost_slots.files(forgotten), at(heir), "--merge")
    doctor.expect_keys(heir, count=doctor.KEYS + 7, tag=TAG)
