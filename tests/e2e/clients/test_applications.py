"""A leaderboard of a million players, feeds and tags, each by a client library, on a cluster that loses a primary."""

import pytest

from conftest import skein_only
from support import harness, leaderboard
from support.client_processes import FOLDER, PATIENCE, Client
from support.replicas import caught_up, linked
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]

APPLICATIONS = {
    "leaderboard": ["/usr/bin/python3", leaderboard.__file__],
    "feeds": ["node", FOLDER / "js" / "applications.js", "feeds"],
    "tags": ["node", FOLDER / "js" / "applications.js", "tags"],
}


def enter_players(node):
    with node.client(timeout=60) as client:
        for first in range(0, leaderboard.PLAYERS, 10000):
            words = [word for n in range(first, first + 10000) for word in (n * 10, "player-%d" % n)]
            assert client.call("ZADD", leaderboard.KEY, *words) == 10000


@pytest.mark.parametrize("groups", [(2000, {})], indirect=True, ids=["2s"])
def test_applications_get_on_after_a_primary_has_died(groups, tmp_path):
    owner = harness.owner(groups.nodes[:3], leaderboard.KEY)
    primary, replica = groups.pair(groups.nodes.index(owner))
    enter_players(primary)
    caught_up(primary, replica)
    for name, program in APPLICATIONS.items():
        groups.clients.append(Client(name, program, [node.port for node in groups.nodes], tmp_path))
    groups.await_work(200)
    groups.assert_nothing_seen()
    primary.kill()
    await_that(lambda: replica.call("ROLE")[0] == b"master", lambda: replica.log_text()[-3000:], PATIENCE)
    groups.await_work(100)
    # The last writes before its end may have been with it alone. Nothing more is missing from here on.
    before = [client.seen() for client in groups.clients]
    primary.start()
    await_that(lambda: linked(primary), lambda: primary.log_text()[-3000:], PATIENCE)
    groups.await_work(100)
    for client, then in zip(groups.clients, before):
        now = client.seen()
        assert (now["errors"], now["lost"]) == (then["errors"], then["lost"]), client.name
    assert replica.call("ZCARD", leaderboard.KEY) == leaderboard.PLAYERS + leaderboard.WRITERS
