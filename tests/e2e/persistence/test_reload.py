"""DEBUG RELOAD and LOADAOF, BGSAVE CANCEL, saves in transactions, and BGREWRITEAOF without an AOF."""

import concurrent.futures
import threading

import pytest

import resp
from conftest import skein_only
from support import clusters, typed_keys
from support.persistence import await_idle
from support.replicas import caught_up, follow, linked
from support.waits import await_that

pytestmark = skein_only

LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"


@pytest.fixture
def make_single(make_node):
    return lambda **directives: make_node(cluster_enabled="no", enable_debug_command="yes", **directives).start()


def digest(node):
    return node.call("DEBUG", "DIGEST")


@pytest.mark.parametrize("appendonly, how", [("no", "RELOAD"), ("yes", "RELOAD"), ("yes", "LOADAOF")])
def test_a_reload_under_load_loses_nothing_and_keeps_the_replica(make_node, appendonly, how):
    options = {"client_loops": 2, "storage_shards": 3, "appendonly": appendonly, "enable_debug_command": "yes",
               "cluster_node_timeout": 60000}
    primary, replica = make_node(cluster_bootstrap="yes", **options).start(), make_node(**options).start()
    primary.await_state("ok")
    clusters.meet(replica, primary)
    replica.call("CLUSTER", "REPLICATE", primary.node_id())
    await_that(lambda: linked(replica))
    typed_keys.fill(primary, typed_keys.names(600))
    typed_keys.call_all(primary, [("FUNCTION", "LOAD", LIBRARY), ("XGROUP", "CREATE", "key:5", "g", 0),
                                  ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "key:5", ">"),
                                  ("HEXPIRE", "key:1", 100000, "FIELDS", 1, 0)])
    before, syncs, stop = typed_keys.content(primary), primary.info("stats")["sync_full"], threading.Event()

    def count(key):
        with primary.client(timeout=60) as client:
            done = 0
            while not stop.is_set():
                done += 1
                assert client.pipeline([("INCR", key), ("SET", key + "-short", 1, "PX", 1)])[0] == done
            return done

    with concurrent.futures.ThreadPoolExecutor() as pool, primary.client(timeout=60) as blocked:
        blocked.send("BLPOP", "queue", 0)
        counters = {key: pool.submit(count, key) for key in "abc"}
        try:
            for node in (primary, replica) * 4:
                assert node.call("DEBUG", how) == b"OK"
        finally:
            stop.set()
        counts = {key: counter.result() for key, counter in counters.items()}
        primary.call("RPUSH", "queue", "x")
        assert blocked.reply() == [b"queue", b"x"]
    await_that(lambda: digest(primary) == digest(replica))
    assert primary.info("stats")["sync_full"] == syncs
    replica.kill()
    if appendonly == "yes":
        primary.kill()
        primary.directives["cluster_node_timeout"] = 500  # it waits this long for its replica
        primary.start().await_state("ok")
    assert typed_keys.content(primary) == before and primary.call("FCALL", "one", 0) == 1
    assert {key: int(primary.call("GET", key)) for key in counts} == counts


@pytest.mark.parametrize("how", ["RELOAD", "LOADAOF"])
def test_values_are_really_loaded(make_single, how):
    node = make_single(appendonly="yes", hash_max_listpack_entries=1)
    node.call("HSET", "h", "a", 1, "b", 2)
    node.call("CONFIG", "SET", "hash-max-listpack-entries", 100)
    assert node.call("OBJECT", "ENCODING", "h") == b"hashtable"
    node.call("DEBUG", how)
    assert node.call("OBJECT", "ENCODING", "h") == b"listpack"
    assert (node.folder / "dump.rdb").exists() == (how == "RELOAD")


def test_nosave_loads_other_data(make_single):
    node = make_single()
    with node.client() as client, node.client() as watcher:
        client.pipeline([("MSET", "a", "saved", "b", "saved"), ("FUNCTION", "LOAD", LIBRARY), ("SAVE",),
                         ("FUNCTION", "FLUSH"), ("DEL", "b"), ("MSET", "a", "later", "c", "later")])
        with pytest.raises(resp.Error, match="add MERGE"):
            client.call("DEBUG", "RELOAD", "NOSAVE", "NOFLUSH")
        assert client.call("MGET", "a", "b", "c") == [b"later", None, b"later"]
        client.call("DEBUG", "RELOAD", "NOSAVE", "NOFLUSH", "MERGE")
        assert client.call("MGET", "a", "b", "c") == [b"saved", b"saved", b"later"]
        watcher.call("WATCH", "c")
        client.call("DEBUG", "RELOAD", "NOSAVE")
        assert client.call("MGET", "a", "b", "c") == [b"saved", b"saved", None]
        assert client.call("FCALL", "one", 0) == 1
        assert watcher.pipeline([("MULTI",), ("EXEC",)])[1] is None


def test_a_reload_that_fails_changes_nothing(make_single):
    def refused(node, error, *words):
        before = digest(node)
        with pytest.raises(resp.Error, match=error):
            node.call("DEBUG", *words)
        assert digest(node) == before

    primary, replica, logged = make_single(), make_single(), make_single(appendonly="yes")
    primary.call("SET", "k", 1)
    refused(primary, "No such file", "RELOAD", "NOSAVE")
    refused(primary, "appendonly is no", "LOADAOF")
    refused(primary, "only supports the MERGE", "RELOAD", "FAST")
    (primary.folder / "dump.rdb").write_bytes(b"REDIS0011 and nothing sensible")
    refused(primary, "dump.rdb", "RELOAD", "NOSAVE")
    follow(replica, primary)
    for node in (primary, replica, logged):
        node.call("SAVE")
    for node in (primary, logged):
        node.call("SET", "k", 2)
    caught_up(primary, replica)
    for node in (primary, replica, logged):
        refused(node, "differs from the data in memory", "RELOAD", "NOSAVE")


@pytest.fixture
def make_slow(make_single):
    """Nodes whose saves take minutes, until snapshot-max-rate is 0."""
    def make(**directives):
        node = make_single(snapshot_max_rate="1kb", rdbcompression="no", **directives)
        node.call("SET", "k", "x" * 300000)
        return node

    return make


def test_a_reload_waits_for_a_save_but_does_not_delay_a_shutdown(make_slow):
    node = make_slow()
    with node.client() as first, node.client() as second:
        first.call("BGSAVE")
        for client in (first, second):
            client.send("DEBUG", "RELOAD")
        await_that(lambda: "errorstat_ERR" in node.info("errorstats"))  # one of them is refused
        node.call("CONFIG", "SET", "snapshot-max-rate", 0)
        assert sorted(reply[:3] for reply in (first.raw_reply(), second.raw_reply())) == [b"+OK", b"-ER"]
        first.call("CONFIG", "SET", "snapshot-max-rate", "1kb")
        first.call("BGSAVE")
        first.send("DEBUG", "RELOAD")
        assert node.terminate() == 0


def test_bgsave_cancel(make_slow):
    node = make_slow(appendonly="yes")
    with pytest.raises(resp.Error, match="currently not in progress or scheduled"):
        node.call("BGSAVE", "CANCEL")
    node.call("BGSAVE")
    assert node.call("BGSAVE", "CANCEL") == b"Background saving cancelled"
    await_idle(node)
    node.call("BGREWRITEAOF")
    node.call("BGSAVE", "SCHEDULE")
    assert node.call("BGSAVE", "CANCEL") == b"Scheduled background saving cancelled"
    node.call("CONFIG", "SET", "snapshot-max-rate", 0)
    await_idle(node)
    fields = node.info("persistence")
    assert (fields["rdb_last_bgsave_status"], fields["aof_last_bgrewrite_status"]) == ("ok", "ok")
    assert not list(node.folder.glob("*.rdb"))


@pytest.mark.parametrize("command, reply", [("BGSAVE", b"Background saving scheduled"),
                                            ("BGREWRITEAOF", b"Background append only file rewriting scheduled")])
def test_a_save_in_a_transaction_contains_all_of_it(make_single, command, reply):
    node = make_single(client_loops=2)
    with node.client() as client:
        assert client.pipeline([("MULTI",), ("SET", "a", 1), (command,), ("SET", "b", 2), ("EXEC",)])[-1] == [
            b"OK", reply, b"OK"]
    await_idle(node)
    node.kill()
    assert node.start().call("MGET", "a", "b") == [b"1", b"2"]


def test_bgrewriteaof_without_an_aof_prepares_a_start_with_one(make_slow):
    node = make_slow()
    assert node.call("BGREWRITEAOF") == b"Background append only file rewriting started"
    assert node.info("persistence")["aof_rewrite_in_progress"] == "1"
    node.call("CONFIG", "SET", "snapshot-max-rate", 0)
    await_idle(node)
    assert node.info("persistence")["aof_enabled"] == "0"
    node.kill()
    node.directives["appendonly"] = "yes"
    assert node.start().call("STRLEN", "k") == 300000


@pytest.mark.parametrize("running", ["BGSAVE", "BGREWRITEAOF"])
def test_the_aof_can_be_enabled_while_such_a_rewrite_waits_or_runs(make_slow, running):
    node = make_slow()
    with node.client() as client:
        client.pipeline([(running,), ("BGREWRITEAOF",)])
        client.call("CONFIG", "SET", "appendonly", "yes")
        client.call("CONFIG", "SET", "snapshot-max-rate", 0)
        client.call("SET", "later", 1)
        assert client.call("WAITAOF", 1, 0, 0) == [1, 0]
    node.kill()
    node.directives["appendonly"] = "yes"
    assert node.start().call("EXISTS", "k", "later") == 2
