"""Runs the same work on Skein, Redis and Valkey. Each statistic of Skein must equal that of at least one peer."""

import contextlib
from typing import Any, Callable, Iterator

import pytest

import peers
import resp
from conftest import skein_only
from support import harness
from support.waits import await_that

pytestmark = skein_only

COMPARED = """
    connected_clients blocked_clients pubsub_clients watching_clients clients_in_timeout_table total_watched_keys
    total_blocking_keys total_blocking_keys_on_nokey total_connections_received rejected_connections
    total_error_replies expired_keys evicted_keys keyspace_hits keyspace_misses pubsub_channels pubsub_patterns
    pubsubshard_channels sync_full sync_partial_ok connected_slaves number_of_cached_scripts""".split()
CLIENT_FIELDS = "flags db sub psub ssub multi watch resp cmd tot-cmds tot-net-in tot-net-out".split()


class Run:
    """One server under one workload. `seen` collects what is compared."""

    def __init__(self, node: harness.Node, stack: contextlib.ExitStack, make_other: Callable[[], harness.Node]) -> None:
        self.node, self.stack, self.make_other = node, stack, make_other
        self.seen: dict[str, Any] = {}
        self.admin = stack.enter_context(node.client())
        self.await_field("connected_clients", 1)
        self.admin.call("CONFIG", "RESETSTAT")

    def client(self, name: str) -> resp.Client:
        client = self.stack.enter_context(self.node.client())
        client.call("CLIENT", "SETNAME", name)
        return client

    def info(self) -> dict[str, str]:
        return resp.fields(self.admin.call("INFO", "everything"))

    def await_field(self, field: str, value: int) -> None:
        await_that(lambda: self.info()[field] == str(value), lambda: "%s: %s" % (field, self.info()[field]))

    def snapshot(self, step: str) -> None:
        info = self.info()
        found = {field: info[field] for field in COMPARED}
        found["commands"] = int(info["total_commands_processed"])
        for field, value in info.items():
            if field.startswith("errorstat_"):
                found[field] = value
            elif field.startswith("cmdstat_"):
                counts = dict(pair.split("=") for pair in value.split(","))
                if field == "cmdstat_info":  # polling makes their number vary
                    found["commands"] -= int(counts["calls"])
                else:
                    found[field] = [counts[name] for name in ("calls", "rejected_calls", "failed_calls")]
        for line in self.admin.call("CLIENT", "LIST").decode().splitlines():
            client = dict(pair.split("=", 1) for pair in line.split())
            if client["name"]:
                found |= {"%s %s" % (client["name"], field): client[field] for field in CLIENT_FIELDS}
        self.seen |= {"%s: %s" % (step, field): value for field, value in found.items()}


def play(client: resp.Client, *lines: str) -> None:
    """One at a time. Error replies are part of the work."""
    for line in lines:
        client.pipeline([line.split()])


def data_commands(run: Run) -> None:
    play(run.client("a"), "SET s 1", "GET s", "GET none", "MGET s none s", "EXISTS s none", "INCR s", "TYPE s",
         "TTL none", "GETSET s 2", "GETDEL none", "SET s 3 GET", "SETNX s 4", "STRLEN s", "GETEX s", "TOUCH s none",
         "RPUSH l a b", "LRANGE l 0 -1", "LPOP none", "HSET h f v", "HGET h f", "HGET h none", "HGETALL none",
         "SADD t a", "SINTER t none", "SUNIONSTORE u t none", "ZADD z 1 a", "ZSCORE z a", "ZUNIONSTORE y 2 z none",
         "COPY s c", "RENAME c d", "EXPIRE d 100", "DEL d none", "DBSIZE", "KEYS *", "SORT l ALPHA", "SELECT 3")
    run.client("b").pipeline([("INCR", "n%d" % number) for number in range(200)])
    run.snapshot("end")


def errors(run: Run) -> None:
    play(run.client("a"), "SET s x", "INCR s", "LPUSH s a", "GET", "SET s x y", "CLIENT KILL 10.0.0.1:1",
         "CONFIG GET", "EXEC", "DISCARD", "EVALSHA %s 0" % ("0" * 40), "SELECT 99")
    run.snapshot("end")
    play(run.admin, "NOSUCH", "CLIENT NOSUCH")
    run.snapshot("unknown")
    run.admin.call("CONFIG", "RESETSTAT")
    run.snapshot("reset")


def transactions(run: Run) -> None:
    a = run.client("a")
    play(a, "WATCH k l k", "MULTI", "SET k x", "INCR k", "GET k")
    run.snapshot("queued")
    play(a, "EXEC", "MULTI", "GET k", "DISCARD", "WATCH k", "SET k y", "MULTI", "GET k", "EXEC")
    run.snapshot("done")
    play(a, "MULTI", "GET", "GET k", "EXEC")
    run.snapshot("aborted")


def scripts(run: Run) -> None:
    a = run.client("a")
    a.call("EVAL", "redis.call('SET', KEYS[1], 'x') return redis.call('GET', KEYS[1])", 1, "k")
    a.pipeline([("MULTI",), ("EVAL", "return redis.call('GET', KEYS[1])", 1, "k"), ("EXEC",)])
    run.snapshot("good")
    for body in ("return redis.call('INCR', KEYS[1])", "redis.pcall('LPOP', KEYS[1]) return 1",
                 "return redis.pcall('LPOP', KEYS[1])", "return redis.error_reply('MINE no')"):
        a.pipeline([("EVAL", body, 1, "k")])
    a.call("EVAL", "redis.pcall('LPOP', KEYS[1]) redis.pcall('LPOP', KEYS[1])", 1, "k")
    play(a, "LPOP k", "MULTI", "EVAL return(redis.call('LPOP','k')) 0", "LPOP k", "EXEC")
    run.snapshot("failed")


def blocked_clients(run: Run) -> None:
    play(run.admin, "XGROUP CREATE s g $ MKSTREAM")
    waits = {"served": "BLPOP l 0", "timed": "BRPOP l m 1000", "unblocked": "BZPOPMIN z 0",
             "closed": "XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "waits": "WAIT 1 0"}
    clients = {name: run.client(name) for name in waits}
    ids = {name: client.call("CLIENT", "ID") for name, client in clients.items()}
    for count, (name, line) in enumerate(waits.items(), 1):
        clients[name].send(*line.split())
        run.await_field("blocked_clients", count)
    run.snapshot("blocked")
    play(run.admin, "RPUSH l a", "CLIENT UNBLOCK %d" % ids["timed"], "CLIENT UNBLOCK %d ERROR" % ids["unblocked"],
         "CLIENT UNBLOCK %d" % ids["waits"])
    clients.pop("closed").close()
    for client in clients.values():
        client.raw_reply()
    run.await_field("connected_clients", 5)
    run.snapshot("woken")
    # IDs differ in length. The peers look a stream up twice, and charge the error of UNBLOCK to both commands.
    ignored = ("tot-net-out", "keyspace_hits", "cmdstat_client|unblock")
    run.seen = {field: value for field, value in run.seen.items() if not field.endswith(ignored)}


def paused_clients(run: Run) -> None:
    writer, reader = run.client("writer"), run.client("reader")
    play(run.admin, "CLIENT PAUSE 1000000 WRITE")
    writer.send("SET", "k", "v")
    run.await_field("blocked_clients", 1)
    reader.call("GET", "k")
    run.snapshot("paused")
    play(run.admin, "CLIENT UNPAUSE")
    writer.reply()
    run.snapshot("resumed")


def subscribers(run: Run) -> None:
    a, b, c = run.client("a"), run.client("b"), run.client("c")
    play(a, "SUBSCRIBE x", "SUBSCRIBE y", "PSUBSCRIBE p*")
    play(b, "SUBSCRIBE x")
    play(c, "SSUBSCRIBE z")
    run.admin.call("CONFIG", "RESETSTAT")
    run.snapshot("subscribed")
    play(b, "UNSUBSCRIBE")
    c.close()
    run.await_field("connected_clients", 3)
    run.snapshot("left")


def expiry(run: Run) -> None:
    run.client("a").pipeline([("SET", "k%d" % number, "v", "PX", 1) for number in range(100)])
    run.await_field("expired_keys", 100)
    play(run.admin, "GET k0")
    run.snapshot("expired")
    run.admin.call("CONFIG", "RESETSTAT")
    run.snapshot("reset")


def eviction(run: Run) -> None:
    a = run.client("a")
    a.pipeline([("SET", "k%d" % number, "v") for number in range(100)])
    play(run.admin, "CONFIG SET maxmemory 1")
    play(a, "SET k v", "GET k0")
    run.snapshot("full")
    await_that(lambda: int(run.info()["current_eviction_exceeded_time"]) > 0)
    play(run.admin, "CONFIG SET maxmemory-policy allkeys-random")
    run.await_field("evicted_keys", 100)
    play(run.admin, "CONFIG SET maxmemory 0")
    play(a, "SET k v")
    run.snapshot("evicted")
    run.admin.call("CONFIG", "RESETSTAT")
    run.snapshot("reset")


def rejected_connections(run: Run) -> None:
    play(run.admin, "CONFIG SET maxclients 1")
    with run.node.client() as client, pytest.raises(resp.Error, match="max number of clients"):
        client.reply()
    run.snapshot("rejected")


def replication(run: Run) -> None:
    """The commands of the handshake differ, so this compares fewer fields."""
    replica = run.make_other()
    replica.call("REPLICAOF", "127.0.0.1", run.node.port)
    await_that(lambda: replica.info()["master_link_status"] == "up")
    run.admin.call("SET", "k", bytes(range(256)) * 400)
    await_that(lambda: replica.call("STRLEN", "k") == 102400)
    replica.call("CONFIG", "RESETSTAT")
    with replica.client() as client:
        play(client, "SET a b")
    primary, follower = run.info(), replica.info()
    run.seen = {"replicas": primary["connected_slaves"], "synchronized": primary["sync_full"] != "0",
                "sent": int(primary["total_net_repl_output_bytes"]) > 102400,
                "included": int(primary["total_net_output_bytes"]) >= int(primary["total_net_repl_output_bytes"]),
                "errors": follower["errorstat_READONLY"], "refused": follower["cmdstat_set"]}
    run.admin.call("CONFIG", "RESETSTAT")
    run.admin.call("APPEND", "k", bytes(range(256)) * 400)
    await_that(lambda: int(replica.info()["total_net_repl_input_bytes"]) > 102400)
    run.seen["reset"] = [run.info()[field] for field in ("sync_full", "sync_partial_ok", "sync_partial_err")]


def slow_log(run: Run) -> None:
    a, b = run.client("a"), run.client("b")
    play(run.admin, "SET k v", "CONFIG SET slowlog-log-slower-than 0 maxmemory 1")
    play(a, "SET refused v", "GET", "NOSUCH", "CONFIG SET maxmemory 0", "MULTI", "INCR n", "EXEC", "AUTH secret")
    b.call("EVAL", "return redis.call('GET', KEYS[1])", 1, "k")
    b.call("SADD", "s", "x" * 200, *range(40))
    play(a, "BLPOP none 0.01", "LPOP s")
    entries = run.admin.call("SLOWLOG", "GET", -1)
    run.seen = {"entry %d" % entry[0]: (entry[3], entry[5]) for entry in entries}


WORKLOADS = [data_commands, errors, transactions, scripts, blocked_clients, paused_clients, subscribers, expiry,
             eviction, rejected_connections, replication, slow_log]


@pytest.fixture
def runs(make_node) -> Iterator[list[Run]]:
    """On Skein, Redis and Valkey."""
    def run_on(binary: str) -> Run:
        def start() -> harness.Node:
            return make_node(binary=binary, cluster_enabled="no", appendonly="no", client_loops=3,
                             repl_diskless_sync_delay=0).start()

        return Run(start(), stack, start)

    with contextlib.ExitStack() as stack:
        yield [run_on(binary) for binary in (harness.BINARY, peers.redis(), peers.valkey())]


@pytest.mark.parametrize("workload", WORKLOADS, ids=lambda workload: workload.__name__)
@pytest.mark.extras
def test_statistics_are_those_of_a_peer(runs: list[Run], workload: Callable[[Run], None]) -> None:
    for run in runs:
        workload(run)
    table = {field: [run.seen.get(field) for run in runs] for run in runs for field in run.seen}
    assert table
    wrong = ["%s: Skein %s, Redis %s, Valkey %s" % (field, *row)
             for field, row in table.items() if row[0] not in row[1:]]
    assert not wrong, "\n".join(wrong)


@pytest.mark.unsanitized  # a sanitizer's allocator has no statistics
@pytest.mark.extras
def test_the_fields_of_both_peers_exist(runs: list[Run]) -> None:
    def fields(run: Run) -> set[str]:
        run.admin.call("SET", "k", "v")
        client = [pair.split("=")[0] for pair in run.admin.call("CLIENT", "INFO").decode().split()]
        return {*run.info(), *client, *(name.decode() for name in run.admin.call("MEMORY", "STATS")[::2])}

    ours, redis, valkey = map(fields, runs)
    assert redis & valkey - ours <= {"reply_buffer_expands", "reply_buffer_shrinks"}
