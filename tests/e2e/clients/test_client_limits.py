"""Huge replies, long pipelines and clients that do not read cost at most their own connection."""

import contextlib
import resource
import socket
from collections.abc import Callable, Iterator

import pytest

import resp
from support import harness
from support.memory_use import memory
from support.waits import poll_until

MakeNode = Callable[..., harness.Node]
MB = 1 << 20
VALUE = "v" * MB
TAGS = ("{a}", "{b}")  # in different storage shards
# Each asks for about 1 GiB. Commands are separated by "|", and "@" stands for a hash tag.
HUGE = {
    "mget": "MGET" + " @string" * 1000,
    "hmget": "HMGET @hash" + " field" * 1000,
    "srandmember": "SRANDMEMBER @set -1000",
    "hrandfield": "HRANDFIELD @hash -1000 WITHVALUES",
    "zrandmember": "ZRANDMEMBER @zset -1000",
    "sort": "SORT @list" + " GET @string*" * 1000,
    "xread": "XREAD BLOCK 0 STREAMS" + " @stream" * 1000 + " 0" * 1000,
    "multi": "MULTI|" + "GET @string|" * 1000 + "INCR @ran|EXEC",
    "multi in parts": "MULTI|" + "GET @string|" * 1000 + "INCR @ran|CONFIG SET hz 11|EXEC",
    "script": "EVAL local\tt=('x'):rep(2^20)for\ti=1,10\tdo\tt={t,t}end\treturn(t) 1 @string",
    "keyless script": "EVAL local\tt=('x'):rep(2^20)for\ti=1,10\tdo\tt={t,t}end\treturn(t) 0",
}


@pytest.fixture
def node(make_node: MakeNode) -> harness.Node:
    made = make_node(cluster_bootstrap="yes", client_loops=2, storage_shards=2).start()
    made.await_state("ok")
    for tag in TAGS:
        made.call("SET", tag + "string", VALUE)
        made.call("HSET", tag + "hash", "field", VALUE)
        made.call("SADD", tag + "set", VALUE)
        made.call("ZADD", tag + "zset", 1, VALUE)
        made.call("XADD", tag + "stream", "*", "field", VALUE)
        made.call("RPUSH", tag + "list", "")
    return made


@pytest.fixture
def connect(node: harness.Node) -> Iterator[Callable[[], resp.Client]]:
    with contextlib.ExitStack() as stack:
        yield lambda: stack.enter_context(node.client(timeout=60))


def leave_little_memory(node: harness.Node) -> None:
    limit = memory(node, "VmData") + 200 * MB
    resource.prlimit(node.process.pid, resource.RLIMIT_DATA, (limit, limit))


def await_stat(node: harness.Node, name: str, value: int) -> None:
    poll_until(lambda: node.info()[name] == str(value), 30, lambda: node.info()[name])


def ask_for_huge_replies(node: harness.Node, counter: str) -> None:
    for name, text in HUGE.items():
        for tag in TAGS:
            with node.client(timeout=60) as client, pytest.raises(ConnectionError):
                client.pipeline([command.split(" ") for command in text.replace("@", tag).split("|")])
            assert node.is_running(), name
    await_stat(node, counter, len(HUGE) * len(TAGS))
    # The transactions have run to their end.
    assert [node.call("GET", tag + "ran") for tag in TAGS] == [b"2", b"2"]
    assert node.call("CONFIG", "GET", "hz")[1] == b"11"


@pytest.mark.core
@pytest.mark.parametrize("directive, value, counter", [
    ("client-output-buffer-limit", "normal 2mb 0 0", "client_output_buffer_limit_disconnections"),
    ("maxmemory-clients", "2mb", "evicted_clients")])
def test_limits_apply_while_a_reply_is_built(node: harness.Node, directive: str, value: str, counter: str) -> None:
    node.call("CONFIG", "SET", directive, value)
    before = memory(node, "VmHWM")
    ask_for_huge_replies(node, counter)
    assert memory(node, "VmHWM") - before < 600 * MB  # sanitizers keep freed memory


@pytest.mark.core
@pytest.mark.parametrize("shards", [1, 2])
def test_replies_assembled_from_parts_are_limited(make_node: MakeNode, shards: int) -> None:
    node = make_node(cluster_bootstrap="yes", client_loops=2, storage_shards=shards,
                     client_output_buffer_limit="normal 500kb 0 0").start()
    node.await_state("ok")
    node.call("SET", VALUE, 1)
    node.call("SADD", "set", VALUE)
    for command in (("KEYS", "*"), ("SSCAN", "set", 0)):
        for batch in ([command], [("MULTI",), command, ("DBSIZE",), ("INCR", "{set}ran"), ("EXEC",)]):
            with node.client() as client, pytest.raises(ConnectionError):
                client.pipeline(batch)
    assert node.call("GET", "{set}ran") == b"2"


@pytest.mark.slow
@pytest.mark.unsanitized
def test_default_settings_survive_huge_replies(node: harness.Node) -> None:
    leave_little_memory(node)
    ask_for_huge_replies(node, "evicted_clients")
    with pytest.raises(resp.Error, match="available memory"):
        node.call("EVAL", "return #redis.call('SRANDMEMBER', KEYS[1], -5000000)", 1, "{a}set")
    with pytest.raises(resp.Error, match="available memory"):
        node.call("SORT", "{a}list", *["GET", "{a}string*"] * 1000, "STORE", "{a}sorted")
    with pytest.raises(resp.Error, match="available memory"):
        node.call("SETRANGE", "sparse", 500 * MB, "x")
    with node.client() as client, pytest.raises(ConnectionError):
        client.pipeline([("CLIENT", "NO-EVICT", "ON"), ("SRANDMEMBER", "{a}set", -5000000)])
    assert len(node.call("SRANDMEMBER", "{a}set", -10)) == 10


@pytest.mark.unsanitized
@pytest.mark.parametrize("wait, wake", [("SUBSCRIBE news", "PUBLISH news"),
                                        ("XREAD BLOCK 0 STREAMS news 0", "XADD news * field")])
def test_default_settings_survive_a_fan_out(node: harness.Node, connect: Callable[[], resp.Client], wait: str,
                                            wake: str) -> None:
    for _ in range(100):
        connect().send(*wait.split())
    shown = "cmd=" + wait.split()[0].lower()
    poll_until(lambda: node.call("CLIENT", "LIST").decode().count(shown) == 100, 30)
    leave_little_memory(node)
    with contextlib.suppress(ConnectionError):  # The sender is as large as a receiver, so it may be evicted too.
        node.call(*wake.split(), VALUE * 7)
    poll_until(lambda: node.info()["evicted_clients"] != "0", 30)


@pytest.mark.core
def test_replies_that_are_not_sent_close_nobody(node: harness.Node) -> None:
    node.call("CONFIG", "SET", "client-output-buffer-limit", "normal 1mb 0 0", "maxmemory-clients", "1mb",
              "script-memory-limit", "8mb")
    with node.client() as client:
        for tag in TAGS:
            client.send_raw(resp.encode("CLIENT", "REPLY", "SKIP") + resp.encode("SRANDMEMBER", tag + "set", -1000))
            script = ("EVAL", "return #redis.call('SRANDMEMBER', KEYS[1], ARGV[1])", 1, tag + "set")
            small, huge = client.pipeline([(*script, -3), (*script, -1000)])
            assert small == 3 and "reply exceeds script-memory-limit" in str(huge)


@pytest.mark.core
def test_the_largest_evictable_client_goes_first(node: harness.Node, connect: Callable[[], resp.Client]) -> None:
    node.call("CONFIG", "SET", "maxmemory", "1000mb", "maxmemory-clients", "1%")
    assert node.call("CONFIG", "GET", "maxmemory-clients")[1] == b"1%"
    protected, large, small, tiny = (connect() for _ in range(4))
    protected.call("CLIENT", "NO-EVICT", "ON")
    for client, megabytes in ((protected, 12), (large, 7), (small, 4), (tiny, 0)):
        client.pipeline([("MULTI",), *[("ECHO", VALUE)] * megabytes])
    assert large.at_end() and small.call("PING") == b"QUEUED"
    node.call("CONFIG", "SET", "maxmemory", "200mb")
    assert small.at_end() and tiny.call("EXEC") == [] and len(protected.call("EXEC")) == 12
    with pytest.raises(ConnectionError):
        tiny.call("SET", "key", VALUE * 3)
    await_stat(node, "evicted_clients", 3)


@pytest.mark.core
@pytest.mark.parametrize("query_limit", ["1gb", "1mb"])
def test_a_client_may_write_everything_before_it_reads(node: harness.Node, query_limit: str) -> None:
    node.call("CONFIG", "SET", "client-query-buffer-limit", query_limit)
    values = [b"%05d" % i * 20000 for i in range(1000)]
    with node.client(timeout=60) as client:
        replies = client.pipeline([("SET", TAGS[i % 2], value, "GET") for i, value in enumerate(values)])
    assert all(reply == value for reply, value in zip(replies[2:], values))


@pytest.mark.core
def test_a_backlog_of_small_commands_runs_in_order(node: harness.Node) -> None:
    node.call("CONFIG", "SET", "maxmemory-clients", "32mb")
    with node.client(timeout=60) as client:
        client.send_raw(resp.encode("GET", "{a}string") * 20 + resp.encode("INCR", "{b}") * 20000)
        client.socket.shutdown(socket.SHUT_WR)
        assert [client.reply() for _ in range(20020)][20:] == list(range(1, 20001))
        assert client.at_end()


@pytest.mark.core
def test_a_client_that_never_reads_times_out(node: harness.Node, connect: Callable[[], resp.Client]) -> None:
    for tag in TAGS:
        client = connect()
        client.send_raw(resp.encode("GET", tag + "string") * 1000)
        client.socket.recv(1, socket.MSG_PEEK)
    node.call("CONFIG", "SET", "timeout", 1)
    await_stat(node, "connected_clients", 1)


@pytest.mark.slow
def test_clients_that_never_read_hold_up_nobody(node: harness.Node, connect: Callable[[], resp.Client]) -> None:
    for tag in TAGS * 5:
        connect().send_raw(resp.encode("GET", tag + "string") * 1000)
    poll_until(lambda: int(node.info()["mem_clients_normal"]) > 400 * MB, 60)
    assert len(connect().pipeline([("ECHO", VALUE)] * 40)) == 40


@pytest.mark.slow
def test_a_client_that_only_writes_is_closed_at_the_limit(node: harness.Node) -> None:
    node.call("CONFIG", "SET", "maxmemory-clients", "8mb")
    with node.client(timeout=60) as client, pytest.raises(ConnectionError):
        client.send_raw(resp.encode("ECHO", VALUE) * 100)
    await_stat(node, "evicted_clients", 1)


def test_little_is_buffered_before_authentication(node: harness.Node, connect: Callable[[], resp.Client]) -> None:
    node.call("CONFIG", "SET", "requirepass", "word")
    with pytest.raises(ConnectionError):
        connect().send_raw(b"HELLO\r\n" * (8 * MB))
    poll_until(lambda: "the limit before authentication" in node.log_text(), 30)
