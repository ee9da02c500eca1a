"""write-commit quorum: a primary that reaches neither its replicas nor most voters releases its clients.

The node timeout is longer than any wait here.
"""

import pytest

import process
from conftest import skein_only
from support import harness, http_port
from support.node_faults import Network
from support.quorum import QUORUM_TIMEOUT_ONLY, await_in_sync, await_value, await_writable, form, logs
from support.unsharded import await_primary, replies
from support.waits import TIMEOUT, await_that

pytestmark = [skein_only, pytest.mark.slow]

SERVING, DOWN = ("ok", 200, 200), ("fail", 503, 503)
each_layout = pytest.mark.parametrize("sharding", ["yes", "no"], ids=["sharded", "unsharded"])


def form_shard(network: Network, replicas: int = 2, spares: int = 0, **directives: object) -> list[harness.Node]:
    nodes = form(lambda **settings: network.make_node(http_port=harness.free_port(), **settings), 1, replicas, spares,
                 storage_shards=1, **QUORUM_TIMEOUT_ONLY, **directives)
    nodes[0].call("SET", "b", "kept")
    await_in_sync(*nodes[:1 + replicas])
    await_health(nodes[0], SERVING)
    return nodes


def health(node: harness.Node) -> tuple[object, ...]:
    return (node.cluster_info()["cluster_state"],
            *(http_port.get(node.directives["http_port"], path)[0] for path in ("/primary", "/readyz")))


def await_health(node: harness.Node, expected: tuple[object, ...]) -> None:
    await_that(lambda: health(node) == expected, lambda: "%s\n%s" % (health(node), logs([node])))


@each_layout
def test_a_waiting_write_is_answered(network: Network, sharding: str) -> None:
    primary, *replicas = nodes = form_shard(network, cluster_sharding=sharding)
    with primary.client() as writer:
        network.separate([primary], replicas)
        writer.send("SET", "b", "unconfirmed")
        successor = await_primary(replicas)
        assert writer.readable(TIMEOUT), logs([primary])
        assert writer.raw_reply().startswith(b"-INDOUBT ")
        if sharding == "no":
            assert writer.at_end()
        else:
            assert writer.call("PING") == b"PONG"
    await_health(primary, DOWN)
    network.heal()
    await_in_sync(*nodes)
    await_value(successor, "b", b"kept")


def test_an_idle_unsharded_primary_closes_its_connections(network: Network) -> None:
    primary, *replicas = form_shard(network, cluster_sharding="no")
    with primary.client(TIMEOUT) as idle, primary.client(TIMEOUT) as subscriber, primary.client(TIMEOUT) as blocked:
        idle.call("PING")
        subscriber.call("SUBSCRIBE", "news")
        blocked.send("BLPOP", "list", 0)
        await_that(lambda: primary.info("clients")["blocked_clients"] == "1")
        network.separate([primary], replicas)
        assert idle.at_end() and subscriber.at_end() and blocked.at_end()


@each_layout
@pytest.mark.parametrize("allow_reads", ["no", "yes"])
def test_an_idle_primary_fails_its_checks_and_stops_local_reads(
        network: Network, sharding: str, allow_reads: str) -> None:
    primary, *replicas = form_shard(network, cluster_sharding=sharding, quorum_reads="local",
                                    cluster_allow_reads_when_down=allow_reads)
    network.separate([primary], replicas)
    await_health(primary, DOWN)
    refusal = "CLUSTERDOWN" if sharding == "yes" else "MASTERDOWN"
    # An unsharded node may still be closing its connections.
    assert await_that(lambda: replies(primary, "GET b")) == [b"kept" if allow_reads == "yes" else refusal]
    assert await_that(lambda: replies(primary, "SET b refused")) == [refusal]


def test_a_minority_of_the_voters_does_not_keep_a_primary_serving(network: Network) -> None:
    primary, *majority, voter = form_shard(network, replicas=1, spares=3)
    network.separate([primary, voter], majority)
    await_writable(majority[0])
    await_health(primary, DOWN)


@each_layout
def test_a_primary_that_was_not_replaced_serves_again(network: Network, sharding: str) -> None:
    primary, *replicas = nodes = form_shard(network, cluster_sharding=sharding, cluster_replica_no_failover="yes")
    network.separate([primary], replicas)
    await_health(primary, DOWN)
    network.heal()
    await_health(primary, SERVING)
    await_writable(primary)
    await_value(primary, "b", b"kept")
    await_in_sync(*nodes)


@pytest.mark.parametrize("lost", ["replica", "voters"])
def test_a_primary_that_reaches_its_replica_or_most_voters_keeps_serving(network: Network, lost: str) -> None:
    primary, replica, *voters = form_shard(network, replicas=1, spares=3)
    network.separate([replica] if lost == "replica" else voters,
                     [primary, *voters] if lost == "replica" else [primary, replica])
    assert process.holds_for(lambda: health(primary) == SERVING, 4), logs([primary])
    assert primary.call("SET", "b", "new") == b"OK"
