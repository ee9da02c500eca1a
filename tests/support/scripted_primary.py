"""A primary that sends what the test tells it to."""

import contextlib
import socket
from typing import Iterator

from support import harness
from support.replicas import linked, replication
from support.waits import TIMEOUT, await_that

EMPTY_RDB = b"REDIS0010\xff" + bytes(8)


def await_error(replica: harness.Node, text: str) -> None:
    await_that(lambda: text in replication(replica).get("flow0_error", ""), lambda: str(replication(replica)))


def await_stop(replica: harness.Node, text: str) -> None:
    await_error(replica, text)
    await_that(lambda: replication(replica)["replication_stopped"] == "1" and not linked(replica))
    assert [line for line in replica.log_text().splitlines() if line.startswith("E") and text in line]


@contextlib.contextmanager
def scripted_link(listener: socket.socket, reply: bytes,
                  valkey: bool = False) -> Iterator[tuple[socket.socket, list[bytes]]]:
    """Accepts a replica and answers its PSYNC with `reply`. Gives the connection and the arguments of PSYNC."""
    listener.settimeout(TIMEOUT)
    connection, _ = listener.accept()
    connection.settimeout(TIMEOUT)
    with connection, connection.makefile("rb") as lines:
        while True:
            words = [lines.read(int(lines.readline()[1:]) + 2)[:-2] for _ in range(int(lines.readline()[1:]))]
            if words[0] == b"PSYNC":
                break
            known = words[0] == b"REPLCONF" and (valkey or words[1] != b"version")
            connection.sendall(b"+OK\r\n" if known else b"-ERR unknown command\r\n")
        connection.sendall(reply)
        yield connection, words[1:]


def full_sync(rdb: bytes = EMPTY_RDB) -> bytes:
    return b"\n+FULLRESYNC %s 100\r\n\n$%d\r\n%s" % (b"a" * 40, len(rdb), rdb)
