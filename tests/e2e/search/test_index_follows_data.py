"""An index equals the data after every kind of change, and a reply shows one moment of it."""

import concurrent.futures
import json
import os
import random
import threading
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import harness, replicas, searches, unsharded
from support.admin_tool import Factory
from support.followers import standalone
from support.searches import EVERYTHING, keys, run, vector
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.core]
VECTOR = "VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"
CHANGES = ["HSET K t T v V"] * 8 + ["JSON.SET K $ J"] * 4 + [
    "HDEL K t", "HSETEX K PX 900000 FIELDS 2 t T v V", "HGETDEL K FIELDS 2 t v", "HPEXPIREAT K 1 FIELDS 1 t", "DEL K K",
    "HINCRBY K other 1", "HSET K large L", "JSON.DEL K $.t", "JSON.MERGE K $ J", 'JSON.STRAPPEND K $.t "b"', "SET K 1",
    "RENAME K K", "COPY K K REPLACE", "COPY K K DB 1 REPLACE", "MOVE K 1", "PEXPIREAT K 1", "EXPIRE K 900",
    "SUNIONSTORE K set", "SORT set STORE K", "RESTORE K 0 D REPLACE", "EVAL S 1 K T V"]


def create(node: harness.Node) -> None:
    run(node, "FT.CREATE hashes PREFIX 1 d: SCHEMA t TAG v " + VECTOR)
    run(node, "FT.CREATE documents ON JSON PREFIX 1 d: SCHEMA $.t AS t TAG $.v AS v " + VECTOR)


def expect_equal_to_a_scan(node: harness.Node) -> None:
    with node.client(60) as client:
        stored = client.call("KEYS", "d:*")
        for index, command, field, wanted in ("hashes", "HGET", "t", b"a"), ("documents", "JSON.GET", "$.t", b'["a"]'):
            values = client.pipeline([(command, key, field) for key in stored])
            matches = sorted(key for key, value in zip(stored, values) if value == wanted)
            assert keys(client, index, "@t:{a}") == matches
            assert keys(client, index, "@t:{a}=>[KNN 100000 @v $q]", "PARAMS", 2, "q", vector(0, 0)) == matches
            assert searches.info(client, index)["num_docs"] == sum(not isinstance(v, resp.Error) for v in values)


class RandomChanges:
    def __init__(self, node: harness.Node, key_count: int) -> None:
        seed = int(os.environ.get("SEARCH_SEED", 1))
        self.node, self.key_count, self.random = node, key_count, random.Random(seed)
        node.call("HSET", "sample", "t", "a", "v", vector(1, 1))
        self.dump = node.call("DUMP", "sample")

    def word(self, word: str) -> Any:
        tag, point = self.random.choice("aab"), [self.random.random(), 1]
        return {"K": "%s:%d" % (self.random.choice("dddx"), self.random.randrange(self.key_count)), "T": tag,
                "V": vector(*point), "J": json.dumps({"t": tag, "v": point}), "D": self.dump, "L": "x" * 5000,
                "S": "redis.call('hset', KEYS[1], 't', ARGV[1], 'v', ARGV[2]) error('after the write')"}.get(word, word)

    def make(self, count: int) -> None:
        commands = [[self.word(word) for word in self.random.choice(CHANGES).split()] for _ in range(count)]
        if self.random.random() < 0.3:
            commands = [["MULTI"], *commands, ["EXEC"]]
        with self.node.client(60) as client:
            client.pipeline([["SADD", "set", 1], *commands])


def test_random_changes_on_a_primary_and_its_replica(make_node: Factory) -> None:
    primary, replica = standalone(make_node), standalone(make_node)
    replicas.follow(replica, primary)
    create(primary)
    changes = RandomChanges(primary, 12)
    for step in range(60):
        changes.make(25)
        if step % 10 == 5:
            run(primary, "SWAPDB 0 1")
        expect_equal_to_a_scan(primary)
        if step % 15 == 14:
            replicas.caught_up(primary, replica)
            expect_equal_to_a_scan(replica)


def test_changes_during_backfills_restarts_and_full_synchronizations(make_node: Factory) -> None:
    primary = standalone(make_node, appendonly="yes", enable_debug_command="yes", search_timeout=0)
    replica = standalone(make_node, search_timeout=0)
    create(replica)
    replica.call("HSET", "d:only-here", "t", "a", "v", vector(0, 0))
    changes = RandomChanges(primary, 3000)
    changes.make(4000)

    def crash() -> None:
        primary.kill()
        primary.start()

    for event in (lambda: create(primary), lambda: run(primary, "FT.ALTER hashes SCHEMA ADD other NUMERIC"), crash,
                  lambda: run(primary, "DEBUG RELOAD"), lambda: replicas.follow(replica, primary)):
        event()
        changes.make(300)
        expect_equal_to_a_scan(primary)
    replicas.caught_up(primary, replica)
    expect_equal_to_a_scan(replica)
    assert keys(replica, "hashes", "@other:[1 inf]") == keys(primary, "hashes", "@other:[1 inf]") != []


def test_expired_keys_and_fields_are_hidden_before_they_are_deleted(make_node: Factory) -> None:
    node = standalone(make_node, enable_debug_command="yes")
    create(node)
    for command in ("DEBUG SET-ACTIVE-EXPIRE 0", "HSET d:1 t a", "HSET d:2 t a x 1", "HSET d:3 t a", "PEXPIRE d:1 20",
                    "HPEXPIRE d:2 20 FIELDS 1 t", "SET clock 1 PX 25"):
        run(node, command)
    await_that(lambda: node.call("GET", "clock") is None)
    assert keys(node, "hashes", "@t:{a}") == [b"d:3"] and node.call("DBSIZE") == 3
    assert run(node, "FT.SEARCH hashes *") == [2, b"d:2", [b"x", b"1"], b"d:3", [b"t", b"a"]]
    run(node, "DEBUG SET-ACTIVE-EXPIRE 1")
    await_that(lambda: node.info("search")["search_documents"] == "2")


def test_a_reply_shows_one_moment_beside_transactions(make_node: Factory) -> None:
    """Money moves between accounts, some of which are renamed. `copy` is not indexed, so it is read from the keys."""
    accounts, done = 400, threading.Event()
    node = standalone(make_node, client_loops=2, search_timeout=0)
    run(node, "FT.CREATE i PREFIX 1 d: SCHEMA n NUMERIC")
    with node.client() as client:
        client.pipeline([("HSET", "d:%d" % n, "n", 0, "copy", 0, "pad", "x" * (n % 3 * 200)) for n in range(accounts)])

    def transfer() -> None:
        names, choose = ["d:%d" % n for n in range(accounts)], random.Random(1)
        with node.client(60) as writer:
            while not done.is_set():
                commands: list[tuple[Any, ...]] = []
                for _ in range(20):
                    a, b = choose.sample(range(accounts), 2)
                    old, names[a] = names[a], "d:%d-%d" % (a, choose.randrange(100))
                    inner = [("FT.SEARCH", "i", "*", "LIMIT", 0, 0)] * (choose.random() < 0.02)
                    commands += [("MULTI",), ("HINCRBY", old, "n", -1), ("HINCRBY", old, "copy", -1), *inner,
                                 ("HINCRBY", names[b], "n", 1), ("HINCRBY", names[b], "copy", 1),
                                 ("RENAME", old, names[a]), ("EXEC",)]
                writer.pipeline(commands)

    def audit() -> None:
        with node.client(120) as reader:
            for _ in range(25):
                found = searches.documents(run(reader, "FT.SEARCH i * SORTBY n RETURN 1 copy", *EVERYTHING))
                balances = [int(fields["copy"]) for fields in found.values()]
                assert len(balances) == accounts and sum(balances) == 0 and balances == sorted(balances)
                assert run(reader, "FT.AGGREGATE i * LOAD 1 copy FILTER @copy==@n GROUPBY 0 REDUCE SUM 1 n AS sum "
                                   "REDUCE COUNT 0 AS count") == [1, [b"sum", b"0", b"count", b"%d" % accounts]]

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        writing, audits = pool.submit(transfer), [pool.submit(audit) for _ in range(2)]
        concurrent.futures.wait(audits)
        done.set()
    for task in writing, *audits:
        task.result()
    assert keys(node, "i", "@n:[1 inf]") != []


def test_the_document_count_does_not_fall_after_a_restart(make_node: Factory) -> None:
    node = standalone(make_node, appendonly="yes", search_timeout=0)
    run(node, "FT.CREATE i SCHEMA text TEXT")
    searches.fill(node, 10000)
    node.kill()
    with node.start().client(120) as client:
        assert searches.info(client, "i")["num_docs"] == 10000


def test_a_failover_builds_nothing_and_an_isolated_primary_does_not_answer(make_node: Factory) -> None:
    old, *others = unsharded.form(make_node, write_commit="quorum")
    await_that(lambda: run(old, "FT.CREATE i SCHEMA n NUMERIC"))
    searches.fill(old, 1500)
    old.kill()
    new = unsharded.await_primary(others)
    assert new.info("search")["search_backfills_running"] == "0"
    assert len(await_that(lambda: keys(new, "i", "*"))) == 1500
    next(node for node in others if node is not new).kill()
    with new.client(60) as client, pytest.raises((resp.Error, ConnectionError)):
        keys(client, "i", "*")
