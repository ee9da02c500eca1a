"""CLUSTERSCAN, CLUSTER FLUSHSLOT, CLUSTER REPLICATE NO ONE and the addresses that clients are told."""

import signal

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.clusters import join
from support.databases import OTHER, TAG, alone, fill, run, sizes
from support.ipv6 import has_ipv6
from support.migrations import as_fields, begin, ended, jobs, move, tags_of
from support.replicas import caught_up, linked, replication
from support.tls_site import Site
from support.waits import await_that

pytestmark = skein_only


def routed(nodes, *words):
    """Asks the first node, and follows MOVED."""
    try:
        return nodes[0].call(*words)
    except resp.Error as error:
        assert error.code == "MOVED", error
        return next(node for node in nodes if str(error).endswith(":%d" % node.port)).call(*words)


def scan(nodes, *options, cursor=b"0"):
    """The pages of an iteration."""
    while True:
        cursor, keys = routed(nodes, "CLUSTERSCAN", cursor, *options)
        yield keys
        if cursor == b"0":
            return


def scanned(nodes, *options, **more):
    return sorted(key for page in scan(nodes, *options, **more) for key in page)


@pytest.mark.slow
def test_clusterscan(make_cluster):
    nodes = make_cluster(3, storage_shards=3, cluster_databases=2)
    assert len(list(scan(nodes))) == 4  # the first cursor, then each node's range at once
    keys = sorted([b"key:%d" % index for index in range(300)] + [b"{a}%d" % index for index in range(300)])
    for key in keys:
        routed(nodes, "SET", key, 1)
    routed(nodes, "RPUSH", "list", 1)
    run(nodes[0], 1, ["SET", TAG, 1])
    assert scanned(nodes) == sorted(keys + [b"list"])
    assert max(map(len, scan(nodes, "COUNT", 20))) < 60
    assert scanned(nodes, "TYPE", "list") == [b"list"]
    assert scanned(nodes, "MATCH", "key:*") == keys[:300]
    assert scanned(nodes, "MATCH", "{a}*") == scanned(nodes, "SLOT", harness.key_slot("a")) == keys[300:]
    assert len(list(scan(nodes, "MATCH", "{a}*", "COUNT", 1000))) == 2
    assert run(nodes[0], 1, ["CLUSTERSCAN", "0-%s-0" % TAG])[0][1] == [TAG.encode()]
    for words, expected in {
        "1": "Invalid cursor", "0-{b}-x": "Invalid cursor", "0-{}-0": "Invalid cursor", "0 COUNT 0": "syntax error",
        "0 SLOT": "syntax error", "0 SLOT 16384": "Invalid or out of range slot",
        "0 SLOT 1 SLOT 1": "SLOT option can only be specified once",
        "0-{b}-0 SLOT 1": "Cursor slot mismatch with SLOT argument",
    }.items():
        assert run(nodes[0], 0, ["CLUSTERSCAN", *words.split()]) == ["ERR " + expected]


def test_clusterscan_misses_no_key_of_a_slot_that_moves(make_cluster):
    source, target = nodes = make_cluster(2)
    fill(source, [0], 2000)
    pages = scan(nodes, "COUNT", 100)
    seen = {key for _ in range(10) for key in next(pages)}
    move(source, target, 0, 0)
    clusters.await_whole(nodes)
    assert len(seen.union(*pages)) == 4000
    source.call("CLUSTER", "SETSLOT", 1, "MIGRATING", target.node_id(), "TIMEOUT", 100)
    await_that(lambda: "TRYAGAIN" in run(source, 0, ["CLUSTERSCAN", "0-%s-0" % OTHER])[0])


def test_flushslot(make_node):
    primary = alone(make_node, cluster_databases=3, appendonly="yes")
    replica = join([primary], make_node(cluster_databases=3), primary)
    fill(primary, [0, 2], 1000)
    assert run(replica, 0, ["CLUSTER", "FLUSHSLOT", 0])[0].startswith("READONLY")
    assert run(primary, 0, ["CLUSTER", "FLUSHSLOT", 16384], ["CLUSTER", "FLUSHSLOT", 0, "x"]) == [
        "ERR Invalid or out of range slot", "ERR syntax error"]
    with primary.client() as watcher:
        watcher.call("WATCH", TAG + "1")
        assert primary.call("CLUSTER", "FLUSHSLOT", 0, "ASYNC") == b"OK"
        assert watcher.pipeline([["MULTI"], ["EXEC"]])[1] is None
    caught_up(primary, replica)
    assert sizes(primary) == sizes(replica) == {0: 1000, 2: 1000}
    assert primary.call("CLUSTER", "COUNTKEYSINSLOT", 0) == 0
    replica.kill()
    primary.kill()
    assert sizes(primary.start()) == {0: 1000, 2: 1000}


def test_flushslot_is_refused_during_an_atomic_migration(make_cluster, make_node):
    nodes = make_cluster(2, cluster_allow_replica_migration="no")
    source, target = nodes
    fill(source, [0])
    replica = join(nodes, make_node(cluster_allow_replica_migration="no"), target)
    replica.freeze()
    begin(source, target, 0, 0)
    await_that(lambda: jobs(source)[0]["state"] == "replicating" and sizes(target) == {0: 40})
    for node in (source, target):
        assert "atomic migration" in run(node, 0, ["CLUSTER", "FLUSHSLOT", 0])[0]
    assert source.call("CLUSTER", "FLUSHSLOT", 1) == b"OK"
    replica.process.send_signal(signal.SIGCONT)
    assert ended(source)["state"] == "success"
    assert (sizes(source), sizes(target)) == ({}, {0: 40})


def test_the_write_pause_timeout_fails_a_migration(make_cluster):
    source, target = make_cluster(2, cluster_slot_migration_write_pause_timeout=0)
    fill(source, [0])
    source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE\0", 0, 0, "NODE", target.node_id())  # as valkey-cli 9.1.0 does
    assert ended(source)["state"] == "failed"
    assert source.call("GET", TAG + "0") == b"0"
    ended(target)
    source.call("CONFIG", "SET", "cluster-slot-migration-write-pause-timeout", 10000)
    move(source, target, 0, 0)


@pytest.mark.slow
def test_replicate_no_one(make_node):
    primary = alone(make_node, appendonly="yes")
    nodes = [primary]
    replica = join(nodes, make_node(appendonly="yes"), primary)
    fill(primary, [0])
    caught_up(primary, replica)
    assert primary.call("CLUSTER", "REPLICATE", "NO", "ONE") == b"OK"
    assert "wrong number" in run(replica, 0, ["CLUSTER", "REPLICATE", "NO", "TWO"])[0]
    assert replica.call("CLUSTER", "REPLICATE", "no", "one") == b"OK"
    for _ in range(2):
        assert (replication(replica)["role"], sizes(replica)) == ("master", {})
        assert replica.call("CLUSTER", "MYSHARDID") != primary.call("CLUSTER", "MYSHARDID")
        replica.kill()
        replica.start()
    await_that(lambda: primary.call("CLUSTER", "REPLICAS", primary.node_id()) == [])
    clusters.await_whole(nodes)
    assert sizes(primary) == {0: 80}
    move(primary, replica, 0, 0)
    await_that(lambda: replica.call("SET", TAG + "0", 1) == b"OK")
    move(replica, primary, 0, 0)
    await_that(lambda: replica.call("CLUSTER", "REPLICATE", primary.node_id()) == b"OK")
    await_that(lambda: linked(replica) and sizes(replica) == {0: 80})


def test_a_primary_keeps_its_data_if_its_replica_left_while_it_was_down(make_node):
    primary = alone(make_node, appendonly="yes", cluster_replica_no_failover="yes")
    replica = join([primary], make_node(appendonly="yes", cluster_replica_no_failover="yes"), primary)
    fill(primary, [0])
    caught_up(primary, replica)
    primary.kill()
    replica.call("CLUSTER", "REPLICATE", "NO", "ONE")
    primary.start()
    await_that(lambda: primary.call("SET", TAG + "0", 1) == b"OK")
    assert sizes(primary) == {0: 80}


@pytest.mark.slow
def test_clients_are_told_the_client_addresses(make_node, tmp_path):
    site, tls_port = Site(tmp_path / "site"), harness.free_port()
    asked = make_node(bind="127.0.0.1 -::1", **site.directives(tls_port)).start()
    told = make_node(cluster_announce_client_ipv4="192.0.2.1", cluster_announce_client_ipv6="2001:db8::1",
                     cluster_announce_client_port=1000, cluster_announce_client_tls_port=2000).start()
    nodes, key = [asked, told], tags_of([16383])[0]
    clusters.form(nodes)

    def check(client, ip, port):
        with client:
            assert str(client.pipeline([["GET", key]])[0]) == "MOVED 16383 %s:%d" % (ip, port)
            assert client.call("CLUSTER", "SLOTS")[1][2][:2] == [ip.encode(), port]
            assert " %s:%d@" % (ip, port) in client.call("CLUSTER", "NODES").decode()
            shard = next(as_fields(one[3][0]) for one in client.call("CLUSTER", "SHARDS") if one[1][0] != 0)
            assert (shard["ip"], shard["endpoint"], shard["port"], shard["tls-port"]) == (ip, ip, 1000, 2000)

    check(asked.client(), "192.0.2.1", 1000)
    check(resp.Client(tls_port, context=site.context()), "192.0.2.1", 2000)
    if has_ipv6():
        check(resp.Client(asked.port, host="::1"), "2001:db8::1", 1000)
    # Nodes keep using the real address.
    join(nodes, make_node(), told)
    move(asked, told, 0, 0)
    told.freeze()
    asked.kill()
    assert asked.start().call("CLUSTER", "SLOTS")[-1][2][:2] == [b"192.0.2.1", 1000]
    told.process.send_signal(signal.SIGCONT)
    for name, value in (("ipv4", "::1"), ("ipv4", "name"), ("ipv6", "192.0.2.1")):
        assert "is not an IPv" in run(told, 0, ["CONFIG", "SET", "cluster-announce-client-" + name, value])[0]
    told.call("CONFIG", "SET", "cluster-announce-client-ipv4", "", "cluster-announce-client-port", 0)
    await_that(lambda: asked.call("CLUSTER", "SLOTS")[0][2][:2] == [b"127.0.0.1", told.port])
