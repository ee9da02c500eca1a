"""Cuts and delays what local nodes send to each other, through proxies in front of their ports.

Data that is cut off waits and continues after healing, as in TCP. The kernel tells which node dials, so this works
with any protocol, and with TLS.
"""

import collections
import contextlib
import functools
import itertools
import os
import select
import socket
import sys
import threading
import time
from typing import Callable, Generic, Sequence, TypeVar

from targets.tcp_proxy import CHUNK, Chunks, Filters, Link, TcpProxy

_CHUNKS_IN_FLIGHT = 64
Node = TypeVar("Node")


class Partitions(Generic[Node]):
    def __init__(self, pid_of: Callable[[Node], int]) -> None:
        self._pid_of = pid_of
        self._hosts: dict[Node, str] = {}
        self._proxies: dict[Node, list[TcpProxy]] = {}
        self._cuts: set[tuple[Node, Node]] = set()  # sender and receiver
        self._delays: dict[tuple[Node, Node], float] = {}
        self._changed = threading.Condition()

    def serve(self, node: Node, host: str, announced: str, ports: Sequence[int]) -> None:
        """What comes to these ports at `announced` goes to the same ports at `host`."""
        for proxy in self._proxies.get(node, ()):
            proxy.close()
        self._hosts[node] = host
        self._proxies[node] = [TcpProxy((host, port), lambda link: self._admit(link, node), (announced, port))
                               for port in ports]

    def cut(self, senders: Sequence[Node], receivers: Sequence[Node]) -> None:
        with self._changed:
            self._cuts.update(itertools.product(senders, receivers))

    def delay(self, senders: Sequence[Node], receivers: Sequence[Node], seconds: float) -> None:
        self._delays.update({wire: seconds for wire in itertools.product(senders, receivers)})

    def heal(self) -> None:
        with self._changed:
            self._cuts.clear()
            self._delays.clear()
            self._changed.notify_all()

    def close(self) -> None:
        self.heal()
        for proxy in itertools.chain(*self._proxies.values()):
            proxy.close()

    def _admit(self, link: Link, target: Node) -> Filters | None:
        source = self._dialler(link.client)
        if source is None:  # It has hung up already, and what it sent must not pass a cut.
            return None
        self._await_whole((source, target))
        return functools.partial(self._carry, (source, target)), functools.partial(self._carry, (target, source))

    def _dialler(self, near: socket.socket) -> Node | None:
        """By the address that it dials from, or else by the process that holds the other end."""
        nodes, peer = list(self._hosts), near.getpeername()
        there = [node for node in nodes if self._hosts[node] == peer[0]]
        if len(there) == 1:
            return there[0]
        ends = "%s %s" % (_in_hex(peer), _in_hex(near.getsockname()))
        with open("/proc/net/tcp", encoding="ascii") as table:
            name = next(("socket:[%s]" % row.split()[9] for row in table if ends in row), "")
        return next((node for node in nodes if name in _files(self._pid_of(node))), None)

    def _await_whole(self, wire: tuple[Node, Node]) -> None:
        with self._changed:
            self._changed.wait_for(lambda: wire not in self._cuts)

    def _carry(self, wire: tuple[Node, Node], source: socket.socket) -> Chunks:
        flying: collections.deque[tuple[float, bytes]] = collections.deque()  # when each is due; no bytes: the end
        readable = select.poll()
        readable.register(source, select.POLLIN)
        while True:
            wait = flying[0][0] - time.monotonic() if flying else 0
            if flying and wait <= 0:
                data = flying.popleft()[1]
                if not data:
                    return
                self._await_whole(wire)
                yield data
            elif len(flying) == _CHUNKS_IN_FLIGHT:
                time.sleep(wait)
            elif not flying or readable.poll(wait * 1000):
                data = source.recv(CHUNK)
                flying.append((time.monotonic() + self._delays.get(wire, 0), data))


def _in_hex(address: tuple[str, int]) -> str:
    """As /proc/net/tcp writes it."""
    return "%08X:%04X" % (int.from_bytes(socket.inet_aton(address[0]), sys.byteorder), address[1])


def _files(pid: int) -> set[str]:
    names = set()
    with contextlib.suppress(OSError):
        for descriptor in os.listdir("/proc/%d/fd" % pid):
            with contextlib.suppress(OSError):
                names.add(os.readlink("/proc/%d/fd/%s" % (pid, descriptor)))
    return names
