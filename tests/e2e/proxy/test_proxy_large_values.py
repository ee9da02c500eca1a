"""Large requests and replies cross proxy-port without being copied, and still arrive whole or not at all."""

import random

import pytest

import resp
from conftest import skein_only
from support import harness, proxies
from support.large_values import MIB
from support.proxies import MakeNode, connect
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
VALUE = random.Random(1).randbytes(24 * MIB)


def test_a_refused_write_is_sent_on_intact(make_node: MakeNode) -> None:
    source, target, _ = proxies.form(make_node, appendonly="yes")
    proxies.begin_key_by_key(source, target, harness.key_slot("b"))
    with connect(source) as client:
        replies = client.pipeline([["SET", "{b}1", VALUE], ["APPEND", "{b}1", VALUE], ["SET", "{b}2", "small"]])
        assert replies == [b"OK", 2 * len(VALUE), b"OK"]
        whole = client.call("GET", "{b}1") == 2 * VALUE
    assert whole and target.call("DBSIZE") == 2


def test_a_write_above_the_limits_of_its_owner_has_no_effect(make_node: MakeNode) -> None:
    entry, _, owner = proxies.form(make_node)
    owner.call("CONFIG", "SET", "proto-max-bulk-len", "1mb")
    with connect(entry) as client:
        refusal, *others = client.pipeline([["SET", "a", VALUE], ["APPEND", "a", "later"], ["GET", "a"]])
        assert "invalid bulk length" in str(refusal) and others == [5, b"later"]
        owner.call("CONFIG", "SET", "proto-max-bulk-len", "512mb", "client-query-buffer-limit", "1mb")
        with pytest.raises((ConnectionError, resp.Error), match="^(?!ERR)"):
            client.call("SET", "a", VALUE)
        assert client.at_end()
    assert owner.call("GET", "a") == b"later"


def test_a_message_waits_for_the_end_of_a_large_reply(make_node: MakeNode) -> None:
    entry, _, owner = proxies.form(make_node)
    owner.call("SET", "a", VALUE)
    with connect(entry, protocol=3) as client, entry.client() as tracking:
        # It is no subscriber, so the node stops forwarding the reply while it does not read.
        tracking.call("CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT", client.call("CLIENT", "ID"))
        client.send("GET", "a")
        assert client.readable(60)
        tracking.call("SET", "b", 1)
        whole = client.reply() == VALUE
        assert whole and list(client.reply()) == [b"invalidate", [b"b"]]


def test_a_client_is_closed_when_its_large_reply_breaks_off(make_node: MakeNode) -> None:
    entry, _, owner = proxies.form(make_node)
    owner.call("SET", "a", VALUE)
    with connect(entry) as client:
        client.send("GET", "a")
        assert client.readable(60)
        owner.kill()
        await_that(lambda: "only a part of a large reply" in entry.log_text())
        received = b"".join(iter(lambda: client.socket.recv(MIB), b""))
    is_prefix = (b"$%d\r\n" % len(VALUE) + VALUE).startswith(received)
    assert is_prefix


def test_a_muted_transaction_with_a_large_reply_does_not_stall_its_client(make_node: MakeNode) -> None:
    entry, _, _ = proxies.form(make_node, appendonly="yes")
    # Outside a transaction, the first three defer their replies.
    without_keys = ["INFO everything", "WAIT 9 0", "WAITAOF 1 9 0", "ECHO x", "PING", "PUBLISH news x", "SELECT 0",
                    "TIME", "UNWATCH"]
    with connect(entry) as client:
        for tag in proxies.TAGS:
            client.call("SET", tag, VALUE[:4 * MIB])
            # CONFIG SET can defer its reply even in a transaction, but the entry refuses it.
            for queued in ([*without_keys, f"BLPOP {{{tag}}}list 0", f"SPUBLISH {tag} x"], ["CONFIG SET hz 20"]):
                for line in ("CLIENT REPLY OFF", "MULTI", f"GET {tag}", *queued, f"INCR {{{tag}}}runs", "EXEC"):
                    client.send(*line.split())
                assert client.pipeline([["CLIENT", "REPLY", "ON"], ["GET", f"{{{tag}}}runs"]]) == [b"OK", b"1"]
