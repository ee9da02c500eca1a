"""JSON commands: recorded replies, paths, large documents, limits and clients.

test_module_types.py covers what JSON has in common with other types.
"""

import json
import os
import random
import runpy
import shlex
import shutil
import socket
import types
from typing import Any, Callable, Iterator

import pytest
import redis

import resp
from conftest import skein_only
from support import clusters, harness
from support.memory_use import peak
from support.replicas import caught_up, follow, replication
from support.scripted_primary import full_sync, scripted_link
from support.shared_state import SHARED
from support.sync_stream import ask, read_bulk, read_change
from support.waits import await_that

# Not imported, because ops/chaos has a module of the same name.
record = types.SimpleNamespace(**runpy.run_path(str(harness.ROOT / "tests" / "compat" / "record.py")))

pytestmark = skein_only
RECORDINGS = harness.ROOT / "tests" / "compat" / "modules"
MakeNode = Callable[..., harness.Node]
# Recorded replies that are wrong, with Skein's reply and the reason.
KNOWN_DIFFERENCES = {
    r"$21\r\n1.8446744073709552e19\r\n": (r"$20\r\n18446744073709551616\r\n", "Redis rounds 2^64"),
    r"*2\r\n$2\r\n{}\r\n$3\r\n[3]\r\n": (r"*2\r\n$2\r\n[]\r\n$3\r\n[3]\r\n", "the cjson of Redis turns [] into {}")}
LONG_NUMBERS = [b"123456789012345678901", b"-9223372036854775809", b"18446744073709551615", b"1" + b"0" * 100,
                b"0.1234567890123456789012", b"9007199254740993.0", b"1e-400"]


def text(value: Any) -> bytes:
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False).encode()


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[harness.Node]:
    with harness.Node(tmp_path_factory.mktemp("primary"), cluster_enabled="no") as primary:
        yield primary


@pytest.fixture(scope="module")
def replica(node: harness.Node, tmp_path_factory: pytest.TempPathFactory) -> Iterator[harness.Node]:
    with harness.Node(tmp_path_factory.mktemp("replica"), cluster_enabled="no") as server:
        follow(server, node)
        yield server


@pytest.fixture
def client(node: harness.Node, replica: harness.Node) -> Iterator[resp.Client]:
    """After the test, the replica must have the same documents."""
    with node.client(timeout=300) as connection:
        connection.call("FLUSHALL")
        yield connection
    caught_up(node, replica)
    keys = node.call("KEYS", "*")
    assert sorted(replica.call("KEYS", "*")) == sorted(keys)
    assert [key for key in keys if replica.call("JSON.MGET", key, "$") != node.call("JSON.MGET", key, "$")] == []


@pytest.mark.core
@pytest.mark.parametrize("name", ["json", "json-resp3", "json-edges", "json-errors"])
def test_recorded_replies(client: resp.Client, name: str) -> None:
    lines = (RECORDINGS / (name + ".txt")).read_text().splitlines()
    differences = []
    for number, (line, expected) in enumerate(zip(lines, lines[1:]), 1):
        if line.startswith("! resp"):
            client.call("HELLO", line.split()[2])
        elif line.startswith("> "):
            client.send(*record.split_words(line[2:]))
            reply = record.escape(client.raw_reply())
            expected = KNOWN_DIFFERENCES.get(expected, [expected])[0]
            if reply != expected and not (name == "json-errors" and reply[0] == expected[0] == "-"):
                differences.append("%d: %s\n  got  %s\n  want %s" % (number, line, reply, expected))
    assert not differences, "\n".join(differences[:20])


@pytest.mark.parametrize("vendor", ["redis-8.8", "valkey-9.1"])
def test_files_of_the_vendors(make_node: MakeNode, vendor: str) -> None:
    server = make_node(cluster_enabled="no")
    server.folder.mkdir(exist_ok=True)
    shutil.copy(RECORDINGS / vendor / "dump.rdb", server.folder)
    server.start()
    rows = [line.split(b"\t") for line in (RECORDINGS / vendor / "expected.tsv").read_bytes().splitlines()]
    expected = {key: content for key, kind, _, content in rows if kind == b"ReJSON-RL"}
    assert {key: server.call("JSON.GET", key) for key in expected} == expected


@pytest.mark.parametrize("vendor", ["redis-8.8", "valkey-9.1"])
def test_replayed_commands_treat_ttls_as_their_source_did(make_node: MakeNode, vendor: str) -> None:
    valkey, rdb = vendor.startswith("valkey"), (RECORDINGS / vendor / "dump.rdb").read_bytes()
    lines = ["JSON.MSET a $ {} b $ {} c $ {}", *("EXPIREAT %s 4102444800" % key for key in "abc"),
             "json.set a . 1", "JSON.MSET c $.x 1 b $ 1", "JSON.DEL c $[?(@==2)]", "JSON.DEL c $[?(@==3)]",
             "SET end 1"]
    commands = b"".join(resp.encode(*line.split()) for line in lines)
    loader, follower = make_node(cluster_enabled="no", appendonly="yes"), make_node(cluster_enabled="no").start()
    loader.folder.mkdir(exist_ok=True)
    (loader.folder / "appendonly.aof").write_bytes(rdb + commands)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        follower.call("REPLICAOF", *listener.getsockname())
        with scripted_link(listener, full_sync(rdb) + commands, valkey):
            await_that(lambda: follower.call("EXISTS", "end"))
    for server in (loader.start(), follower):
        assert [server.call("TTL", key) == -1 for key in "abc"] == [valkey, valkey, False]
        assert server.call("JSON.GET", "c") == b'{"x":1}' and "can differ" not in server.log_text()


@pytest.mark.slow
def test_commands_for_a_redis_replica_give_the_same_documents(make_node: MakeNode) -> None:
    """Another node plays the replica, because the peers have no modules."""
    source, copy = (make_node(cluster_enabled="no").start() for _ in range(2))
    lines = (RECORDINGS / "json.txt").read_text().splitlines()
    commands = [record.split_words(line[2:]) for line in lines if line.startswith("> JSON")]
    read = ["JSON.MGET", *("{t}j%d" % i for i in range(4)), "$"]
    with ask(source, "SYNC") as stream, source.client() as writer, copy.client() as replayer:
        read_bulk(stream)
        for command in commands:
            expected = writer.pipeline([command, ["SET", "{t}end", 1], read])[-1]
            for change in iter(lambda: read_change(stream), [b"SET", b"{t}end", b"1"]):
                replayer.call(*change)
            assert replayer.call(*read) == expected, command


def test_commands_for_a_redis_replica_do_not_outgrow_the_document(make_node: MakeNode) -> None:
    source, document = make_node(cluster_enabled="no").start(), text({"n" * 1000: {"a": [1] * 3000}})
    with ask(source, "SYNC") as stream:
        read_bulk(stream)
        for command in (["JSON.DEL", "k", "$.*.a[1:-1]"], ["JSON.NUMINCRBY", "k", "$.*.a[*]", "1"],
                        ["JSON.MERGE", "k", "$.*", json.dumps(dict.fromkeys(range(3000), 1))]):
            source.call("JSON.SET", "k", "$", document)
            source.call(*command)
            source.call("SET", "end", 1)
            changes = list(iter(lambda: read_change(stream), [b"SET", b"end", b"1"]))
            assert sum(len(resp.encode(*change)) for change in changes) < 100_000


def test_an_imported_command_may_nest_as_deeply_as_in_valkey(make_node: MakeNode) -> None:
    server, document = make_node(cluster_enabled="no", appendonly="yes"), b"[" * 128 + b"]" * 128
    server.folder.mkdir(exist_ok=True)
    (server.folder / "appendonly.aof").write_bytes(resp.encode("JSON.SET", "k", "$", document))
    assert server.start().call("JSON.GET", "k") == document


def test_example_in_the_manual(client: resp.Client) -> None:
    lines = (harness.ROOT / "docs" / "json.md").read_text().split("```")[1].splitlines()[1:]
    for command, reply in zip(lines[::2], lines[1::2], strict=True):
        assert client.call(*shlex.split(command)[1:]) == reply.encode()


def test_paths(client: resp.Client) -> None:
    rows = [{"n": 1, "s": "a1"}, {"n": 2.0, "s": "b c", "t": [1, {"x": 1, "y": 2}]}]
    client.call("JSON.SET", "k", "$", text({"r": rows, "q\"'\\\n": 1, "": 2, "$id": 3, "o": {"y": 2, "x": 1}}))
    for path, expected in {
        r"""$["q\"'\\\n"]""": [1], r"""$['q"\'\\\u000a']""": [1], "$['']": [2], "$id": 3, "$.$id": [3],
        "$.r.[ 1 , 0 ].n": [2, 1], "$.r[?@.n==2].s": ["b c"], "$.r[?(!@.t)].n": [1], "$.r[?(@.t[*] == $.o)].n": [2],
        r"$.r[?(@.s =~ '\d$')].n": [1], r"$.r[?(@.s =~ '\\d$')].n": [1], r"$.r[?(@.s =~ '\bc')].n": [2],
        "$.r[?(@.s =~ $.r[0].s)].n": [1], "$.r[4294967296]": [],
        "$.r[-99999999999999999999:99999999999999999999:99999999999999999999].n": [1],
    }.items():
        assert json.loads(client.call("JSON.GET", "k", path)) == expected, path


@pytest.mark.parametrize("padding", [0, 5000])
def test_matches_that_repeat_or_contain_each_other(client: resp.Client, padding: int) -> None:
    pad = "x" * padding
    cases: list[tuple[str, Any, Any]] = [
        ("NUMINCRBY k $.a[0,0] 2", b"[3,5]", [5, {"a": [2, pad]}]),
        ("ARRINSERT k $..a 0 0", [3, 3], [0, 1, {"a": [0, 2, pad]}]),
        ("ARRPOP k $['a','a','a'] 0", [b"1", text({"a": [2, pad]}), None], []),
        ("ARRTRIM k $..a 1 1", [1, 1], [{"a": [pad]}]),
        ("DEL k $.a..[1,1]", 1, [1]),
        ("SET k $..a 7", b"OK", 7),
        ('MERGE k $.a[1,1] {"a":null,"b":{"c":null}}', b"OK", [1, {"b": {}}]),
        ("MSET k $.a[1] {} k $.a[1].b 1 k $.a[1].b 2", b"OK", [1, {"b": 2}]),
        ('MSET k $.a 1 k $ {"a":0} k $.a [1] k $.a[0] 2', b"OK", [2]),
    ]
    for command, reply, result in cases:
        client.call("JSON.SET", "k", "$", text({"a": [1, {"a": [2, pad]}]}))
        assert client.call(*("JSON." + command).split()) == reply, command
        assert client.call("JSON.GET", "k") == text({"a": result}), command
        client.call("RENAME", "k", command)


def test_large_document_follows_a_model(client: resp.Client) -> None:
    draw = random.Random(1)
    array: list[Any] = list(range(5000))
    members: dict[str, Any] = {"m%d" % i: i for i in range(1000)}
    model: dict[str, Any] = {"array": array, "in": [{"object": members}], "string": ""}
    client.call("JSON.SET", "k", "$", json.dumps(model))
    for _ in range(200):
        string = 'é"]\n\\\x01' * draw.choice([0, 1, 2, 30, 400])
        value = draw.choice([string, [string, {}], {"a": string}, 0.5, True])
        index, name = draw.randrange(len(array) - 30), "m%d" % draw.randrange(1500)
        array.insert(index, value)
        assert client.call("JSON.ARRINSERT", "k", "array", index, json.dumps(value)) == len(array)
        assert client.call("JSON.ARRPOP", "k", "array", index // 2) == text(array.pop(index // 2))
        assert client.call("JSON.DEL", "k", "$.array[%d:%d:2]" % (index + 5, index + 25)) == 10
        del array[index + 5:index + 25:2]
        members[name] = value
        client.call("JSON.SET", "k", "$.in[0].object." + name, json.dumps(value))
        gone = draw.sample(list(members), 3)
        client.call("JSON.MERGE", "k", "$.in[0]", text({"object": dict.fromkeys(gone)}))
        for name in gone:
            del members[name]
        model["string"] += string
        assert client.call("JSON.STRAPPEND", "k", "string", json.dumps(string)) == len(model["string"].encode())
    assert client.call("JSON.GET", "k") == text(model)
    assert client.call("JSON.GET", "k", "INDENT", " ", "NEWLINE", "\n", "SPACE", " ").decode() == json.dumps(
        model, indent=1, ensure_ascii=False)
    assert client.call("JSON.RESP", "k", "string").decode() == model["string"]
    assert client.call("JSON.ARRINDEX", "k", "in", json.dumps(model["in"][0], sort_keys=True)) == 0


def test_small_changes_log_little(node: harness.Node, client: resp.Client) -> None:
    client.call("JSON.SET", "k", "$", text({"a": [1] * 50000, "o": dict.fromkeys(range(9000), 1), "s": "x" * 99999}))
    for command in ["SET k $.o.5 2", "SET k $.o.new 2", "DEL k $.o.7", "NUMINCRBY k $.a[9] 1", "ARRINSERT k $.a 99 0",
                    'STRAPPEND k $.s "y"', 'MERGE k $ {"o":{"1":null,"2":3}}', "DEL k $.a[100:9000]",
                    "ARRTRIM k $.a 5000 30000", "CLEAR k $.o"]:
        before = int(replication(node)["master_repl_offset"])
        client.call(*("JSON." + command).split())
        assert 0 < int(replication(node)["master_repl_offset"]) - before < 300, command


def test_failed_commands_change_nothing(client: resp.Client) -> None:
    document = text({"n": [1, 2 ** 63 - 1, 1], "a": [[1], [], [1]], "w": [0] * 2000, "s": "x",
                     "d": json.loads("[" * 126 + "]" * 126)})
    client.call("JSON.SET", "k", "$", document)
    for command, error in [
        ("NUMINCRBY k $.n[*] 1", "overflow"), ("NUMPOWBY k $.n[*] 2", "overflow"),
        ("ARRINSERT k $.a[*] 1 0", "out of bounds"), ("ARRAPPEND k $.n 1 {", "invalid JSON"),
        ("MSET {k}new $ 1 k $.s 1 k $.n[7] 1", "out of range"), ("SET k $ [1e9] FPHA FP16", "out of range"),
        ("ARRAPPEND k $.d..* []", "127 levels"), ("SET k $.s " + "[" * 127 + "]" * 127, "127 levels"),
        ("SET k $ " + "[" * 5000 + "]" * 5000, "127 levels"),
        ('SET k $.w[*] "%s"' % ("x" * 300000), "512 MiB|OOM"),
        ("GET k INDENT " + "x" * 100000, "1 GiB"),
        ("DEL k $..*..*..*..*..*..none", "too much work"), ("DEL k $.d" + "[0,0]" * 60, "too much work"),
        ("DEL k $" + ".a" * 10001, "10000 selectors"), ("DEL k $[?" + "(" * 5000, "32 levels"),
        ("DEL k $[?(@=~'%s')]" % ("x" * 5000), "regular expression"),
    ]:
        with pytest.raises(resp.Error, match=error):
            client.call(*("JSON." + command).split())
        assert client.call("JSON.MGET", "k", "{k}new", ".") == [document, None]


def test_mset_with_a_missing_parent_changes_nothing(client: resp.Client) -> None:
    client.call("JSON.MSET", "a", "$", 1, "b", "$", "{}")
    for rest in ["b $.x.y 1", "b $ 1 b $.x 1"]:
        assert client.call("JSON.MSET", "a", "$", 2, *rest.split()) is None
        assert client.call("JSON.MGET", "a", "b", ".") == [b"1", b"{}"]


@pytest.mark.parametrize("padding", [0, 5000])
def test_mset_resolves_all_paths_before_it_writes(client: resp.Client, padding: int) -> None:
    before = {"pad": "x" * padding, "a": [1, 2], "o": {"x": 1, "y": 2}}
    cases: list[tuple[str, Any]] = [
        ("$.a[?(@==1)] 2 k $.a[?(@==2)] 3", {"a": [2, 3]}), ("$.a [7,8,9] k $.a[-1] 0", {"a": [7, 0, 9]}),
        ('$.o {"y":0,"z":0,"x":0} k $.o.x 5', {"o": {"y": 0, "z": 0, "x": 5}}),
        ("$.o.z 3 k $.o.* 0", {"o": {"x": 0, "y": 0, "z": 3}}),
        ("$.new {} k $.new.x 1", None), ("$.o [] k $.o.x 1", None), ("$.o [] k $.o.z 1", None),
    ]
    for arguments, changed in cases:
        client.call("JSON.SET", "k", "$", text(before))
        assert client.call("JSON.MSET", "k", *arguments.split()) == (changed and b"OK"), arguments
        assert client.call("JSON.GET", "k") == text({**before, **(changed or {})}), arguments
    with pytest.raises(resp.Error, match="at the root"):
        client.call("JSON.MSET", "new", "$", "{}", "new", "$.a", 1)


def test_unsigned_arithmetic_is_exact(client: resp.Client) -> None:
    client.call("JSON.SET", "k", "$", 2 ** 64 - 1)
    for command, operand in [("INCR", 1), ("MULT", -1), ("MULT", 2 ** 64 - 1), ("POW", 3)]:
        with pytest.raises(resp.Error, match="overflow"):
            client.call("JSON.NUM%sBY" % command, "k", "$", operand)
    for operand, result in [(-1, 2 ** 64 - 2), (-2 ** 63, 2 ** 63 - 2), (2 ** 63, 2 ** 64 - 2)]:
        assert client.call("JSON.NUMINCRBY", "k", ".", operand) == client.call("JSON.GET", "k") == text(result)


def test_filters_compare_unsigned_integers_exactly(client: resp.Client) -> None:
    ids = [-2 ** 63, 2 ** 63 - 1, 2 ** 63, 10 ** 19 - 1, 10 ** 19, 2 ** 64 - 2, 2 ** 64 - 1]
    client.call("JSON.SET", "k", "$", text(ids))
    for position, number in enumerate(ids):
        assert client.call("JSON.GET", "k", "$[?(@==%d)]" % number) == text([number])
        assert client.call("JSON.GET", "k", "$[?(@<%d)]" % number) == text(ids[:position])


@pytest.mark.core
def test_numbers_keep_their_digits(make_node: MakeNode) -> None:
    server, copy = make_node(cluster_enabled="no", appendonly="yes").start(), make_node(cluster_enabled="no").start()
    follow(copy, server)
    array = b"[%s]" % b",".join(LONG_NUMBERS)
    server.call("JSON.SET", "k", "$", b'{"set":%s,"appended":[],"inserted":[]}' % array)
    server.call("JSON.ARRAPPEND", "k", "$.appended", *LONG_NUMBERS)
    server.call("JSON.ARRINSERT", "k", "$.inserted", 0, *LONG_NUMBERS)
    server.call("JSON.MERGE", "k", "$", b'{"merged":%s}' % array)
    server.call("JSON.MSET", "k", "$.mset", array)
    server.call("RESTORE", "restored", 0, server.call("DUMP", "k"))
    caught_up(server, copy)
    copy.call("SAVE")
    expected = [b"[%s]" % b",".join([array] * 5)] * 2
    for member in (server, copy):
        assert member.call("JSON.MGET", "k", "restored", "$.*") == expected
        member.kill()
        assert member.start().call("JSON.MGET", "k", "restored", "$.*") == expected


@pytest.mark.upgrade
@pytest.mark.skipif("SKEIN_PREVIOUS_NODE" not in os.environ, reason="run ops/test --only upgrade")
def test_a_replica_of_the_previous_release_keeps_the_digits(make_node: MakeNode) -> None:
    server = make_node(cluster_enabled="no").start()
    old = make_node(cluster_enabled="no", binary=os.environ["SKEIN_PREVIOUS_NODE"]).start()
    server.call("JSON.SET", "k", "$", b"[%s]" % b",".join(LONG_NUMBERS))
    follow(old, server)
    server.call("JSON.ARRAPPEND", "k", "$", *LONG_NUMBERS)
    server.call("JSON.NUMINCRBY", "k", "$[0]", 1)
    caught_up(server, old)
    assert old.call("JSON.GET", "k") == server.call("JSON.GET", "k")


def test_long_numbers_in_replies_and_comparisons(client: resp.Client) -> None:
    client.call("JSON.SET", "k", "$", b"[%s]" % b",".join(LONG_NUMBERS))
    assert client.call("JSON.RESP", "k")[1:] == LONG_NUMBERS
    for position, number in enumerate(LONG_NUMBERS):
        assert client.call("JSON.GET", "k", b"$[?(@==%s)]" % number) == b"[%s]" % number
        assert client.call("JSON.ARRINDEX", "k", ".", number) == position
    for neighbor in (b"123456789012345678902", b"0.1234567890123456789013", b"9007199254740992.0", b"0.0"):
        assert client.call("JSON.DEL", "k", b"$[?(@==%s)]" % neighbor) == 0
        assert client.call("JSON.ARRINDEX", "k", ".", neighbor) == -1
    assert client.call("EVAL", "redis.setresp(3) return redis.call('JSON.RESP', KEYS[1], '[0]').big_number", 1,
                       "k") == LONG_NUMBERS[0]
    client.call("HELLO", 3)
    client.send("JSON.RESP", "k", "$[0,4]")
    assert client.raw_reply() == b"*2\r\n(%s\r\n,%s\r\n" % (LONG_NUMBERS[0], LONG_NUMBERS[4])
    assert client.call("JSON.NUMINCRBY", "k", "$[0]", 1) == [123456789012345678902]
    assert client.call("JSON.CLEAR", "k", "$[*]") == len(LONG_NUMBERS)


def test_arithmetic_and_writes_refuse_what_they_would_round(client: resp.Client) -> None:
    document = b"[1,123456789012345678901,0.1234567890123456789012,1.0]"
    client.call("JSON.SET", "k", "$", document)
    for command, error in [("NUMINCRBY k $[*] 1", "lose digits"), ("NUMMULTBY k $[:2] 1.0", "lose digits"),
                           ("NUMINCRBY k $[0] 0.1234567890123456789012", "lose digits"),
                           ("NUMINCRBY k $[3] 9007199254740992", "lose digits"),
                           ("NUMMULTBY k $[:2] 123456789012345678901", "overflow"),
                           ("SET k $[0] " + "9" * 400, "out of range"), ("SET k $[0] 0." + "3" * 1000, "1000 char")]:
        with pytest.raises(resp.Error, match=error):
            client.call(*("JSON." + command).split())
        assert client.call("JSON.GET", "k") == document


def test_a_double_with_extra_digits_is_still_that_double(client: resp.Client) -> None:
    client.call("JSON.SET", "k", "$", "[%.17g,0.1,%.25f]" % (0.1, 0.1))
    assert client.call("JSON.ARRINDEX", "k", ".", "%.17g" % 0.1, 1) == 1
    assert client.call("JSON.NUMMULTBY", "k", "$[?(@==0.1)]", 2) == b"[0.2,0.2,0.2]"
    client.call("JSON.SET", "k", "$", "[0.12345678901234567890123]", "FPHA", "FP32")
    assert client.call("JSON.GET", "k") == b"[0.12345679]"


@pytest.mark.core
@pytest.mark.parametrize("condition, error", [
    ('!(@.name =~ "(keep")', "invalid: missing \\)"), ('@.none =~ "(?!keep)"', "invalid"),
    ("!(@.name =~ 5)", "must be a string"), ("!(@.name =~ $[0].pattern)", "invalid"),
    ("!(@.name =~ $[0].n)", "invalid"), ("!(@.name =~ $[0].none)", "invalid"),
    ("false", "only a literal"), ("@.n == 2 || 3", "only a literal"),
])
def test_a_mistake_in_a_filter_is_an_error(client: resp.Client, condition: str, error: str) -> None:
    document, path = text([{"name": "keep", "pattern": "[", "n": 1}, {"name": "drop"}]), "$[?(%s)]" % condition
    client.call("JSON.SET", "k", "$", document)
    for command in ["DEL", "FORGET", "CLEAR", "SET 1", "MSET 1", "MERGE {}", "NUMINCRBY 1", "TOGGLE", 'STRAPPEND "x"',
                    "ARRAPPEND 1", "ARRINSERT 0 1", "ARRPOP", "ARRTRIM 0 0", "GET", "GET $", "RESP", "TYPE", "OBJKEYS",
                    "STRLEN", "ARRINDEX 1", *["MGET"] * ("$" not in condition)]:
        name, *rest = command.split()
        with pytest.raises(resp.Error, match=error):
            client.call("JSON." + name, "k", path, *rest)
    assert client.call("JSON.GET", "k") == document


@pytest.mark.parametrize("sharded", [False, True])
def test_search_refuses_an_invalid_pattern(make_node: MakeNode, sharded: bool) -> None:
    server = clusters.form([make_node(**SHARED)])[0] if sharded else make_node(cluster_enabled="no").start()
    path = '$.a[?(!(@=~"("))]'
    await_that(lambda: server.call("FT.CREATE", "i", "ON", "JSON", "SCHEMA", '$.a[?(@=~"x")]', "AS", "a", "TAG"))
    for command in ["CREATE j ON JSON SCHEMA %s AS b TAG", "ALTER i SCHEMA ADD %s AS b TAG", "SEARCH i * RETURN 1 %s",
                    "AGGREGATE i * LOAD 1 %s"]:
        with pytest.raises(resp.Error, match="regular expression in the JSON path is invalid"):
            server.call(*("FT." + command % path).split())
    assert server.call("FT._LIST") == [b"i"]


def test_formatting_repeated_matches_counts_as_work(client: resp.Client) -> None:
    client.call("JSON.SET", "k", "$", text([{"a": "x" * 100_000}]))
    path = "$[0%s]" % (",0" * 150)
    for command in (["RESP"], ["OBJKEYS"], ["GET", "SPACE", " "], ["GET", "SPACE", " ", "$"]):
        with pytest.raises(resp.Error, match="too much work"):
            client.call("JSON." + command[0], "k", *command[1:], path)


def test_a_condition_on_a_small_value_may_search_a_large_one(client: resp.Client) -> None:
    client.call("JSON.SET", "k", "$", text({"small": [1, 2, 3, 4, 5, 6], "large": [0] * 400_000 + [2]}))
    assert client.call("JSON.GET", "k", "$.small[?(@==$.large[*])]") == b"[2]"


def test_a_slow_search_of_one_long_string_is_rejected(client: resp.Client) -> None:
    client.call("JSON.SET", "k", "$", text(["".join(random.Random(1).choices("ab", k=500_000))]))
    assert client.call("JSON.STRLEN", "k", '$[?(@=~"[ab]{20}c")]') == []
    with pytest.raises(resp.Error, match="too much work"):
        client.call("JSON.STRLEN", "k", '$[?(@=~"a[ab]{200}c")]')


def test_a_search_that_cannot_be_interrupted_is_rejected_in_a_large_document(client: resp.Client) -> None:
    client.call("JSON.SET", "k", "$", text(["a" * 4_000_000]))
    assert client.call("JSON.STRLEN", "k", '$[?(@=~"^[ab]+c")]') == []
    with pytest.raises(resp.Error, match="too much work"):
        client.call("JSON.STRLEN", "k", '$[?(@=~"[ab]{20}c")]')


@pytest.mark.parametrize("count", [3, 4097, 5000])
def test_arithmetic_in_a_large_document(client: resp.Client, count: int) -> None:
    client.call("JSON.SET", "k", "$", text({"pad": "x" * 300_000, "n": [0] * 5001}))
    assert client.call("JSON.NUMINCRBY", "k", "$.n[:%d]" % count, 1) == text([1] * count)
    assert client.call("JSON.GET", "k", "n") == text([1] * count + [0] * (5001 - count))


def test_only_slow_regular_expressions_exceed_the_work_limit(client: resp.Client) -> None:
    draw = random.Random(1)
    client.call("JSON.SET", "k", "$", text(["".join(draw.choices("ab", k=180)) for _ in range(10000)]))
    for pattern, count in [("^.{0,100}$", 0), (r"^\\p{L}+$", 10000), ("[a-z0-9._]+@[a-z]{2,20}", 0)]:
        assert len(client.call("JSON.STRLEN", "k", '$[?(@=~"%s")]' % pattern)) == count
    with pytest.raises(resp.Error, match="too much work"):
        client.call("JSON.STRLEN", "k", '$[?(@=~"a.{170}c"%s)]' % ('||@=~"b.{170}c"' * 20))


def test_writes_with_many_matches(node: harness.Node, client: resp.Client) -> None:
    numbers = list(range(9000))
    client.call("JSON.SET", "k", "$", text([2 ** 63 - 1, *numbers, 2 ** 63 - 1]))
    with pytest.raises(resp.Error, match="overflow"):
        client.call("JSON.NUMINCRBY", "k", "$[1:]", 1)
    assert client.call("JSON.GET", "k", "$[1:-1]") == text(numbers)
    for command, result in [
        ("NUMINCRBY k $[*] 1", [n + 1 for n in numbers]), ("NUMINCRBY k $[0:,0:] 1", [n + 2 for n in numbers]),
        ("DEL k $[::2]", numbers[1::2]), ("CLEAR k $[*]", [0] * 9000), ("MERGE k $[*] 3", [3] * 9000),
        ("MSET k $[0] 5 k $[*] 1 k $[0] 2", [2] + [1] * 8999), ("MSET k $[*] 1 k $ [1] k $[0] 2", [2]),
    ]:
        client.call("JSON.SET", "k", "$", text(numbers))
        client.call("EXPIRE", "k", 9999)
        before = int(replication(node)["master_repl_offset"])
        client.call(*("JSON." + command).split())
        assert int(replication(node)["master_repl_offset"]) - before < 2 * len(text(numbers)), command
        assert client.call("JSON.GET", "k") == text(result) and client.call("TTL", "k") > 0, command
        client.call("RENAME", "k", command)


def test_wildcard_arithmetic_needs_little_memory(make_node: MakeNode) -> None:
    server, count = make_node(cluster_enabled="no").start(), 150000
    with server.client(timeout=300) as connection:
        if b"jemalloc" not in connection.call("INFO", "memory"):
            pytest.skip("sanitizers retain freed memory")
        connection.call("JSON.SET", "k", "$", text([0] * count))
        before = peak(server)
        assert connection.call("JSON.NUMINCRBY", "k", "$[*]", 1) == text([1] * count)
        assert peak(server) - before < 100 * count


def test_deep_matches_are_limited_by_their_memory(client: resp.Client) -> None:
    client.call("JSON.SET", "k", "$", "[" * 127 + ",".join(["123456789"] * 260000) + "]" * 127)
    with pytest.raises(resp.Error, match="too many values"):
        client.call("JSON.DEL", "k", "$" + "[0]" * 126 + "[*]")


def test_events(node: harness.Node, replica: harness.Node, client: resp.Client) -> None:
    commands = ['set k $ {"a":[1,2],"s":"","b":true}', "mset k $.n 1", 'merge k $ {"n":2,"m":3}', "toggle k b",
                "numincrby k $..* 1", "nummultby k n 2", "numpowby k n 2", 'strappend k s "x"', "arrappend k a 1",
                "arrinsert k a 0 1", "arrpop k a", "arrtrim k a 1 1", "clear k a", "del k a", "del k"]
    with node.client() as near, replica.client() as far:
        for listener in (near, far):
            listener.call("CONFIG", "SET", "notify-keyspace-events", "Kd")
            listener.call("SUBSCRIBE", "__keyspace@0__:k")
        for command in commands:
            words = ("json." + command).split()
            client.call(*words)
            assert client.call("JSON.DEL", "k", "$.none") == 0
            assert near.reply()[2] == far.reply()[2] == words[0].encode()


def test_redis_py(node: harness.Node, client: resp.Client) -> None:
    api: Any = redis.Redis(port=node.port, decode_responses=True).json()
    assert api.set("k", ".", {"n": 1, "s": "é", "on": True, "list": [1]})
    assert api.set("k", "n", 2, nx=True) is None
    assert api.numincrby("k", "$.n", 1.5) == [2.5]
    assert api.strappend("k", "!", "s") == api.strlen("k", "s") == 3
    assert api.toggle("k", "on") is False
    assert api.arrappend("k", "list", "x", {"y": None}) == 3
    assert api.arrinsert("k", "$.list", 0, 0) == [4]
    assert api.arrindex("k", "list", "x") == 2
    assert api.arrpop("k", "list") == {"y": None}
    assert api.arrtrim("k", "list", 1, 2) == api.arrlen("k", "list") == 2
    assert api.resp("k", "list") == ["[", 1, "x"]
    assert (api.type("k"), api.objlen("k"), api.objkeys("k")) == ("object", 4, ["n", "s", "on", "list"])
    assert api.clear("k", "list") == api.delete("k", "on") == 1
    assert api.get("k", "n", "s") == {"n": 2.5, "s": "é!"}
    assert api.mget(["k", "none"], ".") == [{"n": 2.5, "s": "é!", "list": []}, None]
    assert api.debug("MEMORY", "k") > 0 and api.debug("HELP")
    assert api.pipeline().set("k", "$", [1]).get("k").forget("k").execute() == [True, [1], 1]


@pytest.mark.slow
def test_node_redis(cluster: list[harness.Node]) -> None:
    script = harness.ROOT / "tests" / "e2e" / "js" / "node_redis_json.js"
    assert json.loads(harness.run(["node", script, *(member.port for member in cluster)]).stdout)["done"]
