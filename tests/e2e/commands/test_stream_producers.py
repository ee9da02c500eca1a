"""Idempotent XADD: messages survive a kill, replication, migration and the files of Redis, and then expire."""

from __future__ import annotations

import pathlib
import shutil
from typing import Any

import pytest

import launcher
import peers
from conftest import skein_only
from support import clusters, harness, runbooks
from support.migrations import as_fields, move
from support.persistence import ALONE, MakeNode, rewrite
from support.replicas import caught_up, follow
from support.typed_keys import call_all
from support.waits import await_that

pytestmark = skein_only


def messages(key: str) -> list[list[object]]:
    return [["XADD", key, "MAXLEN", "~", 1000, "LIMIT", 5, *option, "*", "n", number, "text", "x" * number * 9]
            for number in range(40) for option in (["IDMP", number % 3, number], ["IDMPAUTO", "limit"])]


def produce(server: Any, key: str) -> list[bytes]:
    """Sends each message twice, and returns their IDs."""
    call_all(server, [["XADD", key, 1, "f", "v"], ["XCFGSET", key, "IDMP-DURATION", 3000, "IDMP-MAXSIZE", 50]])
    ids = call_all(server, messages(key))
    assert len(set(ids)) == len(ids) and call_all(server, messages(key)) == ids
    return ids


def state(server: Any, key: str) -> dict[str, int]:
    return {name: value for name, value in as_fields(server.call("XINFO", "STREAM", key)).items()
            if name.startswith(("idmp-", "pids-", "iids-", "length"))}


@pytest.mark.core
def test_a_rewrite_a_replica_and_a_kill(make_node: MakeNode) -> None:
    primary, replica = (make_node(**ALONE).start() for _ in range(2))
    ids = {"base": produce(primary, "base")}
    rewrite(primary)
    follow(replica, primary)
    ids["log"] = produce(primary, "log")
    digest = primary.call("DEBUG", "DIGEST")
    caught_up(primary, replica)
    primary.kill()
    said = harness.run([runbooks.AOF, "dump", primary.folder / "appendonlydir"]).stdout
    assert 'XIDMPSET "base" "3000" "50" "0" "80"' in said
    assert all('XIDMPADD "%s" "1" "4" "%s"' % (key, ids[key][8].decode()) in said for key in ids)
    replica.call("REPLICAOF", "NO", "ONE")
    for node in (replica, primary.start()):
        assert node.call("DEBUG", "DIGEST") == digest
        assert {key: call_all(node, messages(key)) for key in ids} == ids


def test_a_migration(make_node: MakeNode) -> None:
    source, target = nodes = [make_node() for _ in range(2)]
    clusters.form(nodes)
    ids, expected = produce(source, "ccg"), state(source, "ccg")
    move(source, target, harness.key_slot("ccg"), harness.key_slot("ccg"))
    assert state(target, "ccg") == expected
    assert call_all(target, messages("ccg")) == ids


@pytest.mark.extras
def test_payloads_and_files_go_both_ways(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    node, ids = make_node("node", cluster_enabled="no").start(), {}
    with launcher.Server(peers.redis(), tmp_path / "peer", sanitize_dump_payload="yes") as peer:
        for key, source, target in (("ours", node, peer), ("theirs", peer, node)):
            ids[key] = produce(source, key)
            target.call("RESTORE", key, 0, source.call("DUMP", key))
            assert state(target, key) == state(source, key)
            assert call_all(target, messages(key)) == ids[key]
        peer.call("SAVE")
    node.kill()
    shutil.move(tmp_path / "peer" / "dump.rdb", node.folder)
    node.start()
    assert {key: call_all(node, messages(key)) for key in ids} == ids
    node.call("SAVE")
    shutil.copy(node.folder / "dump.rdb", tmp_path / "peer")
    with launcher.Server(peers.redis(), tmp_path / "peer", sanitize_dump_payload="yes") as peer:
        assert state(peer, "ours") == state(node, "ours")
        assert {key: call_all(peer, messages(key)) for key in ids} == ids


@pytest.mark.extras
def test_valkey_gets_the_stream_without_its_producers(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    node = make_node(cluster_enabled="no", rdb_dialect="valkey").start()
    produce(node, "s")
    with launcher.Server(peers.valkey(), tmp_path / "peer") as peer:
        peer.call("RESTORE", "s", 0, node.call("DUMP", "s"))
        assert peer.call("XRANGE", "s", "-", "+") == node.call("XRANGE", "s", "-", "+")


def test_a_file_for_valkey_that_needs_a_type_of_redis_is_read_back(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", rdb_dialect="valkey").start()
    for command in ("HSETEX h EX 9999 FIELDS 1 f v", "XADD s 1 f v", "XGROUP CREATE s g 0",
                    "XNACK s g FAIL IDS 1 1 FORCE", "SAVE"):
        node.call(*command.split())
    node.kill()
    assert node.start().call("XPENDING", "s", "g")[0] == 1


@pytest.mark.parametrize("rdb_base", ["yes", "no"])
@pytest.mark.extras
def test_an_aof_is_imported(make_node: MakeNode, tmp_path: pathlib.Path, rdb_base: str) -> None:
    with launcher.Server(peers.redis(), tmp_path / "peer", appendonly="yes", aof_use_rdb_preamble=rdb_base) as peer:
        ids = {"base": produce(peer, "base")}
        rewrite(peer)
        ids["log"] = produce(peer, "log")
        expected = state(peer, "log")
        peer.terminate()
    shutil.copytree(tmp_path / "peer" / "appendonlydir", tmp_path / "node" / "appendonlydir")
    node = make_node("node", **ALONE).start()
    assert state(node, "log") == expected
    assert {key: call_all(node, messages(key)) for key in ids} == ids
    with node.client() as client:
        assert "unknown command" in str(client.pipeline([["XIDMPRECORD", "log", "p", "i", 1]])[0])


def test_messages_expire_on_a_primary_and_its_replica(make_node: MakeNode) -> None:
    primary, replica = (make_node(stream_idmp_duration=1, **ALONE).start() for _ in range(2))
    follow(replica, primary)
    primary.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    ids = call_all(primary, [["XADD", "s", "IDMP", number, "m", "*", "f", "v"] for number in range(2000)])
    used = primary.call("MEMORY", "USAGE", "s")
    primary.call("DEBUG", "SET-ACTIVE-EXPIRE", 1)
    await_that(lambda: state(replica, "s")["iids-added"] == 2000 and state(replica, "s")["pids-tracked"] == 0)
    assert primary.call("MEMORY", "USAGE", "s") < used - 2000 * 100
    assert primary.call("XADD", "s", "IDMP", 0, "m", "*", "f", "v") not in ids
