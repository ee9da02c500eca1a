"""What a script or function leaves behind in Lua is the same on every loop."""

import concurrent.futures
import json
from collections.abc import Iterator
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import placement
from support.cross_shard_writes import Make, make_primary
from support.waits import await_that

pytestmark = skein_only
LOOPS = 3
TAGS = [placement.tag(shard, LOOPS) for shard in range(LOOPS)]
COUNTERS = {
    "variable": "local n = 0 local function count() n = n + 1 return n end",
    "table": "local seen = {} local function count() table.insert(seen, true) return #seen end",
}


def library(name: str, code: str, **functions: str) -> str:
    return "#!lua name=%s\n%s\n" % (name, code) + "\n".join(
        "redis.register_function('%s', function(keys, args) %s end)" % item for item in functions.items())


@pytest.fixture
def clients(make_node: Make) -> Iterator[list[resp.Client]]:
    """One on each loop."""
    node = make_primary(make_node, client_loops=LOOPS, storage_shards=LOOPS)
    with placement.spread_clients(node, LOOPS) as spread:
        yield spread


@pytest.mark.core
@pytest.mark.parametrize("counter", COUNTERS)
def test_a_library_counts_each_call_once(clients: list[resp.Client], counter: str) -> None:
    """The calls that reach other storage shards would be restarted if they kept no state."""
    clients[0].call("FUNCTION", "LOAD", library(
        "ids", COUNTERS[counter], plain="return count()",
        reads="local n = count() for _, key in ipairs(args) do redis.call('EXISTS', key) end "
              "redis.call('DBSIZE') return n",
        writes="local n = count() redis.call('INCR', keys[1]) redis.call('DBSIZE') return n"))

    def work(client: resp.Client, tag: str) -> list[Any]:
        numbers = []
        for _ in range(40):
            *alone, _, _, queued = client.pipeline([
                ["FCALL", "plain", 0], ["FCALL", "plain", 1, tag], ["FCALL", "reads", 1, tag, tag],
                ["FCALL", "writes", 1, tag], ["MULTI"], ["FCALL", "plain", 1, tag], ["EXEC"]])
            numbers += alone + queued
        assert numbers == sorted(numbers)
        return numbers

    with concurrent.futures.ThreadPoolExecutor(LOOPS) as pool:
        assert sorted(sum(pool.map(work, clients, TAGS), [])) == list(range(1, LOOPS * 200 + 1))


def test_the_state_lasts_until_its_library_is_replaced(clients: list[resp.Client]) -> None:
    def count() -> list[int]:
        return [client.call("FCALL", "next", 1, tag) for client, tag in zip(clients, TAGS)]

    def memory() -> int:
        return int(resp.fields(clients[0].call("INFO", "memory"))["used_memory_vm_functions"])

    ids = library("ids", COUNTERS["variable"], next="return count()")
    load = ["FUNCTION", "LOAD", "REPLACE", ids]
    clients[0].call(*load)
    assert count() == [1, 2, 3]
    clients[1].call("FUNCTION", "LOAD", library("other", "local kept", keep="kept = string.rep('x', 2e7)"))
    clients[1].call("FCALL", "keep", 0)
    assert memory() > 2e7
    clients[2].call("FUNCTION", "DELETE", "other")
    await_that(lambda: memory() < 1e7)
    assert count() == [4, 5, 6]
    clients[1].call(*load)
    assert count() == [1, 2, 3]
    clients[1].call("FUNCTION", "FLUSH")
    call = ["FCALL", "next", 1, TAGS[1]]
    assert clients[2].pipeline([["MULTI"], load, call, call, load, call, ["EXEC"]])[-1] == [b"ids", 1, 2, b"ids", 1]
    assert count() == [2, 3, 4]


def test_only_libraries_with_state_wait_for_each_other(clients: list[resp.Client]) -> None:
    spinner, other, killer = clients
    other.call("CONFIG", "SET", "busy-reply-threshold", 20)
    other.call("FUNCTION", "LOAD", library("ids", COUNTERS["variable"], next="return count()",
                                           spin="count() while true do end"))
    other.call("FUNCTION", "LOAD", library("constant", "local limits = {free = 10} local function of(plan) "
                                           "return limits[plan] end", limit="return of(args[1])"))
    spinner.send("FCALL", "spin", 1, TAGS[0])
    await_that(lambda: "BUSY" in str(other.pipeline([["GET", TAGS[0]]])[0]))
    assert other.call("FCALL", "limit", 1, TAGS[1], "free") == 10
    with pytest.raises(resp.Error, match="^BUSY"):
        other.call("FCALL", "next", 1, TAGS[1])
    killer.call("FUNCTION", "KILL")
    with pytest.raises(resp.Error, match="killed"):
        spinner.reply()
    assert other.call("FCALL", "next", 1, TAGS[1]) == 2


def test_a_seed_lasts_for_one_script(clients: list[resp.Client]) -> None:
    draw = "return {math.random(1e9), math.random(1e9)}"
    seeded = clients[0].call("EVAL", "math.randomseed(7) " + draw, 0)
    for client in clients:
        assert client.call("EVAL", "math.randomseed(7) " + draw, 0) == seeded
        client.call("EVAL", "math.randomseed(7)", 0)
        assert client.call("EVAL", draw, 0) != seeded


@pytest.mark.parametrize("ending", ["return 1", "error('stop')"])
def test_the_settings_of_cjson_last_for_one_script(clients: list[resp.Client], ending: str) -> None:
    encode = "return cjson.encode({2^53, cjson.decode('[]')})"
    change = "cjson.encode_number_precision(2) cjson.decode_array_with_array_mt(false) "
    clients[0].call("FUNCTION", "LOAD", library("json", "", encode=encode, change=change + ending))
    for client in clients:
        assert client.call("EVAL", change + encode, 0) == b"[9e+15,{}]"
        client.pipeline([["EVAL_RO", change + ending, 0], ["FCALL", "change", 0]])
        assert client.pipeline([["EVAL", encode, 0], ["FCALL", "encode", 0]]) == 2 * [b"[9007199254740992,[]]"]


def test_cjson_encodes_what_it_has_decoded(clients: list[resp.Client]) -> None:
    again = "return cjson.encode(cjson.decode(ARGV[1]))"
    for value in (1736442000123456, 1736442000123400, -2 ** 53, 1736442000.123456, 0.1 + 0.2, 5e-324, 0.5, [], {},
                  1.7976931348623157e308, {"tags": [], "rows": [[], {}, [1 / 3, "[]"]], "at": 1736442000123456}):
        assert repr(json.loads(clients[0].call("EVAL", again, 0, json.dumps(value)), object_hook=by_name)) == repr(
            json.loads(json.dumps(value), object_hook=by_name))
    by_id = "return cjson.encode({[1736442000123476] = 1, [1736442000123477] = 2})"
    assert json.loads(clients[0].call("EVAL", by_id, 0)) == {"1736442000123476": 1, "1736442000123477": 2}
    deep = "cjson.decode_max_depth(2000) return #cjson.decode(ARGV[1])"
    assert clients[0].call("EVAL", deep, 0, 1500 * "[" + 1500 * "]") == 1
    as_in_redis = "cjson.encode_number_precision(14) cjson.decode_array_with_array_mt(false) "
    assert clients[0].call("EVAL", as_in_redis + again, 0, "[[],1736442000123456]") == b"[{},1.7364420001235e+15]"


def by_name(fields: dict[str, object]) -> dict[str, object]:
    return dict(sorted(fields.items()))


def test_a_library_with_state_keeps_its_own_settings_of_cjson(clients: list[resp.Client]) -> None:
    encode = "return cjson.encode(cjson.decode('[]'))"
    clients[0].call("FUNCTION", "LOAD", library(
        "once", "local ready",
        once="if not ready then cjson.decode_array_with_array_mt(false) ready = 1 end " + encode))
    clients[0].call("FUNCTION", "LOAD", library("other", COUNTERS["variable"], other="count() " + encode))
    for client in clients:
        assert client.pipeline([["FCALL", "once", 0], ["FCALL", "other", 0]]) == [b"{}", b"[]"]
