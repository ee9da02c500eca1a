"""skein-admin changes --values, and snapshots that continue from a checkpoint."""

import json
import os
import random
from typing import Any

import pytest

from conftest import skein_only
from support import clusters, whole_tools
from support.admin_tool import Factory, admin, at
from support.change_streams import Line, after, differences, of_type, once, reasons, rebuilt, slots_in
from support.followers import standalone
from support.replicas import caught_up, replication
from support.typed_keys import call_all
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]


def table(lines: list[Line]) -> dict[tuple[int, str], Any]:
    """What a warehouse holds if it gets these lines twice, and in any order."""
    rows: dict[tuple[int, str], Line] = {}
    for line in random.sample(2 * of_type(lines, "value"), 2 * len(of_type(lines, "value"))):
        if line["version"] > rows.get((line["db"], line["key"]), {"version": 0})["version"]:
            rows[line["db"], line["key"]] = line
    for clear in of_type(lines, "clear"):
        slots = slots_in([clear])
        rows = {key: row for key, row in rows.items()
                if row["version"] > clear["version"] or row["slot"] not in slots or clear["db"] not in (None, key[0])}
    return {key: row["value"] for key, row in rows.items() if row["kind"] != "none"}


@pytest.mark.core
def test_each_changed_key_has_its_value(make_node: Factory) -> None:
    node = standalone(make_node)
    call_all(node, [("ZADD", "zset", 1, "a", 2.5, "b", "inf", "c"), ("JSON.SET", "json", "$", '{"a":[1]}'),
                    ("SET", "old", "text"), ("SET", "idle", 7, "PXAT", 4102444800000)])
    first = once(node, "--values")
    assert table(first)[0, "zset"] == {"a": "1", "b": "2.5", "c": "inf"}
    assert [line["expires"] for line in of_type(first, "value") if line["key"] == "idle"] == [4102444800000]
    call_all(node, [("ZPOPMIN", "zset"), ("JSON.ARRAPPEND", "json", "$.a", json.dumps("x" * 40000)),
                    ("RENAME", "old", "new"), ("RPUSH", "list", 1, b"\xff"), ("SADD", "set", "m"),
                    ("HSET", "hash", "f", "v", b"\xff", 1, "base64:", 2), ("XADD", "stream", "1-1", "f", "v"),
                    ("XADD", "stream", "2-1", "g", "w"), ("BF.ADD", "bloom", "x")])
    second = after(first, node)
    assert not of_type(second, "change", "snapshot")
    assert {line["key"]: (line["kind"], line["value"]) for line in of_type(second, "value")} == {
        "zset": ("zset", {"b": "2.5", "c": "inf"}), "json": ("ReJSON-RL", {"a": [1, "x" * 40000]}),
        "old": ("none", None), "new": ("string", "text"), "list": ("list", ["1", {"base64": "/w=="}]),
        "set": ("set", ["m"]), "hash": ("hash", {"f": "v", "base64:/w==": "1", "base64:YmFzZTY0Og==": "2"}),
        "stream": ("stream", {"1-1": ["f", "v"], "2-1": ["g", "w"]}), "bloom": ("MBbloom--", None)}
    assert "began without --values" in admin("changes", at(node), "--values", "--from", once(node)[-1]["cursor"],
                                             code=2)


def test_flushes_and_swaps_leave_no_old_rows(make_node: Factory) -> None:
    node = standalone(make_node)
    call_all(node, [("SET", "a", 1), ("SET", "b", 1), ("COPY", "a", "c", "DB", 1)])
    lines = once(node, "--values")
    for commands, rows in (([("SET", "d", 1), ("FLUSHDB",), ("SET", "b", 2)], {(0, "b"): "2", (1, "c"): "1"}),
                           ([("SWAPDB", 0, 1)], {(1, "b"): "2", (0, "c"): "1"}), ([("FLUSHALL",)], {})):
        call_all(node, commands)
        lines += after(lines, node)
        assert table(lines) == rows


def test_a_whole_database_is_read_in_its_slot(make_cluster: Factory) -> None:
    first, second = make_cluster(2, cluster_databases=4)
    whole_tools.make_whole(first, 1)
    lines = once(first, "--values")
    whole_tools.fill(second, whole_tools.WHOLE + 1)
    changes = after(lines, first)
    assert table(changes) == table(once(first, "--values")) != {}
    assert {line["slot"] for line in of_type(changes, "value")} == {whole_tools.slot_of(1)}


def test_a_running_stream_outlasts_changes_between_whole_and_sharded(make_cluster: Factory,
                                                                     stream_changes: Factory) -> None:
    node, = make_cluster(1, cluster_databases=4)
    stream = stream_changes(node, "--values")
    ids = {"whole": whole_tools.WHOLE + 1, "sharded": 1}
    for turn, (before, placement) in enumerate(3 * [("sharded", "whole"), ("whole", "sharded")]):
        whole_tools.write(node, ids[before], "DEL job", "SET other 1", "DEL other")
        admin("database", at(node), 1, placement)
        whole_tools.write(node, ids[placement], "SET job %d" % turn)
        stream.await_lines(lambda lines: table(lines) == {(1, "job"): str(turn)})


@pytest.mark.parametrize("mode, expected", [("memory", {"unknown-value"}), ("quorum", set())])
def test_a_failover_repeats_the_values_only_if_it_can_lose_writes(make_node: Factory, mode: str,
                                                                  expected: set[str]) -> None:
    nodes = clusters.form([make_node(appendonly="yes", write_commit=mode) for _ in range(3)], "P00")
    primary, replica, _ = nodes
    await_that(lambda: primary.cluster_info().get("cluster_quorum_state", "off") == ("on", "off")[mode == "memory"])
    primary.call("SET", "k", 1)
    caught_up(primary, replica)
    lines = once(primary, "--values")
    await_that(lambda: replica.call("CLUSTER", "FAILOVER"))  # It is refused until the replica counts as in sync.
    await_that(lambda: replication(replica)["role"] == "master")
    clusters.await_whole(nodes)
    lines += after(lines, replica)
    assert reasons(lines) == expected and table(lines) == {(0, "k"): "1"}


def test_a_snapshot_continues_after_its_last_storage_shard(make_cluster: Factory) -> None:
    node, = make_cluster(1, storage_shards=4)
    call_all(node, [("SET", number, 1) for number in range(100)])
    lines = once(node, "--snapshot")
    synced = lines.index(of_type(lines, "synced")[0])
    head = lines[:lines.index(of_type(lines[synced:], "checkpoint")[0], synced) + 1]
    rest = after(head, node)
    assert len(slots_in(of_type(head, "snapshot"))) == 4096
    assert len(of_type(head + rest, "key")) == 100


@pytest.mark.parametrize("storage_shards", [1, 2])
def test_a_snapshot_continues_inside_a_storage_shard(make_cluster: Factory, storage_shards: int) -> None:
    node, = make_cluster(1, storage_shards=storage_shards, cluster_databases=2)
    call_all(node, [("SET", number, os.urandom(10_000).hex()) for number in range(1400)])
    whole_tools.write(node, 1, "HSET hash field 1", "HEXPIRE hash 1000 FIELDS 1 field", "XADD stream * a 1",
                      "ZADD zset 1 a", "SET expiring 1 EX 1000", "SET number 7")
    lines = once(node, "--snapshot")
    assert not differences(rebuilt(lines), node)
    synced = lines.index(of_type(lines, "synced")[0])
    head = lines[:lines.index(of_type(lines[synced:], "checkpoint")[0], synced) + 1]
    done = slots_in(of_type(head, "snapshot"))
    assert 0 < len(done) < 16384 // storage_shards
    call_all(node, [("APPEND", number, "!") for number in range(1400)])
    rest = after(head, node)
    assert slots_in(of_type(rest, "snapshot")) == set(range(16384)) - done
    assert not differences(rebuilt(head + rest), node)
