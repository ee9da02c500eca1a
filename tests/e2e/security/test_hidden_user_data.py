"""hide-user-data-from-log. Each case also runs with `no`, which shows that its message does quote user data."""

import socket

import pytest

import resp
from conftest import skein_only
from support import harness
from support.redis_primary import MakeNode, attach, start_primary, start_replica
from support.scripted_primary import full_sync, scripted_link

pytestmark = skein_only
both_settings = pytest.mark.parametrize("hide", ["yes", "no"])
PRIVATE = "private-1234"


def check_log(node: harness.Node, message: str, hide: str, private: str = PRIVATE) -> None:
    node.await_condition(lambda: message in node.log_text(), "does not log " + message)
    assert (private in node.log_text()) == (hide == "no")


@pytest.mark.core
def test_config_set_applies_to_scripts_and_protocol_errors(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", loglevel="debug").start()
    for hide in ("yes", "no"):
        node.call("CONFIG", "SET", "hide-user-data-from-log", hide)
        node.call("EVAL", "redis.log(redis.LOG_WARNING, ARGV[1])", 0, PRIVATE)
        check_log(node, "script: ", hide)
        with node.client() as client:
            client.send_raw(b"*1\r\nZ\r\n")
            assert b"got 'Z'" in client.raw_reply()
        check_log(node, "protocol error", hide, "'Z'")


@both_settings
@pytest.mark.parametrize("skip, message", [("yes", "skipped key"), ("no", "replication has stopped")])
@pytest.mark.extras
def test_an_unsupported_key_in_a_full_synchronization(make_node: MakeNode, hide: str, skip: str, message: str) -> None:
    primary = start_primary(make_node)
    primary.call("ARSET", PRIVATE, 0, "x")
    node = start_replica(make_node, hide_user_data_from_log=hide, skip_unsupported_keys=skip,
                         replicaof=("127.0.0.1", primary.port))
    check_log(node, message, hide)


@both_settings
@pytest.mark.parametrize("sent, message", [
    (resp.encode("ARSET", PRIVATE, 0, "x"), "skipped key"),
    (resp.encode("XCLAIM", PRIVATE, PRIVATE, "consumer", 0, "1-1"), "NOGROUP"),
    (resp.encode("SORT", PRIVATE, "BY", "w*", "ALPHA", "STORE", "k"), "can differ"),
    (PRIVATE.encode() + b"\r\n", "not a command")], ids=["skipped", "error", "warning", "garbage"])
def test_commands_from_a_redis_primary(make_node: MakeNode, hide: str, sent: bytes, message: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        node = start_replica(make_node, hide_user_data_from_log=hide, skip_unsupported_keys="yes",
                             replicaof=listener.getsockname())
        with scripted_link(listener, full_sync() + sent):
            check_log(node, message, hide)


@both_settings
@pytest.mark.extras
def test_a_key_that_a_valkey_replica_cannot_hold(make_node: MakeNode, hide: str) -> None:
    node = make_node(cluster_enabled="no", hide_user_data_from_log=hide).start()
    attach(start_primary(make_node, "valkey-9.1"), node.port)
    node.call("XADD", PRIVATE, "IDMP", "producer", "message", "*", "f", "v")
    check_log(node, "cannot hold key", hide)


@both_settings
@pytest.mark.parametrize("name, content", [
    ("appendonly.aof", resp.encode("TS.ADD", PRIVATE, "*", "1")),
    ("appendonly.aof", resp.encode("XCLAIM", "k", PRIVATE, "consumer", 0, "1-1")),
    ("dump.rdb", b"REDIS0010\x00%c%s\x20truncated" % (len(PRIVATE), PRIVATE.encode()))],
    ids=["unsupported", "error", "damaged"])
def test_a_file_that_prevents_startup(make_node: MakeNode, hide: str, name: str, content: bytes) -> None:
    node = make_node(cluster_enabled="no", appendonly="yes", hide_user_data_from_log=hide)
    node.folder.mkdir(parents=True, exist_ok=True)
    (node.folder / name).write_bytes(content)
    assert node.launch().wait() == 2
    for output in (node.log_text(), harness.run([*node.command(), "--check-config"], check=False).stdout):
        assert name in output and (PRIVATE in output) == (hide == "no")


@pytest.mark.extras
def test_a_password_that_the_primary_repeats_is_never_logged(make_node: MakeNode) -> None:
    primary = start_primary(make_node, rename_command=("AUTH", "LOGIN"))
    node = start_replica(make_node, masterauth=PRIVATE, replicaof=("127.0.0.1", primary.port))
    check_log(node, "unknown command", hide="yes")
