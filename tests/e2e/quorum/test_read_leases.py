"""quorum-reads lease: reads need no round trip, and are not stale."""

import signal
import time

import pytest

import process
import resp
from conftest import skein_only
from support import harness
from support.node_faults import Network
from support.quorum import PATIENT, QUORUM_TIMEOUT_ONLY, MakeNode, await_in_sync, await_verified, form, logs
from support.waits import TIMEOUT, await_that

pytestmark = skein_only

PROBE_BYTES = 24
RENEWAL_SECONDS, LEASE_SECONDS = 0.045, 0.09


def form_shard(make_node: MakeNode, **directives: object) -> list[harness.Node]:
    """A primary, its replica and a voter."""
    nodes = form(make_node, 1, 1, 1, write_commit="in-sync", repl_ping_replica_period=3600, **directives)
    nodes[0].call("SET", "b", "old")
    return nodes


def probes(primary: harness.Node) -> int:
    """If nothing is written, this grows only by the probes on the flows."""
    return int(primary.info("stats")["total_net_repl_output_bytes"]) // PROBE_BYTES


def stays_idle(primary: harness.Node) -> bool:
    before = probes(primary)
    return process.holds_for(lambda: probes(primary) == before, 5 * LEASE_SECONDS)


def overwrite_at_once(node: harness.Node) -> None:
    """Does not pause between its attempts, because the lease is short."""
    deadline = time.monotonic() + TIMEOUT
    with node.client() as client:
        while client.pipeline([("SET", "b", "new")]) != [b"OK"]:
            assert time.monotonic() < deadline, logs([node])


@pytest.mark.core
def test_reads_under_a_lease_send_few_probes_and_an_idle_shard_none(make_node: MakeNode) -> None:
    primary, _, _ = form_shard(make_node, **PATIENT)
    with primary.client() as client:
        assert client.call("CLIENT", "QUORUM-READS") == client.call("CONFIG", "GET", "quorum-reads")[1] == b"lease"
        before, began = probes(primary), time.monotonic()
        for _ in range(1000):
            assert client.call("GET", "b") == b"old"
        # A read that finds the lease expired, as on a busy machine, sends one more.
        allowed = 2 * (time.monotonic() - began) / RENEWAL_SECONDS + 5
        assert 0 < probes(primary) - before <= allowed
        client.call("CLIENT", "QUORUM-READS", "LINEARIZABLE")
        client.call("GET", "b")
        # The last probes may be counted after the reply.
        await_that(lambda: stays_idle(primary), lambda: logs([primary]))
        idle = probes(primary)
        for _ in range(100):
            client.call("GET", "b")
        assert probes(primary) - idle >= 100


@pytest.mark.core
def test_only_reads_use_the_lease_and_only_until_it_ends(make_node: MakeNode) -> None:
    primary, replica, _ = form_shard(make_node, **PATIENT)
    with primary.client() as reader, primary.client() as writer:
        reader.call("GET", "b")
        replica.freeze()
        frozen = time.monotonic()
        writer.send("SETNX", "b", "other")
        while True:
            sent = time.monotonic()
            reader.send("GET", "b")
            if not reader.readable(5 * LEASE_SECONDS):
                break
            assert reader.reply() == b"old" and sent - frozen < LEASE_SECONDS
        assert not writer.readable(0)
        replica.process.send_signal(signal.SIGCONT)
        assert (reader.reply(), writer.reply()) == (b"old", 0)


def test_a_refused_connection_shortens_no_promise(make_node: MakeNode) -> None:
    """A firewall refuses connections in the same way while the primary runs."""
    primary, replica, _ = form_shard(make_node, **QUORUM_TIMEOUT_ONLY)
    leased = time.monotonic()
    assert primary.call("GET", "b") == b"old"
    primary.process.kill()
    overwrite_at_once(replica)
    assert time.monotonic() - leased > LEASE_SECONDS


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["freeze", "partition", "planned", "takeover", "replica-restart"])
def test_no_read_is_stale_after_a_failover(network: Network, fault: str) -> None:
    primary, replica, voter = form_shard(network.make_node, **QUORUM_TIMEOUT_ONLY)
    if fault == "replica-restart":
        replica.kill()
        replica.start()
        await_in_sync(primary, replica)
        await_verified(replica)
    with primary.client() as reader:
        leased = time.monotonic()
        assert reader.call("GET", "b") == b"old"
        if fault == "freeze":
            primary.freeze()
        if fault != "planned":
            network.separate([primary], [replica, voter])
        how = {"planned": [], "takeover": ["TAKEOVER", "ACCEPT-DATA-LOSS"]}.get(fault, ["FORCE"])
        replica.call("CLUSTER", "FAILOVER", *how)
        overwrite_at_once(replica)
        assert time.monotonic() - leased > LEASE_SECONDS
        reader.send("GET", "b")
        primary.process.send_signal(signal.SIGCONT)
        with pytest.raises(resp.Error, match="^(CLUSTERDOWN|MOVED) "):
            reader.reply()
