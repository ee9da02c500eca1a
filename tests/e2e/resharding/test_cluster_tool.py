"""redis-cli --cluster on slots with keys of every type, while cluster clients work."""

import concurrent.futures
import contextlib
import itertools
import logging
import os
import pathlib
import threading
from collections.abc import Callable, Iterator
from typing import Any

import pytest
import redis  # type: ignore[import]

import launcher
import peers
from conftest import skein_only
from support import clusters, harness, replicas, typed_keys
from support.migrations import fill, libraries_at_work, tags_of
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
Make = Callable[..., harness.Node]
KEYS = int(os.environ.get("RESHARD_KEYS", "2000"))
MOVED = int(os.environ.get("RESHARD_SLOTS", "30"))
SETTINGS = {"client_loops": 2, "appendonly": "yes", "enable_debug_command": "yes", "cluster_node_timeout": 15000}


def address(node: harness.Node) -> str:
    return "127.0.0.1:%d" % node.port


def tool(*words: Any) -> str:
    return str(harness.run(["redis-cli", "--cluster", *words, "--cluster-yes"], timeout=60 + MOVED + KEYS / 200).stdout)


def owned(node: harness.Node) -> str:
    return str(harness.slots_by_node(node)[node.node_id()])


@contextlib.contextmanager
def clients_at_work(node: harness.Node, tags: list[str]) -> Iterator[None]:
    """Each counts and pushes in keys of its own, so every reply shows whether a write was lost or doubled."""
    stop = threading.Event()

    def work(name: int) -> None:
        # Without retries, so that a CLUSTERDOWN is seen.
        with redis.RedisCluster("127.0.0.1", node.port, cluster_error_retry_attempts=1) as client:
            for turn in itertools.count(1):
                last = stop.is_set()
                for tag in tags:
                    assert client.incr("count%s%d" % (tag, name)) == turn
                    assert client.rpush("list%s%d" % (tag, name), turn) == turn
                if last:
                    return

    logging.getLogger("redis.cluster").disabled = True  # it logs each redirection
    with concurrent.futures.ThreadPoolExecutor() as pool:
        workers = [pool.submit(work, name) for name in range(2)]
        try:
            yield
        finally:
            stop.set()
        for worker in workers:
            worker.result()


def add(nodes: list[harness.Node], newcomer: harness.Node, primary: harness.Node | None = None) -> None:
    role = ["--cluster-slave", "--cluster-master-id", primary.node_id()] if primary else []
    tool("add-node", address(newcomer), address(nodes[0]), *role)
    nodes.append(newcomer)
    clusters.await_whole(nodes)
    if primary:
        await_that(lambda: replicas.linked(newcomer))


def await_same(primary: harness.Node, replica: harness.Node) -> None:
    await_that(lambda: primary.call("DEBUG", "DIGEST") == replica.call("DEBUG", "DIGEST"))


def test_a_cluster_grows_and_shrinks(make_node: Make) -> None:
    first, second, new, of_first, of_new = (make_node(storage_shards=n, **SETTINGS).start() for n in (4, 2, 3, 4, 3))
    nodes = [first, second]
    clusters.form(nodes)
    # redis-cli moves the lowest slots of a node.
    tags = tags_of(range(MOVED))
    before = fill(first, range(MOVED), KEYS)
    add(nodes, of_first, first)
    add(nodes, new)
    add(nodes, of_new, new)
    # python3-redis cannot follow ASK to a node that has no slot yet.
    tool("reshard", address(first), "--cluster-from", second.node_id(), "--cluster-to", new.node_id(),
         "--cluster-slots", 1)
    clusters.await_whole(nodes)
    bystanders = tags_of(range(harness.SLOTS - 5, harness.SLOTS))

    with clients_at_work(first, tags + bystanders):
        tool("reshard", address(first), "--cluster-from", first.node_id(), "--cluster-to", new.node_id(),
             "--cluster-slots", MOVED)
        clusters.await_whole(nodes)
        assert first.call("DBSIZE") == 0
        assert typed_keys.content(new) == before
        await_that(lambda: of_first.call("DBSIZE") == 0 and of_new.call("DBSIZE") == new.call("DBSIZE"))
        tool("rebalance", address(first), "--cluster-weight", new.node_id() + "=0", "--cluster-pipeline", 100)
        clusters.await_whole(nodes)
    assert (owned(new), new.call("DBSIZE")) == ("", 0)
    await_same(first, of_first)
    await_same(new, of_new)
    for node in (of_new, new):
        tool("del-node", address(first), node.node_id())
        nodes.remove(node)
    clusters.await_whole(nodes)
    tool("check", address(first))
    assert typed_keys.content(first, second) == before


def test_client_libraries_follow_a_reshard(make_node: Make, tmp_path: pathlib.Path) -> None:
    """The source has just the slots of their keys, and of the others that it is filled with."""
    source, target = nodes = [make_node(**SETTINGS).start() for _ in range(2)]
    slots = {harness.key_slot("through:%s:%d" % (name, n))
             for name in ("python", "ioredis", "glide") for n in range(12)}
    source.call("CLUSTER", "ADDSLOTS", *slots)
    target.call("CLUSTER", "ADDSLOTS", *set(range(harness.SLOTS)) - slots)
    source.call("CLUSTER", "MEET", "127.0.0.1", target.port)
    clusters.await_whole(nodes)
    before = fill(source, slots, KEYS)
    with libraries_at_work(nodes, tmp_path, key_by_key=True):
        tool("reshard", address(source), "--cluster-from", source.node_id(), "--cluster-to", target.node_id(),
             "--cluster-slots", len(slots))
    assert typed_keys.content(target) == before


@pytest.mark.parametrize("state", ["open", "importing-only", "migrating-only", "taken"])
@pytest.mark.parametrize("step", [2, 4], ids=["most-moved", "few-moved"])
def test_fix_ends_an_interrupted_move(make_cluster: Callable[..., list[harness.Node]], state: str, step: int) -> None:
    source, target = nodes = make_cluster(2, storage_shards=2, **SETTINGS)
    slot, keys = harness.key_slot("b"), [name + "{b}" for name in typed_keys.names(KEYS // 10)]
    typed_keys.fill(source, keys)
    before = typed_keys.content(source)
    target.call("CLUSTER", "SETSLOT", slot, "IMPORTING", source.node_id())
    source.call("CLUSTER", "SETSLOT", slot, "MIGRATING", target.node_id())
    source.call("MIGRATE", "127.0.0.1", target.port, "", 0, 5000, "KEYS", *keys[::step])
    source.call("MIGRATE", "127.0.0.1", target.port, "", 0, 5000, "COPY", "KEYS", *keys[:30])  # on both sides
    assert len(set(source.call("DEBUG", "DIGEST-VALUE", *keys[1:30:2]))) == 15
    if state == "taken":
        target.call("CLUSTER", "SETSLOT", slot, "NODE", target.node_id())
        clusters.await_whole(nodes)
    elif state != "open":
        (source if state == "importing-only" else target).call("CLUSTER", "SETSLOT", slot, "STABLE")
    tool("fix", address(source))
    clusters.await_whole(nodes)
    tool("check", address(source))
    assert typed_keys.content(*nodes) == before


@pytest.mark.parametrize("side", [0, 1], ids=["source", "target"])
def test_fix_after_a_failover(make_cluster: Callable[..., list[harness.Node]], make_node: Make, side: int) -> None:
    source, target = primaries = make_cluster(2, **SETTINGS)
    nodes, heir = list(primaries), make_node(**SETTINGS).start()
    add(nodes, heir, primaries[side])
    slot, keys = harness.key_slot("b"), [name + "{b}" for name in typed_keys.names(90)]
    typed_keys.fill(source, keys)
    before = typed_keys.content(source)
    target.call("CLUSTER", "SETSLOT", slot, "IMPORTING", source.node_id())
    source.call("CLUSTER", "SETSLOT", slot, "MIGRATING", target.node_id())
    source.call("MIGRATE", "127.0.0.1", target.port, "", 0, 5000, "KEYS", *keys[::3])
    clusters.await_voters(nodes, later_ms=0)
    heir.call("CLUSTER", "FAILOVER")
    await_that(lambda: replicas.linked(primaries[side]))
    clusters.await_whole(nodes)
    tool("fix", address(heir))
    clusters.await_whole(nodes)
    assert typed_keys.content(heir, primaries[1 - side]) == before


@pytest.mark.extras
def test_import_and_backup(make_cluster: Callable[..., list[harness.Node]], make_node: Make,
                           tmp_path: pathlib.Path) -> None:
    nodes = make_cluster(2, storage_shards=3, **SETTINGS)
    keys, skein = typed_keys.names(KEYS), make_node(cluster_enabled="no").start()
    with launcher.Server(peers.valkey(), tmp_path / "redis") as peer:
        typed_keys.fill(peer, keys[::2])
        typed_keys.fill(skein, keys[1::2])
        before = typed_keys.content(peer, skein)
        for source in (peer, skein):
            tool("import", address(nodes[0]), "--cluster-from", address(source))
            assert source.call("DBSIZE") == 0
    assert typed_keys.content(*nodes) == before

    tool("backup", address(nodes[0]), tmp_path)
    restored = []
    for file in list(tmp_path.glob("*.rdb")):
        restored.append(make_node(cluster_enabled="no"))
        file.rename(restored[-1].folder / "dump.rdb")
        restored[-1].start()
    assert typed_keys.content(*restored) == before
