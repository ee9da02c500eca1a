"""When a buffer cannot grow, its client loses the connection. The node and all other clients carry on."""

import contextlib
import itertools
import pathlib
import resource
from collections.abc import Callable
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import harness, proxies
from support.client_ports import Serve, Service
from support.large_values import MIB
from support.memory_use import memory
from support.tls_site import Site
from support.waits import await_that

pytestmark = skein_only
Commands = list[list[Any]]
LARGE, HUGE, SMALL = b"l" * 2 * MIB, b"h" * 9 * MIB, b"s" * 8000
KEYS = ["key%d" % number for number in range(200)]
# Each writes {a}written at most once.
WORKLOADS: dict[str, Commands] = {
    "write": [["SET", "{a}written", LARGE]],
    "huge write": [["SET", "{a}written", HUGE]],
    "read": [["GET", "{a}large"], ["MGET", "{a}large", "{a}large"]],
    "many small replies": [["MGET", "{a}small"]] * 400,
    "transaction": [["MULTI"], ["SET", "{a}written", LARGE], ["ECHO", LARGE], ["EXEC"]],
    "script": [["EVAL", "return redis.call('GET', KEYS[1])", 1, "{a}large"]],
    "subscription": [["SSUBSCRIBE", b"{a}" + LARGE]],
}
# These need a server that accepts keys of several slots.
ACROSS_SLOTS: dict[str, Commands] = {
    "split write": [["MSET", "{a}written", LARGE, "{b}other", LARGE]],
    "split into small parts": [["MSET", *(word for key in KEYS for word in (key, SMALL))], ["MGET", *KEYS]],
    "split read": [["MGET", "{a}large", "{b}large"]],
}


def fail_each_growth(node: harness.Node, attempt: Callable[[], None], check: Callable[[], None]) -> int:
    """Repeats `attempt` with the first, second, ... growth failing, until none is left. Returns their number."""
    with node.client() as operator:
        for nth in itertools.count(1):
            operator.call("DEBUG", "FAIL-BUFFER-GROWTH", nth)
            try:
                attempt()
                closed = False
            except OSError:
                closed = True
            failed = operator.call("DEBUG", "FAIL-BUFFER-GROWTH", 0) == 0
            assert failed or not closed
            check()
            if not failed:
                break
    return nth - 1


def run(connect: Callable[[], resp.Client], commands: Commands) -> list[Any]:
    with connect() as client:
        replies = client.pipeline(commands)
    if isinstance(replies[-1], resp.Error) and "available memory" in str(replies[-1]):
        raise ConnectionError("A script gets an error instead of being closed.")
    assert not any(isinstance(reply, resp.Error) for reply in replies), str(replies)[:300]
    return replies


def serve_with_values(serve: Serve) -> Service:
    service = serve(cluster_enabled="no", client_loops=1, enable_debug_command="yes")
    service.call("MSET", "{a}large", LARGE, "{b}large", LARGE, "{a}small", SMALL)
    return service


@pytest.mark.slow
def test_each_failure_costs_one_client(serve: Serve) -> None:
    service = serve_with_values(serve)
    # With one loop, these clients share the link of the one that fails. A broken link would end their wait and WATCH.
    with service.client() as blocked, service.client() as watching:
        blocked.send("BLPOP", "{a}list", 0)
        watching.call("WATCH", "{a}watched")
        for name, commands in {**WORKLOADS, **ACROSS_SLOTS}.items():
            expected = run(service.client, commands)
            whole = service.call("GET", "{a}written")

            def attempt() -> None:
                same = run(service.client, commands) == expected
                assert same, name

            def check() -> None:
                complete = watching.call("GET", "{a}written") in (None, whole)
                assert complete, name
                watching.call("DEL", "{a}written")

            failures = sum(fail_each_growth(node, attempt, check) for node in service.nodes)
            assert failures > 0 or (name == "many small replies" and service.proxied), name
        assert watching.pipeline([["MULTI"], ["RPUSH", "{a}list", "job"], ["EXEC"]])[2] == [1]
        assert blocked.reply() == [b"{a}list", b"job"]


@pytest.mark.slow
@pytest.mark.parametrize("wait, wake", [("BLPOP {a}news 0", "RPUSH {a}news"),
                                        ("SSUBSCRIBE {a}news", "SPUBLISH {a}news")])
def test_a_receiver_gets_a_large_message_or_is_closed(serve: Serve, wait: str, wake: str) -> None:
    service = serve_with_values(serve)

    def attempt() -> None:
        with service.client() as receiver:
            if wait.startswith("BLPOP"):
                receiver.send(*wait.split())
                proxies.await_blocked(service.owner)
            else:
                receiver.call(*wait.split())
            service.call(*wake.split(), LARGE)
            whole = receiver.reply()[-1] == LARGE
            assert whole

    def check() -> None:
        proxies.await_blocked(service.owner, 0)
        service.call("DEL", "{a}news")

    for node in service.nodes:
        assert fail_each_growth(node, attempt, check) > 0


@pytest.mark.slow
def test_each_failure_on_the_tls_and_sentinel_ports(make_node: proxies.MakeNode, tmp_path: pathlib.Path) -> None:
    site = Site(tmp_path / "certificates")
    node = make_node(cluster_bootstrap="yes", cluster_sharding="no", enable_debug_command="yes",
                     sentinel_port=harness.free_port(), **site.directives(harness.free_port())).start()
    node.await_state("ok")
    node.call("MSET", "{a}large", LARGE, "{a}small", SMALL)

    def secure() -> resp.Client:
        return resp.Client(node.directives["tls_port"], timeout=60, context=site.context())

    def sentinel() -> resp.Client:
        return resp.Client(node.directives["sentinel_port"], timeout=60)

    for connect, commands in ((secure, WORKLOADS["transaction"]), (secure, WORKLOADS["read"]),
                              (sentinel, [["PING", LARGE]])):
        assert fail_each_growth(node, lambda: run(connect, commands) and None, lambda: node.call("PING")) > 0


@pytest.mark.unsanitized
def test_a_write_that_does_not_fit_in_its_owner_has_no_effect(serve: Serve) -> None:
    service = serve(cluster_enabled="no", client_loops=1)
    with service.client() as greedy, service.client() as other:
        other.call("SET", "key", "old")
        greedy.call("CLIENT", "NO-EVICT", "ON")
        limit = memory(service.owner, "VmData") + 40 * MIB
        resource.prlimit(service.owner.process.pid, resource.RLIMIT_DATA, (limit, limit))
        with contextlib.suppress(ConnectionError):
            assert str(greedy.pipeline([["SET", "key", bytes(64 * MIB)]])[0]).startswith("INDOUBT ")
        assert greedy.at_end()
        await_that(lambda: service.total("mem_clients_normal") < MIB)
        assert other.call("GET", "key") == b"old" and service.total("evicted_clients") == 1
