"""The Pub/Sub load: a publisher and a subscriber on every node. judge/delivery.py checks what they record."""

import concurrent.futures
import contextlib
import itertools
import random
import threading
import time
from typing import Callable, Sequence

import resp
from errors import NO_ANSWER
from fleet import Fleet
from judge import delivery
from judge.history import Finding
from node import Node

SCRIPT = "return redis.call('PUBLISH', ARGV[1], ARGV[2])"


def is_current_primary(client: resp.Client) -> bool:
    """In an unsharded cluster. ROLE still says master until a replaced primary has saved its new role."""
    return any(b"myself" in line and line.endswith(b" 0-16383")
               for line in client.call("CLUSTER", "NODES").splitlines())


class Messaging:
    """Subscribers keep reading after stop(), until close(), because messages may still be on their way."""

    interval = 0.02  # seconds between two messages of a publisher
    channel_seconds = 0.5  # then publishers turn to a new channel, and subscribers follow a little later
    scripts = True  # whether a script publishes every fifth message

    def __init__(self, fleet: Fleet, prefix: str, seed: int, spares: Sequence[Node] = ()) -> None:
        """The `spares` may join the cluster later."""
        self._fleet, self._prefix, self._seed = fleet, prefix, seed
        self._ids = {node: "" for node in spares} | {node: node.id for node in fleet.data_nodes}
        self._lock = threading.Lock()  # for the two lists
        self._publishers: list[delivery.Publisher] = []
        self._subscribers: list[delivery.Subscriber] = []
        self._connected: dict[Node, delivery.Subscriber] = {}  # each entry is changed by one thread
        self._stop, self._closed = threading.Event(), threading.Event()
        self._threads = concurrent.futures.ThreadPoolExecutor(2 * len(self._ids))
        self._running: list[concurrent.futures.Future[None]] = []

    def start(self) -> None:
        for node in self._ids:
            for client in (self._publish, self._subscribe):
                self._running.append(self._threads.submit(self._reconnecting, node, client))

    def admit_members(self) -> None:
        """Sends clients also to the nodes that have joined meanwhile. The cluster must be healthy."""
        self._ids.update({node: node.id for node in self._fleet.data_nodes})

    def stop(self) -> None:
        self._stop.set()

    def close(self) -> None:
        """Raises what a client has died of."""
        self._stop.set()
        self._closed.set()
        self._threads.shutdown()
        for client in self._running:
            client.result()

    def check(self) -> list[Finding]:
        running = {node.info("server")["run_id"] for node in self._fleet.data_nodes}
        with self._lock:
            for publisher in self._publishers:
                publisher.survived = publisher.run_id in running
            for one in self._subscribers:
                one.survived = one.run_id in running and any(one is other for other in list(self._connected.values()))
            if not any(one.received for one in self._subscribers):
                return [Finding("message lost", "", "no subscriber has received anything")]
            return delivery.check(self._publishers, self._subscribers)

    def _channel(self) -> str:
        return "%schannel:%d" % (self._prefix, time.monotonic() / self.channel_seconds)

    def _connect(self, node: Node) -> resp.Client:
        return node.client()

    def _reconnecting(self, node: Node, run: Callable[[Node, resp.Client, str], None]) -> None:
        while not self._stop.wait(max(self.interval, 0.05)):
            with contextlib.suppress(*NO_ANSWER), self._connect(node) as client:
                # A node that has lost its identity is not a member for a while.
                if node.call("CLUSTER", "MYID").decode() == self._ids[node]:
                    run(node, client, resp.fields(client.call("INFO", "server"))["run_id"])

    def _publish(self, node: Node, client: resp.Client, run_id: str) -> None:
        def passes_on() -> bool:
            return not self._fleet.unsharded or is_current_primary(client)

        if not passes_on():
            return
        record = delivery.Publisher(str(node), run_id)
        with self._lock:
            index = len(self._publishers)
            self._publishers.append(record)
        for number in itertools.count():
            if self._stop.wait(self.interval):
                return
            channel = topic = self._channel()
            if number % 3 == 0:
                channel, topic = "%spattern:%d" % (self._prefix, number), self._prefix + "pattern:*"
            command = ("EVAL", SCRIPT, 0) if self.scripts and number % 5 == 0 else ("PUBLISH",)
            began, promised = time.monotonic(), False
            try:
                with contextlib.suppress(resp.Error):  # a node that cannot serve keys may refuse scripts
                    client.call(*command, channel, "%d %d" % (index, number))
                    promised = passes_on()
            finally:
                with self._lock:
                    record.messages.append(delivery.Published(began, topic, promised))

    def _subscribe(self, node: Node, client: resp.Client, run_id: str) -> None:
        record = self._connected[node] = delivery.Subscriber(str(node), run_id)
        with self._lock:
            self._subscribers.append(record)
        chance, due = random.Random("%d %s" % (self._seed, node)), 0.0
        try:
            client.send("PSUBSCRIBE", self._prefix + "pattern:*")
            while not self._closed.is_set():
                if time.monotonic() > due and not self._stop.is_set():
                    client.send("SUBSCRIBE", self._channel())
                    due = time.monotonic() + self.channel_seconds * chance.uniform(0.5, 1.5)
                if client.readable(max(self.interval, 0.05)):
                    self._note(record, client.reply())
        finally:
            del self._connected[node]

    def _note(self, record: delivery.Subscriber, reply: list[bytes]) -> None:
        with self._lock:
            if reply[0].endswith(b"subscribe"):
                record.confirmed.setdefault(reply[1].decode(), time.monotonic())
            else:
                index, number = map(int, reply[-1].split())
                record.received.setdefault(index, []).append(number)
