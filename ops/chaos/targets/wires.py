"""Cuts and delay without any rights: local nodes announce addresses at which a proxy listens."""

from needs import Need
from node import Node
from targets import net
from targets.local_node import local
from targets.partitions import Partitions


class Wires(Partitions[Node], net.Loopback):
    OFFERS = frozenset({Need.CUT, Need.DELAY})

    def __init__(self) -> None:
        Partitions.__init__(self, lambda node: local(node).pid)
        net.Loopback.__init__(self)

    def place(self, node: Node) -> None:
        super().place(node)
        node.announced = self._next_host()
        self.serve(node, node.address[0], node.announced, (net.PORT, net.BUS_PORT))
