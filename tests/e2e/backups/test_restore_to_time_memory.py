"""backup --follow and restore --to-time keep on disk what would make their memory grow."""

import pathlib
import random
from typing import Any

import pytest

from benchmarks.mixed_data import FAR_FUTURE_MS
from conftest import skein_only
from support import harness, random_writes
from support.admin_tool import Factory, at
from support.buckets import peak_megabytes, peak_so_far
from support.followers import Follower, restore, standalone
from support.imports import call_all
from support.retention import moment

pytestmark = skein_only


@pytest.fixture
def source(make_node: Factory) -> harness.Node:
    return standalone(make_node, appendonly="yes", enable_debug_command="yes")


def restore_in_place(node: harness.Node, follower: Follower) -> tuple[int, int]:
    """Checks that restoring the present changes nothing. Returns the peak MiB of following and of restoring."""
    end, digest = moment(), node.call("DEBUG", "DIGEST")
    follower.await_archived(end)
    following = peak_so_far(follower.process.pid)
    follower.stop()
    node.call("FLUSHALL")
    restoring = peak_megabytes("restore", follower.place, at(node), "--to-time", str(end))
    assert node.call("DEBUG", "DIGEST") == digest
    node.call("FLUSHALL")
    print("peak MiB:", following, restoring)
    return following, restoring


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
    assert all(large < small + 25 for small, large in zip(*peaks)), peaks


@pytest.mark.unsanitized
def test_whole_values_are_not_held(source: harness.Node, follow: Factory, tmp_path: pathlib.Path) -> None:
    megabyte = random.randbytes(1_000_000)
    source.call("RPUSH", "list", *[megabyte] * 90)
    follower = follow(source, tmp_path / "archive")
    source.call("MSET", "string", megabyte * 90, "of another slot", 1)
    source.call("RESTORE", "restored", 0, source.call("DUMP", "list"))
    call_all(source, "RENAME list renamed", "EXPIRE string 5000", "MOVE restored 1")
    assert max(restore_in_place(source, follower)) < 70


@pytest.mark.unsanitized
def test_edited_values_are_held_one_at_a_time(source: harness.Node, follow: Factory, tmp_path: pathlib.Path) -> None:
    source.call("RPUSH", "first", *[random.randbytes(100_000)] * 900)
    follower = follow(source, tmp_path / "archive")
    call_all(source, "COPY first second", "RPUSH first a", "LPOP second")
    assert max(restore_in_place(source, follower)) < 90 + 70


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
            names = {key[1] for key in random_writes.picture(source) if key != "libraries"} | set(range(400))
            client.call("SET", "ballast", random.randbytes(60_000))
            client.pipeline([*(["COPY", "ballast", name] for name in names), ["FLUSHDB"]])
    writer.close()
    end = moment()
    follower.stop()
    restore(follower.place, end, target)
    random_writes.assert_same(source, target, ignore="seen-time")
