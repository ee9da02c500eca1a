"""A client that sends writes faster than they are committed still gets replies, as multiplexing libraries require."""

import pathlib
import select
from collections.abc import Callable

import pytest

import faulty_disk
from conftest import skein_only
from support import harness
from support.replicas import frozen
from support.waits import await_that, poll_until
from support.wire import Wire

pytestmark = skein_only
MakeNode = Callable[..., harness.Node]


@pytest.mark.core
def test_replies_arrive_while_later_writes_wait_for_the_disk(make_node: MakeNode, faulty_calls: pathlib.Path) -> None:
    node = make_node(cluster_enabled="no", appendonly="yes", appendfsync="always", storage_shards=1)
    disk = faulty_disk.Disk(faulty_calls, node.folder / "appendonlydir", node.folder / "control")
    node.environment.update(disk.environment())
    with node.start().client() as client:
        disk.set("fdatasync delay 500")

        def write_and_poll() -> bool:
            client.send("INCR", "counter")
            return bool(select.select([client.socket], [], [], 0)[0])

        poll_until(write_and_poll, 30, "no reply while the client keeps writing")
        assert client.reply() == 1
        disk.set()


def test_a_reply_does_not_wait_for_the_replication_of_a_later_write(make_node: MakeNode) -> None:
    options = {"cluster_enabled": "no", "appendonly": "yes", "storage_shards": 1, "cluster_node_timeout": 600000}
    primary = make_node(write_commit="replica", **options).start()
    wire = Wire(primary.port)
    replica = make_node(replicaof=["127.0.0.1", wire.port], **options).start()
    with primary.client() as client:
        assert client.pipeline([("SET", "key", "start"), ("WAIT", 1, 0)]) == [b"OK", 1]
        # The replica receives only the first write, and answers after the second has run.
        with frozen(replica):
            wire.held = b"first"
            client.send("SET", "key", "first")
            assert wire.has_held.wait(30)
            wire.held = b"second"
            client.send("SET", "key", "second")
            await_that(lambda: primary.info("commandstats")["cmdstat_set"].startswith("calls=3,"))
        assert client.reply() == b"OK"
        assert replica.call("GET", "key") == b"first"
