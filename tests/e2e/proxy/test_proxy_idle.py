"""Links between nodes fall silent when no client needs them, and clients do not notice."""

import pytest

from conftest import skein_only
from support import clusters, harness, proxies
from support.proxies import MakeNode, connect
from support.waits import await_that
from support.wire import Wire

pytestmark = skein_only


def is_silent(wire: Wire) -> bool:
    """Whether the wire carries nothing for several times the interval of pings and leases."""
    wire.has_held.clear()
    wire.held = b""
    silent = not wire.has_held.wait(3)
    wire.held = None
    return silent


@pytest.mark.slow
def test_only_unused_links_rest_and_no_command_fails(make_node: MakeNode) -> None:
    settings = {**proxies.SETTINGS, "client_loops": 1, "cluster_node_timeout": 15000}
    ports = [harness.free_port() for _ in proxies.TAGS]
    subscribed, intact, broken = wires = [Wire(port) for port in ports]
    owners = [make_node(port=port, cluster_announce_port=wire.port, cluster_announce_bus_port=port + 10000, **settings)
              for port, wire in zip(ports, wires)]
    entry = make_node(proxy_port=harness.free_port(), **settings)
    clusters.form([*owners, entry], "PPPS")
    with connect(entry) as subscriber:
        subscriber.call("SSUBSCRIBE", proxies.TAGS[0])
        with connect(entry) as client:
            assert [client.call("INCR", key) for key in proxies.TAGS] == [1, 1, 1]
        await_that(lambda: is_silent(intact) and is_silent(broken))
        await_that(lambda: not is_silent(subscribed))

        broken.dead = broken.links()
        assert broken.dead
        with connect(entry) as client:
            assert client.pipeline([["INCR", key] for key in proxies.TAGS]) == [2, 2, 2]
            # A blocked write needs leases that are renewed again.
            client.send("BLPOP", "{%s}jobs" % proxies.TAGS[1], 0)
            proxies.await_blocked(owners[1])
            await_that(lambda: not is_silent(intact))
            owners[1].call("RPUSH", "{%s}jobs" % proxies.TAGS[1], "job")
            assert client.reply()[1] == b"job"
        owners[0].call("SPUBLISH", proxies.TAGS[0], "news")
        assert subscriber.reply()[-1] == b"news"
    assert entry.info("stats")["proxy_failures"] == "0"
