"""Cursors fit a double, and a scan through proxy-port misses nothing when its slot changes the owner."""

from typing import Any

import pytest

import resp
from conftest import skein_only
from support import harness, proxies
from support.waits import await_that

pytestmark = skein_only
KEYS = {b"{b}%d" % number for number in range(2000)}
PAIRS = [word for key in KEYS for word in (key, 1)]
SLOT = harness.key_slot("b")


def scan_to_end(client: resp.Client, *command: Any, cursor: int = 0) -> set[bytes]:
    seen: set[bytes] = set()
    while True:
        text, page = client.call(*command, cursor, "COUNT", 100)
        seen.update(page)
        cursor = int(text)
        assert cursor < 2 ** 53
        if cursor == 0:
            return seen


def test_cursors_fit_a_double_on_both_ports(make_node: proxies.MakeNode) -> None:
    nodes = proxies.form(make_node)
    with resp.Client(nodes[0].port) as direct, proxies.connect(nodes[1]) as proxied:
        direct.call("MSET", *PAIRS)
        direct.call("HSET", "{b}hash", *PAIRS)
        direct.call("SADD", "{b}set", *KEYS)
        direct.call("ZADD", "{b}sorted", *reversed(PAIRS))
        for client in (direct, proxied):
            for command in ("HSCAN {b}hash", "SSCAN {b}set", "ZSCAN {b}sorted", "SCAN"):
                assert scan_to_end(client, *command.split()) >= KEYS


@pytest.mark.slow
@pytest.mark.core
def test_element_scans_miss_nothing_after_a_failover_and_a_migration(make_node: proxies.MakeNode) -> None:
    nodes = proxies.form(make_node, replica_of=[0])
    with proxies.connect(nodes[2]) as client:
        client.call("HSET", "{b}hash", *PAIRS)
        client.call("SADD", "{b}set", *KEYS)
        client.call("ZADD", "{b}sorted", *reversed(PAIRS))

        def migrate() -> None:
            nodes[3].call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", nodes[1].node_id())
            await_that(lambda: nodes[3].call("CLUSTER", "COUNTKEYSINSLOT", SLOT) == 0)

        commands = [("HSCAN", "{b}hash"), ("SSCAN", "{b}set"), ("ZSCAN", "{b}sorted")]
        for change_owner in (lambda: proxies.fail_over(nodes[3], nodes), migrate):
            pages = [client.call(*command, 0, "COUNT", len(KEYS) // 2) for command in commands]
            change_owner()
            for command, (cursor, page) in zip(commands, pages):
                assert scan_to_end(client, *command, cursor=int(cursor)).union(page) >= KEYS


@pytest.mark.slow
def test_a_cursor_of_another_process_repeats_its_slot(make_node: proxies.MakeNode) -> None:
    nodes = proxies.form(make_node, replica_of=[0])
    with proxies.connect(nodes[2]) as client:
        client.call("MSET", *PAIRS)

        def halfway() -> int:
            cursor = int(client.call("SCAN", 0, "COUNT", len(KEYS) // 2)[0])
            assert cursor % 16384 == SLOT and scan_to_end(client, "SCAN", cursor=cursor) < KEYS
            return cursor

        before = halfway()
        proxies.fail_over(nodes[3], nodes)
        assert scan_to_end(client, "SCAN", cursor=before) == KEYS

        before = halfway()
        nodes[3].call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", nodes[1].node_id())
        await_that(lambda: nodes[3].call("CLUSTER", "COUNTKEYSINSLOT", SLOT) == 0)
        assert scan_to_end(client, "SCAN", cursor=before) == KEYS
