"""Operator commands and unequal settings during failures: a slot has one writer, and gets one again where that is safe.

The simulator covers partitions (bus/engine/testdata); these tests show the same rules on real nodes.
"""

import signal
import time

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.clusters import replicate
from support.outages import KEYS, PATIENCE, Factory, await_writable, fill
from support.replica_groups import await_agreed, make_groups as make_groups_fixture, view
from support.replicas import linked
from support.waits import poll_until

pytestmark = [skein_only, pytest.mark.slow]
make_groups = make_groups_fixture


@pytest.mark.core
def test_an_election_waits_for_the_longer_lease_of_the_primary(make_groups: Factory) -> None:
    groups = make_groups((1, 0, 0), cluster_node_timeout=1000)
    primary, (replica,) = groups[0]
    primary.call("CONFIG", "SET", "cluster-node-timeout", 15000)
    primary.call("CLUSTER", "SAVECONFIG")
    fill(groups)
    primary.freeze()
    frozen = time.monotonic()
    await_writable(replica, "b")
    # The primary renews its lease every five seconds, so about ten were left.
    assert time.monotonic() - frozen > 5


@pytest.mark.core
def test_setslot_raises_an_epoch_only_with_a_majority(make_groups: Factory) -> None:
    groups = make_groups((1, 1, 1), cluster_replica_no_failover="yes")
    fill(groups)
    target, other, source = sorted((primary for primary, _ in groups),
                                   key=lambda node: int(node.cluster_info()["cluster_my_epoch"]))
    slot, epoch = int(view(source)[source.node_id()][2][0].split("-")[0]), target.cluster_info()["cluster_my_epoch"]
    target.call("CLUSTER", "SETSLOT", slot, "IMPORTING", source.node_id())
    assign = ("CLUSTER", "SETSLOT", slot, "NODE", target.node_id())
    for node in (source, other):
        node.freeze()
    with pytest.raises(resp.Error, match="TRYAGAIN no majority"):
        target.call(*assign)
    assert target.cluster_info()["cluster_my_epoch"] == epoch

    for node in (source, other):
        node.process.send_signal(signal.SIGCONT)
    target.await_state("ok")
    assert target.call(*assign) == b"OK"
    poll_until(lambda: not view(other)[source.node_id()][2][0].startswith("%d-" % slot), PATIENCE)


@pytest.mark.core
def test_force_on_a_lone_pair_is_refused_with_the_way_out(make_groups: Factory) -> None:
    ((primary, (replica,)),) = make_groups((1,))
    primary.kill()
    with pytest.raises(resp.Error, match="use CLUSTER FAILOVER TAKEOVER"):
        replica.call("CLUSTER", "FAILOVER", "FORCE")


def test_one_takeover_restores_the_majority_that_elects_the_other_replica(make_groups: Factory) -> None:
    groups = make_groups((1, 1, 0), cluster_replica_validity_factor=0)
    fill(groups)
    for primary, _ in groups[:2]:
        primary.kill()
    groups[2][0].await_state("fail")
    groups[0][1][0].call("CLUSTER", "FAILOVER", "TAKEOVER")
    for key, (_, (replica,)) in zip(KEYS, groups[:2]):
        await_writable(replica, key)
        assert replica.call("GET", key) == b"kept"


@pytest.mark.parametrize("victim", ["source", "target"])
def test_a_primary_dies_as_the_second_shard_takes_its_first_slots(make_groups: Factory, make_node: Factory,
                                                                  victim: str) -> None:
    groups = make_groups((2,))
    fill(groups)
    source, replicas = groups[0]
    target, *followers = [make_node().start() for _ in range(3)]
    for node in (target, *followers):
        clusters.meet(node, source)
    for node in followers:
        poll_until(lambda: target.node_id() in view(node), PATIENCE)
        replicate(node, target)
        poll_until(lambda: linked(node), PATIENCE)
    nodes = [source, *replicas, target, *followers]
    await_agreed(nodes)
    slot, deadline = harness.key_slot("b"), time.monotonic() + PATIENCE
    with target.client() as client:
        source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target.node_id())
        # The window lasts for milliseconds, so this polls without a pause.
        while not any(b"myself" in line and line.endswith(b" %d" % slot)
                      for line in client.call("CLUSTER", "NODES").splitlines()):
            assert time.monotonic() < deadline
    dead = source if victim == "source" else target
    dead.kill()

    def serves(node: harness.Node) -> bool:
        try:
            return bool(node.call("APPEND", "b", "") == len("kept"))
        except resp.Error:
            return False

    poll_until(lambda: any(serves(node) for node in nodes if node is not dead), PATIENCE)
