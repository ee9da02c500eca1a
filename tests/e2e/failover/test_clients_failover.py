"""Cluster clients of several languages, unchanged, writing and reading while primaries change."""


import pytest

from conftest import skein_only
from support.client_processes import CLIENTS, PATIENCE
from support.replicas import linked
from support.waits import await_that, happens_within

pytestmark = [skein_only, pytest.mark.slow]


def fail_over(primary, replica):
    """By hand; asked again where a slow machine has let it run out of time, which is no error either."""
    def done():
        return replica.call("ROLE")[0] == b"master" and linked(primary)

    for _ in range(5):
        if replica.call("ROLE")[0] == b"slave":
            assert replica.call("CLUSTER", "FAILOVER") == b"OK"
        if happens_within(done, 10):
            return
    raise AssertionError(replica.log_text()[-3000:])


def test_no_client_notices_a_failover_by_hand(groups):
    for index in (0, 1, 1, 2):
        primary, replica = groups.pair(index)
        fail_over(primary, replica)
        groups.await_work()
    groups.assert_nothing_seen()


# The group with the first slots keeps its primary in the next two: python3-redis 4.3 asks that one first where slots
# are, and once it is gone stumbles over its own copying of a lock, whatever server it talks to.
def test_no_client_notices_that_a_primary_ends(groups):
    for index in (1, 2):
        primary, replica = groups.pair(index)
        assert primary.terminate() == 0
        assert replica.call("ROLE")[0] == b"master", primary.log_text()[-3000:]
        groups.await_work()
        primary.start()
        await_that(lambda: linked(primary), lambda: primary.log_text()[-3000:], PATIENCE)
        groups.await_work()
    groups.assert_nothing_seen()


@pytest.mark.parametrize("groups", [(2000, CLIENTS)], indirect=True, ids=["2s"])
def test_every_client_gets_on_after_a_primary_has_died(groups):
    primary, replica = groups.pair(1)
    primary.kill()
    await_that(lambda: replica.call("ROLE")[0] == b"master", lambda: replica.log_text()[-3000:], PATIENCE)
    groups.await_work()
    # From here on nobody may notice anything, nor when the old one comes back.
    before = groups.errors()
    groups.await_work(50)
    primary.start()
    await_that(lambda: linked(primary), lambda: primary.log_text()[-3000:], PATIENCE)
    groups.await_work(50)
    assert groups.errors() == before, [(client.name, client.seen()) for client in groups.clients]
