"""Whatever can refuse a script or transaction does so before its first write."""

import concurrent.futures
import contextlib
import signal
import threading
from collections.abc import Iterator
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import harness, migrations, placement, replicas
from support.cross_shard_writes import Make, add_replica, make_primary
from support.waits import await_that

pytestmark = skein_only
TRANSFER = "redis.call('DECR', KEYS[1]) redis.call('INCR', ARGV[1]) return 1"
# Takes ARGV[2] microseconds between its two writes.
SLOW_TRANSFER = """
local function now() local time = redis.call('TIME') return time[1] * 1e6 + time[2] end
redis.call('DECR', KEYS[1])
local deadline = now() + ARGV[2]
while now() < deadline do end
return redis.call('INCR', ARGV[1])"""


def answer(target: harness.Node | resp.Client, *words: object) -> Any:
    try:
        return target.call(*words)
    except resp.Error as error:
        return str(error)


def transaction(client: resp.Client, *commands: list[Any]) -> Any:
    return client.pipeline([["MULTI"], *commands, ["EXEC"]])[-1]


def keys_on(nodes: list[harness.Node], node: harness.Node, shards: int) -> list[str]:
    """Keys of that node, one in each storage shard, outside the first 100 slots."""
    keys = [key for key in map(str, range(60)) if harness.key_slot(key) >= 100 and harness.owner(nodes, key) is node]
    return [next(key for key in keys if harness.key_slot(key) % shards == shard) for shard in range(shards)]


@pytest.mark.core
@pytest.mark.parametrize("queued", [False, True], ids=["alone", "in-transaction"])
def test_a_failover_waits_for_a_script_that_has_written(make_node: Make, queued: bool) -> None:
    primary = make_primary(make_node, storage_shards=2, busy_reply_threshold=20)
    replica = add_replica(make_node, primary, storage_shards=2)
    await_that(lambda: replicas.linked(replica))
    near, far = placement.tag(0, 2), placement.tag(1, 2)
    script = ["EVAL", SLOW_TRANSFER, 1, near, far, 1_000_000]
    with placement.spread_clients(primary, 2) as (client, prober), concurrent.futures.ThreadPoolExecutor(1) as pool:
        reply = pool.submit(client.pipeline, [["MULTI"], script, ["EXEC"]] if queued else [script])
        await_that(lambda: reply.done() or "BUSY" in str(answer(prober, "GET", near)))
        await_that(lambda: replica.call("CLUSTER", "FAILOVER"))
        assert reply.result()[-1] == ([1] if queued else 1)
    await_that(lambda: replica.call("ROLE")[0] == b"master")
    assert await_that(lambda: [replica.call("GET", near), replica.call("GET", far)]) == [b"-1", b"1"]


@contextlib.contextmanager
def transferring(nodes: list[harness.Node], keys: list[str]) -> Iterator[list[Any]]:
    """Moves units from the first key to the others. Yields the growing list of replies."""
    replies: list[Any] = []
    stop = threading.Event()

    def run(node: harness.Node) -> None:
        with node.client() as client:
            while not stop.is_set():
                batch = client.pipeline([["EVAL", TRANSFER, 1, keys[0], key] for key in 3 * keys[1:]])
                replies.extend(batch)
                if batch[-1] != 1:
                    stop.wait(0.01)

    with concurrent.futures.ThreadPoolExecutor(3 * len(nodes)) as pool:
        workers = [pool.submit(run, node) for node in 3 * nodes]
        try:
            yield replies
        finally:
            stop.set()
        for worker in workers:
            worker.result()


def await_transfers(replies: list[Any]) -> None:
    seen = len(replies)
    await_that(lambda: 1 in replies[seen:])


def check_transfers(node: harness.Node, keys: list[str], replies: list[Any]) -> None:
    assert {str(reply) for reply in replies if " script: " in str(reply)} == set()
    debited, *credited = (int(node.call("GET", key)) for key in keys)
    assert -debited == sum(credited)
    unknown = sum(str(reply).startswith(("INDOUBT", "UNBLOCKED")) for reply in replies)
    assert replies.count(1) <= -debited <= replies.count(1) + unknown


@pytest.mark.core
@pytest.mark.slow
def test_failovers_tear_no_script(make_node: Make) -> None:
    primary = make_primary(make_node, client_loops=4, storage_shards=4)
    replica = add_replica(make_node, primary, client_loops=4, storage_shards=4)
    keys = [placement.tag(shard, 4) for shard in range(4)]
    with transferring([primary, replica], keys) as replies:
        for _ in range(12):
            await_that(lambda: replicas.linked(replica))
            await_transfers(replies)
            await_that(lambda: replica.call("CLUSTER", "FAILOVER"))
            await_that(lambda: replica.call("ROLE")[0] == b"master" and primary.call("ROLE")[0] == b"slave")
            primary, replica = replica, primary
        await_transfers(replies)
    check_transfers(primary, keys, replies)


@pytest.mark.core
@pytest.mark.slow
def test_migrations_of_other_slots_tear_no_script(make_cluster: Any) -> None:
    source, target = nodes = make_cluster(2, client_loops=4, storage_shards=4, cluster_node_timeout=15000)
    keys = keys_on(nodes, source, 4)
    with transferring([source], keys) as replies:
        for first in range(0, 80, 4):
            await_transfers(replies)
            migrations.move(source, target, first, first + 3)
    check_transfers(source, keys, replies)


@pytest.mark.core
def test_a_script_waits_for_migrate_on_another_storage_shard_before_it_writes(make_cluster: Any) -> None:
    source, target = nodes = make_cluster(2, client_loops=2, storage_shards=2, cluster_node_timeout=30000)
    near, far = keys_on(nodes, source, 2)
    moving = migrations.tags_of([1])[0] + "key"
    source.call("SET", moving, 1)
    target.call("CLUSTER", "SETSLOT", 1, "IMPORTING", source.node_id())
    source.call("CLUSTER", "SETSLOT", 1, "MIGRATING", target.node_id())
    before = source.info("stats")
    with source.client() as mover, source.client() as client:
        target.freeze()
        mover.send("MIGRATE", "127.0.0.1", target.port, moving, 0, 30000)
        await_that(lambda: source.info("stats")["keyspace_hits"] != before["keyspace_hits"])
        client.send("EVAL", TRANSFER, 1, near, far)
        await_that(lambda: source.call("GET", near) or source.info("stats")["script_restarts"] != "0")
        assert source.call("GET", near) is None
        target.process.send_signal(signal.SIGCONT)
        assert (mover.reply(), client.reply()) == (b"OK", 1)
    assert [source.call("GET", near), source.call("GET", far)] == [b"-1", b"1"]


@pytest.mark.core
def test_a_script_that_builds_key_names_does_not_start_in_a_migrating_slot(make_cluster: Any) -> None:
    source, target = make_cluster(2, cluster_databases=2)
    key = migrations.tags_of([1])[0] + "id"
    body = "local id = redis.call('INCR', KEYS[1]) return redis.call('SET', KEYS[1] .. id, 'job')"
    library = "#!lua name=jobs\nredis.register_function('add', function(KEYS) %s end)" % body
    source.call("FUNCTION", "LOAD", library)
    source.call("SET", key, 0)
    target.call("CLUSTER", "SETSLOT", 1, "IMPORTING", source.node_id())
    source.call("CLUSTER", "SETSLOT", 1, "MIGRATING", target.node_id())
    calls: list[list[Any]] = [
        ["EVAL", body, 1, key], ["EVAL", "#!lua\n" + body, 1, key], ["FCALL", "add", 1, key],
        ["EVAL", "redis.call('INCR', KEYS[1]) redis.call('MOVE', KEYS[1], 1)", 1, key]]
    with source.client() as client:
        for call in calls:
            assert answer(client, *call).startswith("TRYAGAIN"), call
            assert str(transaction(client, ["INCR", key], call)).startswith("TRYAGAIN"), call
        assert answer(client, "EVAL", body.replace("KEYS", "ARGV"), 0, key).startswith("TRYAGAIN")
        assert client.call("EVAL_RO", "return redis.call('GET', ARGV[1])", 1, key, key) == b"0"
        assert client.call("EVAL", "return redis.call('INCR', KEYS[1])", 1, key) == 1
        client.call("CLUSTER", "SETSLOT", 1, "STABLE")
        assert client.call(*calls[0]) == b"OK"


def test_a_key_that_has_moved_away_does_not_suggest_that_nothing_happened(make_cluster: Any) -> None:
    source, target = make_cluster(2)
    debited, credited = migrations.tags_of([1, 2])
    target.call("CLUSTER", "SETSLOT", 2, "IMPORTING", source.node_id())
    for step, state in enumerate(["MIGRATING", "NODE"], 1):
        source.call("CLUSTER", "SETSLOT", 2, state, target.node_id())
        assert answer(source, "EVAL", TRANSFER, 1, debited, credited).startswith("INDOUBT The script has not finished")
        assert int(source.call("GET", debited)) == -step
        assert answer(source, "EVAL", "redis.call('INCR', ARGV[1])", 1, debited, credited).startswith("ERR")


@pytest.mark.core
def test_maxmemory_stops_all_of_a_transaction_or_none(make_alone: Make) -> None:
    node = make_alone().start()
    add, delete, read = (["EVAL", "return redis.call(%s)" % words, 0]
                         for words in ("'SET', 'done', 1", "'DEL', 'job'", "'GET', 'job'"))
    with node.client() as client:
        client.call("SET", "job", 1)
        client.call("CONFIG", "SET", "maxmemory", 1)
        for commands in ([["DEL", "job"], add], [add, ["DEL", "job"]]):
            assert "EXECABORT Transaction discarded because of: OOM" in str(transaction(client, *commands))
        assert all(isinstance(reply, resp.Error) for reply in transaction(client, add, delete))
        assert transaction(client, read, read) == [b"1", b"1"]
        assert transaction(client, delete, add) == [1, b"OK"]


def test_the_lua_memory_limit_does_not_claim_that_nothing_happened(make_alone: Make) -> None:
    node = make_alone(script_memory_limit="2mb").start()
    grow = "local s = 'x' while true do s = s .. s end"
    assert answer(node, "EVAL", grow, 0).startswith("OOM the script needs more memory")
    error = answer(node, "EVAL", "redis.call('INCR', 'n') " + grow, 0)
    assert error.startswith("INDOUBT") and "script-memory-limit" in error
    assert answer(node, "EVAL", "redis.call('INCR', 'n') return {err = 'TRYAGAIN mine'}", 0) == "TRYAGAIN mine"


@pytest.mark.core
def test_a_script_cannot_be_killed_after_its_transaction_has_written(make_alone: Make) -> None:
    node = make_alone(busy_reply_threshold=20).start()
    with node.client() as client:
        client.pipeline([["MULTI"], ["INCR", "n"], ["EVAL", "while true do end", 0]])
        client.send("EXEC")
        await_that(lambda: "BUSY" in str(answer(node, "GET", "n")))
        assert "UNKILLABLE" in str(answer(node, "SCRIPT", "KILL"))
    node.kill()
