"""CLUSTER FORGET of a dead primary does not delay its replica. bus/tests/forget_test.cc has the exceptions."""

import signal

import pytest

import resp
from conftest import skein_only
from support import stops
from support.quorum import MakeNode
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
LAYOUTS = pytest.mark.parametrize("roles, sharding", [("PPP0", "yes"), ("PW0", "no")])


@LAYOUTS
def test_a_dead_primary_is_forgotten_only_after_the_failover(make_node: MakeNode, roles: str, sharding: str) -> None:
    primary, *voters, replica = nodes = stops.form(make_node, "memory", roles, cluster_sharding=sharding,
                                                   storage_shards=1, cluster_node_timeout=3000)
    forget = ("CLUSTER", "FORGET", primary.node_id())
    primary.kill()
    for voter in voters:
        with pytest.raises(resp.Error, match="before its replica %s.*Wait for the failover" % replica.node_id()):
            voter.call(*forget)
    stops.await_serving(nodes)
    for node in (*voters, replica):
        await_that(lambda: node.call(*forget))  # noqa: B023


@LAYOUTS
def test_quorum_voters_replace_a_primary_that_they_have_forgotten(make_node: MakeNode, roles: str,
                                                                  sharding: str) -> None:
    primary, *voters, replica = nodes = stops.form(make_node, "quorum", roles, cluster_sharding=sharding,
                                                   storage_shards=1, cluster_node_timeout=5000,
                                                   cluster_quorum_timeout=3000)
    gone = primary.node_id()
    replica.freeze()
    primary.kill()
    await_that(lambda: voters[0].call("CLUSTER", "FORGET", gone))

    def forgotten() -> bool:
        return not any(line.startswith(gone.encode())
                       for voter in voters for line in voter.call("CLUSTER", "NODES").splitlines())

    await_that(forgotten)
    replica.process.send_signal(signal.SIGCONT)
    stops.await_serving(nodes)
    assert forgotten()
