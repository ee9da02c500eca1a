"""Under ulimit -v or -d, the work that does not fit fails. The node keeps its data and carries on."""

import random
import resource
import signal
from collections.abc import Callable
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, doctor, harness, migrations, replicas, searches, sync_stream
from support.client_ports import Serve
from support.large_values import MIB
from support.memory_use import limited
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.unsanitized]
Make = Callable[..., harness.Node]
SIZE = 64 * MIB
REFUSAL = "limit of its address space"
SETTINGS = {"client_loops": 1, "enable_debug_command": "yes", "maxmemory_clients": "1gb",
            "auto_aof_rewrite_percentage": 0}
PATIENT = {**SETTINGS, "cluster_node_timeout": 60000}


def large() -> bytes:
    return random.Random(1).randbytes(MIB) * (SIZE // MIB)


def last_reply(node: harness.Node, *commands: list[Any]) -> Any:
    with node.client(timeout=120) as client:
        return client.pipeline(commands)[-1]


def assert_refused(reply: Any) -> None:
    assert REFUSAL in str(reply)[:500]


def restart(node: harness.Node) -> None:
    """Afterwards, the loop's allocator has no addresses left over from earlier requests."""
    last_reply(node, ["SAVE"])
    node.terminate()
    node.start()


@pytest.fixture
def alone(make_node: Make) -> Make:
    return lambda **directives: make_node(cluster_enabled="no", **{**SETTINGS, **directives}).start()


def test_a_request_that_can_be_received_but_not_stored(serve: Serve) -> None:
    service = serve(cluster_enabled="no", **SETTINGS)
    service.call("SET", "key", "old")
    with service.client() as client:
        with limited(service.owner, 2 * SIZE - 8 * MIB):
            assert_refused(client.pipeline([["SET", "key", large()]])[0])
            assert client.call("GETSET", "key", "small") == b"old"
        assert client.call("SET", "key", large()) == b"OK"


@pytest.mark.slow
@pytest.mark.parametrize("command", ["RPUSH key @", "SET @ 1", "PUBLISH news @", "SUBSCRIBE @", "WATCH @", "BLPOP @ 0",
                                     "SCRIPT LOAD @", "CONFIG SET masterauth @"])
def test_large_arguments(alone: Make, command: str) -> None:
    node = alone()
    with limited(node, 2 * SIZE - 8 * MIB, resource.RLIMIT_AS):
        assert_refused(last_reply(node, [large() if word == "@" else word for word in command.split()]))


def test_a_transaction_is_refused_as_a_whole(alone: Make) -> None:
    node = alone()
    writes = [["SET", number, bytes(SIZE // 1024)] for number in range(1024)]
    with limited(node, 2 * SIZE):
        assert_refused(last_reply(node, ["MULTI"], *writes, ["EXEC"]))
    assert node.call("DBSIZE") == 0


@pytest.mark.parametrize("copying", [["SUNIONSTORE", "copy", "source"],
                                     ["EVAL", "return redis.call('SUNIONSTORE', 'copy', 'source')", 0],
                                     ["EVAL", "return redis.pcall('SUNIONSTORE', 'copy', 'source')", 0]])
def test_a_transaction_writes_nothing_after_a_write_that_lacked_memory(alone: Make, copying: list[Any]) -> None:
    node = alone()
    node.call("SADD", "source", *(bytes([number]) * MIB for number in range(SIZE // MIB)))
    restart(node)
    with limited(node, SIZE):
        copy, deletion, size = last_reply(node, ["MULTI"], copying, ["DEL", "source"], ["SCARD", "source"], ["EXEC"])
        assert_refused(copy)
        assert "an earlier command of this transaction" in str(deletion) and size == SIZE // MIB
        own_errors = [["EVAL", body, 0] for body in ("return redis.error_reply('OOM quota')", "error('ROOM is full')")]
        assert last_reply(node, ["MULTI"], *own_errors, ["DEL", "source"], ["EXEC"])[-1] == 1


@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_a_script_that_keeps_writing(alone: Make, appendonly: str) -> None:
    node = alone(appendonly=appendonly)
    replicas.follow(alone(), node)
    script = "for i = 1, 1e6 do redis.call('SET', i, ARGV[1]) end"
    with limited(node, 4 * SIZE):
        assert_refused(last_reply(node, ["EVAL", script, 0, bytes(4000)]))


def test_millions_of_arguments(alone: Make) -> None:
    node = alone()
    count = 4_000_000
    with limited(node, SIZE), node.client(timeout=60) as client, pytest.raises((ConnectionError, resp.Error)):
        client.send_raw(b"*%d\r\n$3\r\nDEL\r\n" % (count + 1) + b"$0\r\n\r\n" * count)
        client.call("PING")
    assert node.info("stats")["allocations_refused"] != "0"


def many(arguments: str) -> list[Any]:
    return ["EVAL", "for i = 1, 1.5e6 do redis.call(%s) end" % arguments, 0]


# How to create the key k, and short commands that then need much memory.
AMPLIFIERS: dict[str, tuple[Callable[[], list[Any]], str]] = {
    "string": (lambda: ["SET", "k", large()], "DUMP k|LCS k other|SORT names BY * ALPHA|SORT names ALPHA GET *"),
    "list": (lambda: ["RPUSH", "k", large()], "DUMP k|DEBUG OBJECT k|LMOVE k new LEFT LEFT|SORT k ALPHA STORE new"),
    "set": (lambda: ["SADD", "k", large()], "SUNIONSTORE new k|SPOP k|SPOP k 2"),
    "sorted set": (lambda: ["GEOADD", "k", 0, 0, large()],
                   "ZUNIONSTORE new 1 k|ZRANGESTORE new k 0 -1|GEORADIUS k 0 0 1 km STORE new"),
    "document": (lambda: ["JSON.SET", "k", "$", '["%s"]' % ("x" * SIZE)], "DUMP k|JSON.RESP k .[0]|JSON.ARRPOP k"),
    "many members": (lambda: many("'SADD', 'k', 'm' .. i"),
                     "SUNION k|SINTER k k|SDIFFSTORE new k|SORT k ALPHA|SRANDMEMBER k 1400000|SPOP k 1400000"),
    "many scores": (lambda: many("'ZADD', 'k', 3377699720527872 + i, 'm' .. i"),
                    "ZUNION 1 k|ZRANGESTORE new k 0 -1|ZRANDMEMBER k 1400000|GEORADIUSBYMEMBER k m1 999 km"),
    "many fields": (lambda: many("'HSET', 'k', i, i"), "HRANDFIELD k 1400000"),
}


@pytest.mark.slow
@pytest.mark.parametrize("kind", AMPLIFIERS)
def test_short_commands_that_copy_a_large_value(alone: Make, kind: str) -> None:
    create, commands = AMPLIFIERS[kind]
    node = alone(appendonly="no")
    digest = last_reply(node, create(), ["RPUSH", "names", "k"], ["DEBUG", "DIGEST"])
    restart(node)
    with limited(node, 40 * MIB):
        for command in commands.split("|"):
            assert REFUSAL in str(last_reply(node, command.split()))[:500], command
        assert isinstance(last_reply(node, ["INCRBYFLOAT", "k", 1]), resp.Error)
    assert last_reply(node, ["DEBUG", "DIGEST"]) == digest


def test_a_compressed_payload(alone: Make) -> None:
    payload = last_reply(alone(), ["SETRANGE", "key", 2 * SIZE, "x"], ["DUMP", "key"])
    node = alone()
    with limited(node, SIZE):
        assert_refused(last_reply(node, ["RESTORE", "key", 0, payload]))


def fill(node: harness.Node) -> int:
    """Writes small keys until one is refused, and returns the number of acknowledged writes."""
    acknowledged = 0
    with node.client(timeout=60) as client:
        for first in range(0, 1_000_000, 500):
            replies = client.pipeline([["SET", number, bytes(3000)] for number in range(first, first + 500)])
            acknowledged += replies.count(b"OK")
            if replies[-1] != b"OK":
                break
    assert_refused(replies[-1])
    return acknowledged


@pytest.mark.parametrize("kind", [resource.RLIMIT_AS, resource.RLIMIT_DATA])
def test_a_node_that_fills_up_serves_reads_and_takes_writes_again_after_a_flush(alone: Make, kind: int) -> None:
    node = alone()
    with limited(node, 96 * MIB, kind):
        count = fill(node)
        assert node.call("DBSIZE") == count and count * 3000 > 32 * MIB
        assert node.call("GETDEL", 0) == bytes(3000)
        node.call("FLUSHALL", "SYNC")
        assert fill(node) > count / 2


@pytest.mark.slow
def test_writes_do_not_take_what_other_work_has_freed_of_the_margin(alone: Make) -> None:
    node = alone(appendonly="no")
    with limited(node, SIZE), node.client(timeout=60) as client:
        for turn in range(100):
            client.pipeline([["ECHO", bytes(300_000)]] * 3)
            replies = client.pipeline([["SET", "%d:%d" % (turn, number), bytes(3000)] for number in range(1000)])
        assert_refused(replies[-1])


@doctor.remedy("address-space-limit", "INFO stats")
def test_a_replica_waits_for_memory_while_its_primary_serves(make_node: Make) -> None:
    primary, replica = clusters.form([make_node(appendonly="yes", **PATIENT) for _ in range(2)], "P0")
    doctor.write_keys(primary, replicas=1)
    with limited(replica, 48 * MIB):
        assert last_reply(primary, ["SET", "large", large()]) == b"OK"
        doctor.follow(primary, "address-space-limit")
        assert replica.call("DBSIZE") == doctor.KEYS
    replicas.caught_up(primary, replica)
    assert replica.call("DBSIZE") == doctor.KEYS + 1
    doctor.expect_keys(primary)
    replica.call("CONFIG", "RESETSTAT")
    doctor.await_findings(primary, "address-space-limit", count=0)


@pytest.mark.slow
def test_a_primary_that_cannot_read_a_record_for_its_replica(alone: Make) -> None:
    primary, replica = (alone(appendonly="yes", repl_backlog_size="1mb") for _ in range(2))
    replicas.follow(replica, primary)
    replica.freeze()
    primary.call("CLIENT", "KILL", "TYPE", "replica")
    last_reply(primary, ["SET", "large", large()], ["SET", "later", bytes(4 * MIB)])
    await_that(lambda: int(primary.info("memory")["mem_clients_normal"]) < MIB)
    with limited(primary, 48 * MIB):
        replica.process.send_signal(signal.SIGCONT)
        await_that(lambda: REFUSAL in primary.log_text(), primary.log_text)
    replicas.caught_up(primary, replica)
    assert replica.call("STRLEN", "large") == SIZE


@pytest.mark.slow
def test_a_sync_client_is_closed_rather_than_the_write_refused(alone: Make) -> None:
    node = alone()
    with sync_stream.ask(node, "SYNC") as stream:
        stream.read(int(next(line for line in stream if line.strip())[1:]))
        with limited(node, 6 * SIZE):
            assert last_reply(node, ["SET", "large", large()]) == b"OK"
            await_that(lambda: REFUSAL in node.log_text(), node.log_text)


@pytest.mark.slow
def test_a_message_that_another_node_cannot_receive_closes_its_subscribers(make_node: Make) -> None:
    sender, receiver = clusters.form([make_node(**PATIENT) for _ in range(2)], "PP")
    with receiver.client(timeout=60) as subscriber, limited(receiver, 40 * MIB):
        subscriber.call("SUBSCRIBE", "news")
        last_reply(sender, ["PUBLISH", "news", large()])
        with pytest.raises(ConnectionError):
            subscriber.reply()


@pytest.mark.slow
@pytest.mark.parametrize("side", [0, 1], ids=["source", "target"])
def test_a_slot_migration_fails_and_can_be_repeated(make_node: Make, side: int) -> None:
    source, target = nodes = clusters.form([make_node(**PATIENT) for _ in range(2)], "PP")
    slot = harness.key_slot("b")
    last_reply(source, ["RPUSH", "b", large()])
    await_that(lambda: int(source.info("memory")["mem_clients_normal"]) < MIB)
    with limited(nodes[side], 48 * MIB):
        migrations.begin(source, target, slot, slot)
        assert migrations.ended(source)["state"] == "failed"
        assert_refused(migrations.ended(nodes[side])["message"])
        assert source.call("LLEN", "b") == 1
    migrations.ended(target)
    migrations.move(source, target, slot, slot)
    assert target.call("LLEN", "b") == 1


@pytest.mark.slow
def test_migrate_keeps_exactly_the_key_that_it_cannot_send(alone: Make) -> None:
    source, target = alone(), alone()
    last_reply(source, ["MSET", "before", 1, "large", large(), "after", 1])
    await_that(lambda: int(source.info("memory")["mem_clients_normal"]) < MIB)
    with limited(source, 48 * MIB):
        assert_refused(last_reply(source, ["MIGRATE", "127.0.0.1", target.port, "", 0, 60000,
                                           "KEYS", "before", "large", "after"]))
    assert source.call("KEYS", "*") == [b"large"] and sorted(target.call("KEYS", "*")) == [b"after", b"before"]


@pytest.mark.slow
def test_an_index_refuses_writes_or_waits_for_memory(make_node: Make) -> None:
    node = make_node(cluster_enabled="no", **SETTINGS).start()
    searches.run(node, "FT.CREATE i SCHEMA text TEXT")
    huge, = searches.wordy_writes(1, 1200000, first=9)
    with limited(node, 150 * MIB), node.client(120) as client:
        assert_refused(client.pipeline([huge])[0])
        client.call("EVAL", "redis.call('hset', 'huge', 'text', ARGV[1])", 0, huge[-1])
        assert "ulimit" in searches.error(client, "FT.SEARCH i * TIMEOUT 0")
        client.call("DEL", "huge")
        assert await_that(lambda: client.call("FT.SEARCH", "i", "*")) == [0]
    with limited(node, 150 * MIB), node.client(120) as client:
        assert_refused(client.pipeline(searches.wordy_writes(8000, 300))[-1])
        assert len(searches.keys(client, "i", "*")) == client.call("DBSIZE") > 0
        # The process does not shrink, but the index can reuse what it has freed.
        client.call("DEL", *client.call("KEYS", "*"))
        await_that(lambda: all(reply in (0, 1) for reply in client.pipeline(searches.wordy_writes(100, 300))))
        assert_refused(client.pipeline(searches.wordy_writes(16000, 300))[-1])
        assert len(searches.keys(client, "i", "*")) == client.call("DBSIZE") > 100
