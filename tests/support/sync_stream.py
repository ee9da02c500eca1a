"""A minimal client of SYNC and PSYNC."""

import socket
from typing import BinaryIO

import resp
from support import harness


def ask(node: harness.Node, *words: str) -> BinaryIO:
    with socket.create_connection(("127.0.0.1", node.port), 10) as connection:
        connection.sendall(resp.encode(*words))
        return connection.makefile("rb")


def read_bulk(stream: BinaryIO) -> bytes:
    return stream.read(int(stream.readline()[1:]))


def read_change(stream: BinaryIO) -> list[bytes]:
    return [read_bulk(stream) + stream.readline().strip() for _ in range(int(stream.readline()[1:]))]
