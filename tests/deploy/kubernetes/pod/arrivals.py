"""Measures how long the Service of an unsharded cluster lags behind a failover."""

import contextlib
import threading
import time

import resp
from routing import CONNECT_SECONDS, Access, connect

INTERVAL = 0.02


class Arrivals(threading.Thread):
    """Writes to one address. Like most clients, it reconnects after a connection error, but not after READONLY."""

    def __init__(self, host: str, access: Access) -> None:
        super().__init__(daemon=True)
        self._host, self._access = host, access
        self.first: dict[str, float] = {}  # when each node first accepted a write, by ID
        self.finish = threading.Event()

    def run(self) -> None:
        while not self.finish.wait(INTERVAL):
            with (contextlib.suppress(OSError, resp.Error),
                  connect(self._host, self._access, 2 * CONNECT_SECONDS, CONNECT_SECONDS) as client):
                node = client.call("CLUSTER", "MYID").decode()
                while not self.finish.wait(INTERVAL):
                    with contextlib.suppress(resp.Error):
                        client.call("INCR", "arrivals")
                        self.first.setdefault(node, time.monotonic())
