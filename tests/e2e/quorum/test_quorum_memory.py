"""write-commit quorum-memory: what survives, what a restart means, and switching."""

import os
import re
import shlex
import signal
from collections.abc import Sequence
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, doctor, harness, migrations, scaled, unsharded
from support.quorum import (PATIENT, QUORUM_TIMEOUT_ONLY, SAFE_NODE_TIMEOUT, MakeNode, await_in_sync, await_state,
                            await_value, await_verified, await_voters, await_writable, cut_replication, field, form,
                            logs)
from support.replicas import follow, held_keys, linked, replication
from support.stateful_set import KEYS, Pods
from support.sync_stream import ask, read_bulk, read_change
from support.waits import await_that
from support.wire import Wire

pytestmark = [skein_only, pytest.mark.slow]
MEMORY: dict[str, Any] = {"write_commit": "quorum-memory", "appendonly": "no"}
AOF: dict[str, Any] = {**MEMORY, "appendonly": "yes", "appendfsync": "no"}
any_persistence = pytest.mark.parametrize("settings", [MEMORY, AOF], ids=["no-aof", "aof"])


def restart(*nodes: harness.Node) -> None:
    for node in nodes:
        node.kill()
    for node in nodes:
        node.launch()
    for node in nodes:
        node.await_start()


def configure(nodes: Sequence[harness.Node], name: str, value: str) -> None:
    for node in nodes:
        node.call("CONFIG", "SET", name, value)
        node.directives[name.replace("-", "_")] = value


def switch(nodes: Sequence[harness.Node], mode: str) -> None:
    configure(nodes, "write-commit", mode)
    kind = {"quorum": "disk", "quorum-memory": "memory"}.get(mode, "")
    await_state(nodes, "on" if kind else "off")
    await_that(lambda: all(field(node, "copy_kind") == kind for node in nodes), lambda: logs(nodes))


@any_persistence
def test_a_restarted_primary_yields_to_the_copy_that_kept_running(make_node: MakeNode,
                                                                  settings: dict[str, Any]) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **settings, cluster_replace_lost_shards="yes")
    for value in (b"first", b"second"):
        primary.call("SET", "b", value)
        restart(primary)
        await_value(replica, "b", value)
        await_in_sync(primary, replica)
        await_verified(primary)
        primary, replica = replica, primary
    assert field(primary, "takeovers") == "0"


def test_an_unsharded_cluster_fails_over(make_node: MakeNode) -> None:
    primary, *replicas = unsharded.form(make_node, **MEMORY)
    primary.call("SET", "b", "kept")
    primary.kill()
    assert unsharded.await_primary(replicas).call("GET", "b") == b"kept"


def test_replies_and_exports_wait_for_every_copy(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **MEMORY, **PATIENT, repl_ping_replica_period=1)
    with ask(primary, "SYNC") as stream, primary.client(0.3) as reader, primary.client(0.3) as writer:
        assert read_bulk(stream)
        replica.freeze()
        for client, command in ((reader, "GET never-written"), (writer, "SET b pending")):
            with pytest.raises(TimeoutError):
                client.call(*command.split())
        with primary.client() as local:
            local.call("CLIENT", "QUORUM-READS", "LOCAL")
            assert local.call("GET", "never-written") is None
        assert [read_change(stream) for _ in range(2)] == [[b"PING"]] * 2
        replica.process.send_signal(signal.SIGCONT)
        assert [b"SET", b"b", b"pending"] in (read_change(stream) for _ in range(30))


def test_waitaof_counts_only_syncs(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **MEMORY, cluster_node_timeout=SAFE_NODE_TIMEOUT)
    with primary.client() as client:
        client.call("SET", "b", 1)
        assert client.call("WAIT", 1, 0) == 1
        assert client.call("WAITAOF", 0, 1, 300) == [0, 0]
        replica.call("CONFIG", "SET", "appendonly", "yes")
        client.call("SET", "b", 2)
        assert client.call("WAITAOF", 0, 1, 0) == [0, 1]


def test_writes_do_not_sync_the_aof(make_node: MakeNode) -> None:
    copies = form(make_node, 1, 1, 1, **AOF)[:2]

    def syncs() -> int:
        return sum(int(node.info("persistence")["aof_fsyncs"]) for node in copies)

    before = syncs()
    for number in range(100):
        copies[0].call("SET", "b", number)
    assert syncs() - before < 50


def test_migrated_keys_survive_a_failover(make_node: MakeNode) -> None:
    target, source, replica = form(make_node, 2, 1, **MEMORY)
    source.call("SET", "a", "moved")
    migrations.move(source, target, harness.key_slot("a"), harness.key_slot("a"))
    target.kill()
    await_value(replica, "a", b"moved")


def test_a_migration_does_not_wait_for_the_aof_that_a_replica_has_disabled(make_node: MakeNode) -> None:
    target, source, replica = form(make_node, 2, 1, **AOF)
    with target.client() as client:
        client.call("SET", "b", "synced")
        assert client.call("WAITAOF", 0, 1, 0)[1] == 1
    replica.call("CONFIG", "SET", "appendonly", "no")
    source.call("SET", "a", "moved")
    migrations.move(source, target, harness.key_slot("a"), harness.key_slot("a"))
    await_value(target, "a", b"moved")


def test_expiry_and_eviction_reach_replicas_and_followers(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **MEMORY, storage_shards=1)
    follower = make_node(cluster_enabled="no").start()
    follow(follower, primary)
    primary.call("SET", "expiring", 1, "PX", 50)
    primary.call("SET", "evicted", 1)
    await_that(lambda: follower.call("GET", "evicted") and replica.call("DBSIZE") == follower.call("DBSIZE") == 1)
    primary.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", 1)
    await_that(lambda: all(node.call("DBSIZE") == 0 for node in (primary, replica, follower)))


@any_persistence
def test_a_shard_stops_when_every_copy_has_restarted(make_node: MakeNode, settings: dict[str, Any]) -> None:
    primary, replica, voter = form(make_node, 1, 1, 1, **settings)
    primary.call("SET", "b", "old")
    restart(primary, replica)
    (finding,) = doctor.await_findings(voter, "no-in-sync-copy", saying="a copy ends with its process")
    assert field(primary, "voters_abstaining") == "0"
    with pytest.raises(resp.Error, match="CLUSTERDOWN"):
        primary.call("GET", "b")
    doctor.apply(finding)
    heir = unsharded.await_primary([primary, replica])
    assert heir.call("GET", "b") == (b"old" if settings is AOF else None)
    await_in_sync(primary, replica)


@pytest.mark.parametrize("snapshot", [False, True])
def test_a_cache_starts_again_after_the_whole_cluster_has_restarted(make_node: MakeNode, snapshot: bool) -> None:
    primary, alone, replica = nodes = form(make_node, 2, 1, **MEMORY, cluster_replace_lost_shards="yes")
    primary.call("SET", "b", "saved")
    if snapshot:
        replica.call("SAVE")
    primary.call("SET", "b", "lost")
    restart(*nodes)
    await_that(lambda: linked(primary) or linked(replica), lambda: logs(nodes))
    heir = replica if linked(primary) else primary
    await_writable(heir)
    assert heir.call("GET", "b") == (b"saved" if snapshot else None)
    await_that(lambda: alone.call("SET", "a", 1), lambda: logs(nodes))
    await_in_sync(primary, replica)
    assert [field(node, "takeovers") for node in nodes] == ["1"] * 3
    doctor.await_findings(alone, "past-takeover", 2)


def test_the_cache_of_the_manual_survives_a_failover_and_a_restart_of_all_copies(make_node: MakeNode) -> None:
    page = (harness.ROOT / "docs" / "choosing.md").read_text(encoding="utf-8")
    (recipe,) = re.findall(r"(?s)a cluster a cache.*?```conf\n(.*?)```", page)
    directives: dict[str, Any] = {name.replace("-", "_"): value
                                  for name, value in map(shlex.split, recipe.splitlines())}
    primary, *replicas = nodes = unsharded.form(make_node, write_commit="default", **directives)
    await_in_sync(*nodes)
    await_verified(*replicas)
    await_voters(nodes, 3)
    primary.call("SET", "b", "kept")
    primary.kill()
    assert unsharded.await_primary(replicas).call("GET", "b") == b"kept"
    restart(*nodes)
    await_that(lambda: sum(map(linked, nodes)) == 2, lambda: logs(nodes))
    await_writable(unsharded.await_primary(nodes))


def test_new_nodes_replace_a_lost_shard(make_node: MakeNode) -> None:
    pods = Pods(make_node, **MEMORY, cluster_replace_lost_shards="yes")
    pods.wait(lambda: all((field(node, "in_sync"), field(node, "voters")) == ("2", "5") for node in pods.nodes))
    lost = pods.lose_shard()
    pods.await_whole()
    assert pods.keys() == KEYS - lost


@pytest.mark.parametrize("survivor", [0, 1], ids=["primary", "replica"])
def test_new_nodes_become_replicas_after_a_takeover(make_node: MakeNode, survivor: int) -> None:
    nodes = unsharded.form(make_node, each=lambda index: {"cluster_announce_human_nodename": "pod-%d" % index},
                           **MEMORY)
    clusters.await_voters(nodes)
    nodes[0].call("SET", "b", "kept")
    heir = nodes.pop(survivor)
    for node in reversed(nodes):
        node.freeze()
    for node in nodes:
        node.kill()
        (node.folder / "nodes.conf").unlink()
    for node in nodes:
        node.start()
    await_that(lambda: heir.call("CLUSTER", "FAILOVER", "TAKEOVER", "ACCEPT-DATA-LOSS"))
    unsharded.await_settled([heir, *nodes])
    await_that(lambda: heir.cluster_info()["cluster_known_nodes"] == "3", heir.log_text)
    await_value(heir, "b", b"kept")


def test_the_mode_is_switched_under_load(make_node: MakeNode) -> None:
    primary, _, replica = nodes = form(make_node, 2, 1, write_commit="memory", appendonly="no",
                                       cluster_node_timeout=SAFE_NODE_TIMEOUT)
    await_that(lambda: linked(replica))
    clusters.await_voters(nodes)
    with scaled.counting(primary) as await_round:
        for other in ("memory", "quorum", "disk", "replica"):
            switch(nodes, "quorum-memory")
            await_in_sync(primary, replica)
            configure(nodes, "appendonly", "no" if other == "memory" else "yes")
            await_round()
            switch(nodes, other)
            await_round()
        switch(nodes, "quorum-memory")
    assert scaled.errors(nodes) <= {"MOVED"}


def test_a_copy_moves_between_disk_and_memory_and_stays_in_sync(make_node: MakeNode) -> None:
    primary, _, _ = nodes = form(make_node, 1, 0, 2)
    switch(nodes, "quorum-memory")
    assert not (primary.folder / "appendonlydir" / "copy-id").exists()
    configure(nodes, "appendonly", "no")
    primary.call("SET", "b", "kept")
    configure(nodes, "appendonly", "yes")
    switch([primary], "quorum")
    doctor.await_findings(primary, "unequal-setting", saying="write-commit differs")
    restart(primary)
    await_value(primary, "b", b"kept")

    primary.kill()
    primary.directives.update(MEMORY)
    primary.launch()
    assert primary.wait() == 2
    primary.directives.update(AOF)
    await_value(primary.start(), "b", b"kept")


def test_a_node_without_the_setting_stays_a_copy_in_memory(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **MEMORY)
    configure([primary, replica], "write-commit", "memory")
    restart(replica)
    await_in_sync(primary, replica)
    primary.call("SET", "b", "kept")
    primary.kill()
    await_value(replica, "b", b"kept")


def await_heir(copies: Sequence[harness.Node]) -> harness.Node:
    await_that(lambda: any(map(linked, copies)), lambda: logs(copies))
    await_in_sync(*copies)
    return unsharded.await_primary(list(copies))


def test_a_snapshot_of_an_abandoned_history_loses_to_a_newer_one(make_node: MakeNode) -> None:
    first, second, _ = form(make_node, 1, 1, 1, **MEMORY, cluster_replace_lost_shards="yes")
    first.call("SET", "b", "abandoned" * 1000)
    second.call("SAVE")
    snapshot = second.folder / "dump.rdb"
    abandoned = snapshot.read_bytes()
    snapshot.unlink()
    restart(first, second)
    await_heir([first, second]).call("SET", "b", "new")
    first.call("SAVE")
    snapshot.write_bytes(abandoned)
    restart(first, second)
    await_value(await_heir([first, second]), "b", b"new")


def test_a_complete_snapshot_beats_an_outdated_copy_that_kept_running(make_node: MakeNode) -> None:
    primary, outdated, _ = form(make_node, 1, 1, 1, **MEMORY, **QUORUM_TIMEOUT_ONLY, cluster_replace_lost_shards="yes")
    outdated.freeze()
    primary.call("SET", "b", "old")
    primary.call("CLIENT", "KILL", "TYPE", "replica")
    primary.call("SET", "b", "new")
    primary.call("SAVE")
    restart(primary)
    outdated.process.send_signal(signal.SIGCONT)
    await_that(lambda: all(field(node, "takeovers") == "1" for node in (primary, outdated)))
    await_value(await_heir([primary, outdated]), "b", b"new")


def test_a_late_replica_gives_up_its_data_only_for_a_complete_snapshot(make_node: MakeNode) -> None:
    primary, late, _ = form(make_node, 1, 1, 1, **MEMORY, cluster_replace_lost_shards="yes")
    primary.call("MSET", "{old}1", 1, "{old}2", 2)
    cut_replication(late)
    late.freeze()
    await_in_sync(primary)
    wire = Wire(primary.port)
    wire.limit = 100_000
    primary.directives.update(cluster_announce_port=wire.port, cluster_announce_bus_port=primary.port + 10000)
    restart(primary)
    await_that(lambda: primary.call("SET", "new", os.urandom(1_000_000)), primary.log_text)
    late.process.send_signal(signal.SIGCONT)
    await_that(lambda: int(replication(late)["master_port"]) == wire.port, late.log_text)
    late.call("CONFIG", "SET", "masterauth", "")
    await_that(lambda: wire.has_held.is_set() and replication(late)["full_sync_phase"] != "none", late.log_text)
    assert "discarding this replica's copy" in late.log_text()
    assert held_keys(late) == 2
    wire.limit = None
    await_in_sync(primary, late)
    assert late.call("KEYS", "*") == [b"new"]


def test_switching_the_mode_on_does_not_discard_the_last_copy(make_node: MakeNode) -> None:
    primary, _, _, replica = nodes = form(make_node, 3, 1, write_commit="memory", appendonly="no",
                                          cluster_replace_lost_shards="yes", cluster_replica_no_failover="yes")
    primary.call("SET", "b", "last")
    await_that(lambda: linked(replica) and replica.call("DBSIZE") == 1)
    replica.freeze()
    restart(primary)
    await_writable(primary)
    replica.process.send_signal(signal.SIGCONT)
    await_that(lambda: replication(replica)["holds_last_copy"] == "1", replica.log_text)
    switch(nodes, "quorum-memory")
    await_that(lambda: field(replica, "in_sync_nodes"))
    replica.call("CONFIG", "SET", "cluster-replica-no-failover", "no", "cluster-replica-validity-factor", 0)
    await_that(lambda: linked(replica) or "This replica is not in sync" in replica.log_text(), replica.log_text)
    assert replica.call("KEYS", "*") == [b"b"]


def test_the_doctor_advises_against_restarting_copies_that_may_be_running(make_node: MakeNode) -> None:
    owner, other, _ = form(make_node, 3, 0, **MEMORY)
    owner.call("SET", "b", "kept")
    owner.freeze()
    doctor.await_findings(other, "shard-down", saying="Do not restart it")
    owner.process.send_signal(signal.SIGCONT)
    await_value(owner, "b", b"kept")


def test_a_replica_that_applies_a_long_command_is_not_starved(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, **MEMORY, cluster_node_timeout=600000, cluster_quorum_timeout=200)
    with primary.client(120) as client:
        client.pipeline([("SADD", "{b}set", *("m%d" % n for n in range(first, first + 10000)))
                         for first in range(0, 1500000, 10000)])
        await_in_sync(primary, replica)
        client.call("SORT", "{b}set", "ALPHA", "STORE", "{b}sorted")
    assert "do not arrive" not in replica.log_text()


@doctor.remedy("quorum-partial", "CONFIG SET write-commit")
def test_the_doctor_completes_a_partial_switch(make_node: MakeNode) -> None:
    primary, _, voter = form(make_node, 1, 1, 1, **MEMORY)
    doctor.write_keys(primary)
    voter.call("CONFIG", "SET", "write-commit", "memory")
    doctor.follow(primary, "quorum-partial")
    await_that(lambda: not doctor.findings(primary, "quorum-partial"))
    doctor.expect_keys(primary)
