"""Commands, transactions and pipelines that span shards give only the results that one server gives."""

import concurrent.futures
import socket
import struct
import threading
import time
from collections.abc import Iterator
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, migrations, proxies, transfers
from support.proxies import TAGS, MakeNode, connect, error_of
from support.waits import await_that, happens_within

pytestmark = skein_only
Nodes = list[harness.Node]
SLOT = harness.key_slot(TAGS[0])


def keys(name: str) -> list[str]:
    """One key on each shard."""
    return ["{%s}%s" % (tag, name) for tag in TAGS]


def pairs(names: list[str], value: Any) -> list[Any]:
    return [word for name in names for word in (name, value)]


def multi(client: resp.Client, *commands: list[Any]) -> Any:
    return client.pipeline([["MULTI"], *commands, ["EXEC"]])[-1]


@pytest.fixture(scope="module")
def formed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Nodes]:
    made: Nodes = []

    def make(**directives: Any) -> harness.Node:
        made.append(harness.Node(tmp_path_factory.mktemp("node"), **directives))
        return made[-1]

    try:
        yield proxies.form(make, replica_of=[0], **proxies.DEFAULTS)
    finally:
        for node in made:
            node.clean_up()


@pytest.fixture
def nodes(formed: Nodes) -> Iterator[Nodes]:
    with connect(formed[0]) as client:
        client.call("FLUSHALL")
    yield formed
    transfers.await_nothing_pending(formed)


@pytest.mark.core
def test_transfers_keep_their_total(nodes: Nodes) -> None:
    with transfers.at_work(nodes) as await_more:
        for _ in range(10):
            await_more()


def test_a_node_without_a_log_is_no_exception(make_node: MakeNode) -> None:
    with transfers.at_work(proxies.form(make_node)) as await_more:
        await_more()


@pytest.mark.core
def test_watch_covers_every_shard(nodes: Nodes) -> None:
    counters = keys("counter")
    with connect(nodes[0]) as client, connect(nodes[1]) as other:
        for changed in [*counters, "{b}unrelated"]:
            other.call("MSET", *pairs(counters, 0))
            assert client.pipeline([["WATCH", *counters], ["MGET", *counters]]) == [b"OK", [b"0"] * 3]
            other.call("SET", changed, 0)
            # One of the shards is only watched.
            reply = multi(client, ["INCR", counters[0]], ["INCR", counters[2]])
            expected = (None, [b"0"] * 3) if changed in counters else ([1, 1], [b"1", b"0", b"1"])
            assert (reply, other.call("MGET", *counters)) == expected
        other.call("MSET", *pairs(counters, 5))
        assert multi(client, ["INCR", counters[0]], ["INCR", counters[1]]) == [6, 6]  # EXEC has ended the watch.


def test_racing_watchers_lose_no_update(nodes: Nodes) -> None:
    counters, each = keys("counter"), 25

    def increment(entry: harness.Node) -> None:
        with connect(entry) as client:
            done = 0
            while done < each:
                values = client.pipeline([["WATCH", *counters], ["MGET", *counters]])[1]
                reply = multi(client, *(["SET", key, int(value or 0) + 1] for key, value in zip(counters, values)))
                assert reply in (None, [b"OK"] * 3)
                done += reply is not None

    with concurrent.futures.ThreadPoolExecutor(len(nodes)) as threads:
        list(threads.map(increment, nodes))
    with connect(nodes[0]) as client:
        assert client.call("MGET", *counters) == [b"%d" % (each * len(nodes))] * 3


@pytest.mark.slow
@pytest.mark.parametrize("hot", ["abc", "a", "b", "c"])
def test_contention_is_no_error(make_node: MakeNode, hot: str) -> None:
    """Each client writes the hot keys, and keys of its own on the other shards, for longer than the timeout."""
    nodes = proxies.form(make_node, proxy_retry_timeout=2000, **proxies.DEFAULTS)
    clients, end = 400, time.monotonic() + 5

    def write(number: int) -> int:
        names, done = [tag if tag in hot else "{%s}%d" % (tag, number) for tag in TAGS], 0
        with connect(nodes[number % 3]) as client:
            while time.monotonic() < end:
                assert isinstance(reply := multi(client, *(["INCR", name] for name in names)), list), reply
                done += 1
        return done

    with concurrent.futures.ThreadPoolExecutor(clients) as threads, connect(nodes[0]) as client:
        total = sum(threads.map(write, range(clients)))
        assert client.call("MGET", *hot) == [b"%d" % total] * len(hot)


@pytest.mark.parametrize("odd", range(3))
def test_a_condition_holds_for_all_shards_or_none(nodes: Nodes, odd: int) -> None:
    names, documents = keys("name"), keys("document")
    with connect(nodes[3]) as client:
        client.call("SET", names[odd], "old")
        before = client.call("MGET", *names)
        assert client.call("MSETNX", *pairs(names, "new")) == client.call("MSETEX", 3, *pairs(names, "new"), "XX") == 0
        assert multi(client, ["MSETEX", 3, *pairs(names, "new"), "NX"], ["MGET", *names]) == [0, before]
        client.call("DEL", names[odd])
        assert client.call("MSETNX", *pairs(names, 1)) == 1
        assert client.call("MSETEX", 3, *pairs(names, 2), "XX", "EX", 99) == 1
        assert client.call("MGET", *names) == [b"2"] * 3 and all(0 < client.call("TTL", name) <= 99 for name in names)

        assert client.call("JSON.MSET", *(word for name in documents for word in (name, "$", '{"n":1}'))) == b"OK"
        texts = ["{" if index == odd else "2" for index in range(3)]
        error_of(client, "JSON.MSET", *(word for name, text in zip(documents, texts) for word in (name, "$.n", text)))
        assert client.call("JSON.MGET", *documents, "absent", "$.n") == [b"[1]"] * 3 + [None]


@pytest.mark.parametrize("tag", TAGS)
def test_a_script_decides_its_transaction(nodes: Nodes, tag: str) -> None:
    names, script = keys("name"), ["EVAL", "return redis.call('INCR', KEYS[1])", 1]
    with connect(nodes[0]) as client:
        reply = multi(client, ["MSET", *pairs(names, 1)], [*script, "{%s}name" % tag], ["PING"], ["LPUSH", names[0], 1])
        assert reply[:3] == [b"OK", 2, b"PONG"] and reply[3].code == "WRONGTYPE"
        assert sorted(client.call("MGET", *names)) == [b"1", b"1", b"2"]


@pytest.mark.parametrize("commands, advised", [
    ([["EVAL", "return 1", 1, "a"], ["EVAL", "return 1", 1, "b"]],
     [["EVAL", "return 1", 1, "{t}a"], ["EVAL", "return 1", 1, "{t}b"]]),
    ([["DEL", "a"], ["MSETNX", "a", 1, "b", 1]], [["MSETNX", "a", 1, "b", 1], ["DEL", "a"]]),
    ([["SET", "c", 1], ["RENAME", "a", "b"]], [["SET", "c", 1], ["RENAME", "{t}a", "{t}b"]])],
    ids=["scripts", "condition", "rename"])
def test_what_needs_one_slot_is_refused_before_anything_runs(nodes: Nodes, commands: list[list[Any]],
                                                             advised: list[list[Any]]) -> None:
    with connect(nodes[0]) as client:
        replies = client.pipeline([["MULTI"], ["SET", "first", 1], *commands, ["EXEC"]])
        assert replies[-2].code == "CROSSSLOT" and replies[-1].code == "EXECABORT" and client.call("DBSIZE") == 0
        assert multi(client, ["SET", "first", 1], *advised)[0] == b"OK"


@pytest.mark.parametrize("full", range(3))
def test_one_full_shard_refuses_the_whole_write(nodes: Nodes, full: int) -> None:
    names = keys("name")
    filler = keys("filler")[full]
    nodes[full].call("SET", filler, 1)  # An empty node is not full.
    nodes[full].call("CONFIG", "SET", "maxmemory", 1)
    try:
        with pytest.raises(resp.Error, match="OOM"):
            nodes[full].call("SET", filler, 1)
        with connect(nodes[3]) as client:
            assert error_of(client, "MSET", *pairs(names, 1)).startswith("OOM")
            assert multi(client, *(["SET", name, 1] for name in names)).code == "EXECABORT"
            assert client.call("EXISTS", *names) == 0
            replies = client.pipeline([["SET", name, 1] for name in names * 2])  # A pipeline is no transaction.
            assert [reply == b"OK" for reply in replies] == [index != full for index in range(3)] * 2
    finally:
        nodes[full].call("CONFIG", "SET", "maxmemory", 0)


@pytest.mark.parametrize("directive, code", [("maxmemory", "OOM"), ("min-replicas-to-write", "NOREPLICAS")])
def test_a_shard_that_would_refuse_its_script_refuses_the_transaction(nodes: Nodes, directive: str, code: str) -> None:
    debit, credit, _ = keys("account")
    nodes[1].call("SET", credit, 0)  # An empty node is not full.
    nodes[1].call("CONFIG", "SET", directive, 1)
    try:
        with pytest.raises(resp.Error, match=code):
            nodes[1].call("INCR", credit)
        with connect(nodes[3]) as client:
            refusal = multi(client, ["DECR", debit], ["EVAL", "return redis.call('INCR', KEYS[1])", 1, credit])
            assert client.call("MGET", debit, credit) == [None, b"0"]
            assert refusal.code == "EXECABORT" and code in str(refusal)
    finally:
        nodes[1].call("CONFIG", "SET", directive, 0)


@pytest.mark.core
def test_a_pipeline_takes_effect_in_order(nodes: Nodes) -> None:
    """The writer raises the counters in order, and the reader reads them in reverse, so no later one is ahead."""
    counters, stop = keys("first") + keys("second"), threading.Event()

    def write() -> None:
        with connect(nodes[0]) as client:
            while not stop.is_set():
                for length in (1, 5):
                    assert not any(isinstance(reply, resp.Error)
                                   for reply in client.pipeline([["INCR", key] for key in counters * length]))

    with concurrent.futures.ThreadPoolExecutor(1) as threads, connect(nodes[1]) as reader:
        writer = threads.submit(write)
        try:
            last = 0
            while last < 300 and not writer.done():
                values = [int(value or 0) for value in reader.pipeline([["GET", key] for key in counters[::-1]])]
                assert values == sorted(values) and values[0] >= last
                last = values[0]
        finally:
            stop.set()
        writer.result()


def test_a_flush_is_not_starved_and_a_blocked_client_is_served(nodes: Nodes) -> None:
    with connect(nodes[0]) as waiter, connect(nodes[1]) as client:
        for queue in keys("queue"):
            waiter.send("BLPOP", queue, 0)
            proxies.await_blocked(harness.owner(nodes[:3], queue))
            assert multi(client, ["MSET", *pairs(keys("row"), 1)], ["RPUSH", queue, "job"]) == [b"OK", 1]
            assert waiter.reply() == [queue.encode(), b"job"]
    with transfers.at_work(nodes) as await_more:
        for node in nodes[:3]:
            with node.client() as client:
                assert client.pipeline([["SELECT", 1], ["FLUSHDB"]]) == [b"OK"] * 2
            await_more()


@pytest.mark.parametrize("queue", keys("queue"))
def test_a_pipeline_serves_blocked_clients_after_each_command(nodes: Nodes, queue: str) -> None:
    rows = [["SET", name, 1] for name in keys("row") * 2]
    with connect(nodes[0]) as waiter, connect(nodes[1]) as client:
        waiter.send("BLPOP", queue, 0)
        proxies.await_blocked(harness.owner(nodes[:3], queue))
        assert client.pipeline([*rows, ["RPUSH", queue, "job"], ["DEL", queue], *rows])[len(rows):][:2] == [1, 0]
        assert waiter.reply() == [queue.encode(), b"job"]


@pytest.mark.parametrize("frame", [[], [["MULTI"], ["EXEC"]]], ids=["pipeline", "transaction"])
def test_a_client_need_not_read_its_replies(nodes: Nodes, frame: list[list[Any]]) -> None:
    """The first reply makes the client's system reset the connection. On a busy machine, a client can wait for so long
    that it seems to have given up."""
    complete = 0
    with connect(nodes[0]) as reader:
        for number in range(20):
            names = [name for row in range(4) for name in keys("%d-%d" % (number, row))]
            with socket.create_connection(("127.0.0.1", nodes[number % 4].directives["proxy_port"])) as leaver:
                commands = [*frame[:1], *(["SET", name, 1] for name in names), *frame[1:]]
                leaver.sendall(b"".join(" ".join(map(str, words)).encode() + b"\r\n" for words in commands))
            complete += happens_within(lambda: reader.call("EXISTS", *names) == len(names), 2)
    assert complete >= 17


@pytest.mark.parametrize("frame", [[], [["MULTI"], ["EXEC"]]], ids=["pipeline", "transaction"])
def test_one_command_that_lacks_memory_does_not_divide_another(make_node: MakeNode, frame: list[list[Any]]) -> None:
    nodes = proxies.form(make_node, maxmemory="60mb")
    with connect(nodes[0]) as client:
        for tag in TAGS:
            names, rows = keys(tag), [["SET", name, 1] for name in keys("row") * 2]
            replies = client.pipeline([*frame[:1], *rows, ["BF.RESERVE", "{%s}big" % tag, 0.0001, 50_000_000],
                                       ["MSET", *pairs(names, 1)], *([] if frame else rows), *frame[1:]])
            failures = [reply.code for reply in (replies[-1] if frame else replies) if reply != b"OK"]
            assert failures == ["OOM"] and client.call("EXISTS", *names) == 3


def test_exec_with_an_argument_ends_the_transaction(nodes: Nodes) -> None:
    with connect(nodes[0]) as client:
        *_, refusal, after = client.pipeline([["MULTI"], ["SET", "a", 1], ["EXEC", "now"], ["GET", "a"]])
        assert (refusal.code, after) == ("EXECABORT", None)


@pytest.mark.core
def test_migrations_and_planned_failovers_are_a_pause(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node, replica_of=[0], cluster_allow_replica_migration="no", **proxies.DEFAULTS)
    with transfers.at_work(nodes[1:3]) as await_more:
        proxies.fail_over(nodes[3], nodes)
        await_more()
        migrations.move(nodes[3], nodes[1], SLOT, SLOT)
        clusters.await_whole(nodes)
        await_more()
        proxies.begin_key_by_key(nodes[1], nodes[2], SLOT)
        await_more()
        proxies.end_key_by_key(nodes[1], nodes[2], SLOT)
    transfers.await_nothing_pending(nodes)


def test_keys_that_have_moved_are_found_in_an_open_slot(make_node: MakeNode) -> None:
    nodes, names = proxies.form(make_node, **proxies.DEFAULTS), keys("name")
    with connect(nodes[2]) as client:
        client.call("MSET", *pairs(names, 1), "{b}stays", 1)
        proxies.begin_key_by_key(nodes[0], nodes[1], SLOT)
        proxies.move_keys(nodes[0], nodes[1], names[0])
        assert multi(client, *(["INCR", name] for name in names)) == [2] * 3
        assert multi(client, ["INCR", "{b}stays"], ["INCR", names[2]]) == [2, 3]
        assert client.call("MGET", *names) == [b"2", b"2", b"3"]


def test_each_key_is_counted_once_while_its_slot_moves(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node, **proxies.DEFAULTS)
    names = ["{b}%d" % number for number in range(50)]
    with connect(nodes[2]) as client:
        client.call("MSET", *pairs(names, 1))
        for source, target in [nodes[:2], nodes[1::-1]] * 10:
            await_that(lambda: migrations.begin(source, target, SLOT, SLOT) is None)
            while target.call("CLUSTER", "COUNTKEYSINSLOT", SLOT) == 0 or migrations.stored(source, [SLOT]) != 0:
                assert client.call("DBSIZE") == len(client.call("KEYS", "*")) == len(names)
            migrations.ended(source)


def test_script_exists_agrees_with_exec_after_a_flush_on_one_primary(nodes: Nodes) -> None:
    with connect(nodes[1]) as client:
        digest = client.call("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])")
        assert client.call("EVALSHA", digest, 1, "b") == 1
        nodes[0].call("SCRIPT", "FLUSH")
        assert client.call("SCRIPT", "EXISTS", digest) == [1] and multi(client, ["EVALSHA", digest, 1, "b"]) == [2]


def test_a_change_feed_shows_no_prepared_command_of_a_hidden_key(nodes: Nodes) -> None:
    nodes[0].call("ACL", "SETUSER", "reader", "on", ">secret", "+changefeed", "%R~*shown")
    for node in nodes[:3]:
        with node.client() as feed, connect(nodes[3]) as client:
            feed.call("AUTH", "reader", "secret")
            assert feed.call("CHANGEFEED", "READABLE", 2, "NOW")[0] == b"begin"
            client.call("MSET", *pairs(keys("hidden"), 1), *pairs(keys("shown"), 1))
            received = b""
            while b"shown" not in received or not received.endswith(b"checkpoint"):
                message = feed.reply()
                received += b" ".join(message[1:]) + message[0]
            assert b"hidden" not in received


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_reads_take_no_locks_unless_their_slots_keep_changing(make_node: MakeNode, appendonly: str) -> None:
    nodes = proxies.form(make_node, appendonly=appendonly)
    with connect(nodes[0]) as client:
        for number in range(20):
            nodes[0].call("SET", "f", number)
            nodes[1].call("SET", "c", number)
            assert client.call("MGET", "a", "b", "c") == [None, None, b"%d" % number]
    assert [node.info("stats")["proxy_total_parts"] for node in nodes] == ["0"] * 3


@pytest.mark.parametrize("change", ["failover", "migration"])
def test_a_watch_on_two_shards_fails_when_its_slot_has_another_primary(make_node: MakeNode, change: str) -> None:
    nodes = proxies.form(make_node, [0], proxy_retry_timeout=3600000)
    with connect(nodes[2]) as client:
        client.call("WATCH", "b", "c")
        if change == "failover":
            proxies.fail_over(nodes[3], nodes)
        else:
            proxies.begin_key_by_key(nodes[0], nodes[2], harness.key_slot("b"))
            proxies.end_key_by_key(nodes[0], nodes[2], harness.key_slot("b"))
        assert client.pipeline([["MULTI"], ["INCR", "b"], ["INCR", "c"], ["EXEC"]])[-1] is None
        assert client.call("MGET", "b", "c") == [None, None]


def test_one_write_does_not_make_a_pipeline_of_reads_a_transaction(make_node: MakeNode) -> None:
    """A transaction would collect all the replies, whatever their size."""
    nodes = proxies.form(make_node)
    reads: list[list[Any]] = [["GET", key] for key in "bc" * 30]
    with connect(nodes[2]) as client:
        assert client.pipeline([*reads, ["INCR", "a"]])[-1] == 1
    assert [node.info("stats")["proxy_total_parts"] for node in nodes] == ["0"] * 3


@pytest.mark.parametrize("sorted_on, other", [(0, 1), (1, 0)])
def test_a_sort_with_a_pattern_is_never_prepared(make_node: MakeNode, sorted_on: int, other: int) -> None:
    """A prepared part would not lock the keys of the pattern. The decider has the decision, and runs at once."""
    nodes, tag = proxies.form(make_node), "{%s}" % TAGS[sorted_on]
    nodes[sorted_on].call("RPUSH", tag + "list", 1)
    nodes[sorted_on].call("SET", tag + "1", "one")
    sort = ["SORT", tag + "list", "GET", tag + "*"]
    with connect(nodes[2]) as client:
        assert client.pipeline([["MULTI"], sort, ["INCR", TAGS[other]], ["EXEC"]])[-1] == [[b"one"], 1]
        replies = client.pipeline([["MULTI"], sort, ["EVAL", "return 1", 1, TAGS[other]], ["EXEC"]])
        assert replies[2].code == "CROSSSLOT"


def test_the_entry_finishes_the_transactions_of_clients_that_have_gone(make_node: MakeNode) -> None:
    """Otherwise the participants would ask, after keeping the keys locked for half a second."""
    nodes = proxies.form(make_node)
    reader, writers = nodes[2], 40
    with connect(reader) as client:
        client.call("MSET", "b", 0, "c", 0)
        for number in range(writers):
            with connect(reader) as leaver:
                leaver.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                leaver.call("MGET", "b", "c")
                leaver.send("MSET", "b", number, "c", number)
            assert len(set(client.call("MGET", "b", "c"))) == 1
    transfers.await_nothing_pending(nodes)
    assert sum(node.log_text().count("has not been finished by its entry") for node in nodes) < writers // 4


def test_nodes_with_a_password_forget_many_decisions_at_once(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node)
    with connect(nodes[0]) as client:
        for node in nodes:
            node.call("ACL", "SETUSER", "admin", "on", ">word", "~*", "&*", "+@all")
        client.call("AUTH", "admin", "word")
        client.call("ACL", "SETUSER", "default", "resetpass", ">other")
        for number in range(200):
            client.call("MSET", *pairs(keys("key"), number))
    for node in nodes:
        with resp.Client(node.port) as client:
            client.call("AUTH", "admin", "word")
            await_that(lambda: resp.fields(client.call("INFO", "stats"))["proxy_kept_decisions"] == "0")
