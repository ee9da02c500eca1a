"""Subscribers on a replica get the messages that are published on its standalone primary."""

import os
from collections.abc import Callable
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import harness, redis_primary
from support.replicas import caught_up, follow, frozen, linked, replication
from support.waits import await_that
from support.wire import Wire

pytestmark = skein_only
Make = Callable[..., harness.Node]
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE", "")
SCRIPT = "redis.call('SET', KEYS[1], 1) redis.call('PUBLISH', 'news', ARGV[1])"


def start(make_node: Make, kind: str = "skein", **directives: Any) -> harness.Node:
    directives = {"cluster_enabled": "no", "notify_keyspace_events": "E$", **directives}
    if kind == "skein":
        return make_node(client_loops=3, **directives).start()
    return redis_primary.start_primary(make_node, kind, **directives)


def subscribe(node: harness.Node, *channels: str) -> resp.Client:
    client = node.client()
    for channel in channels:
        client.call("SUBSCRIBE", channel)
    return client


def texts(client: resp.Client, count: int) -> list[bytes]:
    return [client.reply()[2] for _ in range(count)]


@pytest.mark.parametrize("kind", ["skein", *redis_primary.BINARIES])
def test_messages_arrive_in_order_with_the_writes(make_node: Make, kind: str) -> None:
    primary, middle, last = start(make_node, appendonly="yes"), start(make_node), start(make_node, kind)
    follow(middle, primary)
    follow(last, middle)
    commands: list[tuple[Any, ...]] = []
    expected = []
    for i in range(200):
        commands += [("SET", "a%d" % i, "x" * (100000 if i % 50 == 0 else 1)), ("PUBLISH", "news", "plain%d" % i),
                     ("MULTI",), ("SET", "b%d" % i, 1), ("SPUBLISH", "shard", "queued%d" % i), ("EXEC",),
                     ("EVAL", SCRIPT, 1, "c%d" % i, "script%d" % i)]
        expected += [b"%s%d" % (name, i) for name in (b"a", b"plain", b"b", b"queued", b"c", b"script")]
    events = "__keyevent@0__:set"
    with subscribe(middle, "news", events) as near, subscribe(last, "news", events) as far, primary.client() as client:
        for subscriber in (near, far):
            subscriber.call("SSUBSCRIBE", "shard")
        client.pipeline(commands)
        assert texts(near, len(expected)) == texts(far, len(expected)) == expected
        large = os.urandom(5 << 20)  # It spans several frames.
        client.pipeline([("PUBLISH", "news", large), ("PUBLISH", "news", "")])
        assert texts(near, 2) == texts(far, 2) == [large, b""]


@pytest.mark.parametrize("kind", redis_primary.BINARIES)
def test_the_messages_of_a_redis_primary_reach_chained_replicas(make_node: Make, kind: str) -> None:
    primary, middle, last = start(make_node, kind), start(make_node), start(make_node)
    follow(middle, primary)
    follow(last, middle)
    with subscribe(middle, "news") as near, subscribe(last, "news") as far:
        middle.call("PUBLISH", "news", "local")
        assert texts(near, 1) == [b"local"]
        primary.call("PUBLISH", "news", "hello")
        assert texts(near, 1) == texts(far, 1) == [b"hello"]


def test_messages_are_not_stored_or_replayed(make_node: Make) -> None:
    primary, replica = start(make_node, appendonly="yes"), start(make_node, appendonly="yes")
    follow(replica, primary)
    with subscribe(replica, "news") as subscriber:
        primary.call("PUBLISH", "news", "ephemeral")
        assert texts(subscriber, 1) == [b"ephemeral"]
    assert replica.terminate() == 0
    primary.call("EVAL", SCRIPT, 1, "k", "ephemeral")
    with subscribe(replica.start(), "news") as subscriber:
        follow(replica, primary)
        primary.call("PUBLISH", "news", "later")
        assert texts(subscriber, 1) == [b"later"]
    files = [path for node in (primary, replica) for path in node.folder.rglob("*.aof")]
    assert files and not any(b"ephemeral" in path.read_bytes() for path in files)


def test_a_broken_link_disconnects_subscribers_only_if_they_missed_a_message(make_node: Make) -> None:
    primary, middle, last = start(make_node), start(make_node), start(make_node)
    wire = Wire(primary.port)
    redis_primary.attach(middle, wire.port)
    follow(last, middle)

    def interrupt(*command: Any) -> None:
        wire.cut()
        await_that(lambda: not linked(middle) and replication(primary)["connected_slaves"] == "0")
        primary.call(*command)
        wire.mend()
        await_that(lambda: linked(middle))
        primary.call("PUBLISH", "news", "after")

    with subscribe(middle, "news") as near, subscribe(last, "news") as far:
        interrupt("SET", "k", 1)
        assert texts(near, 1) == texts(far, 1) == [b"after"]
        interrupt("PUBLISH", "news", "missed")
        assert near.at_end() and far.at_end()


@pytest.mark.slow
def test_a_replica_that_lags_too_far_disconnects_its_subscribers(make_node: Make) -> None:
    primary, replica = start(make_node), start(make_node)
    follow(replica, primary)
    with subscribe(replica, "news") as subscriber:
        with frozen(replica), primary.client() as client:
            for _ in range(100):
                client.call("PUBLISH", "other", "x" * (1 << 20))
            client.pipeline([("PUBLISH", "news", "dropped"), ("SET", "k", 1)])
        assert subscriber.at_end()
    caught_up(primary, replica)
    assert primary.info("stats")["sync_full"] == "1"


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE; run ops/test --only upgrade")
def test_the_previous_release_replicates_while_messages_are_published(make_node: Make) -> None:
    nodes = [make_node(cluster_enabled="no", binary=binary).start() for binary in (None, PREVIOUS, None)]
    for primary, replica in zip(nodes, nodes[1:]):
        follow(replica, primary)
    for i in range(10):
        nodes[0].call("EVAL", SCRIPT, 1, i, "text")
    await_that(lambda: nodes[2].call("DBSIZE") == 10)
    assert not any("connection closed" in node.log_text() for node in nodes)
