"""skein-admin import from managed services, from servers under Sentinel, and from Redis 5 and 6."""

import re
import signal

import pytest

import peers
from benchmarks import mixed_data
from benchmarks.mixed_data import content
from conftest import skein_only
from support import clusters, harness, job_queue, redis_primary, replicas
from support.admin_tool import Factory, admin, admin_json, at
from support.backups import LIBRARY
from support.import_sources import MANAGED, Watched, disabling, peer_directives, server, single
from support.imports import call_all, empty_target, is_paused
from support.waits import await_that

pytestmark = skein_only


def reference(make_node: Factory, source: harness.Node) -> harness.Node:
    """A server with the source's data that has PEXPIRETIME."""
    if int(source.info("server")["redis_version"][0]) >= 7:
        return source
    copy = make_node(**peer_directives("7.0"), cluster_enabled="no")
    await_that(lambda: source.call("SAVE"))  # refused until Redis has reaped the child of a synchronization
    (copy.folder / "dump.rdb").write_bytes((source.folder / "dump.rdb").read_bytes())
    node: harness.Node = copy.start()
    return node


def assert_same_queue(make_node: Factory, source: harness.Node, target: list[harness.Node],
                      load: job_queue.Load) -> None:
    assert not load.lost(target[0]) and content(target) == content([reference(make_node, source)])
    pending = ("XPENDING", "events", "audit")
    assert harness.owner(target, "events").call(*pending) == source.call(*pending)


@pytest.mark.parametrize("peer, events", [pytest.param("7.0", "EA", marks=pytest.mark.core), ("redis", "KAm"),
                                          ("valkey", ""), pytest.param("old", "EA", marks=pytest.mark.extras)])
def test_a_managed_source_under_a_job_queue(make_node: Factory, make_cluster: Factory, start_import: Factory, peer: str,
                                            events: str) -> None:
    source, target = server(make_node, peer, notify_keyspace_events=events, **MANAGED), make_cluster(2)
    mixed_data.fill(source.port, 300)
    job_queue.prepare(source)
    with job_queue.Load(source) as load:
        tool = start_import(source, target[0])
        tool.await_line("Method: scan")
        tool.await_line("stop the source's writers and run")
        call_all(source, "DEL key:1", "SET followed 1")
        if events:
            await_that(lambda: harness.owner(target, "followed").call("EXISTS", "followed"))
        load.await_more()
    assert tool.cut_over()["paused"] == []
    assert_same_queue(make_node, source, target, load)


@pytest.mark.parametrize("options", [["--method", "scan"], ["--no-pause"]], ids=["scan", "replication"])
@pytest.mark.extras
def test_no_cutover_while_a_writer_runs(make_node: Factory, start_import: Factory, options: list[str]) -> None:
    source, target = single(make_node), empty_target(make_node)
    job_queue.prepare(source)
    with job_queue.Load(source) as load:
        tool = start_import(source, target, "--cutover", *options)
        tool.await_line("still being written to")
        load.await_more()
    tool.finish()
    assert is_paused(source) == ("scan" in options)
    assert_same_queue(make_node, source, [target], load)


@pytest.mark.parametrize("peer, state", [("7.0", "fresh"), ("redis", "saved"), ("valkey", "saved")])
def test_commands_that_change_nothing_do_not_stop_a_cutover(make_node: Factory, start_import: Factory, peer: str,
                                                            state: str) -> None:
    source, target = single(make_node, peer), empty_target(make_node)
    call_all(source, "GEOADD shops 1 1 a", "RPUSH list 2 1", *["SAVE"] * (state == "saved"))
    tool = start_import(source, target, "--cutover", "--no-pause", "--method", "scan")

    def finished() -> bool:
        call_all(source, "GEORADIUS shops 1 1 10 km", "SORT list", "LPOP absent")
        return tool.process.poll() is not None
    await_that(finished)
    tool.finish()
    assert "still being written to" not in tool.said() and content([target]) == content([source])


@pytest.mark.extras
def test_a_save_does_not_hide_a_write(make_node: Factory, start_import: Factory) -> None:
    source, target = single(make_node), empty_target(make_node)
    call_all(source, "SET n 0", "SAVE")
    tool = start_import(source, target, "--cutover", "--no-pause", "--method", "scan")
    await_that(lambda: source.call("EVAL", "return redis.call('INCR', 'n')", 0) and source.call("SAVE")
               and "still being written to" in tool.said())
    tool.finish()
    assert content([target]) == content([source])


@pytest.mark.parametrize("method", ["replication", "scan"])
@pytest.mark.extras
def test_a_source_without_the_memory_command(make_node: Factory, method: str) -> None:
    source, target = single(make_node, **disabling("MEMORY")), empty_target(make_node)
    mixed_data.fill(source.port, 1000)
    source.call("SET", "large", b"x" * (30 << 20))
    words = ["import", at(source), at(target), "--cutover", "--method", method, "--cutover-timeout", 10000]
    target.call("CONFIG", "SET", "maxmemory", "25mb")
    assert "would receive about 30" in admin(*words, code=2)
    target.call("CONFIG", "SET", "maxmemory", 0)
    assert "estimated from lengths" in admin(*words) and content([target]) == content([source])


@pytest.mark.extras
def test_the_scan_method_makes_up_for_missed_notifications(make_node: Factory, start_import: Factory) -> None:
    source, target = single(make_node, notify_keyspace_events="EA"), empty_target(make_node)
    call_all(source, "MSET gone 1 kept 1", "XADD s 1-1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >")
    tool = start_import(source, target, "--method", "scan")
    tool.await_line("In sync")
    call_all(source, "MULTI", "CLIENT KILL TYPE pubsub", "DEL gone", "INCR kept", "EXEC")
    await_that(lambda: content([target]) == content([source]))
    call_all(source, "SWAPDB 0 1")
    await_that(lambda: content([target], 1) == content([source], 1) and not content([target]))
    call_all(source, "SELECT 1", "XCLAIM s g c 0 1-1 RETRYCOUNT 7")
    source.call("FUNCTION", "LOAD", LIBRARY)
    tool.cut_over()
    assert not redis_primary.differences([source], target)


@pytest.mark.extras
def test_the_scan_method_reads_a_cluster(make_node: Factory, make_cluster: Factory, start_import: Factory) -> None:
    source = make_cluster(2, **peer_directives("valkey"), notify_keyspace_events="EA",
                          **disabling("PSYNC", "CONFIG", "CLIENT", "COMMAND", "FUNCTION"))
    target = empty_target(make_node)
    mixed_data.fill(source[0].port, 3000)
    with mixed_data.Writer([source[0].port], 3000) as writer:
        tool = start_import(source[0], target)
        tool.await_line("In sync")
        writer.await_more()
    tool.cut_over()
    assert writer.discrepancies(target.port) == 0 and content([target]) == content(source)


@pytest.mark.parametrize("side, denied", [
    *[("source", name) for name in "psync replconf dump pexpiretime exists multi client|unpause memory scan".split()],
    *[("target", name) for name in "restore unlink dump pexpiretime scan function|restore".split()]])
@pytest.mark.extras
def test_the_dry_run_predicts_the_import(make_node: Factory, side: str, denied: str) -> None:
    nodes = {"source": single(make_node), "target": empty_target(make_node)}
    nodes["source"].call("SET", "k", 1)
    nodes["source"].call("FUNCTION", "LOAD", LIBRARY)
    nodes[side].call("ACL", "SETUSER", "default", "-" + denied)
    words = ["import", *map(at, nodes.values()), "--cutover"]
    code = 0 if denied in ("psync", "replconf", "memory") else 1 if side == "source" and denied == "scan" else 2
    assert denied in admin(*words, "--dry-run", code=code).lower()
    assert nodes["source"].info("stats")["sync_full"] == "0" and nodes["target"].call("DBSIZE") == 0
    admin(*words, code=code)
    assert nodes["target"].call("DBSIZE") == (code == 0)


@pytest.mark.extras
def test_the_documented_permissions_suffice_for_the_scan_method(make_node: Factory) -> None:
    source, target = single(make_node), empty_target(make_node)
    mixed_data.fill(source.port, 100)
    page = (harness.ROOT / "docs" / "migrating.md").read_text(encoding="utf-8")
    source.call("ACL", "SETUSER", "reader", "on", ">one", *re.findall(r"`(~\* .*?)`", page)[1].split())
    assert "follows keyspace notifications" in admin("import", at(source), at(target), "--cutover", "--source-user",
                                                     "reader", "--source-pass", "one")
    assert content([target]) == content([source])


@pytest.mark.core
def test_a_source_under_sentinel_must_be_named_through_it(make_node: Factory) -> None:
    source, target = Watched(make_node, "7.0", 1), empty_target(make_node)
    source.primary.call("SET", "k", 1)
    words = ["import", at(source.sentinels[0]), at(target), "--cutover", "--cutover-timeout", 10000]
    for node in (source.primary, source.replica, *source.sentinels):
        assert "--sentinel NAME" in admin("import", at(node), at(target), code=2)
    assert admin_json("import", at(source.primary), at(target), "--ignore-sentinel", "--dry-run")["stop_writers"]
    assert "No such master" in admin(*words, "--sentinel", "other", code=2)
    source.follow_advice(admin(*words, "--sentinel", "shop", code=2))
    assert target.call("DBSIZE") == 0
    source.sentinels[0].call("ACL", "SETUSER", "default", ">secret")
    assert "SKEIN_SENTINEL_AUTH" in admin(*words, "--sentinel", "shop", code=2)
    admin(*words, "--sentinel", "shop", "--sentinel-pass", "secret")
    assert target.call("GET", "k") == b"1"


@pytest.mark.parametrize("peer", ["redis", "valkey"])
def test_a_source_under_sentinel_and_a_job_queue(make_node: Factory, make_cluster: Factory, start_import: Factory,
                                                 peer: str) -> None:
    source, target = Watched(make_node, peer, 3, down_after=5000), make_cluster(2)
    mixed_data.fill(source.primary.port, 1000)
    job_queue.prepare(source.primary)
    with job_queue.Load(source.primary) as load:
        tool = start_import(source.sentinels[0], target[0], "--sentinel", "shop")
        tool.await_line("In sync")
        tool.process.send_signal(signal.SIGUSR1)
        tool.await_line("the cutover was refused")
        source.follow_advice(tool.said())
        source.sentinels[0].kill()
        load.await_more(200)
        assert tool.cut_over()["paused"] == [at(source.primary)]

    def state(field: bytes) -> bytes:
        view = source.sentinels[-1].call("SENTINEL", "MASTER", "shop")
        return bytes(view[view.index(field) + 1])

    await_that(lambda: int(state(b"last-ok-ping-reply")) > 7000)
    assert state(b"flags").startswith(b"master") and source.named() == source.primary.port and is_paused(source.primary)
    assert_same_queue(make_node, source.primary, target, load)


@pytest.mark.parametrize("peer, options", [("redis", []), ("valkey", ["--method", "scan"]), ("old", [])])
@pytest.mark.extras
def test_no_cutover_from_a_deposed_primary(make_node: Factory, start_import: Factory, peer: str,
                                           options: list[str]) -> None:
    source, target = Watched(make_node, peer, 2, down_after=1814460000), empty_target(make_node)
    call_all(source.primary, "SET early 1", "WAIT 1 0")
    tool = start_import(source.sentinels[0], target, "--sentinel", "shop", *options)
    tool.await_line("In sync")
    await_that(lambda: source.sentinels[-1].call("SENTINEL", "FAILOVER", "shop"))
    await_that(lambda: source.replica.call("SET", "late", 1))
    assert at(source.primary) not in tool.cut_over()["paused"]
    assert target.call("MGET", "early", "late") == [b"1", b"1"]


@pytest.mark.extras
def test_an_old_server_under_a_job_queue(make_node: Factory, make_cluster: Factory, start_import: Factory) -> None:
    source, target = server(make_node, "old"), make_cluster(2)
    mixed_data.fill(source.port, 3000)
    job_queue.prepare(source)
    checks = admin_json("import", at(source), at(target[0]), "--dry-run")
    assert (checks["method"], checks["stop_writers"], source.info("stats")["sync_full"]) == (
        "replication", source.info("server")["redis_version"] < "6.2", "0")
    with job_queue.Load(source) as load:
        tool = start_import(source, target[0])
        tool.await_line("In sync")
        source.call("EVAL", "redis.call('setex', 'undeclared', 5000, 1) redis.call('expire', 'queue', 5000)", 0)
        source.call("RESTORE", "restored", 5000000, source.call("DUMP", "key:0"))
        load.await_more(200)
        if checks["stop_writers"]:
            load.stopping.set()
        report = tool.cut_over()
    assert report["keys_repaired"] == 0 and report["commands_repeated"] > 0 and tool.said().count("Copying") == 1
    assert_same_queue(make_node, source, target, load)


@pytest.mark.extras
def test_an_old_cluster(make_node: Factory, start_import: Factory) -> None:
    source, target = [make_node(binary=peers.old_redis()).start() for _ in range(2)], empty_target(make_node)
    for node, (first, last) in zip(source, harness.spread(2)):
        node.call("CLUSTER", "ADDSLOTS", *range(first, last + 1))
    source[0].call("CLUSTER", "MEET", "127.0.0.1", source[1].port)
    clusters.await_whole(source)
    mixed_data.fill(source[0].port, 1000)
    with mixed_data.Writer([source[0].port], 1000) as writer:
        tool = start_import(source[0], target)
        tool.await_line("In sync")
        writer.await_more(400)
    tool.cut_over()
    assert content([target]) == content(reference(make_node, node) for node in source)


@pytest.mark.extras
def test_a_replica_of_an_old_server_applies_relative_ttls(make_node: Factory) -> None:
    primary, node = server(make_node, "old"), empty_target(make_node)
    call_all(primary, "MSET a 1 b 1 c 1")
    redis_primary.attach(node, primary.port)
    primary.call("RESTORE", "d", 5000000, primary.call("DUMP", "a"))
    call_all(primary, "EXPIRE a 5000", "PEXPIRE b 5000000", "SET c 2 EX 5000 XX", "SETEX e 5000 1")
    redis_primary.await_offset(primary, node)
    assert replicas.linked(node) and all(4800 < node.call("TTL", key) <= 5000 for key in "abcde")


@pytest.mark.parametrize("index, method", enumerate(["replication", "scan"]))
@pytest.mark.extras
def test_the_documented_permissions_suffice_on_an_old_server(make_node: Factory, index: int, method: str) -> None:
    source, target = server(make_node, "old"), empty_target(make_node)
    if source.info("server")["redis_version"] < "6":
        pytest.skip("Redis 5 has no users")
    mixed_data.fill(source.port, 100)
    page = (harness.ROOT / "docs" / "migrating.md").read_text(encoding="utf-8")
    rules = [rule for rule in re.findall(r"`(~\* .*?)`", page)[index].split() if "|" not in rule and rule != "&*"]
    source.call("ACL", "SETUSER", "reader", "on", ">one", *rules, *re.findall(r"`(\+time .*?)`", page)[0].split())
    assert "Method: " + method in admin("import", at(source), at(target), "--cutover", "--source-user", "reader",
                                        "--source-pass", "one")
    assert content([target]) == content([reference(make_node, source)])
