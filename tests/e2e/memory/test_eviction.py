"""maxmemory with each policy: a cache stays within its limit, takes every write, with several loops and a replica."""

import bisect
import itertools
import random
import statistics

import pytest
import redis

import launcher
import peers
from conftest import skein_only
from support import clusters
from support.waits import poll_until

pytestmark = [skein_only, pytest.mark.slow]
LIMIT = 8 << 20
VALUE = "v" * 1000
POLICIES = ("allkeys-lru", "volatile-lru", "allkeys-lfu", "volatile-lfu", "allkeys-random", "volatile-random",
            "volatile-ttl")


def write(client, names, **options):
    """Errors are returned in their places."""
    replies, names = [], list(names)
    for at in range(0, len(names), 200):
        pipeline = client.pipeline(transaction=False)
        for name in names[at:at + 200]:
            pipeline.set(name, VALUE, **options)
        replies += pipeline.execute(raise_on_error=False)
    return replies


@pytest.mark.parametrize("policy", POLICIES)
def test_a_cache_stays_within_its_limit(make_node, policy):
    loops = 1 + POLICIES.index(policy) % 2
    node = make_node(cluster_bootstrap="yes", client_loops=loops, maxmemory=LIMIT, maxmemory_policy=policy).start()
    node.await_state("ok")
    client = redis.Redis(port=node.port)
    options = {"ex": 10000} if policy.startswith("volatile") else {}
    assert all(reply is True for reply in write(client, ("key:%d" % i for i in range(30000)), **options))
    poll_until(lambda: int(node.info("memory")["used_memory_dataset"]) <= LIMIT * 1.02, 10, lambda: node.info("memory"))
    # The last ones may still be going.
    poll_until(lambda: int(node.info("stats")["evicted_keys"]) == 30000 - client.dbsize(), 10)
    assert 0.8 * LIMIT / 1100 < client.dbsize() < LIMIT / 1000


def test_where_nothing_may_go_writes_are_refused(make_node):
    node = make_node(cluster_bootstrap="yes", client_loops=2, maxmemory=LIMIT).start()
    node.await_state("ok")
    client = redis.Redis(port=node.port)
    for policy in ("noeviction", "volatile-lru"):
        assert client.config_set("maxmemory-policy", policy)
        replies = write(client, ("key:%d" % i for i in range(12000)))
        assert replies[0] is True and str(replies[-1]).startswith("OOM command not allowed"), replies[-1]
        assert client.get("key:0") is not None
        # So there is room for the next ones. At the limit each of the two loops may have let one in at the same moment:
        # then as many fewer fit again.
        assert sum(client.delete("key:%d" % i) for i in range(20)) >= 18
        assert int(node.info("stats")["evicted_keys"]) == 0
    # With another policy the same node takes them.
    assert client.config_set("maxmemory-policy", "allkeys-lru")
    assert all(reply is True for reply in write(client, ("key:%d" % i for i in range(12000))))


def test_a_replica_and_a_restart_have_what_was_not_evicted(make_node):
    node = make_node(cluster_enabled="no", appendonly="yes", maxmemory=LIMIT, maxmemory_policy="allkeys-lru").start()
    replica = make_node(cluster_enabled="no", replicaof="127.0.0.1 %d" % node.port, maxmemory=LIMIT // 2,
                        maxmemory_policy="allkeys-lru").start()
    client = redis.Redis(port=node.port)
    poll_until(lambda: replica.info("replication")["master_link_status"] == "up", 30)
    write(client, ("key:%d" % i for i in range(20000)))
    # The last write may have exceeded the limit.
    poll_until(lambda: int(node.info("memory")["mem_counted_for_evict"]) <= LIMIT, 30)
    names = set(client.scan_iter(count=1000))
    assert 1000 < len(names) < 10000
    follower = redis.Redis(port=replica.port)
    poll_until(lambda: set(follower.scan_iter(count=1000)) == names, 30)
    node.kill()
    node.start()
    assert set(client.scan_iter(count=1000)) == names


def ratios(port, figure):
    """Turn by turn, how much a cache of 4000 keys finds when asked as people ask: some things often, most seldom.
    `figure` of INFO memory is what maxmemory is about."""
    client = redis.Redis(port=port)
    write(client, ("key:%d" % i for i in range(4000)))
    client.config_set("maxmemory", client.info("memory")[figure])
    sums = list(itertools.accumulate(1 / rank for rank in range(1, 20001)))
    dice = random.Random(1)
    for _ in range(900):
        names = ["key:%d" % bisect.bisect(sums, dice.random() * sums[-1]) for _ in range(100)]
        found = client.mget(names)
        write(client, [name for name, value in zip(names, found) if value is None])
        yield sum(value is not None for value in found) / len(names)
    assert 3600 < client.dbsize() < 4400


@pytest.mark.parametrize("policy", ("allkeys-lru", "allkeys-lfu"))
@pytest.mark.extras
def test_as_much_is_found_as_in_redis_server(make_node, tmp_path, policy):
    node = make_node(cluster_enabled="no", maxmemory_policy=policy).start()
    with launcher.Server(peers.redis(), tmp_path / "redis", maxmemory_policy=policy) as peer:
        # In step: LRU clocks count seconds, so a cache that is asked more slowly finds more.
        turns = list(zip(ratios(node.port, "used_memory_dataset"), ratios(peer.port, "used_memory"), strict=True))
    ours, theirs = map(statistics.mean, zip(*turns[300:]))
    assert ours > theirs - 0.01, (ours, theirs)


def test_a_primary_without_its_lease_evicts_nothing(make_node):
    """A replica may have taken over, and deletions that it lacks would end the history of change feeds."""
    node, *others = clusters.form([make_node(cluster_node_timeout=1000, maxmemory_policy="allkeys-lru")
                                   for _ in range(3)], "PPP")
    poll_until(lambda: write(redis.Redis(port=node.port), ("{b}%d" % i for i in range(9000))) == [True] * 9000, 30)
    for other in others:
        other.kill()
    node.await_state("fail")
    node.call("CONFIG", "SET", "maxmemory", LIMIT // 2)
    poll_until(lambda: node.call("DBSIZE") < 9000
               or int(node.info("stats")["current_eviction_exceeded_time"]) > 500, 30)
    with node.client() as client:  # Scripts also check for room before they run.
        client.pipeline([("EVAL", "return 1", 0), ("EVAL", "#!lua\nreturn 1", 0)] * 9)
    assert node.call("DBSIZE") == 9000
    for other in others:
        other.start()
    poll_until(lambda: node.call("DBSIZE") < 4500, 30)
