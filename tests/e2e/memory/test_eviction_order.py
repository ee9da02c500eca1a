"""The eviction policy holds for the node as a whole, however its keys are spread over the storage shards."""

from collections.abc import Callable

import pytest

import resp
from conftest import skein_only
from support import harness, placement
from support.waits import poll_until

pytestmark = [skein_only, pytest.mark.core]
Make = Callable[..., harness.Node]
MIB = 1 << 20
LIMIT = 16 * MIB
SHARDS = 4
VALUE = b"v" * 1000
TAGS = [placement.tag(shard, SHARDS) for shard in range(SHARDS)]
HOT = ["%shot:%d" % (TAGS[0], number) for number in range(1000)]
POLICIES = ["allkeys-lru", "allkeys-lfu", "volatile-ttl"]


def start(make_node: Make, **directives: object) -> harness.Node:
    node = make_node(cluster_bootstrap="yes", client_loops=2, storage_shards=SHARDS, **directives).start()
    node.await_state("ok")
    return node


def write_cold(client: resp.Client, tags: list[str], count: int, value: bytes = VALUE) -> None:
    """Writes keys that are worse than any other under each policy."""
    payload = client.pipeline([("SET", "sample", value), ("DUMP", "sample"), ("DEL", "sample")])[1]
    for first in range(0, count, 500):
        commands = [("RESTORE", "%scold:%d" % (tags[number % len(tags)], number), 10**6, payload, "REPLACE",
                     "IDLETIME", 1000) for number in range(first, first + 500)]
        assert set(client.pipeline(commands)) == {b"OK"}


def write_hot(client: resp.Client) -> None:
    client.pipeline([("SET", key, VALUE, "EX", 10**6) for key in HOT] + [("STRLEN", key) for key in HOT])


def await_limit(node: harness.Node) -> None:
    poll_until(lambda: int(node.info("memory")["used_memory_dataset"]) <= LIMIT, 60, lambda: node.info("memory"))


@pytest.mark.parametrize("policy", POLICIES)
def test_keys_in_use_stay_when_unused_keys_are_in_other_shards(make_node: Make, policy: str) -> None:
    node = start(make_node, maxmemory=LIMIT, maxmemory_policy=policy, lfu_decay_time=0)
    with node.client(timeout=60) as client:
        write_hot(client)
        write_cold(client, TAGS[1:3], 40_000)
        await_limit(node)
        assert client.call("EXISTS", *HOT) == len(HOT)


@pytest.mark.parametrize("policy", POLICIES)
def test_keys_in_use_stay_when_eviction_is_switched_on(make_node: Make, policy: str) -> None:
    node = start(make_node, maxmemory_policy=policy, lfu_decay_time=0)
    with node.client(timeout=60) as client:
        write_hot(client)
        write_cold(client, TAGS[1:], 40_000)
        client.call("CONFIG", "SET", "maxmemory", LIMIT)
        await_limit(node)
        assert client.call("EXISTS", *HOT) == len(HOT)


def test_a_list_grows_to_half_of_a_full_cache(make_node: Make) -> None:
    node = start(make_node, maxmemory=LIMIT, maxmemory_policy="allkeys-lru")
    key, pushes = TAGS[0] + "list", LIMIT // 2 // (100 * len(VALUE))
    with node.client(timeout=60) as client:
        write_cold(client, TAGS[1:], 120_000, b"v" * 100)
        # Much faster than the small keys can be evicted, so the writes have to wait.
        replies = client.pipeline([command for _ in range(pushes)
                                   for command in (("RPUSH", key, *[VALUE] * 100), ("INFO", "memory"))])
    assert replies[::2] == list(range(100, 100 * pushes + 1, 100))
    sizes = [int(text.split(b"used_memory_dataset:")[1].split()[0]) for text in replies[1::2]]
    assert max(sizes) < LIMIT * 1.08
    await_limit(node)
    assert node.call("LLEN", key) == 100 * pushes


def test_a_shard_with_all_the_keys_evicts_them(make_node: Make) -> None:
    node = start(make_node, maxmemory=LIMIT, maxmemory_policy="allkeys-lru")
    with node.client(timeout=60) as client:
        write_cold(client, TAGS[1:2], 5000)
        for first in range(0, 40_000, 500):
            assert set(client.pipeline([("SET", TAGS[0] + str(number), VALUE)
                                        for number in range(first, first + 500)])) == {b"OK"}
    await_limit(node)
    assert node.call("CLUSTER", "COUNTKEYSINSLOT", harness.key_slot(TAGS[1])) < 100
