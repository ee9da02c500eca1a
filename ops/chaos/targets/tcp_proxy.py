"""The TCP proxy of the chaos harness and the system tests. Its users supply filters that delay, hold or drop data."""

import contextlib
import socket
import threading
from typing import Callable, Generator, Self

from connection import ignoring_peer_errors

CHUNK = 65536
Chunks = Generator[bytes, None, None]
# Reads one direction of a connection in its own thread, and yields what to forward. Its end closes the connection.
Filter = Callable[[socket.socket], Chunks]
Filters = tuple[Filter, Filter]  # for the client's data, and for the server's


def chunks(source: socket.socket, size: int = CHUNK) -> Chunks:
    """The filter that forwards everything."""
    while data := source.recv(size):
        yield data


class Link:
    """One connection through the proxy. Any thread may close it."""

    def __init__(self, client: socket.socket) -> None:
        self.client = client
        self.server: socket.socket | None = None
        self.closed = False

    def close(self) -> None:
        self.closed = True
        _shut(self.client)
        if self.server:
            _shut(self.server)


class TcpProxy:
    """Forwards the connections that arrive at `listen` to `target`, which may be changed for later connections.

    `admit` is called for each connection before the target is dialled, and may block. It returns the connection's
    filters, or None to close it.
    """

    def __init__(self, target: tuple[str, int], admit: Callable[[Link], Filters | None] = lambda _: (chunks, chunks),
                 listen: tuple[str, int] = ("127.0.0.1", 0)) -> None:
        self.target = target
        self._admit = admit
        self._listener = socket.create_server(listen)
        self.port: int = self._listener.getsockname()[1]
        self._lock = threading.Lock()  # guards _links
        self._links: set[Link] = set()
        self._acceptor = threading.Thread(target=self._accept, daemon=True)
        self._acceptor.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *unused: object) -> None:
        self.close()

    def links(self) -> list[Link]:
        with self._lock:
            return [link for link in self._links if not link.closed]

    def disconnect(self) -> None:
        """Closes the current connections. Data that a filter holds never arrives."""
        for link in self.links():
            link.close()

    def stop_listening(self) -> None:
        """The system then refuses new connections."""
        _shut(self._listener)
        self._acceptor.join()

    def close(self) -> None:
        self.stop_listening()
        self.disconnect()

    def _accept(self) -> None:
        with self._listener, ignoring_peer_errors():
            while True:
                link = Link(self._listener.accept()[0])
                with self._lock:
                    self._links.add(link)
                threading.Thread(target=self._serve, args=(link,), daemon=True).start()

    def _serve(self, link: Link) -> None:
        try:
            with link.client, ignoring_peer_errors():
                if filters := self._admit(link):
                    self._connect(link, filters)
        finally:
            with self._lock:
                self._links.remove(link)

    def _connect(self, link: Link, filters: Filters) -> None:
        with socket.create_connection(self.target, 10) as server:
            server.settimeout(None)
            link.server = server
            if link.closed:
                return
            replies = threading.Thread(target=_forward, args=(link, filters[1](server), link.client), daemon=True)
            replies.start()
            _forward(link, filters[0](link.client), server)
            replies.join()


def _forward(link: Link, source: Chunks, sink: socket.socket) -> None:
    with contextlib.closing(link), contextlib.closing(source), contextlib.suppress(OSError):
        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for data in source:
            sink.sendall(data)


def _shut(one: socket.socket) -> None:
    with contextlib.suppress(OSError):
        one.shutdown(socket.SHUT_RDWR)
