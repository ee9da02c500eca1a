"""A relay for replication only, which can stall single flows and stop a full synchronization at a chosen frame.

Local nodes announce the relay's port as their client port. The bus and the harness's clients connect directly.
node/replication/PROTOCOL.md describes what passes through it.
"""

import contextlib
import dataclasses
import enum
import functools
import io
import socket
import struct
import threading
from typing import BinaryIO, Iterator, Sequence

from needs import Need
from node import Address, Node
from targets import net
from targets.tcp_proxy import Chunks, Filters, Link, TcpProxy

_HEADER = struct.Struct("<II8x")  # the size of the payload, and the type
SNAPSHOT, END_OF_SNAPSHOT, ACKNOWLEDGEMENT = 2, 3, 16


class Point(enum.Enum):
    """How much of a full synchronization a replica has received for one storage shard."""

    START = enum.auto()  # the reply that announces it
    MIDDLE = enum.auto()  # the first frame of the snapshot, which has more
    END = enum.auto()  # the snapshot, without the frame that ends it
    COMPLETE = enum.auto()  # that frame too, but no later record


class Direction(enum.Enum):
    RECORDS = "records"  # and everything else that the primary sends
    ACKS = "acknowledgements"  # and everything else that the replica sends


@dataclasses.dataclass(frozen=True)
class Stall:
    """One direction of one flow. The replica's flows from other nodes are not affected."""

    primary: Address
    replica: str  # its node ID
    shard: int
    direction: Direction


@dataclasses.dataclass(eq=False)
class Flow:
    link: Link
    primary: Address
    replica: str = ""  # its node ID
    shard: int = 0
    held_at: Point | None = None
    snapshot_lsn: int | None = None
    acknowledged: bool = False  # the replica has acknowledged the snapshot
    challenged: bool = False  # the replica has to prove that it knows cluster-secret
    proxy_link: bool = False  # it is no flow, and passes unchanged


class Relay(net.Loopback):
    OFFERS = frozenset({Need.RECOVERY})
    ANNOUNCED_PORT = net.PORT + 1

    def __init__(self) -> None:
        super().__init__()
        self._proxies: list[TcpProxy] = []
        self._changed = threading.Condition()  # guards the following
        self._flows: set[Flow] = set()
        self._blocked: set[str] = set()
        self._holds: dict[tuple[str, int], Point] = {}  # by replica and storage shard
        self._stalls: dict[Stall, bool] = {}  # whether each has held a message back

    def place(self, node: Node) -> None:
        super().place(node)
        self._proxies.append(TcpProxy(node.address, functools.partial(self._admit, node.address),
                                      (node.address[0], self.ANNOUNCED_PORT)))

    def block(self, *replicas: Node) -> None:
        """Closes their flows, and lets new ones wait. Frames that were held back never arrive."""
        with self._changed:
            self._blocked.update(node.id for node in replicas)
            for flow in [flow for flow in self._flows if flow.replica in self._blocked]:
                self._end(flow)

    def hold(self, replica: Node, points: Sequence[Point]) -> None:
        """Unblocks the replica, and lets its full synchronization proceed to a point for each storage shard."""
        with self._changed:
            self._holds.update({(replica.id, shard): point for shard, point in enumerate(points)})
            self._blocked.discard(replica.id)
            self._changed.notify_all()

    def held(self, replica: Node) -> dict[int, Flow]:
        """The flows that have reached their points, by storage shard."""
        with self._changed:
            return {flow.shard: flow for flow in self._flows if flow.replica == replica.id and self._is_held(flow)}

    def stall(self, stalls: Sequence[Stall]) -> None:
        """The connections stay open, and their messages wait for heal(). This also applies after a reconnection."""
        with self._changed:
            self._stalls.update(dict.fromkeys(stalls, False))

    def has_stalled(self, stalls: Sequence[Stall]) -> bool:
        with self._changed:
            return all(self._stalls.get(stall) for stall in stalls)

    def heal(self) -> None:
        with self._changed:
            self._blocked.clear()
            self._holds.clear()
            self._stalls.clear()
            self._changed.notify_all()

    def close(self) -> None:
        self.heal()
        for proxy in self._proxies:
            proxy.close()

    def _is_held(self, flow: Flow) -> bool:
        return flow.held_at is not None and self._holds.get((flow.replica, flow.shard)) is flow.held_at

    def _end(self, flow: Flow) -> None:
        with self._changed:
            flow.link.close()
            self._flows.discard(flow)
            self._changed.notify_all()

    def _admit(self, primary: Address, link: Link) -> Filters:
        flow = Flow(link, primary)
        return (functools.partial(self._carry, flow, Direction.ACKS),
                functools.partial(self._carry, flow, Direction.RECORDS))

    def _carry(self, flow: Flow, direction: Direction, source: socket.socket) -> Chunks:
        messages = self._from_primary if direction is Direction.RECORDS else self._from_replica
        with self._changed:
            if not flow.link.closed:  # The other direction may have ended already.
                self._flows.add(flow)
        try:
            with contextlib.suppress(ValueError), source.makefile("rb") as stream:
                for message in messages(flow, stream):
                    self._wait_while_stalled(flow, direction)
                    yield message
        finally:
            self._end(flow)

    def _wait_while_stalled(self, flow: Flow, direction: Direction) -> None:
        with self._changed:
            stall = Stall(flow.primary, flow.replica, flow.shard, direction)
            if stall in self._stalls:
                self._stalls[stall] = True
                self._changed.wait_for(lambda: stall not in self._stalls or flow not in self._flows)

    def _from_replica(self, flow: Flow, stream: io.BufferedReader) -> Iterator[bytes]:
        while not flow.replica:
            command, words = _command(stream)
            if words[0].upper() == b"LOGSYNC":
                with self._changed:
                    flow.replica, flow.shard = words[2].decode(), int(words[5].split(b"/")[0])
                    self._changed.wait_for(lambda: flow.replica not in self._blocked or flow not in self._flows)
            flow.proxy_link = words[0] == b"PROXYLINK"
            yield command
            if flow.proxy_link:
                yield from _bytes(stream)
        if stream.peek(1) and flow.challenged:
            yield _command(stream)[0]
        for kind, frame in _frames(stream):
            if kind == ACKNOWLEDGEMENT and flow.snapshot_lsn is not None:
                flow.acknowledged |= _lsn(frame) >= flow.snapshot_lsn
            yield frame

    def _from_primary(self, flow: Flow, stream: io.BufferedReader) -> Iterator[bytes]:
        for line in stream:
            flow.challenged |= line.startswith(b"+CHALLENGE ")
            yield line
            if flow.proxy_link:
                yield from _bytes(stream)
            if line.startswith(b"+FULL "):
                yield from self._snapshot(flow, stream)
            if line.startswith((b"+FULL ", b"+CONTINUE ")):
                yield from (frame for _, frame in _frames(stream))

    def _snapshot(self, flow: Flow, stream: BinaryIO) -> Iterator[bytes]:
        self._reach(flow, Point.START)
        begun = False
        for kind, frame in _frames(stream):
            if kind == END_OF_SNAPSHOT:
                self._reach(flow, Point.END)
                flow.snapshot_lsn = _lsn(frame)
                yield frame
                self._reach(flow, Point.COMPLETE)
                return
            if kind == SNAPSHOT and begun:
                self._reach(flow, Point.MIDDLE)
            begun |= kind == SNAPSHOT
            yield frame

    def _reach(self, flow: Flow, point: Point) -> None:
        with self._changed:
            flow.held_at = point
            self._changed.wait_for(lambda: not self._is_held(flow) or flow not in self._flows)
            flow.held_at = None


def _command(stream: BinaryIO) -> tuple[bytes, list[bytes]]:
    """The bytes and the arguments of a RESP command. Raises ValueError at the end of the stream."""
    parts = [stream.readline()]
    for _ in range(int(parts[0][1:])):
        parts.append(stream.readline())
        parts.append(stream.read(int(parts[-1][1:]) + 2))
    return b"".join(parts), [part[:-2] for part in parts[2::2]]


def _bytes(stream: io.BufferedReader) -> Iterator[bytes]:
    while data := stream.read1():
        yield data


def _frames(stream: BinaryIO) -> Iterator[tuple[int, bytes]]:
    while len(header := stream.read(_HEADER.size)) == _HEADER.size:
        size, kind = _HEADER.unpack(header)
        yield kind, header + stream.read(size)


def _lsn(frame: bytes) -> int:
    return int.from_bytes(frame[_HEADER.size:_HEADER.size + 8], "little")
