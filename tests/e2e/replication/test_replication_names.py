"""Primaries that are given by name: several addresses, some of which do not answer, and lookups that never end."""

import contextlib
import pathlib
import socket

import pytest

from conftest import skein_only
from support import harness
from support.replicas import caught_up, follow, linked, replication
from support.waits import await_that

pytestmark = skein_only

ALONE = {"cluster_enabled": "no", "appendonly": "no"}


@pytest.fixture(scope="module")
def names(tmp_path_factory):
    """The library that answers for the resolver."""
    library = tmp_path_factory.mktemp("names") / "names.so"
    harness.run(["gcc", "-shared", "-fPIC", "-O1", "-Wall", "-Werror", "-o", library,
                 pathlib.Path(__file__).with_name("names.c"), "-ldl"])
    return library


def start_with(node, library, words):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("LD_PRELOAD", str(library))
        patch.setenv("SKEIN_NAMES", words)
        return node.start()


@contextlib.contextmanager
def silence(address, port):
    """An address that takes no further connection and refuses none."""
    with contextlib.ExitStack() as stack:
        stack.enter_context(socket.create_server((address, port), backlog=0))
        for _ in range(4):
            waiting = stack.enter_context(socket.socket())
            waiting.setblocking(False)
            with contextlib.suppress(BlockingIOError):
                waiting.connect((address, port))
        yield


@pytest.mark.parametrize("first, second", [("refuses", "127.0.0.1"), ("is silent", "127.0.0.1"), ("refuses", "::1")])
@pytest.mark.extras  # IPv6
def test_the_next_address_is_tried(make_node, names, first, second):
    primary = make_node(**ALONE, bind=["127.0.0.1", "::1"]).start()
    replica = start_with(make_node(**ALONE), names, "primary.test 127.0.0.2 127.0.0.3 " + second)
    with silence("127.0.0.2", primary.port) if first == "is silent" else contextlib.nullcontext():
        assert replica.call("REPLICAOF", "primary.test", primary.port) == b"OK"
        await_that(lambda: linked(replica), lambda: replica.log_text()[-2000:])
        assert replication(replica)["master_host"] == "primary.test"
        primary.call("SET", "a", 1)
        caught_up(primary, replica)


def test_each_address_says_why_it_does_not_serve(make_node, names):
    port = harness.free_port()
    replica = start_with(make_node(**ALONE), names, "primary.test 127.0.0.2 127.0.0.3")
    replica.call("REPLICAOF", "primary.test", port)
    await_that(lambda: replication(replica).get("flow0_error") == "; ".join(
        "127.0.0.%d: it cannot be reached: Connection refused" % last for last in (2, 3)), lambda: replication(replica))
    replica.call("REPLICAOF", "no name", port)
    await_that(lambda: "its name cannot be resolved: " in replication(replica).get("flow0_error", ""),
               lambda: replication(replica))


def test_nobody_waits_for_a_lookup(make_node, names):
    primary = make_node(**ALONE).start()
    replica = start_with(make_node(**ALONE), names, "primary.test")
    asked = replica.folder / "looking-up"
    assert replica.call("REPLICAOF", "primary.test", primary.port) == b"OK"
    await_that(asked.exists)
    # The lookup goes on while another primary is followed, and another name is asked for, and the node ends.
    follow(replica, primary)
    assert replica.call("REPLICAOF", "primary.test", primary.port) == b"OK"
    await_that(lambda: replication(replica)["master_link_status"] == "down")
    assert replica.terminate(timeout=10) == 0


def test_a_node_that_looks_for_its_seeds_can_end(make_node, names):
    node = make_node(cluster_seeds="member.test")
    start_with(node, names, "member.test")
    await_that((node.folder / "looking-up").exists)
    assert node.terminate(timeout=10) == 0
