"""write-commit quorum: atomic migration, draining and balancing."""

import pytest

from conftest import skein_only
from support import clusters, harness, scaled, typed_keys
from support.balancing import await_status
from support.migrations import Appender, begin, ended, fill, move, stored
from support.quorum import SETTINGS, MakeNode, await_in_sync, await_state, await_writable, field, form, logs
from support.replicas import linked
from support.waits import await_that

pytestmark = skein_only
SLOT = harness.key_slot("b")


@pytest.mark.core
def test_slots_move_to_a_new_shard_and_survive_its_failover(make_node: MakeNode) -> None:
    source, target, replica = form(make_node, 1, 0, 2)
    replica.call("CLUSTER", "REPLICATE", target.node_id())
    await_that(lambda: linked(replica))
    content = fill(source, [SLOT, SLOT + 1], 100)
    move(source, target, SLOT, SLOT + 1)
    assert stored(source, [SLOT, SLOT + 1]) == 0
    target.kill()
    await_writable(replica)
    replica.call("DEL", "{b}writable")
    assert typed_keys.content(replica) == content
    move(replica, source, SLOT, SLOT + 1)
    assert typed_keys.content(source) == content
    # A shard without slots leaves the mode, so that its nodes are free.
    await_that(lambda: field(replica, "in_sync") == "0")


@pytest.mark.parametrize("lacks", ["its replica", "min-replicas-to-write"])
def test_slots_do_not_move_to_a_single_copy_by_accident(make_node: MakeNode, lacks: str) -> None:
    source, target, other = form(make_node, 1, 0, 2, repl_timeout=3)
    if lacks == "its replica":
        other.call("CLUSTER", "REPLICATE", target.node_id())
        await_that(lambda: linked(other) and target.call("CLUSTER", "REPLICAS", target.node_id()))
        other.kill()
    else:
        target.call("CONFIG", "SET", "min-replicas-to-write", 1)
    source.call("SET", "b", "kept")
    begin(source, target, SLOT, SLOT)
    job = ended(source)
    assert job["state"] == "failed" and ("has not caught up" if lacks == "its replica" else lacks) in job["message"]
    assert source.call("GET", "b") == b"kept"


@pytest.mark.slow
@pytest.mark.parametrize("victim", ["source", "target"])
def test_a_primary_dies_during_a_migration(make_node: MakeNode, victim: str) -> None:
    source, target, source_replica, target_replica = nodes = form(make_node, 2, 1, 1)
    target_replica.call("CLUSTER", "REPLICATE", target.node_id())
    await_in_sync(target, target_replica)
    appender = Appender(nodes, "b")
    appender.start()
    fill(source, [SLOT], 2000)
    begin(source, target, SLOT, SLOT)
    await_that(lambda: stored(target, [SLOT]))
    dead = source if victim == "source" else target
    dead.kill()
    appender.await_more()
    dead.start()
    await_in_sync(source, source_replica)
    await_in_sync(target, target_replica)
    await_that(lambda: sum(stored(node, [SLOT]) != 0 for node in nodes) == 2, lambda: logs(nodes))
    clusters.await_whole(nodes)
    appender.await_more()
    appender.check(next(node for node in nodes if SLOT in scaled.slots(node)))


@pytest.mark.slow
def test_a_cluster_grows_and_shrinks_by_itself(make_node: MakeNode) -> None:
    options = {**SETTINGS, "cluster_auto_balance": "yes", "cluster_auto_balance_delay": 0, "cluster_node_timeout": 5000}
    nodes = form(make_node, 2, 0, **options)
    scaled.fill(nodes)
    newcomer = make_node(**options).start()
    newcomer.call("CONFIG", "RESETSTAT")
    with scaled.counting(nodes[0]):
        newcomer.call("CLUSTER", "MEET", "127.0.0.1", nodes[0].port)
        scaled.await_even([*nodes, newcomer])
        await_status(nodes[0], joining_primaries="")
        await_state([*nodes, newcomer], "on")
        nodes[1].call("CLUSTER", "DRAIN", "NODE")
        nodes[1].call("CLUSTER", "DRAIN")
        await_status(nodes[1], state="drained", slots="0")
        scaled.await_even([nodes[0], newcomer])
    assert scaled.errors([*nodes, newcomer]) <= {"MOVED"}
    assert nodes[1].node_id() not in field(nodes[0], "voter_nodes") + field(newcomer, "voter_nodes")
