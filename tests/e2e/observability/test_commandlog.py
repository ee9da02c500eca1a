"""COMMANDLOG, and SLOWLOG as its log of slow commands."""

import pytest

import peers
import resp
from conftest import skein_only
from support.waits import await_that

pytestmark = skein_only

BIG = b"x" * 5000


@pytest.fixture
def start(make_node):
    return lambda **directives: make_node(cluster_enabled="no", client_loops=3, **directives).start()


def logged(node, kind: str) -> list[tuple]:
    """Oldest first: the size, the arguments and the client's name."""
    return [(entry[2], entry[3], entry[5]) for entry in reversed(node.call("COMMANDLOG", "GET", -1, kind))]


@pytest.mark.extras
def test_large_requests_and_replies_are_logged_as_in_valkey(start):
    def work(node) -> list:
        with node.client() as a, node.client() as b:
            a.call("CLIENT", "SETNAME", "a")
            b.call("CLIENT", "SETNAME", "b")
            a.pipeline([("SET", "k", BIG), ("SET", "small", "v"), ("GET", "k"), ("GET", "small"), ("GET", BIG, BIG)])
            b.call("EVAL", "return #redis.call('GET', KEYS[1])", 1, "k")
            b.send("BLPOP", "list", 0)
            await_that(lambda: node.info()["blocked_clients"] == "1")
            a.call("RPUSH", "list", BIG)
            b.reply()
        return [logged(node, "large-request"), logged(node, "LARGE-REPLY")]

    limits = {"commandlog_request_larger_than": 4000, "commandlog_reply_larger_than": 5000}
    ours, valkey = work(start(**limits)), work(start(binary=peers.valkey(), **limits))
    ours, valkey = ([[entry for entry in log if entry[1][0] != b"INFO"] for log in logs] for logs in (ours, valkey))
    assert ours == valkey
    assert [[entry[1][0] for entry in log] for log in ours] == [[b"SET", b"RPUSH"], [b"GET", b"GET", b"BLPOP"]]


def test_queued_commands_and_a_reply_from_all_loops_are_logged(start):
    node = start(commandlog_request_larger_than=4000, commandlog_reply_larger_than=2000)
    with node.client() as client:
        client.pipeline([("MULTI",), ("SET", "k", BIG), ("GET", "k"), ("PING",), ("EXEC",)])
        info = client.call("INFO")
    assert [entry[0] for entry in logged(node, "large-request")] == [len(resp.encode("SET", "k", BIG))]
    assert logged(node, "large-reply") == [(5009, [b"GET", b"k"], b""),
                                           (len(b"$%d\r\n%s\r\n" % (len(info), info)), [b"INFO"], b"")]


def test_each_log_has_its_own_limit_threshold_and_reset(start):
    node = start(commandlog_request_larger_than=4000, commandlog_reply_larger_than=4000, slowlog_log_slower_than=-1,
                 commandlog_large_request_max_len=3)
    with node.client() as a, node.client() as b, node.client() as c:
        for client in (a, b, c, a, b):
            client.call("ECHO", BIG)
        assert [entry[0] for entry in a.call("COMMANDLOG", "GET", -1, "large-request")] == [4, 3, 2]
        assert [entry[0] for entry in a.call("COMMANDLOG", "GET", 2, "large-reply")] == [4, 3]
        a.call("CONFIG", "SET", "commandlog-large-reply-max-len", 4, "commandlog-reply-larger-than", -1)
        a.call("COMMANDLOG", "RESET", "large-request")
        b.call("ECHO", BIG)
        assert [c.call("COMMANDLOG", "LEN", kind) for kind in ("slow", "large-request", "large-reply")] == [0, 1, 4]
        assert c.call("COMMANDLOG", "GET", 1, "large-reply")[0][0] == 4


def test_slowlog_is_the_slow_command_log_and_entries_are_shortened(start):
    with start(slowlog_log_slower_than=0).client() as client:
        client.call("CONFIG", "SET", "slowlog-entry-max-argc", 3, "slowlog-entry-max-string-len", 4)
        client.call("SADD", "longer", "a", "b")
        client.call("CONFIG", "SET", "slowlog-log-slower-than", -1)
        entries = client.call("SLOWLOG", "GET")
        assert entries == client.call("COMMANDLOG", "GET", 10, "slow")
        assert entries[0][3] == [b"SADD", b"long... (2 more bytes)", b"... (2 more arguments)"]
        client.call("COMMANDLOG", "RESET", "slow")
        assert client.call("SLOWLOG", "LEN") == 0


def test_credentials_are_redacted(start):
    node = start(commandlog_request_larger_than=0, commandlog_reply_larger_than=0)
    with node.client() as client:
        client.pipeline([("AUTH", "sesame"), ("HELLO", 2, "AUTH", "default", "sesame"), ("SET", "k", "v"),
                         ("CONFIG", "SET", "masterauth", "sesame"),
                         ("MIGRATE", "127.0.0.1", start().port, "k", 0, 5000, "AUTH", "sesame")])
    for kind in ("large-request", "large-reply"):
        text = repr(logged(node, kind))
        assert "sesame" not in text and text.count("(redacted)") == 5


@pytest.mark.extras
def test_errors_are_those_of_valkey(start):
    commands = [("COMMANDLOG", *line.split()) for line in ("GET 1 x", "GET x slow", "GET -2 x", "LEN x", "RESET x")]
    with start().client() as ours, start(binary=peers.valkey()).client() as valkey:
        assert repr(ours.pipeline(commands)) == repr(valkey.pipeline(commands))


@pytest.mark.parametrize("line", ["BLPOP list 0", "XREAD BLOCK 0 STREAMS stream $", "WAIT 1 0"])
def test_a_blocked_command_is_logged_when_it_is_answered(start, line: str) -> None:
    node = start(slowlog_log_slower_than=0, commandlog_request_larger_than=0)

    def counts() -> list[int]:
        return [[entry[1] for entry in logged(node, kind)].count(line.encode().split())
                for kind in ("slow", "large-request")]

    with node.client() as client:
        client_id = client.call("CLIENT", "ID")
        client.send(*line.split())
        await_that(lambda: node.info()["blocked_clients"] == "1")
        assert counts() == [0, 0]
        node.call("RPUSH", "list", "x")
        node.call("CLIENT", "UNBLOCK", client_id)
        client.reply()
        assert counts() == [1, 1]
