"""The proofs and tags of a bus connection with a cluster-secret, written from bus/link/PROTOCOL.md."""

import hmac
import os
import struct

HELLO, MESSAGE, CHALLENGE, PROOF, ACCEPT = 1, 2, 3, 4, 5
STRANGER = "c" * 40


def _fields(*texts: bytes) -> bytes:
    return b"".join(struct.pack("<H", len(text)) + text for text in texts)


def _mac(key: bytes, text: bytes) -> bytes:
    return hmac.digest(key, text, "sha256")


class Handshake:
    """The keys and proofs of a dialler."""

    def __init__(self, secret: str, node_id: str = STRANGER) -> None:
        self.prk = _mac(b"skein trust 1", secret.encode())
        self.node_id, self.nonce, self.challenge, self.purpose = node_id.encode(), os.urandom(32), b"", b"bus"
        self.versions = struct.pack("<HHH", 1, 1, 1)  # the lowest and highest that are offered, and the chosen one

    def transcript(self, use: bytes, role: bytes, acceptor: bytes = b"") -> bytes:
        return (_fields(b"skein trust 1", self.purpose, use, role) + self.versions +
                _fields(self.nonce, self.challenge, self.node_id, acceptor))

    def proof(self, role: bytes = b"dialler", acceptor: bytes = b"") -> bytes:
        return _mac(_mac(self.prk, b"proofs\x01"), self.transcript(b"proof", role, acceptor))

    def frame_key(self, role: bytes, acceptor: bytes) -> bytes:
        return _mac(self.prk, self.transcript(b"frames", role, acceptor) + b"\x01")


def tagged(key: bytes, sequence: int, kind: int, payload: bytes) -> bytes:
    head = b"SKNB" + struct.pack("<BBBBII", 2, MESSAGE, kind, 0, len(payload), 0)
    return head + payload + _mac(key, struct.pack("<Q", sequence) + head + payload)[:16]
