"""write-commit quorum-memory with the operator's tools, proxy-port, backups and the previous release."""

import os
import pathlib
import signal
from typing import Any

import pytest

from benchmarks import mixed_data
from conftest import skein_only
from support import clusters, doctor, proxies
from support.admin_tool import admin, at
from support.quorum import (QUORUM_TIMEOUT_ONLY, SAFE_NODE_TIMEOUT, SETTINGS, MakeNode, await_in_sync, await_state,
                            await_value, await_verified, await_voters, form, logs)
from support.replicas import linked
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE", "")
needs_previous = pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE; run ops/test --only upgrade")
MEMORY: dict[str, Any] = {"write_commit": "quorum-memory", "appendonly": "no"}


def test_status_names_the_mode(make_node: MakeNode) -> None:
    primary, _, _ = form(make_node, 1, 1, 1, **MEMORY, cluster_node_timeout=SAFE_NODE_TIMEOUT)
    assert "write-commit quorum-memory on" in admin("status", at(primary))


def test_the_doctor_reports_a_dead_only_copy_before_the_node_timeout(make_node: MakeNode) -> None:
    owner, other, _ = form(make_node, 3, 0, **MEMORY, **QUORUM_TIMEOUT_ONLY)
    owner.kill()
    await_that(lambda: doctor.findings(other, "no-in-sync-copy"), lambda: doctor.findings(other))
    assert doctor.findings(other, "no-in-sync-copy")[0][b"commands"] == []


def test_only_the_last_copy_warns_when_it_shuts_down(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **MEMORY, cluster_node_timeout=SAFE_NODE_TIMEOUT)
    assert replica.terminate() == 0
    await_that(lambda: b"disconnected" in primary.call("CLUSTER", "NODES"))
    with primary.client() as client:
        client.send("SHUTDOWN")
        assert primary.wait() == 0
    assert ["last reachable in-sync copy" in node.log_text() for node in (replica, primary)] == [False, True]


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "frozen"])
def test_writes_through_the_proxy_port_survive_a_failover(make_node: MakeNode, fault: signal.Signals) -> None:
    primary, entry, _, replica = proxies.form(make_node, replica_of=[0], **MEMORY, cluster_quorum_timeout=2000)
    acknowledged = set()
    with proxies.connect(entry) as client:
        for batch in range(10):
            numbers = range(batch * 50, batch * 50 + 50)
            for number in numbers:
                client.send("RPUSH", "b", number)
                if number == 125:
                    primary.process.send_signal(fault)
            for number in numbers:
                reply = client.raw_reply()
                assert reply.startswith((b":", b"-INDOUBT"))
                if reply.startswith(b":"):
                    acknowledged.add(number)
    stored = [int(item) for item in replica.call("LRANGE", "b", 0, -1)]
    assert stored == sorted(set(stored))
    assert {0, 499} <= acknowledged <= set(stored)


def test_a_backup_refills_a_restarted_cluster_and_its_replicas(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    first, other, second = nodes = form(make_node, 2, 1, **MEMORY, cluster_replace_lost_shards="yes",
                                        cluster_node_timeout=SAFE_NODE_TIMEOUT)
    mixed_data.fill(first.port, 300)
    first.call("SET", "b", "kept")
    expected = mixed_data.content([first, other])
    admin("backup", at(first), tmp_path / "backup")
    for node in nodes:
        node.kill()
    for node in nodes:
        node.start()
    await_that(lambda: linked(first) or linked(second), lambda: logs(nodes))
    primary, replica = (second, first) if linked(first) else (first, second)
    await_in_sync(primary, replica)
    await_verified(replica)
    await_voters(nodes, 3)
    await_that(lambda: primary.call("GET", "b") is None and other.call("GET", "a") is None, lambda: logs(nodes))
    admin("restore", tmp_path / "backup", at(primary))
    await_in_sync(primary, replica)
    primary.kill()
    await_value(replica, "b", b"kept")
    assert mixed_data.content([replica, other]) == expected


@pytest.mark.upgrade
@needs_previous
def test_a_copy_in_memory_and_one_of_the_previous_release_replace_each_other(make_node: MakeNode) -> None:
    settings = {**SETTINGS, "write_commit": "quorum-memory", "appendonly": "no",
                "cluster_node_timeout": SAFE_NODE_TIMEOUT}
    primary, replica, _ = nodes = clusters.form(
        [make_node(binary=binary, **settings) for binary in (None, PREVIOUS, None)], "P0S")
    await_state(nodes, "on")
    for value in (b"first", b"second"):
        await_in_sync(primary, replica)
        await_verified(replica)
        await_voters([primary, replica], 3)
        primary.call("SET", "b", value)
        primary.kill()
        await_value(replica, "b", value)
        primary, replica = replica, primary.start()
        await_that(lambda: linked(replica), lambda: logs(nodes))
