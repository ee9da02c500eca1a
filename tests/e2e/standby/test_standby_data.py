"""What a standby cluster holds, and what its clients may do."""

import concurrent.futures
import os
import threading
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import change_streams, harness, proxies, random_writes, retention, typed_keys, whole_tools
from support.admin_tool import Factory, admin, at
from support.replicas import caught_up
from support.standbys import KEY, REFUSAL, UNSHARDED, await_same, single_nodes, site, writable
from support.waits import await_that

pytestmark = [skein_only]
LIBRARY = "#!lua name=lib\nredis.register_function('put', function(keys) return redis.call('SET', keys[1], 1) end)"
LAYOUTS = pytest.mark.parametrize("layout", [{"storage_shards": 2}, UNSHARDED], ids=["sharded", "unsharded"])


def test_three_shards_are_followed_by_two(make_node: Factory, start_link: Factory) -> None:
    source, standby = site(make_node, "PPP", storage_shards=2), site(make_node, "PP", storage_shards=3)
    names = typed_keys.names(120)
    for node in source:
        typed_keys.fill(node, [key for key in names[:60] if harness.owner(source, key) is node])
    source[0].call("FUNCTION", "LOAD", LIBRARY)
    link = start_link(source[0], standby[0])
    assert typed_keys.content(*standby) == typed_keys.content(*source) and standby[0].call("FUNCTION", "LIST")
    copies = link.copies()
    for node in source:
        typed_keys.fill(node, [key for key in names[60:] if harness.owner(source, key) is node])
    source[1].call("FLUSHALL")
    source[0].call("FUNCTION", "DELETE", "lib")
    await_same(source, standby)
    assert link.copies() == copies and not writable(standby[0])


@pytest.mark.slow
@LAYOUTS
def test_random_writes_reach_its_replica_and_its_log(make_node: Factory, start_link: Factory,
                                                     layout: dict[str, Any]) -> None:
    (source,), (standby, replica) = site(make_node, **layout), site(make_node, "P0", **layout)
    writer = random_writes.Writer(source)
    writer.write(1000)
    link = start_link(source, standby)
    for _ in range(6):
        writer.write(random_writes.WRITES // 24)
        await_same([source], [standby])
    writer.close()
    assert "again" not in link.output()
    link.stop()
    caught_up(standby, replica)
    replica.terminate()
    replica.start()
    await_that(lambda: replica.info("replication")["master_link_status"] == "up")
    proxies.fail_over(replica, [standby, replica])
    await_same([source], [replica])


@pytest.mark.slow
def test_large_values_and_module_types_follow(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node)
    source.call("SET", "copied", os.urandom(3 << 20))
    source.call("RPUSH", "list", *(os.urandom(1000) for _ in range(3000)))
    source.call("JSON.SET", "json", "$", '{"list":[1]}')
    source.call("BF.ADD", "filter", "copied")
    start_link(source, standby)
    source.call("JSON.ARRAPPEND", "json", "$.list", 2)
    source.call("BF.ADD", "filter", "followed")
    source.call("RESTORE", "restored", 0, source.call("DUMP", "list"))
    source.call("SET", "followed", os.urandom(3 << 20))
    await_same([source], [standby])
    await_that(lambda: standby.call("JSON.GET", "json") == b'{"list":[1,2]}')
    await_that(lambda: standby.call("BF.MEXISTS", "filter", "copied", "followed", "absent") == [1, 1, 0])


@pytest.mark.slow
def test_a_write_may_exceed_the_bulk_limit(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node, proto_max_bulk_len="1mb")
    start_link(source, standby)
    source.call("RPUSH", KEY, *(os.urandom(100_000) for _ in range(30)))
    await_that(lambda: standby.call("LLEN", KEY) == 30)


@pytest.mark.slow
def test_no_kind_of_write_is_accepted(make_node: Factory, start_link: Factory) -> None:
    (source,), (standby, other) = site(make_node), site(make_node, "PP")
    source.call("SET", KEY, "kept")
    source.call("FUNCTION", "LOAD", LIBRARY)
    other.terminate()
    other.directives["proxy_port"] = harness.free_port()
    other.start().await_state("ok")
    with standby.client() as queued, standby.client() as blocked:
        queued.pipeline([["MULTI"], ["SET", KEY, "queued"]])
        blocked.send("BLPOP", "{b}list", 0)
        proxies.await_blocked(standby)
        start_link(source, standby)
        assert "READONLY" in str(queued.pipeline([["EXEC"]]))
        with pytest.raises(resp.Error, match=REFUSAL):
            blocked.reply()
    script = "return redis.call('DEL', KEYS[1])"
    writes: list[list[Any]] = [
        ["SET", KEY, 1], ["GETDEL", KEY], ["FLUSHALL"], ["FLUSHDB"], ["FUNCTION", "FLUSH"], ["FCALL", "put", 1, KEY],
        ["EVAL", script, 1, KEY], ["EVAL", "#!lua\n" + script, 1, KEY], ["BLPOP", "{b}list", 0]]
    with standby.client() as direct, proxies.connect(other) as proxied:
        for client in direct, proxied:
            for words in writes:
                assert "READONLY" in proxies.error_of(client, *words), words
            assert client.call("EVAL", "return redis.call('GET', KEYS[1])", 1, KEY) == b"kept"
        assert REFUSAL in proxies.error_of(direct, "MIGRATE", "127.0.0.1", other.port, KEY, 0, 1000)
        assert "READONLY" in proxies.error_of(direct, "EVAL", "return redis.call('FLUSHALL')", 0)
    await_same([source], [standby, other])


@pytest.mark.slow
@LAYOUTS
def test_readers_see_whole_transactions(make_node: Factory, start_link: Factory, layout: dict[str, Any]) -> None:
    source, standby = single_nodes(make_node, client_loops=2, **layout)
    keys, over, seen = ("a", "b") if layout == UNSHARDED else ("{t}a", "{t}b"), threading.Event(), set()
    source.call("MSET", keys[0], 0, keys[1], 0)
    start_link(source, standby)

    def transfer() -> None:
        with source.client() as client:
            while not over.wait(0.002):
                client.pipeline([["MULTI"], ["INCR", keys[0]], ["DECR", keys[1]], ["EXEC"]])

    def look() -> bool:
        seen.update(tuple(map(int, reply)) for reply in reader.pipeline([["MGET", *keys]] * 20))
        return len(seen) >= 40

    with concurrent.futures.ThreadPoolExecutor() as pool, standby.client() as reader:
        pool.submit(transfer)
        try:
            await_that(look, interval=0.001)
        finally:
            over.set()
    assert {sum(pair) for pair in seen} == {0}


@pytest.mark.slow
def test_only_the_source_expires_and_evicts_keys(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node)
    link = start_link(source, standby)
    whole_tools.write(source, 0, "SET {b}text 1 EX 10", "HSETEX {b}hash EX 10 FIELDS 1 field 1", "SET b 1")
    await_that(lambda: standby.call("GET", KEY))
    link.kill()
    whole_tools.write(source, 0, "INCR {b}text", "PERSIST {b}text", "HINCRBY {b}hash field 1",
                      "HPERSIST {b}hash FIELDS 1 field")
    standby.call("CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory", 1)
    await_that(lambda: standby.call("GET", "{b}text") is None and standby.call("HGET", "{b}hash", "field") is None)
    retention.rewrite(standby)
    standby.call("CONFIG", "SET", "maxmemory", 0)
    standby.terminate()
    assert standby.start().call("DBSIZE") == 3
    link = start_link(source, standby)
    await_same([source], [standby])
    assert link.copies() == 0


@pytest.mark.slow
def test_whole_databases_follow(make_node: Factory, start_link: Factory) -> None:
    source, standby = site(make_node), site(make_node, "PP")
    whole_tools.make_whole(source[0], 1)
    whole_tools.fill(source[0], whole_tools.WHOLE + 1)
    start_link(source[0], standby[0])
    whole_tools.make_whole(source[0], 2)
    whole_tools.fill(source[0], whole_tools.WHOLE + 2)
    whole_tools.write(source[0], whole_tools.WHOLE + 1, *whole_tools.ACROSS_SLOTS)
    await_that(lambda: whole_tools.listed(standby[0]) == [1, 2], interval=0.3)
    await_same(source, standby)
    whole_tools.write(source[0], whole_tools.WHOLE + 1, "FLUSHDB")
    admin("database", at(source[0]), 1, "sharded")
    whole_tools.write(source[0], 1, "SET a 1", "SET b 2")
    await_that(lambda: whole_tools.listed(standby[0]) == [2], interval=0.3)
    await_same(source, standby)


@pytest.mark.slow
@LAYOUTS
def test_search_indexes_follow(make_node: Factory, start_link: Factory, layout: dict[str, Any]) -> None:
    source, standby = single_nodes(make_node, **layout)
    whole_tools.write(source, 0, "FT.CREATE first SCHEMA color TAG", "HSET copied color red")
    start_link(source, standby)
    assert standby.call("FT._LIST") == [b"first"]
    with pytest.raises(resp.Error, match=REFUSAL):
        standby.call("FT.DROPINDEX", "first")
    await_that(lambda: standby.call("FT.SEARCH", "first", "@color:{red}", "NOCONTENT") == [1, b"copied"])
    whole_tools.write(source, 0, "HSET copied color blue", "HSET followed color red")
    await_that(lambda: standby.call("FT.SEARCH", "first", "@color:{red}", "NOCONTENT") == [1, b"followed"])
    whole_tools.write(source, 0, "FT.CREATE second SCHEMA color TAG", "FT.ALIASADD alias second", "FT.DROPINDEX first")
    admin("switchover", at(source), at(standby))
    assert standby.call("FT._LIST") == [b"second"]
    await_that(lambda: standby.call("FT.SEARCH", "alias", "@color:{blue}", "NOCONTENT") == [1, b"copied"])
    standby.call("FLUSHALL")
    await_that(lambda: source.call("FT._LIST") == [])


@pytest.mark.slow
def test_its_values_are_right_just_after_a_database_has_become_sharded(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node)
    whole_tools.make_whole(source, 0)
    start_link(source, standby)
    first = change_streams.once(standby, "--values")
    admin("database", at(source), 0, "sharded")
    source.call("SET", "key", "value")
    await_that(lambda: b"keys=1" in standby.call("INFO", "keyspace"))
    lines = change_streams.of_type(change_streams.after(first, standby), "value")
    assert [(line["key"], line["value"]) for line in lines] == [("key", "value")]
