"""Queries, transactions and backfills stay within the memory of a node, and search stays available meanwhile."""

import concurrent.futures
import contextlib
import itertools
import json
import random
import resource
import threading
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import backfills, proxies, replicas, searches
from support.admin_tool import Factory
from support.followers import standalone
from support.harness import Node
from support.memory_use import limited, memory
from support.searches import error, keys, run
from support.waits import await_that, happens_within

pytestmark = skein_only

# A replica with 6 MiB pauses a running backfill at 6.75 MiB. It may then have queued 64 KiB of writes and one read of
# 256 KiB, which take up to 14 times their size in the index. All the writes of these tests would bring it to 22 MiB.
MOST_WHILE_RUNNING = (6912 + 14 * (64 + 256)) << 10


def counted(node: Node) -> int:
    return int(node.info("memory")["mem_counted_for_evict"])


def write(node: Node, commands: list[tuple[Any, ...]]) -> None:
    with node.client(120) as client:
        for at in range(0, len(commands), 500):
            assert not any(isinstance(reply, resp.Error) for reply in client.pipeline(commands[at:at + 500]))


def await_paused(node: Node, count: int = 1) -> None:
    await_that(lambda: node.info("search")["search_backfills_paused"] == str(count), lambda: node.info("search"), 120)


def crowd(node: Node, clients: int, command: str) -> list[Any]:
    """The clients send the command at once. Returns the length of each reply, or its error."""
    def read(client: resp.Client) -> Any:
        try:
            return len(client.reply())
        except (resp.Error, ConnectionError) as failure:
            return failure

    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(clients) as pool:
        connections = [stack.enter_context(node.client(120)) for _ in range(clients)]
        for client in connections:
            client.send(*command.split())
        return list(pool.map(read, connections))


@pytest.mark.unsanitized
def test_large_queries_wait_for_each_other(make_node: Factory) -> None:
    node = standalone(make_node, search_workers=2, search_query_memory="16mb", search_timeout=0, client_loops=2)
    run(node, "FT.CREATE i SCHEMA n NUMERIC")
    write(node, [("HSET", "d:%d" % n, "n", n, "body", "%5000d" % n) for n in range(1000)])
    before = memory(node, "VmHWM")
    assert crowd(node, 40, "FT.AGGREGATE i * LOAD 1 body GROUPBY 0 REDUCE COUNT_DISTINCT 1 body") == [2] * 40
    assert memory(node, "VmHWM") - before < 100 << 20


@pytest.mark.slow
@pytest.mark.unsanitized
@pytest.mark.parametrize("sharded", [False, True])
def test_parsed_queries_wait_for_each_other(make_node: Factory, sharded: bool) -> None:
    """Each of these queries takes about 10 MB once it has been parsed."""
    limits = {"search_workers": 2, "search_query_memory": "32mb", "search_timeout": 0, "client_loops": 2}
    node = (proxies.form(make_node, cluster_shared_state="yes", **limits)[0] if sharded
            else standalone(make_node, **limits))
    await_that(lambda: run(node, "FT.CREATE i SCHEMA t TEXT"))
    with proxies.connect(node) if sharded else node.client() as client:
        client.pipeline([("HSET", n, "t", "東京") for n in range(100)])
    before = memory(node, "VmHWM")
    assert crowd(node, 40, "FT.SEARCH i $q PARAMS 2 q " + "東京" * 15000) == [1] * 40
    assert memory(node, "VmHWM") - before < 200 << 20


def test_large_queries_of_a_cluster_do_not_wait_for_each_other_forever(make_node: Factory) -> None:
    nodes = proxies.form(make_node, cluster_shared_state="yes", search_query_memory="4mb", search_timeout=60000)
    with proxies.connect(nodes[0]) as client:
        await_that(lambda: run(client, "FT.CREATE i SCHEMA n NUMERIC"))
        client.pipeline([("HSET", "d:%d" % n, "n", n, "body", "x" * 5000) for n in range(200)])
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        assert list(pool.map(lambda node: crowd(node, 12, "FT.SEARCH i * LIMIT 0 200"), nodes)) == [[401] * 12] * 3


@pytest.mark.slow
@pytest.mark.unsanitized
def test_large_replies_do_not_end_a_node_under_an_address_limit(make_node: Factory) -> None:
    node = standalone(make_node, search_workers=2, client_loops=2)
    run(node, "FT.CREATE i SCHEMA n NUMERIC")
    write(node, [("HSET", "d:%d" % n, "n", n, "body", "x" * 10000) for n in range(1000)])
    searches.await_idle(node)
    with limited(node, 400 << 20, resource.RLIMIT_AS):
        assert 2001 in crowd(node, 60, "FT.SEARCH i * LIMIT 0 1000")
        assert node.call("DBSIZE") == 1000


@pytest.mark.slow
@pytest.mark.core
@pytest.mark.unsanitized
@pytest.mark.parametrize("change", ["EXPIRE # 3600", "HSET # n 1"])
def test_a_transaction_does_not_copy_all_its_documents(make_node: Factory, change: str) -> None:
    node = standalone(make_node, search_workers=2, search_timeout=0)
    run(node, "FT.CREATE i SCHEMA n NUMERIC body TEXT NOINDEX")
    write(node, [("HSET", "d:%d" % n, "n", 0, "body", "x" * 100000) for n in range(2500)])
    searches.await_idle(node)
    commands = [change.replace("#", "d:%d" % n).split() for n in range(2500)]
    with limited(node, 200 << 20, resource.RLIMIT_AS), node.client(120) as client:
        assert len(client.pipeline([["MULTI"], *commands, ["DEL", "d:7"], ["EXEC"]])[-1]) == 2501
        assert len(keys(client, "i", "@n:[1]" if change.startswith("HSET") else "*")) == 2499


@pytest.mark.parametrize("kind, field, write_text, count", [
    ("HASH", "text", "HSET d:1 n many text", "HINCRBY d:1 views 1"),
    ("JSON", "$.text", "JSON.SET d:1 $", "JSON.NUMINCRBY d:1 $.views 1")])
def test_a_change_of_other_fields_indexes_nothing(make_node: Factory, kind: str, field: str, write_text: str,
                                                  count: str) -> None:
    """The document is malformed, so each attempt to index it is counted."""
    node = standalone(make_node)
    run(node, "FT.CREATE i ON %s SCHEMA %s TEXT %s NUMERIC" % (kind, field, field.replace("text", "n")))
    run(node, write_text, '{"n": "many", "views": 0, "text": "%s"}' % ("word " * 1000))
    for command in count, count, "EXPIRE d:1 900":
        run(node, command)
    assert searches.info(node, "i")["hash_indexing_failures"] == 1
    run(node, "HSET d:1 n 5" if kind == "HASH" else "JSON.SET d:1 $.n 5")
    assert keys(node, "i", "word") == [b"d:1"]


@pytest.mark.core
def test_an_index_that_cannot_fit_costs_no_keys_on_any_copy(make_node: Factory) -> None:
    primary, replica = (standalone(make_node, maxmemory_policy="allkeys-lru", appendonly="yes") for _ in range(2))
    replicas.follow(replica, primary)
    run(primary, "FT.CREATE small PREFIX 1 large:9 SCHEMA text TAG")
    replica.call("CONFIG", "SET", "maxmemory", "8mb")
    backfills.pause(primary, "large")
    await_paused(replica)
    assert counted(replica) < 10 << 20
    primary.directives["maxmemory"] = primary.info("memory")["maxmemory"]
    assert primary.terminate() == 0
    primary.start()
    await_that(lambda: len(keys(primary, "small", "*")) == 1111)
    await_that(lambda: "raise maxmemory" in error(primary, "FT.SEARCH large *"))
    assert primary.call("DBSIZE") == backfills.DOCUMENTS


def test_a_paused_index_does_not_grow_with_writes_and_misses_none(make_node: Factory) -> None:
    primary, replica = standalone(make_node), standalone(make_node, maxmemory="6mb", search_timeout=0)
    write(primary, searches.wordy_writes(10000, 20))
    run(primary, "FT.CREATE i SCHEMA text TEXT NOSTEM")
    replicas.follow(replica, primary)
    await_paused(replica)
    await_that(lambda: replica.info("search")["search_indexing_backlog"] == "0")
    progress = replica.info("search")["search_backfill_progress"]
    write(primary, [("HSET", "d:%d" % n, "text", "new " + " ".join("v%dx%d" % (n, i) for i in range(20)))
                    for n in range(10000)])
    await_that(lambda: replica.call("HGET", "d:9999", "text").startswith(b"new"))
    await_that(lambda: replica.info("search")["search_indexing_backlog"] == "0")
    assert counted(replica) < 9 << 20
    assert float(replica.info("search")["search_backfill_progress"]) < float(progress) + 0.05
    replica.call("CONFIG", "SET", "maxmemory", 0)
    await_that(lambda: run(replica, "FT.SEARCH i new LIMIT 0 0") == [10000])


def test_an_index_that_is_rebuilt_last_does_not_grow_with_writes(make_node: Factory) -> None:
    primary, replica = standalone(make_node), standalone(make_node, maxmemory="6mb", search_timeout=0)
    write(primary, searches.wordy_writes(10000, 20))
    for name in "ij":
        run(primary, "FT.CREATE %s SCHEMA text TEXT NOSTEM" % name)
    replicas.follow(replica, primary)
    await_paused(replica, 2)
    await_that(lambda: any(int(searches.info(replica, name, "NOWAIT")["num_docs"]) == 0 for name in "ij"))
    write(primary, [("HSET", "d:%d" % n, "text", "new " + " ".join("v%dx%d" % (n, i) for i in range(20)))
                    for n in range(10000)])
    await_that(lambda: replica.call("HGET", "d:9999", "text").startswith(b"new"))
    await_that(lambda: replica.info("search")["search_indexing_backlog"] == "0")
    assert counted(replica) < MOST_WHILE_RUNNING
    replica.call("CONFIG", "SET", "maxmemory", 0)
    await_that(lambda: all(run(replica, "FT.SEARCH %s new LIMIT 0 0" % name) == [10000] for name in "ij"))


@pytest.mark.parametrize("attempt", range(3))
def test_a_backfill_pauses_although_writes_keep_its_queue_full(make_node: Factory, attempt: int) -> None:
    """The queue sometimes empties by chance, so one attempt would often miss the fault."""
    primary, replica = standalone(make_node), standalone(make_node, maxmemory="6mb", search_timeout=0)
    writes = searches.wordy_writes(10000, 20)
    write(primary, writes)
    replicas.follow(replica, primary)
    with primary.client(120) as client:
        client.pipeline(["FT.CREATE i SCHEMA text TEXT NOSTEM".split(),
                         *((*words[:-1], "new " + words[-1]) for words in writes)])
    await_that(lambda: replica.call("HGET", "d:9999", "text").startswith(b"new"))
    await_paused(replica)
    await_that(lambda: replica.info("search")["search_indexing_backlog"] == "0")
    assert counted(replica) < MOST_WHILE_RUNNING
    replica.call("CONFIG", "SET", "maxmemory", 0)
    await_that(lambda: run(replica, "FT.SEARCH i new LIMIT 0 0") == [10000])


def test_new_synonyms_do_not_restart_a_backfill(make_node: Factory) -> None:
    node = standalone(make_node, maxmemory_policy="allkeys-lru")
    backfills.pause(node, "i")
    for number in range(30):
        run(node, "FT.SYNUPDATE i group%d word%d w1x1" % (number, number))
        assert float(node.info("search")["search_backfill_progress"]) > 0
        await_paused(node)
    assert node.call("DBSIZE") == backfills.DOCUMENTS
    node.call("CONFIG", "SET", "maxmemory", 0)
    backfills.await_complete(node, "i")
    assert keys(node, "i", "word29") == [b"i:1"]


@pytest.mark.slow
@pytest.mark.unsanitized
def test_a_backfill_goes_on_when_the_address_limit_is_raised(make_node: Factory) -> None:
    node = standalone(make_node, maxmemory="1gb", search_workers=1, client_loops=1)
    write(node, searches.wordy_writes(20000, 30))
    run(node, "FT.CREATE starts-workers PREFIX 1 other: SCHEMA text TEXT")
    with limited(node, 90 << 20, resource.RLIMIT_AS):
        await_that(lambda: run(node, "FT.CREATE i SCHEMA text TEXT NOSTEM"))
        await_paused(node)
        node.call("EXPIRE", "d:1", 10000)
    await_that(lambda: run(node, "FT.SEARCH i * LIMIT 0 0") == [20000])


def test_no_key_is_evicted_when_a_table_of_a_hopeless_index_doubles(make_node: Factory) -> None:
    """The amounts of free memory span a factor of two, so some of them end just where the table of terms doubles."""
    node = standalone(make_node, maxmemory_policy="allkeys-lru")
    write(node, searches.wordy_writes(10000, 20))
    data = counted(node)
    for free in range(2000 << 10, 4000 << 10, 80 << 10):
        node.call("CONFIG", "SET", "maxmemory", data + free)
        run(node, "FT.CREATE i SCHEMA text TEXT NOSTEM")
        await_paused(node)
        assert counted(node) <= data + free and node.call("DBSIZE") == 10000, free
        run(node, "FT.DROPINDEX i")
        await_that(lambda: node.info("memory")["mem_search_indexes"] == "0")


def test_a_full_cache_makes_room_for_an_index(make_node: Factory) -> None:
    node = standalone(make_node, maxmemory="16mb", maxmemory_policy="volatile-lru", search_timeout=0)
    searches.fill(node, 2000)
    write(node, [("SET", "page:%d" % n, "x" * 2000, "EX", 900) for n in range(9000)])
    assert node.info("stats")["evicted_keys"] != "0"
    run(node, "FT.CREATE i PREFIX 1 d: SCHEMA text TEXT")
    assert len(keys(node, "i", "*")) == 2000
    run(node, "FT.ALTER i SCHEMA ADD n NUMERIC")
    assert len(keys(node, "i", "@n:[0 9]")) == 10


@pytest.mark.slow
def test_a_full_cache_makes_room_for_an_index_of_real_text(make_node: Factory) -> None:
    """Words follow Zipf's law, so the first documents need much more memory than the later ones."""
    choose = random.Random(1)
    weights = list(itertools.accumulate(1 / rank for rank in range(1, 40001)))
    node = standalone(make_node, maxmemory_policy="allkeys-lru", search_timeout=0)
    texts = (" ".join("w%d" % n for n in choose.choices(range(40000), cum_weights=weights, k=60)) for _ in range(20000))
    write(node, [("HSET", n, "text", text, "page", "x" * 1000) for n, text in enumerate(texts)])
    node.call("CONFIG", "SET", "maxmemory", counted(node))
    run(node, "FT.CREATE i SCHEMA text TEXT")
    assert run(node, "FT.SEARCH i * LIMIT 0 0")[0] > 10000


def test_old_fields_answer_while_one_is_added(make_node: Factory) -> None:
    node = standalone(make_node, search_timeout=0)
    run(node, "FT.CREATE i SCHEMA n NUMERIC")
    searches.fill(node, 3000)
    searches.await_idle(node)
    commands = ["MULTI", "FT.ALTER i SCHEMA ADD text TEXT", "FT.SEARCH i @n:[0] NOCONTENT", "FT.SEARCH i w0x0",
                "FT.AGGREGATE i * GROUPBY 0 REDUCE MAX 1 n AS max", "EXEC"]
    with node.client(60) as client:
        _, old, new, aggregated = client.pipeline([words.split() for words in commands])[-1]
    assert old == [1, b"d:0"] and str(new).startswith("TRYAGAIN") and aggregated == [1, [b"max", b"2999"]]
    assert keys(node, "i", "w2999x0") == [b"d:2999"]


def test_words_that_name_the_earlier_fields_do_not_wait(make_node: Factory) -> None:
    node = standalone(make_node, search_timeout=0)
    run(node, "FT.CREATE i SCHEMA text TEXT")
    searches.fill(node, 3000)
    searches.await_idle(node)
    commands = ["MULTI", "FT.ALTER i SCHEMA ADD title TEXT", "FT.SEARCH i w0x0", "FT.SEARCH i @text:w0x0 NOCONTENT",
                "FT.SEARCH i w0x0 NOCONTENT INFIELDS 1 text", "EXEC"]
    with node.client(60) as client:
        _, refused, *answers = client.pipeline([words.split() for words in commands])[-1]
    assert "names only the earlier fields" in str(refused) and answers == [[1, b"d:0"]] * 2


@pytest.mark.parametrize("kind", ["HASH", "JSON"])
def test_a_new_field_indexes_only_the_documents_that_have_it(make_node: Factory, kind: str) -> None:
    """One document is malformed, so each attempt to index it is counted."""
    node, path = standalone(make_node), "$." * (kind == "JSON")
    run(node, "FT.CREATE i ON %s SCHEMA %sn AS n NUMERIC" % (kind, path))
    for key, fields in {"bad": {"n": "many"}, "old": {"n": 1}, "new": {"n": 2, "title": "tent"}}.items():
        if kind == "JSON":
            node.call("JSON.SET", key, "$", json.dumps(fields))
        else:
            node.call("HSET", key, *(word for pair in fields.items() for word in pair))
    run(node, "FT.ALTER i SCHEMA ADD %stitle AS title TEXT INDEXMISSING" % path)
    assert (keys(node, "i", "tent"), keys(node, "i", "ismissing(@title)")) == ([b"new"], [b"old"])
    assert searches.info(node, "i")["hash_indexing_failures"] == 1


@pytest.mark.slow
@pytest.mark.unsanitized
def test_queries_get_a_turn_between_large_transactions(make_node: Factory) -> None:
    def transact() -> None:
        with node.client(120) as client:
            while not stop.is_set():
                writes = [("HSET", "d:%d" % n, "n", len(rounds)) for n in range(400)]
                rounds.append(client.pipeline([["MULTI"], *writes, ["EXEC"]])[-1])

    node, stop, rounds = standalone(make_node, search_workers=2), threading.Event(), list[Any]()
    run(node, "FT.CREATE i SCHEMA n NUMERIC body TEXT")
    write(node, [("HSET", "d:%d" % n, "n", -1, "body", ("w" * 99 + " ") * 1000) for n in range(400)])
    with concurrent.futures.ThreadPoolExecutor() as pool, node.client(120) as client:
        writers = [pool.submit(transact) for _ in range(3)]
        try:
            await_that(lambda: rounds)
            for _ in range(5):
                before = len(rounds)
                groups = run(client, "FT.AGGREGATE i * TIMEOUT 60000 GROUPBY 0 REDUCE STDDEV 1 n AS spread")
                assert groups == [1, [b"spread", b"0"]] and len(rounds) - before <= 3
        finally:
            stop.set()
        for writer in writers:
            writer.result()


@pytest.mark.parametrize("sharded", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_a_field_that_cannot_fit_is_removed_again(make_node: Factory, sharded: bool) -> None:
    def await_undone(copy: Node) -> None:
        await_that(lambda: "Unknown field" in error(copy, "FT.SEARCH i @text:w1x1"))
        await_that(lambda: len(keys(copy, "i", "@n:[0 99]")) == 100)

    if sharded:
        node, *others = proxies.form(make_node, (0,), cluster_shared_state="yes", search_timeout=60000)
    else:
        node, *others = standalone(make_node, search_timeout=0), standalone(make_node, search_timeout=0)
        replicas.follow(others[0], node)
    with proxies.connect(node) if sharded else node.client(60) as client:
        await_that(lambda: run(client, "FT.CREATE i SCHEMA n NUMERIC"))
        client.pipeline([*searches.wordy_writes(4000, 30), *(("HSET", "d:%d" % n, "size", "big") for n in range(50))])
        searches.await_idle(node)
        before = counted(node)
        node.call("CONFIG", "SET", "maxmemory", before + (1 << 20))
        run(client, "FT.ALTER i SCHEMA ADD text TEXT size NUMERIC")
        for each in node, *others:
            await_undone(each)
        await_that(lambda: counted(node) < before + (400 << 10))
        node.call("CONFIG", "SET", "maxmemory", 0)
        run(client, "FT.ALTER i SCHEMA ADD size TAG")
        assert len(keys(client, "i", "@size:{big}")) == 50


def restart_with(node: Node, maxmemory: int) -> None:
    node.kill()
    node.directives["maxmemory"] = maxmemory
    node.start()


def fields(node: Node) -> int:
    return len(searches.info(node, "i", "NOWAIT")["attributes"])


def index_numbers(node: Node, client: resp.Client) -> int:
    """Returns a limit for the node that leaves no room for an index of the texts."""
    await_that(lambda: run(client, "FT.CREATE i SCHEMA n NUMERIC"))
    client.pipeline(searches.wordy_writes(4000, 30))
    searches.await_idle(node)
    return counted(node) + (1 << 20)


@pytest.mark.parametrize("sharded", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_a_field_that_cannot_fit_is_removed_after_a_restart(make_node: Factory, sharded: bool) -> None:
    node = (proxies.form(make_node, cluster_shared_state="yes", **proxies.DEFAULTS)[0] if sharded
            else standalone(make_node, appendonly="yes"))
    with proxies.connect(node) if sharded else node.client(60) as client:
        limit = index_numbers(node, client)
        node.call("CONFIG", "SET", "maxmemory", limit)
        run(client, "FT.ALTER i SCHEMA ADD text TEXT")
    restart_with(node, limit)
    await_that(lambda: "Unknown field" in error(node, "FT.SEARCH i @text:w1x1"))
    await_that(lambda: len(keys(node, "i", "@n:[0 99]")) == 100)
    await_that(lambda: not (node.folder / "search-alterations").exists())


def pause_new_field_on_replica(make_node: Factory) -> tuple[Node, Node]:
    primary, replica = standalone(make_node, search_timeout=0), standalone(make_node, search_timeout=0)
    with primary.client(60) as client:
        index_numbers(primary, client)
    replicas.follow(replica, primary)
    assert await_that(lambda: run(replica, "FT.SEARCH i * LIMIT 0 0")) == [4000]
    replica.call("CONFIG", "SET", "maxmemory", counted(replica) + (1 << 20))
    run(primary, "FT.ALTER i SCHEMA ADD text TEXT")
    assert keys(primary, "i", "w1x1") == [b"d:1"]
    await_paused(replica)
    return primary, replica


def loses_field(node: Node) -> bool:
    """A primary looks for changes to undo ten times a second."""
    return happens_within(lambda: fields(node) < 2, 1.5)


def test_a_promoted_replica_keeps_a_field_that_its_primary_has_finished(make_node: Factory) -> None:
    _, replica = pause_new_field_on_replica(make_node)
    replica.call("REPLICAOF", "NO", "ONE")
    assert not loses_field(replica) and len(keys(replica, "i", "@n:[0 99]")) == 100
    replica.call("CONFIG", "SET", "maxmemory", 0)
    await_that(lambda: keys(replica, "i", "@text:w1x1") == [b"d:1"])


def test_a_paused_field_does_not_grow_with_writes_and_misses_none(make_node: Factory) -> None:
    primary, replica = pause_new_field_on_replica(make_node)
    await_that(lambda: replica.info("search")["search_indexing_backlog"] == "0")
    before = counted(replica)
    write(primary, [(*words[:-1], "new " + words[-1], "n", -1) for words in searches.wordy_writes(4000, 30)])
    await_that(lambda: run(replica, "FT.SEARCH i @n:[-1] LIMIT 0 0") == [4000])
    assert counted(replica) < before + (2 << 20)
    replica.call("CONFIG", "SET", "maxmemory", 0)
    await_that(lambda: run(replica, "FT.SEARCH i new LIMIT 0 0") == [4000])


@pytest.mark.slow
def test_a_replica_that_has_missed_a_finished_field_keeps_it_when_it_takes_over(make_node: Factory) -> None:
    primary, other, _, replica = proxies.form(make_node, (0,), cluster_shared_state="yes", search_timeout=60000)
    with proxies.connect(other) as client:
        index_numbers(primary, client)
        replicas.caught_up(primary, replica)
        searches.await_idle(replica)
        replica.call("CONFIG", "SET", "maxmemory", counted(replica) + (1 << 20))
        with replicas.frozen(replica):
            primary.call("CLIENT", "KILL", "TYPE", "replica")
            run(client, "FT.ALTER i SCHEMA ADD text TEXT")
            assert keys(client, "i", "w1x1") == [b"d:1"]
            primary.kill()
    await_that(lambda: replica.info("replication")["role"] == "master")
    await_paused(replica)
    assert not loses_field(replica)


@pytest.mark.slow
def test_a_shard_that_restarts_from_an_older_snapshot_keeps_a_finished_field(make_node: Factory) -> None:
    node, other, _ = proxies.form(make_node, cluster_shared_state="yes", search_timeout=60000)
    with proxies.connect(node) as client:
        limit = index_numbers(node, client)
        node.call("SAVE")
        run(client, "FT.ALTER i SCHEMA ADD text TEXT")
        assert keys(client, "i", "w1x1") == [b"d:1"]
    restart_with(node, limit)
    await_paused(node)
    assert not loses_field(node)
    node.call("CONFIG", "SET", "maxmemory", 0)
    await_that(lambda: keys(other, "i", "@text:w1x1") == [b"d:1"])


def test_a_field_that_is_added_to_a_paused_index_is_removed_again(make_node: Factory) -> None:
    node = standalone(make_node, appendonly="yes", maxmemory_policy="allkeys-lru")
    backfills.pause(node, "i")
    restart_with(node, int(node.info("memory")["maxmemory"]))
    await_paused(node)
    run(node, "FT.ALTER i SCHEMA ADD n NUMERIC")
    await_that(lambda: fields(node) == 1)


def test_a_field_that_was_complete_outlasts_a_restart_with_less_memory(make_node: Factory) -> None:
    node = standalone(make_node, appendonly="yes", search_timeout=0)
    with node.client(60) as client:
        limit = index_numbers(node, client)
    run(node, "FT.ALTER i SCHEMA ADD text TEXT")
    assert keys(node, "i", "w1x1") == [b"d:1"]
    assert not (node.folder / "search-alterations").exists()
    restart_with(node, limit)
    await_paused(node)
    assert not loses_field(node)
    node.call("CONFIG", "SET", "maxmemory", 0)
    await_that(lambda: keys(node, "i", "@text:w1x1") == [b"d:1"])


def test_a_finished_change_is_final_at_once_beside_a_paused_index(make_node: Factory) -> None:
    node = standalone(make_node, maxmemory_policy="allkeys-lru", search_timeout=0)
    run(node, "FT.CREATE i PREFIX 1 large:99 SCHEMA n NUMERIC")
    backfills.pause(node, "large")
    for number in range(5):
        run(node, "FT.ALTER i SCHEMA ADD tag%d TAG" % number)
        assert keys(node, "i", "@tag%d:{x}" % number) == []
        assert not (node.folder / "search-alterations").exists()
