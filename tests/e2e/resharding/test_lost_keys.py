"""Keys whose slot another shard has taken are deleted only after they have been saved in a file."""

import errno
import pathlib
import shutil
import uuid
from collections.abc import Callable
from typing import Any

import pytest

import faulty_disk
from conftest import skein_only
from support import clusters, doctor, formation, harness, lost_slots, migrations, typed_keys
from support.admin_tool import admin, at
from support.waits import await_that

pytestmark = skein_only
Factory = Callable[..., Any]
SLOTS = range(4)
KEYS = 3000


def await_empty(node: harness.Node) -> None:
    await_that(lambda: "db" not in "".join(node.info("keyspace")), node.log_text)


def restore(former_owner: harness.Node, member: harness.Node) -> None:
    assert lost_slots.files(former_owner)
    admin("restore", *lost_slots.files(former_owner), at(member), "--merge")


def faulty_file(node: harness.Node, library: pathlib.Path, fault: str) -> faulty_disk.Disk:
    disk = faulty_disk.Disk(library, node.folder / "temp-lost-keys-", node.folder / "control")
    disk.set(fault)
    node.environment.update(disk.environment())
    return disk


def await_saving(node: harness.Node) -> None:
    await_that(lambda: any(file.stat().st_size for file in node.folder.glob("temp-lost-keys-*")))


@pytest.mark.core
def test_the_files_restore_the_lost_slots_only(make_cluster: Factory) -> None:
    loser, winner = make_cluster(2, client_loops=2, storage_shards=4)
    lost = migrations.fill(loser, SLOTS, KEYS)
    loser.call("SET", "b", "old")
    lost_slots.seize(winner, loser, SLOTS[0], SLOTS[-1])
    await_that(lambda: loser.call("DBSIZE") == 1)
    loser.call("SET", "b", "new")
    restore(loser, winner)
    assert typed_keys.content(winner) == lost
    assert loser.call("GET", "b") == b"new"
    await_that(lambda: all(file.name in admin("events", at(winner)) for file in lost_slots.files(loser)))


def test_a_node_loads_the_file_with_all_databases_and_types(make_cluster: Factory, make_node: Factory) -> None:
    loser, winner = make_cluster(2, cluster_databases=4, cluster_node_timeout=1000)
    writes: list[list[Any]] = [
        ["SET", "{b}large", b"0123456789" * 500000], ["SELECT", 3], ["JSON.SET", "{b}json", "$", '{"a":[1]}'],
        ["BF.ADD", "{b}bloom", "x"], ["HSETEX", "{b}hash", "EX", 10000, "FIELDS", 1, "f", "v"],
        ["XADD", "{b}stream", "IDMP", "producer", "message", "*", "f", "v"]]
    typed_keys.call_all(loser, writes)
    reads = [write if write[0] == "SELECT" else ["DUMP", write[1]] for write in writes]
    before = typed_keys.call_all(loser, reads)
    lost_slots.seize(winner, loser, *harness.spread(2)[0])
    await_empty(loser)
    (file,) = lost_slots.files(loser)
    reader = make_node(cluster_enabled="no")
    shutil.copy(file, reader.folder / "dump.rdb")
    assert typed_keys.call_all(reader.start(), reads) == before


@pytest.mark.parametrize("call", ["pwritev", "fdatasync"])
def test_the_keys_stay_while_the_file_fails(make_node: Factory, faulty_calls: pathlib.Path, call: str) -> None:
    loser, winner = make_node(repl_timeout=3), make_node()
    disk = faulty_file(loser, faulty_calls, "%s fail %d" % (call, errno.ENOSPC))
    clusters.form([loser, winner])
    lost = migrations.fill(loser, SLOTS, KEYS)
    lost_slots.seize(winner, loser, SLOTS[0], SLOTS[-1])
    migrations.begin(winner, loser, SLOTS[0], SLOTS[-1])
    assert "lost-keys.md" in migrations.ended(winner)["message"]
    await_that(lambda: "cannot be saved" in loser.log_text())
    assert (migrations.stored(loser, SLOTS), lost_slots.files(loser)) == (KEYS, [])
    disk.set()
    await_empty(loser)
    assert not list(loser.folder.glob("temp-*"))
    restore(loser, winner)
    assert typed_keys.content(winner) == lost


def test_an_import_saves_the_keys_that_a_crash_has_left(make_node: Factory, faulty_calls: pathlib.Path) -> None:
    loser, winner = make_node(appendonly="yes"), make_node()
    disk = faulty_file(loser, faulty_calls, "fdatasync delay 100000")
    clusters.form([loser, winner])
    lost = migrations.fill(loser, SLOTS, KEYS)
    lost_slots.seize(winner, loser, SLOTS[0], SLOTS[-1])
    await_saving(loser)
    loser.kill()
    disk.set()
    clusters.await_whole([loser.start(), winner])
    assert not list(loser.folder.glob("*lost-keys-*"))
    migrations.move(winner, loser, SLOTS[0], SLOTS[-1])
    assert loser.call("DBSIZE") == 0
    restore(loser, winner)
    assert typed_keys.content(loser) == lost


def test_a_slot_that_was_written_during_the_save_is_saved_again(make_node: Factory, faulty_calls: pathlib.Path) -> None:
    loser, winner = make_node(cluster_node_timeout=1000), make_node()
    disk = faulty_file(loser, faulty_calls, "fdatasync delay 100000")
    clusters.form([loser, winner])
    slot = harness.key_slot(b"b")
    await_that(lambda: loser.call("SET", "{b}early", 1))
    lost_slots.seize(winner, loser, slot, slot)
    await_saving(loser)
    lost_slots.seize(loser, winner, slot, slot)
    await_that(lambda: loser.call("SET", "{b}late", 2))
    lost_slots.seize(winner, loser, slot, slot)
    disk.set()
    await_empty(loser)
    restore(loser, winner)
    assert winner.call("MGET", "{b}early", "{b}late") == [b"1", b"2"]


def write_until(node: harness.Node, condition: Callable[[], bool]) -> None:
    """Writes new keys to a slot that the node has kept."""
    def written() -> bool:
        with node.client() as client:
            client.pipeline([("SET", "{b}" + uuid.uuid4().hex, b"n" * 1000) for _ in range(200)])
        return condition()

    await_that(written, node.log_text)


def evicted(node: harness.Node) -> int:
    return int(node.info("stats")["evicted_keys"])


@pytest.mark.core
@pytest.mark.parametrize("policy, restarts", [("allkeys-lru", False), ("allkeys-random", False), ("allkeys-lru", True)])
def test_a_cache_evicts_the_keys_only_after_saving_them(make_node: Factory, faulty_calls: pathlib.Path, policy: str,
                                                        restarts: bool) -> None:
    # The node timeout is too long to cause the save.
    loser, winner = [make_node(appendonly="yes", maxmemory_policy=policy, cluster_node_timeout=600000, client_loops=2,
                               storage_shards=2) for _ in range(2)]
    disk = faulty_file(loser, faulty_calls, "fdatasync fail %d" % errno.EIO)
    clusters.form([loser, winner])
    tags = migrations.tags_of(SLOTS)
    typed_keys.call_all(loser, [["SET", "%d%s" % (index, tags[index % len(tags)]), b"o" * 1000]
                                for index in range(KEYS)])
    lost = typed_keys.content(loser)
    lost_slots.seize(winner, loser, SLOTS[0], SLOTS[-1])
    if restarts:
        assert loser.terminate() == 0
        clusters.await_whole([loser.start(), winner])
    assert lost_slots.files(loser) == []
    memory = loser.info("memory")
    loser.call("CONFIG", "SET", "maxmemory", int(memory["used_memory"]) - int(memory["mem_not_counted_for_evict"]) +
               (1 << 20))
    write_until(loser, lambda: evicted(loser) >= 1000)
    assert migrations.stored(loser, SLOTS) == KEYS
    disk.set()
    write_until(loser, lambda: migrations.stored(loser, SLOTS) < KEYS)
    await_that(lambda: not list(loser.folder.glob("temp-lost-keys-*")) and len(lost_slots.files(loser)) == 2)
    loser.call("CONFIG", "SET", "maxmemory", 0)  # The restore fails if any primary evicts a key meanwhile.
    restore(loser, winner)
    assert typed_keys.content(winner) == lost


def test_a_full_cache_writes_no_file_in_a_failover(make_node: Factory) -> None:
    primary, replica = clusters.form([make_node(maxmemory="16mb", maxmemory_policy="allkeys-lru") for _ in range(2)],
                                     "P0")
    write_until(primary, lambda: evicted(primary) >= 100)
    replica.call("CLUSTER", "FAILOVER", "TAKEOVER")
    await_that(lambda: primary.info("replication").get("master_link_status") == "up", primary.log_text)
    assert not list(primary.folder.glob("*lost-keys-*"))


@doctor.remedy("lost-keys")
def test_the_doctor_reports_the_files_until_they_are_deleted(make_cluster: Factory) -> None:
    loser, winner = make_cluster(2, cluster_node_timeout=1000)
    assert doctor.findings(winner, "lost-keys") == []
    doctor.write_keys(loser)
    lost_slots.seize(winner, loser, *[harness.key_slot(b"b")] * 2)
    await_empty(loser)
    doctor.await_findings(winner, "lost-keys", saying=at(loser))
    assert loser.terminate() == 0
    clusters.await_whole([loser.start(), winner])
    doctor.follow(winner, "lost-keys")
    restore(loser, winner)
    lost_slots.files(loser)[0].unlink()
    doctor.await_findings(winner, "lost-keys", 0)
    doctor.expect_keys(winner)


def test_a_migration_writes_no_file(make_cluster: Factory) -> None:
    first, second = make_cluster(2)
    migrations.fill(first, SLOTS, KEYS)
    for source, target in [(first, second), (second, first)] * 2:
        migrations.move(source, target, SLOTS[0], SLOTS[-1])
        clusters.await_whole([first, second])
    assert lost_slots.files(first) + lost_slots.files(second) == []


def test_a_primary_is_not_drained_while_it_has_the_only_copy(make_cluster: Factory) -> None:
    loser, winner, _, _ = make_cluster(4)
    migrations.fill(loser, [0], 10)
    loser.call("CLUSTER", "SETSLOT", 0, "MIGRATING", winner.node_id())  # postpones the deletion
    lost_slots.seize(winner, loser, *harness.spread(4)[0])
    loser.call("CLUSTER", "DRAIN")
    await_that(lambda: b"remaining keys" in loser.call("CLUSTER", "DRAIN", "STATUS"))
    loser.call("FLUSHALL")
    assert "can be removed" in admin("drain", at(loser), "--yes")


def test_a_drain_warns_of_files_until_they_are_deleted(make_cluster: Factory) -> None:
    loser, winner, _, _ = make_cluster(4, cluster_node_timeout=1000)
    lost = migrations.fill(loser, [0], 10)
    lost_slots.seize(winner, loser, *harness.spread(4)[0])
    await_empty(loser)
    assert "of %s until its lost-keys files (1) are restored" % at(loser) in admin("drain", at(loser), "--yes")
    restore(loser, winner)
    assert typed_keys.content(winner) == lost
    lost_slots.files(loser)[0].unlink()
    assert "lost-keys" not in admin("drain", at(loser), "--yes")


def test_a_drain_warns_of_an_unreachable_node_only_if_it_leaves(make_node: Factory) -> None:
    primary, *_, replica, dead = clusters.form([make_node() for _ in range(6)], "PPPP00")
    dead.kill()
    assert "lost-keys" not in admin("drain", at(replica), "--node", "--yes")
    assert "%s may have lost-keys files" % at(dead) in admin("drain", at(primary), "--yes")


@pytest.mark.slow
def test_a_primary_without_slots_saves_its_keys_before_it_becomes_a_replica(make_node: Factory) -> None:
    nodes = clusters.start(formation.make(make_node, 4, cluster_primaries=4, cluster_replicas=0, appendonly="no",
                                          cluster_node_timeout=5000))
    clusters.await_whole(nodes)
    (loser,) = [node for node in nodes if node.port == lost_slots.owner_port(node, 0)]
    winner = next(node for node in nodes if node is not loser)
    loser.call("CONFIG", "SET", "cluster-replicas", 1)
    lost = migrations.fill(loser, SLOTS, KEYS)
    lost_slots.seize(winner, loser, *harness.spread(4)[0])
    await_that(lambda: loser.info("replication").get("master_link_status") == "up", loser.log_text)
    restore(loser, winner)
    assert typed_keys.content(winner) == lost
