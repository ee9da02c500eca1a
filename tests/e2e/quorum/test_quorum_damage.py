"""write-commit quorum with directories that are corrupt, shortened, rolled back or restored."""

import os
import shutil
import signal
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

import process
import resp
from conftest import skein_only
from support import doctor, harness, runbooks
from support.quorum import MakeNode, await_in_sync, await_writable, field, form, logs
from support.replicas import replication
from support.waits import await_that
from support.wire import Wire

pytestmark = skein_only

KEYS = ["b", "a"]  # of storage shards 0 and 1
DAMAGES = ["tail", "middle", "boundary", "rollback"]


def log_file(folder: Path, shard: int) -> Path:
    return max(folder.glob("appendonlydir/shard-%d/incr.*" % shard), key=lambda path: int(path.name.split(".")[1]))


def backup_of(node: harness.Node) -> Path:
    return Path(str(node.folder) + ".backup")


def back_up(node: harness.Node) -> None:
    node.freeze()
    shutil.copytree(node.folder, backup_of(node))
    node.process.send_signal(signal.SIGCONT)


def write(primary: harness.Node, value: str) -> None:
    for key in KEYS:
        await_that(lambda: primary.call("SET", key, value), lambda: logs([primary]))


def write_around_backups(primary: harness.Node, *victims: harness.Node) -> None:
    write(primary, "first-value")
    for victim in victims:
        back_up(victim)
    write(primary, "second-value")
    write(primary, "last-value")
    for victim in victims:
        # A reply can overtake the update of this file.
        path = victim.folder / "synced-offsets"
        end = int(replication(primary)["master_repl_offset"])
        await_that(lambda: not path.exists() or sum(map(int, path.read_text().split()[::2])) >= end)


def crash(*nodes: harness.Node) -> None:
    for node in nodes:
        node.freeze()
    for node in nodes:
        node.kill()


def damage(node: harness.Node, how: str, shard: int = 0) -> None:
    """The copy ID and the votes stay."""
    path = log_file(node.folder, shard)
    if how == "boundary":
        os.truncate(path, len(log_file(backup_of(node), shard).read_bytes().rstrip(b"\0")))
    elif how == "rollback":
        shutil.copytree(backup_of(node), node.folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("nodes.conf*"))
    else:
        data = bytearray(path.read_bytes())
        data[data.index(b"last-value" if how == "tail" else b"first-value")] ^= 1
        path.write_bytes(data)


def restore_votes(node: harness.Node) -> None:
    (backup_of(node) / "nodes.conf").replace(node.folder / "nodes.conf")


def start(*nodes: harness.Node) -> None:
    for node in nodes:
        node.launch()
    for node in nodes:
        node.await_start()


def values(node: harness.Node) -> list[bytes] | None:
    """None unless it serves."""
    try:
        return [node.call("GET", key) for key in KEYS]
    except resp.Error:
        return None


def assert_nothing_lost(copies: Sequence[harness.Node]) -> None:
    """The first answer has the last values, and every copy gets them."""
    def served() -> bool:
        answers = [answer for answer in map(values, copies) if answer is not None]
        assert all(answer == [b"last-value"] * 2 for answer in answers), logs(copies)
        return bool(answers)

    await_that(served, lambda: logs(copies))
    await_in_sync(*copies)
    await_that(lambda: len({replication(node)["master_repl_offset"] for node in copies}) == 1, lambda: logs(copies))
    await_that(served, lambda: logs(copies))


def await_unelectable(node: harness.Node) -> None:
    def knows() -> bool:
        assert values(node) is None, logs([node])
        return node.node_id() not in field(node, "in_sync_nodes")

    await_that(knows, lambda: logs([node]))
    assert process.holds_for(lambda: values(node) is None, 1.5)


@pytest.mark.parametrize("how", [pytest.param("tail", marks=pytest.mark.core), *DAMAGES[1:]])
def test_a_damaged_primary_does_not_erase_its_replicas(make_node: MakeNode, how: str) -> None:
    primary, *_ = nodes = form(make_node, 1, 2, cluster_node_timeout=5000)
    write_around_backups(primary, primary)
    primary.kill()
    damage(primary, how)
    primary.start()
    assert_nothing_lost(nodes)
    assert how != "middle" or (primary.folder / "appendonlydir.damaged-1").is_dir()


def test_the_doctor_points_to_what_can_be_salvaged_when_all_copies_are_corrupt(make_node: MakeNode) -> None:
    primary, replica, voter = form(make_node, 1, 1, 1)
    write_around_backups(primary, primary, replica)
    crash(primary, replica)
    for node in (primary, replica):
        damage(node, "middle")
    start(primary, replica)
    reader = make_node(cluster_enabled="no")
    reader.folder.mkdir(exist_ok=True)
    harness.run([runbooks.AOF, "export", "--salvage", primary.folder / "appendonlydir.damaged-1",
                 "--rdb", reader.folder / "dump.rdb"])
    assert reader.start().call("MGET", *KEYS) == [None, b"last-value"]
    doctor.await_findings(voter, "no-in-sync-copy", saying="skein-aof export --salvage")


@pytest.mark.parametrize("how", ["middle", "rollback"])
def test_the_only_voter_is_repaired(make_node: MakeNode, how: str) -> None:
    primary, _ = nodes = form(make_node, 1, 1, cluster_node_timeout=3000)
    write_around_backups(primary, primary)
    primary.kill()
    damage(primary, how)
    primary.start()
    assert_nothing_lost(nodes)


@pytest.mark.slow
@pytest.mark.parametrize("how", ["tail", "boundary"])
@pytest.mark.parametrize("victim", [0, 1], ids=["primary", "replica"])
def test_a_damaged_copy_waits_for_the_intact_one(make_node: MakeNode, victim: int, how: str) -> None:
    nodes = form(make_node, 1, 1, 1, cluster_node_timeout=2000)
    write_around_backups(nodes[0], nodes[victim])
    crash(*nodes)
    damage(nodes[victim], how, shard=1)
    nodes[victim].start().kill()  # the evidence must outlast the truncation
    start(nodes[victim], nodes[2])
    await_unelectable(nodes[victim])
    nodes[1 - victim].start()
    assert_nothing_lost(nodes[:2])


@pytest.mark.slow
def test_a_damaged_replica_is_repaired_before_it_is_elected(make_node: MakeNode) -> None:
    primary, damaged, intact = form(make_node, 1, 2, cluster_node_timeout=3000)
    intact.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    write_around_backups(primary, damaged)
    crash(primary, damaged)
    damage(damaged, "rollback")
    damaged.start()
    assert_nothing_lost([damaged, intact])


def test_copies_with_damage_in_different_storage_shards_repair_each_other(make_node: MakeNode) -> None:
    primary, replica, _ = nodes = form(make_node, 1, 1, 1, cluster_node_timeout=3000)
    write_around_backups(primary, primary, replica)
    crash(*nodes)
    damage(primary, "boundary", shard=0)
    damage(replica, "boundary", shard=1)
    start(*nodes)
    assert_nothing_lost([primary, replica])


def test_a_repair_reaches_back_beyond_a_rewrite(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, cluster_node_timeout=3000, cluster_replica_no_failover="yes")
    write_around_backups(primary, primary)
    rewritten = log_file(replica.folder, 0)
    replica.call("BGREWRITEAOF")
    await_that(lambda: not rewritten.exists())
    crash(primary, replica)
    damage(primary, "boundary")
    start(primary, replica)
    assert_nothing_lost([primary, replica])


@pytest.mark.slow
@pytest.mark.parametrize("how", ["boundary", "rollback"])
def test_a_sole_member_is_repaired_from_a_former_one(make_node: MakeNode, how: str) -> None:
    for _ in range(10):
        primary, replica, voter = form(make_node, 1, 1, 1, cluster_node_timeout=2000)
        write_around_backups(primary, primary)
        replicated = int(replication(replica)["master_repl_offset"])
        replica.terminate()
        primary.call("GET", "b")  # an idle shard would keep the replica in sync
        await_in_sync(primary)
        crash(primary, voter)
        # The primary may have logged the time since, and no other copy could supply that record.
        if sum(map(int, (primary.folder / "synced-offsets").read_text().split()[::2])) <= replicated:
            break
    damage(primary, how)
    start(primary, voter)
    await_unelectable(primary)
    replica.start()
    assert_nothing_lost([primary, replica])


@pytest.mark.core
def test_a_repair_does_not_fetch_the_flush_of_a_reset(make_node: MakeNode) -> None:
    wires = []

    def make_proxied(**directives: Any) -> harness.Node:
        port = harness.free_port()
        wires.append(Wire(port))
        return make_node(port=port, cluster_announce_port=wires[-1].port, cluster_announce_bus_port=port + 10000,
                         **directives)

    primary, replica, voter = form(make_proxied, 1, 1, 1, cluster_node_timeout=4000)
    write_around_backups(primary, primary)
    replicated = int(replication(replica)["master_repl_offset"])
    replica.terminate()
    primary.call("GET", "b")
    await_in_sync(primary)
    crash(primary, voter)
    damage(primary, "rollback")
    wires[1].held = b"whole"  # the request for records
    start(replica, voter, primary)
    await_that(lambda: "fetching missing records" in primary.log_text(), primary.log_text)
    before_reset = len(primary.log_text())
    await_that(lambda: replica.call("CLUSTER", "RESET"), replica.log_text)
    wires[1].held = None
    # The repair is abandoned if the bus reports the reset before the records arrive.
    await_that(lambda: int(replication(primary)["master_repl_offset"]) >= replicated or
               "has lost records" in primary.log_text()[before_reset:], primary.log_text)
    assert primary.info("keyspace").get("db0", "").startswith("keys=2,")


def test_a_loss_that_no_copy_can_repair_needs_a_takeover(make_node: MakeNode) -> None:
    (primary,) = form(make_node, 1, 0)
    write_around_backups(primary, primary)
    primary.kill()
    damage(primary, "boundary")
    primary.start()
    await_that(lambda: "not an in-sync copy" in field(primary, "stopped"))
    primary.call("CLUSTER", "FAILOVER", "TAKEOVER", "ACCEPT-DATA-LOSS")
    await_that(lambda: values(primary) == [b"first-value", b"last-value"])


@pytest.mark.slow
@pytest.mark.parametrize("returning", [1, 2])
def test_torn_tails_need_no_operator(make_node: MakeNode, returning: int) -> None:
    nodes = form(make_node, 1, 1, 1, cluster_node_timeout=2000)
    write(nodes[0], "last-value")
    crash(*nodes)
    for node in nodes:
        with log_file(node.folder, 0).open("ab") as log:
            log.write(b"\x01" + bytes(60))
    start(*nodes[:returning], nodes[2])
    assert_nothing_lost(nodes[:returning])
    assert "was synced up to" not in nodes[0].log_text()


@pytest.mark.slow
@pytest.mark.parametrize("how", [pytest.param("copy", marks=pytest.mark.core), "overwrite", "snapshot"])
def test_a_restored_voter_does_not_elect_a_stale_replica(make_node: MakeNode, how: str) -> None:
    primary, replica, voter = form(make_node, 1, 1, 1)
    write(primary, "first-value")
    back_up(voter)
    os.link(voter.folder / "nodes.conf", voter.folder / "snapshot")
    replica.kill()
    await_in_sync(primary)
    write(primary, "last-value")
    crash(primary, voter)
    if how == "copy":
        restore_votes(voter)
    elif how == "overwrite":
        shutil.copyfile(backup_of(voter) / "nodes.conf", voter.folder / "nodes.conf")
    else:
        (voter.folder / "snapshot").replace(voter.folder / "nodes.conf")
        (voter.folder / "appendonlydir" / "copy-id").unlink()
    start(voter, replica)
    assert process.holds_for(lambda: values(replica) is None, 2)
    await_that(lambda: field(replica, "voters_abstaining") == "1")
    primary.start()
    assert_nothing_lost([primary, replica])
    await_that(lambda: field(replica, "voters_abstaining") == "0")
    primary.kill()  # the election needs the restored voter
    assert_nothing_lost([replica])


def test_a_cluster_that_was_moved_to_new_storage_continues_after_a_takeover(make_node: MakeNode) -> None:
    primary, replica, _ = nodes = form(make_node, 1, 1, 1)
    write(primary, "last-value")
    crash(*nodes)
    for node in nodes:
        shutil.copytree(node.folder.rename(backup_of(node)), node.folder)
    start(*nodes)
    await_that(lambda: field(primary, "voters_abstaining") == "3")
    primary.call("CLUSTER", "FAILOVER", "TAKEOVER", "ACCEPT-DATA-LOSS")
    assert_nothing_lost([primary, replica])
    await_that(lambda: (field(replica, "voters"), field(replica, "voters_abstaining")) == ("3", "0"))
    primary.kill()
    await_writable(replica)
