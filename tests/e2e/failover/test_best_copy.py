"""Before it serves, a new primary has the best version of each log among the replicas that it can reach."""

import os
import signal
from collections.abc import Callable
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.clusters import join
from support.harness import Node
from support.migrations import tags_of
from support.replicas import caught_up, linked, replication
from support.waits import await_that
from support.wire import Wire

pytestmark = [skein_only, pytest.mark.slow]
Make = Callable[..., Node]
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")
TAGS = tags_of(range(2))  # one for each storage shard
KEYS = 50
WIRES: dict[Node, Wire] = {}  # to each node


class Shard:
    """A primary and its replicas. All replication passes through wires."""

    def __init__(self, make_node: Make, primaries: int = 1, binaries: tuple[str | None, ...] = (None, None),
                 **directives: Any) -> None:
        options = {"client_loops": 2, "storage_shards": 2, "appendonly": "yes", "cluster_node_timeout": 15000,
                   "cluster_allow_replica_migration": "no", **directives}

        def make(binary: str | None = None) -> Node:
            port = harness.free_port()
            wire = Wire(port)
            node = make_node(port=port, cluster_announce_port=wire.port, cluster_announce_bus_port=port + 10000,
                             binary=binary, **options)
            WIRES[node] = wire
            return node

        nodes = [make() for _ in range(primaries)]
        clusters.form(nodes)
        self.primary, *self.voters = nodes
        self.replicas = [join(nodes, make(binary), self.primary) for binary in binaries]
        for node in nodes:
            await_that(lambda: len(node.call("CLUSTER", "REPLICAS", self.primary.node_id())) == len(binaries))
        if primaries > 1:
            clusters.await_voters(nodes)
        await_that(lambda: serves(self.primary))
        for index in range(2):
            write(self.primary, index, "common", copies=len(binaries))

    def stall(self, replica: Node, index: int) -> None:
        WIRES[self.primary].stalled.append((replica.node_id(), index))

    def split(self, size: int = 10) -> None:
        """Puts each of two replicas ahead in one log."""
        for index, replica in enumerate(self.replicas):
            self.stall(replica, index)
            write(self.primary, index, "split", size=size)


def write(node: Node, index: int, prefix: str, copies: int = 1, size: int = 10) -> None:
    with node.client() as client:
        replies = client.pipeline([("SET", f"{prefix}{i}{TAGS[index]}", "x" * size) for i in range(KEYS)])
        assert replies == [b"OK"] * KEYS and client.call("WAIT", copies, 0) >= copies


def count(node: Node, prefix: str) -> int:
    return len(node.call("KEYS", prefix + "*"))


def serves(node: Node) -> bool:
    return replication(node)["role"] == "master" and node.call("DEL", TAGS[0]) == 0


def take_over(node: Node) -> None:
    assert node.call("CLUSTER", "FAILOVER", "TAKEOVER") == b"OK"
    await_that(lambda: replication(node)["role"] == "master", node.log_text)


def await_following(replica: Node, primary: Node) -> None:
    await_that(lambda: replication(replica)["master_port"] == str(WIRES[primary].port) and linked(replica))
    caught_up(primary, replica)


@pytest.mark.parametrize("fault", [pytest.param(Node.kill, marks=pytest.mark.core), Node.freeze])
def test_an_election_keeps_the_writes_that_wait_has_confirmed(make_node: Make, fault: Callable[[Node], None]) -> None:
    shard = Shard(make_node, primaries=3, cluster_node_timeout=4000)
    shard.split()
    fault(shard.primary)
    await_that(lambda: any(map(serves, shard.replicas)))
    other, winner = sorted(shard.replicas, key=serves)
    assert count(winner, "split") == 2 * KEYS
    await_following(other, winner)
    assert count(other, "split") == 2 * KEYS and not list(other.folder.glob("lost-records-*"))


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_records_beyond_the_backlog_are_fetched(make_node: Make, appendonly: str) -> None:
    shard = Shard(make_node, appendonly=appendonly, repl_backlog_size=16384)
    shard.split(size=20000)
    shard.primary.kill()
    take_over(shard.replicas[0])
    assert shard.replicas[0].call("DBSIZE") == 4 * KEYS


def test_a_transaction_is_fetched_from_two_logs(make_node: Make) -> None:
    shard = Shard(make_node)
    shard.stall(shard.replicas[0], 1)
    shard.primary.call("EVAL", "for _, tag in ipairs(ARGV) do redis.call('SET', 'both' .. tag, 1) end", 0, *TAGS)
    write(shard.primary, 0, "later")
    shard.primary.kill()
    take_over(shard.replicas[0])
    assert (count(shard.replicas[0], "both"), count(shard.replicas[0], "later")) == (2, KEYS)


def test_a_paused_replica_gives_its_records(make_node: Make) -> None:
    shard = Shard(make_node)
    shard.split()
    shard.primary.kill()
    shard.replicas[1].call("CLIENT", "PAUSE", 600000, "ALL")
    take_over(shard.replicas[0])
    assert count(shard.replicas[0], "split") == 2 * KEYS
    shard.replicas[1].kill()


@pytest.mark.parametrize("busy", [0, 1])
def test_an_endless_script_on_a_replica_gives_way(make_node: Make, busy: int) -> None:
    shard = Shard(make_node, primaries=3, cluster_node_timeout=4000, busy_reply_threshold=100)
    shard.replicas[1].call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    shard.split()
    with shard.replicas[busy].client() as reader:
        reader.send("EVAL_RO", "while true do end", 0)
        await_that(lambda: "others get BUSY" in shard.replicas[busy].log_text())
        shard.primary.kill()
        with pytest.raises(resp.Error, match="the failover needs this replica"):
            reader.reply()
    await_that(lambda: serves(shard.replicas[0]))
    assert count(shard.replicas[0], "split") == 2 * KEYS


def test_a_frozen_replica_does_not_prevent_the_promotion(make_node: Make) -> None:
    shard = Shard(make_node, cluster_node_timeout=4000, cluster_replica_no_failover="yes")
    shard.split()
    shard.primary.kill()
    shard.replicas[1].freeze()
    take_over(shard.replicas[0])
    assert count(shard.replicas[0], "split") == KEYS


def test_a_snapshot_that_stalls_leaves_the_winner_its_own_data(make_node: Make) -> None:
    shard = Shard(make_node, cluster_node_timeout=4000, cluster_replica_no_failover="yes", appendonly="no",
                  repl_backlog_size=16384, repl_diskless_load="flushdb", rdbcompression="no")
    winner, source = shard.replicas
    shard.split(size=20000)
    shard.primary.kill()
    WIRES[source].limit = 10000
    take_over(winner)
    assert "could not be fetched" in winner.log_text() and winner.call("DBSIZE") == 3 * KEYS


@pytest.mark.core
def test_a_winner_cannot_be_emptied_while_it_fetches(make_node: Make) -> None:
    shard = Shard(make_node)
    winner, other = shard.replicas
    shard.primary.kill()
    WIRES[other].stalled.append((winner.node_id(), 0))
    with winner.client() as client:
        client.send("CLUSTER", "FAILOVER", "TAKEOVER")
        await_that(lambda: "asking the" in winner.log_text())
        for command in (("RESET",), ("REPLICATE", "NO", "ONE")):
            with pytest.raises(resp.Error):
                winner.call("CLUSTER", *command)
        WIRES[other].cut()
        await_that(lambda: replication(winner)["role"] == "master", winner.log_text)
    assert count(winner, "common") == 2 * KEYS


@pytest.mark.parametrize("appendonly", [pytest.param("yes", marks=pytest.mark.core), "no"])
def test_the_flush_of_a_replica_that_is_reset_is_not_fetched(make_node: Make, appendonly: str) -> None:
    shard = Shard(make_node, appendonly=appendonly, repl_backlog_size=16384)
    winner, source = shard.replicas
    shard.split(size=20000)
    shard.primary.kill()
    WIRES[source].held = b"whole"  # the request for records, but not the inquiry
    with winner.client() as client:
        client.send("CLUSTER", "FAILOVER", "TAKEOVER")
        await_that(lambda: "is ahead of this primary" in winner.log_text())
        assert source.call("CLUSTER", "RESET") == b"OK"
        WIRES[source].held = None
        await_that(lambda: replication(winner)["role"] == "master", winner.log_text)
    assert count(winner, "common") == 2 * KEYS


def begin_to_stop(node: Node) -> None:
    node.process.terminate()
    await_that(lambda: "waiting for the failover" in node.log_text() or node.process.poll() is not None)


@pytest.mark.parametrize("stopped, no_failover", [pytest.param(0, "no", marks=pytest.mark.core), (0, "yes"),
                                                  pytest.param(1, "no", marks=pytest.mark.core)])
def test_a_shutdown_during_the_fetch_loses_nothing(make_node: Make, stopped: int, no_failover: str) -> None:
    shard = Shard(make_node, cluster_node_timeout=60000, shutdown_timeout=600, cluster_replica_no_failover=no_failover)
    winner, source = shard.replicas
    shard.split()
    shard.primary.kill()
    WIRES[source].held = b"whole"  # the request for records, but not the inquiry
    winner.call("CLUSTER", "FAILOVER", "TAKEOVER")
    await_that(lambda: "is ahead of this primary" in winner.log_text())
    begin_to_stop(shard.replicas[stopped])
    WIRES[source].held = None
    assert shard.replicas[stopped].wait() == 0
    await_that(lambda: count(shard.replicas[1 - stopped], "split") == 2 * KEYS, shard.replicas[stopped].log_text)


def test_a_shutdown_before_the_election_loses_nothing(make_node: Make) -> None:
    shard = Shard(make_node, primaries=3, cluster_node_timeout=4000, shutdown_timeout=600,
                  cluster_replica_no_failover="yes")
    other, source = shard.replicas
    shard.split()
    shard.primary.kill()
    await_that(lambda: "has failed" in source.log_text())
    shard.voters[0].freeze()  # no election can be won
    source.call("CONFIG", "SET", "cluster-replica-no-failover", "no")
    await_that(lambda: b"myself,slave " in source.call("CLUSTER", "NODES"))
    begin_to_stop(source)
    shard.voters[0].process.send_signal(signal.SIGCONT)
    assert source.wait() == 0
    assert count(other, "split") == 2 * KEYS


@pytest.mark.parametrize("options", [(), ("NOW",)])
def test_the_wait_for_a_failover_is_limited(make_node: Make, options: tuple[str, ...]) -> None:
    shard = Shard(make_node, cluster_node_timeout=600000, shutdown_timeout=600 if options else 1)
    winner, source = shard.replicas
    shard.split()
    shard.primary.kill()
    WIRES[source].held = b"whole"
    winner.call("CLUSTER", "FAILOVER", "TAKEOVER")
    await_that(lambda: "is ahead of this primary" in winner.log_text())
    with source.client() as client:
        client.send("SHUTDOWN", *options)
        assert source.wait() == 0
    WIRES[source].held = None
    assert "shutting down during a failover" in source.log_text()


def test_a_winner_that_crashes_asks_again(make_node: Make) -> None:
    shard = Shard(make_node)
    winner = shard.replicas[0]
    shard.split()
    shard.primary.kill()
    winner.terminate()
    winner.environment["SKEIN_KILL_AT"] = "ask.answered"
    with winner.start().client() as client:
        client.send("CLUSTER", "FAILOVER", "TAKEOVER")
        assert winner.wait() == -signal.SIGKILL
    del winner.environment["SKEIN_KILL_AT"]
    winner.start()
    await_that(lambda: replication(winner)["role"] == "master", winner.log_text)
    assert count(winner, "split") == 2 * KEYS


def test_the_writes_of_a_later_primary_outrank_a_longer_log(make_node: Make) -> None:
    shard = Shard(make_node, primaries=3, binaries=(None,) * 3, cluster_node_timeout=4000,
                  cluster_replica_no_failover="yes")
    stale, second, current = shard.replicas
    for replica in (second, current):
        shard.stall(replica, 0)
    write(shard.primary, 0, "abandoned", size=1000)
    shard.primary.kill()
    stale.terminate()
    take_over(second)
    await_following(current, second)
    await_that(lambda: serves(second))
    write(second, 0, "later")
    WIRES[second].cut()
    stale.start()
    await_that(lambda: replication(stale)["master_port"] == str(WIRES[second].port))
    second.kill()
    take_over(stale)
    assert (count(stale, "later"), count(stale, "abandoned")) == (KEYS, 0)
    assert list(stale.folder.glob("lost-records-*"))


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE; run ops/test --only upgrade")
def test_records_are_fetched_from_the_previous_release(make_node: Make) -> None:
    shard = Shard(make_node, binaries=(None, PREVIOUS))
    shard.split()
    shard.primary.kill()
    take_over(shard.replicas[0])
    assert count(shard.replicas[0], "split") == 2 * KEYS
