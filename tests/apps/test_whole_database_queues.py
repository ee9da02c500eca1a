"""Job queues with default settings share a whole database behind one address, beside a sharded cache."""

import contextlib
import itertools
import pathlib
import threading

import pytest

import defaults
import resp
from conftest import skein_only
from load_balancer import await_ready, balancing
from support import clusters, harness, migrations, proxies, quorum, whole_access
from support.waits import await_that, await_thread
from support.whole_access import NUMBER, SLOT
from url_queues import GAP, HELD, LIBRARIES, PATIENCE, SERVED, Application

pytestmark = [skein_only, pytest.mark.slow, pytest.mark.extras]


class Cache:
    """Keeps writing new keys to database 0: on every shard, and in the slot of the whole database."""

    def __init__(self, port: int) -> None:
        self.errors: list[Exception] = []
        self._port = port
        self._stored: list[bytes] = []
        self._stop = threading.Event()
        self._writer = threading.Thread(target=self._write, daemon=True)
        self._writer.start()

    def close(self) -> None:
        self._stop.set()
        await_thread(self._writer, PATIENCE)

    def check(self) -> None:
        """The cache accepts writes, has every acknowledged one, and has no key of a queue."""
        count = len(self._stored)
        await_that(lambda: len(self._stored) > count, lambda: self.errors[-5:], PATIENCE)
        keys = self._stored.copy()
        values, names = await_that(lambda: self._read(keys))
        assert values == keys
        assert [name for name in names if not name.startswith(b"page:")] == []

    def _read(self, keys: list[bytes]) -> tuple[list[bytes], list[bytes]]:
        with resp.Client(self._port) as client:
            return client.call("MGET", *keys), client.call("KEYS", "*")

    def _write(self) -> None:
        tags = migrations.tags_of([SLOT, *map(harness.key_slot, proxies.TAGS)])
        for number in itertools.count():
            if self._stop.wait(GAP):
                return
            keys = [b"page:%s%d" % (tag.encode(), number) for tag in tags]
            try:
                with resp.Client(self._port, timeout=60) as client:
                    client.call("MSET", *(word for key in keys for word in (key, key)))
                self._stored += keys
            except (OSError, resp.Error) as error:
                self.errors.append(error)


def await_healthy(nodes: list[harness.Node]) -> None:
    clusters.await_whole(nodes)
    defaults.await_protected(nodes)
    await_ready(nodes)


def await_holders(nodes: list[harness.Node], shard: int) -> None:
    """Waits until only the two nodes of that shard have keys of the whole database."""
    await_that(lambda: list(filter(whole_access.key_count, nodes)) == nodes[shard::3],
               lambda: list(map(whole_access.key_count, nodes)))


def test_queues_work_through_a_migration_a_failover_and_a_rolling_restart(make_node: proxies.MakeNode,
                                                                          tmp_path: pathlib.Path) -> None:
    nodes = defaults.form_with_proxies(lambda **directives: make_node(http_port=harness.free_port(), **directives),
                                       replica_of=[0, 1, 2], cluster_databases=1)
    source, target, successor = nodes[1], nodes[2], nodes[5]
    whole_access.make_whole(nodes[0])
    with balancing(nodes, tmp_path) as port, contextlib.ExitStack() as stack:
        url = "redis://127.0.0.1:%d/%d" % (port, NUMBER)
        cache = stack.enter_context(contextlib.closing(Cache(port)))
        queues = [stack.enter_context(contextlib.closing(Application(library, url, tmp_path))) for library in LIBRARIES]

        def await_work() -> None:
            for queue in queues:
                queue.await_new_jobs()
            cache.check()

        await_work()
        await_holders(nodes, 1)

        # Applications do not notice a migration: nothing fails, and every job runs exactly once.
        migrations.move(source, target, SLOT, SLOT)
        await_holders(nodes, 2)
        await_work()
        for queue in queues:
            queue.await_jobs(queue.accepted(*SERVED))
            ran = queue.journal("ran")
            assert (queue.errors(), queue.worker_restarts(), len(ran)) == (set(), 0, len(set(ran))), queue.log
        assert cache.errors == []
        for node in nodes:  # Libraries can hide errors.
            assert "errorstat_CROSSSLOT" not in node.info("errorstats")

        for queue in queues:
            queue.expects_faults = True
        await_healthy(nodes)
        target.kill()
        await_that(lambda: successor.info("replication")["role"] == "master", lambda: quorum.logs(nodes))
        await_work()
        target.start()
        await_healthy(nodes)

        for node in nodes:
            assert node.terminate() == 0
            node.start()
            await_healthy(nodes)
            await_work()
        await_holders(nodes, 2)

        faults = 1 + len(nodes)
        for queue in queues:
            queue.stop_feeding()
            queue.await_jobs(queue.accepted(*SERVED), except_for=faults * queue.library.in_hand)
            queue.serve_held_jobs()
        for queue in queues:
            assert queue.accepted(HELD)
            queue.await_jobs(queue.accepted(HELD))
