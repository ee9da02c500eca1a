"""The network between nodes."""

import os
import pathlib
from typing import Sequence

from errors import CannotRun
from needs import Need
from node import Node

PORT, BUS_PORT = 7000, 17000  # of every local node
PROXY_PORT = 7100  # likewise, with --proxy


class Network:
    """One that the harness has no hold on."""

    OFFERS: frozenset[Need] = frozenset()
    SPARES_CLIENTS = True  # The harness reaches an isolated node.

    def isolate(self, node: Node, others: Sequence[Node]) -> None:
        self.cut([node], others)
        self.cut(others, [node])

    def cut(self, senders: Sequence[Node], receivers: Sequence[Node]) -> None:
        """What `senders` send no longer reaches `receivers`."""
        raise CannotRun("this network cannot be cut")

    def delay(self, senders: Sequence[Node], receivers: Sequence[Node], seconds: float) -> None:
        raise CannotRun("this network cannot be delayed")

    def close_client_port(self, node: Node) -> None:
        """Neither clients nor other nodes get an answer from it. The cluster bus is not affected."""
        raise CannotRun("this network has no firewall")

    def heal(self) -> None:
        """Ends all cuts and delays."""


class Blackholes(Network):
    """Cuts by routes, where each node has a network namespace."""

    def __init__(self) -> None:
        super().__init__()
        self._holes: dict[Node, set[str]] = {}

    def ip(self, node: Node, *lines: str) -> None:
        """Runs commands of iproute2 in the node's namespace."""
        raise NotImplementedError

    def host(self, node: Node) -> str:
        """Where other nodes send to."""
        return node.address[0]

    def cut(self, senders: Sequence[Node], receivers: Sequence[Node]) -> None:
        for sender in senders:
            hosts = {self.host(node) for node in receivers if node is not sender}
            self.ip(sender, *("route replace blackhole " + host for host in hosts))
            self._holes.setdefault(sender, set()).update(hosts)

    def heal(self) -> None:
        failures = []
        for sender, hosts in list(self._holes.items()):
            try:
                self.ip(sender, *("route del blackhole " + host for host in hosts))
                del self._holes[sender]
            except CannotRun as error:
                failures.append("%s keeps its blackhole routes: %s" % (sender, error))
        if failures:
            raise CannotRun("; ".join(failures))


class Loopback(Network):
    """Local nodes, each at an address of the loopback device. Needs no rights."""

    ANNOUNCED_PORT = PORT

    def __init__(self) -> None:
        super().__init__()
        self._given = 0

    def place(self, node: Node) -> None:
        """Gives the node a new address."""
        node.announced = self._next_host()
        node.address = (node.announced, PORT)

    def wrap(self, node: Node, hosts: pathlib.Path) -> list[str]:
        """The words before a command that runs as this node; with `hosts` as its /etc/hosts, where that can be done."""
        return []

    def close(self) -> None:
        """After the nodes have ended."""

    def _next_host(self) -> str:
        self._given += 1
        # Another range for each process, so that fleets side by side do not meet.
        return "127.%d.%d.%d" % (50 + os.getpid() % 200, (os.getpid() // 200 + self._given // 250) % 256,
                                 self._given % 250 + 1)
