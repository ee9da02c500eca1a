"""Each program does the work that it is made for. The head of its driver says what that work is."""

import json
import subprocess
from typing import Callable

import pytest

import drivers
from support import harness
from support.harness import Node

pytestmark = pytest.mark.slow


@pytest.fixture
def alone(make_node: Callable[..., Node]) -> list[Node]:
    """One node outside a cluster."""
    return [make_node(cluster_enabled="no", client_loops=2, appendonly="yes").start()]


@pytest.fixture
def three(make_cluster: Callable[..., list[Node]]) -> list[Node]:
    """A cluster of three, in which a busy machine does not make a node fail."""
    return make_cluster(3, client_loops=2, storage_shards=2, appendonly="yes", cluster_node_timeout=15000)


@pytest.fixture(params=["alone", "three"])
def nodes(request: pytest.FixtureRequest) -> list[Node]:
    """Each of the two in turn."""
    return request.getfixturevalue(request.param)


def squares(count: int) -> list[int]:
    return [number * number for number in range(count)]


@pytest.mark.extras
def test_rq(alone: list[Node]) -> None:
    assert drivers.run("python/rq_jobs.py", alone) == {
        "squares": squares(20), "sum": sum(squares(20)), "retried": "second try", "scheduled": 49,
        "failed": ["ValueError: on purpose"], "finished": 23, "waiting": 0, "workers_left": 0}


@pytest.mark.extras
def test_sidekiq(alone: list[Node]) -> None:
    assert drivers.run("ruby/sidekiq_jobs.rb", alone) == {
        "squares": squares(210), "scheduled": [[1000]], "dead": ["on purpose"], "processed": 212, "failed": 2,
        "waiting": 0, "workers_left": 0}


def test_bee_queue(nodes: list[Node]) -> None:
    # It has no cluster client: its keys get a hash tag, and it talks to their owner.
    assert drivers.run("js/bee_queue.js", [harness.owner(nodes, "{jobs}")]) == {
        "squares": squares(300), "retried": "second try", "delayed": 49, "failed": "on purpose", "removed": None,
        "health": {"waiting": 0, "active": 0, "succeeded": 302, "failed": 1, "delayed": 0, "newestJob": 304}}


@pytest.mark.core
def test_redlock(nodes: list[Node]) -> None:
    assert drivers.run("js/redlock.js", nodes) == {
        "counters": [15] * 6, "whileHeld": "LockError", "extended": True, "staleUnlock": "LockError", "locksLeft": 0}


def test_rate_limiter_flexible(nodes: list[Node]) -> None:
    assert drivers.run("js/rate_limiter.js", nodes) == {
        "remaining": [list(range(10))] * 12, "consumed": 30, "expires": True, "afterReward": 4, "afterDelete": 9,
        "afterBlock": None}
    assert all(node.call("DBSIZE") for node in nodes)


def test_connect_redis(nodes: list[Node]) -> None:
    assert drivers.run("js/sessions.js", nodes) == {"visits": [[1, 2, 3, 3, 0]] * 10 + [[1, 2, 3, 3, 3]] * 10}
    lives = [node.call("TTL", key) for node in nodes for key in node.call("KEYS", "sess:*")]
    assert len(lives) == 10 and all(86000 < seconds <= 86400 for seconds in lives)


@pytest.mark.extras
def test_limits(nodes: list[Node]) -> None:
    each = {"admitted": [10] * 12, "remaining": 0, "after_clear": 9}
    assert drivers.run("python/limits_windows.py", nodes) == {
        "fixed-window": each, "fixed-window-elastic-expiry": each, "moving-window": each}
    assert not any(node.call("DBSIZE") for node in nodes), "its reset leaves nothing"


def test_socket_io_redis_adapter(nodes: list[Node]) -> None:
    each = {"heard": [list(range(50))] * 3, "inRoom": [["secret"], [], ["secret"]], "sockets": 3}
    assert drivers.run("js/socket_io.js", nodes) == {"classic": each, "sharded": each}


def test_socket_io_through_a_rolling_restart(three: list[Node]) -> None:
    with drivers.started("js/socket_io_restarts.js", three, stdin=subprocess.PIPE) as driver:
        def errors_by_user(down: int = 0) -> list[int]:
            assert driver.stdin and driver.stdout
            driver.stdin.write(b"%d\n" % down)
            driver.stdin.flush()
            return json.loads(driver.stdout.readline())

        assert errors_by_user() == [0, 0, 0]
        for node in three:
            assert node.terminate() == 0
            assert errors_by_user(down=node.port) == [0, 0]
            node.start()
            assert errors_by_user() == [0, 0, 0]
