"""MULTI, EXEC, WATCH: as redis-server has them, with one storage shard and with several, and whole after a SIGKILL."""

import random
import threading

import pytest
import redis

import resp
from benchmarks import servers
from conftest import skein_only
from support.waits import poll_until

pytestmark = skein_only
# Commands of one client; a "!" in front: of another one, in between.
STORY = """MULTI; SET a 1; INCR a; GET a; EXEC; EXEC; DISCARD
MULTI; MULTI; NOSUCH; SET a; EXEC
MULTI; SET a x; INCR a; HSET h f 1 g 2; HGETALL h; PING; ECHO hi; SELECT 1; SET b 2; DBSIZE; SELECT 0; DBSIZE; EXEC
MULTI; TYPE h; CONFIG GET maxmemory; PUBLISH channel m; CLIENT GETNAME; WAIT 0 0; EXEC; GET b
MULTI; DISCARD; MULTI; EXEC; MULTI; SET a 7; EXEC now; EXEC; MULTI; SET a 1; RESET; EXEC; GET a
WATCH a h; !SET a 5; MULTI; GET a; EXEC
WATCH a; UNWATCH; !SET a 6; MULTI; GET a; UNWATCH; EXEC
WATCH none; !SET none 1; MULTI; EXEC; WATCH a; MULTI; WATCH a; EXEC
WATCH a; !FLUSHALL; MULTI; PING; EXEC; WATCH a; !FLUSHALL; MULTI; PING; EXEC
WATCH a; !SWAPDB 0 1; MULTI; PING; EXEC; MULTI; FLUSHALL; SET c 1; DBSIZE; RANDOMKEY; EXEC
MULTI; SET a 8; !CONFIG SET maxmemory 1; EXEC; !CONFIG SET maxmemory 0; EXEC; GET a"""


def plain(reply):
    """A reply with its type, errors by their text."""
    if isinstance(reply, resp.Error):
        return "error", str(reply)
    if isinstance(reply, list):
        return [plain(part) for part in reply]
    return reply


@pytest.mark.parametrize("protocol", (2, 3))
@pytest.mark.parametrize("loops", (1, 2))
@pytest.mark.core
def test_a_story_ends_as_with_redis_server(make_node, tmp_path, loops, protocol):
    node = make_node(cluster_enabled="no", client_loops=loops).start()
    with servers.Server("redis-server", tmp_path / "redis", 0, {"cluster-enabled": "no"}, redis=True) as peer, \
            node.client() as ours, node.client() as our_other, \
            resp.Client(peer.port) as theirs, resp.Client(peer.port) as their_other:
        for client in (ours, theirs):
            client.call("HELLO", protocol)
        for line in STORY.splitlines():
            for command in line.split("; "):
                words = command.lstrip("!").split()
                pair = (our_other, their_other) if command[0] == "!" else (ours, theirs)
                our, their = (client.pipeline([words])[0] for client in pair)
                assert plain(our) == plain(their), "%s, in %s" % (command, line)


@pytest.mark.slow
def test_several_shards_answer_as_one(make_node):
    """The same random transactions to one shard, and to four on two loops."""
    nodes = [make_node(cluster_bootstrap="yes", client_loops=loops, storage_shards=shards).start()
             for loops, shards in ((1, 1), (2, 4))]
    chance = random.Random(3)
    clients = [node.client() for node in nodes]
    others = [node.client() for node in nodes]
    for node in nodes:
        node.await_state("ok")

    def both(pair, *words):
        one, other = (client.pipeline([words])[0] for client in pair)
        assert plain(one) == plain(other), words
        return one

    ran = unchanged = 0
    for turn in range(2000):
        tag = "{%d}" % chance.randrange(9)

        def key():
            return tag + chance.choice("abc")
        if chance.random() < 0.4:
            both(clients, "WATCH", key())
        if chance.random() < 0.3:
            both(others, "SET", key(), chance.randrange(9))
        both(clients, "MULTI")
        for _ in range(chance.randrange(6)):
            field = "f%d" % chance.randrange(9)
            commands = [("SET", key(), chance.randrange(100)), ("GET", key()), ("INCR", key()), ("DEL", key(), key()),
                        ("HSET", tag + "h", field, turn), ("HGETALL", tag + "h"), ("HDEL", tag + "h", field)]
            if turn % 3 == 0:
                commands += [("PING",), ("PUBLISH", "channel", "m"), ("CLIENT", "GETNAME"), ("WAIT", 0, 0)]
            both(clients, *chance.choice(commands))
        ran += 1
        unchanged += both(clients, "EXEC") is not None
    assert ran > unchanged > ran / 2
    words = clients[1].pipeline([("MULTI",), ("SET", "{1}a", 1), ("SET", "{2}a", 1), ("EXEC",)])
    assert str(words[-1]).startswith("CROSSSLOT")
    for client in (*clients, *others):
        client.close()


@pytest.mark.core
def test_all_of_it_or_nothing_survives_the_process(make_node):
    """Two keys that only change together are the same after a SIGKILL, and on a replica at any time."""
    primary = make_node("primary", cluster_enabled="no", client_loops=2, appendonly="yes").start()
    replica = make_node("replica", cluster_enabled="no", replicaof="127.0.0.1 %d" % primary.port).start()
    poll_until(lambda: replica.info("replication")["master_link_status"] == "up", 30)
    told = [0]

    def write():
        try:
            with primary.client() as client:
                for number in range(1, 1000000):
                    client.pipeline([("MULTI",), ("SET", "a", number), ("HSET", "b", "f", number), ("EXEC",)])
                    told[0] = number
        except (OSError, EOFError):
            pass

    def pair(node):
        with node.client() as client:
            one, other = client.pipeline([("MULTI",), ("GET", "a"), ("HGET", "b", "f"), ("EXEC",)])[-1]
        assert one == other
        return int(one or 0)

    writer = threading.Thread(target=write)
    writer.start()
    poll_until(lambda: pair(replica) > 500, 60)
    for _ in range(200):
        pair(replica)
    primary.kill()
    writer.join()
    primary.start()
    assert pair(primary) >= told[0] > 500


@pytest.mark.core
def test_python_redis_counts_with_optimistic_locks(make_node):
    node = make_node(cluster_enabled="no", client_loops=2).start()

    def count():
        client = redis.Redis(port=node.port)
        for _ in range(100):
            client.transaction(lambda pipe: (pipe.multi(), pipe.set("n", int(held) + 1))
                               if (held := pipe.get("n") or b"0") else None, "n")

    counters = [threading.Thread(target=count) for _ in range(4)]
    for counter in counters:
        counter.start()
    for counter in counters:
        counter.join()
    assert redis.Redis(port=node.port).get("n") == b"400"


def test_a_refused_exec_leaves_nothing_watched(make_node):
    """The slot goes between MULTI and EXEC, and comes back: the next transaction has nothing to do with that."""
    node = make_node(cluster_bootstrap="yes", client_loops=2, storage_shards=2).start()
    node.await_state("ok")
    clients = [node.client() for _ in range(4)]  # on both loops
    with node.client() as other:
        for key in ("a", "b"):  # of one shard and the other
            slot = other.call("CLUSTER", "KEYSLOT", key)
            for client in clients:
                client.pipeline([("WATCH", key), ("MULTI",), ("SET", key, 1)])
            other.call("CLUSTER", "DELSLOTS", slot)
            for client in clients:
                assert isinstance(client.pipeline([("EXEC",)])[0], (resp.Error, type(None)))
            other.call("CLUSTER", "ADDSLOTS", slot)
            node.await_state("ok")
            other.call("SET", key, 2)
            for client in clients:
                client.pipeline([("WATCH", key), ("MULTI",), ("GET", key)])
                assert client.pipeline([("EXEC",)])[0] == [b"2"]
    for client in clients:
        client.close()


def test_an_exec_refused_early_ends_its_transaction(make_node, tmp_path):
    """By a client that may only subscribe, and by one that has not said who it is."""
    node = make_node(cluster_enabled="no").start()
    with servers.Server("redis-server", tmp_path / "redis", 0, {"cluster-enabled": "no"}, redis=True) as peer:
        stories = []
        for port in (node.port, peer.port):
            with resp.Client(port) as client, resp.Client(port) as other:
                story = client.pipeline([("MULTI",), ("SUBSCRIBE", "c"), ("EXEC",)])
                story += client.pipeline([("EXEC",), ("UNSUBSCRIBE", "c"), ("EXEC",)])
                client.call("CONFIG", "SET", "requirepass", "secret")
                story += other.pipeline([("EXEC",), ("AUTH", "secret"), ("EXEC",)])
            stories.append([plain(reply) for reply in story])
        assert stories[0] == stories[1]
        assert "EXECABORT" in str(stories[0])


def test_what_a_client_watches_has_a_limit(make_node):
    node = make_node(cluster_enabled="no", client_query_buffer_limit="1mb").start()
    with node.client() as client:
        names = ["%01000d" % i for i in range(1000)]
        for _ in range(3):  # the same ones take no more
            client.call("WATCH", *names[:100])
        told = node.info("clients")
        assert (told["watching_clients"], told["total_watched_keys"]) == ("1", "100")
        replies = client.pipeline([("WATCH", name) for name in names])
        assert "client-query-buffer-limit" in str(replies[-1])
        assert client.pipeline([("UNWATCH",), ("WATCH", names[-1]), ("MULTI",), ("PING",), ("EXEC",)])[-1] == [b"PONG"]


def test_client_list_tells_of_what_is_queued(make_node):
    node = make_node(cluster_enabled="no").start()
    with node.client() as client, node.client() as other:
        number = client.call("CLIENT", "ID")

        def line():
            text = other.call("CLIENT", "LIST", "ID", number).decode()
            return dict(field.split("=", 1) for field in text.split())

        assert (line()["flags"], line()["multi"], line()["multi-mem"]) == ("N", "-1", "0")
        client.call("MULTI")
        assert (line()["flags"], line()["multi"]) == ("x", "0")
        client.call("SET", "a", "v" * 1000)
        client.call("GET", "a")
        assert line()["multi"] == "2" and int(line()["multi-mem"]) >= 1000
        client.call("EXEC")
        assert (line()["flags"], line()["multi"], line()["multi-mem"]) == ("N", "-1", "0")


def test_each_command_is_counted_and_timed_once(make_node):
    node = make_node(cluster_enabled="no", client_loops=1, slowlog_log_slower_than=0).start()
    with node.client() as client:
        client.pipeline([("MULTI",), ("INCR", "n"), ("PUBLISH", "c", "m"), ("EXEC",)])
    counted, slow = node.info("commandstats"), [entry[3][0] for entry in node.call("SLOWLOG", "GET", 100)]
    assert all(counted.get("cmdstat_" + name, "").startswith("calls=1,") for name in ("incr", "publish", "exec"))
    assert (slow.count(b"INCR"), slow.count(b"PUBLISH")) == (1, 1)
