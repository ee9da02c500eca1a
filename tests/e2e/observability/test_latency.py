"""The latency monitor: LATENCY and latency-monitor-threshold, compared with redis-server's where both have the same."""

import pathlib
import re
import time
from typing import Callable, Iterator

import pytest

import resp
from benchmarks import servers
from conftest import skein_only
from support import harness

MakeNode = Callable[..., harness.Node]
# Longer than a busy machine keeps a process waiting.
THRESHOLD = 200
SLEEP = ("DEBUG", "SLEEP", "0.3")


@pytest.fixture(name="node")
def node_of_one_loop(make_node: MakeNode) -> harness.Node:
    # Another one might end its turn, and remember it, when a client has reset what there was.
    return make_node(cluster_enabled="no", client_loops=1, enable_debug_command="yes",
                     latency_monitor_threshold=THRESHOLD).start()


@pytest.fixture(name="client")
def client_of_node(node: harness.Node) -> Iterator[resp.Client]:
    with node.client() as client:
        yield client


def latest(client: resp.Client) -> dict[str, list[int]]:
    """Time, latest and longest milliseconds by event."""
    return {event.decode(): numbers for event, *numbers in client.call("LATENCY", "LATEST")}


def test_nothing_is_recorded_without_a_threshold(client: resp.Client) -> None:
    client.call("CONFIG", "SET", "latency-monitor-threshold", 0)
    client.call(*SLEEP)
    assert latest(client) == {}
    assert client.call("LATENCY", "HISTORY", "command") == []
    assert b"CONFIG SET latency-monitor-threshold" in client.call("LATENCY", "DOCTOR")


def test_a_slow_command_is_seen(client: resp.Client) -> None:
    begin = int(time.time())
    client.call(*SLEEP)
    when, last, longest = latest(client)["command"]
    assert begin <= when <= time.time() and 295 <= last == longest
    assert client.call("LATENCY", "HISTORY", "command") == [[when, last]]
    assert client.call("LATENCY", "GRAPH", "command").startswith(b"command - high %d ms, low %d ms" % (last, last))
    assert b"1. command: 1 latency spikes" in client.call("LATENCY", "DOCTOR")


def test_samples_go_event_by_event_or_all_at_once(client: resp.Client) -> None:
    client.call(*SLEEP)
    assert client.call("LATENCY", "RESET", "nothing") == 0
    assert client.call("LATENCY", "RESET", "nothing", "COMMAND", "command") == 1
    assert "command" not in latest(client)
    client.call(*SLEEP)
    assert client.call("LATENCY", "RESET") >= 1
    assert latest(client) == {} and client.call("LATENCY", "RESET") == 0


def test_the_longest_of_a_second_stays(client: resp.Client) -> None:
    for seconds in ("0.25", "0.4", "0.25"):
        client.call("DEBUG", "SLEEP", seconds)
    history = client.call("LATENCY", "HISTORY", "command")
    assert 1 <= len(history) <= 3 and max(millis for _, millis in history) >= 390
    assert latest(client)["command"][2] >= 390


@skein_only
def test_other_clients_of_a_loop_see_its_turns(client: resp.Client) -> None:
    client.call(*SLEEP)
    assert latest(client)["loop-turn"][1] >= 290


@pytest.mark.slow
@skein_only
def test_commands_that_another_loop_runs_are_seen(make_node: MakeNode) -> None:
    node = make_node(cluster_bootstrap="yes", client_loops=2, storage_shards=2, latency_monitor_threshold=1).start()
    with node.client() as client:
        for key in ("a", "b"):  # each loop has one of them
            client.call("HSET", key, *range(200000))
            client.call("LATENCY", "RESET")
            client.call("HGETALL", key)
            assert latest(client)["command"][1] >= 1, key


@skein_only
def test_what_replies_wait_for_is_counted(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", appendonly="yes", write_commit="disk").start()

    def waits() -> dict[str, int]:
        pairs = (pair.split("=") for pair in node.info("stats")["commit_waits"].split(","))
        return {name: int(value) for name, value in pairs}

    assert waits()["count"] == 0
    with node.client() as client:
        for value in range(20):
            client.call("SET", "key", value)
        assert client.pipeline([("SET", "key", value) for value in range(20)]) == [b"OK"] * 20
        assert client.call("WAITAOF", 1, 1, 1) == [1, 0]
    found = waits()
    assert 20 <= found["count"] <= 40 and found["usec"] > 0
    assert node.info("stats")["wait_timeouts"] == "1"


def forms(client: resp.Client, commands: list[tuple[object, ...]]) -> list[bytes]:
    """The raw replies, without their numbers."""
    found = []
    for command in commands:
        client.send_raw(resp.encode(*command) + resp.encode("PING"))
        raw = b""
        while not raw.endswith(b"+PONG\r\n"):
            raw += client.socket.recv(1 << 16)
        found.append(re.sub(rb"\d+", b"0", raw))
    return found


@skein_only
@pytest.mark.parametrize("protocol", (2, 3))
def test_replies_have_the_form_of_redis(node: harness.Node, tmp_path: pathlib.Path, protocol: int) -> None:
    directives = {"cluster-enabled": "no", "enable-debug-command": "yes", "latency-monitor-threshold": THRESHOLD}
    commands = [("LATENCY", *words) for words in (
        (), ("LATEST",), ("HISTORY", "command"), ("HISTORY",), ("GRAPH", "none"), ("GRAPH",), ("HELP", "x"),
        ("RESET", "none"), ("LATEST", "x"), ("DOCTOR", "x"), ("NOTHING",))]
    seen = [("LATENCY", "RESET", "command"), SLEEP, ("LATENCY", "RESET", "loop-turn"), *commands[1:3],
            ("LATENCY", "GRAPH", "command"), ("CONFIG", "SET", "latency-monitor-threshold", -1),
            ("CONFIG", "GET", "latency-monitor-threshold"), ("LATENCY", "RESET")]
    with servers.Server("redis-server", tmp_path / "redis", 0, directives, redis=True) as peer:
        with node.client() as ours, resp.Client(peer.port) as theirs:
            for client in (ours, theirs):
                client.call("HELLO", protocol)
            for mine, other in zip(forms(ours, commands + seen), forms(theirs, commands + seen)):
                assert mine == other
            # What the doctor says is true of each server; how it says it is the same.
            assert forms(ours, [("LATENCY", "DOCTOR")])[0][:1] == forms(theirs, [("LATENCY", "DOCTOR")])[0][:1]
