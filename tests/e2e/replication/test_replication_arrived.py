"""What had arrived on a flow when its other end died is taken in before the link ends."""

import signal
import threading

import pytest

from conftest import skein_only
from support.replicas import caught_up, follow, frozen, linked, replication
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]

# One frame of records, the last of which may have come in part.
FRAME = 256 << 10


@pytest.fixture
def make(make_node):
    return lambda **directives: make_node(**{"cluster_enabled": "no", "appendonly": "no", **directives})


def unread(local=0, remote=0):
    """Bytes that wait in the kernel at the ends of connections with this port here, or there."""
    waiting = 0
    with open("/proc/net/tcp", encoding="ascii") as file:
        for line in file.readlines()[1:]:
            words = line.split()
            here, there = (int(words[at].rsplit(":", 1)[1], 16) for at in (1, 2))
            if words[3] != "0A" and local in (0, here) and remote in (0, there):
                waiting += int(words[4].split(":")[1], 16)
    return waiting


def settled(figure, times=10):
    """The figure once it has been the same, and not 0, so many times."""
    seen = []

    def stands():
        seen.append(figure())
        return seen[-1] > 0 and len(seen) > times and len(set(seen[-times:])) == 1

    await_that(stands, lambda: "it never settles: %s" % seen[-20:])
    return seen[-1]


def fill(node, megabytes):
    with node.client(timeout=30) as client:
        for start in range(megabytes):
            client.pipeline([("SET", "key:%d:%d" % (start, k), "v" * 10000) for k in range(100)])


@pytest.mark.parametrize("stopped_for", [0, 3], ids=["briefly", "beyond repl-timeout"])
def test_records_that_had_arrived_are_applied(make, stopped_for):
    primary, replica = make(rdbcompression="no").start(), make(repl_timeout=2 if stopped_for else 60).start()
    # What the replica has read at full speed makes the kernel's room for it large.
    fill(primary, 30)
    follow(replica, primary)
    fill(primary, 30)
    caught_up(primary, replica)
    with frozen(replica):
        before = int(replication(primary)["master_repl_offset"])
        fill(primary, 8)
        settled(lambda: unread(remote=primary.port))
        primary.kill()
        arrived = settled(lambda: unread(remote=primary.port))
        assert arrived > 2 * FRAME, "too little to show anything"
        threading.Event().wait(stopped_for)
    await_that(lambda: not linked(replica))
    applied = int(replication(replica)["master_repl_offset"]) - before
    assert applied >= arrived - FRAME - arrived // 1000, "%d of %d bytes" % (applied, arrived)


def test_an_acknowledgement_that_had_arrived_counts(make):
    primary, replica = make().start(), make().start()
    follow(replica, primary)
    for value in range(5):
        with primary.client(timeout=30) as client:
            with frozen(replica):
                client.send("SET", "a", value)
                client.send("WAIT", 1, 0)
                assert client.reply() == b"OK"
                settled(lambda: unread(remote=primary.port))
                primary.freeze()
            try:
                # The replica acknowledges every second, so the next acknowledgement includes the write.
                await_that(lambda: replica.call("GET", "a") == b"%d" % value)
                before = unread(local=primary.port)
                await_that(lambda: unread(local=primary.port) > before + 8)
                replica.kill()
            finally:
                primary.process.send_signal(signal.SIGCONT)
            assert client.reply() == 1
        replica.start()
        follow(replica, primary)
