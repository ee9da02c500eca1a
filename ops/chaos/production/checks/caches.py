"""No value stays stale in the cache of a proxy-port client that uses CLIENT TRACKING.

The clients cache the lengths of the shared keys. The load only appends to those keys, so a cached length is stale if it
is below a length that the key's primary has reported.
"""

import concurrent.futures
import threading
from typing import Any

import resp
from ballast import at_owners
from errors import NO_ANSWER
from judge.history import Finding
from node import Node
from production.plugins import Check
from production.stage import Stage
from trials import lasting

STALE, EMPTY = "stale cache", "nothing cached"
_INTERVAL = 0.5
_TIMEOUT = 10


class Cache:
    """One thread fills it, and others may copy `lengths`."""

    def __init__(self, options: tuple[str, ...]) -> None:
        self.command = ("CLIENT", "TRACKING", "ON", *options)
        self.lengths: dict[str, int] = {}

    def refill(self, client: resp.Client, keys: list[str]) -> None:
        """Applies the invalidations that have arrived, and reads the missing keys in one pipeline."""
        missing = [key for key in keys if key not in self.lengths]
        client.send_raw(b"".join(resp.encode("STRLEN", key) for key in missing) + resp.encode("PING"))
        for key in missing:
            if isinstance(length := self.reply(client), int):
                self.lengths[key] = length
        self.reply(client)

    def reply(self, client: resp.Client) -> Any:
        """An error is returned instead of raised, because the connection and its cache outlast it."""
        try:
            while isinstance(message := client.reply(), list):
                for key in list(self.lengths) if message[1] is None else map(bytes.decode, message[1]):
                    self.lengths.pop(key, None)
        except resp.Error as error:
            return error
        return message

    def stale(self, least: dict[str, int]) -> list[str]:
        return [key for key, length in self.lengths.copy().items() if length < least[key]]


class Caches(Check):
    timed = (EMPTY,)

    def __init__(self, stage: Stage) -> None:
        super().__init__(stage)
        self._keys = [key.key for key in stage.load.shared.keys]
        modes: list[tuple[str, ...]] = [(), ("BCAST",)]
        self._caches: dict[Node, Cache] = {node: Cache(modes[(stage.trial.seed + index) % 2])
                                           for index, node in enumerate(stage.cluster.machines)}
        self._closed = threading.Event()
        self._threads = concurrent.futures.ThreadPoolExecutor(len(self._caches))
        self._running = [self._threads.submit(self._keep_filled, *pair) for pair in self._caches.items()]

    def after_step(self) -> list[Finding]:
        least: dict[str, int] = {}

        def look() -> list[Finding]:
            if not least:
                replies = at_owners(self.stage.fleet, [("STRLEN", key) for key in self._keys])
                least.update((command[1], length) for command, length in replies.items())
            return [Finding(STALE, key, "a client of %s has missed an invalidation after %s"
                            % (node, " ".join(self._caches[node].command)))
                    for node in self.stage.cluster.members for key in self._caches[node].stale(least)]

        # A client whose own node has vanished drops its cache only when its connection times out.
        return lasting(look, 2 * _TIMEOUT + 2 * self.stage.fleet.timeout)

    def judge(self, patience: float) -> list[Finding]:
        return lasting(self._unfilled, patience + _TIMEOUT) + self.after_step() if patience else []

    def close(self) -> None:
        self._closed.set()
        self._threads.shutdown()
        for client in self._running:
            client.result()

    def _unfilled(self) -> list[Finding]:
        return [Finding(EMPTY, str(node), "its tracking client cannot keep all keys, although nobody writes")
                for node in self.stage.cluster.members if len(self._caches[node].lengths) < len(self._keys)]

    def _keep_filled(self, node: Node, cache: Cache) -> None:
        while not self._closed.wait(_INTERVAL):
            try:
                with self.stage.cluster.connect(node, _TIMEOUT, proxy=True) as client:
                    client.call("HELLO", 3)
                    client.send(*cache.command)
                    tracks = cache.reply(client) == b"OK"
                    while tracks and not self._closed.wait(_INTERVAL):
                        cache.refill(client, self._keys)
            except NO_ANSWER:
                cache.lengths.clear()
