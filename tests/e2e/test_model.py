"""Random commands on all types, transactions among them: a node answers as a simple model does, and as
redis-server, as far as that knows them. What it then holds is the same after a SIGKILL, on replicas, and out of a
dump.rdb, in both directions.

MODEL_COMMANDS=1000000 makes it longer; then, or with MODEL_SEED=N, it draws other commands. A failure names its seed.
"""

import os
import random
import shutil
import time

import pytest

import collection_commands
import harness
import plain_collections
import plain_store
import resp
import servers
from conftest import skein_only
from replicas import await_that, caught_up, linked

pytestmark = skein_only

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


class Stream:
    """Random commands of one client. It stays with one hash tag while it watches or is in a transaction: several shards
    keep a transaction to one slot."""

    def __init__(self, chance, tags, timed):
        self.chance, self.tags, self.tag = chance, tags, None
        self.timed = timed  # fields end by themselves, too
        self.later = (int(time.time()) + 100000) * 1000

    def begin(self):
        self.tag = self.chance.choice(self.tags)

    def key(self, letters="abcde"):
        return "%s%s" % (self.tag, self.chance.choice(letters))

    def any_key(self):
        return self.key("abcdefghijk")

    def field(self):
        return "f%d" % min(self.chance.randrange(12), self.chance.randrange(40))

    def value(self):
        pick = self.chance.random()
        if pick < 0.5:
            return str(self.chance.randrange(-99, 100))
        return ("text" if pick < 0.7 else "", "x" * self.chance.choice((1, 20, 21, 300)), b"\0\xff\r\n")[int(pick * 3)]

    def by(self):
        return self.chance.choice((1, -1, 7, 7, 2**63 - 1, -2**63))

    def end(self):
        return self.chance.choice((1, self.later, self.later + self.chance.randrange(10**9)))

    def set_options(self):
        choice = self.chance.choice
        return choice(([], [], ["KEEPTTL"], ["PXAT", self.end() + self.later])) + choice(([], [], ["NX"], ["XX"])) + \
            choice(([], [], ["get"]))

    def many_fields(self):
        """Enough to make a hash large, or small again."""
        fields = ["g%d" % self.chance.randrange(1500) for _ in range(300)]
        if self.chance.random() < 0.5:
            return ["HDEL", self.key(), *fields]
        return ["HSET", self.key(), *(word for field in fields for word in (field, self.value()))]

    def field_command(self):
        """One of those by which fields end."""
        choice = self.chance.choice
        fields = self.chance.sample(["f%d" % i for i in range(12)], choice((1, 1, 4)))
        named = ["FIELDS", len(fields), *fields]
        pairs = ["FIELDS", len(fields), *(word for field in fields for word in (field, self.value()))]
        end = self.chance.choice((self.end(), self.later, self.later + 1))
        ends = ["PXAT", end]
        return choice((
            lambda: ["HPEXPIREAT", self.key(), end, *choice(([], ["NX"], ["XX"], ["GT"], ["LT"])), *named],
            lambda: ["HPEXPIRETIME", self.key(), *named],
            lambda: ["HPERSIST", self.key(), *named],
            lambda: ["HGETDEL", self.key(), *named],
            lambda: ["HGETEX", self.key(), *choice(([], ends, ["PERSIST"])), *named],
            lambda: ["HSETEX", self.key(), *choice(([], [], ["FNX"], ["FXX"])), *choice((ends, ends, ["KEEPTTL"])),
                     *pairs],
        ))()

    def command(self):
        pick = self.chance.random()
        if pick < 0.005:
            return self.many_fields()
        if self.timed and pick < 0.3:
            return self.field_command()
        if pick > 0.5:
            return collection_commands.any_command(self.chance, self.key)
        choice = self.chance.choice
        key, any_key, field, value = self.key, self.any_key, self.field, self.value
        pairs = [word for _ in range(choice((1, 1, 2, 9))) for word in (field(), value())]
        return choice((
            lambda: ["SET", key(), value(), *self.set_options()],
            lambda: ["GET", key()],
            lambda: ["GETDEL", key()],
            lambda: ["APPEND", key(), value()],
            lambda: ["SETRANGE", key(), choice((0, 3, 100)), value()],
            lambda: ["STRLEN", key()],
            lambda: ["MSET", key(), value(), key(), value()],
            lambda: ["MGET", key(), key(), key()],
            lambda: ["INCRBY", key(), self.by()],
            lambda: [choice(("DEL", "UNLINK")), *(any_key() for _ in range(choice((1, 1, 3))))],
            lambda: ["EXISTS", any_key(), any_key()],
            lambda: ["TYPE", any_key()],
            lambda: ["RENAME", any_key(), any_key()],
            lambda: ["COPY", any_key(), any_key(), *choice(([], ["REPLACE"]))],
            lambda: ["PEXPIREAT", any_key(), self.end()],
            lambda: ["PEXPIRETIME", any_key()],
            lambda: ["PERSIST", any_key()],
            lambda: ["HSET", key(), *pairs],
            lambda: ["HSET", key(), *pairs],
            lambda: ["HSET", key(), *pairs],
            lambda: ["hmset", key(), *pairs],
            lambda: ["HSETNX", key(), field(), value()],
            lambda: ["HGET", key(), field()],
            lambda: ["HMGET", key(), field(), field()],
            lambda: ["HGETALL", key()],
            lambda: ["HKEYS", key()],
            lambda: ["HVALS", key()],
            lambda: ["HLEN", key()],
            lambda: ["HEXISTS", key(), field()],
            lambda: ["HSTRLEN", key(), field()],
            lambda: ["HDEL", key(), *(field() for _ in range(choice((1, 3, 30))))],
            lambda: ["HINCRBY", key(), field(), self.by()],
            # A fraction added to a large integer would be rounded differently on arm64.
            lambda: ["HINCRBYFLOAT", key(), *choice((("sum", "0.5"), ("sum", "-1.25"), (field(), "3")))],
        ))()

    def next(self, session):
        """The next command of a client in this state."""
        pick = self.chance.random()
        if session.free:
            self.begin()
            watch = ["WATCH", self.any_key(), self.any_key()]
            return ["MULTI"] if pick < 0.1 else watch if pick < 0.15 else self.command()
        if session.queue is None:  # it watches
            return ["MULTI"] if pick < 0.6 else ["UNWATCH"] if pick < 0.65 else self.command()
        return (["EXEC"] if pick < 0.2 else ["DISCARD"] if pick < 0.21 else ["GET"] if pick < 0.22 else
                ["MULTI"] if pick < 0.23 else ["WATCH", "k"] if pick < 0.24 else ["UNWATCH"] if pick < 0.25 else
                self.command())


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
        harness.meet(node, of)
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
