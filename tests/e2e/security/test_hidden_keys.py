"""A user learns no names or values of keys that it may not read, and tools do not mistake its share for all keys."""

import contextlib
from collections.abc import Iterator
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, proxies
from support.admin_tool import admin, at
from support.placement import spread_clients
from support.proxies import MakeNode, connect, error_of
from support.waits import await_that

pytestmark = skein_only
APP = ("ACL", "SETUSER", "app", "on", ">pw", "~app:*", "%W~drop:*", "&*", "+@all")
REDACTED, NO_ADDRESS = b"(redacted)", b"?:0"


@contextlib.contextmanager
def as_app(client: resp.Client) -> Iterator[resp.Client]:
    with client:
        client.call("AUTH", "app", "pw")
        yield client


def scan(client: resp.Client, command: str = "SCAN") -> list[bytes]:
    cursor, keys = client.call(command, 0, "COUNT", 50)
    while cursor != b"0":
        cursor, more = client.call(command, cursor, "COUNT", 50)
        keys += more
    return sorted(keys)


def address(client: resp.Client) -> bytes:
    return b"127.0.0.1:%d" % client.socket.getsockname()[1]


@pytest.fixture
def node(make_node: MakeNode) -> harness.Node:
    made = make_node(cluster_enabled="no", client_loops=2, enable_debug_command="yes").start()
    made.call(*APP)
    return made


# ---- Lists of keys

def test_every_list_of_keys_is_filtered(make_node: MakeNode) -> None:
    node = clusters.form([make_node(client_loops=2, storage_shards=2)])[0]
    node.call(*APP)
    node.call("MSET", "drop:{t}", 1, *(word for i in range(500) for word in ("secret:{t}%d" % i, i)))
    slot, own = harness.key_slot("t"), [b"app:{t}1", b"app:{t}2"]
    lists = [("KEYS", "*"), ("CLUSTER", "GETKEYSINSLOT", slot, 2)]
    with as_app(node.client()) as app:
        assert scan(app) == [] and app.call("RANDOMKEY") is None
        app.call("MSET", own[0], 1, own[1], 2)
        assert scan(app) == scan(app, "CLUSTERSCAN") == own
        assert {app.call("RANDOMKEY") for _ in range(50)} == set(own)
        assert len(app.call("CLUSTER", "GETKEYSINSLOT", slot, 1)) == 1
        for words in lists:
            assert sorted(app.call(*words)) == sorted(app.pipeline([["MULTI"], words, ["EXEC"]])[-1][0]) == own
            assert sorted(app.call("EVAL", "return redis.call(unpack(ARGV))", 1, own[0], *words)) == own
        assert sorted(app.call("EVAL", "return redis.call('SCAN', 0, 'COUNT', 9999)[2]", 0)) == own
    with node.client() as everybody:
        assert len(scan(everybody)) == len(everybody.call("EVAL", "return redis.call('KEYS', '*')", 0)) == 503


def test_a_selector_shows_keys_only_in_its_databases(node: harness.Node) -> None:
    node.call("ACL", "SETUSER", "app", "(+get %R~one:* db=1)")
    node.call("HOTKEYS", "START", "METRICS", 1, "NET")
    with node.client() as other, as_app(node.client()) as app:
        other.pipeline([["MSET", "one:a", 0, "one:both", 0], ["SELECT", 1], ["MSET", "one:b", 1, "one:both", 1]])
        assert scan(app) == []
        app.call("SELECT", 1)
        assert scan(app) == sorted(app.call("HOTKEYS", "GET")[0][-1][::2]) == [b"one:b", b"one:both"]
        assert sorted(other.call("HOTKEYS", "GET")[0][-1][::2]) == [b"one:a", b"one:b", b"one:both"]


def test_proxy_port_filters_the_keys_and_notifications_of_all_nodes(make_node: MakeNode) -> None:
    nodes = proxies.form(make_node, notify_keyspace_events="EA")
    for node in nodes:
        node.call(*APP)
    own = sorted(b"app:{%s}" % tag.encode() for tag in proxies.TAGS)
    with connect(nodes[0]) as other, as_app(connect(nodes[0])) as app, as_app(connect(nodes[0])) as subscriber:
        subscriber.call("SUBSCRIBE", "__keyevent@0__:set")
        for key in [b"secret:" + key for key in own] + own:
            other.call("SET", key, 1)
        assert scan(app) == sorted(app.call("KEYS", "*")) == sorted(subscriber.reply()[2] for _ in own) == own
        assert {app.call("RANDOMKEY") for _ in range(30)} <= set(own)
        assert app.call("EVAL", "return redis.call('KEYS', '{a}*')", 1, "app:{a}") == []
        assert error_of(app, "SCAN", 0, "REQUIRE", "ALL").startswith("NOPERM")


@pytest.mark.parametrize("pattern, allowed", [
    ("*", False), ("app*", False), ("drop:*", False), ("app:*", True), ("app:?:x", True), ("*:cache", True),
    ("x:cache", True), ("*cache", False)])
def test_a_scan_can_require_all_matching_keys(node: harness.Node, pattern: str, allowed: bool) -> None:
    node.call("ACL", "SETUSER", "app", "%R~*:cache")
    words = ("SCAN", 0, "MATCH", pattern, "REQUIRE", "ALL")
    with as_app(node.client()) as app:
        assert app.call(*words) == [b"0", []] if allowed else error_of(app, *words).startswith("NOPERM")
    assert node.call(*words) == [b"0", []]


@pytest.mark.parametrize("line", ["DEBUG OBJECT secret", "DEBUG DIGEST-VALUE app:1 secret", "SYNC", "PSYNC ? -1",
                                  "LOGSYNC 1", "CLUSTER SLOTFLOW 1 2 3 4 5"])
def test_commands_without_key_arguments_do_not_bypass_the_patterns(node: harness.Node, line: str) -> None:
    node.call("SET", "secret", 1)
    with as_app(node.client()) as app:
        assert error_of(app, *line.split()).startswith("NOPERM")


# ---- The commands of other clients

@pytest.mark.parametrize("log", ["SLOWLOG GET -1", "COMMANDLOG GET -1 large-request", "COMMANDLOG GET -1 large-reply"])
def test_the_command_logs_show_only_readable_arguments(node: harness.Node, log: str) -> None:
    node.call("ACL", "SETUSER", "app", "resetchannels", "&news", "(%R~one:* db=1)")
    node.call("ACL", "SETUSER", "operator", "on", ">pw", "%R~*", "+slowlog", "+commandlog")
    with node.client() as other, as_app(node.client()) as app:
        other.call("CLIENT", "SETNAME", "secret-name")
        node.call("CONFIG", "SET", "slowlog-log-slower-than", 0, "commandlog-request-larger-than", 0,
                  "commandlog-reply-larger-than", 0)
        other.pipeline([
            ["SET", "secret:1", "secret"], ["MSET", "app:1", 1, "secret:2", 2], ["SET", "drop:1", "secret"],
            ["EVAL", "return redis.call('GET', ARGV[1])", 1, "app:1", "secret:3"], ["KEYS", "secret*"],
            ["PUBLISH", "private", "secret"], ["PUBLISH", "news", "open"], ["SET", "app:1", "open"],
            ["SET", "one:1", "secret"], ["SELECT", 1], ["SET", "one:1", "open"],
            ["EVAL", "redis.call('SELECT', 0) redis.call('GET', 'one:secret')", 0],
            ["ECHO", "secret"], ["AUTH", "operator", "pw"]])
        app.call("ECHO", "mine")
        entries = app.call(*log.split())
        assert b"secret" not in repr(entries).encode() and address(other) not in repr(entries).encode()
        shown = [entry[3:5] for entry in entries]
        assert [b"ECHO", b"mine"] in [words for words, client in shown if client == address(app)]
        for words in (b"SET app:1 open", b"SET one:1 open", b"PUBLISH news open", b"mset (redacted)"):
            assert [words.split(), NO_ADDRESS] in shown
        # A user that may read all keys sees everything except the channels that it may not use.
        shown = [entry[3:] for entry in other.call(*log.split())]
        assert [[b"SET", b"secret:1", b"secret"], address(other), b"secret-name"] in shown
        assert [[b"publish", REDACTED], NO_ADDRESS, b""] in shown


@pytest.mark.parametrize("line", ["PSUBSCRIBE __key*__:%s", "PSUBSCRIBE __keyspace@0__:%s", "PSUBSCRIBE news *:%s",
                                  "GEORADIUS app:1 0 0 1 km STORE %s STORE app:2",
                                  "GEORADIUSBYMEMBER app:1 m 1 km STOREDIST %s STOREDIST app:2"])
def test_patterns_and_unused_destinations_reveal_no_keys(node: harness.Node, line: str) -> None:
    own, foreign = (line % "app:mine").encode().split(), (line % "secret").encode().split()
    node.call("CONFIG", "SET", "slowlog-log-slower-than", 0)
    with node.client() as other, as_app(node.client()) as app, as_app(node.client()) as reader:
        other.call(*foreign)
        app.call(*own)
        await_that(lambda: all(words in [entry[3] for entry in node.call("SLOWLOG", "GET", -1)]
                               for words in (own, foreign)))
        shown = [entry[3] for entry in reader.call("SLOWLOG", "GET", -1)]
        assert own in shown and foreign not in shown


def test_a_monitor_sees_only_readable_commands(node: harness.Node) -> None:
    def line(monitor: resp.Client) -> bytes:
        return bytes(monitor.reply().split(b" ", 1)[1])

    with spread_clients(node, 4) as (monitor, everything, other, app):
        for client in (monitor, app):
            client.call("AUTH", "app", "pw")
        monitor.call("MONITOR")
        everything.call("MONITOR")
        other.pipeline([["SET", "secret", 1], ["ECHO", "secret"], ["RENAME", "secret", "app:1"],
                        ["EVAL", "redis.call('GET', 'secret') redis.call('GET', 'app:1')", 0], ["DEL", "app:1"]])
        app.call("ECHO", "mine")
        assert [line(monitor) for _ in range(3)] == [
            b'[0 lua] "GET" "app:1"', b'[0 ?:0] "DEL" "app:1"', b'[0 %s] "ECHO" "mine"' % address(app)]
        assert line(everything) == b'[0 %s] "SET" "secret" "1"' % address(other)
        node.call("ACL", "SETUSER", "app", "resetkeys", "~new")
        other.pipeline([["GET", "app:1"], ["GET", "new"]])
        assert line(monitor) == b'[0 ?:0] "GET" "new"'


def test_function_stats_hides_the_arguments_of_another_user(node: harness.Node) -> None:
    def command(client: resp.Client) -> Any:
        running = client.call("FUNCTION", "STATS")[1]
        return running and running[3]

    node.call("CONFIG", "SET", "busy-reply-threshold", 1)
    node.call("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('spin', function() while true do end end)")
    with node.client() as caller, node.client() as other, as_app(node.client()) as app:
        other.call("PING")
        caller.send("FCALL", "spin", 1, "secret", "value")
        await_that(lambda: command(other) == [b"FCALL", b"spin", b"1", b"secret", b"value"])
        assert command(app) == [b"fcall", b"spin", REDACTED]
        other.call("FUNCTION", "KILL")


def test_the_acl_log_hides_the_keys_and_clients_of_other_users(node: harness.Node) -> None:
    node.call("ACL", "SETUSER", "other", "on", ">pw", "+get")
    with node.client() as other, as_app(node.client()) as app:
        other.pipeline([["AUTH", "other", "pw"], ["GET", "secret"]])
        error_of(app, "GET", "guess")
        own, foreign = map(resp.as_map, app.call("ACL", "LOG"))
        assert own["object"] == b"guess" and address(app) in own["client-info"]
        assert (foreign["object"], foreign["username"]) == (REDACTED, b"other")
        assert b" addr=?:0 " in foreign["client-info"] and address(other) not in foreign["client-info"]
    assert resp.as_map(node.call("ACL", "LOG")[1])["object"] == b"secret"


# ---- Pub/Sub

@pytest.mark.parametrize("subscription, first", [
    ("SUBSCRIBE __keyevent@0__:set", [b"__keyevent@0__:set", b"app:1"]),
    ("PSUBSCRIBE __keyevent@*", [b"__keyevent@0__:set", b"app:1"]),
    ("PSUBSCRIBE __keyspace@*", [b"__keyspace@0__:app:1", b"set"])])
def test_notifications_obey_the_current_key_rules(node: harness.Node, subscription: str, first: list[bytes]) -> None:
    node.call("CONFIG", "SET", "notify-keyspace-events", "KEA")
    node.call("ACL", "SETUSER", "app", "db=0")
    with node.client() as other, node.client() as everything, as_app(node.client()) as app:
        for client in (app, everything):
            client.call(*subscription.split())
        other.pipeline([["SET", "secret", 1], ["SELECT", 1], ["SET", "app:0", 1], ["SELECT", 0],
                        ["MSET", "drop:1", 1, "app:1", 1, "secret", 1]])
        assert app.reply()[-2:] == first and b"secret" in b"".join(everything.reply())
        node.call("ACL", "SETUSER", "app", "resetkeys", "~new")
        other.call("MSET", "app:1", 1, "new", 1)
        assert app.reply()[-2:] == [word.replace(b"app:1", b"new") for word in first]


def test_lists_of_channels_obey_channel_and_key_rules(node: harness.Node) -> None:
    node.call("ACL", "SETUSER", "app", "resetchannels", "&news", "&__keyspace@*")
    with node.client() as other, as_app(node.client()) as app:
        other.pipeline([[command, channel] for command in ("SUBSCRIBE", "SSUBSCRIBE")
                        for channel in ("news", "private", "__keyspace@0__:app:1", "__keyspace@0__:secret")])
        for subcommand in ("CHANNELS", "SHARDCHANNELS"):
            assert app.call("PUBSUB", subcommand) == [b"__keyspace@0__:app:1", b"news"]
            assert len(node.call("PUBSUB", subcommand)) == 4


def test_the_error_of_a_script_names_no_key_in_the_statistics(node: harness.Node) -> None:
    with node.client() as other, as_app(node.client()) as app:
        other.call("CONFIG", "RESETSTAT")
        for text in "secret:1 is locked", "LOCKED secret:1":
            error_of(other, "EVAL", "return redis.error_reply(ARGV[1])", 0, text)
        assert set(resp.fields(app.call("INFO", "errorstats"))) == {"errorstat_ERR", "errorstat_LOCKED"}


# ---- Tools

@pytest.mark.parametrize("rules", [["~app:*", "+sync"], ["(~app:* +get)", "+sync"], ["~app:*", "+get", "(+sync)"]])
def test_a_user_with_some_keys_cannot_copy_all_of_them(node: harness.Node, rules: list[str]) -> None:
    node.call("ACL", "SETUSER", "app", "reset", "on", ">pw", *rules)
    with as_app(node.client()) as app:
        assert "read all keys" in error_of(app, "SYNC")


@pytest.mark.core
def test_resharding_fails_rather_than_leave_hidden_keys_behind(make_node: MakeNode) -> None:
    source, target = clusters.form([make_node() for _ in range(2)])
    for node in (source, target):
        node.call(*APP)
    source.call("MSET", "app:{06S}", 1, "secret:{06S}", 2)  # slot 0
    done = harness.run(["redis-cli", "--user", "app", "--pass", "pw", "--cluster", "reshard", at(source),
                        "--cluster-from", source.node_id(), "--cluster-to", target.node_id(), "--cluster-slots", 1,
                        "--cluster-yes"], check=False)
    assert done.returncode != 0 and "NOPERM Slot 0 has keys that this user may not read" in done.stdout
    assert source.call("MGET", "app:{06S}", "secret:{06S}") == [b"1", b"2"]


@pytest.mark.core
def test_an_import_fails_rather_than_copy_part_of_the_keys(node: harness.Node, make_node: MakeNode) -> None:
    target = make_node(cluster_enabled="no").start()
    node.call("MSET", "app:1", 1, "secret", 2)
    words = ["import", at(node), at(target), "--cutover", "--source-user", "app", "--source-pass", "pw"]
    said = admin(*words, code=1)
    assert "%R~*" in said and "--match" in said and target.call("DBSIZE") == 0
    admin(*words, "--match", "app:*")
    assert target.call("KEYS", "*") == [b"app:1"]
    node.call("ACL", "SETUSER", "app", "%R~*")
    admin(*words, "--replace")
    assert target.call("DBSIZE") == 2
