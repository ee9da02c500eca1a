"""A primary, a replica and a voter with write-commit quorum."""

from typing import Any, Callable

import pytest

from support import clusters, doctor, harness
from support.doctor import PATIENCE, await_findings
from support.outages import await_writable
from support.waits import poll_until

Factory = Callable[..., Any]
QUORUM = {"write_commit": "quorum", "appendonly": "yes"}


def await_info(nodes: list[harness.Node], field: str, value: object) -> None:
    for node in nodes:
        poll_until(lambda: node.cluster_info().get("cluster_quorum_" + field) == str(value), PATIENCE,
                   node.cluster_info)


def add_voter(voter: harness.Node, nodes: list[harness.Node]) -> harness.Node:
    clusters.introduce(nodes[0], [voter.start()])
    await_info(nodes, "voters", 3)
    return voter


def write(primary: harness.Node, value: str) -> None:
    doctor.write_keys(primary, prefix=value)
    primary.call("SET", "b", value)


def read(primary: harness.Node) -> bytes:
    await_writable(primary, "b")
    return primary.call("GET", "b")


@pytest.fixture
def make_trio(make_groups: Factory, make_node: Factory) -> Factory:  # noqa: F811
    """A primary with the key b, its in-sync replica, and a third voter without data."""
    def make(**directives: object) -> tuple[harness.Node, harness.Node, harness.Node]:
        ((primary, (replica,)),) = make_groups((1,), **QUORUM, **directives)
        voter = add_voter(make_node(**QUORUM, **directives), [primary, replica])
        await_info([primary, replica], "in_sync", 2)
        await_findings(voter, "", 0)
        write(primary, "kept")
        return primary, replica, voter

    return make
