"""Hashes, small and large, wherever they go: the log, a base, redis-server, a replica."""

import pytest
import redis

import launcher
import peers
from conftest import skein_only
from support.waits import poll_until

pytestmark = skein_only
SMALL = {b"field:%d" % i: b"value %d" % (i * i) for i in range(40)}
LARGE = {b"field:%d" % i: b"%d" % i * (1 + i % 9) for i in range(50000)}


def fill(port):
    client = redis.Redis(port=port)
    client.hset("small", mapping=SMALL)
    fields = list(LARGE.items())
    for first in range(0, len(fields), 5000):
        client.hset("large", mapping=dict(fields[first:first + 5000]))
    client.hset("long", mapping={"text": "x" * 300000, "n": 1})
    client.hincrby("long", "n", 41)
    client.expire("small", 5000)


def check(port):
    client = redis.Redis(port=port)
    assert client.hgetall("small") == SMALL and 0 < client.ttl("small") <= 5000
    assert client.hgetall("large") == LARGE and client.hlen("large") == len(LARGE)
    assert client.hget("long", "n") == b"42" and client.hstrlen("long", "text") == 300000
    assert dict(client.hscan_iter("large", match="field:1*", count=500)) == \
        {field: value for field, value in LARGE.items() if field.startswith(b"field:1")}


@pytest.mark.slow
def test_hashes_survive_the_process_and_reach_a_replica(make_node):
    node = make_node("primary", cluster_enabled="no", appendonly="yes", client_loops=2).start()
    replica = make_node("replica", cluster_enabled="no", replicaof="127.0.0.1 %d" % node.port).start()
    fill(node.port)
    check(node.port)

    def follows():
        ours, theirs = node.info("replication"), replica.info("replication")
        return theirs["master_link_status"] == "up" and ours["master_repl_offset"] == theirs["slave_repl_offset"]

    poll_until(follows, 30)
    check(replica.port)
    # Out of the log, then out of a base with a log behind it, and by a full synchronization.
    node.kill()
    node.start()
    check(node.port)
    client = redis.Redis(port=node.port)
    client.bgrewriteaof()
    client.hset("small", "field:0", "changed meanwhile")
    poll_until(lambda: node.info("persistence")["aof_rewrite_in_progress"] == "0", 30)
    client.hset("small", "field:0", SMALL[b"field:0"])
    node.kill()
    node.start()
    check(node.port)
    fresh = make_node("fresh", cluster_enabled="no", replicaof="127.0.0.1 %d" % node.port).start()
    poll_until(lambda: fresh.info("replication")["master_link_status"] == "up", 30)
    check(fresh.port)


@pytest.mark.extras
def test_hashes_go_to_valkey_and_come_back(make_node, tmp_path):
    node = make_node(cluster_enabled="no").start()
    fill(node.port)
    with launcher.Server(peers.valkey(), tmp_path / "peer") as peer:
        ours, theirs = redis.Redis(port=node.port), redis.Redis(port=peer.port)
        for key in ("small", "large", "long"):
            theirs.restore(key, max(0, ours.pttl(key)), ours.dump(key))
        check(peer.port)
        ours.flushall()
        for key in ("small", "large", "long"):
            ours.restore(key, max(0, theirs.pttl(key)), theirs.dump(key))
    check(node.port)
