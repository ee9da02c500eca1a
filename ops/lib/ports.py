"""Which ports are free, and who holds one that is not."""

import collections
import contextlib
import glob
import os
import random
import socket

BUS_OFFSET = 10000
# Below the bus ports of ops/up and skein-chaos; with BUS_OFFSET added, below the ports of outgoing connections.
# Blocks have their own range, because the single ports of many test workers leave no long gaps.
SINGLES, BLOCKS = range(11000, 16000), range(16000, 17000)
MAX_RESERVATIONS = 200

_reservations: collections.deque[contextlib.ExitStack] = collections.deque()


def reserve(count: int = 1) -> int:
    """The first of `count` consecutive free ports whose bus ports are free too.

    No other call, in any process, returns them until this process exits or has made MAX_RESERVATIONS more
    reservations, so a server can start late or restart. The locks are abstract Unix sockets, which leave no files.
    """
    pool = SINGLES if count == 1 else BLOCKS
    for _ in range(1000):
        first = random.SystemRandom().randrange(pool.start, pool.stop - count + 1)
        wanted = range(first, first + count)
        with contextlib.ExitStack() as locks:
            try:
                for port in wanted:
                    locks.enter_context(socket.socket(socket.AF_UNIX)).bind("\0skein-port-%d" % port)
            except OSError:
                continue
            if all(is_free(port) and is_free(port + BUS_OFFSET) for port in wanted):
                _reservations.append(locks.pop_all())
                if len(_reservations) > MAX_RESERVATIONS:
                    _reservations.popleft().close()
                return first
    raise RuntimeError("no free port between %d and %d" % (pool.start, pool.stop))


def is_free(port, host="127.0.0.1"):
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((host, port))
        except OSError:
            return False
    return True


def holder(port):
    """"NAME (pid N)" of the process that listens there, or None if it cannot be seen."""
    inodes = set()
    for table in ("/proc/net/tcp", "/proc/net/tcp6"):
        try:
            with open(table, encoding="ascii") as file:
                rows = file.read().splitlines()[1:]
        except OSError:
            continue
        for row in rows:
            words = row.split()
            if words[3] == "0A" and int(words[1].rsplit(":", 1)[1], 16) == port:
                inodes.add("socket:[%s]" % words[9])
    if not inodes:
        return None
    for path in glob.glob("/proc/[0-9]*/fd/*"):
        try:
            if os.readlink(path) in inodes:
                pid = path.split("/")[2]
                with open("/proc/%s/comm" % pid, encoding="utf-8") as file:
                    return "%s (pid %s)" % (file.read().strip(), pid)
        except OSError:
            continue
    return None
