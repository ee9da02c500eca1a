"""Scripts where Skein is its own: shards and loops, scripts that run for long, limits, the debugger."""

import contextlib
import hashlib
import itertools
import signal
import subprocess

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.replicas import caught_up, follow
from support.waits import await_that

pytestmark = skein_only
# Runs until somebody subscribes to `stop`, which another loop lets him do.
UNTIL_CROWDED = ("while tonumber(redis.call('info', 'clients'):match('connected_clients:(%d+)')) < 20 do "
                 "for i = 1, 1e5 do end end ")


def key_in(shard: int, skip: int = 0) -> str:
    """Of a node with two."""
    return [key for key in map(str, range(200)) if harness.key_slot(key) % 2 == shard][skip]


def refusal(target: harness.Node | resp.Client, *words: object) -> str:
    try:
        target.call(*words)
    except resp.Error as error:
        return str(error)
    return ""


def await_busy(node: harness.Node, key: str = "key") -> None:
    await_that(lambda: refusal(node, "GET", key).startswith("BUSY"))


@pytest.fixture
def node(make_node) -> harness.Node:
    made = make_node(client_loops=2, storage_shards=2, cluster_bootstrap="yes", appendonly="yes").start()
    made.await_state("ok")
    return made


@pytest.mark.core
def test_which_keys_a_script_may_touch(node):
    key, neighbour, far = key_in(1), key_in(1, 1), key_in(0)
    write = "return redis.call('incr', ARGV[1])"
    assert node.call("EVAL", "#!lua\n" + write, 1, key, "{%s}built" % key) == 1
    assert node.call("EVAL", write, 1, key, neighbour) == 1
    assert node.call("EVAL", "#!lua flags=allow-cross-slot-keys\n" + write, 1, key, neighbour) == 2
    assert "do not hash to the same slot" in refusal(node, "EVAL", "#!lua\n" + write, 1, key, neighbour)
    assert node.call("EVAL", write, 1, key, far) == 1
    assert refusal(node, "EVAL", write, 2, key, neighbour).startswith("CROSSSLOT")
    assert "no-cluster" in refusal(node, "EVAL", "#!lua flags=no-cluster\nreturn 1", 0)
    assert node.call("EVAL", "return redis.call('keys', ARGV[1])", 0, "{%s}*" % key) == [b"{%s}built" % key.encode()]
    for words in (["dbsize"], ["keys", "*"], ["scan", 0], ["flushall"]):
        expected = b"OK" if words == ["flushall"] else node.call(*words)
        assert node.call("EVAL", "return redis.call(unpack(ARGV))", 1, far, *words) == expected
    assert node.call("DBSIZE") == 0


@pytest.mark.core
def test_keys_of_other_nodes(cluster):
    other = next(one for one in cluster if one is not harness.owner(cluster, "scripted"))
    assert refusal(other, "EVAL", "return 1", 1, "scripted").startswith("MOVED")
    assert "non local key" in refusal(other, "EVAL", "return redis.call('get', 'scripted')", 0)


def test_a_script_does_not_write_to_a_key_that_moves_or_has_moved(make_cluster):
    nodes = make_cluster(2, client_loops=2, cluster_node_timeout=30000)
    source, slot = harness.owner(nodes, "t"), harness.key_slot("t")
    target = next(one for one in nodes if one is not source)
    source.call("MSET", "{t}stays", 1, "{t}moves", 1)
    target.call("CLUSTER", "SETSLOT", slot, "IMPORTING", source.node_id())
    source.call("CLUSTER", "SETSLOT", slot, "MIGRATING", target.node_id())
    assert source.call("EVAL", "redis.call('del', KEYS[1]) return redis.call('incr', KEYS[1])", 1, "{t}stays") == 1
    hits = source.info("stats")["keyspace_hits"]
    with source.client() as mover, source.client() as client:
        target.freeze()
        mover.send("MIGRATE", "127.0.0.1", target.port, "{t}moves", 0, 10000)
        await_that(lambda: source.info("stats")["keyspace_hits"] != hits)
        client.send("EVAL", "return redis.call('incr', '{t}moves')", 1, "{t}stays")
        assert source.call("GET", "{t}moves") == b"1"
        target.process.send_signal(signal.SIGCONT)
        assert mover.reply() == b"OK"
        with pytest.raises(resp.Error, match="^TRYAGAIN"):
            client.reply()
    assert refusal(source, "EVAL", "return 1", 1, "{t}moves").startswith("ASK")


def test_one_without_keys_finds_its_shard_and_publishes_once(node):
    script = ("return {redis.call('publish', 'c', ARGV[1]), "
              "ARGV[1] == 'end' or select(2, pcall(redis.call, 'incr', ARGV[1]))}")
    with node.client() as one, node.client() as other:
        for listener in (one, other):
            listener.call("SUBSCRIBE", "c")
        for word in (key_in(0), key_in(1), "end"):
            assert node.call("EVAL", script, 0, word) == [2, 1]
            assert one.reply() == other.reply() == [b"message", b"c", word.encode()]
    assert node.call("GET", key_in(1)) == b"1"


def test_a_pipeline_finds_on_any_shard_what_it_has_just_sent(node):
    with node.client() as client:
        for turn in range(50):
            script, first, second = "return %d" % turn, key_in(turn % 2), key_in(1 - turn % 2)
            library = "#!lua name=l\nredis.register_function('f', function() %s end)" % script
            assert client.pipeline([
                ("EVAL", script, 1, first), ("EVALSHA", hashlib.sha1(script.encode()).hexdigest(), 1, second),
                ("FUNCTION", "LOAD", "REPLACE", library), ("FCALL", "f", 1, first), ("FCALL", "f", 1, second),
            ]) == [turn, turn, b"l", turn, turn]


def test_every_command_can_be_asked_for_without_harm(node):
    """None may reach for the session that a script does not have."""
    with node.client() as client:
        rows = [row for top in client.call("COMMAND") for row in (top, *top[9])]
        for name, arity, *_ in rows:
            words = name.split(b"|")
            words += ["1"] * (abs(arity) - len(words))
            for version, keys in itertools.product((2, 3), ([0], [1, "1"])):
                script = "redis.setresp(%d) redis.pcall(unpack(ARGV)) return 1" % version
                assert client.call("EVAL", script, *keys, *words) == 1, words


@pytest.mark.core
def test_what_a_script_does_is_what_the_plain_command_does(node):
    node.call("CONFIG", "SET", "notify-keyspace-events", "El", "slowlog-log-slower-than", 0)
    with node.client() as listener, node.client() as waiting, node.client() as watcher:
        listener.call("SUBSCRIBE", "__keyevent@0__:rpush")
        watcher.call("WATCH", "list")
        waiting.send("BLPOP", "list", 0)
        await_that(lambda: node.info("clients")["total_blocking_keys"] == "1")
        assert node.call("EVAL", "server.call('rpush', KEYS[1], 'a', 'b') redis.pcall('incr', KEYS[1]) "
                         "return redis.call('blpop', KEYS[1], 0)", 1, "list") == [b"list", b"a"]
        assert waiting.reply() == [b"list", b"b"]
        assert listener.reply()[2] == b"list"
        assert watcher.pipeline([("MULTI",), ("EXEC",)])[1] is None
    info = node.info()
    assert info["cmdstat_rpush"].startswith("calls=1,") and info["cmdstat_incr"].endswith("failed_calls=1")
    assert [b"rpush", b"list", b"a", b"b"] in [entry[3] for entry in node.call("SLOWLOG", "GET", 1000)]
    assert node.call("LATENCY", "HISTOGRAM", "rpush")[1][:2] == [b"calls", 1]


def test_a_pause_of_writes_holds_up_what_may_write(node):
    node.call("CLIENT", "PAUSE", 60000, "WRITE")
    read = "return redis.call('exists', KEYS[1])"
    with node.client() as writer:
        writer.send("EVAL", "return redis.call('incr', KEYS[1])", 1, "k")
        assert node.call("EVAL_RO", read, 1, "k") == node.call("EVAL", "#!lua flags=no-writes\n" + read, 1, "k") == 0
        node.call("CLIENT", "UNPAUSE")
        assert writer.reply() == 1


@pytest.mark.slow
def test_a_node_in_a_long_script_stays_a_member_and_serves_its_other_storage_shard(make_cluster):
    nodes = make_cluster(3, client_loops=2, storage_shards=2, cluster_node_timeout=1500, busy_reply_threshold=20)
    key = key_in(0)
    node = harness.owner(nodes, key)
    far = next(k for k in (key_in(1, i) for i in itertools.count()) if harness.owner(nodes, k) is node)
    node.call("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('spin', function() while true do end end)")
    with node.client() as client:
        client.send("FCALL", "spin", 1, key)
        await_busy(node, key)
        await_that(lambda: node.call("FUNCTION", "STATS")[1][5] > 4000)
        assert not any(b"fail" in other.call("CLUSTER", "NODES") for other in nodes if other is not node)
        with contextlib.ExitStack() as stack:
            said = {refusal(stack.enter_context(node.client()), "SET", far, 1)[:4] for _ in range(8)}
        assert said == {""}
        assert "FUNCTION KILL" in refusal(node, "SCRIPT", "KILL")
        assert node.call("FUNCTION", "KILL") == b"OK"
        with pytest.raises(resp.Error, match="killed by user"):
            client.reply()


@pytest.mark.parametrize("loops", [1, 2])
def test_no_write_is_acknowledged_after_a_takeover_during_a_long_script(make_node, loops):
    primary = make_node(client_loops=loops, storage_shards=2, cluster_bootstrap="yes", busy_reply_threshold=20,
                        cluster_node_timeout=60000).start()
    replica = make_node(cluster_node_timeout=60000).start()
    clusters.meet(replica, primary)
    await_that(lambda: not refusal(replica, "CLUSTER", "REPLICATE", primary.node_id()))
    await_that(lambda: replica.info("replication").get("master_link_status") == "up")
    with primary.client() as client, contextlib.ExitStack() as stack:
        client.send("EVAL", "redis.call('incr', KEYS[1]) " + UNTIL_CROWDED, 1, key_in(0))
        await_busy(primary, key_in(0))
        replica.call("CLUSTER", "FAILOVER", "TAKEOVER")
        await_that(lambda: refusal(primary, "SET", key_in(1), 1).startswith(("CLUSTERDOWN", "MOVED")))
        for _ in range(20):
            stack.enter_context(primary.client())
        with pytest.raises(resp.Error, match="^INDOUBT"):
            client.reply()


def test_a_replica_gets_what_came_before_a_long_script_and_the_script_at_once(make_alone):
    primary, replica = (make_alone(client_loops=2, busy_reply_threshold=20).start() for _ in range(2))
    follow(replica, primary)
    with primary.client() as client, contextlib.ExitStack() as stack:
        script = "redis.call('set', 'a', string.rep('x', 1e6)) " + UNTIL_CROWDED + "return redis.call('incr', 'b')"
        client.send_raw(resp.encode("SET", "before", 1) + resp.encode("EVAL", script, 0))
        await_busy(primary)
        await_that(lambda: replica.call("KEYS", "*") == [b"before"])
        assert refusal(primary, "SCRIPT", "KILL").startswith("UNKILLABLE")
        for _ in range(20):
            stack.enter_context(primary.client())
        assert [client.reply(), client.reply()] == [b"OK", 1]
    caught_up(primary, replica)
    assert replica.call("EXISTS", "a", "b") == 2


@pytest.mark.core
def test_L20_a_stop_in_the_middle_of_a_script_keeps_nothing_of_it(make_node):
    node = make_node(cluster_enabled="no", client_loops=1, appendonly="yes", busy_reply_threshold=20, pidfile="pid")
    with node.start().client() as client, node.client() as operator:
        client.call("SET", "before", 1)
        client.send("EVAL", "redis.call('set', 'half', 1) while true do end", 0)
        await_busy(node)
        assert refusal(operator, "SHUTDOWN").startswith("BUSY")
        operator.send("SHUTDOWN", "NOSAVE")
        assert node.wait() == 0 and not (node.folder / "pid").exists()
    with node.start().client() as client:
        assert client.call("KEYS", "*") == [b"before"]
        client.send("EVAL", "while true do end", 0)
        await_busy(node)
        assert node.terminate() == 0


def test_the_cache_is_bounded_and_counted(node):
    with node.client() as client:
        loaded = client.call("SCRIPT", "LOAD", "return 'loaded'")
        client.call("EVAL", "return 'used'", 0)
        used, unused = (hashlib.sha1(script).hexdigest() for script in (b"return 'used'", b"return 0"))
        for first in range(0, 5000, 500):
            client.pipeline([("EVAL", "return %d" % n, 1, n) for n in range(first, first + 500)])
            assert client.call("EVALSHA", used, 0) == b"used"
        assert client.call("SCRIPT", "SHOW", loaded) == b"return 'loaded'"
        assert refusal(client, "EVALSHA", unused, 1, 0).startswith("NOSCRIPT")
    info = node.info()
    assert (info["number_of_cached_scripts"], info["evicted_scripts"]) == ("2001", "3001")
    assert int(info["used_memory_scripts"]) > 2001 * 40
    node.call("SCRIPT", "FLUSH")
    assert node.info()["used_memory_lua"] == "0"
    assert node.call("EVAL", "return #(ARGV[1] .. 'x')", 0, "x" * (20 << 20)) == (20 << 20) + 1
    await_that(lambda: 0 < int(node.info()["used_memory_lua"]) < 2 << 20, "what a script has left is not freed")


@pytest.mark.parametrize("option, afterwards", [("--ldb", b"40"), ("--ldb-sync-mode", b"42")])
def test_redis_cli_debugs_a_script(node, tmp_path, option, afterwards):
    node.call("SET", key_in(1), 40)
    script = tmp_path / "script.lua"
    script.write_text("redis.call('incr', KEYS[1])\nreturn redis.call('incr', KEYS[1])\n")
    said = subprocess.run(["redis-cli", "-p", str(node.port), option, "--eval", script, key_in(1)],
                          input="step\ncontinue\n", capture_output=True, text=True, timeout=20, check=True).stdout
    assert "<reply> 41" in said and "42" in said and "session ended" in said
    assert node.call("GET", key_in(1)) == afterwards
