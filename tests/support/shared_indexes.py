"""Search indexes in a sharded cluster."""

from collections.abc import Iterable
from typing import Any

from support import clusters, harness, searches
from support.admin_tool import Factory
from support.shared_state import SHARED, await_status
from support.waits import await_that


def form(make_node: Factory, roles: str, **directives: Any) -> list[harness.Node]:
    """Returns a cluster that can search. See clusters.form for `roles`."""
    settings = {**SHARED, "storage_shards": 2, "cluster_node_timeout": 15000, **directives}
    nodes = clusters.form([make_node(**settings) for _ in roles], roles)
    await_status(nodes, state="active", voters=len(nodes))
    await_names(nodes)
    return nodes


def create(caller: searches.Caller, name: str) -> None:
    assert caller.call("FT.CREATE", name, "PREFIX", 1, name + ":", "SCHEMA", "color", "TAG") == b"OK"


def names(caller: searches.Caller) -> set[str]:
    return {name.decode() for name in caller.call("FT._LIST")}


def await_names(nodes: list[harness.Node], *wanted: str) -> None:
    await_that(lambda: all(names(node) == set(wanted) for node in nodes), lambda: [names(node) for node in nodes])


def figures(nodes: Iterable[harness.Node], field: str) -> list[int]:
    return [int(node.info("search")["search_" + field]) for node in nodes]


def await_figures(nodes: list[harness.Node], field: str, *wanted: int) -> None:
    """These figures describe each node's own indexes, which follow from its log."""
    await_that(lambda: figures(nodes, field) == list(wanted), lambda: figures(nodes, field))
