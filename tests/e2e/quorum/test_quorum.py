"""write-commit quorum: what replies wait for, who is elected, and when a shard stops."""

import re
import resource
import shutil
import signal

import pytest

import process
import resp
from conftest import skein_only
from support import clusters, harness, scaled
from support.quorum import (PATIENT, MakeNode, await_in_sync, await_value, await_verified, await_writable,
                            cut_replication, field, form)
from support.replicas import caught_up, replication
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]


def is_primary(node: harness.Node) -> bool:
    return replication(node)["role"] == "master"


@pytest.mark.core
def test_a_replica_that_was_not_waited_for_is_not_elected(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1)
    cut_replication(replica)
    assert primary.call("SET", "b", "alone") == b"OK"
    assert field(primary, "in_sync") == "1"
    primary.kill()
    replica.call("CONFIG", "SET", "masterauth", "")
    assert process.holds_for(lambda: not is_primary(replica), 2)
    for mode in ("FORCE", "TAKEOVER"):
        with pytest.raises(resp.Error, match="not in sync|ACCEPT-DATA-LOSS"):
            replica.call("CLUSTER", "FAILOVER", mode)
    await_value(primary.start(), "b", b"alone")
    await_in_sync(primary, replica)
    primary.kill()
    await_value(replica, "b", b"alone")


@pytest.mark.parametrize("command", ["SET b new", "GET b", "GET {b}missing", "EVAL return(1) 1 b", "DBSIZE",
                                     "BLPOP {b}list 0.01"])
def test_a_reply_waits_until_a_silent_replica_answers(make_node: MakeNode, command: str) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, cluster_node_timeout=60000, client_loops=3)
    primary.call("SET", "b", "old")
    with primary.client() as first, primary.client() as second, primary.client() as third:
        clients = (first, second, third)  # one for each loop; the third has no storage shard
        replica.freeze()
        for client in clients:
            client.send(*command.split())
        assert not any(client.readable(0.2) for client in clients)
        replica.process.send_signal(signal.SIGCONT)
        assert not any(client.raw_reply().startswith(b"-") for client in clients)


def test_a_replaced_primary_admits_doubt_and_returns_no_old_value(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, cluster_node_timeout=60000)
    primary.call("SET", "b", "old")
    with primary.client() as writer, primary.client() as reader:
        writer.call("MULTI")
        writer.call("INCR", "{b}count")
        cut_replication(replica)
        writer.send("EXEC")
        reader.send("GET", "b")
        await_that(lambda: {"cmdstat_exec", "cmdstat_get"} <= primary.info("commandstats").keys())
        replica.call("CLUSTER", "FAILOVER", "FORCE")
        assert writer.raw_reply().startswith(b"-INDOUBT ")
        assert reader.raw_reply().startswith(b"-CLUSTERDOWN ")
    await_value(replica, "b", b"old")
    assert replica.call("GET", "{b}count") is None


def test_a_restarted_replica_is_verified_once_it_has_caught_up(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1)
    assert field(replica, "copy_verified") == "1"
    replica.kill()
    await_writable(primary)
    replica.directives["masterauth"] = "wrong"
    replica.start()
    await_that(lambda: field(replica, "state") == "on")
    assert field(replica, "copy_verified") == "0"
    replica.call("CONFIG", "SET", "masterauth", "")
    await_that(lambda: field(replica, "copy_verified") == "1")


def test_a_write_does_not_hang_without_a_majority(make_node: MakeNode) -> None:
    primary, replica, voter = form(make_node, 1, 1, 1)
    voter.kill()
    assert primary.call("SET", "b", 1) == b"OK"
    replica.kill()
    with pytest.raises(resp.Error, match="^INDOUBT "):
        primary.call("INCR", "b")
    assert "no majority" in field(primary, "stopped")
    with pytest.raises(resp.Error, match="^CLUSTERDOWN "):
        primary.call("INCR", "b")
    voter.start()
    await_value(primary, "b", b"2")


def test_a_shard_serves_without_its_voters_while_its_copies_live(make_node: MakeNode) -> None:
    primary, replica, *voters = form(make_node, 1, 1, 3)
    for node in voters:
        node.kill()
    assert process.holds_for(lambda: primary.call("SET", "b", 1) == b"OK", 2.5)
    await_in_sync(primary, replica)


@pytest.mark.parametrize("replaced", [False, True])
def test_a_primary_that_cannot_write_its_log_serves_reads_until_replaced(make_node: MakeNode, replaced: bool) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, storage_shards=1, cluster_node_timeout=1000 if replaced else 60000)
    primary.call("SET", "b", "kept")
    primary.call("SET", "filler", "x" * 100000)
    resource.prlimit(primary.process.pid, resource.RLIMIT_FSIZE, (100000, resource.RLIM_INFINITY))
    with primary.client(timeout=60) as writer:
        writer.send("SET", "other", 1)
        assert writer.raw_reply().startswith(b"-INDOUBT ")
    await_value(replica if replaced else primary, "b", b"kept")


def test_min_replicas_keeps_a_failed_replica_in_the_set(make_node: MakeNode) -> None:
    primary, replica, spare = form(make_node, 1, 1, 1, min_replicas_to_write=1)
    primary.call("SET", "b", 1)
    replica.kill()
    await_that(lambda: "min-replicas-to-write" in field(primary, "stopped"))
    assert field(primary, "in_sync") == "2"
    spare.call("CLUSTER", "REPLICATE", primary.node_id())
    await_in_sync(primary, spare)
    await_writable(primary)


@pytest.mark.parametrize("fate", ["deleted", "restored"])
def test_a_primary_whose_files_were_changed_is_not_elected_again(make_node: MakeNode, fate: str) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1, cluster_node_timeout=60000)
    data, backup = primary.folder / "appendonlydir", primary.folder / "backup"
    primary.call("SET", "b", "old")
    shutil.copytree(data, backup)
    primary.call("SET", "b", "new")
    primary.kill()
    shutil.rmtree(data)
    if fate == "restored":
        backup.rename(data)
    primary.start()
    await_value(replica, "b", b"new")
    await_in_sync(primary, replica)


def test_a_shard_is_restored_from_a_backup_only_by_a_takeover(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1)
    primary.call("SET", "b", "old")
    shutil.copytree(primary.folder / "appendonlydir", primary.folder / "backup")
    primary.call("SET", "b", "new")
    for node in (replica, primary):
        node.terminate()
        shutil.rmtree(node.folder / "appendonlydir")
    (primary.folder / "backup").rename(primary.folder / "appendonlydir")
    primary.start()
    replica.start()
    await_that(lambda: "not an in-sync copy" in field(primary, "stopped"))
    primary.call("CLUSTER", "FAILOVER", "TAKEOVER", "ACCEPT-DATA-LOSS")
    await_value(primary, "b", b"old")
    await_in_sync(primary, replica)


def test_all_nodes_restart_and_keep_their_promises(make_node: MakeNode) -> None:
    primary, first, second = nodes = form(make_node, 1, 2)
    primary.call("SET", "b", "kept")
    for node in nodes:
        node.freeze()
    for node in nodes:
        node.kill()
    first.start()
    second.start()
    await_in_sync(first, second)
    await_value(first if is_primary(first) else second, "b", b"kept")


def test_takeover_accepts_the_loss_and_outranks_the_old_primary(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 1, 1)
    primary.call("SET", "b", "old")
    cut_replication(replica)
    primary.call("SET", "b", "lost")
    primary.kill()
    replica.call("CONFIG", "SET", "masterauth", "")
    assert replica.call("CLUSTER", "FAILOVER", "TAKEOVER", "ACCEPT-DATA-LOSS") == b"OK"
    await_value(replica, "b", b"old")
    primary.start()
    await_in_sync(primary, replica)
    assert is_primary(replica) and field(primary, "takeovers") == "1"


def test_takeover_revives_a_primary_that_has_lost_its_voters(make_node: MakeNode) -> None:
    primary, *others = form(make_node, 1, 1, 1)
    primary.call("SET", "b", "kept")
    with pytest.raises(resp.Error, match="to a replica"):
        primary.call("CLUSTER", "FAILOVER", "TAKEOVER", "ACCEPT-DATA-LOSS")
    for node in others:
        node.freeze()
    for node in others:
        node.kill()
    await_that(lambda: field(primary, "stopped"))
    primary.call("CLUSTER", "FAILOVER", "TAKEOVER", "ACCEPT-DATA-LOSS")
    await_value(primary, "b", b"kept")


def test_a_replica_with_another_storage_shard_count_gets_in_sync(make_node: MakeNode) -> None:
    primary, *_ = nodes = form(make_node, 1, 0, 1)
    primary.call("SET", "b", "kept")
    replica = make_node(appendonly="yes", write_commit="quorum", storage_shards=3, cluster_node_timeout=1000).start()
    clusters.meet(replica, primary)
    clusters.await_whole([*nodes, replica])
    replica.call("CLUSTER", "REPLICATE", primary.node_id())
    await_in_sync(primary, replica)
    await_that(lambda: field(replica, "voters") == "3")
    primary.kill()
    await_value(replica, "b", b"kept")


@pytest.mark.parametrize("spares", [0, 1])
def test_planned_failovers_and_a_rolling_restart_give_no_error(make_node: MakeNode, spares: int) -> None:
    first, second, *_ = nodes = form(make_node, 1, 1, spares, cluster_node_timeout=60000)
    with scaled.counting(first) as await_round:
        for node in (second, first) * 3:
            await_round()
            node.call("CLUSTER", "FAILOVER")
            await_that(lambda: is_primary(node))  # noqa: B023
            await_writable(node)
            await_in_sync(first, second)
    assert scaled.errors(nodes) <= {"MOVED"}
    # With this node timeout, a write would time out if it waited for a node that has stopped.
    for node, other in ((second, first), (first, second)):
        assert node.terminate() == 0
        assert other.call("INCR", "b")
        await_in_sync(node.start(), other)


def await_time_record(primary: harness.Node, value: bytes) -> None:
    """A primary appends a time record within a second of a write, and then nothing more until the next write."""
    (log,) = (log for log in primary.folder.glob("appendonlydir/shard-*/incr.*.aof") if value in log.read_bytes())
    await_that(lambda: re.search(rb"(?s)\x03\0{3}.{20}\0{8}", log.read_bytes().rpartition(value)[2]))


def test_a_read_that_cannot_be_confirmed_does_not_prevent_a_planned_failover(make_node: MakeNode) -> None:
    primary, replica, silent = form(make_node, 1, 2, 0, **PATIENT)
    primary.call("SET", "b", "kept")
    await_time_record(primary, b"kept")  # The failover would wait for any record that the frozen replica lacks.
    caught_up(primary, silent)
    assert primary.call("GET", "b") == b"kept"
    silent.freeze()
    with primary.client() as reader:
        reader.send("GET", "b")
        assert not reader.readable(0.2)
        replica.call("CLUSTER", "FAILOVER")
        await_that(lambda: is_primary(replica))
    silent.process.send_signal(signal.SIGCONT)
    await_value(replica, "b", b"kept")


def test_force_is_refused_by_a_copy_that_has_not_caught_up(make_node: MakeNode) -> None:
    primary, replica, _ = form(make_node, 1, 2, min_replicas_to_write=2, cluster_node_timeout=60000)
    replica.kill()
    with primary.client() as client:
        client.send("SET", "b", "missed")
        await_that(lambda: "cmdstat_set" in primary.info("commandstats"))
        replica.directives["masterauth"] = "wrong"
        replica.start()
        await_that(lambda: field(replica, "voters_reachable") == "3")

        def refusal() -> str:
            with replica.client(60) as operator:
                return str(operator.pipeline([["CLUSTER", "FAILOVER", "FORCE"]])[0])

        # Other refusals come first, while the replica is starting.
        await_that(lambda: "has not caught up with its primary" in refusal(), refusal)
        replica.call("CONFIG", "SET", "masterauth", "")
        await_verified(replica)
    assert replica.call("CLUSTER", "FAILOVER", "FORCE") == b"OK"
    await_value(replica, "b", b"missed")
