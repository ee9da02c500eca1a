"""A full synchronization that starts while a stopping replica saves its data."""

import os
import pathlib
import signal
from collections.abc import Callable

import faulty_disk
from conftest import skein_only
from support import harness
from support.waits import await_that
from support.wire import Wire

pytestmark = skein_only


def test_the_stop_is_clean_and_keeps_the_saved_keys(make_node: Callable[..., harness.Node],
                                                    faulty_calls: pathlib.Path) -> None:
    primary = make_node(cluster_enabled="no").start()
    primary.call("SET", "large", os.urandom(4 << 20))
    replica = make_node(cluster_enabled="no", appendonly="no", save="3600 1", repl_diskless_load="flushdb")
    disk = faulty_disk.Disk(faulty_calls, replica.folder / "temp-", replica.folder / "control")
    disk.set("fdatasync delay 100000")
    replica.environment.update(disk.environment())
    replica.start().call("SET", "own", 1)
    wire = Wire(primary.port)
    wire.holds_replies, wire.limit = True, 1 << 20
    replica.call("REPLICAOF", "127.0.0.1", wire.port)

    with replica.client() as client:
        client.call("PING")
        replica.process.send_signal(signal.SIGTERM)
        await_that(lambda: any(file.stat().st_size for file in replica.folder.glob("temp-*")))
        wire.holds_replies = False
        await_that(lambda: b"whole=0" in client.call("INFO", "replication"))
    disk.set()
    assert replica.process.wait(30) == 0, replica.log_text()
    assert replica.start().call("KEYS", "*") == [b"own"]
