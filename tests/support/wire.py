"""Cuts and stalls the connections to one node, usually those of its replicas."""

import contextlib
import functools
import socket
import threading
from collections.abc import Callable

from targets.tcp_proxy import Chunks, Filters, Link, TcpProxy, chunks


class Wire(TcpProxy):
    """A proxy in front of a local port. A test controls it through its attributes, and it is closed with the test."""

    unclosed: list["Wire"] = []

    def __init__(self, port: int) -> None:
        self.accepting = True
        self.limit: int | None = None  # bytes that a connection carries each way before it stalls
        self.held: bytes | None = None  # data that contains this waits
        self.stalled: list[tuple[str, int]] = []  # the flows, by node ID and storage shard, that carry nothing
        self.dead: list[Link] = []  # connections that carry nothing, not even the news that one end has closed
        self.holds_replies = False  # all data from the node waits
        self.has_held = threading.Event()  # set when a connection first has to wait
        self._closed = threading.Event()
        super().__init__(("127.0.0.1", port), self._filters)
        Wire.unclosed.append(self)

    def cut(self) -> None:
        """Closes the connections, and refuses new ones until mend()."""
        self.accepting = False
        self.disconnect()

    def mend(self) -> None:
        self.accepting = True

    def close(self) -> None:
        super().close()
        self._closed.set()
        Wire.unclosed.remove(self)

    def _filters(self, link: Link) -> Filters | None:
        carry = functools.partial(self._carry, link, bytearray())
        return (carry, carry) if self.accepting else None

    def _carry(self, link: Link, handshake: bytearray, source: socket.socket) -> Chunks:
        carried = 0
        for data in self._receive(link, source):
            if b"LOGSYNC" in data:
                handshake += data[:1000 - len(handshake)]
            self._hold_while(lambda: any(node.encode() in handshake and b"\n%d/" % shard in handshake
                                         for node, shard in self.stalled))
            self._hold_while(lambda: (held := self.held) is not None and held in data)
            self._hold_while(lambda: self.holds_replies and source is link.server)
            yield data
            carried += len(data)
            self._hold_while(lambda: (limit := self.limit) is not None and carried > limit)

    def _receive(self, link: Link, source: socket.socket) -> Chunks:
        with contextlib.suppress(ConnectionError):
            for data in chunks(source):
                self._hold_while(lambda: link in self.dead)
                yield data
        self._hold_while(lambda: link in self.dead)

    def _hold_while(self, condition: Callable[[], bool]) -> None:
        while condition() and not self._closed.is_set():
            self.has_held.set()
            self._closed.wait(0.02)
