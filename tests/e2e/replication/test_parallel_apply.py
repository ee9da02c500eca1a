"""A replica that has fallen behind applies records on several loops, unless a client observes the changes."""

import pytest

from conftest import skein_only
from support import harness
from support.persistence import MakeNode
from support.replicas import frozen
from support.waits import poll_until

pytestmark = skein_only
KEYS = [b"key%d" % (number % 700) for number in range(6000)]


@pytest.fixture
def nodes(make_alone: MakeNode) -> list[harness.Node]:
    primary, replica = (make_alone(client_loops=4, enable_debug_command="yes").start() for _ in range(2))
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    poll_until(lambda: replica.info("replication")["master_link_status"] == "up")
    return [primary, replica]


def catch_up(primary: harness.Node, replica: harness.Node) -> None:
    with primary.client(60) as client:
        with frozen(replica):
            client.pipeline([("APPEND", key, number) for number, key in enumerate(KEYS)])
        assert client.call("WAIT", 1, 0) == 1
    assert replica.call("DEBUG", "DIGEST") == primary.call("DEBUG", "DIGEST")


def test_a_replica_catches_up_in_parallel(nodes: list[harness.Node]) -> None:
    catch_up(*nodes)
    assert int(nodes[1].info("stats")["parallel_applied_records"]) > 0


def test_a_subscriber_on_the_replica_misses_no_event(nodes: list[harness.Node]) -> None:
    with nodes[1].client() as subscriber:
        subscriber.call("CONFIG", "SET", "notify-keyspace-events", "EA")
        subscriber.call("SUBSCRIBE", "__keyevent@0__:append")
        catch_up(*nodes)
        assert [subscriber.reply()[2] for _ in KEYS] == KEYS
