"""A load generator that leaves the cores to the server: it sends deep pipelines that were encoded beforehand, wakes
once per pipeline, and has the kernel discard the replies. The replies to a pipeline must have a known length."""

import concurrent.futures
import contextlib
import multiprocessing
import random
import select
import socket
import struct
import time
from typing import NamedTuple, Sequence

import resp
from benchmarks import servers

DEPTH = 4000  # requests in a pipeline; with 1000, the generator takes twice the CPU time
CONNECTIONS = 16  # of each generator process
WARM_UP = 0.2  # the share of a run that does not count towards its rate
TIMEOUT = 60

_UNUSED = bytearray(1 << 20)  # recv_into() needs a buffer, but MSG_TRUNC does not write to it

Figures = dict[str, float]  # of one run


class Traffic(NamedTuple):
    pipelines: Sequence[bytes]
    reply_bytes: int  # of each pipeline


def discard(connection: socket.socket, size: int) -> None:
    """Waits for `size` bytes and drops them."""
    while size:
        try:
            dropped = connection.recv_into(_UNUSED, min(size, len(_UNUSED)), socket.MSG_TRUNC)
        except BlockingIOError:
            raise RuntimeError("unexpected replies: %d bytes did not arrive within %d s" % (size, TIMEOUT)) from None
        if not dropped:
            raise resp.Closed("the server closed the connection")
        size -= dropped


def _discard_pipeline(connection: socket.socket, size: int) -> None:
    """The kernel may report a socket as readable below SO_RCVLOWAT, which the rest of the replies would never reach."""
    left = size - connection.recv_into(_UNUSED, size, socket.MSG_TRUNC | socket.MSG_DONTWAIT)
    if left:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, 1)
        discard(connection, left)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, size)


def _connect(port: int) -> socket.socket:
    connection: socket.socket = resp.Client(port).socket
    connection.settimeout(None)  # Python's timeouts cost a poll() for each call.
    for option in socket.SO_RCVTIMEO, socket.SO_SNDTIMEO:
        connection.setsockopt(socket.SOL_SOCKET, option, struct.pack("ll", TIMEOUT, 0))
    return connection


def _check_no_reply_is_left(connection: socket.socket) -> None:
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, 1)
    connection.sendall(resp.encode("PING"))
    if (reply := connection.recv(200)) != b"+PONG\r\n":
        raise RuntimeError("unexpected replies: %r" % reply)


def send_once(server: servers.Server, traffic: Traffic) -> None:
    with _connect(server.port) as connection:
        for pipeline in traffic.pipelines:
            connection.sendall(pipeline)
            discard(connection, traffic.reply_bytes)
        _check_no_reply_is_left(connection)


class _Generated(NamedTuple):
    rate: float  # requests per second, after the warm-up
    requests: int  # including the warm-up
    cpu_seconds: float


def _exchange(poll: select.epoll, connections: dict[int, socket.socket], traffic: Traffic, seconds: float) -> int:
    """Keeps one pipeline in flight on each connection, then awaits the last replies. Returns the number of requests."""
    began = time.monotonic()
    for connection in connections.values():
        connection.sendall(random.choice(traffic.pipelines))
    sent, answered = len(connections), 0
    while answered < sent:
        ready = poll.poll(TIMEOUT, CONNECTIONS)
        if not ready:
            raise RuntimeError("the expected replies did not arrive within %d s" % TIMEOUT)
        for descriptor, _ in ready:
            _discard_pipeline(connections[descriptor], traffic.reply_bytes)
            answered += 1
            if time.monotonic() - began < seconds:
                connections[descriptor].sendall(random.choice(traffic.pipelines))
                sent += 1
    return answered * DEPTH


def _generate(ports: Sequence[int], traffic: Traffic, seconds: float) -> _Generated:
    cpu_before = time.process_time()
    with contextlib.ExitStack() as stack:
        poll = stack.enter_context(select.epoll())
        connections = {}
        for number in range(CONNECTIONS):
            connection = stack.enter_context(_connect(ports[number % len(ports)]))
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, traffic.reply_bytes)
            poll.register(connection, select.EPOLLIN)
            connections[connection.fileno()] = connection
        warm_up = _exchange(poll, connections, traffic, seconds * WARM_UP)
        began = time.monotonic()
        requests = _exchange(poll, connections, traffic, seconds * (1 - WARM_UP))
        rate = requests / (time.monotonic() - began)
        for connection in connections.values():
            _check_no_reply_is_left(connection)
    return _Generated(rate, warm_up + requests, time.process_time() - cpu_before)


_inherited: list[Traffic] = []  # Filled only in a generator process, which thus needs no copy of the pipelines.


def _generate_inherited(ports: Sequence[int], seconds: float) -> _Generated:
    return _generate(ports, _inherited[0], seconds)


def _generate_in(processes: int, ports: Sequence[int], traffic: Traffic, seconds: float) -> list[_Generated]:
    if processes == 1:
        return [_generate(ports, traffic, seconds)]
    with concurrent.futures.ProcessPoolExecutor(processes, multiprocessing.get_context("fork"),
                                                _inherited.append, (traffic,)) as pool:
        return list(pool.map(_generate_inherited, processes * [ports], processes * [seconds]))


def _lock_seconds_per_loop(some: Sequence[servers.Server]) -> float | None:
    counters = [server.info("stats").get("shard_lock_time_usec", "") for server in some]
    if not all(counters):
        return None
    return sum(map(int, counters)) / 1e6 / sum(len(server.info("loops")) for server in some)


def _counters(some: Sequence[servers.Server]) -> list[float]:
    """The loops' CPU seconds, and the commands under slot locks and under exclusive locks; 0 where not reported."""
    stats = [server.info("stats") for server in some]
    return [sum(server.cpu_by_thread().get("loop", 0) for server in some),
            *(sum(int(one.get(name, 0)) for one in stats)
              for name in ("slot_lock_commands", "exclusive_lock_commands"))]


def run(some: Sequence[servers.Server], traffic: Traffic, seconds: float, processes: int = 1) -> Figures:
    """Loads the servers together for about `seconds`. Raises if one of them has ever sent an error reply.

    `lock_share` is the share of the loops' elapsed time under shard locks. `exclusive_share` is the share of commands
    under an exclusive lock, and `ops_per_loop_second` the requests per CPU second of the loops. Each is absent if the
    servers do not report it.
    """
    counters = _counters(some)
    locked_before, cpu_before = _lock_seconds_per_loop(some), sum(server.cpu() for server in some)
    began = time.monotonic()
    try:
        rates, requests, cpu = zip(*_generate_in(processes, [server.port for server in some], traffic, seconds))
        took = time.monotonic() - began
    finally:  # Errors also explain replies of the wrong length.
        for server in some:
            errors = server.info("errorstats")
            errors.pop("errorstat_LOADING", None)  # answers to the readiness check
            if errors:
                commands = [name for name, counts in server.info("commandstats").items()
                            if "rejected_calls=0,failed_calls=0" not in counts]
                raise RuntimeError("%s answers with errors: %s, counted in %s" % (server.name, errors, commands))
    figures = {"ops_per_second": sum(rates), "requests": sum(requests), "generator_cores": sum(cpu) / took,
               "server_cores": (sum(server.cpu() for server in some) - cpu_before) / took}
    if locked_before is not None and (locked := _lock_seconds_per_loop(some)) is not None:
        figures["lock_share"] = (locked - locked_before) / took
    loop_seconds, slot, exclusive = (after - before for before, after in zip(counters, _counters(some)))
    if loop_seconds:
        figures["ops_per_loop_second"] = sum(requests) / loop_seconds
    if slot + exclusive:
        figures["exclusive_share"] = exclusive / (slot + exclusive)
    return figures
