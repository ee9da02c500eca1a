"""The only loop that writes sends the records of all storage shards, and gives the flows back when it has to."""

import contextlib
import pathlib
import signal
from collections.abc import Iterator

import pytest

import resp
from conftest import skein_only
from support import harness
from support.quorum import PATIENT, MakeNode, await_in_sync, await_value, field, form, logs
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
KEY = next(key for key in "abcdefgh" if harness.key_slot(key) % 2 == 1)  # Loop 1 is its home.
WRITES = 200


def wake_ups_of_home(primary: harness.Node) -> int:
    tasks = pathlib.Path("/proc/%d/task" % primary.process.pid).iterdir()
    (home,) = [task for task in tasks if (task / "comm").read_text("ascii") == "loop-1\n"]
    return int((home / "status").read_text("ascii").split("voluntary_ctxt_switches:")[1].split()[0])


def await_delegation(primary: harness.Node, writer: resp.Client) -> None:
    def home_sleeps() -> bool:
        before = wake_ups_of_home(primary)
        for _ in range(WRITES):
            writer.call("SET", KEY, "plain")
        return wake_ups_of_home(primary) - before < WRITES // 4
    await_that(home_sleeps, lambda: "writes still wake the home loop\n" + logs([primary]))


@contextlib.contextmanager
def delegated(make_node: MakeNode, **directives: object) -> Iterator[tuple[harness.Node, harness.Node, resp.Client]]:
    """Yields the primary, its replica and a client of loop 0."""
    primary, replica, _ = form(make_node, 1, 1, 1, write_commit="quorum-memory", **{**PATIENT, **directives})
    with primary.client(60) as writer:
        await_delegation(primary, writer)
        yield primary, replica, writer


@pytest.mark.core
def test_a_delegated_write_still_waits_for_the_replica(make_node: MakeNode) -> None:
    with delegated(make_node) as (primary, replica, writer):
        large = b"x" * (20 << 20)  # more than the delegate sends by itself
        writer.call("SET", KEY, large)
        await_delegation(primary, writer)
        replica.freeze()
        writer.send("SET", KEY, "waits")
        assert not writer.readable(0.5)
        replica.process.send_signal(signal.SIGCONT)
        assert writer.reply() == b"OK"
        assert field(primary, "in_sync") == "2"


@pytest.mark.core
def test_delegated_flows_survive_disconnections_another_log_and_a_failover(make_node: MakeNode) -> None:
    with delegated(make_node) as (primary, replica, writer):
        for node, command in ((replica, "CLIENT KILL TYPE master"), (primary, "CLIENT KILL TYPE replica"),
                              (primary, "CONFIG SET appendonly no")):
            node.call(*command.split())
            await_delegation(primary, writer)
        await_in_sync(primary, replica)
        writer.call("SET", KEY, "last")
        replica.call("CLUSTER", "FAILOVER")
        await_value(replica, KEY, b"last")
        await_in_sync(primary, replica)


def test_a_script_on_the_delegate_does_not_hold_up_other_loops(make_node: MakeNode) -> None:
    with delegated(make_node, busy_reply_threshold=600000) as (primary, _, writer):
        writer.send("EVAL", "#!lua flags=no-writes\nwhile true do end", 1, "b")
        assert not writer.readable(0.05)
        assert primary.call("SET", KEY, "other") == b"OK"
        primary.kill()
