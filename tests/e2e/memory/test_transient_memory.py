"""Memory that frees itself causes neither eviction nor OOM errors. At its bound, writes wait."""

import concurrent.futures
import errno
import pathlib
from collections.abc import Callable

import pytest

import faulty_disk
from conftest import skein_only
from support import harness, placement
from support.waits import TIMEOUT, await_that

pytestmark = [skein_only, pytest.mark.slow]
Make = Callable[..., harness.Node]
MIB = 1 << 20
LIMIT = 32 * MIB
POLICIES = (pytest.param("allkeys-lru", marks=pytest.mark.core), "noeviction")
COUNTED = ("used_memory_dataset", "used_memory_scripts", "mem_replication_backlog")
TRANSIENT = ("mem_aof_buffer", "mem_snapshot_buffer", "mem_snapshot_retained", "mem_lazyfree_pending",
             "mem_clients_slaves")


def start(make_node: Make, library: pathlib.Path, prefix: str,
          **directives: object) -> tuple[harness.Node, faulty_disk.Disk]:
    node = make_node(cluster_bootstrap="yes", client_loops=2, storage_shards=2, maxmemory=LIMIT, rdbcompression="no",
                     auto_aof_rewrite_percentage=0, **directives)
    disk = faulty_disk.Disk(library, node.folder / prefix, node.folder / "control")
    node.environment.update(disk.environment())
    node.start().await_state("ok")
    return node, disk


def write(node: harness.Node, keys: list[str], size: int) -> None:
    with node.client(timeout=2 * TIMEOUT) as client:
        assert set(client.pipeline([("SET", key, b"v" * size) for key in keys])) == {b"OK"}


def names(prefix: str, count: int) -> list[str]:
    return [prefix + str(number) for number in range(count)]


def account(node: harness.Node) -> dict[str, int]:
    fields = {name: int(value) for name, value in node.info("memory").items() if value.isdigit()}
    assert fields["mem_counted_for_evict"] == sum(fields[name] for name in COUNTED)
    assert fields["mem_not_counted_for_evict"] == sum(fields[name] for name in TRANSIENT)
    return fields


def await_bound(node: harness.Node, kind: str) -> None:
    def held() -> bool:
        stats = node.info("stats")
        assert stats["evicted_keys"] == "0"
        return int(stats.get("mem_transient_write_holds", 0)) > 100

    await_that(held, lambda: node.info("memory"))
    memory = account(node)
    assert memory["mem_transient_limit"] < memory[kind]
    assert memory["mem_counted_for_evict"] + memory[kind] < LIMIT + memory["mem_transient_limit"] + 5 * MIB


def await_rest(node: harness.Node, keys: int) -> None:
    await_that(lambda: account(node)["mem_not_counted_for_evict"] == 0, lambda: account(node))
    assert (node.info("stats")["evicted_keys"], node.call("DBSIZE")) == ("0", keys)


@pytest.mark.parametrize("policy", POLICIES)
def test_overwriting_a_key_while_the_aof_is_slow(make_node: Make, faulty_calls: pathlib.Path, policy: str) -> None:
    node, disk = start(make_node, faulty_calls, "appendonlydir", appendonly="yes", maxmemory_policy=policy)
    write(node, names("page", 2000), 10_000)
    node.call("CONFIG", "RESETSTAT")
    disk.set("pwritev delay 600000")
    with concurrent.futures.ThreadPoolExecutor(10) as pool:
        writers = [pool.submit(write, node, ["report"] * 8, MIB // 2) for _ in range(10)]
        try:
            await_bound(node, "mem_aof_buffer")
        finally:
            disk.set()
        for writer in writers:
            writer.result()
    await_rest(node, 2001)


@pytest.mark.parametrize("policy, size, flush, cancel", (
    pytest.param("allkeys-lru", 30_000, True, False, marks=pytest.mark.core), ("noeviction", 30_000, True, True),
    ("allkeys-lru", 1_000_000, True, False), ("noeviction", 1_000_000, False, False)))
def test_refilling_during_a_slow_save(make_node: Make, faulty_calls: pathlib.Path, policy: str, size: int, flush: bool,
                                      cancel: bool) -> None:
    node, disk = start(make_node, faulty_calls, "temp-", maxmemory_policy=policy, snapshot_buffer_limit="512kb")
    keys = names("page", 28 * MIB // (size + 7000))
    write(node, keys, size)
    disk.set("pwritev delay 600000")
    node.call("BGSAVE")
    if flush:
        node.call("FLUSHALL", "SYNC")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(write, node, keys, size)
        try:
            await_bound(node, "mem_snapshot_retained")
            assert node.call("SET", "small", 1) == b"OK" and node.call("DEL", "small") == 1
            if cancel:
                disk.set("pwritev fail %d" % errno.ENOSPC)
                writer.result()
        finally:
            disk.set()
        writer.result()
    await_rest(node, len(keys))


@pytest.mark.core
def test_overwriting_with_values_of_the_same_size_during_a_save(make_node: Make, faulty_calls: pathlib.Path) -> None:
    """Neither the data nor a log grows, the node is not near its limit, and the periodic check comes too late."""
    node, disk = start(make_node, faulty_calls, "temp-", snapshot_buffer_limit="512kb", hz=1)
    keys = names("page", 26)
    write(node, keys, 1_000_000)
    disk.set("pwritev delay 600000")
    node.call("BGSAVE")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(write, node, keys, 1_000_000)
        try:
            await_that(lambda: writer.done() or node.info("stats")["mem_transient_write_holds"] != "0")
            assert not writer.done(), account(node)["mem_snapshot_retained"]
            await_bound(node, "mem_snapshot_retained")
        finally:
            disk.set()
        writer.result()
    await_rest(node, len(keys))


def test_a_save_alone_does_not_fill_its_buffer_until_writes_wait(make_node: Make, faulty_calls: pathlib.Path) -> None:
    node, disk = start(make_node, faulty_calls, "temp-", snapshot_buffer_limit="1mb")
    write(node, names("page", 100), 200_000)
    disk.set("pwritev delay 600000")
    try:
        node.call("BGSAVE")
        await_that(lambda: account(node)["mem_snapshot_buffer"] > MIB)
        write(node, names("small", 10), 1)
        assert account(node)["mem_snapshot_buffer"] < 4 * MIB
    finally:
        disk.set()


@pytest.mark.parametrize("policy", ("allkeys-lru", "noeviction"))
def test_a_flush_makes_room_in_other_storage_shards_at_once(make_node: Make, faulty_calls: pathlib.Path,
                                                            policy: str) -> None:
    node, _ = start(make_node, faulty_calls, "none", maxmemory_policy=policy, hz=1)
    for shard in (0, 1, 0, 1):
        node.call("FLUSHALL", "ASYNC")
        write(node, names(placement.tag(shard, 2), 2400), 10_000)
    await_rest(node, 2400)


def test_a_failed_aof_does_not_hold_other_storage_shards(make_node: Make, faulty_calls: pathlib.Path) -> None:
    node, disk = start(make_node, faulty_calls, "appendonlydir/shard-0", appendonly="yes")
    disk.set("pwritev fail %d" % errno.ENOSPC)
    with node.client() as client:
        client.send("SET", placement.tag(0, 2), b"v" * (24 * MIB))
        await_that(lambda: node.info("persistence")["aof_last_write_status"] == "err")
        write(node, names(placement.tag(1, 2), 10), 100_000)
