"""With slot locks and pauses at lock steps, one serial order explains replies, snapshots, counters and the log.

SERIAL_SEED repeats a load, though not the timing of its threads. SERIAL_SECONDS makes it longer.
"""

import collections
import dataclasses
import os
import random
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from conftest import skein_only
from support import clusters, harness, migrations, persistence, replicas
from support import slot_steps as steps
from support.persistence import MakeNode
from support.serial_order import Op
from support.slot_history import History
from support.slot_load import MOVING_SLOTS, Keys
from support.slot_run import REPLICA, TIMEOUT, Run, slot_of
from support.waits import poll_until

pytestmark = skein_only


@dataclasses.dataclass
class Scenario:
    cluster: bool = False
    shards: int = 1
    aof: bool = False
    replica: bool = False
    policy: str = ""
    saves: bool = False
    migrates: bool = False
    toggles: bool = False


QUICK = {
    "standalone-no-log": Scenario(saves=True),
    "standalone-aof-replica": Scenario(aof=True, replica=True),
    "standalone-allkeys-lru": Scenario(aof=True, policy="allkeys-lru"),
    "cluster1-toggle-rewrite": Scenario(cluster=True, aof=True, saves=True, toggles=True),
    "cluster4-volatile-lru": Scenario(cluster=True, shards=4, aof=True, policy="volatile-lru"),
    "cluster2-migration": Scenario(cluster=True, shards=2, aof=True, migrates=True),
}
FURTHER = {
    "standalone-replica-toggle": Scenario(replica=True, toggles=True),
    "standalone-volatile-lru-rewrite": Scenario(aof=True, replica=True, policy="volatile-lru", saves=True),
    "cluster1-migration-no-log": Scenario(cluster=True, migrates=True, toggles=True),
    "cluster4-aof-replica-rewrite": Scenario(cluster=True, shards=4, aof=True, replica=True, saves=True),
    "cluster4-allkeys-lru-no-log": Scenario(cluster=True, shards=4, policy="allkeys-lru"),
}


def cases() -> Iterator[Any]:
    for name, scenario in QUICK.items():
        yield pytest.param(scenario, 8, 1, id=name + "-8", marks=[pytest.mark.core] if scenario.replica else [])
    for name, scenario in (QUICK | FURTHER).items():
        yield pytest.param(scenario, 16, 6, id=name + "-16", marks=pytest.mark.slow)


def start(make_node: MakeNode, scenario: Scenario, loops: int) -> list[harness.Node]:
    """Returns the primary, followed by its replica or the other primary."""
    nodes = clusters.start(make_node(cluster_enabled="yes" if scenario.cluster else "no", client_loops=loops,
                                     storage_shards=scenario.shards, appendonly="yes" if scenario.aof else "no",
                                     enable_debug_command="yes", busy_reply_threshold=0, cluster_node_timeout=60_000,
                                     hz=100)
                           for _ in range(1 + (scenario.replica or scenario.migrates)))
    if scenario.cluster:
        clusters.form(nodes, "P0" if scenario.replica else "")
    elif scenario.replica:
        replicas.follow(nodes[1], nodes[0])
    return nodes


def stat(node: harness.Node, name: str) -> int:
    return int(node.info("stats")[name])


def keyspace(node: harness.Node, name: str) -> int:
    return int(dict(pair.split("=") for pair in node.info("keyspace").get("db0", name + "=0").split(","))[name])


class Activities:
    """What happens beside the load. Each activity has its own thread."""

    def __init__(self, scenario: Scenario, run: Run, nodes: list[harness.Node]) -> None:
        self._scenario, self._run, self._node, self._other = scenario, run, nodes[0], nodes[-1]
        self._route = list(nodes)
        self._snapshots: collections.deque[tuple[int, int, bytes]] = collections.deque(maxlen=2)

    def selected(self) -> list[Callable[[], None]]:
        scenario = self._scenario
        wanted = {self._serve_blocked_client: True, self._switch_active_expiry: True, self._save: scenario.saves,
                  self._migrate: scenario.migrates, self._toggle: scenario.toggles,
                  self._read_replica: scenario.replica and not scenario.cluster}
        return [activity for activity in wanted if wanted[activity]]

    def read_snapshots(self, make_node: MakeNode) -> None:
        """Each storage shard of a snapshot enters the history as one read, at some time during the save."""
        shards = self._scenario.shards
        for sent, answered, data in self._snapshots:
            reader = make_node(cluster_enabled="no", appendonly="no", client_loops=1)
            (reader.folder / "dump.rdb").write_bytes(data)
            reads = self._run.keys.read_all()
            with reader, reader.client(TIMEOUT) as client:
                for shard in range(shards):
                    name = "snapshot %d of storage shard %d" % (sent, shard)
                    self._run.send(client, name, [step for step in reads if slot_of(step) % shards == shard],
                                   Op(("BGSAVE",), (), name, sent, answered))

    def _call(self, *words: Any) -> Any:
        """The injected pauses delay this command as much as those of the load, by seconds on a busy machine."""
        with self._node.client(TIMEOUT) as client:
            return client.call(*words)

    def _serve_blocked_client(self) -> None:
        """Neither the pusher's next command nor the pops of the load get the element."""
        key = self._run.keys.awaited
        with self._node.client(TIMEOUT) as waiter, self._node.client(TIMEOUT) as pusher:
            number = waiter.call("CLIENT", "ID")
            waiter.send("BLPOP", key, 0)
            poll_until(lambda: b" flags=b " in pusher.call("CLIENT", "LIST", "ID", number), TIMEOUT)
            assert pusher.pipeline([("RPUSH", key, number), ("LPOP", key)]) == [1, None]
            assert waiter.reply() == [key.encode(), b"%d" % number]

    def _switch_active_expiry(self) -> None:
        """While it is off, commands find the expired keys."""
        self._call("DEBUG", "SET-ACTIVE-EXPIRE", self._run.now() % 2)

    def _toggle(self) -> None:
        enabled = self._call("CONFIG", "GET", "slot-locks")[1] == b"yes"
        self._call("CONFIG", "SET", "slot-locks", "no" if enabled else "yes")

    def _save(self) -> None:
        sent = self._run.now()
        self._call("BGSAVE")
        persistence.await_idle(self._node, TIMEOUT)
        self._snapshots.append((sent, self._run.now(), (self._node.folder / "dump.rdb").read_bytes()))
        if self._scenario.aof:
            self._call("BGREWRITEAOF")
            persistence.await_idle(self._node, TIMEOUT)
            assert self._node.info("persistence")["aof_last_bgrewrite_status"] == "ok"

    def _migrate(self) -> None:
        source, target = self._route
        migrations.move(source, target, *MOVING_SLOTS)
        migrations.ended(target)
        clusters.await_whole(self._route)
        self._route.reverse()

    def _read_replica(self) -> None:
        """A replica may lag, so its reads count as sent at time 0. They must still fit into the serial order."""
        with self._other.client(TIMEOUT) as client:
            instant = Op(("MGET", "*log"), (), REPLICA)
            self._run.send(client, REPLICA, [steps.read_logs(*(tag + "log" for tag in self._run.keys.tags))], instant)
            instant.answered = self._run.now()


def await_active_expiry(node: harness.Node, keys: Keys) -> None:
    """All keys and fields with short TTLs disappear although no command touches them."""
    lasting = [*(key for some in keys.lasting.values() for key in some),
               *(key for tag in keys.hot for key in keys.pair(tag, "renamed") if not keys.policy)]
    with node.client(TIMEOUT) as client:
        count = client.pipeline([("EXISTS", key) for key in lasting]).count(1)
    poll_until(lambda: (keyspace(node, "expires"), keyspace(node, "subexpiry")) == (count, 0),
               message=lambda: "%d keys have a long TTL, but INFO has %s" % (count, node.info("keyspace")))


def check_key_counts(node: harness.Node) -> None:
    with node.client(TIMEOUT) as client:
        cursor, found = client.call("SCAN", 0, "COUNT", 1000)
        while cursor != b"0":
            cursor, more = client.call("SCAN", cursor, "COUNT", 1000)
            found += more
        times = client.pipeline([("PTTL", key) for key in set(found)])
        assert client.call("DBSIZE") == keyspace(node, "keys") == len(times)
        assert keyspace(node, "expires") == len(times) - times.count(-1)


def check_removal_counts(node: harness.Node, history: History, keys: Keys) -> None:
    """Whatever was created and not deleted still exists, or was counted once as expired or evicted."""
    expired, evicted = stat(node, "expired_keys"), stat(node, "evicted_keys")
    assert expired > 0 and (evicted > 0) == bool(keys.policy)
    assert history.counts["cached"] == len(node.call("KEYS", "*cache:*")) + expired + evicted
    assert history.counts["fields"] == stat(node, "expired_subkeys")


@pytest.mark.parametrize("scenario, loops, seconds", cases())
def test_one_serial_order_under_slot_locks(make_node: MakeNode, scenario: Scenario, loops: int, seconds: int) -> None:
    seed = int(os.environ.get("SERIAL_SEED") or random.randrange(1 << 32))
    print("SERIAL_SEED=%d" % seed)
    nodes = start(make_node, scenario, loops)
    first, primaries = nodes[0], nodes[:1] if scenario.replica else nodes
    keys = Keys(scenario.cluster, scenario.shards, 2 * loops, scenario.policy)
    run = Run(primaries, keys)
    run.send_to_owners(keys.create())
    if scenario.replica:
        replicas.caught_up(*nodes)
    if scenario.policy:
        first.call("CONFIG", "SET", "maxmemory-policy", scenario.policy,
                   "maxmemory", first.info("memory")["mem_counted_for_evict"])
    for node in nodes:
        node.call("DEBUG", "LOCK-PAUSES", (4, 16, 64)[seed % 3])

    activities = Activities(scenario, run, nodes)
    before = {name: stat(first, name) for name in ("slot_lock_commands", "exclusive_lock_commands")}
    run.work(seed, float(os.environ.get("SERIAL_SECONDS", seconds)), activities.selected())
    shared, exclusive = (stat(first, name) - count for name, count in before.items())

    for node in nodes:
        node.call("DEBUG", "LOCK-PAUSES", 0)
        node.call("DEBUG", "SET-ACTIVE-EXPIRE", 1)
        node.call("CONFIG", "SET", "maxmemory", 0)
    run.send_to_owners(keys.read_all() + [steps.pop(tag + "queue", 1 << 30) for tag in keys.hot])
    activities.read_snapshots(make_node)
    history = run.check()
    assert keys.only_cache or history.counts["committed"] > 0

    for node in primaries:
        await_active_expiry(node, keys)
        check_key_counts(node)
    if not scenario.migrates:  # A key that expires during its migration can be counted on either node, or on both.
        check_removal_counts(first, history, keys)
    if scenario.replica:
        replicas.caught_up(*nodes)
        assert nodes[1].call("DEBUG", "DIGEST") == first.call("DEBUG", "DIGEST")
        assert stat(first, "sync_full") <= scenario.shards, "a second full synchronization can hide a damaged log"
        assert all(keyspace(nodes[1], name) == keyspace(first, name) for name in ("keys", "expires", "subexpiry"))
    for node in primaries if scenario.aof else ():
        digest = node.call("DEBUG", "DIGEST")
        node.kill()
        assert node.start().call("DEBUG", "DIGEST") == digest
    assert shared > (0.1 if scenario.toggles else 0.25) * (shared + exclusive), "too little ran under slot locks"
