"""A primary that cannot write gives way to a replica with a working disk, and otherwise serves reads."""

import contextlib
import errno
import os
import pathlib
import urllib.request
from typing import Any

import pytest

import faulty_disk
import process
import resp
from conftest import skein_only
from support import doctor, harness, quorum, stops, unsharded
from support.quorum import MakeNode
from support.replicas import caught_up, follow, linked
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")
FULL = ("pwritev fail %d" % errno.ENOSPC, "fsync fail %d" % errno.ENOSPC)
HUNG = ("fdatasync delay 600000", "fsync delay 600000")
HUNG_WRITES = ("pwritev delay 600000", *HUNG)
TIMEOUT_MS = 2000


class Disks:
    """Makes nodes that each have a disk of their own."""

    def __init__(self, make_node: MakeNode, library: pathlib.Path) -> None:
        self._make_node, self._library = make_node, library
        self._disks: dict[harness.Node, faulty_disk.Disk] = {}

    def make(self, **directives: Any) -> harness.Node:
        node = self._make_node(**directives)
        disk = faulty_disk.Disk(self._library, "%s/" % node.folder, pathlib.Path("%s-faults" % node.folder))
        node.environment.update(disk.environment())
        self._disks[node] = disk
        return node

    def form(self, mode: str, roles: str, **directives: Any) -> list[harness.Node]:
        """As stops.form. The first primary owns the key `b`."""
        return stops.form(self.make, mode, roles, cluster_node_timeout=TIMEOUT_MS, **directives)

    def set(self, node: harness.Node, *faults: str) -> None:
        self._disks[node].set(*faults)


@pytest.fixture
def disks(make_node: MakeNode, faulty_calls: pathlib.Path) -> Disks:
    return Disks(make_node, faulty_calls)


def try_write(node: harness.Node, key: str = "{b}tried") -> None:
    """A node notices its disk only when it uses it."""
    with contextlib.suppress(OSError, resp.Error), node.client(1) as client:
        client.call("SET", key, 1)


def await_disk_error(asked: harness.Node, node: harness.Node) -> None:
    doctor.await_findings(asked, "disk-error", saying=":%d cannot write to its disk (the AOF" % node.port)


def is_primary(node: harness.Node) -> bool:
    return node.info("replication")["role"] == "master"


@pytest.mark.parametrize("mode, faults", [("memory", FULL), ("memory", HUNG), ("memory", HUNG_WRITES),
                                          ("replica", FULL), ("quorum", FULL)],
                         ids=["full", "hung", "hung-writes", "replica-full", "quorum-full"])
def test_a_replica_takes_over(disks: Disks, mode: str, faults: tuple[str, ...]) -> None:
    primary, other, _, replica = disks.form(mode, "PPP0")
    doctor.write_keys(primary)
    disks.set(primary, *faults)
    try_write(primary)
    doctor.expect_keys(replica)
    assert mode == "quorum" or "cluster state changed: fail: 5461 slots" not in other.log_text()
    await_that(lambda: "could not write to its disk" in str(primary.call("CLUSTER", "TIMELINE", "KIND", "failover")),
               lambda: primary.call("CLUSTER", "TIMELINE"))
    disks.set(primary)
    await_that(lambda: linked(primary), lambda: quorum.logs([primary]))


def test_an_unsharded_primary_gives_way_to_the_replica_with_space(disks: Disks) -> None:
    primary, full, replica = unsharded.form(disks.make, write_commit="memory", cluster_node_timeout=TIMEOUT_MS)
    doctor.write_keys(primary)
    disks.set(full, FULL[0])
    disks.set(primary, *FULL)
    try_write(primary)
    doctor.expect_keys(replica)


def test_a_primary_that_cannot_save_a_snapshot_gives_way(disks: Disks) -> None:
    primary, replica = disks.form("memory", "P0", appendonly="no", save="3600 1")
    doctor.write_keys(primary)
    disks.set(primary, FULL[0])
    with contextlib.suppress(resp.Error):
        primary.call("BGSAVE")
    doctor.expect_keys(replica)


@pytest.mark.core
def test_a_replica_that_lacks_writes_does_not_take_over(disks: Disks) -> None:
    primary, other, _, replica = disks.form("memory", "PPP0")
    quorum.cut_replication(replica)
    await_that(lambda: not linked(replica))
    doctor.write_keys(primary)
    disks.set(primary, *HUNG)
    try_write(primary)
    await_disk_error(other, primary)
    assert process.holds_for(lambda: not is_primary(replica), 2 * TIMEOUT_MS / 1000)
    replica.call("CONFIG", "SET", "masterauth", "")
    doctor.expect_keys(replica)


@pytest.mark.parametrize("mode, roles, faults", [("memory", "PPP", HUNG), ("memory", "PPP0", HUNG),
                                                 ("memory", "PPP0", FULL[:1]), ("quorum", "PPP", HUNG),
                                                 ("quorum", "PPP0", FULL[:1])],
                         ids=["alone-hung", "hung", "full", "quorum-alone-hung", "quorum-full"])
def test_without_a_working_replica_reads_go_on(disks: Disks, mode: str, roles: str, faults: tuple[str, ...]) -> None:
    primary, other, _, *replicas = nodes = disks.form(mode, roles)
    for node in primary, *replicas:
        disks.set(node, *faults)
    try_write(primary, "{f}tried")
    for node in primary, *replicas:
        await_disk_error(other, node)

    def serves() -> bool:
        return (primary.call("GET", "b") == b"kept" and other.call("SET", "c", 1) == b"OK"
                and not any(map(is_primary, replicas)))

    await_that(serves, lambda: quorum.logs(nodes))
    assert process.holds_for(serves, 3 * TIMEOUT_MS / 1000), quorum.logs(nodes)
    for replica in replicas:
        with pytest.raises(resp.Error, match="cannot write to its disk|not in sync"):
            replica.call("CLUSTER", "FAILOVER", "FORCE")


def test_a_manual_failover_does_without_the_vote_of_a_full_primary(disks: Disks) -> None:
    primary, _, _, replica = disks.form("memory", "PPP0", cluster_replica_no_failover="yes")
    doctor.write_keys(primary)
    disks.set(primary, *FULL)
    assert replica.call("CLUSTER", "FAILOVER") == b"OK"
    doctor.expect_keys(replica)


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="SKEIN_PREVIOUS_NODE is not set")
@pytest.mark.parametrize("older", ["replica", "voters"])
def test_a_hung_primary_is_replaced_beside_the_previous_release(disks: Disks, older: str) -> None:
    binaries = iter([None, None, None, PREVIOUS] if older == "replica" else [None, PREVIOUS, PREVIOUS, None])
    primary, _, _, replica = stops.form(lambda **directives: disks.make(binary=next(binaries), **directives),
                                        "memory", "PPP0", cluster_node_timeout=TIMEOUT_MS)
    doctor.write_keys(primary, replicas=1)
    disks.set(primary, *HUNG)
    try_write(primary)
    doctor.expect_keys(replica)


@pytest.mark.parametrize("mode", ["memory", "disk"])
def test_reads_of_a_full_server(disks: Disks, mode: str) -> None:
    node = disks.make(cluster_enabled="no", appendonly="yes", write_commit=mode).start()
    node.call("MSET", "{user}name", "old", "other", "old")
    disks.set(node, *FULL)
    with pytest.raises(resp.Error, match="^INDOUBT "):
        node.call("SET", "{user}photo", "new")
    assert node.call("GET", "other") == b"old" and node.call("PING") == b"PONG"
    reads = [["GET", "{user}name"], ["MGET", "other", "{user}name"], ["SCAN", 0], ["KEYS", "*"], ["DBSIZE"],
             ["RANDOMKEY"], ["EVAL", "return redis.call('GET', KEYS[1])", 1, "{user}name"]]
    with node.client() as client:
        replies = client.pipeline([*reads, ["GET", "{user}photo"], ["SET", "other", "new"]])
    assert replies[-1].code == "MISCONF"
    if mode == "memory":
        assert not [reply for reply in replies[:-1] if isinstance(reply, resp.Error)]
    else:
        assert replies[-2] != b"new"


@pytest.mark.core
@pytest.mark.parametrize("mode", ["memory", "disk", "replica"])
@pytest.mark.parametrize("pop", [[["LPOP", "jobs"]], [["MULTI"], ["LPOP", "jobs"], ["EXEC"]],
                                 [["EVAL", "return redis.call('LPOP', KEYS[1])", 1, "jobs"]]],
                         ids=["command", "transaction", "script"])
def test_only_indoubt_follows_a_write_that_has_run(disks: Disks, mode: str, pop: list[list[Any]]) -> None:
    node = disks.make(cluster_enabled="no", appendonly="yes", write_commit=mode).start()
    node.call("RPUSH", "jobs", *range(10))
    disks.set(node, *FULL)
    with node.client() as client:
        codes = [client.pipeline(pop)[-1].code for _ in range(3)]
    assert codes[-1] != "INDOUBT"
    disks.set(node)
    await_that(lambda: node.call("SET", "probe", 1))
    assert node.call("LLEN", "jobs") == 10 - codes.count("INDOUBT")


def test_a_blocked_pop_that_cannot_be_logged_is_in_doubt(disks: Disks) -> None:
    node = disks.make(cluster_enabled="no", appendonly="yes").start()
    with node.client() as worker, node.client() as producer:
        worker.send("BLPOP", "jobs", 0)
        await_that(lambda: node.info("clients")["blocked_clients"] == "1")
        disks.set(node, *FULL)
        producer.send("RPUSH", "jobs", 1)
        assert producer.raw_reply().startswith(b"-INDOUBT ") and worker.raw_reply().startswith(b"-INDOUBT ")


def test_ping_tells_redis_sentinel_of_a_full_disk(disks: Disks) -> None:
    primary, replica = (disks.make(cluster_enabled="no", appendonly="yes").start() for _ in range(2))
    follow(replica, primary)
    primary.call("SET", "k", 1)
    caught_up(primary, replica)

    def refuses_ping(node: harness.Node) -> bool:
        with node.client() as client:
            return getattr(client.pipeline([["PING"]])[0], "code", "") == "MISCONF"

    for node in primary, replica:
        disks.set(node, *FULL)
    try_write(primary)
    await_that(lambda: refuses_ping(primary) and refuses_ping(replica))
    disks.set(replica)
    await_that(lambda: not refuses_ping(replica))
    assert refuses_ping(primary) and primary.call("GET", "k") == b"1"


@pytest.mark.parametrize("bad, reason", [(3, "no-copy"), (1, "no-majority")], ids=["replica", "voter"])
def test_a_hung_disk_is_reported(disks: Disks, bad: int, reason: str) -> None:
    primary, _, other, _ = nodes = disks.form("memory", "PPP0")
    await_that(lambda: stops.can_stop(other, primary))
    disks.set(nodes[bad], *HUNG_WRITES)
    try_write(primary)
    try_write(nodes[1], "c")
    await_disk_error(other, nodes[bad])
    verdict = str(other.call("CLUSTER", "CAN-STOP", primary.node_id()))
    assert reason in verdict and ":%d cannot write to disk" % nodes[bad].port in verdict
    disks.set(nodes[bad])
    doctor.await_findings(other, "disk-error", 0)
    await_that(lambda: stops.can_stop(other, primary))


def test_a_hung_state_file_is_reported(disks: Disks) -> None:
    node = disks.make(cluster_bootstrap="yes").start()
    disks.set(node, *HUNG)
    with node.client() as client:
        client.send("CLUSTER", "SAVECONFIG")
        doctor.await_findings(node, "disk-error", saying="nodes.conf: a write has been running")
        disks.set(node)
        doctor.await_findings(node, "disk-error", 0)


def test_metrics_show_a_hung_disk(disks: Disks) -> None:
    port = harness.free_port()
    node = disks.make(cluster_enabled="no", appendonly="yes", http_port=port).start()

    def waited() -> float:
        with urllib.request.urlopen("http://127.0.0.1:%d/metrics" % port, timeout=30) as answer:
            return float(answer.read().decode().split("\nskein_aof_disk_wait_seconds ")[1].split()[0])

    disks.set(node, *HUNG)
    try_write(node)
    await_that(lambda: waited() > 1)
    disks.set(node)
    await_that(lambda: waited() == 0)
