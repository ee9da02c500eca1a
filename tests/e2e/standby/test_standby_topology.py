"""A standby through failovers, migrations and restarts of both clusters and of the link."""

import os
import pathlib
import signal

import pytest

import faulty_disk
from conftest import skein_only
from support import clusters, harness, proxies, retention, typed_keys
from support.admin_tool import Factory, admin, at
from support.migrations import Appender, move
from support.replicas import caught_up
from support.standbys import KEY, SETTINGS, SLOT, UNSHARDED, await_same, fail_over, single_nodes, site, writable
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]


@pytest.mark.parametrize("side", [0, 1], ids=["source", "standby"])
def test_failovers_and_migrations_copy_nothing(make_node: Factory, start_link: Factory, side: int) -> None:
    nodes = clusters.form([make_node(storage_shards=count, **SETTINGS) for count in (2, 3, 2)], "PP0")
    first, second, replica = nodes
    source, standby = (site(make_node), nodes) if side else (nodes, site(make_node))
    source[0].call("HSET", "{b}:idle", "field", 1)
    link, writer = start_link(source[0], standby[0]), Appender(source, KEY)
    copies = link.copies()
    writer.start()
    for step in (lambda: move(first, second, 3000, 4000), lambda: move(second, first, 3200, 3400),
                 lambda: fail_over(first, replica, nodes), lambda: move(replica, second, SLOT, SLOT)):
        writer.await_more()
        step()
        clusters.await_whole(nodes)
    writer.await_more()
    writer.check(source[0] if side else second)
    await_same(source, standby)
    link.kill()
    assert link.copies() == copies and start_link(source[0], standby[0]).copies() == 0


@pytest.mark.parametrize("sync_ms", [300, 560], ids=["within the pause", "beyond the pause"])
def test_a_slow_handover_leaves_no_record_behind(make_node: Factory, start_link: Factory, faulty_calls: pathlib.Path,
                                                 tmp_path: pathlib.Path, sync_ms: int) -> None:
    """The pause of writes lasts so long that a time record and the expiration of keys are due when it ends."""
    nodes = [make_node(hz=500, **SETTINGS) for _ in range(2)]
    disk = faulty_disk.Disk(faulty_calls, "%s/node-" % tmp_path, tmp_path / "faults")
    for node in nodes:
        node.environment.update(disk.environment())
    primary, replica = clusters.form(nodes, "P0")
    standby = site(make_node)
    link = start_link(primary, standby[0])
    disk.set("fsync delay %d" % sync_ms, "fdatasync delay %d" % sync_ms)
    primary.call("RPUSH", KEY, "element")
    typed_keys.call_all(primary, [["SET", index, 1, "PX", 50 * index] for index in range(1, 100)])
    fail_over(primary, replica, nodes)
    assert "divergent bytes" not in primary.log_text()
    replica.call("RPUSH", KEY, "element")
    await_same(nodes, standby)
    assert "again" not in link.output()


def test_restarts_copy_nothing(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node, storage_shards=2)
    link = start_link(source, standby)
    copies = link.copies()
    for rewrite in False, True:
        for node in source, standby:
            source.call("RPUSH", KEY, "element")
            if rewrite:
                retention.rewrite(node)
            node.kill()
            node.start().await_state("ok")
            assert not writable(standby)
            await_same([source], [standby])
    link.kill()
    assert link.copies() == copies and start_link(source, standby).copies() == 0


@pytest.mark.parametrize("load", ["disabled", "swapdb"])
def test_a_new_replica_of_the_standby_gets_the_positions(make_node: Factory, start_link: Factory, load: str) -> None:
    source, standby = site(make_node), site(make_node, storage_shards=2)
    source[0].call("RPUSH", KEY, 1)
    start_link(source[0], standby[0]).stop()
    retention.rewrite(standby[0])
    replica = clusters.join(standby, make_node(storage_shards=2, repl_diskless_load=load, **SETTINGS), standby[0])
    assert standby[0].info("stats")["sync_full"] != "0"
    fail_over(standby[0], replica, standby)
    source[0].call("RPUSH", KEY, 2)
    assert not writable(replica) and start_link(source[0], replica).copies() == 0
    await_same(source, standby)


def test_two_links_apply_nothing_twice(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node)
    first, writer = start_link(source, standby), Appender([source], KEY)
    second = start_link(source, standby, until="another skein-admin is working")
    writer.start()
    for paused in first, second, first:
        writer.await_more()
        paused.process.send_signal(signal.SIGSTOP)
        goal = source.call("LLEN", KEY)
        await_that(lambda: standby.call("LLEN", KEY) > goal)
        paused.process.send_signal(signal.SIGCONT)
    second.kill()
    writer.await_more()
    writer.check(source)
    await_same([source], [standby])
    assert "again" not in first.output() + second.output()


@pytest.mark.parametrize("side, mode", [(0, "memory"), (0, "in-sync"), (1, "in-sync")],
                         ids=["source", "source that promises every write", "standby"])
def test_a_failover_that_loses_a_write_is_repaired(make_node: Factory, start_link: Factory, side: int,
                                                   mode: str) -> None:
    primary, other, replica = nodes = site(make_node, "PP0", cluster_node_timeout=10000, write_commit=mode)
    source, standby = (site(make_node), nodes) if side else (nodes, site(make_node))
    source[0].call("RPUSH", KEY, "kept")
    link = start_link(source[0], standby[0])
    caught_up(primary, replica)
    replica.terminate()
    source[0].call("RPUSH", KEY, "lost")
    await_that(lambda: standby[0].call("LLEN", KEY) == 2)
    primary.kill()
    replica.start()
    await_that(lambda: replica.call("CLUSTER", "FAILOVER", "TAKEOVER"))
    await_that(lambda: replica.call("LLEN", KEY) == 1 + side)
    if (side, mode) == (0, "in-sync"):
        link.await_failure("seems to have lost its data")
        assert standby[0].call("LLEN", KEY) == 2
        start_link(other, standby[0], "--accept-emptied-source")
    await_same(source, standby)


def test_a_key_by_key_migration_copies_only_its_slot(make_node: Factory, start_link: Factory) -> None:
    (first, second), (standby,) = site(make_node, "PP"), site(make_node)
    first.call("RPUSH", KEY, 1)
    link = start_link(first, standby)
    proxies.begin_key_by_key(first, second, SLOT)
    first.call("RPUSH", KEY, 2)
    proxies.move_keys(first, second, KEY)
    link.await_text("Copying 1 slot again")
    second.call("SET", "a", 1)
    await_that(lambda: standby.call("GET", "a"))
    assert standby.call("LINDEX", KEY, 0) == b"1"
    proxies.end_key_by_key(first, second, SLOT)
    link.await_text("Copied 1 key in 1 slot.")
    await_same([first, second], [standby])


def test_lost_history_is_copied_again(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node)
    source.call("MSET", "{b}1", 1, "{b}2", 2, "{b}3", 3)
    start_link(source, standby).stop()
    source.call("DEL", "{b}1", "{b}2")
    retention.drop_history(source)
    source.terminate()
    source.start()
    assert "no longer has their history" in start_link(source, standby).output()
    assert standby.call("KEYS", "*") == [b"{b}3"]


def test_the_source_keeps_its_history_without_a_retention_time(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node, aof_retention_seconds=0)
    start_link(source, standby).stop()
    for _ in range(2):
        source.call("INCR", KEY)
        retention.rewrite(source)
    assert start_link(source, standby).copies() == 0 and standby.call("GET", KEY) == b"2"


def write_a_large_slot_without_history(source: harness.Node) -> None:
    typed_keys.call_all(source, [["SET", "{b}%d" % index, os.urandom(100_000)] for index in range(120)])
    retention.drop_history(source)
    source.terminate()
    source.start().await_state("ok")


def test_a_saved_copy_stays_until_the_replicas_have_it(make_node: Factory, start_link: Factory, tmp_path: pathlib.Path,
                                                       monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    (source,), standby = site(make_node), site(make_node, "P0")
    source.call("SET", KEY, "old")
    start_link(source, standby[0]).stop()
    write_a_large_slot_without_history(source)
    standby[1].kill()  # It is not marked as failed within the node timeout.
    for _ in range(2):
        start_link(source, standby[0]).stop()
        (saved,) = tmp_path.glob("skein-standby-*")
    standby[1].start()
    start_link(source, standby[0])
    await_that(lambda: not saved.exists())


@pytest.mark.parametrize("options", [[], ["--accept-incomplete-slots"]], ids=["waits", "accepts"])
def test_a_promotion_waits_until_the_replicas_have_a_saved_copy(
        make_node: Factory, start_link: Factory, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch,
        faulty_calls: pathlib.Path, options: list[str]) -> None:
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    (source,), (primary, replica, _) = site(make_node), site(make_node, "P00")
    source.call("SET", KEY, "old")
    start_link(source, primary).stop()
    write_a_large_slot_without_history(source)
    replica.kill()  # It is not marked as failed within the node timeout.
    start_link(source, primary).stop()
    (saved,) = tmp_path.glob("skein-standby-*")
    disk = faulty_disk.Disk(faulty_calls, str(replica.folder / "appendonlydir"), tmp_path / "faults")
    if not options:  # In this case the replica answers, but cannot catch up.
        replica.environment.update(disk.environment())
        primary.freeze()
        replica.start()
        disk.set("pwritev fail 28")
        primary.process.send_signal(signal.SIGCONT)
        await_that(lambda: replica.call("STANDBY", "STATUS"))
    refusal = admin("promote", at(primary), "--accept-data-loss", "--retry-for", 1, code=1)
    assert "the replica %s may lack a slot" % at(replica) in refusal
    assert ("refused" in refusal) == bool(options), refusal
    assert saved.exists() and not writable(primary)
    disk.set()
    admin("promote", at(primary), "--accept-data-loss", *options)
    assert not saved.exists()
    assert (primary if options else replica).call("DBSIZE") == source.call("DBSIZE")


@pytest.mark.parametrize("layout, finisher", [({}, "standby"), (UNSHARDED, "promote")])
def test_a_large_slot_is_finished_without_its_source(make_node: Factory, start_link: Factory, tmp_path: pathlib.Path,
                                                     monkeypatch: pytest.MonkeyPatch, layout: dict[str, str],
                                                     finisher: str) -> None:
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    source, standby = single_nodes(make_node, **layout)
    source.call("FT.CREATE", "index", "SCHEMA", "color", "TAG")
    source.call("SET", KEY, "old")
    start_link(source, standby).stop()
    write_a_large_slot_without_history(source)
    expected = typed_keys.content(source)
    # The lack of memory stops the replacement halfway.
    standby.call("CONFIG", "SET", "maxmemory", "5mb")
    start_link(source, standby, until="does not fit into maxmemory").kill()
    source.kill()
    with standby.client() as client:
        assert "LOADING" in proxies.error_of(client, "GET", KEY)
        assert "still copying" in proxies.error_of(client, "FT.SEARCH", "index", "*")
    (saved,) = tmp_path.glob("skein-standby-*")
    assert saved.stat().st_mode & 0o077 == 0
    standby.call("CONFIG", "SET", "maxmemory", 0)
    if finisher == "standby":
        start_link(source, standby, until="Finished an interrupted copy")
    admin("promote", at(standby), "--accept-data-loss")
    assert typed_keys.content(standby) == expected and not saved.exists()
