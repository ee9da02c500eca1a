"""The features of this release keep working beside the previous release, and beside one that is yet to come."""

import contextlib
import os
from collections.abc import Iterator

import pytest

from conftest import skein_only
from support import clusters, harness, proxies, quorum
from support.admin_tool import admin, at
from support.caches import Cache
from support.logins import log_in_as
from support.other_release import OtherRelease
from support.proxies import MakeNode
from support.replicas import caught_up, linked, replication
from support.waits import await_that

pytestmark = skein_only
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")
ROLES = "PP0"


@pytest.fixture(params=["later", pytest.param("previous", marks=[
    pytest.mark.upgrade, pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE")])])
def nodes(request: pytest.FixtureRequest, make_node: MakeNode) -> Iterator[list[harness.Node]]:
    """A primary of this release, and another primary and the first one's replica of the other release."""
    def make(**directives: object) -> harness.Node:
        return make_node(proxy_port=harness.free_port(), cluster_shared_state="yes", **proxies.SETTINGS, **directives)

    if request.param == "previous":
        yield clusters.form([make(), make(binary=PREVIOUS), make(binary=PREVIOUS)], ROLES)
        return
    with contextlib.ExitStack() as stack:
        paths = {port: stack.enter_context(OtherRelease(port + 10000, proxies.SECRET, minor=9))
                 for port in (harness.free_port() for _ in ROLES)}
        formed = clusters.form([make(port=port, cluster_announce_bus_port=path.port) for port, path in paths.items()],
                               ROLES)
        # A node can join through the links that it has opened, before another node has connected to its proxy.
        await_that(lambda: all(path.rewritten for path in paths.values()), "a proxy has carried no node record")
        yield formed


def test_commands_messages_events_and_records_reach_the_other_release(nodes: list[harness.Node]) -> None:
    ours, theirs, replica = nodes
    for entry in (ours, theirs):
        with proxies.connect(entry) as client:
            assert client.call("MSET", "a", entry.port, "b", entry.port) == b"OK"
        assert ours.call("GET", "b") == theirs.call("GET", "a") == b"%d" % entry.port

    with theirs.client() as subscriber:
        subscriber.call("SUBSCRIBE", "news")
        ours.call("PUBLISH", "news", "text")
        assert subscriber.reply()[2] == b"text"
    await_that(lambda: "cluster_stats_messages_publishrequest_received" in theirs.cluster_info())

    ours.call("CONFIG", "SET", "timeout", 123)
    await_that(lambda: "timeout to 123" in str(theirs.call("CLUSTER", "TIMELINE")), lambda: admin("events", at(ours)))

    # The formula is logged, not its result.
    ours.call("SADD", "{b}set", *("member %d" % number for number in range(10000)))
    before = int(replication(ours)["master_repl_offset"])
    ours.call("SUNIONSTORE", "{b}copy", "{b}set")
    assert int(replication(ours)["master_repl_offset"]) - before < 250
    caught_up(ours, replica)


def test_answers_of_proxy_port_include_the_other_release(nodes: list[harness.Node]) -> None:
    with proxies.connect(nodes[0]) as client, proxies.connect(nodes[2]) as other:
        await_that(lambda: other.pipeline([["CLIENT", "SETNAME", "other"], ["MSET", "a", 1, "b", 1]]) == [b"OK"] * 2)
        other.pipeline([["SUBSCRIBE", "news"], ["PSUBSCRIBE", "n*"]])
        assert client.pipeline([["PUBSUB", "NUMSUB", "news"], ["PUBSUB", "NUMPAT"]]) == [[b"news", 1], 1]
        # A shard that does not answer within a second is reported as missing.
        await_that(lambda: b"db0:keys=2," in client.call("INFO", "keyspace"))
        assert len(client.call("CLIENT", "LIST", "NAME", "other").splitlines()) == 1
        assert client.call("CLIENT", "KILL", "NAME", "other") == 1 and other.at_end()


def test_users_are_shared_with_the_other_release(nodes: list[harness.Node]) -> None:
    await_that(lambda: all(b"active" in node.call("CLUSTER", "SHARED-STATE", "STATUS") for node in nodes),
               lambda: quorum.logs(nodes))
    for source in nodes[:2]:
        source.call("ACL", "SETUSER", "app", "on", ">secret")
        await_that(lambda: all(b"app" in node.call("ACL", "USERS") for node in nodes))
        source.call("ACL", "DELUSER", "app")
        await_that(lambda: not any(b"app" in node.call("ACL", "USERS") for node in nodes))


@pytest.mark.parametrize("options", ["", "BCAST"], ids=["reads", "broadcast"])
def test_no_key_of_the_other_release_stays_in_a_cache(nodes: list[harness.Node], options: str) -> None:
    with proxies.connect(nodes[0]) as client:
        cache = Cache(client, options)
        for _ in range(3):
            cache.values[b"a"] = cache.call("GET a")
            nodes[1].call("INCR", "a")
            await_that(lambda: cache.take() and not cache.values)


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE")
def test_a_cluster_with_a_secret_and_a_password_is_upgraded_and_rolled_back(make_node: MakeNode) -> None:
    members = [make_node(binary=PREVIOUS, appendonly="yes", cluster_secret=proxies.SECRET, requirepass="password",
                         masterauth="password") for _ in ROLES]
    for node in members:
        log_in_as(node, "default", "password")
    first, _, second = clusters.form(members, ROLES)
    writes = 0
    for binary in (harness.BINARY, str(PREVIOUS)):
        for node in reversed(members):
            assert node.terminate() == 0
            node.binary = binary
            node.start()
            clusters.await_whole(members)
            replica = await_that(lambda: next(filter(linked, (first, second)), None), lambda: quorum.logs(members))
            primary = second if replica is first else first
            writes += 1
            assert await_that(lambda: primary.call("INCR", "b")) == writes
            caught_up(primary, replica)


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE")
def test_a_cluster_without_settings_gets_the_new_default_and_is_rolled_back(make_node: MakeNode) -> None:
    members = clusters.form([make_node(binary=PREVIOUS, save="3600 1") for _ in range(3)], "P00")
    writes = 0

    def count() -> None:
        nonlocal writes
        await_that(lambda: sum(replication(node).get("master_link_status") == "up" for node in members) == 2,
                   lambda: quorum.logs(members))
        primary, = [node for node in members if replication(node)["role"] == "master"]
        writes += 1
        assert await_that(lambda: primary.call("INCR", "b")) == writes

    def install(binary: str) -> None:
        for node in reversed(members):
            count()
            if node.binary == harness.BINARY:
                node.call("CONFIG", "SET", "appendonly", "no")
            assert node.terminate() == 0
            node.binary = binary
            node.start()
            clusters.await_whole(members)
        count()

    install(harness.BINARY)
    quorum.await_in_sync(*members)
    count()
    for node in members:
        node.call("CONFIG", "SET", "write-commit", "memory")
    quorum.await_state(members, "off")
    install(str(PREVIOUS))
