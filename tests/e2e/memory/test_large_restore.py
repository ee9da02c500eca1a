"""RESTORE frees a large payload while it logs it. Whatever reads the request afterwards must not notice."""

import random
from collections.abc import Callable

import pytest

from conftest import skein_only
from support import harness
from support.replicas import caught_up, follow

pytestmark = skein_only
Make = Callable[..., harness.Node]
MIB = 1 << 20
RANDOM = random.Random(1).randbytes(10 * MIB)
# Its payload is compressed, and still large.
COMPRESSIBLE = b"".join(RANDOM[at:at + 1000] + bytes(500) for at in range(0, len(RANDOM), 1000))


def payload_of(node: harness.Node, command: str, value: bytes) -> bytes:
    node.call(command, "original", value)
    return node.call("DUMP", "original")


@pytest.mark.slow
@pytest.mark.parametrize("command, value", [("SET", RANDOM), ("SET", COMPRESSIBLE), ("RPUSH", RANDOM)],
                         ids=["string", "compressed", "list"])
def test_every_form_reaches_the_replica_and_the_aof(make_alone: Make, command: str, value: bytes) -> None:
    primary, replica = (make_alone(enable_debug_command="yes").start() for _ in range(2))
    follow(replica, primary)
    payload = payload_of(primary, command, value)
    long_key = RANDOM[:9 * MIB]
    twice = "for _, key in ipairs(KEYS) do redis.call('RESTORE', key, 0, ARGV[1]) end return ARGV[1]"
    with primary.client(timeout=60) as client:
        assert client.pipeline([("RESTORE", "plain", 0, payload),
                                ("RESTORE", "expiring", 10**8, payload, "IDLETIME", 9),
                                ("RESTORE", long_key, 0, payload), ("ECHO", "next")]) == [b"OK"] * 3 + [b"next"]
        assert client.pipeline([("MULTI",), ("RESTORE", "queued", 0, payload), ("EXEC",)])[-1] == [b"OK"]
        assert client.call("EVAL", twice, 2, "first", "second", payload) == payload
        keys = ["plain", "expiring", long_key, "queued", "first", "second"]
        wanted = client.call("DEBUG", "DIGEST-VALUE", "original")
        assert client.call("PERSIST", "expiring") == 1
        assert client.call("DEBUG", "DIGEST-VALUE", *keys) == wanted * len(keys)
    caught_up(primary, replica)
    assert replica.call("DEBUG", "DIGEST-VALUE", *keys) == wanted * len(keys)
    if primary.directives["appendonly"] == "yes":
        primary.kill()
        assert primary.start().call("DEBUG", "DIGEST-VALUE", *keys) == wanted * len(keys)


@pytest.mark.parametrize("shown", [128, MIB, 4 * MIB])
def test_the_command_log_shows_the_payload(make_node: Make, shown: int) -> None:
    node = make_node(cluster_enabled="no", appendonly="yes", slowlog_entry_max_string_len=shown).start()
    payload = payload_of(node, "SET", RANDOM)
    node.call("RESTORE", "copy", 0, payload)
    logged = node.call("COMMANDLOG", "GET", 1, "LARGE-REQUEST")[0][3]
    assert logged[0] == b"RESTORE" and logged[3][:shown] == payload[:shown]
