"""Clients that append unique numbers to keys, so that a later write cannot hide the loss of an earlier one."""

import binascii
import collections
import itertools
import logging
import re
import threading
import time
import uuid
from typing import Any, Sequence

import resp
from routing import CONNECT_SECONDS, Access, Router

try:
    import redis.cluster

    # After losing a node, version 4.3.4 tries to copy the client and fails with "cannot pickle". Later ones do not.
    redis.cluster.RedisCluster.__deepcopy__ = lambda client, _: client
except ImportError:
    redis = None

SLOTS = 16384
PROBES = 6  # writers of one key each, spread evenly over the slots; they measure the pauses
SPREAD_KEYS = 200  # of each other writer
INTERVAL = 0.02
REPLY_SECONDS = 5
PATIENCE = 60  # seconds for the first write, for the last one, and for reading the keys back


class Writer(threading.Thread):
    """Writes until it is told to finish and one more write is acknowledged. Its results are read after that."""

    failures: tuple[type[Exception], ...] = (resp.Error, OSError)

    def __init__(self, keys: list[str], service: str, access: Access, reconnect: bool = False) -> None:
        super().__init__(daemon=True)
        self.acknowledged: dict[str, list[int]] = {key: [] for key in keys}
        self.errors: collections.Counter[str] = collections.Counter()
        self.pauses: dict[str, float] = {}  # the longest, by the pod that acknowledged the write before it
        self.writing, self.finish, self.finished = threading.Event(), threading.Event(), threading.Event()
        self.abandon = threading.Event()
        self._service, self._access, self._reconnect = service, access, reconnect
        self._router = Router(service, access, REPLY_SECONDS, REPLY_SECONDS if reconnect else CONNECT_SECONDS)

    def write(self, key: str, text: str) -> str:
        """Returns the pod that acknowledged it."""
        if self._reconnect:
            self._router.close()
        self._router.call("APPEND", key, text)
        return self._router.pod()

    def run(self) -> None:
        last, pod = 0.0, ""
        for number, key in enumerate(itertools.cycle(self.acknowledged)):
            if self.abandon.wait(INTERVAL):
                break
            final = self.finish.is_set()
            try:
                successor = self.write(key, "%d " % number)
            except self.failures as error:
                self.errors[re.sub(r"\d[\d.:]*", "N", "%s: %s" % (type(error).__name__, error))[:100]] += 1
                continue
            self.acknowledged[key].append(number)
            now = time.monotonic()
            if pod:
                self.pauses[pod] = max(self.pauses.get(pod, 0), now - last - INTERVAL)
            last, pod = now, successor
            self.writing.set()
            if final:
                self.finished.set()
                break
        self._router.close()


class LibraryWriter(Writer):
    """Uses redis-py with its own retries, as an application does."""

    failures = (Exception,)  # It also raises KeyError and IndexError while the topology changes.
    _client: Any = None

    def write(self, key: str, text: str) -> str:
        logging.getLogger("redis.cluster").setLevel(logging.CRITICAL)
        try:
            self._client = self._client or redis.cluster.RedisCluster(
                host=self._service, port=6379, username=self._access["user"], password=self._access["password"],
                socket_timeout=REPLY_SECONDS, socket_connect_timeout=1)
            self._client.append(key, text)
        except redis.exceptions.RedisClusterException:
            self._client = None  # Version 4 never recovers once all the nodes that it knows are gone.
            raise
        return ""


class SentinelWriter(Writer):
    failures = (Exception,)

    def __init__(self, keys: list[str], sentinels: list[str], access: Access) -> None:
        super().__init__(keys, "", access)
        options = {"username": access["user"], "password": access["password"], "socket_timeout": 1}
        self._client = redis.Sentinel([(host, 26379) for host in sentinels], sentinel_kwargs=options,
                                      **options).master_for("mymaster")

    def write(self, key: str, text: str) -> str:
        self._client.append(key, text)
        return ""


def key_near(prefix: str, slot: int) -> str:
    keys = ("%s:%d" % (prefix, number) for number in itertools.count())
    return next(key for key in keys if abs(binascii.crc_hqx(key.encode(), 0) % SLOTS - slot) < 100)


class Load:
    def __init__(self, service: str, access: Access, reconnect: bool, sentinels: list[str]) -> None:
        prefix = "load:" + uuid.uuid4().hex[:8]
        self._service = service
        self._probes = [Writer([key_near(prefix, SLOTS * (2 * index + 1) // (2 * PROBES))], service, access)
                        for index in range(PROBES)]
        spread = [["%s:%s:%d" % (prefix, name, number) for number in range(SPREAD_KEYS)] for name in "ab"]
        self._plain = [*self._probes, Writer(spread[0], service, access, reconnect)]
        self._library: list[Writer] = []
        if redis and not access["authority"]:
            self._library.append(SentinelWriter(spread[1], sentinels, access) if sentinels
                                 else LibraryWriter(spread[1], service, access))
        self._writers = [*self._plain, *self._library]

    def start(self) -> None:
        for writer in self._writers:
            writer.start()
        self._await([writer.writing for writer in self._writers], "start")

    def abandon(self) -> None:
        for writer in self._writers:
            writer.abandon.set()
        for writer in self._writers:
            writer.join()

    def finish(self, access: Access) -> dict[str, Any]:
        """Returns the fields of Report in ../release.py."""
        for writer in self._writers:
            writer.finish.set()
        self._await([writer.finished for writer in self._writers], "resume")
        acknowledged = {key: numbers for writer in self._writers for key, numbers in writer.acknowledged.items()}
        pods = sorted({pod for probe in self._probes for pod in probe.pauses})
        return {"writes": sum(map(len, acknowledged.values())), "lost": self._lost(acknowledged, access),
                "errors": errors_of(self._plain), "library_errors": errors_of(self._library),
                "pauses": {pod: round(max(probe.pauses.get(pod, 0) for probe in self._probes), 2) for pod in pods}}

    def _await(self, events: list[threading.Event], what: str) -> None:
        deadline = time.monotonic() + PATIENCE
        if not all(event.wait(max(0, deadline - time.monotonic())) for event in events):
            self.abandon()
            raise ConnectionError("writes did not %s within %d s: %s" % (what, PATIENCE, errors_of(self._writers)))

    def _lost(self, acknowledged: dict[str, list[int]], access: Access) -> dict[str, int]:
        router, lost = Router(self._service, access, REPLY_SECONDS), {}
        deadline = time.monotonic() + PATIENCE
        for key, numbers in acknowledged.items():
            if missing := set(numbers) - set(map(int, read(router, key, deadline).split())):
                lost[key] = len(missing)
        router.close()
        return lost


def read(router: Router, key: str, deadline: float) -> bytes:
    while True:
        try:
            return router.call("GET", key) or b""
        except (resp.Error, OSError):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.1)


def errors_of(writers: Sequence[Writer]) -> dict[str, int]:
    return dict(sum((writer.errors for writer in writers), collections.Counter()).most_common(8))
