"""backup --follow and restore --to-time keep on disk what would make their memory grow."""

import os
import pathlib
import random
import subprocess
from typing import Any

import pytest

from benchmarks.mixed_data import FAR_FUTURE_MS
from conftest import skein_only
from support import harness, random_writes
from support.admin_tool import Factory, at
from support.buckets import peak_so_far
from support.followers import Follower, restore, standalone
from support.imports import call_all
from support.memory_use import memory_cgroup
from support.retention import moment
from support.spilling import staying_small

pytestmark = [skein_only, pytest.mark.slow]


@pytest.fixture
def source(make_node: Factory) -> harness.Node:
    return standalone(make_node, appendonly="yes", enable_debug_command="yes")


def restore_in_place(node: harness.Node, follower: Follower) -> int:
    """Checks that restoring the present changes nothing, and takes little memory. Returns the follower's peak MiB."""
    end, digest = moment(), node.call("DEBUG", "DIGEST")
    follower.await_archived(end)
    following = peak_so_far(follower.process.pid)
    follower.stop()
    node.call("FLUSHALL")
    command = [harness.admin_binary(), "restore", follower.place, at(node), "--to-time", str(end)]
    with subprocess.Popen(command) as tool, staying_small(tool.pid):
        assert tool.wait() == 0
    assert node.call("DEBUG", "DIGEST") == digest
    node.call("FLUSHALL")
    return following


@pytest.mark.unsanitized
@pytest.mark.parametrize("renamed", [False, True], ids=["set", "renamed"])
def test_memory_stays_level_at_ten_times_the_data(source: harness.Node, follow: Factory, tmp_path: pathlib.Path,
                                                  renamed: bool) -> None:
    peaks, value = [], random.randbytes(50_000)
    for megabytes in 30, 300:
        with source.client() as client:
            for index in range(20 * megabytes):
                if index == 10 * megabytes:
                    follower = follow(source, tmp_path / str(megabytes))
                client.call("SET", "draft" if renamed else index, b"%d" % index + value)
                if renamed:  # which puts all these keys into one bin
                    client.call("RENAME", "draft", index)
        peaks.append(restore_in_place(source, follower))
    assert peaks[1] < peaks[0] + 25


@pytest.mark.unsanitized
def test_whole_values_are_not_held(source: harness.Node, follow: Factory, tmp_path: pathlib.Path) -> None:
    megabyte = random.randbytes(1_000_000)
    source.call("RPUSH", "list", *[megabyte] * 90)
    follower = follow(source, tmp_path / "archive")
    source.call("MSET", "string", megabyte * 90, "of another slot", 1)
    source.call("RESTORE", "restored", 0, source.call("DUMP", "list"))
    call_all(source, "RENAME list renamed", "EXPIRE string 5000", "MOVE restored 1")
    assert restore_in_place(source, follower) < 70


@pytest.mark.unsanitized
@pytest.mark.parametrize("commands", [
    ["RPUSH k @", "COPY k copy", "LINSERT k BEFORE @ a", "LPOP copy"],
    ["APPEND k @", "SETRANGE k 5 x", "BITOP NOT inverse k"],
    ["HSET k # @", "HPEXPIREAT k %d FIELDS 1 7" % FAR_FUTURE_MS, "RENAME k renamed"],
    ["XADD k * f @", "XGROUP CREATE k g 0", "XREADGROUP GROUP g c COUNT 2 STREAMS k >"],
    ['JSON.SET doc $.f# "@"', "JSON.DEL doc $.f7"],
], ids=["list", "string", "hash", "stream", "document"])
def test_edited_values_are_not_held(source: harness.Node, follow: Factory, tmp_path: pathlib.Path,
                                    commands: list[str]) -> None:
    """The first command builds a value of 90 MB, half of it after the snapshot."""
    piece = random.randbytes(50_000).hex()
    with source.client() as client:
        client.call("JSON.SET", "doc", "$", "{}")
        for index, command in enumerate(commands[:1] * 900 + commands[1:]):
            if index == 450:
                follower = follow(source, tmp_path / "archive")
            client.call(*(word.replace("#", str(index)).replace("@", piece) for word in command.split()))
    assert restore_in_place(source, follower) < 70


@pytest.mark.extras
@pytest.mark.unsanitized
def test_an_edited_value_may_exceed_the_memory_limit(source: harness.Node, follow: Factory,
                                                     tmp_path: pathlib.Path) -> None:
    source.call("RPUSH", "list", *[random.randbytes(100_000)] * 2500)
    follower = follow(source, tmp_path / "archive")
    source.call("LSET", "list", 1000, "edited")
    end, digest = moment(), source.call("DEBUG", "DIGEST")
    follower.await_archived(end)
    follower.stop()
    source.call("FLUSHALL")
    with memory_cgroup(128 << 20) as group:
        subprocess.run(["sh", "-c", 'echo $$ >"$0" && exec "$@"', group / "cgroup.procs", harness.admin_binary(),
                        "restore", follower.place, at(source), "--to-time", str(end)], check=True)
    assert source.call("DEBUG", "DIGEST") == digest


@pytest.mark.extras
@pytest.mark.skipif(os.geteuid() != 0, reason="mounting a tmpfs needs root")
def test_a_full_temporary_folder_stops_only_a_restore(source: harness.Node, follow: Factory, tmp_path: pathlib.Path,
                                                      monkeypatch: pytest.MonkeyPatch) -> None:
    scratch, value = tmp_path / "scratch", random.randbytes(5 << 20)
    scratch.mkdir()
    harness.run(["mount", "-t", "tmpfs", "-o", "size=2m", "skein-test", scratch])
    try:
        monkeypatch.setenv("TMPDIR", str(scratch))
        follower = follow(source, tmp_path / "archive")
        source.call("MSET", "large", value, "k", "old")
        end = moment()
        follower.await_archived(end)
        follower.stop()
        source.call("MSET", "large", "", "k", "new")
        assert "set TMPDIR" in restore(follower.place, end, source, code=1)
        assert source.call("GET", "k") == b"new" and not list(scratch.iterdir())
    finally:
        harness.run(["umount", "--lazy", scratch])
    restore(follower.place, end, source)
    assert source.call("MGET", "large", "k") == [value, b"old"]


def test_key_commands_apply_to_values_on_disk(source: harness.Node, make_node: Factory, follow: Factory,
                                              tmp_path: pathlib.Path) -> None:
    rng, target = random.Random(random_writes.SEED), standalone(make_node)
    source.call("SADD", "set", *(rng.randbytes(1000) for _ in range(70)))
    payload = source.call("DUMP", "set")
    follower = follow(source, tmp_path / "archive")
    pictures = {}
    with source.client() as client:
        for step in range(1, 1201):
            key, other, db, later = rng.randrange(8), rng.randrange(8), rng.randrange(3), FAR_FUTURE_MS + step
            value = rng.randbytes(rng.choice([5, 70_000]))
            commands: list[list[Any]] = [
                ["SET", key, value], ["SET", key, value, "KEEPTTL"], ["SET", key, value, "PXAT", later], ["DEL", key],
                ["RESTORE", key, rng.choice([0, later]), payload, "REPLACE", "ABSTTL"], ["APPEND", key, step],
                ["SUNIONSTORE", key, other, "set"], ["BITOP", "NOT", key, other], ["PEXPIREAT", key, later],
                ["PERSIST", key], ["RENAME", key, other], ["COPY", key, other, "DB", db, "REPLACE"], ["MOVE", key, db],
                ["SELECT", db], ["SWAPDB", 0, db]]
            client.pipeline([{395: ["FLUSHDB"], 790: ["FLUSHALL"]}.get(step, rng.choice(commands))])  # some fail
            if step % 200 == 0:
                pictures[moment()] = random_writes.picture(source)
    follower.stop()
    for when, expected in pictures.items():
        restore(follower.place, when, target)
        found = random_writes.picture(target)
        assert not [key for key in found | expected if found.get(key) != expected.get(key)], random_writes.SEED


def test_every_type_survives_a_bin_that_overflows(source: harness.Node, make_node: Factory, follow: Factory,
                                                  tmp_path: pathlib.Path) -> None:
    follower, target = follow(source, tmp_path / "archive"), standalone(make_node)
    writer = random_writes.Writer(source, without="FLUSH")
    with source.client() as client:
        client.call("SELECT", 15)
        for _ in range(3):
            writer.write(1500)
            # Keys of the same name share a bin, whatever their database.
            names = {key[1] for key in random_writes.picture(source) if key != "libraries"} | set(range(800))
            client.call("SET", "ballast", random.randbytes(60_000))
            client.pipeline([["COPY", "ballast", name] for name in names])
            client.pipeline([["SETRANGE", name, 0, "unshared"] for name in names])
        client.call("FLUSHDB")
    writer.close()
    end = moment()
    follower.stop()
    restore(follower.place, end, target)
    random_writes.assert_same(source, target, ignore="seen-time")
