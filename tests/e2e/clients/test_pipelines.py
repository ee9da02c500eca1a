"""Pipelined commands are admitted together and prefetched without locks. Clients cannot tell."""

import concurrent.futures
import random
import threading
from collections.abc import Callable
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import harness, migrations, placement
from support.waits import await_that

MakeNode = Callable[..., harness.Node]
pytestmark = skein_only

PLAIN = ["SET K 1", "SET K text", "GET K", "INCR K", "DEL K", "MGET K K2", "MSET K 5 K2 6", "HSET K f v", "HGETALL K",
         "RPUSH K a", "LPOP K", "ZINCRBY K 1 m", "ZRANGE K 0 -1", "PEXPIREAT K 1", "RENAME K K2"]
OTHER = ["PING", "GET", "UNKNOWN", "MGET a b", "EVAL return(1) 1 K", "DBSIZE", "MULTI;INCR K;GET K;EXEC", "SELECT 0",
         "SELECT 1", "AUTH reader x", "AUTH default x", "AUTH default x", "ACL SETUSER reader -get", "ASKING",
         "ACL SETUSER reader +get", "WATCH K", "SETRANGE K 70000 x;GET K;GET K"]


def start(make_node: MakeNode, **directives: Any) -> harness.Node:
    node = make_node(cluster_bootstrap="yes", storage_shards=3, client_loops=2, **directives).start()
    node.await_state("ok")
    return node


def counters(client: resp.Client, names: set[str]) -> dict[str, list[str]]:
    lines = resp.fields(client.call("INFO", "commandstats", "errorstats", "stats"))
    return {name: [part for part in line.split(",") if "usec" not in part] for name, line in lines.items()
            if name.startswith(("errorstat_", "keyspace_")) or name.removeprefix("cmdstat_").upper() in names}


@pytest.mark.slow
@pytest.mark.parametrize("appendonly", ["no", pytest.param("yes", marks=pytest.mark.core)])
def test_a_pipeline_has_the_results_of_single_commands(make_node: MakeNode, appendonly: str) -> None:
    rng = random.Random(1)
    commands = [command.replace(" K", " {%d}" % tag).split() for tag in rng.choices(range(8), k=2000)
                for command in rng.choice(PLAIN if rng.random() < 0.95 else OTHER).split(";")]
    commands += [["AUTH", "default", "x"], ["PUBLISH", "end", "end"]]
    outcomes = []
    for batches in [commands], [[command] for command in commands]:
        node = start(make_node, appendonly=appendonly, notify_keyspace_events="KA", cluster_databases=2,
                     slowlog_log_slower_than=0, slowlog_max_len=5000)
        with node.client(timeout=60) as client, node.client(timeout=60) as subscriber:
            client.call("ACL", "SETUSER", "reader", "on", "nopass", "+@all", "%R~*", "~{1}*")
            subscriber.call("PSUBSCRIBE", "*")
            client.call("CONFIG", "RESETSTAT")
            replies = [repr(reply) for batch in batches for reply in client.pipeline(batch)]
            events = list(iter(lambda: subscriber.reply()[2:], [b"end", b"end"]))
            names = {command.split()[0] for command in PLAIN}
            logged = [entry[3] for entry in client.call("SLOWLOG", "GET", -1) if entry[3][0].decode() in names]
            assert len(events) > 300 and len(logged) > 1000
            outcomes.append((replies, events, logged, counters(client, names)))
    for pipelined, single in zip(*outcomes):
        assert pipelined == single


def test_a_blocked_client_is_served_between_two_commands_of_a_pipeline(make_node: MakeNode) -> None:
    node = start(make_node)
    with placement.spread_clients(node, 2) as (producer, worker):
        worker.send("BLPOP", "queue", 0)
        await_that(lambda: resp.fields(producer.call("INFO", "clients"))["blocked_clients"] == "1")
        assert producer.pipeline([["LLEN", "queue"], ["RPUSH", "queue", "job"], ["LPOP", "queue"]]) == [0, 1, None]
        assert worker.reply() == [b"queue", b"job"]


@pytest.mark.parametrize("policy", ["allkeys-lru", "volatile-lru", "noeviction"])
def test_a_pipeline_of_writes_stops_at_maxmemory(make_node: MakeNode, policy: str) -> None:
    node = start(make_node, maxmemory="8mb", maxmemory_policy=policy)
    with node.client(timeout=60) as client:
        replies = client.pipeline([["SETRANGE", key, 4000, "x"] for key in range(5000)] + [["DBSIZE"]])
    assert 1000 < replies[-1] < 2048
    assert any(isinstance(reply, resp.Error) for reply in replies) == (policy != "allkeys-lru")


@pytest.mark.core
def test_pipelines_while_tables_grow_are_flushed_saved_and_migrated(
        make_cluster: Callable[..., list[harness.Node]]) -> None:
    node, target = make_cluster(2, client_loops=3, storage_shards=3, cluster_databases=2, active_defrag_ignore_bytes=1,
                                active_defrag_threshold_lower=0, active_defrag_cycle_min=25)
    first, second, moving = migrations.tags_of(range(3))
    keys = [tag + str(number) for number in range(900) for tag in (first, second, moving)]
    done = threading.Event()

    def work(client: resp.Client) -> int:
        """Database 1 has the changing tables. In database 0, one counter is always incremented before the other."""
        rounds = 0
        while not done.is_set() or rounds == 0:
            some = random.sample(keys, 300)
            values = client.pipeline([["SELECT", 1], *(["GET", key] for key in some), ["SELECT", 0]])[1:-1]
            for key, value in zip(some, values):
                assert value in (None, key.encode()) or (key.startswith(moving) and "MOVED" in str(value))
            counts = client.pipeline(50 * [["INCR", first], ["INCR", second], ["GET", first]])
            assert all(int(ahead) >= behind for behind, ahead in zip(counts[1::3], counts[2::3]))
            rounds += 1
        return 50 * rounds

    with placement.spread_clients(node, 3) as (admin, *clients), concurrent.futures.ThreadPoolExecutor() as pool:
        workers = [pool.submit(work, client) for client in clients]
        try:
            admin.call("SELECT", 1)
            for change in [["FLUSHDB", "ASYNC"]], [["FLUSHDB", "SYNC"]], [["DEL", key] for key in keys], []:
                assert set(admin.pipeline([["SET", key, key] for key in keys])) == {b"OK"}
                admin.pipeline([["BGSAVE"], *change])
                await_that(lambda: resp.fields(admin.call("INFO", "persistence"))["rdb_bgsave_in_progress"] == "0")
            migrations.move(node, target, 2, 2)
            await_that(lambda: admin.call("CLUSTER", "COUNTKEYSINSLOT", 2) == 0)
        finally:
            done.set()
        assert sum(worker.result() for worker in workers) == int(node.call("GET", second))
        assert admin.call("DBSIZE") == 1800
