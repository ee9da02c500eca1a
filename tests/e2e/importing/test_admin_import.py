"""skein-admin import, from live servers and clusters of Redis 7.0, Redis 8.8 and Valkey 9.1."""

import itertools
import pathlib
import pty
import re
import select
import signal
import subprocess

import pytest

import resp
from benchmarks import mixed_data
from benchmarks.mixed_data import FAR_FUTURE_MS, Writer, content
from conftest import skein_only
from support import clusters, formation, harness, migrations, replicas, tls_site
from support.admin_tool import Factory, admin, admin_json, at
from support.backups import LIBRARY, Nodes
from support.import_sources import peer_directives, single
from support.imports import call_all, every_peer, is_paused
from support.waits import await_that

pytestmark = skein_only
KEYS = 6000


@pytest.mark.core
def test_keys_and_later_writes_are_imported(make_node: Factory, make_cluster: Factory, start_import: Factory) -> None:
    source, target = single(make_node, "7.0"), make_cluster(2)
    mixed_data.fill(source.port, 300)
    source.call("SET", "deleted", 1)
    tool = start_import(source, target[0])
    tool.await_line("In sync")
    call_all(source, "DEL deleted", "RPUSH added a b")
    assert tool.cut_over()["hold_seconds"] == 21 * 86400
    assert content(target) == content([source]) and is_paused(source)


@pytest.mark.slow
@every_peer
def test_a_cluster_moves_under_writes(make_cluster: Factory, start_import: Factory, peer: str) -> None:
    source, target = make_cluster(3, **peer_directives(peer)), make_cluster(4)
    mixed_data.fill(source[0].port, KEYS)
    for node in source:
        node.call("FUNCTION", "LOAD", LIBRARY)
    with Writer([source[0].port], KEYS) as writer:
        tool = start_import(source[0], target[0])
        tool.await_line("In sync, lag")
        writer.await_more(500)
        report = tool.cut_over()
    assert writer.discrepancies(target[0].port) == 0
    assert content(target) == content(source)
    assert report["keys_repaired"] == 0 and report["keys_verified"] > KEYS / 2 and report["commands_repeated"] > 0
    assert all(is_paused(node) for node in source)
    assert [node.call("FCALL", "answer", 0) for node in target] == [42] * 4


@every_peer
def test_writes_of_a_single_server_span_slots(make_node: Factory, make_cluster: Factory, start_import: Factory,
                                              peer: str) -> None:
    source, target = single(make_node, peer), make_cluster(3, cluster_databases=16)
    call_all(source, "SELECT 5", "SET flushed 1", "SELECT 6", "SET swapped 1")
    tool = start_import(source, target[0])
    tool.await_line("In sync")
    call_all(source, "SELECT 5", "FLUSHDB", "SWAPDB 6 7")
    tool.await_line("Copying")
    tool.await_line("In sync")
    source.call("FUNCTION", "LOAD", LIBRARY)
    source.call("EVAL", "redis.call('incr', 'by-script') redis.call('rpush', 'by-script-too', 1)", 0)
    call_all(source, "MSET a 1 b 2 c 3 gone 4 moved 5", "SADD s1 1 2 3", "SADD s2 3 4", "RPUSH l1 3 1 2", "ZADD z1 1 a",
             "GEOADD places 13 38 palermo", "PFADD h1 a b", "XADD x 1-1 f v", "XGROUP CREATE x g 0")
    with mixed_data.Router(target[0].port) as router:
        await_that(lambda: router.call("EXISTS", "x"))
    call_all(source, "MULTI", "INCR a", "INCR b", "LMOVE l1 l2 LEFT LEFT", "EXEC", "RENAME c d", "DEL gone nothing",
             "SUNIONSTORE s3 s1 s2", "SMOVE s1 s2 1", "ZUNIONSTORE z2 2 z1 s1", "SORT l1 STORE sorted", "MOVE moved 2",
             "COPY a copied DB 3", "BITOP OR bits a b", "PFMERGE h2 h1", "GEORADIUS places 13 38 1 km STORE near",
             "XREADGROUP GROUP g reader STREAMS x >", "PUBLISH channel message", "SELECT 9", "SET elsewhere 1")
    if peer != "7.0":
        call_all(source, "HSET timed a 1 b 2", "HPEXPIREAT timed %d FIELDS 1 a" % FAR_FUTURE_MS,
                 "MSETEX 2 m1 1 m2 2 PXAT %d" % FAR_FUTURE_MS)
    assert tool.cut_over()["keys_repaired"] == 0
    assert tool.said().count("Copying") == 2, "a command was not understood, and caused another copy"
    for db in range(10):
        assert content(target, db) == content([source], db), db
    assert harness.owner(target, "x").call("XPENDING", "x", "g") == source.call("XPENDING", "x", "g")
    assert target[2].call("FCALL", "answer", 0) == 42
    if peer != "7.0":
        times = harness.owner(target, "timed").call("HPEXPIRETIME", "timed", "FIELDS", 2, "a", "b")
        assert times == [FAR_FUTURE_MS, -1]


@every_peer
def test_large_keys_are_not_copied_after_every_write(make_node: Factory, start_import: Factory, peer: str) -> None:
    source, target = single(make_node, peer), make_node(cluster_enabled="no").start()
    pad = "x" * 100
    call_all(source, *[command % (n + 1, pad + str(n)) for n in range(2000) for command in (
        "RPUSH list %d%s", "ZADD zset %d %s", "HSET hash %d %s", "SADD set %d%s", "XADD stream %d-0 f %s")],
             "SETRANGE string 100000 x", "XGROUP CREATE stream g 0")
    tool = start_import(source, target)
    tool.await_line("In sync")
    for n in range(40):
        call_all(source, "LPOP list", "RPUSH list %d" % n, "ZINCRBY zset 0.5 m", "ZPOPMIN zset", "HINCRBY hash n 1",
                 "PEXPIREAT hash %d" % (FAR_FUTURE_MS + n), "SPOP set", "APPEND string y",
                 "XADD stream MAXLEN 1900 * f v", "XREADGROUP GROUP g c%d COUNT 2 STREAMS stream >" % (n % 3),
                 "XACK stream g %d-0" % (100 + n), "SET round %d" % n)
        await_that(lambda n=n: target.call("GET", "round") == b"%d" % n)  # type: ignore[misc]
    call_all(source, "LMOVE list list LEFT RIGHT", "RPUSH list last", "PERSIST hash")
    assert tool.cut_over()["keys_copied"] < 40 + 30
    assert content([target]) == content([source])
    assert target.call("XPENDING", "stream", "g") == source.call("XPENDING", "stream", "g")


@pytest.mark.extras
def test_keys_that_expire_on_the_target_first_come_back(make_node: Factory, start_import: Factory) -> None:
    source, target = single(make_node), make_node(cluster_enabled="no").start()
    tool = start_import(source, target)
    tool.await_line("In sync")
    call_all(source, "SETRANGE large 100000 x", "SET small 1", "HSET fields a 1", "SET brief 1", "PEXPIRE large 3000",
             "PEXPIRE small 3000", "HPEXPIRE fields 3000 FIELDS 1 a", "PEXPIRE brief 3000")
    await_that(lambda: target.call("DBSIZE") == 4 and target.call("PTTL", "brief") > 0)
    tool.process.send_signal(signal.SIGSTOP)
    call_all(source, "APPEND large y", "PEXPIREAT large %d" % FAR_FUTURE_MS, "INCR small", "PERSIST small",
             "HPERSIST fields FIELDS 1 a")
    await_that(lambda: target.call("EXISTS", "large", "small", "fields", "brief") == 0)
    tool.process.send_signal(signal.SIGCONT)
    tool.cut_over()
    assert content([target]) == content([source]) and target.call("DBSIZE") == 3


@pytest.mark.parametrize("peer", ["redis", "valkey"])
def test_constant_expiry_and_a_busy_large_key(make_node: Factory, start_import: Factory, peer: str) -> None:
    source, target = single(make_node, peer), make_node(cluster_enabled="no").start()
    mixed_data.fill(source.port, KEYS)
    source.call("RPUSH", "queue", *["%0100d" % n for n in range(20000)])
    tool = start_import(source, target)
    with source.client() as client:
        for n in itertools.takewhile(lambda _: "In sync" not in tool.said(), itertools.count()):
            assert tool.process.poll() is None
            brief = "brief:%d" % (n % 500)
            client.pipeline([["INCR", brief], ["PEXPIRE", brief, 1 + n % 50], ["HINCRBY", "h" + brief, n % 2, 1],
                             ["HPEXPIRE", "h" + brief, 1 + n % 50, "FIELDS", 1, n % 2],
                             ["LMOVE", "queue", "queue", "LEFT", "RIGHT"]])
    assert tool.cut_over()["keys_repaired"] == 0
    source.call("CLIENT", "UNPAUSE")
    await_that(lambda: not source.call("KEYS", "*brief*") and not target.call("KEYS", "*brief*"))
    assert content([target]) == content([source])


@pytest.mark.extras
def test_the_checks_refuse_before_any_write(make_node: Factory, make_cluster: Factory) -> None:
    source, target = single(make_node), make_cluster(1, maxmemory="20mb")[0]
    call_all(source, "VADD vectors VALUES 2 1 2 a", "SETRANGE big 30000000 x", "MGET a b", "SELECT 3", "SET k v")
    target.call("SET", "mine", 1)
    report = admin_json("import", at(source), at(target), "--cutover", code=2)
    wanted = ['type vectorset.*"vectors"', "has 1 key.*--replace", "cluster-databases", "maxmemory", "lacks: vadd"]
    assert len(report["problems"]) == len(wanted) and all(map(re.search, wanted, report["problems"])), report
    assert "one slot: mget" in report["warnings"][0]
    assert "not a Skein node" in admin("import", at(target), at(source), code=2)
    assert "the same cluster" in admin("import", at(target), at(target), "--replace", code=2)

    call_all(source, "DEL big", "SELECT 3", "DEL k", "SELECT 0", "SET k v")
    options = ["import", at(source), at(target), "--replace", "--skip-unsupported", "--ignore-commands"]
    assert "checks have passed" in admin(*options, "--dry-run")
    assert target.call("KEYS", "*") == [b"mine"] and source.info("stats")["sync_full"] == "0"
    changes = source.info("persistence")["rdb_changes_since_last_save"]
    assert 'skipping key "vectors"' in admin(*options, "--cutover", "--cutover-timeout", 10000)
    assert target.call("KEYS", "*") == [b"k"]
    assert source.info("persistence")["rdb_changes_since_last_save"] == changes


@pytest.mark.extras
def test_an_unsupported_key_that_appears_later_stops_the_import(make_node: Factory, start_import: Factory) -> None:
    source, target = single(make_node), make_node(cluster_enabled="no").start()
    tool = start_import(source, target)
    tool.await_line("In sync")
    source.call("ARSET", "array", 0, "a")
    assert 'key "array" in database 0 has a type that Skein lacks' in tool.finish(2)["error"]


@pytest.mark.extras
def test_the_verification_finds_differences(make_node: Factory, start_import: Factory) -> None:
    source, target = single(make_node), make_node(cluster_enabled="no").start()
    mixed_data.fill(source.port, 100000)
    # The verification scans the source in this order, so it reaches these keys last.
    late = [key for key, _ in mixed_data.entries(source)][-60:]
    tool = start_import(source, target)
    tool.await_line("Verifying")
    tool.process.send_signal(signal.SIGSTOP)
    assert "In sync" not in tool.said()
    with mixed_data.Router(target.port) as router:
        router.run([["DEL", key] for key in late[:10]] + [["PEXPIRE", key, 10 ** 9] for key in late[10:20]])
        for key in late[20:]:
            router.call(*[["APPEND", key, "x"], ["HSET", key, 0, "x"], ["LSET", key, 0, "x"], ["SADD", key, "x"],
                          ["ZADD", key, 9, "x"], ["XADD", key, "*", "x", "x"]][int(key[4:]) % 6])
    tool.process.send_signal(signal.SIGCONT)
    assert tool.cut_over()["keys_repaired"] == 60
    assert content([target]) == content([source])


@pytest.mark.parametrize("stop", [signal.SIGINT, signal.SIGKILL], ids=lambda stop: stop.name)
@pytest.mark.extras
def test_an_interrupted_import_can_be_repeated(make_node: Factory, make_cluster: Factory, start_import: Factory,
                                               stop: int) -> None:
    source, target = single(make_node, repl_diskless_sync="no"), make_cluster(2)
    mixed_data.fill(source.port, KEYS)
    with Writer([source.port], KEYS) as writer:
        tool = start_import(source, target[0])
        await_that(lambda: target[0].call("DBSIZE") > 500)
        tool.process.send_signal(stop)
        assert tool.process.wait(60) == (130 if stop == signal.SIGINT else -stop)
        writer.await_more(200)
        assert "--replace" in admin("import", at(source), at(target[0]), code=2)
        start_import(source, target[0], "--replace", "--cutover").finish()
    assert writer.discrepancies(target[0].port) == 0 and content(target) == content([source])


@pytest.mark.extras
def test_a_broken_link_continues_or_copies_again(make_node: Factory, start_import: Factory) -> None:
    source, target = single(make_node, repl_backlog_size=16384), make_node(cluster_enabled="no").start()
    call_all(source, "SELECT 1", "SET deleted 1")
    tool = start_import(source, target)
    tool.await_line("In sync")
    with source.client() as client:
        client.pipeline([["SELECT", 1], ["INCR", "n"]])
        await_that(lambda: b"n" in content([target], 1))
        assert client.call("WAIT", 1, 300) == 0
    call_all(source, "CLIENT KILL TYPE replica", "SELECT 1", "INCR n")
    await_that(lambda: content([target], 1) == content([source], 1))
    assert source.info("stats")["sync_partial_ok"] == "1" and tool.said().count("Copying") == 1

    tool.process.send_signal(signal.SIGSTOP)
    call_all(source, "CLIENT KILL TYPE replica", "SELECT 1", "DEL deleted", *["APPEND n " + "x" * 1000] * 200)
    tool.process.send_signal(signal.SIGCONT)
    tool.cut_over()
    assert source.info("stats")["sync_full"] == "2" and content([target], 1) == content([source], 1)


def cut_off(replica: harness.Node, primary: harness.Node) -> None:
    """Makes the replica miss the primary's further writes."""
    replica.call("CONFIG", "SET", "masterauth", "wrong", "masteruser", "nobody")
    replica.call("CLIENT", "KILL", "TYPE", "master")
    await_that(lambda: not replicas.linked(replica) and primary.call("PING"))


def with_replica(nodes: Nodes, replica: harness.Node) -> Nodes:
    """Gives the owner of the writer's log a replica. Returns the two."""
    primary = harness.owner(nodes, mixed_data.LOG)
    clusters.join(nodes, replica, primary)
    clusters.await_voters(nodes)
    return [primary, replica]


@pytest.mark.extras
def test_a_target_with_write_commit_quorum(make_node: Factory, start_import: Factory) -> None:
    source = single(make_node)
    target = [node.start() for node in formation.make(make_node, 4, cluster_primaries=2, appendonly="yes",
                                                      write_commit="quorum")]
    await_that(lambda: all(node.cluster_info()["cluster_quorum_state"] == "on" for node in target))
    mixed_data.fill(source.port, KEYS)
    with Writer([source.port], KEYS) as writer:
        start_import(source, target[0], "--cutover").finish()
    assert writer.discrepancies(target[0].port) == 0
    assert content(node for node in target if node.call("ROLE")[0] == b"master") == content([source])


@pytest.mark.extras
def test_a_target_failover_that_loses_writes(make_node: Factory, make_cluster: Factory, start_import: Factory) -> None:
    source, target = single(make_node), make_cluster(3)
    primary, replica = with_replica(target, make_node())
    mixed_data.fill(source.port, KEYS)
    with Writer([source.port], KEYS) as writer:
        tool = start_import(source, primary)
        tool.await_line("In sync")
        writer.await_more(400)
        cut_off(replica, primary)
        writer.await_more(200)
        primary.kill()
        tool.await_line("Copying")
        tool.cut_over()
    target.remove(primary)
    assert writer.discrepancies(replica.port) == 0 and content(target) == content([source])


@pytest.mark.parametrize("peer", ["redis", "valkey"])
def test_a_source_failover_that_loses_writes(make_node: Factory, make_cluster: Factory, start_import: Factory,
                                             peer: str) -> None:
    source, target = make_cluster(3, **peer_directives(peer)), make_cluster(2)
    mixed_data.fill(source[0].port, KEYS)
    primary, replica = with_replica(source, make_node(**peer_directives(peer), cluster_replica_validity_factor=0))
    with Writer([node.port for node in source], KEYS, failovers=True) as writer:
        tool = start_import(primary, target[0])
        tool.await_line("In sync")
        writer.await_more(400)
        cut_off(replica, primary)
        writer.await_more(200)
        primary.kill()
        tool.await_line("Copying")
        writer.await_more(100)
        tool.cut_over()
    source.remove(primary)
    assert content(target) == content(source) and is_paused(replica)


@pytest.mark.parametrize("planned", [True, False], ids=["planned", "crash"])
@pytest.mark.extras
def test_a_single_source_fails_over(make_node: Factory, start_import: Factory, planned: bool) -> None:
    primary, replica, target = single(make_node), single(make_node), make_node(cluster_enabled="no").start()
    mixed_data.fill(primary.port, KEYS)
    replicas.follow(replica, primary)
    tool = start_import(primary, target)
    tool.await_line("In sync")
    if planned:
        primary.call("FAILOVER")
    else:
        primary.kill()
        replica.call("REPLICAOF", "NO", "ONE")
    await_that(lambda: replica.call("INCR", "after"))
    assert tool.cut_over()["paused"] == [at(replica)]
    assert content([target]) == content([replica])


@pytest.mark.slow
@pytest.mark.parametrize("peer, atomic", [("7.0", False), ("redis", True), ("valkey", True)])
def test_slots_move_on_both_sides(make_node: Factory, make_cluster: Factory, start_import: Factory, peer: str,
                                  atomic: bool) -> None:
    source, target = make_cluster(2, **peer_directives(peer)), make_cluster(2)
    mixed_data.fill(source[0].port, KEYS)
    log_slot = harness.key_slot(mixed_data.LOG)
    old = harness.owner(source, mixed_data.LOG)
    with Writer([source[0].port], KEYS) as writer:
        tool = start_import(source[0], target[0])
        tool.await_line("In sync")
        writer.await_more(400)
        new = clusters.join(source, make_node(**peer_directives(peer)))
        if not atomic:
            for slot in range(log_slot - 20, log_slot + 20):
                new.call("CLUSTER", "SETSLOT", slot, "IMPORTING", old.node_id())
                old.call("CLUSTER", "SETSLOT", slot, "MIGRATING", new.node_id())
                while keys := old.call("CLUSTER", "GETKEYSINSLOT", slot, 1):
                    old.call("MIGRATE", "127.0.0.1", new.port, keys[0], 0, 5000)
                if slot == log_slot:
                    tool.await_line("Waiting for the migration of slots %d" % slot)
                    writer.await_more()
                for node in (new, old):
                    node.call("CLUSTER", "SETSLOT", slot, "NODE", new.node_id())
        elif peer == "redis":
            new.call("CLUSTER", "MIGRATION", "IMPORT", log_slot - 500, log_slot + 500)
        else:
            migrations.begin(old, new, log_slot - 500, log_slot + 500)
        await_that(lambda: new.call("EXISTS", mixed_data.LOG))
        giver = harness.owner(target, mixed_data.LOG)
        migrations.move(giver, target[1 - target.index(giver)], log_slot - 1000, log_slot)
        writer.await_more(100)
        report = tool.cut_over()
    assert at(new) in report["paused"]
    assert writer.discrepancies(target[0].port) == 0 and content(target) == content(source)


@pytest.mark.extras
def test_a_cutover_that_fails_lets_the_source_resume(make_node: Factory, make_cluster: Factory,
                                                     start_import: Factory) -> None:
    source, target = make_cluster(2, **peer_directives("redis")), make_node(cluster_enabled="no").start()
    tool = start_import(source[0], target, "--cutover-timeout", 2000)
    tool.await_line("In sync")
    # One primary refuses the pause, which the other has already begun.
    source[1].call("ACL", "SETUSER", "default", "-client|pause")
    tool.process.send_signal(signal.SIGUSR1)
    assert "client|pause" in tool.finish(1)["error"]
    assert "client|pause" in source[0].call("INFO", "commandstats").decode()
    with mixed_data.Router(source[0].port) as router:
        assert router.call("INCR", "b") == 1 and harness.owner(source, "b") is source[0]


@pytest.mark.extras
def test_the_cutover_waits_for_the_replicas_of_the_target(make_node: Factory, start_import: Factory) -> None:
    source = single(make_node)
    target, replica = (make_node(cluster_enabled="no").start() for _ in range(2))
    replicas.follow(replica, target)
    with Writer([source.port], 100) as writer:
        tool = start_import(source, target, "--cutover-timeout", 2000)
        tool.await_line("In sync")
        replica.freeze()
        writer.await_more()
        tool.process.send_signal(signal.SIGUSR1)
        tool.await_line("the cutover was abandoned")
        writer.await_more()
        replica.process.send_signal(signal.SIGCONT)
        assert tool.finish()["failed_cutovers"] > 0
        target.kill()
    assert writer.discrepancies(replica.port) == 0


@pytest.mark.extras
def test_the_tool_counts_for_min_replicas_but_not_for_wait(make_node: Factory, start_import: Factory) -> None:
    source = single(make_node, min_replicas_to_write=1)
    with source.client() as client:
        with pytest.raises(resp.Error, match="NOREPLICAS"):
            client.call("SET", "k", 1)
        start_import(source, make_node(cluster_enabled="no").start()).await_line("In sync")
        await_that(lambda: source.info("replication")["min_slaves_good_slaves"] == "1")
        client.call("SET", "k", 1)
        assert client.call("WAIT", 1, 500) == 0


@pytest.mark.extras
def test_progress_is_drawn_on_a_terminal(make_node: Factory) -> None:
    source, target = single(make_node), make_node(cluster_enabled="no").start()
    mixed_data.fill(source.port, KEYS)
    ours, theirs = pty.openpty()
    with open(ours, "rb", buffering=0) as terminal, open(theirs, "wb") as errors, subprocess.Popen(
            [harness.admin_binary(), "import", at(source), at(target)], stdout=errors, stderr=errors) as tool:
        try:
            shown = b""
            while b"\rIn sync, lag" not in shown:
                assert select.select([terminal], [], [], 60)[0], shown
                shown += terminal.read(4096)
        finally:
            tool.kill()
    assert re.search(rb"\rchecking \[[#.]+\] +\d+ %", shown), shown


@pytest.mark.slow
def test_each_side_has_its_own_login(make_node: Factory, tmp_path: pathlib.Path) -> None:
    site, tls_port = tls_site.Site(tmp_path / "site"), harness.free_port()
    source = single(make_node, "7.0", **site.directives(tls_port, tls_auth_clients="no"))
    target = make_node(cluster_enabled="no").start()
    mixed_data.fill(source.port, 100)
    page = (harness.ROOT / "docs" / "migrating.md").read_text(encoding="utf-8")
    source.call("ACL", "SETUSER", "reader", "on", ">one", *re.findall(r"`(~\* .*?)`", page)[0].split())
    target.call("ACL", "SETUSER", "writer", "on", ">two", "~*", "+@all")
    words = ["import", "127.0.0.1:%d" % tls_port, at(target), "--user", "writer", "--pass", "two", "--source-tls",
             "--source-cacert", site.path("ca.crt"), "--source-user", "reader", "--cutover", "--cutover-timeout", 10000]
    assert "WRONGPASS" in admin(*words, "--source-pass", "two", code=1)
    admin(*words, "--source-pass", "one")
    assert content([target]) == content([source]) and source.call("ACL", "LOG")[0][3] == b"auth"
