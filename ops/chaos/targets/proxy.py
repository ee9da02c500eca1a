"""A proxy in front of local nodes, which cuts and delays what they send to each other.

What is cut stands still and goes on after healing, as in TCP. The proxy asks the kernel which node dials, so it works
with any protocol, and with TLS.
"""

import collections
import contextlib
import itertools
import os
import select
import socket
import sys
import threading
import time
from typing import Callable, Generic, Sequence, TypeVar

from connection import ignoring_peer_errors

_CHUNK, _CHUNKS_IN_FLIGHT = 65536, 64
Node = TypeVar("Node")


class Proxy(Generic[Node]):
    def __init__(self, pid_of: Callable[[Node], int]) -> None:
        self._pid_of = pid_of
        self._hosts: dict[Node, str] = {}
        self._listeners: dict[Node, list[socket.socket]] = {}
        self._cuts: set[tuple[Node, Node]] = set()  # sender and receiver
        self._delays: dict[tuple[Node, Node], float] = {}
        self._changed = threading.Condition()

    def serve(self, node: Node, host: str, announced: str, ports: Sequence[int]) -> None:
        """What comes to these ports at `announced` goes to the same ports at `host`."""
        _shut(*self._listeners.get(node, ()))
        self._hosts[node] = host
        self._listeners[node] = [socket.create_server((announced, port)) for port in ports]
        for listener in self._listeners[node]:
            threading.Thread(target=self._accept, args=(listener, node), daemon=True).start()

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
        _shut(*itertools.chain(*self._listeners.values()))

    def _accept(self, listener: socket.socket, target: Node) -> None:
        with listener, ignoring_peer_errors():
            while True:
                threading.Thread(target=self._join, args=(listener.accept()[0], target), daemon=True).start()

    def _join(self, near: socket.socket, target: Node) -> None:
        with near, ignoring_peer_errors():
            source = self._dialler(near)
            if source is None:  # It has hung up already, and what it sent must not pass a cut.
                return
            self._await_whole((source, target))
            with socket.create_connection((self._hosts[target], near.getsockname()[1]), 10) as far:
                far.settimeout(None)
                back = threading.Thread(target=self._carry, args=(far, near, (target, source)), daemon=True)
                back.start()
                self._carry(near, far, (source, target))
                back.join()

    def _dialler(self, near: socket.socket) -> Node | None:
        """By the address that it dials from, or else by the process that holds the other end."""
        nodes, peer = list(self._listeners), near.getpeername()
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

    def _carry(self, taken: socket.socket, given: socket.socket, wire: tuple[Node, Node]) -> None:
        flying: collections.deque[tuple[float, bytes]] = collections.deque()  # when each is due; no bytes: the end
        with contextlib.suppress(OSError):
            given.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            readable = select.poll()
            readable.register(taken, select.POLLIN)
            while True:
                wait = flying[0][0] - time.monotonic() if flying else 0
                if flying and wait <= 0:
                    data = flying.popleft()[1]
                    if not data:
                        break
                    self._await_whole(wire)
                    given.sendall(data)
                elif len(flying) == _CHUNKS_IN_FLIGHT:
                    time.sleep(wait)
                elif not flying or readable.poll(wait * 1000):
                    data = taken.recv(_CHUNK)
                    flying.append((time.monotonic() + self._delays.get(wire, 0), data))
        _shut(taken, given)


def _shut(*sockets: socket.socket) -> None:
    for one in sockets:
        with contextlib.suppress(OSError):
            one.shutdown(socket.SHUT_RDWR)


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
