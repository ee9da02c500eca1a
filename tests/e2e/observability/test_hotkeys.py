"""HOTKEYS."""

import pytest

import peers
import resp
from conftest import skein_only
from support import harness
from support.hot_keys import pairs, report
from support.waits import await_that

pytestmark = skein_only


@pytest.fixture
def start(make_node):
    return lambda **directives: make_node(**{"cluster_enabled": "no", "client_loops": 3, **directives}).start()


def replies(node, script: str) -> list[str]:
    with node.client() as client:
        return [repr(reply) for reply in client.pipeline([["HOTKEYS", *line.split()] for line in script.split(";")])]


@pytest.mark.extras
def test_states_and_errors_are_those_of_redis(start):
    script = """GET; STOP; RESET; START; START METRICS; START COUNT 1 METRICS 1 CPU; START METRICS 1;
        START METRICS 0 CPU; START METRICS 1 CPU x 1;
        START METRICS 3 CPU NET CPU; START METRICS 2 CPU CPU; START METRICS 2 NET NET; START METRICS 1 x;
        START METRICS 1 CPU COUNT 65; START METRICS 1 CPU COUNT; START METRICS 1 CPU DURATION 0;
        START METRICS 1 CPU SAMPLE 0; START METRICS 1 CPU SLOTS 1 1; START METRICS 2 CPU NET COUNT 64; START x; RESET;
        STOP; STOP; RESET; GET"""
    assert replies(start(), script) == replies(start(binary=peers.redis()), script)


@pytest.mark.extras
def test_traffic_is_attributed_as_in_redis(start):
    def work(node) -> dict:
        with node.client() as a, node.client() as b, node.client() as c:
            a.call("SET", "before", 1)
            a.call("HOTKEYS", "START", "METRICS", 2, "CPU", "NET")
            for client in (a, b, c):
                client.pipeline([("SET", "all", "x" * 100), ("GET", "all"), ("PING",), ("GET",)])
            b.call("MGET", "twice", "once", "twice")
            c.call("EVAL", "return redis.call('GET', KEYS[1])", 2, "declared", "unused")
            a.call("HOTKEYS", "STOP")
            b.call("SET", "after", 1)
        return report(node)

    ours, redis = work(start()), work(start(binary=peers.redis()))
    assert list(ours) == list(redis)
    for field in ("tracking-active", "sample-ratio", "selected-slots", "net-bytes-all-commands-all-slots"):
        assert ours[field] == redis[field], field
    assert pairs(ours["by-net-bytes"]) == pairs(redis["by-net-bytes"])


def test_queued_and_blocked_commands_are_counted(start):
    node = start()
    node.call("HOTKEYS", "START", "METRICS", 1, "NET")
    with node.client() as a, node.client() as b:
        b.send("BLPOP", "l", 0)
        await_that(lambda: node.info()["blocked_clients"] == "1")
        a.pipeline([("MULTI",), ("RPUSH", "l", "x" * 1000), ("EXEC",)])
        b.reply()
    requests = len(resp.encode("BLPOP", "l", 0) + resp.encode("RPUSH", "l", "x" * 1000))
    assert report(node)["by-net-bytes"] == [b"l", requests + len(b":1\r\n" + resp.encode("l", "x" * 1000))]


@pytest.mark.slow
def test_hot_keys_stand_out_among_many_in_bounded_memory(start):
    node = start()
    with node.client() as client:
        client.call("SADD", "costly", *range(5000))
        client.call("HOTKEYS", "START", "METRICS", 2, "CPU", "NET", "COUNT", 2)
        before = int(node.info()["used_memory"])
        for batch in range(100):
            client.pipeline([("GET", "%d:%d:%s" % (batch, key, "x" * 200)) for key in range(1000)])
            client.pipeline([("SORT", "costly", "LIMIT", 0, 1)] * 3 + [("GET", "frequent")] * 300)
        assert int(node.info()["used_memory"]) - before < 10 << 20  # all names would take 40 MiB
    found = report(node)
    assert found["by-net-bytes"][0] == b"frequent" and len(found["by-net-bytes"]) == 4
    assert b"costly" in found["by-cpu-time-us"]


def test_a_session_ends_after_its_duration(start):
    node = start()
    node.call("HOTKEYS", "START", "METRICS", 1, "NET", "DURATION", 1)
    await_that(lambda: report(node)["tracking-active"] == 0)
    ended = report(node)
    node.call("SET", "late", 1)
    assert report(node) == ended and ended["collection-duration-ms"] >= 1000


@pytest.mark.extras
def test_slots_and_sampling(start):
    nodes = [start(cluster_enabled="yes", cluster_bootstrap="yes", binary=binary) for binary in (None, peers.redis())]
    slot = harness.key_slot("in")
    script = ";".join("START METRICS 1 NET " + options for options in (
        "SLOTS 0 1", "SLOTS 2 1", "SLOTS 2 1 1", "SLOTS 1 16384", "SLOTS 1 1 SLOTS 1 2",
        "SAMPLE 4 SLOTS 3 %d 2 1" % slot))
    assert replies(nodes[0], script) == replies(nodes[1], script)
    for node in nodes:
        node.await_state("ok")
        with node.client() as client:
            client.pipeline([("GET", "in"), ("GET", "out")] * 4000)
    ours, redis = map(report, nodes)
    assert list(ours) == list(redis)
    for field in ("selected-slots", "net-bytes-all-commands-selected-slots", "net-bytes-all-commands-all-slots"):
        assert ours[field] == redis[field], field
    sampled = ours["net-bytes-sampled-commands-selected-slots"]
    assert ours["by-net-bytes"] == [b"in", sampled]
    assert 0.15 < sampled / ours["net-bytes-all-commands-selected-slots"] < 0.35


def test_only_served_slots_can_be_selected(cluster):
    refused = ["not handled by this node" in replies(node, "START METRICS 1 CPU SLOTS 1 0; STOP; RESET")[0]
               for node in cluster]
    assert sorted(refused) == [False, True, True]
