"""A node sends a user only the changes of the keys that the user may read."""

import contextlib

import pytest

import resp
from conftest import skein_only
from support import harness
from support.admin_tool import Factory, admin, at
from support.change_streams import after, changed, differences, of_type, once, reasons, rebuilt, slots_in
from support.followers import standalone
from support.waits import TIMEOUT, poll_until
from support.whole_tools import write

pytestmark = skein_only
RULES = (harness.ROOT / "docs" / "changes.md").read_text("utf-8").split("The user needs `")[1].split("`")[0].split()
LOGIN = ("--user", "reader", "--pass", "secret")


def set_rules(node: harness.Node, *rules: str) -> None:
    node.call("ACL", "SETUSER", "reader", "reset", "on", ">secret", *rules)


def test_hidden_keys_do_not_leave_the_node(make_alone: Factory) -> None:
    node = make_alone(rdbcompression="no").start()
    set_rules(node, *RULES, "%R~app:*", "%W~hidden*", "db=0", "(+set ~*)")

    def fill(tag: str) -> None:
        node.call("FUNCTION", "LOAD", "REPLACE", "#!lua name=hidden\nredis.register_function('f', function() end)")
        write(node, 1, "SET app:other hidden")
        write(node, 0, "MSET hidden:1 hidden app:1 1 hidden:2 2", "RENAME app:1 hidden:3", "RENAME hidden:2 app:2",
              "SET app:last " + tag)

    def receive(text: bytes) -> bytes:
        received = bytearray()
        poll_until(lambda: received.extend(b" ".join(feed.reply())) or text in received, interval=0)
        return received

    fill("in-snapshot")
    with node.client() as feed:
        feed.call("AUTH", "reader", "secret")
        assert feed.call("CHANGEFEED", "READABLE", 2, "SNAPSHOT")[0] == b"begin"
        sent = receive(b"checkpoint")
        fill("in-log")
        sent += receive(b"in-log")
    assert b"in-snapshot" in sent and b"DEL:changed" in sent and b"hidden" not in sent


def test_a_plain_feed_needs_a_user_without_limits(make_node: Factory) -> None:
    node = standalone(make_node)

    def first_reply(rules: str, request: str) -> str:
        set_rules(node, *rules.split())
        with node.client() as client:
            client.call("AUTH", "reader", "secret")
            (reply,) = client.pipeline([["CHANGEFEED", *request.split()]])
        return str(reply).split()[0] if isinstance(reply, resp.Error) else reply[0].decode()

    for rules in "+changefeed ~app:*", "+@all %W~*", "+changefeed ~* db=0", "+changefeed|readable":
        assert first_reply(rules, "1 NOW") == "NOPERM", rules
    assert first_reply("+changefeed", "1 NOW") == first_reply("+changefeed %R~*", "1 NOW") == "begin"
    assert first_reply("+changefeed", "READABLE 2 NOW") == "NOPERM"
    for request in "2", "MATCH a", "MATCH a 2", "DB -1 2 NOW", "COPY 01 2 SNAPSHOT", "MATCH %s 2 NOW" % ("a" * 70000):
        assert first_reply("+changefeed ~*", "READABLE " + request) == "ERR"
    with node.client() as feed:
        feed.call("AUTH", "reader", "secret")
        assert feed.call("CHANGEFEED", 1, "NOW")[0] == b"begin"
        set_rules(node, "+changefeed", "~app:*")
        with pytest.raises(resp.Error, match="NOPERM"):
            poll_until(lambda: not feed.reply(), interval=0)


@pytest.mark.slow
def test_a_value_from_a_hidden_key_is_copied(make_cluster: Factory) -> None:
    (node,) = make_cluster(1, appendonly="yes", storage_shards=2)
    set_rules(node, *RULES)
    assert "may read no keys" in admin("changes", at(node), *LOGIN, code=2)
    set_rules(node, *RULES, "%R~app:*")
    plain, copying = once(node, *LOGIN), once(node, *LOGIN, "--snapshot")
    write(node, 0, "RPUSH new{x} a b", "RENAME new{x} app:{x}", "LSET app:{x} 1 c", "SET app:gone{x} 1",
          "RENAME app:gone{x} old{x}")
    plain, copying = after(plain, node, *LOGIN), copying + after(copying, node, *LOGIN)
    assert changed(plain) == changed(copying) == [("changed", "app:{x}"), ("lset", "app:{x}", "1", "c"),
                                                  ("set", "app:gone{x}", "1"), ("del", "app:gone{x}")]
    assert not reasons(plain) and slots_in(of_type(copying, "resync")) == {harness.key_slot("x")}
    assert not differences(rebuilt(copying), node, selected=lambda db, key: key.startswith(b"app:"))


@pytest.mark.slow
def test_new_rules_apply_to_a_running_stream(make_node: Factory, stream_changes: Factory) -> None:
    node = standalone(make_node, appendonly="yes")
    node.call("MSET", "a", 1, "b", 1)
    set_rules(node, *RULES, "~a")
    stream = stream_changes(node, *LOGIN, "--snapshot")
    set_rules(node, *RULES, "~b")
    node.call("SET", "a", "too late")
    stream.await_copy_of(node, selected=lambda db, key: key == b"b")
    assert reasons(stream.lines()) == {"selection-changed"} and "too late" not in str(stream.lines())
    node.call("ACL", "SETUSER", "reader", "-changefeed")
    assert stream.process.wait(TIMEOUT) == 2


def test_consumers_lock_out_neither_the_archive_nor_their_snapshots(make_alone: Factory) -> None:
    node = make_alone().start()
    with contextlib.ExitStack() as stack:
        for words in [("READABLE", 2, "NOW")] * 8 + [("READABLE", 2, "SNAPSHOT"), (2, "NOW")]:
            assert stack.enter_context(node.client()).call("CHANGEFEED", *words)[0] == b"begin"
        with pytest.raises(resp.Error, match="TRYAGAIN .* 8 change feeds"):
            node.call("CHANGEFEED", "READABLE", 2, "NOW")
