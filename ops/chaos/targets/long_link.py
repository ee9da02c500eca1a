"""Delays the packets that a router sends through a TUN device, and counts their bytes."""

import collections
import os
import select
import threading
import time

from targets import held_packets

DEVICE = "far"


class LongLink:
    """Creates the device in the network namespace of the calling thread. The owner routes packets to it."""

    def __init__(self, seconds: float) -> None:
        self.bytes = 0  # with IP and TCP headers
        self._seconds, self._device = seconds, held_packets.open_device(DEVICE)
        self._closed = threading.Event()
        self._thread = threading.Thread(target=self._carry)
        self._thread.start()

    def close(self) -> None:
        self._closed.set()
        self._thread.join()
        os.close(self._device)

    def _carry(self) -> None:
        flying: collections.deque[tuple[float, bytes]] = collections.deque(maxlen=held_packets.MAX_PACKETS)
        while not self._closed.is_set():
            wait = flying[0][0] - time.monotonic() if flying else 0.1
            if wait <= 0:
                os.write(self._device, flying.popleft()[1])
            elif select.select([self._device], [], [], wait)[0]:
                packet = os.read(self._device, 1 << 16)
                self.bytes += len(packet)
                flying.append((time.monotonic() + self._seconds, packet))
