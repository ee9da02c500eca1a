"""Suggestions, synonyms, filters of indexes, and the commands that explain a query."""

import random

import pytest

import resp
from conftest import skein_only
from support import proxies, replicas, searches
from support.admin_tool import Factory
from support.followers import standalone
from support.searches import error, keys, run
from support.waits import await_that

pytestmark = skein_only


def within_one_edit(a: str, b: str) -> bool:
    if a and b and a[0] == b[0]:
        return within_one_edit(a[1:], b[1:])
    return a[1:] == b[1:] or a[1:] == b or a == b[1:]


@pytest.mark.parametrize("count", [20, 400])
def test_suggestions_equal_those_of_a_scan(make_node: Factory, count: int) -> None:
    choose, scores = random.Random(count), dict[str, int]()

    def word(most: int) -> str:
        return "".join(choose.choices("abéÉ東", k=choose.randint(1, most)))

    with standalone(make_node).client() as client:
        for _ in range(count):
            text, score = word(5), choose.randrange(50)
            if choose.random() < 0.2:
                assert client.call("FT.SUGDEL", "s", text) == (scores.pop(text, None) is not None)
                continue
            increments = choose.random() < 0.5
            scores[text] = score + increments * scores.get(text, 0)
            assert client.call("FT.SUGADD", "s", text, score, *["INCR"] * increments) == len(scores)
        assert client.call("FT.SUGLEN", "s") == len(scores)
        for fuzzy in [False, True] * 30:
            prefix = word(4)
            ranked = sorted((not text.lower().startswith(prefix.lower()), -score, text.lower(), text)
                            for text, score in scores.items())
            wanted = [(text, -score) for inexact, score, folded, text in ranked if not inexact or fuzzy and any(
                within_one_edit(folded[:end], prefix.lower()) for end in range(len(folded) + 1))][:7]
            reply = client.call("FT.SUGGET", "s", prefix, "WITHSCORES", "MAX", 7, *["FUZZY"] * fuzzy)
            assert [(text.decode(), int(score)) for text, score in zip(reply[::2], reply[1::2])] == wanted, prefix


def test_a_dictionary_of_suggestions_is_an_ordinary_key(make_node: Factory) -> None:
    primary, replica = standalone(make_node), standalone(make_node)
    replicas.follow(replica, primary)
    for command in "FT.SUGADD s Tent 1 PAYLOAD product:1", "EXPIRE s 900", "FT.SUGADD s Tent 2", "ZADD ranks 1 a":
        run(primary, command)
    replicas.caught_up(primary, replica)
    assert run(replica, "FT.SUGGET s te WITHSCORES WITHPAYLOADS") == [b"Tent", b"2", b"product:1"]
    assert run(replica, "TTL s") > 0 and run(replica, "FT.SUGGET none te") == []
    for command, cause in (("FT.SUGADD ranks a 1", "WRONGTYPE"), ("FT.SUGADD s a many", "score"),
                           ("FT.SUGADD s a\0 1", "zero byte"), ("FT.SUGGET s a MAX 1001", "MAX"),
                           ("FT.SUGGET s a MAX", "syntax")):
        assert cause in error(primary, command)


@pytest.mark.parametrize("sharded", [False, True])
def test_synonyms_apply_at_once_and_filters_follow_changes(make_node: Factory, sharded: bool) -> None:
    node = proxies.form(make_node, cluster_shared_state="yes")[0] if sharded else standalone(make_node)
    with proxies.connect(node) if sharded else node.client() as client:
        await_that(lambda: run(client, "FT.CREATE i FILTER @n<9 SCHEMA n NUMERIC text TEXT"))
        client.pipeline(searches.wordy_writes(12, 1))
        run(client, "FT.SYNUPDATE i numbers W1x0 w2x0")
        run(client, "FT.SYNUPDATE i numbers SKIPINITIALSCAN w10x0")
        assert keys(client, "i", "w1x0") == [b"d:1", b"d:2"]
        client.pipeline([("HSET", "d:2", "n", 9), ("HSET", "d:10", "n", 0)])
        assert keys(client, "i", "w1x0") == [b"d:1", b"d:10"]
        assert run(client, "FT.SYNDUMP i") == [b"w10x0", [b"numbers"], b"w1x0", [b"numbers"], b"w2x0", [b"numbers"]]
        assert "`other` is not in the schema" in error(client, "FT.CREATE j FILTER @other SCHEMA n NUMERIC")


@pytest.mark.parametrize("sharded", [False, True])
def test_each_dialect_is_counted_by_itself(make_node: Factory, sharded: bool) -> None:
    node = proxies.form(make_node, cluster_shared_state="yes")[0] if sharded else standalone(make_node)
    await_that(lambda: run(node, "FT.CREATE i SCHEMA n NUMERIC"))
    for dialect in 1, 3:
        run(node, "FT.SEARCH i * DIALECT", dialect)
    info = searches.info(node, "i")
    assert info["number_of_uses"] == 2 and list(resp.as_map(info["dialect_stats"]).values()) == [1, 0, 1, 0]


def test_a_profile_shows_which_part_finds_nothing(make_node: Factory) -> None:
    node = standalone(make_node)
    run(node, "FT.CREATE i SCHEMA n NUMERIC text TEXT title TEXT kind TAG")
    searches.fill(node, 30)
    query = "@n:[(9 inf] -@text:w1* (@kind:{Red} | rivers=>{$weight: 2})"
    lines = ["INTERSECT", "  NUMERIC 9 < @n <= inf", "  NOT", '    TEXT @text "w1"*', "  UNION", '    TAG @kind "red"',
             '    TEXT "rivers" STEM "river" WEIGHT 2']
    assert node.call("FT.EXPLAIN", "i", query).decode().splitlines() == lines
    assert node.call("FT.EXPLAINCLI", "i", "the")[0].startswith(b"NOTHING")
    for kind in "SEARCH", "AGGREGATE":
        results, profile = node.call("FT.PROFILE", "i", kind, "QUERY", query)
        assert results == [0] and resp.as_map(profile)["documents"] == 30
        parts = [resp.as_map(part) for part in resp.as_map(profile)["parts"]]
        assert [part["part"].decode() for part in parts] == lines
        assert [part["matches"] for part in parts] == [0, 20, 19, 11, 0, 0, 0]
    assert "QUERY" in error(node, "FT.PROFILE i SEARCH LIMITED QUERY")


@pytest.mark.parametrize("sharded", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_loaded_json_integers_keep_their_digits(make_node: Factory, sharded: bool) -> None:
    numbers = [7, 2**53 + 1, -2**63 - 1, 2**64 - 1, 10**30 + 1]
    with proxies.connect(proxies.form(make_node)[0]) if sharded else standalone(make_node).client() as client:
        client.call(*"FT.CREATE i ON JSON SCHEMA $.rank AS rank NUMERIC $.id AS id NUMERIC".split())
        for rank, number in enumerate(numbers):
            client.call("JSON.SET", rank, "$", '{"rank":%d,"id":%d,"other":%d}' % (rank, number, number))
        rows = client.call(*"FT.AGGREGATE i * LOAD 2 @id $.other SORTBY 1 @rank".split())[1:]
    for name in (b"id", b"$.other"):
        assert [row[row.index(name) + 1] for row in rows] == [b"%d" % number for number in numbers]
