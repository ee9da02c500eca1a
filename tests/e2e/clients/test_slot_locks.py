"""Which commands run under slot locks, and which clients a slow command delays."""

import concurrent.futures
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

import pytest

import resp
import sanitizers
from conftest import skein_only
from support import harness, placement
from support.persistence import MakeNode
from support.waits import TIMEOUT, poll_until

pytestmark = skein_only
Commands = list[tuple[Any, ...]]
LOOPS = 4
# Increments its key twice, ARGV[1] seconds apart.
SLOW = """
local function now() local time = redis.call('TIME') return time[1] + time[2] / 1e6 end
redis.call('INCR', KEYS[1])
redis.log(redis.LOG_WARNING, 'the script has started')
local deadline = now() + ARGV[1]
while now() < deadline do end
redis.call('SET', KEYS[2], 'done')
return redis.call('INCR', KEYS[1])
"""
ENDLESS = "redis.call('GET', KEYS[1]) redis.log(redis.LOG_WARNING, 'the script has started') while true do end"
LIMITER = """
local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end
return count
"""
LOADS: dict[str, Callable[[str], Commands]] = {
    "set": lambda key: [("SET", key, "value")],
    "get": lambda key: [("GET", key)],
    "set-ex": lambda key: [("SET", key, "value", "EX", 1000)],
    "hset": lambda key: [("HSET", "hash" + key, "field", "value")],
    "multi": lambda key: [("MULTI",), ("SET", key, 1), ("INCR", key), ("EXEC",)],
    "watch": lambda key: [("WATCH", key), ("GET", key), ("MULTI",), ("SET", key, 1), ("EXEC",)],
    "limiter": lambda key: [("EVAL", LIMITER, 1, "limit" + key, 1000)],
    "brpop": lambda key: [("LPUSH", "list" + key, "job"), ("BRPOP", "list" + key, 0)],
}
KEYS_PER_CLIENT = 320


def start(make_node: MakeNode, cluster: bool = False, **directives: Any) -> harness.Node:
    mode = {"cluster_bootstrap": "yes"} if cluster else {"cluster_enabled": "no"}
    node = make_node(**{"client_loops": LOOPS, "busy_reply_threshold": 0, **mode, **directives}).start()
    if cluster:
        node.await_state("ok")
        # A new cluster changes its topology once more when its state is saved, which makes commands wait for scripts.
        with node.client() as client:
            client.call("CLUSTER", "SAVECONFIG")
    return node


def begin_script(node: harness.Node, client: resp.Client, source: str, *arguments: Any) -> None:
    client.send("EVAL", source, 2, "{held}count", "{held}last", *arguments)
    poll_until(lambda: "the script has started" in node.log_text(), message=node.log_text)


def run_load(clients: Sequence[resp.Client], load: Callable[[str], Commands]) -> list[str]:
    """All clients work at once, on keys of their own. Returns the codes of the errors."""
    def work(number: int) -> list[Any]:
        return [reply for first in range(0, KEYS_PER_CLIENT, 16) for reply in clients[number].pipeline(
            [words for key in range(first, first + 16) for words in load("%d:%d" % (number, key))])]

    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        return [reply.code for replies in pool.map(work, range(len(clients))) for reply in replies
                if isinstance(reply, resp.Error)]


def count_locks(clients: Sequence[resp.Client], load: Callable[[str], Commands]) -> tuple[int, int]:
    """Returns the numbers of commands that the load ran under slot locks and under exclusive locks."""
    before = resp.fields(clients[0].call("INFO", "stats"))
    assert run_load(clients, load) == []
    after = resp.fields(clients[0].call("INFO", "stats"))
    shared, exclusive = (int(after[name]) - int(before[name])
                         for name in ("slot_lock_commands", "exclusive_lock_commands"))
    assert shared + exclusive >= len(clients) * KEYS_PER_CLIENT
    return shared, exclusive


def fill(prefix: str) -> Callable[[str], Commands]:
    return lambda key: [("SET", prefix + key, 4000 * "x", "EX", 1000)]


@pytest.mark.parametrize("source", [ENDLESS, SLOW, "#!lua" + SLOW], ids=["reading", "writing", "shebang"])
def test_a_slow_script_does_not_delay_other_slots(make_alone: MakeNode, source: str) -> None:
    node = start(make_alone)
    with placement.spread_clients(node, LOOPS) as (slow, *others):
        begin_script(node, slow, source, 3600)
        assert not slow.readable(0.25)  # Periodic work becomes due meanwhile, and must not hold up the others.
        for key, client in zip("abc", others):
            client.socket.settimeout(TIMEOUT)
            assert client.call("GET", key) is None
            assert client.pipeline([("SET", key, 1, "EX", 1000), ("MGET", key, "none")]) == [b"OK", [b"1", None]]
            assert client.pipeline([("WATCH", key), ("MULTI",), ("INCR", key), ("EXEC",)])[-1] == [2]
            assert client.call("EVAL", LIMITER, 1, key, 1000) == 3
        assert not slow.readable(0)


@pytest.mark.parametrize("slow_loop", [0, 1])
@pytest.mark.parametrize("work", ["command", "script"])
def test_heartbeats_and_save_points_do_not_spread_a_delay(make_node: MakeNode, work: str, slow_loop: int) -> None:
    node = start(make_node, cluster=True, client_loops=2, save="3600 1", cluster_node_timeout=600000)
    with placement.spread_clients(node, 2) as clients:
        slow, other = clients[slow_loop], clients[1 - slow_loop]
        other.socket.settimeout(TIMEOUT)
        if work == "script":
            begin_script(node, slow, SLOW, 3600)
        else:
            slow.call("MSET", "{held}a", 4000 * "ab", "{held}b", 4000 * "ba")
            slow.pipeline([("MULTI",), *500 * [("LCS", "{held}a", "{held}b", "LEN")]])
            slow.send("EXEC")
        deadline = time.monotonic() + 2.2  # Both are due once a second.
        while time.monotonic() < deadline:
            assert set(other.pipeline([("SET", key, 1) for key in "abcdefgh"])) == {b"OK"}
            assert not slow.readable(0.02)
    node.kill()


@pytest.mark.parametrize("requests", [{"GET {held}count": b"2", "MGET other {held}last": [None, b"done"],
                                       "APPEND {held}last ": 4}, {"DBSIZE": 2}], ids=["slot", "dbsize"])
def test_a_waiting_command_sees_the_whole_script(make_node: MakeNode, requests: dict[str, Any]) -> None:
    node = start(make_node)
    with placement.spread_clients(node, LOOPS) as (slow, *others):
        begin_script(node, slow, SLOW, 0.4 * sanitizers.SLOWDOWN)
        for client, line in zip(others, requests):
            client.send(*line.split(" "))
        assert {line: client.reply() for client, line in zip(others, requests)} == requests
        assert slow.reply() == 2


def test_the_slot_and_dbsize_wait_until_the_script_is_killed(make_node: MakeNode) -> None:
    node = start(make_node)
    with placement.spread_clients(node, LOOPS) as (slow, writer, counter, killer):
        begin_script(node, slow, ENDLESS)
        writer.send("DEL", "{held}count")
        assert not writer.readable(0.1)
        counter.send("DBSIZE")
        assert not counter.readable(0.1)
        assert killer.call("SCRIPT", "KILL") == b"OK"
        assert (writer.reply(), counter.reply()) == (0, 0)


def test_the_whole_storage_shard_is_busy_after_the_threshold(make_node: MakeNode) -> None:
    node = start(make_node, busy_reply_threshold=50)
    with placement.spread_clients(node, LOOPS) as (slow, *others):
        begin_script(node, slow, ENDLESS)
        for words in [("GET", "{held}count"), ("GET", "a"), ("SET", "a", 1), ("EVAL", LIMITER, 1, "a", 9), ("DBSIZE",)]:
            for client in others:
                with pytest.raises(resp.Error, match="^BUSY"):
                    client.call(*words)
        others[0].call("SCRIPT", "KILL")
        with pytest.raises(resp.Error, match="killed"):
            slow.reply()
        assert [client.call("INCR", "a") for client in others] == [1, 2, 3]


@pytest.mark.parametrize("seconds", [0.003, 0.015])
@pytest.mark.parametrize("tags", ["abc", "aaa"])
def test_overlapping_slow_scripts_starve_no_request(make_node: MakeNode, tags: str, seconds: float) -> None:
    node = start(make_node)
    most = 300
    finished: list[str] = []  # since the current request was sent
    stop = threading.Event()

    def work(client: resp.Client, tag: str) -> None:
        while not stop.is_set() and len(finished) <= most:
            client.call("EVAL", SLOW, 2, tag, "{%s}last" % tag, seconds)
            finished.append(tag)

    with placement.spread_clients(node, LOOPS) as (client, *others), concurrent.futures.ThreadPoolExecutor(3) as pool:
        workers = [pool.submit(work, *one) for one in zip(others, tags)]
        try:
            for line in 2 * ["DBSIZE", "GET a", "INCR a", "MGET a b c"]:
                poll_until(lambda: len(finished) >= len(tags))
                finished.clear()
                client.call(*line.split())
                assert len(finished) <= most, line
        finally:
            stop.set()
        for worker in workers:
            worker.result()


def test_overlapping_slow_scripts_starve_no_background_work(make_node: MakeNode) -> None:
    node = start(make_node, debug_active_expire="no")
    stop = threading.Event()

    def work(client: resp.Client, tag: str) -> None:
        while not stop.is_set():
            client.pipeline(4 * [("EVAL", SLOW, 2, tag, "{%s}last" % tag, 0.05)])

    with placement.spread_clients(node, LOOPS) as (client, *others), concurrent.futures.ThreadPoolExecutor(3) as pool:
        workers = [pool.submit(work, *one) for one in zip(others, "abc")]
        try:
            poll_until(lambda: node.log_text().count("the script has started") >= 6)
            client.socket.settimeout(TIMEOUT)
            client.call("BGSAVE")
            poll_until((node.folder / "dump.rdb").exists)  # INFO would take the lock, and so let the work through.
        finally:
            stop.set()
        for worker in workers:
            worker.result()


@pytest.mark.parametrize("directives", [{"slot_locks": "no"}, {"client_loops": 1}], ids=["disabled", "one-loop"])
def test_slot_locks_are_not_used(make_node: MakeNode, directives: dict[str, Any]) -> None:
    node = start(make_node, **directives)
    with placement.spread_clients(node, 2) as clients:
        for load in LOADS.values():
            assert run_load(clients, load) == []
    assert node.info("stats")["slot_lock_commands"] == "0"


def test_config_set_switches_slot_locks(make_node: MakeNode) -> None:
    with placement.spread_clients(start(make_node), LOOPS) as clients:
        for value in ("no", "yes", "no"):
            clients[0].call("CONFIG", "SET", "slot-locks", value)
            shared, _ = count_locks(clients, LOADS["set"])
            assert (shared > 0) == (value == "yes")


@pytest.mark.parametrize("appendonly", ["yes", "no"], ids=["appendonly", "memory"])
@pytest.mark.parametrize("cluster", [False, True], ids=["standalone", "cluster"])
def test_ordinary_loads_rarely_lock_exclusively(make_node: MakeNode, cluster: bool, appendonly: str) -> None:
    with placement.spread_clients(start(make_node, cluster, appendonly=appendonly), LOOPS) as clients:
        counts = {name: count_locks(clients, load) for name, load in LOADS.items()}
    assert [name for name, (shared, exclusive) in counts.items() if 99 * exclusive > shared] == [], counts


@pytest.mark.parametrize("policy", ["allkeys-lru", "volatile-lru"])
@pytest.mark.parametrize("cluster", [False, True], ids=["standalone", "cluster"])
def test_a_full_cache_rarely_locks_exclusively(make_node: MakeNode, cluster: bool, policy: str) -> None:
    node = start(make_node, cluster, maxmemory="4mb", maxmemory_policy=policy)
    with placement.spread_clients(node, LOOPS) as clients:
        assert run_load(clients, fill("old")) == []
        shared, exclusive = count_locks(clients, fill("new"))
    assert int(node.info("stats")["evicted_keys"]) >= LOOPS * KEYS_PER_CLIENT
    assert 99 * exclusive <= shared


@pytest.mark.parametrize("policy", ["allkeys-lfu", "volatile-ttl"])
def test_valuable_keys_are_not_evicted_in_place_of_a_busy_slot(make_alone: MakeNode, policy: str) -> None:
    node = start(make_alone, maxmemory="8mb", maxmemory_policy=policy)
    valuable = ["valuable%d" % number for number in range(100)]
    value = 2000 * "x"
    with placement.spread_clients(node, 2) as (slow, writer):
        writer.pipeline([("SET", key, value, "EX", 99999) for key in valuable] + 20 * [("GET", k) for k in valuable])
        writer.pipeline([("SET", "{held}%d" % number, value, "EX", 999) for number in range(5000)])
        assert int(node.info("stats")["evicted_keys"]) > 0
        begin_script(node, slow, SLOW, 0.3 * sanitizers.SLOWDOWN)
        assert set(writer.pipeline([("SET", number, value, "EX", 999) for number in range(500)])) == {b"OK"}
        assert writer.call("EXISTS", *valuable) >= 95


@pytest.mark.parametrize("push", [[("LPUSH", "{q}b", "job")], [("GET", "{q}x"), ("LPUSH", "{q}b", "job")],
                                  [("MULTI",), ("LPUSH", "{q}b", "job"), ("EXEC",)],
                                  [("EVAL", "redis.call('LPUSH', KEYS[1], 'job')", 1, "{q}b")],
                                  [("LPUSH", "{q}c", "job"), ("RENAME", "{q}c", "{q}b")]],
                         ids=["command", "pipeline", "transaction", "script", "rename"])
def test_blocked_pops_are_served_under_slot_locks(make_alone: MakeNode, push: Commands) -> None:
    node = start(make_alone, appendonly="yes")
    with placement.spread_clients(node, LOOPS) as (producer, *workers):
        for count, worker in enumerate(workers, 1):
            worker.send("BRPOP", "{q}a", "{q}b", "{q}a", 0)
            poll_until(lambda: int(node.info("clients")["blocked_clients"]) == count)
        assert node.info("clients")["total_blocking_keys"] == "2"
        for worker in workers:
            assert producer.pipeline([*push, ("LLEN", "{q}b")])[-1] == 0
            assert worker.reply() == [b"{q}b", b"job"]
    assert node.info("clients")["total_blocking_keys"] == "0"
    assert int(node.info("stats")["exclusive_lock_commands"]) < len(workers)
    node.kill()
    assert node.start().call("DBSIZE") == 0


def test_a_long_script_serves_a_pop_while_a_topology_is_pending(make_node: MakeNode) -> None:
    node, newcomer = start(make_node, cluster=True), make_node().start()
    with placement.spread_clients(node, 2) as (slow, worker):
        worker.send("BLPOP", "{held}last", 0)
        poll_until(lambda: node.info("clients")["blocked_clients"] == "1")
        begin_script(node, slow, SLOW.replace("'SET'", "'RPUSH'"), 0.5 * sanitizers.SLOWDOWN)
        slow.send("LPOP", "{held}last")
        newcomer.call("CLUSTER", "MEET", "127.0.0.1", node.port)
        assert (slow.reply(), slow.reply()) == (2, None)
        assert worker.reply() == [b"{held}last", b"done"]


def test_a_pop_on_several_slots_takes_one_element(make_node: MakeNode) -> None:
    node = start(make_node, client_loops=8, enable_debug_command="yes")
    node.call("DEBUG", "LOCK-PAUSES", 10)
    queues, jobs = "abcd", 300

    def produce(client: resp.Client, queue: str) -> None:
        for job in range(jobs):
            client.call("LPUSH", queue, "%s%d" % (queue, job))
            client.pipeline(4 * [("LLEN", queue)])  # This leaves the workers time to block again.

    def consume(client: resp.Client) -> list[bytes]:
        return [client.call("BRPOP", *queues, TIMEOUT)[1] for _ in range(jobs)]

    with placement.spread_clients(node, 8) as clients, concurrent.futures.ThreadPoolExecutor(8) as pool:
        taken = pool.map(consume, clients[4:])
        list(pool.map(produce, clients, queues))
        assert len({job for some in taken for job in some}) == len(queues) * jobs
    assert node.call("DBSIZE") == 0


def test_noeviction_refuses_writes_at_maxmemory(make_alone: MakeNode) -> None:
    limit = 3 << 20
    node = start(make_alone, maxmemory=limit, maxmemory_policy="noeviction")
    with placement.spread_clients(node, LOOPS) as clients:
        errors = run_load(clients, fill(""))
        assert set(errors) == {"OOM"}
        assert node.call("DBSIZE") == LOOPS * KEYS_PER_CLIENT - len(errors)
        assert 0.9 * limit < int(node.info("memory")["mem_counted_for_evict"]) < 1.1 * limit
        assert run_load(clients, lambda key: [("GET", key), ("DEL", key)]) == []
        assert run_load(clients, LOADS["set"]) == []
    assert int(node.info("stats")["slot_lock_commands"]) > 0


@pytest.mark.parametrize("loops", [8, 16])
def test_the_default_is_at_most_four_storage_shards(make_node: MakeNode, loops: int) -> None:
    assert int(start(make_node, cluster=True, client_loops=loops).info()["storage_shards"]) <= 4
