"""What the tests of atomic migration share."""

import binascii
import contextlib
import functools
import itertools
import pathlib
import threading
from collections.abc import Iterable, Iterator
from typing import Any

import resp
from support import harness, typed_keys
from support.client_processes import CLIENTS, Client, Groups
from support.waits import await_that

ENDED = ("success", "failed", "cancelled")


@functools.cache
def all_tags() -> dict[int, str]:
    return {binascii.crc_hqx(b"%d" % number, 0) % harness.SLOTS: "{%d}" % number for number in range(110000)}


def tags_of(slots: Iterable[int]) -> list[str]:
    """A hash tag for each slot."""
    return [all_tags()[slot] for slot in slots]


def fill(node: harness.Node, slots: Iterable[int], count: int) -> dict[bytes, Any]:
    """Puts keys of every type into the slots; returns what the node holds then."""
    typed_keys.fill(node, [name + tag for name, tag in zip(typed_keys.names(count), itertools.cycle(tags_of(slots)))])
    return typed_keys.content(node)


def as_fields(words: list[Any]) -> dict[str, Any]:
    plain = [word.decode() if isinstance(word, bytes) else word for word in words]
    return dict(zip(plain[::2], plain[1::2]))


def jobs(node: harness.Node) -> list[dict[str, Any]]:
    return [as_fields(job) for job in node.call("CLUSTER", "GETSLOTMIGRATIONS")]


def begin(source: harness.Node, target: harness.Node, *ranges: int) -> None:
    assert source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", *ranges, "NODE", target.node_id()) == b"OK"


def ended(node: harness.Node) -> dict[str, Any]:
    """The newest job, once all have ended."""
    await_that(lambda: all(job["state"] in ENDED for job in jobs(node)),
               lambda: "%s\n%s" % (jobs(node), node.log_text()[-3000:]))
    return jobs(node)[0]


def move(source: harness.Node, target: harness.Node, *ranges: int) -> None:
    begin(source, target, *ranges)
    job = ended(source)
    assert (job["state"], job["message"]) == ("success", "")


def stored(node: harness.Node, slots: Iterable[int]) -> int:
    """Keys in these slots, those that clients cannot see included."""
    return sum(node.call("CLUSTER", "COUNTKEYSINSLOT", slot) for slot in slots)


@contextlib.contextmanager
def libraries_at_work(nodes: list[harness.Node], folder: pathlib.Path, key_by_key: bool = False) -> Iterator[Groups]:
    """python3-redis, ioredis and GLIDE write and read meanwhile, and must see no error."""
    with contextlib.ExitStack() as stack:
        groups = Groups(nodes, [stack.enter_context(contextlib.closing(Client(name, program, [nodes[0].port], folder)))
                                for name, program in CLIENTS.items()])
        groups.await_work()
        yield groups
        groups.await_work()
        for client in groups.clients:
            seen = client.seen()
            # After ASK, GLIDE now and then ends a command with a redirection. It does so against redis-server too.
            errors = [word for word in seen["words"] if not (key_by_key and client.name == "glide" and
                                                             ("Moved: " in word or "Ask: " in word))]
            assert (errors, seen["lost"]) == ([], []), client.name


class Appender(threading.Thread):
    """Pushes numbers onto a list, each once, at whichever node takes them."""

    def __init__(self, nodes: list[harness.Node], key: str) -> None:
        super().__init__(daemon=True)
        self.nodes, self.key = nodes, key
        self.acknowledged: list[int] = []
        self.over = threading.Event()

    def run(self) -> None:
        numbers = itertools.count()
        for node in itertools.cycle(self.nodes):
            with contextlib.suppress(OSError, resp.Error), node.client(timeout=1) as client:
                while not self.over.wait(0.001):
                    number = next(numbers)
                    client.call("RPUSH", self.key, number)
                    self.acknowledged.append(number)
            if self.over.wait(0.005):
                return

    def await_more(self) -> None:
        goal = len(self.acknowledged) + 10
        await_that(lambda: len(self.acknowledged) >= goal, "nobody takes writes")

    def check(self, owner: harness.Node) -> None:
        """Ends the writing. Nothing that was acknowledged is lost or out of order, and nothing is doubled."""
        self.over.set()
        self.join()
        found, wanted = [int(word) for word in owner.call("LRANGE", self.key, 0, -1)], set(self.acknowledged)
        assert len(found) == len(set(found))
        assert [number for number in found if number in wanted] == self.acknowledged
