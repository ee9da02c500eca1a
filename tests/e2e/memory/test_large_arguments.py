"""A write releases its large arguments while it logs them. Whatever reads them afterwards must not notice."""

import hashlib
import random
from collections.abc import Callable
from typing import Any

import pytest

from conftest import skein_only
from support import harness
from support.hot_keys import report
from support.large_values import MIB, digest
from support.redis_primary import attach, await_offset, start_primary
from support.replicas import caught_up, follow
from support.waits import await_that

pytestmark = skein_only
Make = Callable[..., harness.Node]
LARGE = {name: random.Random(name).randbytes(9 * MIB) for name in ("A", "B")}
# A and B stand for large arguments. Several commands have more than one effect on the same argument.
COMMANDS = """
SET s A; SET s B GET PXAT 9999999999999; APPEND s A; SETRANGE r 5 B; GETSET r A; MSET m1 A m2 B; DEL s r m1;
SET A B; COPY A B; RENAME B A; DEL A; RPUSH l A x B; LINSERT l BEFORE B A; LSET l 1 B; LREM l 1 A; LTRIM l 1 2;
HSET h A B; HSETEX h PXAT 9999999999999 FIELDS 1 B v; HSETEX h KEEPTTL FIELDS 1 B w; HINCRBY counts A 1; HDEL h A;
SADD from A B; SMOVE from to A; SREM from B; ZADD z 1 A; ZINCRBY z 2 A; XADD x 1-1 f v; XADD x MAXLEN 1 2-1 f A;
PFADD p A
"""
READS = """
GET m2; LRANGE l 0 -1; HGETALL h; HPEXPIRETIME h FIELDS 1 B; HGETALL counts; SMEMBERS to; ZRANGE z 0 -1 WITHSCORES;
XRANGE x - +; PFCOUNT p; DBSIZE
"""


def parse(commands: str) -> list[list[Any]]:
    return [[LARGE.get(word, word) for word in command.split()] for command in commands.split(";")]


def hashed(reply: Any) -> Any:
    if isinstance(reply, list):
        return [hashed(part) for part in reply]
    return hashlib.sha256(reply).hexdigest() if isinstance(reply, bytes) and len(reply) > 100 else reply


def run(node: harness.Node, commands: str) -> list[Any]:
    with node.client(timeout=120) as client:
        return [hashed(client.call(*command)) for command in parse(commands)]


@pytest.mark.extras
def test_replies_replicas_and_the_aof_agree_with_redis(make_alone: Make, make_node: Make) -> None:
    redis = start_primary(make_node, client_output_buffer_limit=("replica", 0, 0, 0))
    primary, replica, replica_of_redis = (make_alone(enable_debug_command="yes").start() for _ in range(3))
    primary.call("CONFIG", "SET", "client-output-buffer-limit", "replica 0 0 0")
    follow(replica, primary)
    attach(replica_of_redis, redis.port)
    assert run(primary, COMMANDS) == run(redis, COMMANDS)
    caught_up(primary, replica)
    await_offset(redis, replica_of_redis)
    wanted = run(redis, READS)
    assert [run(node, READS) for node in (primary, replica, replica_of_redis)] == [wanted] * 3
    assert primary.info("stats")["sync_full"] == "1"
    if primary.directives["appendonly"] == "yes":
        replica_of_redis.call("REPLICAOF", "NO", "ONE")
        for node in primary, replica_of_redis:
            node.kill()
            assert run(node.start(), READS) == wanted


@pytest.mark.parametrize("small_writes", [1, 40])
@pytest.mark.extras
def test_a_transaction_of_redis_keeps_its_order(make_node: Make, small_writes: int) -> None:
    redis = start_primary(make_node)
    replica = make_node(cluster_enabled="no", appendonly="yes", enable_debug_command="yes").start()
    attach(replica, redis.port)
    run(redis, "MULTI; RPUSH l first; RPUSH l A;" + "RPUSH l next;" * small_writes + "RPUSH l B; LPOP l; EXEC")
    await_offset(redis, replica)
    replica.call("REPLICAOF", "NO", "ONE")
    replica.kill()
    assert run(replica.start(), "LRANGE l 0 -1") == run(redis, "LRANGE l 0 -1")


def test_a_blocked_client_gets_the_element(make_node: Make) -> None:
    node = make_node(cluster_enabled="no", appendonly="yes", enable_debug_command="yes").start()
    with node.client(timeout=60) as waiting:
        waiting.send("BLMOVE", "from", "to", "LEFT", "LEFT", 0)
        await_that(lambda: node.info("clients")["blocked_clients"] == "1")
        run(node, "RPUSH from A")
        assert hashed(waiting.reply()) == hashed(LARGE["A"])
    wanted = digest(node)
    node.kill()
    assert digest(node.start()) == wanted


@pytest.mark.parametrize("shown", [MIB, 4 * MIB])
def test_the_command_log_shows_the_argument(make_node: Make, shown: int) -> None:
    node = make_node(cluster_enabled="no", appendonly="yes", slowlog_entry_max_string_len=shown).start()
    run(node, "SET s A")
    assert hashed(node.call("COMMANDLOG", "GET", 1, "LARGE-REQUEST")[0][3][2][:shown]) == hashed(LARGE["A"][:shown])


def test_a_large_key_is_counted_as_one_hot_key(make_node: Make) -> None:
    node = make_node(cluster_enabled="no", appendonly="yes").start()
    run(node, "HOTKEYS START METRICS 1 NET; SET A B; STRLEN A")
    assert len(report(node)["by-net-bytes"]) == 2  # one name and its weight


@pytest.mark.extras
def test_an_unsupported_value_with_a_large_element_is_skipped(make_node: Make) -> None:
    redis = start_primary(make_node, stream_node_max_entries=1, stream_node_max_bytes=0)
    with redis.client(timeout=60) as client:
        client.call("XADD", "x", "*", "f", LARGE["A"] + bytes(MIB))  # its payload is compressed, and still large
        # One node whose entries share a long field name, which Skein would have to repeat in each.
        entry = ("XADD", "x", "*", LARGE["B"][:10_000], 1)
        client.pipeline([entry, ("CONFIG", "SET", "stream-node-max-entries", 0), *[entry] * 500])
        payload = client.pipeline([("DUMP", "x"), ("DEL", "x")])[0]
        replica = make_node(cluster_enabled="no", skip_unsupported_keys="yes").start()
        attach(replica, redis.port)
        client.pipeline([("RESTORE", "x", 0, payload), ("SET", "next", 1)])
    await_offset(redis, replica)
    assert replica.call("KEYS", "*") == [b"next"]
