"""A load generator that leaves the cores to the server: it sends deep pipelines that were encoded beforehand, wakes
once per pipeline, and has the kernel discard the replies. Every reply must have a known length."""

import contextlib
import random
import selectors
import socket
import time
from typing import Sequence

import resp

DEPTH = 1000  # requests in a pipeline
CONNECTIONS = 16
IN_FLIGHT = 2  # pipelines per connection, so that the server never waits for the client
TIMEOUT = 60

_UNUSED = bytearray(1 << 20)  # recv_into() needs a buffer, but MSG_TRUNC does not write to it


def encode_pipelines(words: Sequence[str], keys: int) -> list[bytes]:
    """Pipelines of one command, in which `__rand_int__` stands for a random number below `keys`."""
    form = resp.encode(*words).replace(b"__rand_int__", b"%012d")
    return [b"".join(form % random.randrange(keys) for _ in range(DEPTH))
            for _ in range(max(min(keys // DEPTH, 500), CONNECTIONS * IN_FLIGHT))]


def discard(connection: socket.socket, size: int) -> None:
    """Waits for `size` bytes and drops them."""
    while size:
        dropped = connection.recv_into(_UNUSED, min(size, len(_UNUSED)), socket.MSG_TRUNC)
        if not dropped:
            raise resp.Closed("the server closed the connection")
        size -= dropped


def _discard_pipeline(connection: socket.socket, size: int) -> None:
    """The kernel may report a socket as readable below SO_RCVLOWAT, which the rest of the replies would never reach."""
    left = size - connection.recv_into(_UNUSED, size, socket.MSG_TRUNC)
    if left:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, 1)
        discard(connection, left)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, size)


def run(port: int, pipelines: Sequence[bytes], reply_size: int, seconds: float) -> tuple[int, float]:
    """Sends for about `seconds`. Returns the number of requests answered, and the seconds that they took."""
    with contextlib.ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        clients = [stack.enter_context(resp.Client(port, timeout=TIMEOUT)) for _ in range(CONNECTIONS)]
        for client in clients:
            client.call("PING")
            client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, DEPTH * reply_size)
            selector.register(client.socket, selectors.EVENT_READ, client)
        sent = answered = 0
        began = time.perf_counter()
        for client in IN_FLIGHT * clients:
            client.send_raw(pipelines[sent % len(pipelines)])
            sent += 1
        while answered < sent:
            ready = selector.select(TIMEOUT)
            if not ready:
                raise RuntimeError("the server on port %d does not send the expected replies" % port)
            for key, _ in ready:
                _discard_pipeline(key.data.socket, DEPTH * reply_size)
                answered += 1
                if time.perf_counter() - began < seconds:
                    key.data.send_raw(pipelines[sent % len(pipelines)])
                    sent += 1
        took = time.perf_counter() - began
    return answered * DEPTH, took
