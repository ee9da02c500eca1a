"""What tests of replication share: querying primaries and replicas, and writing to them."""

import contextlib
import signal
import threading
from typing import Any

import resp
from support import harness
from support.waits import await_that, await_thread


def replication(node: harness.Node) -> dict[str, str]:
    return node.info("replication")


def linked(node: harness.Node) -> bool:
    return replication(node).get("master_link_status") == "up"


def held_keys(node: harness.Node) -> int:
    """Like DBSIZE over all databases, but also for a replica that serves no reads yet."""
    return sum(int(line.split(",")[0].removeprefix("keys=")) for line in node.info("keyspace").values())


def follow(replica: harness.Node, primary: harness.Node) -> None:
    assert replica.call("REPLICAOF", "127.0.0.1", primary.port) == b"OK"
    await_that(lambda: linked(replica), lambda: "no link: %s\n%s" % (replication(replica), replica.log_text()[-2000:]))


def caught_up(primary: harness.Node, replica: harness.Node) -> None:
    def equal() -> bool:
        return replication(primary)["master_repl_offset"] == replication(replica)["master_repl_offset"]

    await_that(equal, lambda: "%s\n%s" % (replication(primary), replication(replica)))


def content(node: harness.Node) -> dict[bytes, tuple[Any, Any]]:
    """Everything in database 0, with expiries: what must be the same on both sides."""
    found: dict[bytes, tuple[Any, Any]] = {}
    with node.client() as client:
        cursor = 0
        while True:
            cursor, keys = client.call("SCAN", cursor, "COUNT", 1000)
            values = client.pipeline([("GET", key) for key in keys])
            times = client.pipeline([("PEXPIRETIME", key) for key in keys])
            found.update(zip(keys, zip(values, times)))
            cursor = int(cursor)
            if cursor == 0:
                return found


def same(primary: harness.Node, replica: harness.Node) -> None:
    caught_up(primary, replica)
    assert content(primary) == content(replica)


class Load(threading.Thread):
    """Writes to a node until it is stopped; a lost connection is made anew."""

    def __init__(self, node: harness.Node, size: int = 100) -> None:
        super().__init__(daemon=True)
        self.node, self.size, self.count = node, size, 0
        self.ended = threading.Event()
        self.start()

    def run(self) -> None:
        while not self.ended.is_set():
            try:
                with self.node.client() as client:
                    while not self.ended.is_set():
                        client.call("SET", "key:%d" % (self.count % 5000), ("%d:" % self.count).ljust(self.size, "x"))
                        client.call("INCR", "count")
                        if self.count % 7 == 0:
                            client.call("DEL", "key:%d" % (self.count * 13 % 5000))
                        if self.count % 11 == 0:
                            client.call("PEXPIRE", "key:%d" % (self.count % 5000), 300000)
                        self.count += 1
            except (OSError, resp.Error):
                self.ended.wait(0.01)

    def reach(self, count: int) -> None:
        goal = self.count + count
        await_that(lambda: self.count >= goal, "the load stands still")

    def stop(self) -> None:
        self.ended.set()
        await_thread(self)


def served(node):
    await_that(lambda: node.call("GET", "none") is None and node.call("SET", "none", "1") == b"OK" and
               node.call("DEL", "none") == 1, lambda: node.log_text()[-3000:])


@contextlib.contextmanager
def frozen(node):
    node.freeze()
    try:
        yield
    finally:
        node.process.send_signal(signal.SIGCONT)
