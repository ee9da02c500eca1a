"""The number of loops and storage shards is invisible to clients: single cases. See also test_serial_order.py."""

import contextlib
import itertools
import os
import select
import socket
import subprocess
import time

import pytest

import resp
from conftest import skein_only
from support import harness, placement
from support.waits import poll_until

ROUNDS = 300


@pytest.fixture
def connect(make_node):
    """connect(count, loops, shards) starts a node and gives connections that are spread over its loops. With `shards`
    the node is a cluster of one."""
    with contextlib.ExitStack() as stack:
        def start(count, loops, shards=None, **directives):
            mode = {"cluster_bootstrap": "yes", "storage_shards": shards} if shards else {"cluster_enabled": "no"}
            node = make_node(client_loops=loops, **mode, **directives).start()
            if shards:
                node.await_state("ok")
            return stack.enter_context(placement.spread_clients(node, count))

        yield start


def await_blocked(client, count):
    poll_until(lambda: resp.fields(client.call("INFO", "clients"))["blocked_clients"] == str(count), 30, interval=0.001)


def has_input(client, seconds=0):
    return bool(select.select([client.socket], [], [], seconds)[0])


@pytest.mark.slow
def test_a_worker_that_pops_a_job_finds_what_was_pipelined_before_it(connect):
    clients = connect(4, loops=4, shards=4)
    for number, (producer, worker) in enumerate(25 * list(itertools.permutations(clients, 2))):
        job = "job:%d" % number
        worker.send("BRPOP", "queue", 0)
        await_blocked(producer, 1)
        producer.send_raw(resp.encode("SET", job, "x") + resp.encode("LPUSH", "queue", job))
        assert worker.call("GET", worker.reply()[1]) == b"x"
        assert [producer.reply(), producer.reply()] == [b"OK", 1]


@pytest.mark.slow
@skein_only  # Redis may read the LPUSH before it notices the close.
def test_a_worker_that_has_closed_its_connection_takes_no_job(connect):
    clients = connect(102, loops=2)
    for number, worker in enumerate(clients[2:]):
        producer = clients[number // 2 % 2]
        worker.send("BRPOP", "queue", 0)
        await_blocked(producer, 1)
        worker.close()
        producer.call("LPUSH", "queue", "job")
        await_blocked(producer, 0)
        assert producer.call("DEL", "queue") == 1


def test_the_last_message_names_the_stored_value(connect):
    one, other, subscriber = connect(3, loops=2)
    subscriber.call("SUBSCRIBE", "changes")
    writers = [(client, b"".join(resp.encode(*words) for words in (
        ["MULTI"], ["SET", "state", value], ["PUBLISH", "changes", value], ["EXEC"])))
        for client, value in ((one, "a"), (other, "b"))]
    for _ in range(ROUNDS):
        writers.reverse()
        for client, request in writers:
            client.send_raw(request)
        for client in 4 * (one, other):
            client.reply()
        subscriber.reply()
        assert subscriber.reply()[2] == one.call("GET", "state")


def test_subscribers_see_one_order(connect):
    one, other, *subscribers = connect(4, loops=4)
    for subscriber in subscribers:
        subscriber.call("SUBSCRIBE", "room")
    for _ in range(ROUNDS):
        one.send("PUBLISH", "room", "a")
        other.send("PUBLISH", "room", "b")
        assert [one.reply(), other.reply()] == [2, 2]
        first, second = ([subscriber.reply(), subscriber.reply()] for subscriber in subscribers)
        assert first == second


def test_a_push_to_the_publisher_follows_the_reply_to_exec(connect):
    for client in connect(2, loops=2):
        client.call("HELLO", 3)
        client.call("SUBSCRIBE", "news")
        replies = client.pipeline([["MULTI"], ["PUBLISH", "news", "hi"], ["ECHO", "last"], ["EXEC"]])
        assert replies[-1] == [1, b"last"]
        assert client.reply() == [b"message", b"news", b"hi"]
        client.call("UNSUBSCRIBE", "news")


def test_node_wide_reads_keep_their_place_in_a_transaction(connect):
    for client in connect(2, loops=2, shards=2):
        client.call("SET", "{u}a", 1)
        replies = client.pipeline([["MULTI"], ["DBSIZE"], ["KEYS", "*"], ["KEYS", "{u}*"], ["RANDOMKEY"],
                                   ["DEL", "{u}a"], ["EXEC"]])
        assert replies[-1] == [1, [b"{u}a"], [b"{u}a"], b"{u}a", 1]


def test_the_first_page_of_scan_covers_a_small_node(connect):
    client, = connect(1, loops=2, shards=2)
    client.pipeline([["SET", key, 1] for key in "abcd"])
    cursor, keys = client.call("SCAN", 0, "COUNT", 1000)
    assert (cursor, sorted(keys)) == (b"0", [b"a", b"b", b"c", b"d"])


def test_scripts_and_transactions_reach_all_keys(connect):
    client, = connect(1, loops=2, shards=2)
    for script in ("local n = 0 for _, k in ipairs(redis.call('KEYS', 'page:*')) do n = n + redis.call('DEL', k) end "
                   "return n",
                   "return #redis.call('SCAN', 0, 'MATCH', 'page:*', 'COUNT', 1000)[2]",
                   "return redis.call('DBSIZE')",
                   "local n = 0 for i = 0, 19 do n = n + redis.call('DEL', 'page:' .. i) end return n"):
        client.pipeline([["SET", "page:%d" % number, 1] for number in range(20)])
        assert client.call("EVAL", script, 0) == 20, script
    assert client.call("DBSIZE") == 0
    assert client.pipeline([["MULTI"], ["SET", "a", 1], ["FLUSHDB"], ["EXEC"]])[-1] == [b"OK", b"OK"]
    assert client.call("DBSIZE") == 0


# ---- Long scripts ----------------------------------------------------------------------------------------------------

ENDLESS = "redis.call('GET', KEYS[1]) while true do end"


def start_endless_script(runner, prober, prefix, key):
    """Returns once the script holds the storage shard of `key`, with a GET of `prober` waiting for it or refused."""
    runner.send("EVAL", prefix + ENDLESS, 1, key)
    while True:
        prober.send("GET", key)
        if not has_input(prober, 0.3):
            return
        if prober.socket.recv(1, socket.MSG_PEEK) == b"-":
            return
        prober.reply()


def kill_script(killer, runner):
    assert killer.call("SCRIPT", "KILL") == b"OK"
    with pytest.raises(resp.Error, match="killed"):
        runner.reply()


@skein_only
@pytest.mark.parametrize("shebang", ["", "#!lua\n"], ids=["legacy", "shebang"])
@pytest.mark.parametrize("loop", [0, 1])
def test_a_long_script_does_not_delay_other_storage_shards(connect, loop, shebang):
    """The script ends only when it is killed, so any reply shows that the command did not wait for it."""
    clients = connect(6, loops=2, shards=4, busy_reply_threshold=600000)
    runner, prober, others = clients[loop], clients[3 - loop], clients[4:]
    start_endless_script(runner, prober, shebang, placement.tag(0, 4))
    for client, shard in itertools.product(others, (1, 2, 3)):
        key = placement.tag(shard, 4)
        client.socket.settimeout(20)
        assert client.call("SET", key, 1) == b"OK"
        assert client.call("EVAL", "#!lua\nreturn redis.call('INCR', KEYS[1])", 1, key) == 2
        assert client.call("EVAL", "#!lua flags=no-writes\nreturn redis.call('GET', KEYS[1])", 1, key) == b"2"
        assert client.call("EVAL_RO", "return redis.call('GET', KEYS[1])", 1, key) == b"2"
        assert client.pipeline([["MULTI"], ["INCR", key], ["EXEC"]])[-1] == [3]
    assert not has_input(prober)
    kill_script(others[1 - loop], runner)
    assert prober.reply() is None


@pytest.mark.parametrize("loop", [0, 1])
def test_commands_for_the_storage_shard_of_a_long_script_wait_and_then_get_busy(connect, loop):
    threshold = 1.0
    clients = connect(4, loops=2, shards=4, busy_reply_threshold=int(threshold * 1000))
    runner, prober, key = clients[loop], clients[1 - loop], placement.tag(0, 4)
    left = harness.within(threshold * 0.9)
    start_endless_script(runner, prober, "", key)
    for client in clients[2:]:
        client.send("SET", key, 1)
    for client in (*clients[2:], prober):
        with pytest.raises(resp.Error, match="^BUSY"):
            client.reply()
        assert left() == 0, "BUSY came before busy-reply-threshold"
    kill_script(prober, runner)
    assert prober.call("GET", key) is None


@skein_only
@pytest.mark.parametrize("loop", [0, 1])
def test_a_subscriber_gets_no_message_of_a_script_before_it_ends(connect, loop):
    clients = connect(6, loops=2, shards=2, busy_reply_threshold=600000)
    runner, prober, killer, subscribers = clients[loop], clients[1 - loop], clients[3 - loop], clients[4:]
    for subscriber in subscribers:
        subscriber.call("SUBSCRIBE", "news")
    start_endless_script(runner, prober, "redis.call('PUBLISH', 'news', 'early') ", "key")
    assert not any(has_input(subscriber, 0.1) for subscriber in subscribers)
    kill_script(killer, runner)
    for subscriber in subscribers:
        assert subscriber.reply() == [b"message", b"news", b"early"]


@pytest.mark.parametrize("loops", [1, 4])
@pytest.mark.parametrize("in_transaction", [False, True])
@pytest.mark.parametrize("verb", [("KILL", "ID"), ("UNBLOCK",)])
def test_a_client_that_was_killed_or_unblocked_takes_no_element(connect, loops, in_transaction, verb):
    pusher, *victims = connect(9, loops=loops, shards=loops)
    for count, victim in enumerate(victims, 1):
        commands = [("CLIENT", *verb, victim.call("CLIENT", "ID")), ("RPUSH", "{q}%d" % count, "job")]
        victim.send("BLPOP", "{q}%d" % count, 0)
        await_blocked(pusher, 1)
        if in_transaction:
            commands = [("MULTI",), *commands, ("EXEC",)]
        pusher.send_raw(b"".join(resp.encode(*words) for words in commands))
        replies = [pusher.reply() for _ in commands]
        assert (replies[-1] if in_transaction else replies) == [1, 1]
        await_blocked(pusher, 0)
        assert pusher.call("LLEN", "{q}%d" % count) == 1


def test_a_slow_command_does_not_shorten_a_later_ttl_of_its_pipeline(connect):
    client, = connect(1, loops=1, slowlog_log_slower_than=0)
    client.call("MSET", "a", "x" * 4000, "b", "y" * 4000)
    sent_ms = time.time() * 1000
    client.send_raw(resp.encode("LCS", "a", "b", "LEN") + resp.encode("SET", "k", 1, "PX", 100000))
    assert [client.reply(), client.reply()] == [0, b"OK"]
    took_ms = next(entry[2] for entry in client.call("SLOWLOG", "GET") if entry[3][0] == b"LCS") / 1000
    assert client.call("PEXPIRETIME", "k") - 100000 >= sent_ms + took_ms / 2


def test_a_pause_leaves_the_data_unchanged(connect):
    admin, writer = connect(2, loops=2, shards=2, enable_debug_command="yes")
    admin.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    admin.call("SET", "brief", 1, "PX", 1)
    admin.call("CLIENT", "PAUSE", 100000, "WRITE")
    poll_until(lambda: admin.call("GET", "brief") is None, 30)
    assert admin.call("DBSIZE") == 1
    abandoned = writer.call("CLIENT", "ID")
    writer.send("INCR", "n")
    writer.socket.shutdown(socket.SHUT_RDWR)
    poll_until(lambda: not admin.call("CLIENT", "LIST", "ID", abandoned), 30)
    admin.call("CLIENT", "UNPAUSE")
    assert [admin.call("GET", "n"), admin.call("GET", "brief"), admin.call("DBSIZE")] == [None, None, 0]


@skein_only
@pytest.mark.parametrize("changed", [False, True])
def test_a_client_keeps_its_transaction_when_it_moves_to_another_loop(connect, changed):
    spinner, mover, other = connect(6, loops=2, shards=2, busy_reply_threshold=20)[::2]  # all on one loop
    held, key = placement.tag(0, 2), placement.tag(1, 2)
    mover.call("CLIENT", "SETNAME", "mover")
    mover.call("WATCH", key)
    if changed:
        other.call("SET", key, 10)
    mover.call("MULTI")
    mover.call("INCR", key)
    mover.call("EVAL", "return redis.call('incr', KEYS[1])", 1, key)
    spinner.send("EVAL", "while true do end", 1, held)
    with pytest.raises(resp.Error, match="BUSY"):
        poll_until(lambda: other.call("EXISTS", held), 30)
    assert mover.call("EXEC") == (None if changed else [1, 2])  # A loop runs one script at a time.
    other.call("SCRIPT", "KILL")
    assert mover.call("CLIENT", "GETNAME") == b"mover"
    assert int(resp.fields(other.call("INFO", "stats"))["clients_moved"]) >= 1


@pytest.mark.slow
@skein_only
def test_a_saturated_loop_passes_clients_on_even_if_it_gets_little_cpu_time(make_node):
    core = str(min(os.sched_getaffinity(0)))
    node = make_node(client_loops=2, cluster_enabled="no")
    node.wrapper = ["taskset", "-c", core]
    node.start()
    depth = 200
    with contextlib.ExitStack() as stack:
        hog = stack.enter_context(subprocess.Popen([*node.wrapper, "sh", "-c", "while :; do :; done"]))
        stack.callback(hog.kill)
        clients = stack.enter_context(placement.spread_clients(node, 8))[::2]  # all on one loop
        clients[0].call("MSET", "a", "x" * 500, "b", "y" * 500)

        def work_and_count_moves():
            for client in clients:
                client.send_raw(depth * resp.encode("LCS", "a", "b", "LEN"))
            assert all(client.reply() == 0 for client in clients for _ in range(depth))
            return int(resp.fields(clients[0].call("INFO", "stats"))["clients_moved"])

        poll_until(work_and_count_moves, 20, interval=0)
