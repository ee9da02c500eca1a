"""Which writes a node at its memory limit accepts, delays and refuses, with several storage shards."""

import concurrent.futures
from collections.abc import Callable

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, placement

pytestmark = skein_only
Make = Callable[..., harness.Node]
MIB = 1 << 20
SHARDS = 8
TAGS = [placement.tag(shard, SHARDS) for shard in range(SHARDS)]
CREATE = "return redis.call('SET', KEYS[1], string.rep('v', ARGV[1]))"


def start(make_node: Make, **directives: object) -> harness.Node:
    node = make_node(**{"cluster_bootstrap": "yes", "client_loops": 2, "storage_shards": SHARDS, **directives}).start()
    node.await_state("ok")
    return node


def fill(client: resp.Client, count: int, value: bytes, *options: object) -> None:
    for first in range(0, count, 1000):
        commands = [("SET", number, value, *options) for number in range(first, first + 1000)]
        assert set(client.pipeline(commands)) == {b"OK"}


def field(info: bytes, name: str) -> int:
    return int(info.split(b"\n%s:" % name.encode())[1].split()[0])


@pytest.mark.core
@pytest.mark.parametrize("with_expire", (False, True), ids=("set", "expire"))
def test_no_write_is_refused_while_a_key_can_be_evicted(make_node: Make, with_expire: bool) -> None:
    node = start(make_node, maxmemory=8 * MIB, maxmemory_policy="volatile-lru")
    with node.client(timeout=60) as client:
        fill(client, 5000, b"v" * 900)
        for number in range(40):
            key = TAGS[number % SHARDS] + str(number)
            if with_expire:
                assert client.pipeline([("MULTI",), ("SET", key, b"v" * MIB), ("EXPIRE", key, 1000),
                                        ("EXEC",)])[-1] == [b"OK", 1]
            else:
                assert client.call("SET", key, b"v" * MIB, "EX", 1000) == b"OK"
    assert int(node.info("stats")["evicted_keys"]) > 30


@pytest.mark.core
def test_records_that_the_aof_has_written_do_not_count(make_node: Make) -> None:
    node = start(make_node, maxmemory=8 * MIB, appendonly="yes")
    with node.client(timeout=60) as client:
        fill(client, 7000, b"v" * 900)
        client.call("CONFIG", "SET", "maxmemory", int(node.info("memory")["used_memory_dataset"]) + 3 * MIB // 2)
        for _ in range(20):
            # The value fits, but not together with its record.
            assert client.call("SET", TAGS[0], b"v" * MIB) == b"OK"
            assert client.call("SET", TAGS[1], "small") == b"OK"
            client.call("DEL", TAGS[0])


@pytest.mark.unsanitized
@pytest.mark.core
@pytest.mark.parametrize("tags, short, loops", ((TAGS[:4], False, 2), (TAGS[:1] * 4, True, 2), (TAGS[:1] * 4, True, 1)),
                         ids=("large", "short", "short-one-loop"))
def test_large_values_wait_for_eviction(make_node: Make, tags: list[str], short: bool, loops: int) -> None:
    """A short request passes as a small write, until its cost is known."""
    value = b"v" * (4 * MIB)
    # Without a limit, storage shards publish their memory use only once per tick.
    node = start(make_node, client_loops=loops, maxmemory=64 * MIB, maxmemory_policy="volatile-lru", activedefrag="no")
    with node.client(timeout=60) as client:
        # Only these can be evicted, which takes much longer than evicting a large value.
        fill(client, 400_000, b"v" * 16, "EX", 1000)
        limit = int(node.info("memory")["used_memory_dataset"])
        client.call("CONFIG", "SET", "maxmemory", limit)
        keys = [tag + str(number) for number, tag in enumerate(tags)]
        writes = [("EVAL", CREATE, 1, key, len(value)) if short else ("SET", key, value) for key in keys]
        replies = client.pipeline([command for write in writes for command in (write, ("INFO", "memory"))])
    assert set(replies[::2]) == {b"OK"}
    excess = max(field(info, "used_memory_dataset") for info in replies[1::2]) - limit
    assert excess < (2.25 if short else 1.25) * len(value)


@pytest.mark.unsanitized
@pytest.mark.core
@pytest.mark.parametrize("shards", (1, SHARDS))
def test_small_writes_do_not_wait_behind_large_ones(make_node: Make, shards: int) -> None:
    """With one loop, because other loops would go on working while this one is preempted."""
    keys = 500_000
    node = start(make_node, client_loops=1, storage_shards=shards, maxmemory_policy="allkeys-random")

    def has_defragmented() -> bool:
        return int(node.info("stats")["active_defrag_hits"]) > 0

    def write_large() -> None:
        with node.client(timeout=60) as own:
            for number in range(6):
                if number == 3:
                    node.await_condition(has_defragmented, "does not defragment")
                assert own.call("SET", "large:%d" % number, b"v" * (8 * MIB)) == b"OK"

    def work_done(info: bytes) -> int:
        return sum(field(info, name) for name in ("evicted_keys", "active_defrag_key_hits", "active_defrag_key_misses"))

    with node.client(timeout=60) as client, concurrent.futures.ThreadPoolExecutor() as pool:
        fill(client, keys, b"v" * 100)
        client.call("CONFIG", "SET", "maxmemory", node.info("memory")["used_memory_dataset"])
        writer, longest = pool.submit(write_large), 0
        while not writer.done():
            before, reply, after = client.pipeline([("INFO", "stats"), ("SET", "small", 1), ("INFO", "stats")])
            assert reply == b"OK"
            longest = max(longest, work_done(after) - work_done(before))
        writer.result()
    assert int(node.info("stats")["active_defrag_write_holds"]) > 0
    # The wait is measured in keys that the node has evicted or defragmented meanwhile.
    assert longest < keys / 20


@pytest.mark.core
def test_the_backlogs_of_all_storage_shards_leave_room_for_keys(make_node: Make) -> None:
    primary = start(make_node, maxmemory=16 * MIB, maxmemory_policy="allkeys-lru", repl_backlog_size=4 * MIB)
    replica = make_node(client_loops=2, storage_shards=SHARDS).start()
    clusters.meet(replica, primary)
    replica.await_condition(lambda: replica.call("CLUSTER", "REPLICATE", primary.node_id()), "does not replicate")
    replica.await_condition(lambda: replica.info("replication")["master_link_status"] == "up", "does not synchronize")

    def await_backlog(size: int) -> None:
        primary.await_condition(lambda: int(primary.info("replication")["repl_backlog_histlen"]) >= size,
                                "keeps too short a backlog")

    with primary.client(timeout=60) as client:
        fill(client, 30_000, b"v" * 900)
        assert client.call("DBSIZE") > 9000
        await_backlog(4 * MIB)
        # Without a limit, each storage shard keeps the whole size.
        client.call("CONFIG", "SET", "maxmemory", 0)
        fill(client, 20_000, b"v" * 900)
    await_backlog(16 * MIB)
