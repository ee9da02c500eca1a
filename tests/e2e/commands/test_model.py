"""Random commands on all types, transactions among them: a node answers as a simple model does, and as
redis-server, as far as that knows them. What it then holds is the same after a SIGKILL, on replicas, and out of a
dump.rdb, in both directions.

MODEL_COMMANDS=1000000 makes it longer; then, or with MODEL_SEED=N, it draws other commands. A failure names its seed.
"""

import os
import random
import shutil

import pytest

import resp
from benchmarks import servers
from conftest import skein_only
from support import clusters, plain_collections, plain_store
from support.model_commands import Stream
from support.replicas import caught_up, linked
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]

COMMANDS = int(os.environ.get("MODEL_COMMANDS", "12000"))
SEED = int(os.environ.get("MODEL_SEED") or (random.randrange(1 << 32) if "MODEL_COMMANDS" in os.environ else 1))
CLIENTS = 4
SMALL = {"hash-max-listpack-entries": 6, "hash-max-listpack-value": 20, "zset-max-listpack-entries": 6,
         "zset-max-listpack-value": 20, "set-max-intset-entries": 6,
         "list-max-listpack-size": 6}  # so that values often change their form
LAYOUTS = {
    "one-loop": {"cluster_enabled": "no", "client_loops": 1},
    "two-loops": {"cluster_enabled": "no", "client_loops": 2},
    "four-shards": {"cluster_enabled": "yes", "client_loops": 2, "storage_shards": 4},
}


def plain(reply):
    """Errors by their text, so that they can be compared."""
    if isinstance(reply, list):
        return [plain(part) for part in reply]
    return ("error", str(reply)) if isinstance(reply, resp.Error) else reply


class Players:
    """The same clients at the model and at several servers. Only one of them speaks at a time."""

    def __init__(self, ports, protocol):
        self.store = plain_store.Store()
        self.sessions = [plain_store.Session(self.store) for _ in range(CLIENTS)]
        self.clients = {name: [resp.Client(port, timeout=60) for _ in range(CLIENTS)] for name, port in ports.items()}
        for clients in self.clients.values():
            for client in clients:
                client.call("HELLO", protocol)
        self.history = []
        self.kept = self.given_up = 0  # transactions that ran, and that a watched key prevented

    def play(self, number, stream, count):
        """A pipeline of one client, whose stream it is."""
        session, commands, expected, queues = self.sessions[number], [], [], []
        for _ in range(count):
            commands.append(stream.next(session))
            queues.append(session.queue)
            expected.append(session.run(commands[-1]))
        self.history += [(number, command) for command in commands]
        for name, clients in self.clients.items():
            replies = clients[number].pipeline(commands)
            for at, (command, queue, model, reply) in enumerate(zip(commands, queues, expected, replies)):
                if command[0] == "EXEC" and isinstance(reply, list):
                    reply = [plain_store.shape(*pair) for pair in zip(queue, reply)]
                else:
                    reply = plain_store.shape(command, reply)
                assert plain(reply) == plain(model), "%s: client %d, %r, after %s" % (
                    name, number, command, self.before(len(self.history) - count + at))
        self.kept += sum(isinstance(reply, list) and words == ["EXEC"] for words, reply in zip(commands, expected))
        self.given_up += sum(reply is None and words == ["EXEC"] for words, reply in zip(commands, expected))

    def say(self, *command):
        """By a client that is in no transaction."""
        self.store.run(command)
        self.history.append((CLIENTS, command))
        for clients in self.clients.values():
            with resp.Client(clients[0].address[1], timeout=60) as client:
                client.call(*command)

    def before(self, at):
        return "\n".join("%d: %r" % entry for entry in self.history[max(0, at - 40):at])

    def close(self):
        for clients in self.clients.values():
            for client in clients:
                client.close()


READS = {b"string": ("GET",), b"hash": ("HGETALL",), b"set": ("SMEMBERS",), b"list": ("LRANGE", 0, -1),
         b"zset": ("ZRANGE", 0, -1, "WITHSCORES")}


def held(client, key):
    """A key's value as the model holds it."""
    kind = client.call("TYPE", key)
    name, *words = READS[kind]
    value = plain_store.shape([name, *words], client.call(name, key, *words))
    if kind == b"zset":
        return plain_collections.Scores(zip(value[::2], value[1::2]))
    return frozenset(value) if kind == b"set" else tuple(value) if kind == b"list" else value


def contents(port, timed=False):
    """{key: (value, when it ends, {field: when that ends})} of all that a server holds. `timed`: it knows fields that
    do."""
    found, cursor = {}, b"0"
    with resp.Client(port, timeout=60) as client:
        with_replicas = client.pipeline([("READONLY",)])  # a node without a cluster refuses it, and needs none
        assert len(with_replicas) == 1
        while True:
            cursor, keys = client.call("SCAN", cursor, "COUNT", 1000)
            for key in keys:
                value, ends = held(client, key), {}
                if timed and type(value) is dict:
                    told = client.call("HPEXPIRETIME", key, "FIELDS", len(value), *value)
                    ends = {field: end for field, end in zip(value, told) if end != -1}
                found[key] = value, client.call("PEXPIRETIME", key), ends
            if cursor == b"0":
                return found


@pytest.fixture(params=LAYOUTS)
def place(request, make_node):
    """Makes nodes of one layout."""
    return Place(make_node, {"appendonly": "yes", **LAYOUTS[request.param], **SMALL})


class Place:
    def __init__(self, make_node, directives):
        self.make_node, self.directives = make_node, directives
        self.node = None  # that all commands go to
        self.clustered = directives["cluster_enabled"] == "yes"

    def primary(self, name, dump=None):
        """Serves all slots. `dump`: an RDB file that it begins with."""
        node = self.make_node(name, **self.directives)
        if self.clustered:
            node.directives["cluster_bootstrap"] = "yes"
        if dump:
            node.directives["appendonly"] = "no"
            shutil.copy(dump, node.folder / "dump.rdb")
        self.serve(node)
        return node

    def serve(self, node):
        node.start()
        if self.clustered:
            node.await_state("ok")

    def replica(self, name, of):
        """Begins to follow; linked() says when it does."""
        if not self.clustered:
            return self.make_node(name, **self.directives, replicaof="127.0.0.1 %d" % of.port).start()
        # It must not take over while its primary restarts.
        node = self.make_node(name, **self.directives, cluster_replica_no_failover="yes").start()
        clusters.meet(node, of)
        await_that(lambda: node.call("CLUSTER", "REPLICATE", of.node_id()) == b"OK")
        return node


def play(place, players, chance, commands, timed=False):
    """Random commands on a node that saves and rewrites meanwhile. Two replicas, one of which comes half-way."""
    node = place.node
    replicas = [place.replica("early", node)]
    await_that(lambda: linked(replicas[0]))
    tags = ["{%d}" % tag for tag in range(6)] if place.clustered else ["k", "l", "m"]
    streams = [Stream(chance, tags, timed) for _ in range(CLIENTS)]
    with node.client() as saver:
        while len(players.history) < commands:
            number = chance.randrange(CLIENTS)
            players.play(number, streams[number], chance.choice((1, 5, 30, 80)))
            if chance.random() < 0.01:
                saver.send(chance.choice(("BGREWRITEAOF", "BGSAVE")))  # refused while one is running
            if chance.random() < 0.01 and len(players.history) < 0.9 * commands:
                players.say("FLUSHALL")
            if len(replicas) == 1 and len(players.history) > commands / 2:
                replicas.append(place.replica("late", node))
    # All types are there at the end, whatever chance has left.
    players.say("SADD", tags[0] + "set", "1", "text")
    players.say("RPUSH", tags[0] + "list", "1", "text")
    players.say("ZADD", tags[0] + "scores", "1.5", "text")
    if timed:
        players.say("DEL", tags[0] + "a")
        players.say("HSETEX", tags[0] + "a", "PXAT", streams[0].later, "FIELDS", 2, "f1", "v", "f2", "v")
    players.close()
    return replicas


def check_copies(place, replicas, expected, timed=False):
    """The node, its replicas and its dump.rdb, and last what is there after it was killed."""
    node = place.node
    assert contents(node.port, timed) == expected
    for replica in replicas:
        await_that(lambda: linked(replica), lambda: replica.log_text()[-3000:])
        caught_up(node, replica)
        assert contents(replica.port, timed) == expected, "a replica"
    await_that(lambda: node.call("SAVE") == b"OK")
    assert contents(place.primary("loaded", node.folder / "dump.rdb").port, timed) == expected, "out of a dump.rdb"
    node.kill()
    place.serve(node)
    assert contents(node.port, timed) == expected, "out of the log"


@pytest.mark.core
def test_all_answer_and_hold_the_same(place, tmp_path):
    chance = random.Random("%s %d" % (place.directives, SEED))
    print("MODEL_SEED=%d" % SEED)
    place.node = place.primary("node")
    beside = {"cluster-enabled": "no", **SMALL}
    with servers.Server("redis-server", tmp_path / "redis", 0, beside, redis=True) as peer:
        players = Players({"skein": place.node.port, "redis-server": peer.port}, chance.choice((2, 3)))
        replicas = play(place, players, chance, COMMANDS)
        assert players.kept > players.given_up > 0
        expected = players.store.contents()
        assert {type(value) for value, _, _ in expected.values()} == set(plain_store.TYPES)
        assert contents(peer.port) == expected
        peer.call("SAVE")
        assert contents(place.primary("from-redis", tmp_path / "redis" / "dump.rdb").port) == expected
    check_copies(place, replicas, expected)
    shutil.copy(place.node.folder / "dump.rdb", tmp_path)
    with servers.Server("redis-server", tmp_path, 0, beside, redis=True, keep=True) as peer:
        assert contents(peer.port) == expected, "out of a dump.rdb, redis-server"


def test_fields_end_everywhere_when_they_end_at_the_primary(place):
    chance = random.Random("%s %d timed" % (place.directives, SEED))
    print("MODEL_SEED=%d" % SEED)
    place.node = place.primary("node")
    players = Players({"skein": place.node.port}, chance.choice((2, 3)))
    replicas = play(place, players, chance, COMMANDS // 2, timed=True)
    expected = players.store.contents()
    assert sum(len(ends) for _, _, ends in expected.values()) >= 2
    check_copies(place, replicas, expected, timed=True)
