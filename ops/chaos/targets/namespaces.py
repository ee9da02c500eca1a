"""A network namespace for each local node, joined by routes through one more, which the harness itself enters.

Routes, not a bridge: each node has one neighbour, while on a bridge 40 of them would have more than the 1024 that the
kernel keeps for all namespaces together.
"""

import ctypes
import os
import pathlib
import shutil
import subprocess
from typing import Sequence

from errors import CannotRun
from needs import Need
from node import Node
from targets import held_packets, long_link, net, tool

_HUB = "10.77.0.1"
_CLONE_NEWNET = 0x40000000
_CLIENT_PORT_RULE = "ipproto tcp sport %d blackhole" % net.PORT
_HOLDING_TABLE, _LONG_LINK_TABLE = 77, 78


def possible() -> bool:
    """Root in a container may lack the right."""
    return bool(os.geteuid() == 0 and shutil.which("ip") and shutil.which("unshare")) and subprocess.run(
        ["unshare", "--net", "--mount", "true"], capture_output=True, check=False).returncode == 0


class Namespaces(net.Blackholes, net.Loopback):
    OFFERS = frozenset({Need.CUT, Need.FIREWALL, Need.SEEDS})

    def __init__(self) -> None:
        if os.geteuid() != 0 or not shutil.which("ip"):
            raise CannotRun("network namespaces need root and iproute2; --wires and --loopback need neither")
        super().__init__()
        self._made: list[str] = []
        self._closed_ports: list[Node] = []
        self._held: held_packets.HeldPackets | None = None
        self._long_link: long_link.LongLink | None = None
        self._holding_rules: list[str] = []
        self._devices: dict[Node, str] = {}  # at the hub; the node's namespace is named after it
        self._add("hub")
        self._ip("hub", "link set lo up", "addr add %s/32 dev lo" % _HUB)
        self._home = os.open("/proc/self/ns/net", os.O_RDONLY)
        _enter("/run/netns/" + _namespace("hub"))
        pathlib.Path("/proc/sys/net/ipv4/ip_forward").write_text("1", encoding="ascii")

    def place(self, node: Node) -> None:
        old = node.announced
        super().place(node)
        device = self._devices.setdefault(node, "v%d" % len(self._devices))
        add = "addr add %s/32 dev eth0" % node.announced
        if old is None:
            self._add(device)
            self._ip("hub", "link add %s type veth peer name eth0 netns %s" % (device, _namespace(device)),
                     "link set %s up" % device)
            self.ip(node, "link set lo up", "link set eth0 up", add, "route add %s/32 dev eth0" % _HUB,
                    "route add default via %s dev eth0" % _HUB)
        else:
            # After the new one has come: without any, the routes would go, too.
            self.ip(node, add, "addr del %s/32 dev eth0" % old)
            self._ip("hub", "route del %s/32 dev %s" % (old, device))
        self._ip("hub", "route add %s/32 dev %s src %s" % (node.announced, device, _HUB))

    def wrap(self, node: Node, hosts: pathlib.Path) -> list[str]:
        return ["ip", "netns", "exec", _namespace(self._devices[node]), "sh", "-c",
                'mount --bind "$0" /etc/hosts && exec "$@"', str(hosts)]

    def ip(self, node: Node, *lines: str) -> None:
        self._ip(self._devices[node], *lines)

    def close_client_port(self, node: Node) -> None:
        self.ip(node, "rule add " + _CLIENT_PORT_RULE)
        self._closed_ports.append(node)

    def hold(self, senders: Sequence[Node], receivers: Sequence[Node]) -> None:
        """Cuts until heal(), but keeps the packets for deliver_held(). The senders get no error."""
        if self._held is None:
            self._held = held_packets.HeldPackets()
            self._ip("hub", "link set %s txqueuelen %d up" % (held_packets.DEVICE, held_packets.MAX_PACKETS),
                     "route add default dev %s table %d" % (held_packets.DEVICE, _HOLDING_TABLE))
        rules = ["iif %s to %s table %d" % (self._devices[sender], receiver.announced, _HOLDING_TABLE)
                 for sender in senders for receiver in receivers]
        self._ip("hub", *("rule add " + rule for rule in rules))
        self._holding_rules += rules

    def separate(self, some: Sequence[Node], others: Sequence[Node], seconds: float) -> long_link.LongLink:
        """Delays each packet between the two groups until close(). Call it only once."""
        self._long_link = long_link.LongLink(seconds)
        self._ip("hub", "link set %s txqueuelen %d up" % (long_link.DEVICE, held_packets.MAX_PACKETS),
                 "route add default dev %s table %d" % (long_link.DEVICE, _LONG_LINK_TABLE),
                 *("rule add iif %s to %s table %d" % (self._devices[sender], receiver.announced, _LONG_LINK_TABLE)
                   for one in some for other in others for sender, receiver in ((one, other), (other, one))))
        return self._long_link

    def stall(self, node: Node, port: int) -> None:
        """Until heal(), drops the packets of the connection that the node has opened from this port."""
        rules = [rule % (node.announced, port) for rule in ("from %s ipproto tcp sport %d blackhole",
                                                            "to %s ipproto tcp dport %d blackhole")]
        self._ip("hub", *("rule add " + rule for rule in rules))
        self._holding_rules += rules

    def deliver_held(self) -> int:
        """Returns the number of packets."""
        return self._held.deliver() if self._held else 0

    def heal(self) -> None:
        if self._holding_rules:
            self._ip("hub", *("rule del " + rule for rule in self._holding_rules))
            self._holding_rules.clear()
        while self._closed_ports:
            self.ip(self._closed_ports.pop(), "rule del " + _CLIENT_PORT_RULE)
        super().heal()

    def close(self) -> None:
        if self._held:
            self._held.close()
        if self._long_link:
            self._long_link.close()
        _enter("/proc/self/fd/%d" % self._home)
        os.close(self._home)
        tool.run("ip", "-force", "-batch", "-", text="".join("netns del %s\n" % name for name in self._made))

    def _next_host(self) -> str:
        self._given += 1
        return "10.77.%d.%d" % (self._given // 250, self._given % 250 + 1)

    def _add(self, name: str) -> None:
        tool.run("ip", "netns", "add", _namespace(name))
        self._made.append(_namespace(name))

    @staticmethod
    def _ip(name: str, *lines: str) -> None:
        tool.run("ip", "-n", _namespace(name), "-batch", "-", text="".join(line + "\n" for line in lines))


def _namespace(name: str) -> str:
    return "skein%d-%s" % (os.getpid(), name)


def _enter(path: str) -> None:
    with open(path, "rb") as file:
        if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), _CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "setns")
