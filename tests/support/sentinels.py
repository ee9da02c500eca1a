"""Unsharded clusters with sentinel-port, for tests."""

import functools
from collections.abc import Sequence
from typing import Any

import launcher
import resp
from support import harness, unsharded
from support.quorum import MakeNode
from support.waits import await_that


def ports(_index: int = 0) -> dict[str, Any]:
    return {"sentinel_port": harness.free_port(), "http_port": harness.free_port()}


def form(make_node: MakeNode, **directives: Any) -> list[harness.Node]:
    """The primary, then its two replicas."""
    nodes = unsharded.form(make_node, each=ports, **{"cluster_node_timeout": harness.NODE_TIMEOUT_MS, **directives})
    await_healthy(nodes)
    return nodes


def await_healthy(nodes: Sequence[harness.Node], replicas: int = 2) -> None:
    await_that(lambda: all(len(usable(node)) == len(listed(node, "REPLICAS")) == replicas and ask(node, "CKQUORUM")
                           for node in nodes))


def port(node: harness.Node) -> int:
    return node.directives["sentinel_port"]


def connect(node: harness.Node, **options: Any) -> resp.Client:
    return resp.Client(port(node), timeout=launcher.START_TIMEOUT, **options)


def ask(node: harness.Node, subcommand: str) -> Any:
    with connect(node) as client:
        return client.call("SENTINEL", subcommand, "mymaster")


def listed(node: harness.Node, subcommand: str) -> list[dict[str, bytes]]:
    return [resp.as_map(one) for one in ask(node, subcommand)]


def usable(node: harness.Node) -> set[int]:
    """The ports of the replicas that Redisson and Predis would read from."""
    return {int(one["port"]) for one in listed(node, "REPLICAS")
            if (one["flags"], one["master-link-status"]) == (b"slave", b"ok")}


def hangs_up(node: harness.Node, *command: Any) -> bool:
    """Whether its Sentinel port closes the connection without a reply."""
    with connect(node) as client:
        client.send(*command)
        return client.at_end()


def require_password(nodes: Sequence[harness.Node], password: str) -> None:
    """The nodes' client() and call() authenticate from now on."""
    def client(node: harness.Node, *arguments: Any) -> resp.Client:
        connection = harness.Node.client(node, *arguments)
        connection.call("AUTH", password)
        return connection

    for node in nodes:
        node.call("CONFIG", "SET", "masterauth", password, "requirepass", password)
        setattr(node, "client", functools.partial(client, node))
