"""proxy-port while slots move and nodes fail: a pause, no write twice, none out of order, INDOUBT where it is true."""

import concurrent.futures
import contextlib
import signal
import threading
import time
from collections.abc import Callable, Iterator

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, migrations, proxies
from support.proxies import MakeNode, await_blocked, connect, error_of
from support.replicas import linked
from support.waits import await_that

pytestmark = skein_only
SLOT = harness.key_slot("b")


@contextlib.contextmanager
def appending(entry: harness.Node, doubts: bool = False) -> Iterator[Callable[[], None]]:
    """Pipelines of appends, by commands, transactions and scripts. Yields a function that waits for some more."""
    keys = ["{b}1", "{b}2", "{b}3", "{c}1", "{a}1"]
    sure: dict[str, list[int]] = {key: [] for key in keys}
    refused: set[int] = set()
    stop, rounds = threading.Event(), [0]

    def write() -> None:
        with connect(entry) as client:
            while not stop.is_set():
                writes = [(keys[number % 5], rounds[0] * 60 + number) for number in range(60)]
                requests = [[[["RPUSH", key, number]], [["MULTI"], ["RPUSH", key, number], ["EXEC"]],
                             [["EVAL", "return redis.call('RPUSH', KEYS[1], ARGV[1])", 1, key, number]]][number % 3]
                            for key, number in writes]
                replies = iter(client.pipeline([command for request in requests for command in request]))
                for (key, number), request in zip(writes, requests):
                    reply = [next(replies) for _ in request][-1]
                    if doubts and "INDOUBT The command had no effect" in str(reply):
                        refused.add(number)
                    elif isinstance(reply, resp.Error):
                        assert doubts and reply.code == "INDOUBT", reply
                    else:
                        sure[key].append(number)
                rounds[0] += 1

    def await_more() -> None:
        goal = rounds[0] + 3
        await_that(lambda: rounds[0] >= goal or writer.done() and writer.result())

    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        writer = threads.submit(write)
        try:
            await_more()
            yield await_more
            await_more()
        finally:
            stop.set()
        writer.result()
    with connect(entry) as client:
        for key in keys:
            held = [int(number) for number in client.call("LRANGE", key, 0, -1)]
            assert held == sorted(set(held)) and set(held) >= set(sure[key]) and refused.isdisjoint(held)


@pytest.mark.core
def test_migrations_are_a_pause(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node)
    with appending(nodes[0]) as await_more:
        migrations.move(nodes[0], nodes[1], SLOT, SLOT)
        clusters.await_whole(nodes)
        await_more()
        proxies.begin_key_by_key(nodes[1], nodes[2], SLOT)
        proxies.move_keys(nodes[1], nodes[2], "{b}2")
        await_more()
        proxies.end_key_by_key(nodes[1], nodes[2], SLOT)
        clusters.await_whole(nodes)
        await_more()
        migrations.move(nodes[2], nodes[0], SLOT, SLOT)


def test_no_command_overtakes_a_refused_one(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node)
    nodes[0].call("MSET", "{b}here", "old", "{b}there", "old")
    proxies.begin_key_by_key(nodes[0], nodes[1], SLOT)
    proxies.move_keys(nodes[0], nodes[1], "{b}there")
    with connect(nodes[2]) as client:
        client.send_raw(resp.encode("MGET", "{b}here", "{b}there") + resp.encode("SET", "{b}here", "new"))
        began = time.monotonic()
        await_that(lambda: int(nodes[2].info("stats")["proxy_retries"]) > 30)
        assert time.monotonic() - began > 0.3, "it does not rest between attempts"
        assert nodes[0].call("GET", "{b}here") == b"old"
        proxies.end_key_by_key(nodes[0], nodes[1], SLOT)
        assert (client.reply(), client.reply()) == ([b"old", b"old"], b"OK")


def test_blocked_clients_follow_their_slot_and_watchers_are_aborted(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node)
    with connect(nodes[2]) as waiter, connect(nodes[2]) as watcher, connect(nodes[2]) as subscriber:
        waiter.send("BLPOP", "b", 0)
        watcher.call("WATCH", "{b}w")
        subscriber.call("SSUBSCRIBE", "b")
        await_blocked(nodes[0])
        migrations.move(nodes[0], nodes[1], SLOT, SLOT)
        await_blocked(nodes[1])
        nodes[1].call("RPUSH", "b", "job")
        nodes[1].call("SET", "{b}w", "theirs")
        assert waiter.reply() == [b"b", b"job"] and subscriber.at_end()
        assert watcher.pipeline([["MULTI"], ["SET", "{b}w", "ours"], ["EXEC"]])[2] is None
        assert watcher.call("GET", "{b}w") == b"theirs"


@pytest.mark.parametrize("entry", [0, 1, 3], ids=["old primary", "other shard", "new primary"])
def test_a_planned_failover_is_a_pause(make_node: MakeNode, entry: int) -> None:
    nodes = proxies.form(make_node, replica_of=[0])
    with connect(nodes[entry]) as client, connect(nodes[entry]) as subscriber:
        digest = client.call("SCRIPT", "LOAD", "return 1")
        client.call("SET", "b", 1)
        subscriber.call("PSUBSCRIBE", "__keyspace@*")
        with appending(nodes[entry]):
            proxies.fail_over(nodes[3], nodes)
        assert subscriber.at_end()
        assert client.call("EVALSHA", digest, 1, "b") == 1 and error_of(client, "WAIT", 1, 0).startswith("UNBLOCKED")
        await_that(lambda: linked(nodes[0]))
        assert client.pipeline([["SET", "b", 2], ["WAIT", 1, 0]]) == [b"OK", 1]


@pytest.mark.core
@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "frozen"])
def test_a_failed_primary_loses_no_confirmed_write(make_node: MakeNode, fault: signal.Signals) -> None:
    nodes = proxies.form(make_node, replica_of=[0], **proxies.QUORUM)
    with connect(nodes[1]) as reader, connect(nodes[1]) as writer:
        # Each loop has its own link. A write that still waited for one would safely go to the new primary.
        assert writer.call("SET", "b", 1) == b"OK" and reader.call("GET", "b") == b"1"
        with appending(nodes[1], doubts=True):
            nodes[0].freeze()
            reader.send("GET", "b")
            writer.send("INCR", "b")
            assert not writer.readable(0.2)
            nodes[0].process.send_signal(fault)
            assert reader.reply() == b"1" and writer.raw_reply().startswith(b"-INDOUBT")
        assert writer.call("GET", "b") == b"1"


@pytest.mark.slow
def test_wait_ends_when_a_frozen_primary_is_replaced(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node, replica_of=[0], **proxies.QUORUM)
    with connect(nodes[1]) as client:
        client.call("SET", "b", 1)
        nodes[0].freeze()
        assert error_of(client, "WAIT", 1, 0).startswith("UNBLOCKED")
        nodes[0].kill()


def test_a_restart_is_a_pause(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node, appendonly="yes")
    with connect(nodes[1]) as waiter, appending(nodes[1]):
        waiter.send("BLPOP", "b", 0)
        await_blocked(nodes[0])
        assert nodes[0].terminate() == 0
        nodes[0].start()
        await_that(lambda: nodes[0].call("RPUSH", "b", "job"))
        assert waiter.reply() == [b"b", b"job"]
    with connect(nodes[1]) as client:
        client.send("BLPOP", "b", 0)
        await_blocked(nodes[0])
        assert nodes[1].terminate(10) == 0 and client.at_end()
        await_blocked(nodes[0], 0)


@pytest.mark.slow
def test_a_dead_shard_delays_only_its_own_clients(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node, cluster_require_full_coverage="no", cluster_node_timeout=2500, appendonly="yes")
    with contextlib.ExitStack() as stack:
        piped, split, flusher, other = (stack.enter_context(connect(nodes[1])) for _ in range(4))
        other.call("MSET", "b", 1, "c", 1)
        nodes[0].kill()
        await_that(lambda: "cannot forward commands" in nodes[1].log_text())
        piped.send_raw(resp.encode("INCR", "b") * 5000)
        split.send("MSET", "c", 2, "b", 2)
        flusher.send("FLUSHALL")
        assert other.call("MGET", "a", "c") == [None, b"1"] and not piped.readable(0)
        assert all(client.raw_reply().startswith(b"-CLUSTERDOWN") for client in [split, flusher] + [piped] * 5000)
        assert other.call("GET", "c") == b"1"

        # The write of a client that has given up does not run afterwards.
        nodes[1].call("CONFIG", "SET", "proxy-retry-timeout", 600000)
        failures = int(nodes[1].info("stats")["proxy_failures"])
        with connect(nodes[1]) as impatient:
            impatient.send("INCR", "b")
        await_that(lambda: int(nodes[1].info("stats")["proxy_failures"]) > failures, timeout=4)
        nodes[0].start()
        assert other.call("GET", "b") == b"1"
