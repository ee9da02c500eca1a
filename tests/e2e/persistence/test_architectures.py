"""Nodes of two architectures, SKEIN_NODE and SKEIN_OTHER_NODE, in both directions."""

import os
import random
from typing import Any, Callable, Iterator

import pytest

import digests
import resp
from benchmarks import mixed_data
from support import clusters, harness, replicas
from support.waits import await_that

pytestmark = pytest.mark.architectures
Pair = list[harness.Node]
HIGH_BYTES = bytes(range(120, 256))
SCRIPT = "return cjson.encode({bit.bxor(-1, 5), 0.1 * 3, {pcall(cjson.decode, '{')}, {struct.unpack('b', '\\200')}})"


@pytest.fixture(params=[1, -1], ids=["to_other", "from_other"])
def pair(request: pytest.FixtureRequest, make_node: Callable[..., harness.Node]) -> Pair:
    if not os.environ.get("SKEIN_OTHER_NODE"):
        pytest.skip("SKEIN_OTHER_NODE is not set: run ops/test --only arm64")
    return [make_node(binary=binary, cluster_enabled="no", appendonly="yes", enable_debug_command="yes")
            for binary in [harness.BINARY, os.environ["SKEIN_OTHER_NODE"]][::request.param]]


def writes(seed: int) -> Iterator[list[Any]]:
    """Writes whose results depend on floating point, hashes, SIMD or the sign of char."""
    chance = random.Random(seed)
    yield ["JSON.SET", "json", "$", '{"n":0.1,"big":123456789012345678901234567890,"list":[]}', "NX"]
    yield ["BF.RESERVE", "bloom:%d" % seed, 0.0007, 777]
    for index in range(300):
        member, number = chance.randbytes(chance.randrange(1, 70)), repr(chance.uniform(-80, 80))
        yield ["GEOADD", "geo", repr(chance.uniform(-180, 180)), number, member]
        yield ["ZINCRBY", "scores", number, member]
        yield ["ZADD", "lexical", 0, member]
        yield ["INCRBYFLOAT", "float", number]
        yield ["HINCRBYFLOAT", "floats", index % 5, number]
        yield ["PFADD", "hll:%d" % (index % 2), *(member + bytes([n]) for n in range(30))]
        yield ["BF.ADD", "bloom", member]
        yield ["APPEND", "bits:%d" % (index % 2), member]
        yield ["JSON.NUMINCRBY", "json", "$.n", number]
        yield ["JSON.ARRAPPEND", "json", "$.list", '{"text":"é\\"]%s"}' % member.hex()]
    yield ["ZUNIONSTORE", "weighted", 2, "scores", "scores", "WEIGHTS", 0.1, 0.7]
    yield ["GEOSEARCHSTORE", "distances", "geo", "FROMLONLAT", 1, 2, "BYRADIUS", 9000, "km", "STOREDIST"]
    yield ["PFMERGE", "hll", "hll:0", "hll:1"]
    yield ["BITOP", "XOR", "bits", "bits:0", "bits:1"]
    yield ["SET", HIGH_BYTES, HIGH_BYTES * 100]


def write(node: harness.Node, seed: int) -> None:
    with node.client() as client:
        assert [reply for reply in client.pipeline(list(writes(seed))) if isinstance(reply, resp.Error)] == []


def replies(node: harness.Node) -> list[Any]:
    """Without INCRBYFLOAT and unrounded distances, whose last digits depend on the platform."""
    members = node.call("ZRANGE", "lexical", 0, -1)
    return [members, *(node.call(*command) for command in [
        ["GEOPOS", "geo", *members], ["GEOHASH", "geo", *members], ["ZRANGE", "weighted", 0, -1, "WITHSCORES"],
        ["GEOSEARCH", "geo", "FROMLONLAT", 1, 2, "BYRADIUS", 9000, "km", "ASC", "WITHDIST"],
        ["PFCOUNT", "hll", "hll:0"], ["GET", "bits"], ["BITCOUNT", "bits"], ["BF.MEXISTS", "bloom", *members],
        ["JSON.GET", "json", "$.n", "$.big", "$..text"], ["EVAL", SCRIPT, 0]])]


def state(node: harness.Node) -> tuple[Any, ...]:
    with node.client() as client:
        return digests.by_slot(client), client.call("DBSIZE"), replies(node)


def test_the_same_writes_give_the_same_replies(pair: Pair) -> None:
    for node in pair:
        write(node.start(), 1)
    assert replies(pair[0]) == replies(pair[1])


def test_a_replica_holds_identical_data(pair: Pair) -> None:
    primary, replica = (node.start() for node in pair)
    mixed_data.fill(primary.port, 600)
    write(primary, 1)
    replicas.follow(replica, primary)
    with mixed_data.Writer([primary.port], 600):
        write(primary, 2)
    replicas.caught_up(primary, replica)
    assert state(replica) == state(primary)


def test_a_folder_moves_to_the_other_architecture(pair: Pair) -> None:
    node = pair[0].start()
    mixed_data.fill(node.port, 600)
    write(node, 1)
    node.call("BGREWRITEAOF")
    await_that(lambda: node.info("persistence")["aof_rewrite_in_progress"] == "0")
    write(node, 2)
    before = state(node)
    assert node.terminate() == 0
    node.binary = pair[1].binary
    assert state(node.start()) == before


def test_both_form_one_cluster(pair: Pair) -> None:
    for node in pair:
        node.directives.update(cluster_enabled="yes", storage_shards=2)
        node.start()
    clusters.form(pair)
    keys = [bytes([byte]) for byte in HIGH_BYTES]
    with mixed_data.Router(pair[0].port) as writer, mixed_data.Router(pair[1].port) as reader:
        writer.run([["SET", key, key] for key in keys])
        assert reader.run([["GET", key] for key in keys]) == keys
