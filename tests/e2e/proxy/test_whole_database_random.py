"""In a whole database, random commands get the replies of a standalone node. SKEIN_SEED repeats a run."""

import contextlib
import random
import re
import sys
from collections.abc import Sequence
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, migrations, proxies, random_writes, replicas, retention, whole_access
from support.waits import await_that

sys.path.append(str(harness.ROOT / "tests" / "compat"))
import random_bits  # noqa: E402
import random_commands  # noqa: E402
import random_scripts  # noqa: E402
import transcript  # noqa: E402

pytestmark = [skein_only, pytest.mark.slow]
Command = Sequence[Any]

STEPS = 250  # through each entry node
# These concern a node, a connection or another database.
LEFT_OUT = re.compile(r"(ACL|ASKING|AUTH|CLIENT|CLUSTER|COMMAND|CONFIG|DEBUG|HELLO|INFO|MEMORY|MOVE|PFDEBUG|PFSELFTEST|"
                      r"READONLY|READWRITE|RESTORE-ASKING|SELECT|SHUTDOWN|SLOWLOG|SWAPDB|WAIT|COPY .* DB)\b", re.I)
BLOCKING = """
BLPOP l l 0.001; BRPOP l l 0.001; BLMOVE l l side side 0.001; BRPOPLPUSH l l 0.001; BLMPOP 0.001 2 l l side;
BZPOPMIN z z 0.001; BZPOPMAX z z 0.001; BZMPOP 0.001 2 z z MIN; XREAD BLOCK 1 STREAMS x x id id
"""
# Each blocking command, and a write that wakes it up.
WAKE_UPS = [
    ("BLPOP first second 0", "RPUSH second a b"), ("BRPOP first second 0", "RPUSH first a b"),
    ("BLMOVE first second LEFT RIGHT 0", "RPUSH first a b"), ("BRPOPLPUSH second first 0", "RPUSH second a"),
    ("BLMPOP 0 2 first second RIGHT COUNT 2", "RPUSH second a b c"), ("BZPOPMIN first second 0", "ZADD second 1 a 2 b"),
    ("BZMPOP 0 2 first second MAX", "ZADD first 1 a 2 b"),
    ("XREAD BLOCK 0 STREAMS first second $ $", "XADD second 1-1 f v")]
SCAN_ALL = ["SCAN", 0, "COUNT", 100000]
# These scripts find their keys themselves. ARGV[1] is a pattern.
KEYSPACE_SCRIPTS = [
    "local keys = redis.call('KEYS', ARGV[1]) table.sort(keys) return {keys, redis.call('DBSIZE')}",
    """local cursor, deleted = '0', 0
       repeat
         local page = redis.call('SCAN', cursor, 'MATCH', ARGV[1], 'COUNT', 7)
         cursor = page[1]
         for _, key in ipairs(page[2]) do deleted = deleted + redis.call('DEL', key) end
       until cursor == '0'
       return deleted""",
    "local job = 'job:' .. redis.call('INCR', 'jobs') % 9 redis.call('HSET', job, 'data', ARGV[1]) return job"]


def untagged(word: Any) -> Any:
    """Removes the generators' hash tag, so that the names of a command's keys hash to different slots."""
    return re.sub(r"^\{(.)\}", r"\1:", word) if isinstance(word, str) else word


def canonical(command: Command, raw: bytes) -> Any:
    if command == SCAN_ALL and raw.startswith(b"*"):
        return sorted(transcript.parse(raw)[1])
    return transcript.canonical(command, raw)


class Twins:
    """A connection to the whole database and one to the standalone node, which must give the same replies."""

    def __init__(self, entry: harness.Node, standalone: harness.Node, protocol: int) -> None:
        self.clients = [whole_access.connect(entry, protocol), standalone.client()]
        self.clients[1].pipeline([["HELLO", protocol], ["SELECT", whole_access.NUMBER]])

    def close(self) -> None:
        for client in self.clients:
            client.close()

    def send(self, *commands: Command) -> None:
        for client in self.clients:
            client.send_raw(b"".join(resp.encode(*command) for command in commands))

    def receive(self, command: Command) -> bytes:
        found, expected = (client.raw_reply() for client in self.clients)
        assert canonical(command, found) == canonical(command, expected), command
        return found

    def run(self, *commands: Command) -> bytes:
        """Sends a pipeline, and returns its last reply."""
        self.send(*commands)
        return [self.receive(command) for command in commands][-1]

    def transaction(self, *commands: Command) -> Any:
        """Returns the reply to EXEC."""
        self.send(["MULTI"], *commands, ["EXEC"])
        for command in (["MULTI"], *commands):
            self.receive(command)
        raws = [client.raw_reply() for client in self.clients]
        found, expected = (list(map(canonical, commands, transcript.elements_of(raw)[1]))
                           if raw.startswith(b"*%d\r\n" % len(commands)) else raw for raw in raws)
        assert found == expected, commands
        return None if found in (b"*-1\r\n", b"_\r\n") else found


class Workload:
    """`other` connects through another entry node than `own`. `primaries` are the two nodes that run the commands."""

    def __init__(self, chance: random.Random, own: Twins, other: Twins, primaries: list[harness.Node],
                 generators: list[Any]) -> None:
        self._chance, self._own, self._other = chance, own, other
        self._primaries, self._generators = primaries, generators
        self.outcomes: set[str] = set()

    def run(self, count: int) -> None:
        steps = [self._pipeline, self._transaction, self._sort, self._script, self._keyspace_script, self._wake_up]
        for step in self._chance.choices(steps, (8, 6, 2, 4, 1, 1), k=count):
            step()

    def flush(self) -> None:
        replies = self._own.transaction(["DBSIZE"], ["FLUSHDB"], ["MSET", "a", 1, "b", 2], SCAN_ALL, ["KEYS", "*"])
        assert replies[3] == [b"a", b"b"]

    def _commands(self, most: int) -> list[Command]:
        commands: list[Command] = []
        count = self._chance.randint(1, most)
        while len(commands) < count:
            command = list(map(untagged, self._chance.choice(self._generators).command()))
            if not LEFT_OUT.match(" ".join(map(str, command))):
                commands.append(command)
        return commands

    def _pipeline(self) -> None:
        self._own.run(*self._commands(40))

    def _transaction(self) -> None:
        chance = self._chance
        if chance.random() < 0.6:
            self._own.run(["WATCH", *("t:k%d" % number for number in chance.sample(range(8), 3))])
            self._other.run(*self._commands(3), ["SET", "t:k%d" % chance.randrange(8), chance.randrange(50)])
        commands = self._commands(5) + chance.choices([["KEYS", "*"], ["DBSIZE"], SCAN_ALL, ["FLUSHDB"]],
                                                      (15, 15, 15, 1), k=chance.randrange(3))
        chance.shuffle(commands)
        reply = self._own.transaction(*commands)
        self.outcomes.add("conflict" if reply is None else "committed" if isinstance(reply, list) else "discarded")

    def _sort(self) -> None:
        chance = self._chance
        ids = chance.sample(range(8), 5)
        options = [*chance.choice(([], ["BY", "weight:*"], ["BY", "row:*->rank"], ["BY", "nosort"])),
                   *chance.choice(([], ["GET", "t:k*"], ["GET", "#", "GET", "row:*->rank"])),
                   *chance.choice(([], ["DESC"], ["LIMIT", 1, 3]))]
        reply = self._own.run(
            ["DEL", "ids"], ["RPUSH", "ids", *ids], ["SET", "weight:%d" % ids[0], chance.randrange(99)],
            ["HSET", "row:%d" % ids[1], "rank", chance.randrange(99)], ["SORT", "ids", *options, "STORE", "t:l0"],
            ["LRANGE", "t:l0", 0, -1], [chance.choice(("SORT", "SORT_RO")), "ids", *options])
        assert len(transcript.parse(reply)) >= 3

    def _call(self, twins: Twins, body: str, keys: Sequence[str], *arguments: Any) -> None:
        """Runs Lua code in a random one of the ways to do so."""
        way = self._chance.choice(("script", "shebang", "cached script", "function"))
        call = ["EVAL", "#!lua\n" + body if way == "shebang" else body]
        if way == "cached script":
            call = ["EVALSHA", transcript.parse(twins.run(["SCRIPT", "LOAD", body]))]
        elif way == "function":
            twins.run(["FUNCTION", "LOAD", "REPLACE",
                       "#!lua name=l\nredis.register_function('f', function(KEYS, ARGV)\n%s\nend)" % body])
            call = ["FCALL", "f"]
        command = [*call, len(keys), *keys, *arguments]
        reply = twins.transaction(command)[0] if self._chance.random() < 0.2 else twins.run(command)
        if not reply.startswith(b"-"):
            self.outcomes.add(way)

    def _script(self) -> None:
        """The script declares none, one or all of its keys, and computes the others."""
        keys = list(map(untagged, random_scripts.KEYS))
        computed = ", ".join("KEYS[%d] or ARGV[2] .. '%s'" % (index, key.removeprefix("t:"))
                             for index, key in enumerate(keys, 1))
        self._call(self._own, "local KEYS = {%s}\n%s" % (computed, random_scripts.script(self._chance)),
                   keys[:self._chance.choice((0, 1, len(keys)))], self._chance.randrange(99), "t:")

    def _keyspace_script(self) -> None:
        self._call(self._own, self._chance.choice(KEYSPACE_SCRIPTS), [], "*%d" % self._chance.randrange(8))

    def _wake_up(self) -> None:
        pop, push = map(str.split, self._chance.choice(WAKE_UPS))
        self._own.run(["DEL", "first", "second"])
        self._own.send(pop)
        for node in self._primaries:
            await_that(lambda: int(node.info("clients")["blocked_clients"]), "%s does not block" % pop)
        if self._chance.random() < 0.5:
            self._other.run(push)
        else:
            self._call(self._other, "return redis.call(unpack(ARGV))", [], *push)
        self._own.receive(pop)
        self.outcomes.add("woken")


def generators_of(chance: random.Random) -> list[Any]:
    return [*[random_commands.Generator(chance, tags="t")] * 24, random_commands.Generator(chance, BLOCKING, "t"),
            *[random_commands.Generator(chance, random_commands.REDIS_GROUP_TEMPLATES, "g")] * 4,
            *(random_bits.Generator(chance, templates)
              for templates in (random_bits.BITMAPS, random_bits.HYPERLOGLOGS, random_bits.POSITIONS))]


def contents(node: harness.Node, client: resp.Client) -> dict[bytes, bytes]:
    """The data without the exact times, which differ between servers that ran the same commands."""
    session = transcript.Session(node, client)
    return {key: session.contents(key) for key in session.keys("COUNT", 7)}


def copy_of(node: harness.Node) -> dict[bytes, Any]:
    with whole_access.connect_to_copy(node) as client:
        return random_writes.selected_keys(client)


@pytest.mark.parametrize("protocol", [2, 3])
def test_replies_and_copies_equal_those_of_a_standalone_node(make_node: proxies.MakeNode, protocol: int) -> None:
    print("SKEIN_SEED=%d" % random_writes.SEED)
    chance = random.Random(random_writes.SEED + protocol)
    generators, outcomes = generators_of(chance), set()
    nodes = proxies.form(make_node, replica_of=[1], storage_shards=4, cluster_databases=1, appendonly="yes")
    stranger, primary, _, replica = nodes
    standalone = make_node(cluster_enabled="no", storage_shards=1).start()
    whole_access.make_whole(stranger)
    # Database 0 has keys with the same names, and one in the same slot.
    cache = sorted([*map(untagged, random_commands.KEYS), *migrations.tags_of([whole_access.SLOT])])
    with proxies.connect(stranger) as client:
        client.call("MSET", *(word for key in cache for word in (key, "cached")))

    for entry, other_entry in ((stranger, primary), (primary, replica), (replica, stranger)):
        with (contextlib.closing(Twins(entry, standalone, protocol)) as own,
              contextlib.closing(Twins(other_entry, standalone, protocol)) as other):
            workload = Workload(chance, own, other, [primary, standalone], generators)
            workload.flush()
            workload.run(STEPS)
            while transcript.parse(own.run(["DBSIZE"])) < 30:  # A recent FLUSHDB has left too little to compare.
                workload.run(10)
            outcomes |= workload.outcomes
            assert contents(entry, own.clients[0]) == contents(standalone, own.clients[1])
        replicas.caught_up(primary, replica)
        expected = copy_of(primary)
        assert copy_of(replica) == expected and len(expected) >= 30
    assert outcomes >= {"committed", "conflict", "script", "shebang", "cached script", "function", "woken"}

    replica.kill()  # Otherwise it could take over, and the primary would copy its data.
    for source in ("log records", "a rewritten AOF"):
        if source == "a rewritten AOF":
            retention.rewrite(primary)
        primary.kill()
        primary.start()
        assert await_that(lambda: copy_of(primary)) == expected, "after loading " + source
    clusters.await_whole([*nodes[:3], replica.start()])
    newcomer = clusters.join(nodes, make_node(cluster_secret=proxies.SECRET, storage_shards=4), primary)
    for node in (replica, newcomer):
        replicas.caught_up(primary, node)
        assert await_that(lambda: copy_of(node)) == expected
    with proxies.connect(stranger) as client:
        assert client.call("MGET", *cache) == [b"cached"] * len(cache) and client.call("DBSIZE") == len(cache)
