"""write-commit quorum: writes wait neither for the node timeout nor for a replica to reload its data."""

import contextlib
import signal

import pytest

import process
from conftest import skein_only
from support import harness
from support.node_faults import Network, with_wires
from support.quorum import (PATIENT, QUORUM_TIMEOUT_ONLY, MakeNode, await_in_sync, await_value, await_writable, field,
                            form, logs)
from support.replicas import caught_up
from support.unsharded import await_primary
from support.waits import TIMEOUT, await_that
from support.wire import Wire

pytestmark = [skein_only, pytest.mark.slow]

UNSHARDED = {"cluster_sharding": "no", "storage_shards": 1}


def read_copy(node: harness.Node, keys: list[str]) -> set[object]:
    """The distinct values of these keys on a primary or a replica."""
    with node.client() as client:
        client.call("READONLY")
        return {client.call("GET", key) for key in keys}


def test_the_winner_fetches_the_records_of_a_replica_that_is_ahead(make_node: MakeNode) -> None:
    wires: list[Wire] = []
    primary, winner, ahead = form(with_wires(make_node, wires), 1, 2, min_replicas_to_write=1, **PATIENT)
    ahead.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    keys = ["key%d" % index for index in range(12)]  # enough for both storage shards
    for key in keys:
        primary.call("SET", key, "old")
    wires[0].stalled = [(winner.node_id(), shard) for shard in range(2)]
    with contextlib.ExitStack() as stack:
        for key in keys:
            writer = stack.enter_context(primary.client())
            writer.send("SET", key, "new")
        await_that(lambda: read_copy(ahead, keys) == {b"new"})
        assert not writer.readable(0.2)
        assert read_copy(winner, keys) == {b"old"}
        logged = len(ahead.log_text())
        primary.kill()
    await_writable(winner)
    await_in_sync(winner, ahead)
    assert "truncated" not in ahead.log_text()[logged:]
    assert winner.info("stats")["sync_full"] == "0"
    assert read_copy(winner, keys) == await_that(lambda: read_copy(ahead, keys)) == {b"new"}


def test_a_quick_restart_of_the_primary_does_not_block_the_failover(make_node: MakeNode) -> None:
    """The healthy replica needs the vote of the restarted primary."""
    primary, healthy, silent = nodes = form(make_node, 1, 2, **UNSHARDED, **QUORUM_TIMEOUT_ONLY)
    primary.call("SET", "b", "kept")
    await_in_sync(*nodes)
    silent.freeze()
    assert process.holds_for(lambda: field(primary, "in_sync") == "3", 1)
    primary.kill()
    await_value(await_primary([primary.start(), healthy]), "b", b"kept")


@pytest.mark.parametrize("replicas, required", [(1, 0), (1, 1), (2, 0)])
def test_stalled_replication_connections_are_replaced(make_node: MakeNode, replicas: int, required: int) -> None:
    """The old connections never recover. If the replica is required, only a new one can complete the write."""
    wires: list[Wire] = []
    nodes = form(with_wires(make_node, wires), 1, replicas, 2 - replicas, min_replicas_to_write=required,
                 repl_timeout=3600, **QUORUM_TIMEOUT_ONLY)
    primary, *followers = nodes[:1 + replicas]
    primary.call("SET", "b", "old")
    await_in_sync(primary, *followers)
    wires[0].dead = wires[0].links()
    with primary.client() as writer:
        writer.send("SET", "b", "new")
        assert writer.readable(TIMEOUT), logs(nodes)
        assert writer.reply() == b"OK"
    assert wires[0].has_held.is_set()
    for replica in followers:
        caught_up(primary, replica)
    await_in_sync(primary, *followers)


def test_a_frozen_successor_does_not_hold_writes(network: Network) -> None:
    primary, successor, _ = nodes = form(network.make_node, 1, 2, **UNSHARDED, **QUORUM_TIMEOUT_ONLY)
    with primary.client() as writer, successor.client() as operator:
        # The successor's request arrives, but the answer does not, so it cannot be elected before it freezes.
        network.cut([primary], [successor])
        left = harness.within(4.9)  # After five seconds, any planned failover is abandoned.
        operator.call("CLUSTER", "FAILOVER")
        await_that(lambda: "commands are held" in primary.log_text(), lambda: logs(nodes))
        successor.freeze()
        writer.send("SET", "b", "kept")
        assert writer.readable(left()), logs([primary])
        assert writer.reply() == b"OK"
    network.heal()
    successor.process.send_signal(signal.SIGCONT)
    await_in_sync(*nodes)
    await_that(lambda: await_primary(nodes).call("GET", "b") == b"kept", lambda: logs(nodes))
