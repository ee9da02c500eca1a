"""Runs a test on each way in which a client can reach its keys: the ordinary port, and proxy-port of two nodes."""

import dataclasses
from collections.abc import Callable
from typing import Any

import pytest

import resp
from support import clusters, harness, proxies

ORDINARY, PROXY, REMOTE_PROXY = "ordinary", "proxy", "remote-proxy"
_SKEIN_ONLY = pytest.mark.skipif(not harness.IS_SKEIN, reason="proxy-port exists only in Skein")
_REMOTE = pytest.param(REMOTE_PROXY, marks=[_SKEIN_ONLY, pytest.mark.slow])
# Use this instead of pytest.mark.core, which would also select the variant that has to form a cluster.
core_on_one_node = pytest.mark.parametrize("port", [
    pytest.param(ORDINARY, marks=pytest.mark.core), pytest.param(PROXY, marks=[_SKEIN_ONLY, pytest.mark.core]),
    _REMOTE])


@dataclasses.dataclass
class Service:
    """Clients connect to `entry`, and `owner` has all the keys. They are the same node except for REMOTE_PROXY."""

    owner: harness.Node
    entry: harness.Node

    @property
    def nodes(self) -> list[harness.Node]:
        return [self.owner] if self.owner is self.entry else [self.owner, self.entry]

    @property
    def proxied(self) -> bool:
        return "proxy_port" in self.entry.directives

    def client(self, timeout: float = 60) -> resp.Client:
        return proxies.connect(self.entry, timeout=timeout) if self.proxied else self.entry.client(timeout)

    def call(self, *words: Any) -> Any:
        with self.client() as client:
            return client.call(*words)

    def configure(self, *names_and_values: Any) -> None:
        for node in self.nodes:
            node.call("CONFIG", "SET", *names_and_values)

    def total(self, name: str) -> int:
        """Returns the sum of an INFO field over the nodes."""
        return sum(int(node.info()[name]) for node in self.nodes)


Serve = Callable[..., Service]


@pytest.fixture(params=[ORDINARY, pytest.param(PROXY, marks=_SKEIN_ONLY), _REMOTE])
def port(request: pytest.FixtureRequest) -> str:
    return request.param


@pytest.fixture
def serve(make_node: proxies.MakeNode, port: str) -> Serve:
    """serve(**directives) starts the nodes. They are cluster nodes if the port needs that, whatever is asked for."""
    def make_proxy(**directives: Any) -> harness.Node:
        return make_node(**{**directives, "cluster_enabled": "yes", "cluster_node_timeout": 30000,
                            "cluster_secret": proxies.SECRET, "proxy_port": harness.free_port()})

    def start(**directives: Any) -> Service:
        if port == REMOTE_PROXY:
            return Service(*clusters.form([make_proxy(**directives), make_proxy(**directives)], "PS"))
        if port == ORDINARY and directives.get("cluster_enabled") == "no":
            node = make_node(**directives).start()
        else:
            node = (make_proxy if port == PROXY else make_node)(cluster_bootstrap="yes", **directives).start()
            node.await_state("ok")
        return Service(node, node)

    return start
