"""Backups, restores to a time and the change stream keep the parts of a transaction across shards together."""

import collections
import concurrent.futures
import hashlib
import itertools
import pathlib
import random
import re
import shutil
import subprocess
import threading

import pytest

from conftest import skein_only
from support import harness, proxies, transfers
from support.admin_tool import Factory, admin, admin_json, at
from support.change_streams import after, of_type, once
from support.followers import periods, restore, standalone
from support.retention import moment

pytestmark = skein_only


def check_whole(node: harness.Node) -> None:
    with node.client() as client:
        assert sum(map(int, client.call("MGET", *transfers.ACCOUNTS))) == transfers.BALANCE * len(transfers.ACCOUNTS)
        transfers.Bank(doubts=False).check_ledgers(client)


def test_a_backup_has_whole_transactions(make_node: Factory, tmp_path: pathlib.Path) -> None:
    nodes, target = proxies.form(make_node, **proxies.DEFAULTS), standalone(make_node)
    with transfers.at_work(nodes) as await_more:
        for number in range(5):
            assert "warning" not in admin("backup", at(nodes[0]), tmp_path / str(number))
            await_more()
    for number in range(5):
        admin("restore", tmp_path / str(number), at(target), "--replace")
        check_whole(target)


@pytest.mark.slow
def test_a_backup_fails_rather_than_divide_transactions(make_node: Factory, tmp_path: pathlib.Path) -> None:
    """Most attempts find that a slot has moved, although most slots could be saved."""
    nodes, stop = proxies.form(make_node, **proxies.DEFAULTS), threading.Event()
    with proxies.connect(nodes[0]) as client:
        client.call("MSET", "a", 1, "b", random.randbytes(20 << 20), "c", 1)

    def reshard() -> None:
        for slot in itertools.takewhile(lambda _: not stop.is_set(), range(3000)):
            proxies.begin_key_by_key(nodes[0], nodes[1], slot)
            proxies.end_key_by_key(nodes[0], nodes[1], slot)

    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        moving = threads.submit(reshard)
        try:
            for place in (tmp_path / str(number) for number in range(3)):
                done = subprocess.run([harness.admin_binary(), "backup", at(nodes[0]), place, "--retry-for", "12"],
                                      capture_output=True, text=True, timeout=120, check=False)
                assert "warning" not in done.stderr and (done.returncode == 0) == (place / "MANIFEST").exists()
                assert done.returncode == 0 or "repeat the backup when the resharding has ended" in done.stderr
        finally:
            stop.set()
        moving.result()
    assert "Saved 3 keys" in admin("backup", at(nodes[0]), tmp_path / "second")


def test_a_backup_that_stops_delays_transactions_only_briefly(make_node: Factory) -> None:
    nodes = proxies.form(make_node)
    with nodes[0].client() as tool, proxies.connect(nodes[2]) as client:
        tool.call("REPLCONF", "hold-transactions", 1)
        assert client.call("MSET", "b", 1, "c", 1) == b"OK"
        assert proxies.error_of(tool, "SYNC").startswith("TRYAGAIN")


def test_a_restore_to_a_time_has_whole_transactions(make_node: Factory, follow: Factory,
                                                    tmp_path: pathlib.Path) -> None:
    nodes, target = proxies.form(make_node, **proxies.DEFAULTS), standalone(make_node)
    with transfers.at_work(nodes):
        follower = follow(nodes[0], tmp_path / "archive")
        follower.await_archived(moment() + 1000)
        follower.stop()
    ((first, last),) = periods(follower.place)
    for when in first, "latest", *random.sample(range(first, last), 8):
        restore(follower.place, when, target)
        check_whole(target)


@pytest.mark.slow
def test_a_run_is_not_restored_without_its_decision(make_node: Factory, follow: Factory,
                                                    tmp_path: pathlib.Path) -> None:
    """A checkpoint covers only committed records, so a chain can reach the time of a decision and yet lack it."""
    nodes, target = proxies.form(make_node, **proxies.DEFAULTS), standalone(make_node)
    archive, earlier = tmp_path / "archive", tmp_path / "earlier"
    with proxies.connect(nodes[0]) as client:
        client.call("MSET", "b", "old", "c", "old")
        follow(nodes[0], archive).stop()
        shutil.copytree(archive, earlier)
        start = once(nodes[0])
        client.call("MSET", "b", "new", "c", "new")
    decided = max(line["time"] for line in of_type(after(start, nodes[0]), "change"))
    follow(nodes[0], archive).stop()

    decider = max(node.call("CLUSTER", "MYSHARDID") for node in nodes[:2]).decode()
    last = max(path for path in earlier.glob("changes-*/*/MANIFEST") if decider in path.read_text())
    text = re.sub(r"(?m)^(times \d+) \d+", r"\1 %d" % decided, last.read_text().partition("sha256")[0])
    last.write_text("%ssha256 %s\n" % (text, hashlib.sha256(text.encode()).hexdigest()))
    chain = last.parents[1]
    shutil.rmtree(archive / chain.name)
    shutil.copytree(chain, archive / chain.name)
    restore(archive, "latest", target)
    assert target.call("MGET", "b", "c") == [b"old", b"old"]


def test_a_flush_of_all_shards_is_undone(make_node: Factory, follow: Factory, tmp_path: pathlib.Path) -> None:
    nodes, target = proxies.form(make_node, **proxies.DEFAULTS), standalone(make_node)
    follower = follow(nodes[0], tmp_path / "archive")
    with proxies.connect(nodes[0]) as client:
        client.call("MSET", "a", 1, "b", 1, "c", 1)
        moment()
        client.call("FLUSHALL")
    follower.await_archived(moment())
    follower.stop()
    flushes = [flush for changes in admin_json("backups", follower.place)["changes"] for flush in changes["flushes"]]
    assert flushes
    for when, keys in *((flush["restore_to"], 3) for flush in flushes), ("latest", 0):
        restore(follower.place, when, target)
        assert target.call("DBSIZE") == keys


def test_the_change_stream_labels_the_parts(make_node: Factory) -> None:
    nodes = proxies.form(make_node, **proxies.DEFAULTS)
    start = once(nodes[0])
    with proxies.connect(nodes[0]) as client:
        for words in ["MSET", "a", 1, "b", 1, "c", 1], ["DEL", "a", "b"], ["SET", "a", 2]:
            client.call(*words)
    keys = collections.defaultdict(list)
    for line in of_type(after(start, nodes[0]), "change"):
        keys[line.get("transaction"), line.get("parts", 1)] += [op["key"] for op in line["ops"]]
    assert {parts: sorted(names) for (_, parts), names in keys.items()} == {3: list("abc"), 2: list("ab"), 1: ["a"]}
    selected = of_type(after(start, nodes[0], "--match", "b"), "change")
    assert [line["parts"] for line in selected] == [3, 2]


def test_the_first_transaction_does_not_divide_a_backup(make_node: Factory, tmp_path: pathlib.Path) -> None:
    """The tool cannot know whether all snapshots had begun before that transaction, so it starts again."""
    nodes, target = proxies.form(make_node, **proxies.DEFAULTS), standalone(make_node)
    for node, tag in zip(nodes, proxies.TAGS):
        node.call("MSET", tag, "old", "{%s}filler" % tag, random.randbytes(4 << 20))
    with subprocess.Popen([harness.admin_binary(), "backup", at(nodes[0]), "-"], stdout=subprocess.PIPE) as tool:
        assert tool.stdout is not None
        beginning = tool.stdout.read(1 << 20)
        with proxies.connect(nodes[0]) as client:
            client.call("MSET", "a", "new", "b", "new", "c", "new")
        stream = beginning + tool.stdout.read()
    assert tool.returncode == 0
    subprocess.run([harness.admin_binary(), "restore", "-", at(target)], input=stream, timeout=120, check=True)
    assert target.call("MGET", "a", "b", "c") == [b"new"] * 3
