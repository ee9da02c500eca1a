"""The settings that docs/clients.md advises: with them, each library keeps writing through restarts and failovers.

The nodes have default settings, and must lose no acknowledged write.
"""

import contextlib
import pathlib
import re
import signal
from collections.abc import Iterator

import pytest

import defaults
import drivers
from benchmarks import library_writers
from benchmarks.library_writers import Writer
from conftest import skein_only
from load_balancer import balancing
from support import harness, sentinels, unsharded
from support.quorum import MakeNode
from support.waits import await_that

pytestmark = skein_only


@contextlib.contextmanager
def writing(mode: str, settings: str, ports: list[int], folder: pathlib.Path) -> Iterator[list[Writer]]:
    with contextlib.ExitStack() as stack:
        writers = [stack.enter_context(contextlib.closing(Writer(library, mode, settings, ports, folder)))
                   for library in library_writers.LIBRARIES[mode]]
        await_writes(writers)
        yield writers


def await_writes(writers: list[Writer]) -> None:
    """Several, because a reply from before the call may still be on its way."""
    goals = {writer: len(writer.acknowledged) + 5 for writer in writers}

    def behind() -> list[str]:
        return [writer.describe() for writer, goal in goals.items() if len(writer.acknowledged) < goal]

    await_that(lambda: not behind(), lambda: "\n".join(behind()), drivers.PATIENCE)
    assert {writer.name: writer.repeated for writer in writers if writer.repeated} == {}


@pytest.mark.extras
def test_sentinel_mode(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    nodes = defaults.form_with_sentinels(make_node)
    with writing("sentinel", "tuned", [sentinels.port(node) for node in nodes], tmp_path) as writers:
        for stop in (harness.Node.terminate, harness.Node.kill):
            for node in nodes:
                stop(node)
                await_writes(writers)
                node.start()
                primary, *replicas = defaults.await_settled(nodes)
        await_that(lambda: sentinels.ask(primary, "FAILOVER"))
        unsharded.await_primary(replicas)
        await_writes(writers)
        primary, *replicas = defaults.await_settled(nodes)
        primary.freeze()
        await_writes(writers)
        primary.process.send_signal(signal.SIGCONT)
        defaults.await_settled(nodes)
        await_writes(writers)


@pytest.mark.extras
def test_a_node_that_cannot_name_the_primary_is_skipped(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    nodes = defaults.form_with_sentinels(make_node)
    alone = defaults.make(make_node, **unsharded.SETTINGS, **sentinels.ports()).start()
    assert sentinels.hangs_up(alone, "PING")
    with writing("sentinel", "default", [sentinels.port(node) for node in (alone, *nodes)], tmp_path):
        pass


@pytest.mark.parametrize("fault", ["kill", "freeze"])
@pytest.mark.extras
def test_cluster_mode(make_node: MakeNode, fault: str, tmp_path: pathlib.Path) -> None:
    nodes = defaults.form(make_node, "PPP012")
    with writing("cluster", "tuned", [node.port for node in nodes], tmp_path) as writers:
        defaults.await_protected(nodes)
        getattr(nodes[0], fault)()
        await_writes(writers)


@pytest.mark.extras
def test_the_writers_notice_a_lost_write(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    nodes = defaults.form(make_node, "PPP")
    with writing("cluster", "tuned", [node.port for node in nodes], tmp_path) as writers:
        nodes[0].call("FLUSHALL")
        await_that(lambda: all(writer.repeated for writer in writers))


def proxied_writers(node: harness.Node) -> set[bytes]:
    """The IDs of the clients that write through the node's proxy-port."""
    return set(re.findall(rb"(?m)^id=(\d+) .* laddr=\S+:%d .* cmd=incr(?:by)? " % node.directives["proxy_port"],
                          node.call("CLIENT", "LIST")))


@pytest.mark.parametrize("frozen", ["primary", "entry"])
@pytest.mark.extras
@pytest.mark.slow
def test_default_settings_behind_the_load_balancer(make_node: MakeNode, frozen: str, tmp_path: pathlib.Path) -> None:
    """The node timeout is longer than the test, so a client that has to wait for it fails the test."""
    primary, _, bystander, _, entry = nodes = defaults.form_with_proxies(
        lambda **directives: make_node(http_port=harness.free_port(), **directives), replica_of=[0, 1])
    for node in nodes:
        node.call("CONFIG", "SET", "cluster-node-timeout", 3_600_000)
    entries = [primary, bystander, entry]
    with balancing(entries, tmp_path) as port, contextlib.ExitStack() as stack:
        writers: list[Writer] = []
        for count, library in enumerate(("ioredis", "node-redis", "redis-py"), 1):
            for node in entries:  # HAProxy takes turns, so each node gets one writer of each library.
                writer = Writer(library, "standalone", "default", [port], node.folder)
                writers.append(stack.enter_context(contextlib.closing(writer)))
                await_writes([writer])
            assert [len(proxied_writers(node)) for node in entries] == [count] * len(entries)
        undisturbed = proxied_writers(bystander)
        (primary if frozen == "primary" else entry).freeze()
        await_writes(writers)
        assert undisturbed <= proxied_writers(bystander)
