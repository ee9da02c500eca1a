"""Eviction and expiry let clients through, and are fair across databases and storage shards."""

import itertools
import pathlib
import re
from collections.abc import Callable

import pytest

import sanitizers
from conftest import skein_only
from support import harness
from support.waits import poll_until

pytestmark = [skein_only, pytest.mark.core]
MakeNode = Callable[..., harness.Node]


def fill(node: harness.Node, tag: str, count: int, *options: object) -> None:
    script = "for i = ARGV[1], ARGV[1] + 999 do redis.call('SET', KEYS[1] .. i, unpack(ARGV, 2)) end"
    with node.client(timeout=60) as client:
        for first in range(0, count, 1000):
            client.call("EVAL", script, 1, "{%s}" % tag, first, "v" * 100, *options)


def used(node: harness.Node) -> int:
    return int(node.info("memory")["used_memory_dataset"])


def sleeps_and_cpu_ms(node: harness.Node) -> tuple[int, float]:
    """How often the node's loops have given up their cores, and for how long they have run."""
    tasks = pathlib.Path("/proc/%d/task" % node.process.pid).iterdir()
    loops = [task for task in tasks if (task / "comm").read_text().startswith("loop-")]
    status = "".join((task / "status").read_text() for task in loops)
    sleeps = sum(map(int, re.findall(r"^voluntary_ctxt_switches:\s+(\d+)", status, re.MULTILINE)))
    return sleeps, sum(int((task / "schedstat").read_text().split()[0]) for task in loops) / 1e6


def test_clients_are_served_while_a_lower_limit_is_reached(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", client_loops=1, maxmemory_policy="allkeys-lru").start()
    keys = 60000 if sanitizers.KIND or sanitizers.EMULATED else 360000
    fill(node, "a", keys)
    limit = used(node) // 10
    with node.client(timeout=60) as client:
        # The write starts the eviction. Each CONFIG SET takes a turn of the loop, however fast this client reads.
        lower = ["CONFIG", "SET", "maxmemory", limit]
        sizes = client.pipeline([lower, ["SET", "k", "v"], ["DBSIZE"]] * 3)[2::3]
        assert keys // 2 < sizes[-1] < keys
        # Eviction has ended when two turns see the same number of keys.
        poll_until(lambda: used(node) <= limit and client.call("DBSIZE") == client.call("DBSIZE"), 60)
        assert used(node) > limit * 0.8


@pytest.mark.parametrize("loops", [1, 4])
def test_eviction_stops_at_a_lowered_limit(make_node: MakeNode, loops: int) -> None:
    node = make_node(cluster_bootstrap="yes", client_loops=loops, storage_shards=loops, maxmemory_policy="allkeys-lru")
    node.start().await_state("ok")
    keys = 16000 if sanitizers.KIND or sanitizers.EMULATED else 60000
    with node.client(timeout=60) as client:
        # The limit falls at a different point of a time slice in each round.
        for part in (8, 7, 6, 5):
            client.call("CONFIG", "SET", "maxmemory", 0)
            for tag in {harness.key_slot(str(i)) % loops: str(i) for i in range(100)}.values():
                fill(node, tag, keys // loops)
            limit = used(node) // part
            client.call("CONFIG", "SET", "maxmemory", limit)
            poll_until(lambda: used(node) <= limit and client.call("DBSIZE") == client.call("DBSIZE"), 60)
            # The last keys of a storage shard can free a whole segment of its table.
            assert limit - used(node) < loops * 24_000


def test_a_command_on_all_storage_shards_is_served_while_all_loops_evict(make_node: MakeNode) -> None:
    node = make_node(cluster_bootstrap="yes", client_loops=8, storage_shards=8, maxmemory_policy="allkeys-lru",
                     maxmemory_samples=64)
    node.start().await_state("ok")
    keys = 64000 if sanitizers.KIND or sanitizers.EMULATED else 320000
    for tag in {harness.key_slot(str(i)) % 8: str(i) for i in range(100)}.values():
        fill(node, tag, keys // 8)
    with node.client(timeout=60) as client:
        client.call("CONFIG", "SET", "maxmemory", used(node) // 10)
        sizes, left = {keys}, harness.within(120)
        while min(sizes) > keys // 4 and left():
            sizes.add(client.call("DBSIZE"))
    # A slower machine evicts fewer keys between two answers, not more.
    steps = [after - before for before, after in itertools.pairwise(sorted(sizes))]
    assert min(sizes) <= keys // 4 and max(steps) < keys // 5, steps


@pytest.mark.skipif(bool(sanitizers.KIND or sanitizers.EMULATED), reason="a turn of a loop takes longer than its rest")
def test_loops_rest_between_time_slices_if_no_write_needs_the_eviction(make_node: MakeNode) -> None:
    node = make_node(cluster_bootstrap="yes", client_loops=3, storage_shards=3, maxmemory_policy="allkeys-lru",
                     maxmemory_samples=64)
    node.start().await_state("ok")
    for tag in {harness.key_slot(str(i)) % 3: str(i) for i in range(100)}.values():
        fill(node, tag, 60000)
    limit = used(node) // 10
    sleeps, cpu_ms = sleeps_and_cpu_ms(node)
    with node.client(timeout=60) as client:
        client.call("CONFIG", "SET", "maxmemory", limit)
        poll_until(lambda: client.call("DBSIZE") < 30000, 120, interval=0.2)
    later_sleeps, later_cpu_ms = sleeps_and_cpu_ms(node)
    # A time slice takes 0.5 ms, so a loop that rests after each one sleeps about twice for each millisecond of work.
    assert later_sleeps - sleeps > later_cpu_ms - cpu_ms > 0


@pytest.mark.parametrize("loops", (1, 2))
def test_random_eviction_takes_the_same_share_of_each_storage_shard(make_node: MakeNode, loops: int) -> None:
    node = make_node(cluster_bootstrap="yes", client_loops=loops, storage_shards=2, maxmemory_policy="allkeys-random")
    node.start().await_state("ok")
    counts = {"a": 40000, "b": 4000}
    for tag, count in counts.items():
        fill(node, tag, count)
    limit = used(node) // 2
    # With a limit, a write makes its loop publish its usage, which is otherwise up to a tick old.
    node.call("CONFIG", "SET", "maxmemory", limit * 4)
    for tag in counts:
        node.call("SET", tag, "v")
    node.call("CONFIG", "SET", "maxmemory", limit)
    poll_until(lambda: used(node) <= limit * 1.02, 60)
    for tag, count in counts.items():
        assert 0.3 < node.call("CLUSTER", "COUNTKEYSINSLOT", node.call("CLUSTER", "KEYSLOT", tag)) / count < 0.7


def test_a_large_database_does_not_delay_expiry_in_another(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no").start()
    fill(node, "session", 40000, "EX", 86400)
    with node.client() as client:
        client.pipeline([["SELECT", 1]] + [["SET", i, 1, "PX", 300] for i in range(1000)])
        poll_until(lambda: client.call("DBSIZE") == 0, 30)


def test_a_few_expired_keys_among_many_are_found_in_one_sweep(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", notify_keyspace_events="Ex").start()
    fill(node, "session", 40000, "EX", 86400)
    with node.client(timeout=60) as subscriber:
        subscriber.call("SUBSCRIBE", "__keyevent@0__:expired")
        fill(node, "first", 1000, "PX", 1)
        events = [subscriber.reply()[2]]
        fill(node, "later", 1000, "PX", 1)
        # Sampling would need more than a thousand ticks.
        poll_until(lambda: node.call("DBSIZE") == 40000, 30)
        events += [subscriber.reply()[2] for _ in range(1999)]
    assert len(set(events)) == 2000
