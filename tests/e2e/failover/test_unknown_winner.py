"""A winner that dies before announcing its victory does not undo later writes."""

import signal

import pytest

from conftest import skein_only
from support import clusters, harness
from support.persistence import MakeNode
from support.replicas import linked, replication
from support.waits import await_that, happens_within

pytestmark = [skein_only, pytest.mark.slow]
KEY = "b"  # It belongs to the first primary.


def read_copy(replica: harness.Node) -> object:
    with replica.client() as client:
        return client.pipeline([("READONLY",), ("GET", KEY)])[1]


@pytest.mark.parametrize("point", ["reign.begun", "reign.durable"])
def test_an_unknown_winner_returns_as_a_replica(make_node: MakeNode, point: str) -> None:
    nodes = clusters.form([make_node(appendonly="yes", cluster_node_timeout=2000) for _ in range(4)], "PPP0")
    primary, voter, _, winner = nodes
    winner.terminate()
    winner.environment["SKEIN_KILL_AT"] = point
    winner.start()
    await_that(lambda: linked(winner))
    await_that(lambda: primary.call("SET", KEY, "old"))
    await_that(lambda: read_copy(winner) == b"old")
    clusters.await_voters(nodes)

    primary.kill()
    await_that(lambda: not winner.is_running(), winner.log_text)
    assert winner.wait() == -signal.SIGKILL
    won = int(voter.cluster_info()["cluster_current_epoch"])

    primary.start()
    await_that(lambda: primary.call("SET", KEY, "new"), primary.log_text)
    reelected = happens_within(lambda: int(primary.cluster_info()["cluster_my_epoch"]) > won, 30)

    del winner.environment["SKEIN_KILL_AT"]
    winner.start()
    await_that(lambda: linked(winner) or linked(primary), winner.log_text)
    serving = primary if replication(primary)["role"] == "master" else winner
    assert await_that(lambda: serving.call("GET", KEY)) == b"new"
    assert reelected and serving is primary
    await_that(lambda: read_copy(winner) == b"new")
