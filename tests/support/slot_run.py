"""Runs the load of slot_load.py beside other activities, and records its history."""

import concurrent.futures
import contextlib
import dataclasses
import itertools
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

import resp
from support import harness, placement
from support.serial_order import Op
from support.slot_history import History
from support.slot_load import Keys, Load
from support.slot_steps import Step
from support.waits import poll_until

MIN_PIPELINES = 10  # of each client
MIN_ROUNDS = 2  # of each activity
TIMEOUT = 120
REPLICA = "replica"  # the name of the client that reads from a replica


def slot_of(step: Step) -> int:
    return harness.key_slot((step.body[0] if step.body else step).words[1])


class Run:
    """With two nodes, each has half of the clients. A redirected command is not repeated, and must have no effect."""

    def __init__(self, nodes: Sequence[harness.Node], keys: Keys) -> None:
        self.nodes, self.keys = nodes, keys
        self.now = itertools.count(1).__next__
        self._answers: list[tuple[Op | None, str, int, int, Step, Any]] = []
        self._messages: list[list[str]] = []
        self._pipelines = [0] * len(keys.twins)
        self._stop = threading.Event()

    def send(self, client: resp.Client, name: str, steps: Sequence[Step], instant: Op | None = None) -> None:
        """Sends a pipeline. Each step is an operation, unless all are to count as the one operation `instant`."""
        requests = [step.commands() for step in steps]
        sent = self.now()
        replies = iter(client.pipeline([words for request in requests for words in request]))
        answered = self.now()
        for step, request in zip(steps, requests):
            own = list(itertools.islice(replies, len(request)))
            errors = [reply for reply in own if isinstance(reply, resp.Error)]
            if not (len(self.nodes) > 1 and own[-1] in errors and errors[0].code == "MOVED"):
                self._answers.append((instant, name, sent, answered, step, errors[0] if errors else own[-1]))

    def send_to_owners(self, steps: Sequence[Step]) -> None:
        before = len(self._answers)
        for node in self.nodes:
            with node.client(TIMEOUT) as client:
                self.send(client, "test", steps)
        assert len(self._answers) == before + len(steps), "a slot does not have exactly one owner"

    def work(self, seed: int, seconds: float, activities: Sequence[Callable[[], None]]) -> None:
        """Runs the clients and repeats each activity for `seconds`, or longer if they have not done their minimum."""
        rounds = [0] * len(activities)

        def drive(number: int, client: resp.Client) -> None:
            load = Load(self.keys, seed, number, migrating=len(self.nodes) > 1)
            while not self._stop.is_set():
                self.send(client, "client%d" % number, load.pipeline())
                self._pipelines[number] += 1

        def repeat(number: int) -> None:
            while self._await_progress():
                activities[number]()
                rounds[number] += 1

        with contextlib.ExitStack() as stack:
            clients = [client for node in self.nodes for client in stack.enter_context(
                placement.spread_clients(node, len(self._pipelines) // len(self.nodes)))]
            subscribers = [stack.enter_context(self.nodes[0].client(TIMEOUT)) for _ in range(2)]
            for subscriber in subscribers:
                subscriber.call("SUBSCRIBE", "news")
            with concurrent.futures.ThreadPoolExecutor(len(clients) + len(activities)) as pool:
                tasks = [*(pool.submit(drive, *one) for one in enumerate(clients)),
                         *(pool.submit(repeat, number) for number in range(len(activities)))]
                end = time.monotonic() + seconds
                try:
                    poll_until(lambda: any(task.done() for task in tasks) or (
                        time.monotonic() > end and min(self._pipelines) >= MIN_PIPELINES and min(rounds) >= MIN_ROUNDS),
                        seconds + 2 * TIMEOUT, lambda: "pipelines: %s, rounds: %s" % (self._pipelines, rounds))
                finally:
                    self._stop.set()
            for task in tasks:
                task.result()
            self.nodes[0].call("PUBLISH", "news", "end")
            self._messages = [[frame[2].decode() for frame in iter(subscriber.reply, [b"message", b"news", b"end"])]
                              for subscriber in subscribers]

    def check(self) -> History:
        """A replica's reads and the primary's messages are checked separately, because concurrent transactions on
        different slots may deliver their messages in another order than that of their records."""
        if any(name == REPLICA for _, name, *_ in self._answers):
            self._history().check()
        history = self._history(omitted=REPLICA)
        history.check(self._messages)
        return history

    def _history(self, omitted: str = "") -> History:
        history = History()
        for instant, name, sent, answered, step, reply in self._answers:
            if name != omitted:
                op = instant or dataclasses.replace(step.describe(), client=name, sent=sent, answered=answered)
                step.enter(history, history.add(op), reply)
        return history

    def _await_progress(self) -> bool:
        """Lets the clients work between two rounds of an activity. Returns false at the end of the run."""
        goal = sum(self._pipelines) + len(self._pipelines)
        poll_until(lambda: self._stop.is_set() or sum(self._pipelines) >= goal, TIMEOUT, "the clients are stuck")
        return not self._stop.is_set()
