"""What clients are told about the server, the topology and replicas."""

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.redis_primary import MakeNode, start_primary
from support.replicas import caught_up, follow
from support.waits import await_that

pytestmark = skein_only


def with_replicas(make_node: MakeNode, count: int) -> list[harness.Node]:
    """Two primaries, then the replicas of the first, which owns the key `b`."""
    nodes = [make_node(cluster_node_timeout=60000, client_loops=2, storage_shards=2) for _ in range(2 + count)]
    clusters.form(nodes, "PP" + "0" * count)
    await_that(lambda: all(len(node.call("CLUSTER", "SLOTS")[0]) == 3 + count for node in nodes))
    return nodes


def test_the_version_allows_client_side_caching(single: harness.Node) -> None:
    hello = single.call("HELLO", 2)
    version = hello[3]
    numbers = [int(part) for part in version.split(b".")]
    assert hello[1] == b"redis" and numbers >= [7, 4]
    assert single.info("server")["redis_version"] == version.decode()
    assert single.call("EVAL", "return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM}", 0) == [
        version, int.from_bytes(bytes(numbers), "big")]


def test_config_set_replies_when_the_announced_name_is_visible(make_node: MakeNode) -> None:
    with make_node(client_loops=2).start().client() as client:
        for i in range(10):
            name = b"name-%d.invalid" % i
            change = ["CONFIG", "SET", "cluster-announce-hostname", name, "appendonly", "yes" if i == 9 else "no"]
            assert name in client.pipeline([change, ["CLUSTER", "NODES"]])[1]
        change = ["CONFIG", "SET", "cluster-slave-no-failover", "yes"]
        assert b"nofailover" in client.pipeline([["MULTI"], change, ["EXEC"], ["CLUSTER", "NODES"]])[3]


def test_all_nodes_list_replicas_in_one_order(make_node: MakeNode) -> None:
    first, *others = (node.call("CLUSTER", "SLOTS") for node in with_replicas(make_node, 2))
    assert others == [first] * 3


def test_a_replaced_primary_stays_in_its_shard(make_node: MakeNode) -> None:
    primary, other, replica, sibling = with_replicas(make_node, 2)
    ids = [node.node_id().encode() for node in (replica, primary, sibling)]
    sibling.kill()
    primary.kill()
    replica.call("CLUSTER", "FAILOVER", "TAKEOVER")
    await_that(lambda: other.call("CLUSTER", "SLOTS")[0][2][2] == ids[0])
    shards = sorted(other.call("CLUSTER", "SHARDS"))
    assert len(shards) == 2
    assert [member[1] for member in shards[0][3]] == [ids[0], *sorted(ids[1:])]


def test_a_replica_redirects_reads_of_migrated_keys(make_node: MakeNode) -> None:
    source, target, replica = with_replicas(make_node, 1)
    slot = harness.key_slot("b")
    source.call("MSET", "{b}moves", 1, "{b}stays", 2)
    target.call("CLUSTER", "SETSLOT", slot, "IMPORTING", source.node_id())
    source.call("CLUSTER", "SETSLOT", slot, "MIGRATING", target.node_id())
    source.call("MIGRATE", "127.0.0.1", target.port, "{b}moves", 0, 30000)
    caught_up(source, replica)
    with replica.client() as client:
        client.call("READONLY")
        await_that(lambda: str(client.pipeline([["GET", "{b}moves"]])[0]) == f"ASK {slot} 127.0.0.1:{target.port}")
        assert client.call("GET", "{b}stays") == b"2"
        with pytest.raises(resp.Error, match="^TRYAGAIN "):
            client.call("MGET", "{b}moves", "{b}stays")
        with pytest.raises(resp.Error, match="^MOVED "):
            client.call("SET", "{b}moves", 3)
        source.call("CLUSTER", "SETSLOT", slot, "STABLE")
        await_that(lambda: client.call("GET", "{b}moves") is None)


@pytest.mark.parametrize("kind", ["skein", "redis-7.0"])
def test_a_replica_counts_and_shows_the_writes_that_it_applies(make_node: MakeNode, kind: str) -> None:
    if kind == "skein":
        primary, _, replica = with_replicas(make_node, 1)
    else:
        primary, replica = start_primary(make_node, kind), make_node(cluster_enabled="no").start()
        follow(replica, primary)
    with replica.client(timeout=30) as monitor:
        monitor.call("MONITOR")
        for command in ("SET b 1", "SET b 2", "XGROUP CREATE {b}s g 0 MKSTREAM", "FLUSHALL"):
            primary.call(*command.split())
        assert any(monitor.reply().endswith(b'[0 127.0.0.1:%d] "SET" "b" "1"' % primary.port) for _ in range(2))
    await_that(lambda: "cmdstat_flushall" in replica.info("commandstats"))
    for name, calls in (("set", 2), ("xgroup|create", 1), ("flushall", 1)):
        assert replica.info("commandstats")["cmdstat_" + name].startswith("calls=%d," % calls)


@pytest.mark.parametrize("commands, expected", [
    ("SPUBLISH c x; GET {b}none", "CROSSSLOT"), ("GET {b}none; SSUBSCRIBE c", "CROSSSLOT"),
    ("SPUBLISH b x; SPUBLISH c x", "CROSSSLOT"), ("SPUBLISH b c; PUBLISH c x; GET {b}none", "[0, 0, None]")])
def test_shard_channels_count_as_keys_of_a_transaction(single: harness.Node, commands: str, expected: str) -> None:
    with single.client() as client:
        replies = client.pipeline([line.split() for line in f"MULTI; {commands}; EXEC".split(";")])
    assert str(replies[-1]).startswith(expected)


def test_a_queued_spublish_is_redirected(cluster: list[harness.Node]) -> None:
    with cluster[0].client() as client:
        _, queued, result = client.pipeline([["MULTI"], ["SPUBLISH", "a", "x"], ["EXEC"]])
    assert (queued.code, result.code) == ("MOVED", "EXECABORT")
