"""The source of an atomic migration changes nothing in a slot after its last frame."""

import os
import signal
import socket
from collections.abc import Callable

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.migrations import begin, ended, move, stored, tags_of
from support.waits import await_that

pytestmark = skein_only
Make = Callable[..., harness.Node]
MOVING, STAYING = tags_of([0, 2])  # in one storage shard


def make_pair(make_node: Make, step: str = "") -> list[harness.Node]:
    """A source, and a target that halts at this step."""
    nodes = [make_node(client_loops=2, storage_shards=2, appendonly="yes", enable_debug_command="yes",
                       cluster_node_timeout=60000) for _ in range(2)]
    if step:
        nodes[1].environment = {"SKEIN_STOP_AT": "migrate." + step}
    clusters.form(nodes)
    return nodes


def expired(node: harness.Node) -> tuple[int, int]:
    stats = node.info("stats")
    return int(stats["expired_keys"]), int(stats["expired_subkeys"])


def add_expiring(node: harness.Node, tag: str) -> None:
    node.call("SET", "string" + tag, 1, "PX", 1)
    node.call("HSETEX", "hash" + tag, "PX", 1, "FIELDS", 1, "f", "v")


def await_halt(node: harness.Node) -> None:
    await_that(lambda: os.waitid(os.P_PID, node.process.pid, os.WSTOPPED | os.WNOHANG | os.WNOWAIT))


@pytest.mark.slow
@pytest.mark.parametrize("outcome", ["commit", "abort", "restart"])
def test_keys_stay_until_the_outcome_is_known(make_node: Make, outcome: str) -> None:
    source, target = make_pair(make_node, "said-so")
    target_id = target.node_id()
    source.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    add_expiring(source, MOVING)
    source.call("SET", "lasting" + MOVING, 1)
    begin(source, target, 0, 0)
    await_halt(target)
    with pytest.raises(resp.Error, match="TRYAGAIN"):
        source.call("GET", "string" + MOVING)
    if outcome == "restart":
        source.kill()
        source.start().await_state("ok")
    source.call("DEBUG", "SET-ACTIVE-EXPIRE", 1)
    add_expiring(source, STAYING)
    await_that(lambda: stored(source, [2]) == 0)
    with source.client() as client:
        client.pipeline([["RANDOMKEY"]] * 30)
        assert (stored(source, [0]), expired(source)) == (3, (1, 1))
        for commands in ([["FLUSHALL"]], [["MULTI"], ["FLUSHDB"], ["EXEC"]], [["EVAL", "redis.call('FLUSHALL')", 0]]):
            assert "TRYAGAIN" in str(client.pipeline(commands)[-1])
        client.pipeline([["EVAL", "redis.call('DEL', ARGV[1])", 0, "lasting" + MOVING], ["CLUSTER", "FLUSHSLOT", 0]])
    source.call("SET", "evictable" + STAYING, 1)
    source.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", 1)
    await_that(lambda: stored(source, [2]) == 0)
    source.call("CONFIG", "SET", "maxmemory", 0)
    assert stored(source, [0]) == 3

    if outcome == "abort":
        target.kill()
        source.call("CLUSTER", "FORGET", target_id)
        await_that(lambda: expired(source) == (2, 2))
        source.call("CONFIG", "SET", "maxmemory", 1)
    else:
        target.process.send_signal(signal.SIGCONT)
        await_that(lambda: expired(target) == (1, 1))
        assert expired(source) == (1, 1)
    await_that(lambda: stored(source, [0]) == 0)
    assert source.call("FLUSHALL") == b"OK"


def test_watch_waits_for_the_outcome(make_node: Make) -> None:
    source, target = make_pair(make_node, "said-so")
    source.call("SET", MOVING, 1)
    begin(source, target, 0, 0)
    await_halt(target)
    with source.client() as client:
        client.send("WATCH", MOVING)
        client.readable(0.1)  # A refusal would arrive meanwhile.
        target.process.send_signal(signal.SIGCONT)
        with pytest.raises(resp.Error, match="^MOVED"):
            client.reply()


@pytest.mark.parametrize("commands", [["FLUSHALL"], ["MULTI", "FLUSHDB", "EXEC"]], ids=["alone", "transaction"])
def test_a_flush_waits_for_the_end_of_the_pause(make_node: Make, commands: list[str]) -> None:
    source, target = make_pair(make_node, "has-all")
    source.call("SET", MOVING, 1)
    begin(source, target, 0, 0)
    await_halt(target)
    with source.client() as client:
        assert client.pipeline([[name] for name in commands])[-1] in (b"OK", [b"OK"])
    target.process.send_signal(signal.SIGCONT)
    assert ended(source)["state"] == "failed"
    add_expiring(source, MOVING)
    await_that(lambda: expired(source) == (1, 1))


def test_migrate_does_not_claim_to_have_deleted_a_key_that_moved_with_its_slot(make_node: Make) -> None:
    source, target = make_pair(make_node)
    source.call("SET", MOVING, 1)
    with socket.create_server(("127.0.0.1", 0)) as listener, source.client() as client:
        listener.settimeout(10)
        client.send("MIGRATE", *listener.getsockname(), MOVING, 0, 60000)
        with listener.accept()[0] as receiver:
            receiver.settimeout(10)
            assert b"SELECT" in receiver.recv(65536)
            receiver.sendall(b"+OK\r\n")
            assert b"RESTORE" in receiver.recv(65536)
            move(source, target, 0, 0)
            receiver.sendall(b"+OK\r\n")
            with pytest.raises(resp.Error, match="no key was deleted"):
                client.reply()
    assert target.call("GET", MOVING) == b"1"
