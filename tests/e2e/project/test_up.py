"""ops/up, ops/status, ops/down and ops/install."""

import json
import pathlib
import re
import socket
import urllib.request
from typing import Any, Callable

import pytest

import resp
from conftest import skein_only
from support import harness
from support.ops_scripts import Ops, free_ports
from support.waits import await_that

pytestmark = pytest.mark.slow


@pytest.mark.core
def test_up_status_down(ops: Ops) -> None:
    port = free_ports(8)
    assert ops("status") == (3, "no cluster is running here; ops/up starts one\n")
    assert ops("down") == (0, "there is no cluster of ops/up here\n")
    code, said = ops("up", "--no-install", "--port", port)
    assert code == 0, said
    for words in ("6 of 6 nodes up, 16,384 of 16,384 slots served", "MOVED", "redis-cli -c -p %d" % port, "ops/down",
                  "0-5460", "5 out, 5 in", "replica of %d, 0 B behind, next" % port):
        assert words in said, said
    console = re.findall(r"http://127\.0\.0\.1:\d+", said)[0]
    with urllib.request.urlopen(console + "/cluster.json", timeout=10) as answer:
        assert len(json.load(answer)["nodes"]) == 6
    with urllib.request.urlopen(console, timeout=10) as answer:
        assert answer.headers.get_content_type() == "text/html" and b"<script" in answer.read()
    identity = harness.run(["redis-cli", "-p", port, "CLUSTER", "MYID"]).stdout
    assert harness.run(["redis-cli", "-c", "-p", port, "SET", "mine", "1"]).stdout.strip() == "OK"

    # Run again, it leaves the running cluster as it is.
    code, said = ops("up", "--no-install", "--port", port)
    assert code == 0 and "running already" in said, said
    assert harness.run(["redis-cli", "-p", port, "CLUSTER", "MYID"]).stdout == identity
    code, said = ops("up", "--no-install", "--port", port, "--nodes", 4)
    assert code == 1 and "ops/down" in said

    # A node that dies is told of, and comes back with the next ops/up.
    with resp.Client(port + 1) as client:
        client.send("SHUTDOWN", "NOSAVE")
        client.at_end()
    code, said = ops("status")
    assert code == 1 and "5 of 6 nodes up" in said and "down" in said, said
    code, said = ops("up", "--no-install", "--port", port)
    assert code == 0 and "starting 1 node: %d" % (port + 1) in said, said

    code, said = ops("down")
    assert code == 0 and said.count("stopped") == 6, said
    assert all(harness.ports.is_free(port + step) for step in range(6))
    code, said = ops("up", "--no-install", "--port", port)
    assert code == 0, said
    assert harness.run(["redis-cli", "-p", port, "CLUSTER", "MYID"]).stdout == identity
    assert harness.run(["redis-cli", "-c", "-p", port, "GET", "mine"]).stdout.strip() == "1"
    code, said = ops("up", "--no-install", "--port", port, "--fresh")
    assert code == 1 and "ops/down" in said, said
    ops("down")
    code, said = ops("up", "--no-install", "--port", port, "--nodes", 1, "--replicas", 0, "--fresh")
    assert code == 0 and "1 of 1 nodes up" in said, said
    assert harness.run(["redis-cli", "-c", "-p", port, "GET", "mine"]).stdout.strip() == ""


@skein_only
def test_other_options_delete_no_data(ops: Ops) -> None:
    port = free_ports(2)
    assert ops("up", "--no-install", "--port", port, "--nodes", 1, "--replicas", 0)[0] == 0
    with resp.Client(port) as client:
        client.call("SET", "mine", "kept")
        client.call("CONFIG", "SET", "loglevel", "verbose")
        client.call("CONFIG", "REWRITE")
    ops("down")
    code, said = ops("up", "--no-install", "--port", port, "--nodes", 2, "--replicas", 0)
    assert code == 1 and "--fresh" in said, said
    code, said = ops("up", "--no-install", *re.findall(r"`ops/up (.*?)`", said)[0].split())
    assert code == 0, said
    with resp.Client(port) as client:
        assert client.call("GET", "mine") == b"kept"
        assert client.call("CONFIG", "GET", "loglevel")[1] == b"verbose"


@skein_only
def test_a_cluster_with_a_password_starts_again(ops: Ops) -> None:
    port = free_ports(1)
    up = ("up", "--no-install", "--port", port, "--nodes", 1, "--replicas", 0)
    assert ops(*up)[0] == 0
    with resp.Client(port) as client:
        client.call("SET", "mine", "kept")
        client.call("CONFIG", "SET", "requirepass", "mine")
    ops("down")
    code, said = ops(*up)
    assert code == 0 and "need a password" in said, said
    with resp.Client(port) as client:
        client.call("AUTH", "mine")
        assert await_that(lambda: client.call("GET", "mine")) == b"kept"


@skein_only
def test_a_first_start_that_failed_is_finished(ops: Ops, tmp_path: pathlib.Path) -> None:
    port = free_ports(2)
    up = ("up", "--no-install", "--port", port, "--nodes", 2, "--replicas", 0)
    obstacle = tmp_path / "cluster" / ("node-%d" % (port + 1))
    obstacle.parent.mkdir()
    obstacle.touch()
    assert ops(*up)[0] == 1
    obstacle.unlink()
    code, said = ops(*up)
    assert code == 0 and "2 of 2 nodes up, 16,384" in said, said


@skein_only
@pytest.mark.core
@pytest.mark.unsanitized
def test_the_demo_kills_a_primary_and_quorum_loses_no_write(ops: Ops) -> None:
    code, said = ops("up", "--no-install", "--port", free_ports(8), "--write-commit", "quorum", "--demo")
    assert code == 0 and "took over" in said, said
    assert re.search(r" [1-9][\d,]* writes were acknowledged; 0 of them cannot be read", said), said


@skein_only
@pytest.mark.unsanitized
def test_the_demo_loses_no_write_by_default(ops: Ops) -> None:
    port = free_ports(8)
    up = ("up", "--no-install", "--port", port)
    code, said = ops(*up, "--demo")
    assert code == 0 and "took over" in said and "; 0 of them cannot" in said, said
    for step in range(6):
        with resp.Client(port + step) as client:
            assert client.call("CONFIG", "GET", "write-commit")[1] == b"in-sync"
    harness.run(["redis-cli", "-c", "-p", port, "SET", "mine", "1"])
    ops("down")
    code, said = ops(*up, "--keep-data")
    assert code == 0, said
    assert harness.run(["redis-cli", "-c", "-p", port, "GET", "mine"]).stdout.strip() == "1"


@skein_only
@pytest.mark.unsanitized
def test_up_starts_a_cache_that_fails_over_without_an_aof(ops: Ops) -> None:
    port = free_ports(8)
    up = ("up", "--no-install", "--port", port, "--write-commit", "quorum-memory")
    code, said = ops(*up, "--demo")
    assert code == 0 and "; 0 of them cannot be read" in said, said
    with resp.Client(port) as client:
        assert resp.fields(client.call("INFO", "persistence"))["aof_enabled"] == "0"
        assert resp.fields(client.call("CLUSTER", "INFO"))["cluster_quorum_in_sync"] == "2"
    ops("down")
    code, said = ops(*up)
    assert code == 0, said


@skein_only
@pytest.mark.parametrize("mode", ["memory", "replica", "quorum"])
def test_up_takes_a_commit_mode(ops: Ops, mode: str) -> None:
    port = free_ports(6)
    up = ("up", "--no-install", "--port", port)
    for more in ((), ("--keep-data",)):
        code, said = ops(*up, "--write-commit", mode, *more)
        assert code == 0, said
        for step in range(6):
            with resp.Client(port + step) as client:
                assert client.call("CONFIG", "GET", "write-commit")[1] == mode.encode()
                if mode == "quorum":
                    assert resp.fields(client.call("CLUSTER", "INFO"))["cluster_quorum_state"] == "on"
        ops("down")
    code, said = ops(*up, "--keep-data")  # A forgotten option must not switch the mode off.
    assert code == 1 and "with --write-commit " + mode in said, said


@skein_only
@pytest.mark.unsanitized
def test_up_unsharded_fails_over_and_keeps_its_data(ops: Ops) -> None:
    port = free_ports(3)
    up = ("up", "--no-install", "--port", port, "--write-commit", "quorum")
    code, said = ops(*up, "--unsharded", "--demo")
    assert code == 0 and "; 0 of them cannot be read" in said and "sentinel  127.0.0.1:%d" % (port + 3) in said, said
    harness.run([*re.findall(r"connect +(.*)", said)[0].split(), "-n", 3, "MSET", "a", 1, "b", 2])
    ops("down")
    code, said = ops(*up, "--keep-data", "--nodes", 1, "--replicas", 2)
    assert code == 1 and "with --unsharded" in said, said
    code, said = ops(*up, "--keep-data", "--unsharded")
    assert code == 0, said
    assert harness.run([*re.findall(r"connect +(.*)", said)[0].split(), "-n", 3, "GET", "b"]).stdout == "2\n"
    assert ops(*up, "--unsharded", "--nodes", 3)[0] == 2


def test_up_prints_one_address_for_all_shards_even_if_a_proxy_port_is_taken(ops: Ops) -> None:
    port = free_ports(3)
    with socket.create_server(("127.0.0.1", port + 3)):
        code, said = ops("up", "--no-install", "--port", port, "--replicas", 0)
    assert code == 0, said
    assert "port %d is in use, so the node on port %d" % (port + 3, port) in said
    client = ["redis-cli", "-u", re.findall(r"one URL +(\S+)", said)[0]]
    assert harness.run([*client, "MSET", "a", 1, "b", 2]).stdout == "OK\n"
    assert harness.run([*client, "MGET", "a", "b"]).stdout == "1\n2\n"


def test_up_names_a_busy_port(ops: Ops, make_node: Callable[..., Any]) -> None:
    node = make_node().start()
    code, said = ops("up", "--no-install", "--port", node.port)
    assert code == 1
    assert "port %d" % node.port in said and "pid %d" % node.process.pid in said
    code, said = ops("up", "--no-install", "--port", node.port + 10000, "--nodes", "1")
    assert code == 1 and "port %d" % (node.port + 10000) in said


def test_up_refuses_senseless_numbers(ops: Ops) -> None:
    for words in (("--nodes", "0"), ("--nodes", "many"), ("--port", "60000"), ("--port", "55535", "--nodes", "2")):
        code, said = ops("up", "--no-install", *words)
        assert code == 2 and "usage" in said


def test_install_has_nothing_to_do_twice() -> None:
    """Runs only what looks: a test must not change the machine."""
    done = harness.run([harness.ROOT / "ops" / "install", "check"])
    assert done.stdout == ""
