"""Plays one end of a migration's connection (node/migration/PROTOCOL.md)."""

import struct
import sys
import uuid
from typing import BinaryIO

import resp
from support import harness

sys.path.append(str(harness.ROOT / "storage"))
from format_reader import crc32c  # noqa: E402

OK, ERROR, BEGIN, EFFECTS, SYNC, PREPARE, LAST, END, URGENT_EFFECTS = 1, 2, 4, 6, 7, 8, 9, 10, 11
RECORD_LEVEL = b"\x06"


def frame(kind: int, payload: bytes = b"") -> bytes:
    return struct.pack("<IIQ", kind, crc32c(payload, kind), len(payload)) + payload


def read_frame(stream: BinaryIO) -> tuple[int, bytes]:
    """Returns the type, and the frame with its header."""
    header = stream.read(16)
    kind, _, size = struct.unpack("<IIQ", header)
    return kind, header + stream.read(size)


def open_flow(client: resp.Client, kind: str, from_id: str, to_id: str, slot: int) -> str:
    """Returns the name of the job. Frames follow on the client's socket."""
    name = uuid.uuid4().hex.zfill(40)
    client.send("CLUSTER", "SLOTFLOW", 1, kind, name, from_id, to_id, slot, slot)
    assert client.socket.recv(5) == b"+OK\r\n"
    return name
