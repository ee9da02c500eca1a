"""For tests of Skein as a replica of Redis or Valkey: primaries, random writes, and a comparison of all data."""

import random
import shutil
import sys
from typing import Any, Callable, Sequence

import peers
import resp
from support import harness
from support.replicas import linked, replication
from support.waits import await_that

sys.path.append(str(harness.ROOT / "tests" / "compat"))

import random_bits  # noqa: E402
import random_commands  # noqa: E402

MakeNode = Callable[..., harness.Node]
BINARIES: dict[str, Callable[[], str | None]] = {
    "redis-7.0": lambda: shutil.which("redis-server"), "redis-8.8": peers.redis, "valkey-9.1": peers.valkey}
LIBRARY = "#!lua name=%s\nredis.register_function('%s_push', function(keys) redis.call('RPUSH', keys[1], %d) end)"
SCRIPT = "redis.call('SET', KEYS[1], redis.call('TIME')[2]) return redis.call('SPOP', KEYS[2])"

# Commands whose outcome depends on chance or time, which a primary propagates in another form, and short TTLs.
REWRITTEN = """
6 SADD s member member member member; 2 SPOP s; SPOP s 3; 4 XADD x * field v; XADD x MAXLEN ~ 2 * field v;
XTRIM x MINID ~ id LIMIT 5; 3 SET k v PX 3; PSETEX k 1 v; PEXPIRE key 2; GETEX k PX 2; SET k EX XX; 3 APPEND k v;
BLPOP l 0.001; BLMOVE l l side side 0.001; BZPOPMIN z 0.001; BLMPOP 0.001 1 l LEFT; BZMPOP 0.001 1 z MAX COUNT 2;
2 HPEXPIRE h 2 FIELDS 2 field field; HSETEX h PX 3 FIELDS 1 field v; HSETEX h EX fieldsecs FIELDS 1 field v;
HSETEX h FNX KEEPTTL FIELDS 1 field v; HGETEX h PX 2 FIELDS 1 field; 3 HINCRBY h field 1; HINCRBYFLOAT h field 0.1;
MSETEX 2 k v k v PX millis; DELEX k IFNE v; DELIFEQ k v; SET k v IFEQ v; INCREX k BYINT 2 EX secs; PUBLISH k v;
SORT s BY NOSORT STORE l
"""


def start_primary(make_node: MakeNode, kind: str = "redis-8.8", **directives: Any) -> harness.Node:
    return make_node(binary=BINARIES[kind](), **{"cluster_enabled": "no", "repl_diskless_sync_delay": 0,
                                                 "enable_debug_command": "yes", **directives}).start()


def start_replica(make_node: MakeNode, **directives: Any) -> harness.Node:
    return make_node(**{"cluster_enabled": "no", **directives}).start()


def attach(replica: harness.Node, port: int) -> None:
    assert replica.call("REPLICAOF", "127.0.0.1", port) == b"OK"
    await_that(lambda: linked(replica) and replication(replica)["master_port"] == str(port),
               lambda: "no link: %s\n%s" % (replication(replica), replica.log_text()[-2000:]))


def await_offset(primary: harness.Node, replica: harness.Node) -> None:
    """Until the replica has applied what the primary has executed by now."""
    offset = int(replication(primary)["master_repl_offset"])

    def reached() -> bool:
        state = replication(replica)
        assert state.get("replication_stopped") != "1", state["flow0_error"]
        return state["master_link_status"] == "up" and int(state["master_repl_offset"]) >= offset

    await_that(reached, lambda: "not at %d: %s\n%s" % (offset, replication(replica), replica.log_text()[-2000:]))


def _known_difference(words: list[Any]) -> bool:
    if words[0] == "XGROUP":  # The count of entries read would overflow, and every replica rejects the result.
        return str(2**63 - 1) in words
    if {"ACKED", "MAXLEN"} <= {str(word).upper() for word in words}:  # It depends on the blocks of Redis's stream.
        return True
    # Bit commands also use these keys, and would expose the cached cardinality.
    return words[0] == "PFCOUNT" and str(words[1]).startswith("{t}g")


class Writes:
    """Seeded random writes of all types in several databases: valid and invalid, alone and in transactions."""

    def __init__(self, primary: harness.Node, seed: int) -> None:
        self.client = primary.client()
        self.chance = random.Random(seed)
        self.writing = {row[0].decode().upper() for row in self.client.call("COMMAND") if b"write" in row[2]}
        self.writing |= {"SELECT", "XGROUP", "PUBLISH", "PFCOUNT"}
        self.plain = [random_commands.Generator(self.chance)] * 4 + [random_commands.Generator(self.chance, REWRITTEN)]
        self.bits = [random_bits.Generator(self.chance, templates) for templates in (
            random_bits.BITMAPS, random_bits.HYPERLOGLOGS, random_bits.POSITIONS)]
        self.groups = random_commands.Generator(self.chance, random_commands.REDIS_GROUP_TEMPLATES, "g")

    def close(self) -> None:
        self.client.close()

    def _special(self) -> list[Any]:
        name = "lib%d" % self.chance.randrange(3)
        choices: list[list[Any]] = [
            ["FUNCTION", "LOAD", "REPLACE", LIBRARY % (name, name, self.chance.randrange(100))],
            ["FUNCTION", "DELETE", name], ["FCALL", name + "_push", 1, "{s}l0"], ["EVAL", SCRIPT, 2, "{s}k0", "{s}s0"]]
        return self.chance.choice(choices)

    def _command(self, groups: bool) -> list[Any]:
        while True:
            pick = self.chance.random()
            if pick < 0.01:
                return self._special()
            if pick < 0.15:
                words = self.chance.choice(self.bits).command()
            else:
                words = (self.groups if groups and pick < 0.35 else self.chance.choice(self.plain)).command()
            if str(words[0]).upper() in self.writing and not _known_difference(words):
                return words

    def run(self, count: int, groups: bool = True) -> None:
        for _ in range(count // 10):
            batch = [self._command(groups) for _ in range(10)]
            self.client.pipeline([["MULTI"], *batch, ["EXEC"]] if self.chance.random() < 0.2 else batch)


def _mapping(flat: list[Any]) -> dict[Any, Any]:
    return dict(zip(flat[::2], flat[1::2]))


def _stream(client: resp.Client, key: bytes) -> Any:
    """Without the times at which a replica saw its consumers, and the counters that Redis estimates."""
    info = _mapping(client.call("XINFO", "STREAM", key, "FULL", "COUNT", 0))
    groups = [(group[b"name"], group[b"last-delivered-id"], group[b"pending"],
               [_mapping(consumer)[b"name"] for consumer in group[b"consumers"]])
              for group in map(_mapping, info[b"groups"])]
    return [info[name] for name in (b"entries", b"last-generated-id", b"entries-added")], groups


def _hash(client: resp.Client, key: bytes) -> Any:
    fields = _mapping(client.call("HGETALL", key))
    times = client.pipeline([["HPEXPIRETIME", key, "FIELDS", len(fields), *fields]])[0]
    if isinstance(times, resp.Error):  # Redis 7.0
        times = [-1] * len(fields)
    return {field: (value, time) for (field, value), time in zip(fields.items(), times)}


def _string(client: resp.Client, key: bytes) -> Any:
    value = client.call("GET", key)
    # Without the cached cardinality of a HyperLogLog.
    return value[:8] + value[16:] if value and value.startswith(b"HYLL") else value


READERS: dict[bytes, Callable[[resp.Client, bytes], Any]] = {
    b"none": lambda client, key: None, b"string": _string, b"hash": _hash, b"stream": _stream,
    b"list": lambda client, key: client.call("LRANGE", key, 0, -1),
    b"set": lambda client, key: set(client.call("SMEMBERS", key)),
    b"zset": lambda client, key: {member: float(score) for member, score in _mapping(
        client.call("ZRANGE", key, 0, -1, "WITHSCORES")).items()}}


def everything(node: harness.Node) -> dict[Any, Any]:
    """All keys with their values and expiration times, and all function libraries."""
    with node.client() as client:
        found: dict[Any, Any] = {library[b"library_name"]: library[b"library_code"]
                                 for library in map(_mapping, client.call("FUNCTION", "LIST", "WITHCODE"))}
        for name in resp.fields(client.call("INFO", "keyspace")):
            client.call("SELECT", name[2:])
            found[name] = client.call("DBSIZE")
            for key in client.call("KEYS", "*"):
                found[name, key] = READERS[client.call("TYPE", key)](client, key), client.call("PEXPIRETIME", key)
    return found


def differences(references: Sequence[harness.Node], node: harness.Node) -> dict[Any, list[Any]]:
    """What the node holds that none of the references agrees with: their values, then its own."""
    held = [everything(each) for each in (*references, node)]
    values = {key: [each.get(key) for each in held] for key in set().union(*held)}

    def accepted(found: list[Any]) -> list[Any]:
        is_hash = isinstance(found[0], tuple) and isinstance(found[0][0], dict)
        return found[:1] if is_hash else found[:-1]

    return {key: found for key, found in values.items() if found[-1] not in accepted(found)}


def await_same(primary: harness.Node, node: harness.Node, its_replica: harness.Node | None = None) -> None:
    """Keys may still be expiring, so this allows for more than one look.

    With `its_replica`, a key may be as on either, because a primary does not propagate every change of a stream.
    Hashes must be as on the primary: a replica of Redis 8.8 that lags loses fields whose TTL was removed in time.
    """
    references = [primary] if its_replica is None else [primary, its_replica]
    await_that(lambda: not differences(references, node),
               lambda: "\n".join("%.1500r" % each for key, found in list(differences(references, node).items())[:3]
                                 for each in ([key], *([value] for value in found))))
