"""skein-admin backup, verify and restore."""

import hashlib
import pathlib
import shutil
import signal
import threading
from typing import Any, Callable

import pytest

import peers
from benchmarks import mixed_data
from conftest import skein_only
from support import clusters, harness, migrations
from support.admin_tool import Factory, admin, admin_json, at
from support.backups import LIBRARY, filled, finish, start_admin
from support.replicas import linked
from support.waits import await_that

pytestmark = skein_only


def assert_restores_to(make_node: Factory, folder: pathlib.Path, expected: dict[bytes, Any]) -> None:
    assert admin_json("verify", folder)["keys"] == len(expected)
    target = make_node(cluster_enabled="no").start()
    admin("restore", folder, at(target))
    assert mixed_data.content([target]) == expected


@pytest.mark.core
def test_a_backup_restores_every_key(make_cluster: Factory, make_node: Factory, tmp_path: pathlib.Path) -> None:
    nodes = filled(make_cluster, 2, keys=300)
    admin("backup", at(nodes[0]), tmp_path / "backup")
    assert_restores_to(make_node, tmp_path / "backup", mixed_data.content(nodes))


@pytest.mark.slow
def test_a_destroyed_cluster_is_restored_at_another_size(make_cluster: Factory, tmp_path: pathlib.Path) -> None:
    old = filled(make_cluster, 3, cluster_databases=4, storage_shards=2)
    for node in old:
        node.call("FUNCTION", "LOAD", LIBRARY)
    with harness.owner(old, "k").client() as client:
        client.pipeline([["SELECT", 3], ["HSET", "k", "a", 1, "b", 2], ["SET", "{k}\r\n\xff", "x" * 3_000_000],
                         ["HPEXPIREAT", "k", mixed_data.FAR_FUTURE_MS, "FIELDS", 1, "a"], ["SELECT", 0],
                         ["XADD", "k", "1-1", "a", 1], ["XGROUP", "CREATE", "k", "g", 0],
                         ["XREADGROUP", "GROUP", "g", "c", "STREAMS", "k", ">"]])
    expected = [mixed_data.content(old, db) for db in (0, 3)]
    folder = tmp_path / "backup"
    assert "Would save" in admin("backup", at(old[0]), folder, "--dry-run") and not folder.exists()
    report = admin_json("backup", at(old[0]), folder)
    assert report["keys"] == 3003
    for file in report["files"]:
        assert hashlib.sha256((folder / file["name"]).read_bytes()).hexdigest() == file["sha256"]
    assert "not empty" in admin("backup", at(old[0]), folder, code=2)
    for node in old:
        node.kill()

    too_few_databases = make_cluster(1)
    assert "cluster-databases" in admin("restore", folder, at(too_few_databases[0]), code=2)
    assert too_few_databases[0].call("DBSIZE") == 0
    new = make_cluster(4, cluster_databases=4)
    assert "Would restore 3" in admin("restore", folder, at(new[0]), "--dry-run") and not mixed_data.content(new)
    admin("restore", folder, at(new[0]))
    assert [mixed_data.content(new, db) for db in (0, 3)] == expected
    assert [node.call("FCALL", "answer", 0) for node in new] == [42] * 4
    with harness.owner(new, "k").client() as client:
        assert client.call("XPENDING", "k", "g")[3] == [[b"c", b"1"]]
        client.call("SELECT", 3)
        assert client.call("HPEXPIRETIME", "k", "FIELDS", 2, "a", "b") == [mixed_data.FAR_FUTURE_MS, -1]


def test_redis_loads_the_files(make_cluster: Factory, make_node: Factory, tmp_path: pathlib.Path) -> None:
    nodes = filled(make_cluster, 2)
    nodes[0].call("FUNCTION", "LOAD", LIBRARY)
    admin("backup", at(nodes[0]), tmp_path / "backup")
    servers = [make_node(binary="redis-server", cluster_enabled="no") for _ in nodes]
    for server, file in zip(servers, (tmp_path / "backup").glob("*.rdb")):
        shutil.copy(file, server.folder / "dump.rdb")
        server.start()
    assert mixed_data.content(servers) == mixed_data.content(nodes)
    assert sum(len(server.call("FUNCTION", "LIST")) for server in servers) == 1


def test_damaged_backups_are_refused_before_any_write(make_cluster: Factory, tmp_path: pathlib.Path) -> None:
    nodes = filled(make_cluster, 2)
    admin("backup", at(nodes[0]), tmp_path / "good")
    nodes[0].call("FLUSHALL")
    before = mixed_data.content(nodes)

    def edit(name: str, change: Callable[[bytes], bytes]) -> Callable[[pathlib.Path], object]:
        return lambda folder: (folder / name).write_bytes(change((folder / name).read_bytes()))

    damages: list[tuple[str, Callable[[pathlib.Path], object]]] = [
        ("but the manifest says", edit("part-2.rdb", lambda data: data[:-1])),
        ("does not match its checksum", edit("part-2.rdb", lambda data: data.replace(b"key:", b"kex:", 1))),
        ("does not match its checksum", edit("part-2.rdb", lambda data: data[:-8] + bytes(8))),
        ("truncated or altered", edit("MANIFEST", lambda data: data[:data.rindex(b"file ")])),
        ("truncated or altered", edit("MANIFEST", lambda data: data.replace(b"8191", b"8190"))),
        ("part-2.rdb", lambda folder: (folder / "part-2.rdb").unlink()),
        ("not a complete backup", lambda folder: (folder / "MANIFEST").unlink()),
        ("not in the manifest", lambda folder: shutil.copy(folder / "part-1.rdb", folder / "more.rdb"))]
    for index, (message, damage) in enumerate(damages):
        folder = shutil.copytree(tmp_path / "good", tmp_path / ("damaged-%d" % index))
        damage(folder)
        assert message in admin("verify", folder, code=2)
        assert message in admin("restore", folder, at(nodes[0]), "--replace", code=2)
    for index in (0, 1):  # without the manifest, by the files' own checksums
        admin("restore", *sorted((tmp_path / ("damaged-%d" % index)).glob("*.rdb")), at(nodes[0]), "--replace", code=2)
    assert mixed_data.content(nodes) == before


def test_a_target_with_data_needs_an_option(make_cluster: Factory, tmp_path: pathlib.Path) -> None:
    nodes = filled(make_cluster, 2, keys=100)
    saved = mixed_data.content(nodes)
    folder = tmp_path / "backup"
    admin("backup", at(nodes[0]), folder)
    with mixed_data.Router(nodes[0].port) as router:
        router.run([["SET", "key:0", "changed"], ["SET", "newer", "1"]])
        nodes[0].call("FUNCTION", "LOAD", LIBRARY)
        assert "the target has 101 keys" in admin("restore", folder, at(nodes[0]), code=2)
        admin("restore", folder, at(nodes[0]), "--merge", "--replace", code=2)
        assert router.call("GET", "key:0") == b"changed"
    admin("restore", folder, at(nodes[0]), "--merge")
    assert mixed_data.content(nodes) == {**saved, b"newer": (b"string", b"1", -1)} and nodes[0].call("FUNCTION", "LIST")
    admin("restore", folder, at(nodes[0]), "--replace")
    assert mixed_data.content(nodes) == saved and not nodes[0].call("FUNCTION", "LIST")


@pytest.mark.slow
def test_what_has_expired_since_the_backup_is_left_out(make_node: Factory, tmp_path: pathlib.Path) -> None:
    node = make_node(cluster_enabled="no").start()
    with node.client() as client:
        client.pipeline([["SET", "key", 1, "PX", 5000], ["HSETEX", "all", "PX", 5000, "FIELDS", 1, "a", 1],
                         ["HSET", "some", "a", 1], ["HSETEX", "some", "PX", 5000, "FIELDS", 1, "b", 2]])
    assert admin_json("backup", at(node), tmp_path / "backup")["keys"] == 3
    await_that(lambda: node.call("HLEN", "some") == 1)
    assert admin_json("restore", tmp_path / "backup", at(node), "--replace")["expired"] == 1
    await_that(lambda: node.call("DBSIZE") == 1)
    assert node.call("HGETALL", "some") == [b"a", b"1"]


def test_files_that_disagree_are_restored_only_with_merge(make_node: Factory, tmp_path: pathlib.Path) -> None:
    source, target = (make_node(cluster_enabled="no").start() for _ in range(2))
    source.call("SET", "same", "value")
    for answer in "12":
        source.call("FUNCTION", "LOAD", "REPLACE", LIBRARY.replace("42", answer))
        source.call("SET", "k", answer)
        source.call("SAVE")
        shutil.copy(source.folder / "dump.rdb", tmp_path / (answer + ".rdb"))
    restore = ["restore", tmp_path / "1.rdb", tmp_path / "2.rdb", at(target)]
    assert 'the library "lib" differs between the files' in admin(*restore, code=2)
    assert 'key "k" in database 0 differs between the files' in admin(*restore, "--skip-functions", code=2)
    assert target.call("DBSIZE") == 0
    admin(*restore, "--exclude", "k")
    assert target.call("KEYS", "*") == [b"same"]
    admin(*restore, "--merge")
    assert target.call("GET", "k") == b"2" and target.call("FCALL", "answer", 0) == 2


def test_the_keys_can_be_restored_when_libraries_conflict(make_cluster: Factory, make_node: Factory,
                                                          tmp_path: pathlib.Path) -> None:
    nodes, target = filled(make_cluster, 2, 100), make_node(cluster_enabled="no").start()
    for node in nodes:
        node.call("FUNCTION", "LOAD", LIBRARY.replace("name=lib", "name=lib%d" % node.port))
    admin("backup", at(nodes[0]), tmp_path / "backup")
    assert "--skip-functions" in admin("restore", tmp_path / "backup", at(target), code=1)
    admin("restore", tmp_path / "backup", at(target), "--skip-functions")
    assert mixed_data.content([target]) == mixed_data.content(nodes) and target.call("FUNCTION", "LIST") == []


@pytest.mark.slow
def test_a_target_that_is_too_small_is_refused(make_node: Factory, tmp_path: pathlib.Path) -> None:
    node = make_node(cluster_enabled="no").start()
    with mixed_data.Router(node.port) as router:
        router.run([["SET", "key:%d" % index, hashlib.shake_128(b"%d" % index).digest(2 << 20)] for index in range(20)])
    folder = tmp_path / "backup"
    admin("backup", at(node), folder)
    node.call("FLUSHALL")
    node.call("CONFIG", "SET", "proto-max-bulk-len", "1mb")
    assert "proto-max-bulk-len" in admin("restore", folder, at(node), code=2)
    node.call("CONFIG", "SET", "proto-max-bulk-len", "512mb", "maxmemory", "25mb", "maxmemory-policy", "allkeys-lru")
    assert "maxmemory is 25" in admin("restore", folder, at(node), code=2)
    assert node.call("DBSIZE") == 0
    assert "evicted keys" in admin("restore", folder, at(node), "--ignore-memory", code=1)


@pytest.mark.parametrize("peer", [lambda: "redis-server", peers.redis, peers.valkey], ids=["7.0", "redis", "valkey"])
def test_files_of_other_servers_are_restored(make_cluster: Factory, make_node: Factory,
                                             peer: Callable[[], str]) -> None:
    server = make_node(binary=peer(), cluster_enabled="no").start()
    mixed_data.fill(server.port, 2000)
    server.call("FUNCTION", "LOAD", LIBRARY)
    expected = mixed_data.content([server])
    options = []
    if peer is peers.redis:
        server.call("VADD", "vectors", "VALUES", 2, 1, 2, "a")
        options = ["--skip-unsupported"]
    server.call("SAVE")
    nodes = make_cluster(2)
    if options:
        assert "--skip-unsupported" in admin("restore", server.folder / "dump.rdb", at(nodes[0]), code=2)
    said = admin("restore", server.folder / "dump.rdb", at(nodes[0]), *options)
    assert ("vectors" in said) == bool(options)
    assert mixed_data.content(nodes) == expected and nodes[1].call("FCALL", "answer", 0) == 42


@pytest.mark.parametrize("stop", [signal.SIGINT, signal.SIGKILL], ids=lambda stop: stop.name)
def test_an_interrupted_backup_is_not_complete(make_cluster: Factory, tmp_path: pathlib.Path, stop: int) -> None:
    nodes = filled(make_cluster, 2, keys=20000)
    nodes[1].call("CONFIG", "SET", "snapshot-max-rate", "10kb")
    folder = tmp_path / "backup"
    tool = start_admin("backup", at(nodes[0]), folder)
    await_that(lambda: any(folder.iterdir()))
    tool.send_signal(stop)
    finish(tool, 130 if stop == signal.SIGINT else -stop)
    assert {path.suffix for path in folder.iterdir()} == (set() if stop == signal.SIGINT else {".partial"})
    assert "not a complete backup" in admin("verify", folder, code=2)


@pytest.mark.slow
def test_slots_that_keep_moving_are_saved_once(make_cluster: Factory, make_node: Factory,
                                               tmp_path: pathlib.Path) -> None:
    nodes = filled(make_cluster, 3, keys=30000, snapshot_max_rate="2mb")
    expected = mixed_data.content(nodes)
    stopping = threading.Event()
    moves = []

    def move() -> None:
        for first in range(0, 5000, 50):
            for source, target in ((0, 1), (1, 2), (2, 0)):
                migrations.move(nodes[source], nodes[target], first, first + 49)
                moves.append(first)
                clusters.await_whole(nodes)
                if stopping.is_set():
                    return

    mover = threading.Thread(target=move)
    mover.start()
    try:
        files = [len(admin_json("backup", at(nodes[0]), tmp_path / str(index))["files"]) for index in range(4)]
    finally:
        stopping.set()
        mover.join()
    assert moves and max(files) > 3, "no slot moved during a backup"
    for index in range(4):
        assert_restores_to(make_node, tmp_path / str(index), expected)


def test_a_half_moved_slot_is_waited_for(make_cluster: Factory, make_node: Factory, tmp_path: pathlib.Path) -> None:
    nodes = filled(make_cluster, 2, keys=100)
    target, source = nodes
    slot = harness.key_slot("a")
    source.call("MSET", "{a}1", 1, "{a}2", 2)
    expected = mixed_data.content(nodes)
    target.call("CLUSTER", "SETSLOT", slot, "IMPORTING", source.node_id())
    source.call("CLUSTER", "SETSLOT", slot, "MIGRATING", target.node_id())
    source.call("MIGRATE", "127.0.0.1", target.port, "{a}1", 0, 5000)
    said = admin("backup", at(source), tmp_path / "a", "--retry-for", 0, code=1)
    assert "slots %d are still being moved" % slot in said
    assert not list((tmp_path / "a").iterdir())

    tool = start_admin("backup", at(source), tmp_path / "b")
    assert tool.stdout is not None and "still being moved" in tool.stdout.readline()
    for key in source.call("CLUSTER", "GETKEYSINSLOT", slot, 99):
        source.call("MIGRATE", "127.0.0.1", target.port, key, 0, 5000)
    for node in nodes:
        node.call("CLUSTER", "SETSLOT", slot, "NODE", target.node_id())
    finish(tool)
    assert_restores_to(make_node, tmp_path / "b", expected)


@pytest.mark.slow
def test_a_backup_survives_a_failover(make_cluster: Factory, make_node: Factory, tmp_path: pathlib.Path) -> None:
    nodes = filled(make_cluster, 3, keys=20000)
    expected = mixed_data.content(nodes)
    clusters.join(nodes, make_node(), nodes[0])
    clusters.await_voters(nodes)
    nodes[0].call("CONFIG", "SET", "snapshot-max-rate", "10kb")
    tool = start_admin("backup", at(nodes[0]), tmp_path / "backup")
    await_that(lambda: any((tmp_path / "backup").iterdir()))
    nodes[0].kill()
    assert "retrying" in finish(tool)
    assert_restores_to(make_node, tmp_path / "backup", expected)


@pytest.mark.slow
def test_a_restore_repeats_what_a_failover_has_lost(make_cluster: Factory, make_node: Factory,
                                                    tmp_path: pathlib.Path) -> None:
    source = make_node(cluster_enabled="no").start()
    mixed_data.fill(source.port, 20000)
    admin("backup", at(source), tmp_path / "backup")
    nodes = make_cluster(3)
    replica = clusters.join(nodes, make_node(), nodes[0])
    clusters.await_voters(nodes)
    # The restore stalls in its first batch, which the replica does not receive.
    nodes[1].call("CLIENT", "PAUSE", 60000, "WRITE")
    nodes[0].call("CONFIG", "SET", "requirepass", "secret")
    with nodes[0].client() as client:
        client.call("AUTH", "secret")
        client.call("ACL", "SETUSER", "tool", "on", ">tool", "~*", "+@all")
        client.call("CLIENT", "KILL", "TYPE", "replica")
        for node in nodes[1:]:
            node.call("ACL", "SETUSER", "tool", "on", ">tool", "~*", "+@all")
        await_that(lambda: not linked(replica))
        tool = start_admin("restore", tmp_path / "backup", at(nodes[2]), "--user", "tool", "--pass", "tool")
        await_that(lambda: client.call("DBSIZE") > 0)
    assert replica.call("DBSIZE") == 0
    nodes[0].kill()
    nodes[1].call("CLIENT", "UNPAUSE")
    assert "writing them again" in finish(tool)
    assert mixed_data.content(nodes[1:]) == mixed_data.content([source])


def test_large_values_of_every_type_are_restored(make_node: Factory, make_cluster: Factory,
                                                 tmp_path: pathlib.Path) -> None:
    """They are copied without being decoded."""
    source = make_node(cluster_enabled="no", enable_debug_command="yes").start()
    target = make_cluster(2, enable_debug_command="yes")
    with source.client() as client:
        for index in range(50):
            value = b"%5d" % index * 20000
            client.pipeline([["SADD", "set", value], ["ZADD", "zset", index, value], ["RPUSH", "list", value],
                             ["HSET", "hash", index, value], ["XADD", "stream", "*", "f", value, "g", index]])
        for words in (["HPEXPIREAT", "hash", mixed_data.FAR_FUTURE_MS, "FIELDS", 1, 7], ["SETBIT", "bits", 1 << 28, 1],
                      ["XGROUP", "CREATE", "stream", "g", 0], ["BF.RESERVE", "filter", 0.001, 3000000],
                      ["XREADGROUP", "GROUP", "g", "c", "COUNT", 2, "STREAMS", "stream", ">"], ["BF.ADD", "filter", 1],
                      ["XADD", "stream", "IDMP", "producer", "message", "*", "f", 1],
                      ["JSON.SET", "document", "$", '["%s"]' % ("x" * 5000000)]):
            client.call(*words)
    admin("backup", at(source), tmp_path / "backup")
    admin("restore", tmp_path / "backup", at(target[0]))
    for key in source.call("KEYS", "*"):
        owner = harness.owner(target, key.decode())
        assert owner.call("DEBUG", "DIGEST-VALUE", key) == source.call("DEBUG", "DIGEST-VALUE", key), key


def test_a_sparse_bitmap_is_measured_as_it_is_sent(make_node: Factory, tmp_path: pathlib.Path) -> None:
    source = make_node(binary="redis-server", cluster_enabled="no").start()
    target = make_node(cluster_enabled="no", proto_max_bulk_len="1mb").start()
    source.call("SETBIT", "bits", 100 << 23, 1)  # over 1 MiB even when compressed
    source.call("SAVE")
    target.call("SET", "kept", 1)
    said = admin("restore", source.folder / "dump.rdb", at(target), "--replace", "--retry-for", 1, code=2)
    assert '"bits"' in said and "proto-max-bulk-len" in said and target.call("KEYS", "*") == [b"kept"]
