"""The flushes, DBSIZE and KEYS cover every key once, whatever other clients and migrations do meanwhile."""

import concurrent.futures
import contextlib
import threading
from collections.abc import Callable, Iterator

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, migrations, proxies, quorum, transfers
from support.proxies import TAGS, MakeNode, connect
from support.waits import await_that

pytestmark = skein_only
SLOT = harness.key_slot(TAGS[0])


@contextlib.contextmanager
def repeated(entry: harness.Node, step: Callable[[resp.Client], object]) -> Iterator[None]:
    stop = threading.Event()

    def repeat() -> None:
        with connect(entry) as client:
            while not stop.is_set():
                step(client)

    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        running = threads.submit(repeat)
        try:
            yield
        finally:
            stop.set()
        running.result()


@pytest.mark.core
@pytest.mark.parametrize("flush", ["FLUSHDB", "FLUSHALL ASYNC"])
def test_a_flush_takes_effect_at_one_instant(make_node: MakeNode, flush: str) -> None:
    nodes = proxies.form(make_node, **proxies.DEFAULTS)
    raises = [["MULTI"], *(["INCR", tag] for tag in TAGS), ["EXEC"]]
    with repeated(nodes[0], lambda client: client.pipeline(raises)), connect(nodes[1]) as client:
        for _ in range(200):
            assert client.call(*flush.split()) == b"OK"
            assert len(set(client.call("MGET", *TAGS))) == 1
    transfers.await_nothing_pending(nodes)


def test_a_flush_that_one_shard_refuses_deletes_nothing(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node)
    with connect(nodes[0]) as client:
        client.pipeline([["SET", tag, 1] for tag in TAGS])
        for node in nodes:
            node.call("CONFIG", "SET", "min-replicas-to-write", 1)
            assert proxies.error_of(client, "FLUSHDB").startswith("NOREPLICAS")
            node.call("CONFIG", "SET", "min-replicas-to-write", 0)
        assert proxies.error_of(client, "FLUSHDB", "SOON") == "ERR syntax error" and client.call("DBSIZE") == 3


@pytest.mark.parametrize("target_index", [pytest.param(1, marks=pytest.mark.core), 3], ids=["owner", "new-primary"])
def test_keys_that_move_one_by_one_are_counted_once_and_flushed(make_node: MakeNode, target_index: int) -> None:
    nodes = clusters.form([make_node(**proxies.SETTINGS, **proxies.DEFAULTS, proxy_port=harness.free_port())
                           for _ in range(4)], "PPPS")
    quorum.await_state(nodes, "on")
    source, target, names = nodes[0], nodes[target_index], [b"{b}%d" % number for number in range(40)]

    def count(client: resp.Client) -> None:
        assert client.call("DBSIZE") == len(names) and set(client.call("KEYS", "*")) == set(names)

    with connect(nodes[2]) as client:
        client.pipeline([["SET", name, 1] for name in names])
        proxies.begin_key_by_key(source, target, SLOT)
        with repeated(nodes[2], count):
            for name in names[:-1]:
                proxies.move_keys(source, target, name)
        count(client)
        client.call("FLUSHDB")
    assert [node.call("DBSIZE") for node in nodes] == [0] * 4
    proxies.end_key_by_key(source, target, SLOT)
    transfers.await_nothing_pending(nodes)


def test_counting_does_not_keep_a_shard_from_giving_away_its_last_slot(make_node: MakeNode) -> None:
    source, target, entry = nodes = proxies.form(make_node, cluster_allow_replica_migration="no", **proxies.DEFAULTS)
    migrations.move(source, target, 0, SLOT - 1)
    migrations.move(source, target, SLOT + 1, 5460)
    clusters.await_whole(nodes)
    source.call("SET", TAGS[0], 1)
    proxies.begin_key_by_key(source, target, SLOT)

    def count(client: resp.Client) -> None:
        assert client.call("DBSIZE") == 1

    with contextlib.ExitStack() as stack:
        for _ in range(6):
            stack.enter_context(repeated(entry, count))
        await_that(lambda: int(source.info("stats")["proxy_total_parts"]) > 20)
        proxies.end_key_by_key(source, target, SLOT)


def test_reads_that_take_locks_need_no_replicas(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node, proxy_retry_timeout=2000, **proxies.DEFAULTS)
    proxies.begin_key_by_key(nodes[0], nodes[1], SLOT)
    for node in nodes:
        node.call("CONFIG", "SET", "min-replicas-to-write", 1)
    with connect(nodes[2], timeout=20) as client:
        assert client.call("DBSIZE") == 0
        assert client.pipeline([["WATCH", "a", "c"], ["MULTI"], ["MGET", "a", "c"], ["EXEC"]])[-1] == [[None, None]]
