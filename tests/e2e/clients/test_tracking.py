"""CLIENT TRACKING: whatever changes a key, or takes it from a node, no client keeps the old value."""

import contextlib
import json
import random
import threading
from typing import Callable, Iterator

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.blocked_clients import wait
from support.caches import EVERYTHING, Cache
from support.clusters import join
from support.migrations import move
from support.placement import spread_clients
from support.replicas import caught_up, follow
from support.waits import await_that

pytestmark = skein_only
MakeNode = Callable[..., harness.Node]


@contextlib.contextmanager
def tracking(node: harness.Node, options: str = "") -> Iterator[Cache]:
    with node.client() as client:
        yield Cache(client, options)


@pytest.fixture
def node(make_node: MakeNode) -> harness.Node:
    made = make_node(cluster_bootstrap="yes", client_loops=2, storage_shards=3).start()
    made.await_state("ok")
    return made


@pytest.mark.core
def test_the_modes(node: harness.Node) -> None:
    options = ["", "OPTIN", "OPTOUT", "NOLOOP", "BCAST", "BCAST PREFIX b PREFIX cc NOLOOP"]
    with spread_clients(node, len(options)) as clients:
        caches = [Cache(client, option) for client, option in zip(clients, options)]
        for cache in caches[:4]:
            cache.call("GET a")
            if cache in caches[1:3]:
                cache.call("CLIENT CACHING " + ("YES" if cache is caches[1] else "NO"))
                cache.call("ASKING")
            for line in ("MULTI", "GET b", "EVAL redis.call('GET',KEYS[1]) 1 {b}", "EXEC", "STRLEN c"):
                cache.call(line)
        for key in ("a", "b", "{b}", "c"):
            node.call("SET", key, 1, "EX", 1000)
        everything = [b"a", b"b", b"{b}", b"c"]
        assert [sorted(cache.take(), key=everything.index) for cache in caches] == [
            everything, [b"b", b"{b}"], [b"a", b"c"], everything, everything, [b"b"]]
        for cache in caches[3], caches[5]:
            cache.call("GET b")
            cache.call("INCR b")
            assert cache.take() == ([] if cache is caches[3] else [b"b"])  # that of the other client
        assert caches[0].take() == [], "a key is invalidated once"
        for cache in caches:
            cache.take()
        caches[0].call("CLIENT TRACKING OFF")
        node.call("FLUSHALL")
        assert [cache.take() for cache in caches] == [[]] + [[EVERYTHING]] * 5
        assert node.info("clients")["tracking_clients"] == "5" and node.info("stats")["tracking_total_prefixes"] == "3"


@pytest.mark.core
def test_an_invalidation_never_precedes_or_splits_its_reply(node: harness.Node) -> None:
    with tracking(node) as cache:
        cache.client.send_raw(b"MULTI\r\nGET k\r\nSET k 1\r\nGET k\r\nEXEC\r\nDEL k\r\nPING\r\n")
        assert [cache.client.reply() for _ in range(9)][4:] == [
            [None, b"OK", b"1"], [b"invalidate", [b"k"]], 1, [b"invalidate", [b"k"]], b"PONG"]


@pytest.mark.core
@pytest.mark.parametrize("distance", [1, 2], ids=["other-loop", "same-loop"])
def test_redirection(node: harness.Node, distance: int) -> None:
    with spread_clients(node, 3) as clients:
        receiver = clients[distance]
        identity = receiver.call("CLIENT", "ID")
        cache = Cache(clients[0], "REDIRECT %d" % identity)
        receiver.call("SUBSCRIBE", "__redis__:invalidate")
        cache.call("GET k")
        node.call("SET", "k", 1)
        node.call("FLUSHDB")
        assert [receiver.reply()[1:] for _ in range(2)] == [[b"__redis__:invalidate", keys] for keys in ([b"k"], None)]
        assert cache.call("CLIENT GETREDIR") == identity and cache.take() == []
        cache.call("GET k")
        node.call("CLIENT", "KILL", "ID", identity)
        assert receiver.at_end()
        node.call("SET", "k", 2)
        assert cache.client.reply() == [b"tracking-redir-broken", identity]
        assert b"flags=tR " in cache.call("CLIENT INFO")
        with pytest.raises(resp.Error, match="does not exist"):
            cache.call("CLIENT TRACKING ON REDIRECT %d" % identity)


def test_what_a_client_did_not_write_itself(node: harness.Node) -> None:
    with tracking(node, "NOLOOP") as cache, node.client() as mover:
        wait(node, mover, "BLMOVE", "{l}from", "{l}to", "LEFT", "LEFT", 0)
        cache.call("LLEN {l}to")
        cache.call("LPUSH {l}from x")
        assert b"{l}to" in cache.take()
        cache.call("LLEN {l}to")
        node.call("CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory", 1)
        cache.await_invalid(b"{l}to")


@pytest.mark.parametrize("write", ["SET k v PX 500", "HSETEX k PX 500 FIELDS 1 f v"])
def test_expiry_invalidates_without_a_read(node: harness.Node, write: str) -> None:
    with tracking(node, "NOLOOP") as cache:
        assert cache.client.pipeline([["MULTI"], write.split(), ["EXISTS", "k"], ["EXEC"]])[-1][1] == 1
        assert cache.client.reply() == [b"invalidate", [b"k"]]


def test_the_table_is_bounded_and_forgets_nothing_silently(node: harness.Node) -> None:
    def tracked() -> int:
        return int(node.info("stats")["tracking_total_keys"])

    with tracking(node) as cache:
        for number in range(600):
            cache.call("GET k%d" % number)
        assert tracked() == 600 and node.info("stats")["tracking_total_items"] == "600"
        node.call("CONFIG", "SET", "tracking-table-max-keys", 30)
        await_that(lambda: tracked() == 30)
        for number in range(600, 900):
            cache.call("GET k%d" % number)
        assert tracked() == 30 and len(set(cache.take())) == 870
        cache.call("GET " + "long" * 10000)
        await_that(lambda: b"long" * 10000 in cache.take())
    await_that(lambda: tracked() == 0)


def test_databases_and_synchronization(make_node: MakeNode) -> None:
    primary, replica = (make_node(cluster_enabled="no", enable_debug_command="yes").start() for _ in range(2))
    with tracking(replica) as cache:
        replica.call("SWAPDB", 0, 1)
        assert cache.take() == [EVERYTHING]
        replica.call("DEBUG", "RELOAD")
        assert cache.take() == [EVERYTHING]
        primary.call("SET", "k", 1)
        follow(replica, primary)
        cache.await_invalid(EVERYTHING)
        caught_up(primary, replica)
        assert cache.call("GET k") == b"1"
        primary.call("INCR", "k")
        cache.await_invalid(b"k")


@pytest.mark.slow
@pytest.mark.parametrize("options", ["", "BCAST"])
def test_a_node_that_loses_slots_invalidates_everything(make_node: MakeNode, options: str) -> None:
    nodes = [make_node(client_loops=2, storage_shards=2) for _ in range(3)]
    clusters.form(nodes)
    source, target, replica = nodes[0], nodes[1], join(nodes, make_node(), nodes[1])
    slot = harness.key_slot("ccg")
    with tracking(source, options) as old, tracking(target, options) as new, tracking(replica, options) as last:
        old.call("GET {ccg}k")
        move(source, target, slot, slot)
        old.await_invalid(EVERYTHING)
        clusters.await_whole(nodes)
        assert new.call("GET {ccg}k") is None and new.take() == []
        replica.call("CLUSTER", "FAILOVER")
        new.await_invalid(EVERYTHING)
        clusters.await_whole(nodes)
        last.take()
        # In a minority, it cannot know who has its slots.
        source.freeze()
        nodes[2].freeze()
        last.await_invalid(EVERYTHING)


@pytest.mark.slow
def test_caches_agree_with_the_data_after_concurrent_writes(node: harness.Node) -> None:
    keys = ["k%d" % number for number in range(6)]

    def write(client: resp.Client, seed: int) -> None:
        chance = random.Random(seed)
        client.pipeline([chance.choice([["INCR", key], ["EVAL", "redis.call('INCR', KEYS[1])", 1, key]])
                         for key in chance.choices(keys, k=chance.randint(1, 40))])

    with spread_clients(node, 4) as clients:
        caches = [Cache(clients[0]), Cache(clients[1], "BCAST")]
        for seed in range(300):
            writers = [threading.Thread(target=write, args=(client, seed)) for client in clients[2:]]
            for writer in writers:
                writer.start()
            for key in keys * 2:
                for cache in caches:
                    value = cache.call("GET " + key)
                    cache.values[key.encode()] = value
            for writer in writers:
                writer.join()
            for cache in caches:
                cache.take()
                assert cache.values == {key: clients[2].call("GET", key) for key in cache.values}, seed


@pytest.mark.slow
def test_a_lost_invalidation_is_replaced_by_a_null_one(make_node: MakeNode) -> None:
    """The only loop takes nothing out of its inbox while a transaction publishes 110 MiB and writes a key."""
    node = make_node(cluster_enabled="no", client_loops=1).start()
    flood = [["PUBLISH", "flood", b"x" * 2**20]] * 110
    with tracking(node) as reader, tracking(node, "BCAST") as listener:
        for mebibytes, invalid in ((80, EVERYTHING), (50, b"k")):
            with node.client() as subscriber, node.client() as writer:
                subscriber.call("SUBSCRIBE", "flood")
                reader.call("GET k")
                writer.pipeline([["MULTI"], *flood[:mebibytes], ["INCR", "k"], *flood[mebibytes:], ["EXEC"]])
                assert reader.take() == listener.take() == [invalid], mebibytes


@pytest.mark.slow
def test_the_cache_of_node_redis_through_a_migration_and_a_failover(make_node: MakeNode) -> None:
    nodes = [make_node() for _ in range(2)]
    clusters.form(nodes)
    join(nodes, make_node(), nodes[1])
    done = harness.run(["node", harness.ROOT / "tests" / "e2e" / "js" / "node_redis_cache.js",
                        *(node.port for node in nodes)], timeout=180)
    assert json.loads(done.stdout.splitlines()[-1]) == {"fresh": ["written", "migrated", "failed over"], "cached": True}


@pytest.mark.core
def test_broadcasts_obey_key_permissions(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", client_loops=2).start()
    node.call(*"ACL SETUSER shop on nopass +@all ~a %R~b %W~c (~d) (~e db=1)".split())
    with spread_clients(node, 4) as clients:
        shop, admin, receiver = Cache(clients[0], "BCAST"), Cache(clients[1], "BCAST"), Cache(clients[2])
        clients[3].call("AUTH", "shop", "")
        Cache(clients[3], "BCAST REDIRECT %d" % receiver.call("CLIENT ID"))

        def told() -> list[bytes]:
            admin.call("MSET a 1 b 1 c 1 d 1 e 1")
            return [b"".join(key or b"*" for key in cache.take()) for cache in (shop, receiver, admin)]

        assert told() == [b"abcde", b"abd", b"abcde"]
        shop.call("AUTH shop x")
        assert told() == [b"abd", b"abd", b"abcde"]
        admin.call("SELECT 1")
        assert told() == [b"abde", b"abde", b"abcde"]
        admin.call("ACL SETUSER shop resetkeys clearselectors ~c")
        assert told() == told() == [b"c", b"c", b"abcde"]
        shop.call("HELLO 3 AUTH default x")
        assert told() == [b"abcde", b"c", b"abcde"]


@pytest.mark.slow
def test_a_broadcast_is_queued_once_for_all_its_clients(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", client_loops=1).start()
    with contextlib.ExitStack() as stack:
        caches = [stack.enter_context(tracking(node, "BCAST")) for _ in range(300)]
        subscriber = stack.enter_context(node.client())
        subscriber.call("SUBSCRIBE", "news")
        writes = [["MSET", *["k", 1] * 12000], ["SET", "last", 1], ["PUBLISH", "news", "x"]]
        stack.enter_context(node.client()).pipeline([["MULTI"], *writes, ["EXEC"]])
        assert subscriber.call("PING") == [b"message", b"news", b"x"]
        assert all(cache.take() == [b"k", b"last"] for cache in caches)


@pytest.mark.core
def test_a_subscriber_gets_every_message_or_is_disconnected(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", client_loops=1).start()
    large, news = b"x" * 2**20, ["PUBLISH", "news", "x"]
    with tracking(node, "BCAST"), contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.client(timeout=120)) for _ in range(5)]
        writer, flooded, by_name, by_pattern, bystander = clients
        for client, channel in ((flooded, "flood"), (by_name, "news"), (bystander, "other")):
            client.call("SUBSCRIBE", channel)
        writer.pipeline([["MULTI"], *[["SET", large, 1]] * 66, news, ["EXEC"]])
        assert by_name.reply() == [b"message", b"news", b"x"]
        by_pattern.call("PSUBSCRIBE", "n*")
        writer.pipeline([["MULTI"], *[["PUBLISH", "flood", large]] * 66, news, ["EXEC"]])
        assert by_name.socket.recv(1) == by_pattern.socket.recv(1) == b""
        assert bystander.call("PING") == [b"pong", b""]


def test_a_missing_key_is_invalidated_when_another_node_may_create_it(make_node: MakeNode) -> None:
    source, target = clusters.form([make_node(), make_node()])
    with tracking(source) as cache:
        assert cache.call("GET b") is None
        source.call("CLUSTER", "SETSLOT", harness.key_slot("b"), "MIGRATING", target.node_id())
        assert cache.client.reply() == [b"invalidate", EVERYTHING]
