"""What a primary with write-commit in-sync waits for while other nodes still have another mode."""

import signal

import pytest

from conftest import skein_only
from support import harness
from support.quorum import PATIENT, MakeNode, await_state, form
from support.replicas import caught_up
from support.waits import await_that

pytestmark = skein_only


def replica_catches_up(primary: harness.Node, replica: harness.Node) -> None:
    await_that(lambda: primary.call("SET", "key", "old"), primary.log_text)
    caught_up(primary, replica)


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_a_primary_that_leaves_replica_mode_still_waits(make_node: MakeNode, appendonly: str) -> None:
    primary, replica = form(make_node, 1, 1, write_commit="replica", **PATIENT)
    primary.call("CONFIG", "SET", "write-commit", "in-sync")
    primary.call("CONFIG", "SET", "appendonly", appendonly)
    await_state([primary], "starting")
    replica_catches_up(primary, replica)
    replica.freeze()
    with primary.client() as client:
        client.send("SET", "key", "new")
        assert not client.readable(0.3)
        replica.process.send_signal(signal.SIGCONT)
        assert client.reply() == b"OK"


def test_a_frozen_replica_does_not_stop_a_primary_without_the_directive(make_node: MakeNode) -> None:
    """This is the state of an upgrade from a cluster that waited for no replica."""
    primary, replica = form(make_node, 1, 1, write_commit="memory", **PATIENT)
    replica.terminate()
    primary.terminate()
    del primary.directives["write_commit"]
    primary.start()
    replica.start()
    await_state([primary], "starting")
    replica_catches_up(primary, replica)
    replica.freeze()
    assert primary.call("SET", "key", "new") == b"OK"
    replica.process.send_signal(signal.SIGCONT)
