"""Makes nodes take each other for another release, by rewriting their bus frames (bus/link/PROTOCOL.md)."""

import functools
import itertools
import re
import socket
from collections.abc import Iterator

from support.bus_secret import ACCEPT, CHALLENGE, HELLO, MESSAGE, Handshake, tagged
from targets.tcp_proxy import Chunks, Filters, Link, TcpProxy

HEADER, TAG = 16, 16
PUBLISH_FLAG = 2
# Field 17 of a NodeRecord. The replacement has the same length, so no other byte of a message changes.
SOFTWARE = re.compile(rb"(?<=\x8a\x01\x07skein )\d")


def _frames(source: socket.socket) -> Iterator[tuple[bytes, bytes]]:
    """The header and payload of each frame, without its tag."""
    with source.makefile("rb") as stream:
        while len(header := stream.read(HEADER)) == HEADER:
            payload = stream.read(int.from_bytes(header[8:12], "little"))
            stream.read(TAG if header[5] == MESSAGE else 0)
            yield header, payload


class OtherRelease(TcpProxy):
    """A proxy in front of the bus port of a node that has a cluster-secret. In the records that the ends in `roles`
    send, it replaces the minor version by `minor`."""

    def __init__(self, bus_port: int, secret: str, minor: int,
                 roles: tuple[bytes, ...] = (b"dialler", b"acceptor")) -> None:
        self.rewritten = 0  # records, approximately
        self._secret, self._minor, self._roles = secret, b"%d" % minor, roles
        super().__init__(("127.0.0.1", bus_port), self._filters)

    def _filters(self, link: Link) -> Filters:
        handshake: dict[int, bytes] = {}
        return (functools.partial(self._carry, handshake, b"dialler"),
                functools.partial(self._carry, handshake, b"acceptor"))

    def _frame_key(self, handshake: dict[int, bytes], role: bytes) -> bytes:
        hello, challenge = handshake[HELLO], handshake[CHALLENGE]
        keys = Handshake(self._secret, hello[8:48].decode())
        keys.nonce, keys.challenge, keys.versions = hello[48:80], challenge[4:36], hello[:4] + challenge[:2]
        keys.purpose = b"bus publish" if hello[4] & PUBLISH_FLAG else b"bus"
        return keys.frame_key(role, handshake[ACCEPT][:40])

    def _carry(self, handshake: dict[int, bytes], role: bytes, source: socket.socket) -> Chunks:
        sequence = itertools.count()
        for header, payload in _frames(source):
            if header[5] != MESSAGE:
                handshake[header[5]] = payload
                yield header + payload
                continue
            if role in self._roles:
                payload, records = SOFTWARE.subn(self._minor, payload)
                self.rewritten += records
            yield tagged(self._frame_key(handshake, role), next(sequence), header[6], payload)
