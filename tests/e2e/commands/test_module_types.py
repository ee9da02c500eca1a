"""Module types work wherever other types do. A new type adds its rows to KINDS."""

import dataclasses
import json
import os
import pathlib
import socket
from typing import Any, Callable

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, migrations, quorum
from support.admin_tool import Factory, admin, admin_json, at
from support.module_source import ModuleSource
from support.redis_primary import MakeNode
from support.replicas import caught_up, follow
from support.scripted_primary import full_sync, scripted_link
from support.sync_stream import ask, read_bulk, read_change
from support.waits import await_that

pytestmark = skein_only
Command = list[Any]
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE")
needs_previous = pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE")
SIZES = {"{b}small": 10, "{b}medium": 5000, "{b}large": 500_000}
SMALL, _, LARGE = SIZES
SLOT = harness.key_slot(SMALL)


@dataclasses.dataclass(frozen=True)
class Kind:
    type: str
    module: str
    category: str
    event: bytes | None  # of `change`
    create: Callable[[str, int], Command]  # a value of about so many bytes
    change: Callable[[str, int], Command]  # a small one, different for each number
    read: Callable[[str], Command]

    def changes(self, first: int = 0, count: int = 40) -> list[Command]:
        return [self.change(key, number) for number in range(first, first + count) for key in SIZES]

    def filling(self) -> list[Command]:
        return [*(self.create(*sized) for sized in SIZES.items()), ["PEXPIREAT", LARGE, 4102444800000],
                *self.changes(1000)]


def bloom(name: str, *options: Any) -> Kind:
    return Kind(name, "bf", "bloom", None,
                lambda key, size: ["BF.INSERT", key, "CAPACITY", size // 3, "ERROR", "1e-5", *options, "ITEMS", "a"],
                lambda key, number: ["BF.ADD", key, number], lambda key: ["BF.CARD", key])


def document(size: int) -> str:
    return json.dumps({"log": [], "rows": [{"id": i, "text": "x" * 80} for i in range(size // 100)]})


KINDS = [
    bloom("MBbloom--"),
    bloom("bloomfltr", "SEED", bytes(range(32))),
    Kind("ReJSON-RL", "ReJSON", "json", b"json.arrappend", lambda key, size: ["JSON.SET", key, "$", document(size)],
         lambda key, number: ["JSON.ARRAPPEND", key, "$.log", number], lambda key: ["JSON.GET", key, "$.log"]),
]


@pytest.fixture(params=KINDS, ids=lambda kind: kind.type)
def kind(request: Any) -> Any:
    return request.param


@pytest.fixture
def start(make_node: MakeNode) -> MakeNode:
    def started(files: dict[str, bytes] | None = None, **directives: Any) -> harness.Node:
        node = make_node(**{"cluster_enabled": "no", "enable_debug_command": "yes", **directives})
        node.folder.mkdir(exist_ok=True)
        for name, data in (files or {}).items():
            (node.folder / name).write_bytes(data)
        return node.start()

    return started


def run(node: harness.Node, commands: list[Command]) -> harness.Node:
    with node.client() as client:
        assert not [reply for reply in client.pipeline(commands) if isinstance(reply, resp.Error)]
    return node


def state(node: harness.Node) -> list[tuple[int, int]]:
    payloads = [node.call("DUMP", key) for key in SIZES]
    assert all(payloads)
    return [(hash(payload), node.call("PEXPIRETIME", key)) for key, payload in zip(SIZES, payloads)]


def saved(node: harness.Node) -> bytes:
    node.call("SAVE")
    return (node.folder / "dump.rdb").read_bytes()


def encoded(commands: list[Command]) -> bytes:
    return b"".join(resp.encode(*command) for command in commands)


def rewrite(node: harness.Node, meanwhile: list[Command]) -> None:
    run(node, [["BGREWRITEAOF"], *meanwhile])
    await_that(lambda: node.info("persistence")["aof_rewrite_in_progress"] == "0")


def test_clients_can_detect_the_type(kind: Kind, start: MakeNode) -> None:
    node = start()
    modules = node.call("MODULE", "LIST")
    assert {module[1].decode() for module in modules} == {each.module for each in KINDS} | {"search"}
    assert resp.as_map(node.call("HELLO"))["modules"] == modules
    assert "module:name=%s,ver=" % kind.module in node.call("INFO", "modules").decode()
    commands = node.call("COMMAND", "LIST", "FILTERBY", "MODULE", kind.module)
    assert kind.read("")[0].lower().encode() in commands
    assert set(commands) == set(node.call("ACL", "CAT", kind.category))


def test_key_commands(kind: Kind, start: MakeNode) -> None:
    node = run(start(), [*kind.filling(), ["SET", "text", 1]])
    assert len(node.call("SCAN", 0, "COUNT", 100000, "TYPE", kind.type)[1]) == len(SIZES)
    for key, size in SIZES.items():
        assert (node.call("TYPE", key), node.call("OBJECT", "ENCODING", key)) == (kind.type.encode(), b"raw")
        assert node.call("MEMORY", "USAGE", key) > size / 2
        payload = node.call("DUMP", key)
        run(node, [["COPY", key, "copy"], ["RESTORE", "restored", 0, payload, "REPLACE"], kind.change(key, 1),
                   ["RENAME", "copy", "renamed"], ["EXPIRE", "renamed", 1000]])
        assert node.call("DUMP", "renamed") == node.call("DUMP", "restored") == payload != node.call("DUMP", key)
    for command in (["GET", SMALL], ["SORT", SMALL], ["SUNION", SMALL], ["ZUNION", 1, SMALL], kind.change("text", 1),
                    *(other.change(SMALL, 1) for other in KINDS if other.module != kind.module)):
        with pytest.raises(resp.Error, match="WRONGTYPE|wrong Redis type"):
            node.call(*command)
    run(node, [["SET", LARGE, 1], *(["PEXPIRE", key, 1] for key in node.call("KEYS", "*"))])
    await_that(lambda: node.call("DBSIZE") == 0)


@pytest.mark.core
def test_the_aof_and_a_replica(kind: Kind, start: MakeNode) -> None:
    node, replica = run(start(appendonly="yes"), kind.filling()), start()
    follow(replica, node)
    rewrite(node, kind.changes())
    run(node, [["RESTORE", "restored", 0, node.call("DUMP", SMALL)], kind.create("new", 10), *kind.changes(100)])
    caught_up(node, replica)
    expected = state(node), node.call("DEBUG", "DIGEST")
    node.kill()
    for copy in (replica, node.start()):
        assert (state(copy), copy.call("DEBUG", "DIGEST")) == expected


def test_a_small_change_logs_little(kind: Kind, start: MakeNode) -> None:
    node = run(start(appendonly="yes"), kind.filling())
    before = int(node.info("replication")["master_repl_offset"])
    node.call(*kind.change(LARGE, 1))
    assert 0 < int(node.info("replication")["master_repl_offset"]) - before < 300


def test_a_snapshot_and_the_commands_for_a_redis_replica_add_up(kind: Kind, start: MakeNode) -> None:
    """Another node plays the replica, because the peers have no modules."""
    node = run(start(), kind.filling())
    expected = state(node)
    with ask(node, "SYNC") as stream:
        copy = start({"dump.rdb": read_bulk(stream)})
        assert state(copy) == expected
        run(node, [["DEL", SMALL], kind.create(SMALL, 10), *kind.changes(), ["SET", "end", 1]])
        commands = list(iter(lambda: read_change(stream), [b"SET", b"end", b"1"]))
    assert len(encoded(commands)) < SIZES[LARGE] / 10
    assert state(run(copy, commands)) == state(node)


def test_a_snapshot_has_the_values_of_one_instant(kind: Kind, start: MakeNode) -> None:
    node = run(start(), kind.filling())
    run(node, [["BGSAVE"], *kind.changes(count=300)])
    await_that(lambda: node.info("persistence")["rdb_bgsave_in_progress"] == "0")
    loaded = start({"dump.rdb": (node.folder / "dump.rdb").read_bytes()})
    replayed = run(start(), kind.filling())
    with replayed.client() as client:
        for key in SIZES:
            wanted, numbers = loaded.call(*kind.read(key)), iter(range(300))
            while client.call(*kind.read(key)) != wanted:
                client.call(*kind.change(key, next(numbers)))
    assert state(replayed) == state(loaded)


def test_the_aof_and_the_stream_of_redis(kind: Kind, start: MakeNode) -> None:
    source, replica = run(start(bf_strict_error_rate="no"), kind.filling()), start()
    commands = [kind.create("new", 10), kind.change("new", 1), *kind.changes()]
    rdb = saved(source)
    expected = state(run(source, commands))
    assert state(start({"appendonly.aof": rdb + encoded(commands)}, appendonly="yes")) == expected
    with socket.create_server(("127.0.0.1", 0)) as listener:
        replica.call("REPLICAOF", *listener.getsockname())
        with scripted_link(listener, full_sync(rdb) + encoded([*commands, ["SET", "end", 1]])):
            await_that(lambda: replica.call("EXISTS", "end"))
    assert state(replica) == expected and replica.call(*kind.read("new")) == source.call(*kind.read("new"))


def test_quorum_writes_survive_the_primary(kind: Kind, make_node: MakeNode) -> None:
    primary, replica, _ = quorum.form(make_node, 1, 1, spares=1)
    quorum.await_writable(primary)
    expected = state(run(primary, kind.filling()))
    primary.kill()
    quorum.await_writable(replica)
    assert state(replica) == expected


def test_migration(kind: Kind, make_cluster: Factory, start: MakeNode) -> None:
    source, target = make_cluster(2, appendonly="yes")
    model = run(start(), kind.filling())
    migrations.begin(run(source, kind.filling()), target, SLOT, SLOT)
    with source.client() as client:
        run(model, [change for change in kind.changes() if not isinstance(client.pipeline([change])[0], resp.Error)])
    assert migrations.ended(source)["state"] == migrations.ended(target)["state"] == "success"
    target.kill()
    target.start()
    await_that(lambda: state(target) == state(model))
    other = start()
    target.call("MIGRATE", "127.0.0.1", other.port, "", 0, 60000, "KEYS", *SIZES)
    assert [value for value, _ in state(other)] == [value for value, _ in state(model)]


def test_scripts_and_transactions(kind: Kind, start: MakeNode) -> None:
    node, script = run(start(), kind.filling()), "return redis.call(unpack(ARGV))"
    with node.client() as client:
        client.call("WATCH", SMALL)
        node.call("EVAL", script, 1, SMALL, *kind.change(SMALL, 1))
        transaction = [["MULTI"], kind.change(SMALL, 2), kind.read(SMALL), ["EXEC"]]
        assert client.pipeline(transaction)[-1] is None
        assert client.pipeline(transaction)[-1][1] == node.call("EVAL_RO", script, 1, SMALL, *kind.read(SMALL))
    with pytest.raises(resp.Error, match="Write commands"):
        node.call("EVAL_RO", script, 1, SMALL, *kind.change(SMALL, 3))


def test_acl(kind: Kind, start: MakeNode) -> None:
    node = run(start(), kind.filling())
    for rules, allowed in (("~* +@" + kind.category, [True, True]), ("~* +@all -@" + kind.category, [False, False]),
                           ("~* +@read", [True, False]), ("%R~* +@all", [True, False]), ("~x +@all", [False, False])):
        node.call("ACL", "SETUSER", "app", "reset", "on", ">secret", *rules.split())
        with node.client() as client:
            client.call("AUTH", "app", "secret")
            replies = client.pipeline([kind.read(SMALL), kind.change(SMALL, 1)])
        assert ["NOPERM" not in str(reply) for reply in replies] == allowed, rules


def test_notifications_and_tracking(kind: Kind, start: MakeNode) -> None:
    primary, replica = run(start(notify_keyspace_events="Kd$"), kind.filling()), start(notify_keyspace_events="KA")
    follow(replica, primary)
    for node, key in ((primary, SMALL), (replica, LARGE)):
        with node.client() as events, node.client() as invalidations, node.client() as reader:
            events.call("SUBSCRIBE", "__keyspace@0__:" + key)
            reader.call("CLIENT", "TRACKING", "ON", "REDIRECT", invalidations.call("CLIENT", "ID"))
            invalidations.call("SUBSCRIBE", "__redis__:invalidate")
            reader.call(*kind.read(key))
            primary.call(*kind.change(key, 1))
            assert invalidations.reply()[2] == [key.encode()]
            primary.call("SET", key, 1)
            assert events.reply()[2] == (kind.event or b"set")


@pytest.mark.slow
def test_eviction(kind: Kind, start: MakeNode) -> None:
    node = run(start(maxmemory_policy="allkeys-lru"), kind.filling())
    node.call("CONFIG", "SET", "maxmemory", int(node.info("memory")["used_memory"]) + (8 << 20))
    with node.client() as client:
        for key in map(str, range(300)):
            client.call(*kind.create(key, 50_000))
            client.pipeline([kind.change(key, 1)])
    await_that(lambda: int(node.info("stats")["evicted_keys"]) > 0 and node.call("DBSIZE") > 10)
    node.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", 1)
    with pytest.raises(resp.Error, match="OOM"):
        node.call(*kind.change("299", 2))


@pytest.mark.slow
@pytest.mark.unsanitized
def test_defragmentation(kind: Kind, start: MakeNode) -> None:
    node = start(activedefrag="no", active_defrag_ignore_bytes=1, active_defrag_threshold_lower=1)
    run(node, [*kind.filling(), *(kind.create(str(i), 5000 if i % 3 else 300) for i in range(4000))])
    node.call("DEL", *(i for i in range(4000) if i % 4))
    digest = node.call("DEBUG", "DIGEST")
    node.call("CONFIG", "SET", "activedefrag", "yes")
    await_that(lambda: int(node.info("stats")["active_defrag_key_hits"]) > 100)
    assert node.call("DEBUG", "DIGEST") == digest


def test_backup_and_restore(kind: Kind, make_cluster: Factory, start: MakeNode, tmp_path: pathlib.Path) -> None:
    source, target = run(make_cluster(1)[0], kind.filling()), start()
    admin("backup", at(source), tmp_path / "backup")
    assert admin_json("verify", tmp_path / "backup")["keys"] == len(SIZES)
    admin("restore", tmp_path / "backup", at(target))
    assert state(target) == state(source)


@pytest.mark.slow
@pytest.mark.parametrize("method", ["replication", "scan"])
def test_live_import(kind: Kind, method: str, start: MakeNode, start_import: Factory) -> None:
    node, target = run(start(), kind.filling()), start()
    with ModuleSource(node) as source:
        tool = start_import(source, target, "--method", method)
        tool.await_line("In sync")
        source.write(kind.changes())
        tool.cut_over()
    assert state(target) == state(node)


def test_skein_aof(kind: Kind, start: MakeNode, tmp_path: pathlib.Path) -> None:
    node = run(start(appendonly="yes"), kind.filling())
    rewrite(node, [])
    expected = state(run(node, kind.changes()))
    node.terminate()
    tool = os.environ.get("SKEIN_AOF", harness.ROOT / "bazel-bin" / "ops" / "skein-aof")
    harness.run([tool, "verify", node.folder])
    assert harness.run([tool, "dump", node.folder, "--key", SMALL]).stdout.count(SMALL) > 40
    harness.run([tool, "export", node.folder, "--rdb", tmp_path / "exported.rdb"])
    assert state(start({"dump.rdb": (tmp_path / "exported.rdb").read_bytes()})) == expected


@pytest.mark.upgrade
@needs_previous
def test_the_previous_release_replicates_imports_and_loads_the_type(kind: Kind, make_node: MakeNode) -> None:
    source, target = nodes = [make_node(appendonly="yes").start(), make_node(binary=PREVIOUS).start()]
    clusters.form(nodes)
    run(source, kind.filling())
    replica = clusters.join(nodes, make_node(binary=PREVIOUS), source)
    expected = state(run(source, [*kind.changes(), ["DEL", SMALL], kind.create(SMALL, 10)]))
    migrations.move(source, target, SLOT, SLOT)
    on_previous = state(target)  # the releases compress DUMP payloads differently
    migrations.move(target, source, SLOT, SLOT)
    assert state(source) == expected
    caught_up(source, replica)
    assert replica.call("DBSIZE") == len(SIZES)
    assert replica.terminate() == 0
    rewrite(source, [])
    assert source.terminate() == 0
    source.binary = str(PREVIOUS)
    source.start()
    await_that(lambda: state(source) == on_previous)
