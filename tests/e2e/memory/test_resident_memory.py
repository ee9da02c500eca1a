"""Resident memory stays near maxmemory when value sizes change, and returns to the system after deletions."""

import itertools
import os
import pathlib
import random
import subprocess
from collections.abc import Callable

import pytest

import resp
import sanitizers
from conftest import skein_only
from support import clusters, harness, placement
from support.memory_use import memory_cgroup, peak
from support.waits import poll_until

pytestmark = [skein_only, pytest.mark.unsanitized, pytest.mark.slow]
MakeNode = Callable[..., harness.Node]
MIB = 1 << 20
CONSTANT = 96 * MIB  # of the bounds in docs/operating.md
PATIENCE = 300


def writer(node: harness.Node, size: int, total: int) -> "subprocess.Popen[bytes]":
    """Writes about `total` bytes to random keys, as fast as it can. It fails at the first error reply."""
    words = "redis-benchmark -h 127.0.0.1 -p %d -t set -r 100000000 -d %d -n %d -P 32 -c 8 -q" % (
        node.port, size, total // (size + 40))
    return subprocess.Popen(words.split(), stdout=subprocess.DEVNULL)


def write(node: harness.Node, size: int, total: int) -> None:
    with writer(node, size, total) as running:
        assert running.wait(PATIENCE) == 0


def cache(make_node: MakeNode, maxmemory: int, **directives: object) -> harness.Node:
    # Random eviction leaves gaps in every page, which LRU does only among the keys of the same second.
    return make_node(**{"cluster_bootstrap": "yes", "maxmemory": maxmemory, "maxmemory_policy": "allkeys-random",
                        **directives})


def await_copy(primary: harness.Node, replica: harness.Node) -> None:
    def complete() -> bool:
        state = replica.info("replication")
        return state["master_link_status"] == "up" and replica.call("DBSIZE") == primary.call("DBSIZE")

    replica.await_condition(complete, "does not catch up", PATIENCE)


def follow(primary: harness.Node, replica: harness.Node) -> None:
    clusters.meet(replica, primary)
    replica.await_condition(lambda: replica.call("CLUSTER", "REPLICATE", primary.node_id()), "does not replicate")


@pytest.mark.core
@pytest.mark.skipif(sanitizers.EMULATED, reason="qemu refuses PR_SET_THP_DISABLE")
def test_transparent_huge_pages_follow_disable_thp(make_node: MakeNode) -> None:
    def enabled(pid: int) -> bool:
        return "THP_enabled:\t1" in pathlib.Path("/proc/%d/status" % pid).read_text(encoding="ascii")

    if not enabled(os.getpid()):
        pytest.skip("this process has no transparent huge pages")
    node = make_node().start()
    assert not enabled(node.process.pid)
    node.call("CONFIG", "SET", "disable-thp", "no")
    poll_until(lambda: enabled(node.process.pid), 20)
    assert enabled(make_node(disable_thp="no").start().process.pid)


@pytest.mark.core
def test_a_change_of_value_size_stays_near_maxmemory(make_node: MakeNode) -> None:
    limit = 200 * MIB
    node = cache(make_node, limit).start()
    node.await_state("ok")
    write(node, 900, limit)
    write(node, 5000, limit)
    assert peak(node) <= 1.15 * limit + CONSTANT
    assert "<jemalloc>" not in node.log_text()  # which reports options that it ignores
    assert int(node.info("stats")["active_defrag_hits"]) > 0
    # Nothing is evicted in order to make up for fragmentation.
    assert int(node.info("memory")["used_memory_dataset"]) > 0.95 * limit


@pytest.mark.parametrize("size", (16400, 45000, 60000))
def test_the_allocators_overhead_for_large_strings_counts(make_node: MakeNode, size: int) -> None:
    """Each of these sizes would cost a fifth or more beyond its size class. That breaks the bound at a larger limit."""
    limit = 600 * MIB
    node = cache(make_node, limit).start()
    node.await_state("ok")
    before = node.memory()
    write(node, size, limit)
    assert node.memory() - before <= 1.1 * limit


@pytest.mark.parametrize("sizes, loops", (((150, 20000), 1), ((100_000, 2000, 60000, 16400, 300), 3)),
                         ids=("two", "five"))
def test_a_replica_stays_within_the_bound_too(make_node: MakeNode, sizes: tuple[int, ...], loops: int) -> None:
    limit = 400 * MIB
    primary = cache(make_node, limit, client_loops=loops, clients_per_loop=2, appendonly="yes",
                    enable_debug_command="yes").start()
    replica = make_node(maxmemory=limit, client_loops=loops, enable_debug_command="yes").start()
    primary.await_state("ok")
    follow(primary, replica)
    for size in sizes:
        write(primary, size, limit)
    # A rewrite or the backlog could cause evictions between the two digests.
    primary.call("CONFIG", "SET", "maxmemory", 0)
    # redis-benchmark exits without waiting for the rest of its last pipeline, which the primary may still be holding.
    primary.await_condition(lambda: b"cmd=set " not in primary.call("CLIENT", "LIST"), "still has writers", PATIENCE)
    await_copy(primary, replica)
    with replica.client(timeout=PATIENCE) as copy, primary.client(timeout=PATIENCE) as original:
        assert copy.call("DEBUG", "DIGEST") == original.call("DEBUG", "DIGEST")
    assert max(peak(primary), peak(replica)) <= 1.15 * limit + CONSTANT


@pytest.mark.parametrize("size", (150, 1000))
def test_a_full_synchronization_leaves_a_replica_within_both_bounds(make_node: MakeNode, size: int) -> None:
    limit = 200 * MIB
    primary, replica = cache(make_node, limit).start(), make_node(maxmemory=limit).start()
    primary.await_state("ok")
    write(primary, size, limit)
    follow(primary, replica)
    await_copy(primary, replica)
    assert peak(replica) <= 1.15 * limit + CONSTANT
    primary.call("FLUSHALL")
    replica.await_condition(lambda: replica.memory() <= CONSTANT, "keeps its memory", 60)


def test_a_cache_refuses_no_write_while_a_save_is_behind(make_node: MakeNode) -> None:
    limit = 20 * MIB
    node = cache(make_node, limit, client_loops=1, snapshot_buffer_limit="64kb", snapshot_max_rate="20mb").start()
    node.await_state("ok")
    for _ in range(5):
        write(node, 2000, 2 * limit)
        node.call("BGSAVE")
        write(node, 400_000, 2 * limit)  # each of these evicts more than the save has room for
        node.await_condition(lambda: node.info("persistence")["rdb_bgsave_in_progress"] == "0", "does not save", 60)


@pytest.mark.parametrize("appendonly", ("yes", "no"))
@pytest.mark.extras
def test_the_charts_defaults_survive_in_a_cgroup(make_node: MakeNode, appendonly: str) -> None:
    limit = 768 * MIB
    node = cache(make_node, limit, maxmemory_policy="allkeys-lru", appendonly=appendonly)
    replica = make_node().start()
    with memory_cgroup(1024 * MIB) as group:
        node.wrapper = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group / "cgroup.procs")]
        with node:
            node.await_state("ok")
            write(node, 1000, limit * 6 // 5)
            with writer(node, 5000, limit) as running:
                node.call("BGSAVE", "SCHEDULE")
                follow(node, replica)
                assert running.wait(PATIENCE) == 0
            await_copy(node, replica)
            node.await_condition(lambda: node.info("persistence")["rdb_saves"] == "1", "does not save", PATIENCE)
            assert peak(node) <= 1.15 * limit + CONSTANT


@pytest.mark.parametrize("command", (("SET", "%s", "VALUE"), ("HSET", "hash", "%s", "VALUE"),
                                     ("ZADD", "zset", 1, "%sVALUE")), ids=lambda command: command[0])
def test_memory_returns_after_scattered_deletions(make_node: MakeNode, command: tuple[object, ...]) -> None:
    removal = {"SET": ("DEL", "%s"), "HSET": ("HDEL", "hash", "%s"), "ZADD": ("ZREM", "zset", "%sVALUE")}
    node = make_node(cluster_enabled="no", activedefrag="no", enable_debug_command="yes").start()

    def run(words: tuple[object, ...], numbers: list[int]) -> None:
        forms = [str(word).replace("VALUE", "v" * 1500) for word in words]
        with node.client(timeout=PATIENCE) as client:
            for first in range(0, len(numbers), 500):
                client.pipeline([[form.replace("%s", str(i)) for form in forms] for i in numbers[first:first + 500]])

    def is_compact() -> bool:
        return node.memory() <= 1.3 * int(node.info("memory")["used_memory"]) + CONSTANT

    run(command, list(range(200_000)))
    run(removal[str(command[0])], [i for i in range(200_000) if i % 4 != 0])
    digest = node.call("DEBUG", "DIGEST")
    assert not is_compact() and node.info("stats")["active_defrag_hits"] == "0"
    node.call("CONFIG", "SET", "activedefrag", "yes")
    poll_until(is_compact, PATIENCE, interval=0.2)
    poll_until(lambda: node.info("memory")["active_defrag_running"] == "0", PATIENCE)
    assert node.call("DEBUG", "DIGEST") == digest


# Commands that create a small value at the key @. A script's garbage would itself keep pages resident.
TEXTS, LONG = ["t" * 100 + str(i) for i in range(12)], "l" * 1500
READ = "XADD @ 1 text hello; XGROUP CREATE @ g 0; XREADGROUP GROUP g @ STREAMS @ >"
SMALL_VALUES = {
    "string": "SET @ " + LONG,
    "bitmap": "SETBIT @ 9 1; SETBIT @ 9000 1",
    "hash": "HSET @ %s; HSETEX @ EX 9999 FIELDS 1 f %s" % (" ".join(TEXTS), LONG),
    "list": "RPUSH @ %s %s" % (" ".join(TEXTS), LONG),
    "set": "SADD @ " + " ".join(TEXTS),
    "zset": "ZADD @ 1 " + " 1 ".join(TEXTS),
    "json": 'JSON.SET @ $ [1,["%s","%s"],{"name":"%s"}]' % (LONG, LONG, LONG),
    "bloom": "BF.RESERVE @ 0.01 500; BF.MADD @ a b c",
    "stream": "XADD @ 1 text hello",
    "group": READ + "; XACK @ g 1",
    "pending": READ,
    "producer": ";".join("XADD @ IDMP @ %s * f v" % text for text in TEXTS[:3]),
}


@pytest.mark.parametrize("kind", SMALL_VALUES)
def test_small_values_of_every_type_are_defragmented(make_node: MakeNode, kind: str) -> None:
    """The bounds hold at any size if the waste is a small part of the memory that the values once took."""
    size, batch = 16 * MIB, 700
    node = make_node(cluster_enabled="no", client_loops=1, activedefrag="no", active_defrag_ignore_bytes=1,
                     active_defrag_threshold_lower=1, active_defrag_cycle_min=25, stream_idmp_duration=9999,
                     enable_debug_command="yes", slowlog_log_slower_than=-1).start()

    def memory(name: str) -> int:
        return int(node.info("memory")[name])

    count, before = 0, memory("allocator_frag_bytes")
    with node.client() as client:
        while memory("used_memory_dataset") < size:
            replies = client.pipeline([command.replace("@", "key:%d" % n).split() for n in range(count, count + batch)
                                       for command in SMALL_VALUES[kind].split(";")])
            assert not [reply for reply in replies if isinstance(reply, Exception)]
            count += batch
        for first in range(0, count, batch):
            client.call("DEL", *("key:%d" % n for n in range(first, first + batch) if n % 7))
    digest = node.call("DEBUG", "DIGEST")
    node.await_condition(lambda: memory("allocator_frag_bytes") > before + size / 4, "has no fragmentation")
    node.call("CONFIG", "SET", "activedefrag", "yes")
    node.await_condition(lambda: memory("allocator_frag_bytes") < before + size / 12, "stays fragmented", 30, 0.2)
    assert node.call("DEBUG", "DIGEST") == digest


def test_a_cache_that_one_loop_filled_is_not_fragmented_by_the_writes_of_others(make_node: MakeNode) -> None:
    limit, loops, size, batch = 64 * MIB, 8, 200, 40
    node = cache(make_node, limit, client_loops=loops, activedefrag="no").start()
    node.await_state("ok")
    keys = itertools.count(10 ** 9)

    def fragmentation_after_writes(writers: list[resp.Client]) -> int:
        for client in random.Random(1).choices(writers, k=limit // size // batch):
            assert set(client.pipeline([("SET", next(keys), size * "x") for _ in range(batch)])) == {b"OK"}
        return int(node.info("memory")["allocator_frag_bytes"])

    with placement.spread_clients(node, loops) as clients:
        before = fragmentation_after_writes(clients[:1])
        assert int(node.info("stats")["evicted_keys"]) > 0
        assert fragmentation_after_writes(clients[1:]) - before < limit // 12
