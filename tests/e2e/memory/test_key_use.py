"""Idle times and LFU counters survive replication, migration and restarts."""

import os
import pathlib
import signal
from collections.abc import Callable

import pytest

import launcher
import peers
from conftest import skein_only
from support import clusters, harness, migrations, runbooks
from support.replicas import caught_up, follow
from support.waits import await_that

pytestmark = skein_only
Make = Callable[..., harness.Node]
TAG = "{b}"  # on the first of two nodes
IDLE = 100_000
WRITES = {TAG + name: (name, TAG + name, *words) for name, *words in (
    ("APPEND", "v"), ("HINCRBY", "f", 1), ("RPUSH", "v"), ("ZINCRBY", 1, "m"), ("XADD", "*", "f", "v"))}
COLD, READ, LARGE = TAG + "cold", TAG + "read", TAG + "large"


@pytest.fixture(params=("allkeys-lru", "allkeys-lfu"))
def make(make_node: Make, request: pytest.FixtureRequest) -> Make:
    """Makes nodes on which every use counts."""
    return lambda **more: make_node(**{"cluster_enabled": "no", "maxmemory_policy": request.param, "lfu_log_factor": 0,
                                       "lfu_decay_time": 0, **more})


def counts(node: harness.Node) -> bool:
    return str(node.directives["maxmemory_policy"]).endswith("lfu")


def create_cold_keys(node: harness.Node) -> None:
    with node.client() as client:
        client.pipeline([*WRITES.values(), ("MSET", COLD, 1, READ, 1, LARGE, b"v" * 400_000)])
        for key in (*WRITES, COLD, READ, LARGE):
            use = ("FREQ", 1) if counts(node) else ("IDLETIME", IDLE)
            client.call("RESTORE", key, 0, client.call("DUMP", key), "REPLACE", *use)


def use_keys(node: harness.Node) -> None:
    with node.client() as client:
        client.pipeline([*WRITES.values(), ("GET", READ)] * 20)


def state(node: harness.Node, key: str) -> str:
    with node.client() as client:
        use = client.pipeline([("READONLY",), ("OBJECT", "FREQ" if counts(node) else "IDLETIME", key)])[1]
    if not isinstance(use, int):
        return str(use)
    cold, hot = (use == 1, use > 20) if counts(node) else (abs(use - IDLE) < 1000, use < 1000)
    return "cold" if cold else "hot" if hot else str(use)


def await_use(node: harness.Node, written: str = "hot", read: str = "hot") -> None:
    expected = {**dict.fromkeys(WRITES, written), READ: read, COLD: "cold", LARGE: "cold"}
    await_that(lambda: all(state(node, key) == expected[key] for key in expected),
               lambda: {key: state(node, key) for key in expected})


def rewrite(node: harness.Node) -> None:
    node.call("BGREWRITEAOF")
    done = {"aof_rewrite_in_progress": "0", "aof_rewrite_scheduled": "0"}
    await_that(lambda: done.items() <= node.info("persistence").items())


@pytest.mark.core
def test_replicas_learn_of_reads_and_writes(make: Make) -> None:
    primary, replica, chained = (make().start() for _ in range(3))
    follow(replica, primary)
    follow(chained, replica)
    create_cold_keys(primary)
    await_use(chained, "cold", "cold")
    use_keys(primary)
    await_use(chained)
    replica.call("REPLICAOF", "NO", "ONE")
    await_use(replica)


@pytest.mark.parametrize("load, appendonly", (("disabled", "no"), ("disabled", "yes"), ("swapdb", "no")))
def test_a_full_synchronization(make: Make, load: str, appendonly: str) -> None:
    primary, replica = make().start(), make(repl_diskless_load=load, appendonly=appendonly).start()
    replica.call("SET", "other", "data")
    create_cold_keys(primary)
    use_keys(primary)
    follow(replica, primary)
    await_use(replica)


@pytest.mark.parametrize("before, after", (("no", "no"), ("no", "yes"), ("yes", "yes")))
def test_a_clean_restart(make: Make, before: str, after: str) -> None:
    node = make(appendonly=before, save="3600 1" if before == "no" else "").start()
    create_cold_keys(node)
    use_keys(node)
    node.directives["appendonly"] = after
    for _ in range(2):
        assert node.terminate() == 0
        await_use(node.start())
        assert not list(node.folder.glob("appendonlydir/key-use-*"))


@pytest.mark.parametrize("fault", ("crash", "damaged", "outdated"))
def test_the_aof_alone_has_the_last_rewrite_and_later_writes(make: Make, fault: str) -> None:
    node = make(appendonly="yes").start()
    file = node.folder / "appendonlydir" / "key-use-0"
    create_cold_keys(node)
    rewrite(node)
    assert node.terminate() == 0
    outdated = file.read_bytes()
    use_keys(node.start())
    if fault == "crash":
        node.kill()
    else:
        assert node.terminate() == 0
        file.write_bytes(outdated if fault == "outdated" else file.read_bytes()[:-1] + b"?")
    await_use(node.start(), read="cold")


def test_resharding_a_folder(make: Make) -> None:
    node = make(cluster_enabled="yes", cluster_bootstrap="yes", appendonly="yes", storage_shards=2)
    node.start().await_state("ok")
    create_cold_keys(node)
    use_keys(node)
    rewrite(node)
    assert node.terminate() == 0
    harness.run([runbooks.AOF, "reshard", node.folder, "--to", "3"])
    node.directives["storage_shards"] = 3
    await_use(node.start())


def test_a_running_node_does_not_scan_the_data_set_that_it_replaces(make: Make) -> None:
    first, second, replica = nodes = [make(cluster_enabled="yes", appendonly="yes", storage_shards=count)
                                      for count in (2, 3, 2)]
    replica.environment["SKEIN_KILL_AT"] = "inherit.closed"
    clusters.form([first.start(), second.start()])
    create_cold_keys(first)
    clusters.join(nodes[:2], replica, first)
    caught_up(first, replica)
    replica.call("CLUSTER", "REPLICATE", second.node_id())
    assert replica.wait() == -signal.SIGKILL
    assert not list(replica.folder.glob("*/key-use-*"))


@pytest.mark.extras
def test_a_redis_replica_reads_the_use_from_the_snapshot(make: Make, tmp_path: pathlib.Path) -> None:
    node = make().start()
    create_cold_keys(node)
    with launcher.Server(peers.redis(), tmp_path / "redis", maxmemory_policy=node.directives["maxmemory_policy"],
                         lfu_decay_time=0) as peer:
        peer.call("REPLICAOF", "127.0.0.1", node.port)
        await_that(lambda: peer.info("replication")["master_link_status"] == "up")
        use = peer.call("OBJECT", "FREQ" if counts(node) else "IDLETIME", COLD)
    assert use == pytest.approx(1 if counts(node) else IDLE, rel=0.01)


def test_an_atomic_migration(make: Make) -> None:
    nodes = [make(cluster_enabled="yes", client_loops=2, storage_shards=shards).start() for shards in (2, 3)]
    source, target = nodes
    clusters.form(nodes)
    replica = clusters.join(nodes, make(cluster_enabled="yes", client_loops=2, storage_shards=3), target)
    create_cold_keys(source)
    use_keys(source)
    migrations.move(source, target, *[harness.key_slot(TAG)] * 2)
    await_use(target)
    await_use(replica)


def test_migrate(make: Make) -> None:
    source, target = make().start(), make().start()
    create_cold_keys(source)
    use_keys(source)
    source.call("MIGRATE", "127.0.0.1", target.port, "", 0, 30000, "KEYS", *source.call("KEYS", "*"))
    await_use(target)


@pytest.mark.upgrade
@pytest.mark.skipif("SKEIN_PREVIOUS_NODE" not in os.environ, reason="run ops/test --only upgrade")
def test_the_previous_release_replicates_imports_and_loads_the_data(make: Make) -> None:
    previous = os.environ["SKEIN_PREVIOUS_NODE"]
    source = make(cluster_enabled="yes", appendonly="yes").start()
    target = make(cluster_enabled="yes", binary=previous).start()
    nodes = [source, target]
    clusters.form(nodes)
    create_cold_keys(source)
    keys = source.call("DBSIZE")
    replica = clusters.join(nodes, make(cluster_enabled="yes", binary=previous), source)
    use_keys(source)
    for giver, taker in ((source, target), (target, source)):
        migrations.move(giver, taker, *[harness.key_slot(TAG)] * 2)
    rewrite(source)
    caught_up(source, replica)
    assert replica.call("DBSIZE") == keys and "unknown type" not in replica.log_text()
    assert replica.terminate() == 0 and source.terminate() == 0
    source.binary = previous
    source.start().await_condition(lambda: source.call("DBSIZE") == keys, "has lost keys")
