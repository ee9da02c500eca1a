"""A whole database keeps its keys through a rolling upgrade and a rollback."""

import os
from typing import Any

import pytest

from conftest import skein_only
from support import clusters, harness, migrations, proxies, random_writes, whole_access
from support.waits import await_that
from support.whole_access import NUMBER, SLOT

PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE", "")
pytestmark = [skein_only, pytest.mark.slow, pytest.mark.upgrade,
              pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE; run ops/test --only upgrade")]
SETTINGS = {**proxies.SETTINGS, "cluster_databases": 1, "appendonly": "yes"}


def data_of(entry: harness.Node) -> list[dict[bytes, Any]]:
    with proxies.connect(entry) as cache, whole_access.connect(entry) as queue:
        return [random_writes.selected_keys(client) for client in (cache, queue)]


def restart(node: harness.Node, binary: str, nodes: list[harness.Node]) -> None:
    assert node.terminate() == 0
    node.binary = binary
    node.start()
    clusters.await_whole(nodes)


def test_a_database_becomes_whole_beside_the_previous_release(make_node: proxies.MakeNode) -> None:
    entry, _, _ = nodes = proxies.form(make_node, binary=PREVIOUS, **SETTINGS)
    cached = [*proxies.TAGS, *migrations.tags_of([SLOT])]
    with proxies.connect(entry) as client:
        client.call("MSET", *(word for key in cached for word in (key, "cached")))

    restart(entry, harness.BINARY, nodes)
    await_that(lambda: entry.call("CLUSTER", "DATABASE", NUMBER, "WHOLE")
               and all(whole_access.connect(node).close() is None for node in nodes))

    with whole_access.connect(entry) as client:
        client.call("RPUSH", "waiting", *range(100))
        client.call("LMOVE", "waiting", "active", "LEFT", "RIGHT")
        client.call("SET", "lock", "worker", "EX", 100000)
    expected = data_of(entry)
    assert list(map(len, expected)) == [len(cached), 3]

    for binary in (harness.BINARY, PREVIOUS):
        for node in nodes:
            restart(node, binary, nodes)
            assert await_that(lambda: data_of(entry)) == expected
