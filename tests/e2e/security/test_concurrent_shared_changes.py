"""cluster-shared-state: a command that reaches all nodes at once does not take a round on each of them."""

import contextlib
from typing import Any, Callable

import pytest

from conftest import skein_only
from support.logins import accepts
from support.replicas import frozen
from support.shared_state import EVERYTHING, SHARED, await_status, status

pytestmark = skein_only


@pytest.mark.slow
def test_identical_commands_share_their_rounds(make_cluster: Callable[..., Any]) -> None:
    nodes = make_cluster(8, cluster_node_timeout=60000, **SHARED)
    await_status(nodes, state="active", voters=len(nodes))
    with contextlib.ExitStack() as connections:
        clients = [connections.enter_context(node.client(60)) for node in nodes]
        # No node begins before all have the command.
        with contextlib.ExitStack() as pauses:
            for node, client in zip(nodes, clients):
                pauses.enter_context(frozen(node))
                client.send("ACL", "SETUSER", "app", "on", ">secret", *EVERYTHING)
        for node, client in zip(nodes, clients):
            assert client.reply() == b"OK"
            assert accepts(node, "app", "secret")
    assert max(int(status(node)["changes"]) for node in nodes) < len(nodes)
