"""Holds packets back in a router, and delivers them later. They wait in the queue of a TUN device."""

import contextlib
import fcntl
import os
import pathlib
import struct

from errors import CannotRun

DEVICE = "held"
MAX_PACKETS = 20000
_TUNSETIFF = 0x400454CA
_IFF_TUN, _IFF_NO_PI = 0x0001, 0x1000


def open_device(device: str) -> int:
    """Creates a TUN device, and returns its descriptor."""
    try:
        queue = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    except OSError as error:
        raise CannotRun("holding packets back needs /dev/net/tun: %s" % error) from None
    fcntl.ioctl(queue, _TUNSETIFF, struct.pack("16sH22x", device.encode(), _IFF_TUN | _IFF_NO_PI))
    for name in ("all", device):  # The packets return through another device than their sender's.
        pathlib.Path("/proc/sys/net/ipv4/conf", name, "rp_filter").write_text("0", encoding="ascii")
    return queue


class HeldPackets:
    """Creates the device in the network namespace of the calling thread. The owner routes packets to it."""

    def __init__(self) -> None:
        self._queue = open_device(DEVICE)

    def deliver(self) -> int:
        """Hands the packets back to the router in their order, and returns their number."""
        count = 0
        with contextlib.suppress(BlockingIOError):
            while count < MAX_PACKETS:
                os.write(self._queue, os.read(self._queue, 1 << 16))
                count += 1
        return count

    def close(self) -> None:
        os.close(self._queue)
