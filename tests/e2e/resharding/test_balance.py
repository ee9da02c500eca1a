"""cluster-auto-balance and CLUSTER DRAIN."""

from typing import Callable

import pytest

import process
import resp
from conftest import skein_only
from support import clusters, formation, harness, scaled
from support.balancing import await_status, status
from support.waits import poll_until

pytestmark = [skein_only, pytest.mark.slow]
MakeNode = Callable[..., harness.Node]


def test_from_three_primaries_to_six_and_back(make_node: MakeNode) -> None:
    nodes = [make_node(cluster_auto_balance="yes", cluster_auto_balance_delay=60000, hz=100).start() for _ in range(6)]
    old, new = nodes[:3], nodes[3:]
    clusters.form(old)
    scaled.fill(old)
    for node in old + new:
        node.call("CONFIG", "RESETSTAT")
    with scaled.counting(old[0]):
        for node in new:
            node.call("CLUSTER", "MEET", "127.0.0.1", old[0].port)
        poll_until(lambda: all(status(node)["joining_primaries"].count(",") == 2 for node in old), 30)
        assert not any(map(scaled.slots, new))
        refused = harness.run([harness.ROOT / "ops" / "rebalance", "127.0.0.1:%d" % old[0].port], check=False)
        assert "is receiving slots through cluster-auto-balance" in refused.stdout
        for node in nodes:
            node.call("CONFIG", "SET", "cluster-auto-balance-delay", 0)
        await_status(old[0], joining_primaries="")
        scaled.await_even(nodes)

        # What an operator moves afterwards stays there.
        old[0].call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, scaled.slots(old[0])[-1], "NODE", old[1].node_id())
        await_status(old[0], slots="0")
        assert process.holds_for(lambda: not scaled.slots(old[0]) and not status(old[0])["joining_primaries"], 0.7)

        for node in new[1:]:
            assert node.call("CLUSTER", "DRAIN") == b"OK"
        for node in new[1:]:
            await_status(node, state="drained", slots="0")
        scaled.await_even(nodes[1:4])
    assert scaled.errors(nodes) == {"MOVED"}


def test_a_drain_is_cancelled_and_outlives_a_restart_and_a_failover(make_node: MakeNode) -> None:
    nodes = formation.make(make_node, 6, cluster_primaries=3, cluster_balance_rate=100, appendonly="yes", hz=100)
    for node in nodes:
        node.start()
    poll_until(lambda: all(formation.shape(node) == (harness.SLOTS, [1, 1, 1], "ok") for node in nodes), 30)
    primary, *others = [node for node in nodes if scaled.slots(node)]
    replica = next(node for node in nodes if node.info("replication").get("master_port") == str(primary.port))
    scaled.fill([primary, *others])
    with pytest.raises(resp.Error, match="A replica has no slots"):
        replica.call("CLUSTER", "DRAIN")

    primary.call("CLUSTER", "DRAIN")
    await_status(replica, state="draining", waiting_for="slots to move")
    primary.call("CLUSTER", "DRAIN", "CANCEL")
    await_status(replica, state="none", draining_primaries="")

    # The two change places.
    primary.call("CLUSTER", "DRAIN", "NODE")
    await_status(primary, state="draining", waiting_for="another replica to take its place")
    primary.call("CLUSTER", "DRAIN", "CANCEL")
    primary, replica = replica, primary

    primary.call("CLUSTER", "DRAIN")
    primary.kill()
    primary.start().await_state("ok")
    assert status(primary)["state"] == "draining"
    await_status(replica, state="draining")
    poll_until(lambda: replica.info("replication").get("master_link_status") == "up", 30)
    primary.kill()
    replica.call("CONFIG", "SET", "cluster-balance-rate", 0)
    await_status(replica, state="drained")
    scaled.await_even(others)


def test_what_is_refused(single: harness.Node) -> None:
    for command, said in (("CLUSTER DRAIN", "No other primary"), ("CLUSTER DRAIN ALL", "takes SLOTS, NODE"),
                          ("CLUSTER DRAIN NODE 1", "syntax"), ("CONFIG SET cluster-primaries 3", "needs a restart")):
        with pytest.raises(resp.Error, match=said):
            single.call(*command.split())
    assert status(single)["state"] == "none"
