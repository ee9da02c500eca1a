"""A command that changes settings or users and fails has changed nothing, on any node."""

import pathlib
import socket
from typing import Any, Callable

import pytest

import resp
from benchmarks import private_network
from conftest import skein_only
from support import harness
from support.logins import SECRET, accepts, log_in_as
from support.waits import await_that

pytestmark = skein_only
Factory = Callable[..., Any]
TOO_MANY_CLIENTS = 2 ** 31 - 1  # a valid value, for which no process gets enough descriptors


@pytest.fixture
def nodes(make_cluster: Factory, tmp_path: pathlib.Path) -> list[harness.Node]:
    (tmp_path / "users.acl").write_text("")
    made: list[harness.Node] = make_cluster(3, cluster_shared_state="yes", cluster_secret=SECRET, appendonly="no",
                                            enable_protected_configs="yes", aclfile=str(tmp_path / "users.acl"))
    await_that(lambda: all(b"voters:3" in node.call("CLUSTER", "SHARED-STATE", "STATUS") for node in made))
    made[0].call("CONFIG", "SET", "requirepass", "old")
    for node in made:
        log_in_as(node, "default", "old")
    await_that(lambda: not any(accepts(node, "default", "any") for node in made))
    return made


def state_of(node: harness.Node) -> Any:
    return node.call("CONFIG", "GET", "*"), node.call("ACL", "LIST")


def listens(port: int, host: str = "127.0.0.1") -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


def test_a_failure_at_any_step_changes_no_node(nodes: list[harness.Node], tmp_path: pathlib.Path) -> None:
    first, free, taken = nodes[0], harness.free_port(), harness.free_port()
    (tmp_path / "users.acl").write_text("user default on nopass +@all\nuser app on +no-such-command\n")
    failing_pairs: list[tuple[Any, ...]] = [
        ("timeout", "soon"), ("write-commit", "disk"), ("dir", str(tmp_path / "absent")), ("appendonly", "yes"),
        ("cluster-secret", "short"), ("cluster-secret", "", "cluster-secret-file", "/nonexistent"),
        ("port", free, "tls-cluster", "yes"), ("port", free, "tls-port", taken), ("port", taken),
        ("bind", "127.0.0.1 127.0.0.2"), ("maxclients", TOO_MANY_CLIENTS)]
    commands = [("CONFIG", "SET", "requirepass", password, "hz", 20, *pairs)
                for pairs in failing_pairs for password in ("new", "")]
    commands += [("CLUSTER", "SHARED-STATE", "SET", "requirepass", "new", "hz", 20, "timeout", "soon"),
                 ("CLUSTER", "SHARED-STATE", "RESTORE", "user/default", "on nopass +@all", "setting/hz", "often"),
                 ("CLUSTER", "SHARED-STATE", "SET", "requirepass", "new", "maxclients", TOO_MANY_CLIENTS),
                 ("CLUSTER", "SHARED-STATE", "RESTORE", "user/default", "on nopass +@all",
                  "setting/maxclients", TOO_MANY_CLIENTS),
                 ("ACL", "SETUSER", "default", "nopass", "+no-such-command"), ("ACL", "LOAD"),
                 ("CLUSTER", "SHARED-STATE", "MERGE-ACLFILE")]
    with first.client() as client, socket.create_server(("127.0.0.1", taken)), \
            socket.create_server(("127.0.0.2", first.port)):
        def everything() -> Any:
            # DUMP is ordered after every earlier change of the shared state.
            return client.call("CLUSTER", "SHARED-STATE", "DUMP"), [state_of(node) for node in nodes]

        before = everything()
        for command in commands:
            assert isinstance(client.pipeline([command])[0], resp.Error), command
            assert everything() == before and not listens(free), command


def test_a_shared_password_and_a_new_address_take_effect_together(nodes: list[harness.Node]) -> None:
    first = nodes[0]
    assert first.call("CONFIG", "SET", "requirepass", "new", "bind", "127.0.0.1 127.0.0.2", "hz", 20) == b"OK"
    with resp.Client(first.port, "127.0.0.2") as client:
        client.call("AUTH", "new")
        assert client.call("CONFIG", "GET", "hz") == [b"hz", b"20"]
    await_that(lambda: all(accepts(node, "default", "new") for node in nodes))


@pytest.mark.slow
def test_without_a_majority_the_local_directives_stay_too(nodes: list[harness.Node]) -> None:
    first, free = nodes[0], harness.free_port()
    for node in nodes[1:]:
        node.kill()
    before = state_of(first)
    for pairs in (("port", free), ("bind", "127.0.0.1 127.0.0.2")):
        with first.client(60) as client, pytest.raises(resp.Error, match="^TRYAGAIN"):
            client.call("CONFIG", "SET", "requirepass", "new", "hz", 20, *pairs)
        assert state_of(first) == before and not listens(free) and not listens(first.port, "127.0.0.2")


def set_dbfilename_from_afar(folder: str) -> tuple[str, str]:
    with private_network.link(0, 0), harness.Node(folder, port=7100, bind=["127.0.0.1", private_network.NEAR],
                                                  protected_mode="no", enable_protected_configs="local") as node:
        with resp.Client(7100, private_network.FAR) as client:
            reply = client.pipeline([("CONFIG", "SET", "dbfilename", "other.rdb")])[0]
        return str(reply), node.call("CONFIG", "GET", "dbfilename")[1].decode()


def test_only_local_clients_set_a_directive_that_is_protected_for_them(tmp_path: pathlib.Path) -> None:
    with private_network.started(set_dbfilename_from_afar, str(tmp_path)) as result:
        reply, name = result()
    assert "can't set protected config" in reply and name == "dump.rdb"
