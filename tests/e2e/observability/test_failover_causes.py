"""The timeline names the fault behind a failover, and counts from its start. test_timeline.py has the planned ones."""

import pathlib
import shutil
import time
from typing import Any

import pytest

import faulty_disk
import ports
from conftest import skein_only
from support import harness, migrations, quorum, unsharded
from support.quorum import MakeNode
from support.replicas import caught_up, frozen
from support.waits import await_that, happens_within
from support.wire import Wire

pytestmark = [skein_only, pytest.mark.slow]
both_modes = pytest.mark.parametrize("mode", ["memory", "quorum"])
NEVER = 3_600_000


def form(make_node: MakeNode, mode: str, timeout: int, **directives: Any) -> list[harness.Node]:
    primary, *replicas = nodes = unsharded.form(make_node, write_commit=mode, cluster_node_timeout=timeout,
                                                **directives)
    primary.call("SET", "k", 1)
    for replica in replicas:
        caught_up(primary, replica)
    if mode == "quorum":
        quorum.await_verified(*replicas)
    return nodes


def failovers(node: harness.Node) -> list[dict[str, Any]]:
    return [migrations.as_fields(row) for row in node.call("CLUSTER", "TIMELINE", "KIND", "failover")]


def expect_failover(node: harness.Node, cause: str, at_least_ms: float) -> None:
    await_that(lambda: failovers(node), node.log_text)
    event = failovers(node)[0]
    assert cause + ". The failover took" in event["text"] and event["duration-ms"] >= at_least_ms, event["text"]


def allow_failover(replicas: list[harness.Node], allowed: bool) -> None:
    for replica in replicas:
        replica.call("CONFIG", "SET", "cluster-replica-no-failover", "no" if allowed else "yes")


def kill_and_stay_down(primary: harness.Node, replicas: list[harness.Node]) -> float:
    """Returns the milliseconds for which the replicas have known of the outage, less a margin for rounding."""
    allow_failover(replicas, False)
    primary.kill()
    await_that(lambda: all(b"disconnected" in replica.call("CLUSTER", "NODES") for replica in replicas))
    noticed = time.monotonic()
    assert not happens_within(lambda: failovers(replicas[0]), 1.5)
    return (time.monotonic() - noticed) * 1000 - 100


def test_a_freeze_that_only_probes_notice(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, "quorum", NEVER, cluster_quorum_timeout=400)
    primary.freeze()
    expect_failover(replica, "had stopped responding", 300)


def test_a_closed_client_port(make_node: MakeNode) -> None:
    wires: dict[int, Wire] = {}

    def make(**directives: Any) -> harness.Node:
        port = ports.reserve()
        wires[port] = Wire(port)
        return make_node(port=port, cluster_announce_port=wires[port].port, **directives)

    primary, replica, _ = quorum.form(make, 1, 1, 1, cluster_node_timeout=5000)
    wires[primary.port].stop_listening()
    wires[primary.port].cut()
    expect_failover(replica, "could not be reached on its client port", 100)


@both_modes
def test_a_stuck_command(make_node: MakeNode, mode: str) -> None:
    primary, replica, _ = form(make_node, mode, 2000, enable_debug_command="yes", client_loops=1)
    with primary.client() as sleeper:
        sleeper.send("DEBUG", "SLEEP", 600)
        expect_failover(replica, "had stalled", 2000)
    primary.kill()


@both_modes
def test_a_hung_disk(make_node: MakeNode, faulty_calls: pathlib.Path, mode: str) -> None:
    disks: dict[harness.Node, faulty_disk.Disk] = {}

    def make(**directives: Any) -> harness.Node:
        node = make_node(**directives)
        disks[node] = faulty_disk.Disk(faulty_calls, "%s/" % node.folder, pathlib.Path("%s-faults" % node.folder))
        node.environment.update(disks[node].environment())
        return node

    primary, replica, _ = form(make, mode, 1000)
    disks[primary].set("fdatasync delay 600000", "fsync delay 600000")
    with primary.client() as writer:
        writer.send("SET", "k", 2)
        expect_failover(replica, "could not write to its disk", 1000)
    primary.kill()


@both_modes
def test_a_restart_without_the_data(make_node: MakeNode, mode: str) -> None:
    primary, *replicas = form(make_node, mode, 10000)
    down_ms = kill_and_stay_down(primary, replicas)
    shutil.rmtree(primary.folder / "appendonlydir")
    if mode == "memory":
        # The primary would otherwise fetch the data from a replica, and keep its role.
        with frozen(replicas[0]), frozen(replicas[1]):
            primary.start()
            await_that(lambda: "becoming a primary" in primary.log_text().rpartition("created a data set")[2])
        await_that(lambda: all("keeps its copy" in replica.log_text() for replica in replicas))
    else:
        primary.start()
        await_that(lambda: all(b"master,fail" in replica.call("CLUSTER", "NODES") for replica in replicas))
    allow_failover(replicas, True)
    expect_failover(replicas[0], "had restarted without all its data", down_ms)


@both_modes
def test_a_takeover_counts_the_outage_before_it(make_node: MakeNode, mode: str) -> None:
    primary, *replicas = form(make_node, mode, 5000)
    down_ms = kill_and_stay_down(primary, replicas)
    replicas[0].call("CLUSTER", "FAILOVER", "TAKEOVER", "ACCEPT-DATA-LOSS")
    expect_failover(replicas[0], "TAKEOVER, which may have lost writes", down_ms)
