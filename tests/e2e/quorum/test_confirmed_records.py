"""A copy that confirms unsynced records has written them to its AOF, so that they survive the end of its process."""

import errno
import pathlib

import pytest

import faulty_disk
from conftest import skein_only
from support import harness
from support.node_faults import with_disks
from support.quorum import PATIENT, MakeNode, field, form

pytestmark = [skein_only, pytest.mark.slow]


def form_pair(make_node: MakeNode, library: pathlib.Path,
              appendfsync: str) -> tuple[list[harness.Node], list[faulty_disk.Disk]]:
    disks: list[faulty_disk.Disk] = []
    nodes = form(with_disks(make_node, library, disks), 1, 1, 1, write_commit="quorum-memory", appendfsync=appendfsync,
                 **PATIENT)
    nodes[0].call("SET", "b", "first")
    return nodes, disks


@pytest.mark.core
@pytest.mark.parametrize("appendfsync, call", [("everysec", "pwritev"), ("always", "fdatasync")])
def test_a_reply_waits_for_the_aof_of_each_copy(make_node: MakeNode, faulty_calls: pathlib.Path, appendfsync: str,
                                                call: str) -> None:
    (primary, *_), disks = form_pair(make_node, faulty_calls, appendfsync)
    with primary.client() as writer:
        for disk in (disks[1], disks[0]):
            disk.set("%s delay 600000" % call)
            writer.send("SET", "b", "waits")
            assert not writer.readable(0.5)
            disk.set()
            assert writer.reply() == b"OK"
    assert field(primary, "in_sync") == "2"


@pytest.mark.core
def test_a_replica_confirms_nothing_that_its_aof_refuses(make_node: MakeNode, faulty_calls: pathlib.Path) -> None:
    (primary, *_), disks = form_pair(make_node, faulty_calls, "everysec")
    disks[1].set("pwritev fail %d" % errno.EIO)
    primary.call("SET", "b", "second")
    assert field(primary, "in_sync") == "1", "the write was acknowledged while a member lacked it"
