"""Replicas inherit a key-by-key migration. tests/sim/key_migration_test.cc has the rarer orders of events."""

import contextlib
import os
import re
import signal
import subprocess
from collections.abc import Callable
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.clusters import join
from support.migrations import stored, tags_of
from support.quorum import cut_replication
from support.replicas import caught_up, linked
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
Make = Callable[..., harness.Node]
KEYS = ["%s%d" % (tags_of([0])[0], number) for number in range(200)]
SETTINGS = {"client_loops": 1, "storage_shards": 2, "appendonly": "yes", "enable_debug_command": "yes",
            "cluster_allow_replica_migration": "no"}


def marks(node: harness.Node) -> list[str]:
    return re.findall(r"\[(.*?)\]", node.call("CLUSTER", "NODES").decode())


class Reshard:
    """Slot 0 is to move from `source` to `target`, which are both [primary, replica]."""

    def __init__(self, make_node: Make, empty: bool = False, old: tuple[str, ...] = (), **directives: Any) -> None:
        self.make = lambda name: make_node(name, binary=os.environ["SKEIN_PREVIOUS_NODE"] if name in old else None,
                                           **{**SETTINGS, **directives})
        self.nodes = [self.make(name).start() for name in ("source", "second", "third" if empty else "target")]
        clusters.form(self.nodes)
        source, target = self.nodes[0], join(self.nodes, self.make("target")) if empty else self.nodes[2]
        self.source = [source, join(self.nodes, self.make("source-replica"), source)]
        self.target = [target, join(self.nodes, self.make("target-replica"), target)]
        clusters.await_voters(self.nodes, later_ms=0)
        source.call("MSET", *[word for key in KEYS for word in (key, key)])

    def tool(self, verb: str, *options: str) -> list[str]:
        return ["redis-cli", "--cluster", verb, "127.0.0.1:%d" % self.nodes[1].port, "--cluster-yes", *options]

    def move_half(self) -> None:
        source, target = self.source[0], self.target[0]
        target.call("CLUSTER", "SETSLOT", 0, "IMPORTING", source.node_id(), "TIMEOUT", 0)
        source.call("CLUSTER", "SETSLOT", 0, "MIGRATING", target.node_id(), "TIMEOUT", 0)
        source.call("MIGRATE", "127.0.0.1", target.port, "", 0, 5000, "KEYS", *KEYS[::2])
        caught_up(*self.source)
        caught_up(*self.target)

    def fail_over(self, shards: list[list[harness.Node]], crash: bool) -> None:
        for primary, replica in shards:
            if crash:
                primary.kill()
            else:
                replica.call("CLUSTER", "FAILOVER")
        for shard in shards:
            shard.reverse()
            await_that(lambda: shard[0].call("ROLE")[0] == b"master", shard[0].log_text)
        for _, replica in shards:
            if crash:
                replica.start()
            await_that(lambda: linked(replica), replica.log_text)

    def check_keys(self) -> None:
        clusters.await_whole(self.nodes)
        replies = subprocess.run(["redis-cli", "-c", "-p", str(self.nodes[1].port)], text=True, capture_output=True,
                                 input="".join("GET %s\n" % key for key in KEYS), timeout=60, check=True).stdout
        assert [line for line in replies.splitlines() if not line.startswith("->")] == KEYS

    def check_open(self) -> None:
        wanted = [["0->-" + self.target[0].node_id()]] * 2 + [["0-<-" + self.source[0].node_id()]] * 2
        await_that(lambda: [marks(node) for node in self.source + self.target] == wanted,
                   lambda: [marks(node) for node in self.source + self.target])
        self.check_keys()

    def finish(self) -> None:
        clusters.await_whole(self.nodes)
        harness.run(self.tool("fix"))
        self.check_keys()
        harness.run(self.tool("check"))


@pytest.mark.parametrize("crash", [True, False], ids=["crash", "manual"])
@pytest.mark.parametrize("sides, empty", [("source", False), ("target", False), ("source target", True)])
def test_a_failover_interrupts_redis_cli(make_node: Make, sides: str, empty: bool, crash: bool) -> None:
    reshard = Reshard(make_node, empty, write_commit="replica")
    source, target = reshard.source[0], reshard.target[0]
    # So many that the slot is still open at the failover.
    source.call("MSET", *[word for number in range(20000) for word in ("%s-%d" % (KEYS[0], number), 1)])
    command = reshard.tool("reshard", "--cluster-from", source.node_id(), "--cluster-to", target.node_id(),
                           "--cluster-slots", "1", "--cluster-pipeline", "1")
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as tool:
        try:
            await_that(lambda: any(b"-" not in key for key in target.call("CLUSTER", "GETKEYSINSLOT", 0, 20000)))
            reshard.fail_over([getattr(reshard, side) for side in sides.split()], crash)
        finally:
            tool.kill()
    reshard.check_open()
    reshard.finish()
    # redis-cli gives the slot to the side that has more keys.
    assert {stored(shard[0], [0]) for shard in (reshard.source, reshard.target)} == {0, 20000 + len(KEYS)}


def migrate(target: harness.Node, timeout: int, *options: str) -> tuple[Any, ...]:
    return ("MIGRATE", "127.0.0.1", target.port, "", 0, timeout, *options, "KEYS", KEYS[1])


@pytest.mark.core
def test_a_takeover_of_the_target_loses_no_moved_key(make_node: Make) -> None:
    reshard = Reshard(make_node, cluster_node_timeout=15000)
    reshard.move_half()
    target, replica = reshard.target
    cut_replication(replica)
    with reshard.source[0].client() as client:
        client.send(*migrate(target, 60000))
        await_that(lambda: stored(target, [0]) > len(KEYS) // 2)
        replica.call("CLUSTER", "FAILOVER", "TAKEOVER")
        reshard.target.reverse()
        await_that(lambda: linked(target), target.log_text)
        with contextlib.suppress(resp.Error):
            client.reply()
    reshard.check_open()


def test_migrate_waits_for_the_replicas_that_run(make_node: Make) -> None:
    reshard = Reshard(make_node, cluster_node_timeout=15000)
    reshard.move_half()
    source, (target, replica) = reshard.source[0], reshard.target
    cut_replication(replica)
    assert source.call(*migrate(target, 60000, "COPY")) == b"OK"
    with pytest.raises(resp.Error, match="IOERR .* Repeat the command with REPLACE"):
        source.call(*migrate(target, 1000, "REPLACE"))
    replica.call("CONFIG", "SET", "masterauth", "")
    assert source.call(*migrate(target, 60000, "REPLACE")) == b"OK"
    assert stored(replica, [0]) == len(KEYS) // 2 + 1

    cut_replication(replica)
    target.call("ACL", "SETUSER", "mover", "on", ">secret", "~*", "+select", "+restore-asking")
    assert source.call(*migrate(target, 60000, "AUTH2", "mover", "secret")[:-1], KEYS[3]) == b"OK"
    with source.client() as client:
        client.send(*migrate(target, 60000, "AUTH2", "default", "any")[:-1], KEYS[5])
        await_that(lambda: stored(target, [0]) == len(KEYS) // 2 + 3)
        replica.kill()
        assert client.reply() == b"OK"


def test_replicas_that_join_or_restart_midway(make_node: Make) -> None:
    reshard = Reshard(make_node)
    reshard.move_half()
    reshard.source[1] = join(reshard.nodes, reshard.make("late"), reshard.source[0])
    reshard.fail_over([reshard.source], crash=False)
    reshard.target[1].kill()
    reshard.target[1].start()
    await_that(lambda: linked(reshard.target[1]))
    reshard.fail_over([reshard.target], crash=True)
    reshard.check_open()
    reshard.finish()


def test_a_target_without_slots_restarts_without_its_data(make_node: Make) -> None:
    reshard = Reshard(make_node, empty=True, appendonly="no")
    reshard.move_half()
    reshard.target[0].kill()
    reshard.target[0].start()
    await_that(lambda: sum(map(linked, reshard.target)) == 1, reshard.target[1].log_text)
    reshard.target.sort(key=linked)
    reshard.check_open()


@pytest.mark.parametrize("replicas", ["up", "down"])
def test_the_target_claims_a_slot_that_only_the_source_was_told_to_assign(make_node: Make, replicas: str) -> None:
    reshard = Reshard(make_node)
    source, target = reshard.source[0], reshard.target[0]
    reshard.move_half()
    if replicas == "down":
        for _, replica in (reshard.source, reshard.target):
            replica.kill()
            reshard.nodes.remove(replica)
    source.call("MIGRATE", "127.0.0.1", target.port, "", 0, 5000, "KEYS", *KEYS[1::2])
    source.call("CLUSTER", "SETSLOT", 0, "NODE", target.node_id(), "TIMEOUT", 0)
    await_that(lambda: not any(map(marks, reshard.nodes)), lambda: [marks(node) for node in reshard.nodes])
    await_that(lambda: target.call("EXISTS", *KEYS) == len(KEYS))
    await_that(lambda: target.call("SET", KEYS[0], "new"))


def test_setslot_waits_for_a_connected_replica(make_node: Make) -> None:
    source, target = nodes = [make_node(cluster_node_timeout=60000) for _ in range(2)]
    clusters.form(nodes)
    replica = join(nodes, make_node(cluster_node_timeout=60000), source)
    command = ("CLUSTER", "SETSLOT", 0, "MIGRATING", target.node_id(), "TIMEOUT")
    replica.freeze()
    with pytest.raises(resp.Error, match="NOREPLICAS .*:%d" % replica.port):
        source.call(*command, 50)
    replica.process.send_signal(signal.SIGCONT)
    assert source.call(*command, 0) == b"OK"
    replica.kill()
    assert source.call("CLUSTER", "SETSLOT", 0, "STABLE", "TIMEOUT", 0) == b"OK"


@pytest.mark.upgrade
@pytest.mark.skipif("SKEIN_PREVIOUS_NODE" not in os.environ, reason="needs the previous release")
@pytest.mark.parametrize("old", [("second",), ("source", "target"), ("source-replica", "target-replica")], ids="+".join)
def test_with_the_previous_release(make_node: Make, old: tuple[str, ...]) -> None:
    reshard = Reshard(make_node, old=old)
    reshard.move_half()
    reshard.fail_over([reshard.source], crash=False)
    reshard.fail_over([reshard.target], crash=False)
    reshard.check_open()
    reshard.finish()
