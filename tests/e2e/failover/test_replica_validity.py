"""cluster-replica-validity-factor keeps a disconnected replica from being elected, until it has reconnected."""

import pytest

from conftest import skein_only
from support import harness
from support.lost_data import KEYS, Make, await_primary, shard, write
from support.quorum import cut_replication
from support.replicas import replication
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]


def outdated_shard(make_node: Make) -> tuple[harness.Node, harness.Node]:
    """Returns a paused primary and its replica, which lacks one key and has been disconnected for too long."""
    primary, replica, *_ = shard(make_node, 3, cluster_node_timeout=1000, cluster_replica_validity_factor=4)
    cut_replication(replica)
    await_that(lambda: int(replication(replica).get("master_link_down_since_seconds", 0)) > 5)
    write(primary, 1, "late")
    primary.call("CLIENT", "PAUSE", 600000, "ALL")
    return primary, replica


def test_a_replica_that_was_disconnected_for_too_long_is_not_elected(make_node: Make) -> None:
    primary, replica = outdated_shard(make_node)
    primary.freeze()
    replica.call("CONFIG", "SET", "masterauth", "")  # Connecting to the frozen primary does not count as contact.
    await_that(lambda: "older than cluster-replica-validity-factor" in replica.log_text(), replica.log_text)
    replica.await_state("fail")
    assert replication(replica)["role"] == "slave"
    primary.kill()


def test_a_replica_that_has_caught_up_with_a_paused_primary_is_elected(make_node: Make) -> None:
    primary, replica = outdated_shard(make_node)
    replica.call("CONFIG", "SET", "masterauth", "")
    await_that(lambda: replication(replica)["master_link_status"] == "up" and replica.call("DBSIZE") == KEYS + 1)
    primary.kill()
    await_primary(replica)
    assert replica.call("DBSIZE") == KEYS + 1
