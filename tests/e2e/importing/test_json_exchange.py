"""JSON documents that come from Valkey or Redis, or go to their replicas.

The peers have no modules, so the tests write their files and streams. The expected results of valkey-json follow
its source code and the recorded differences.
"""

import pathlib
import socket
import struct
from typing import Any, Iterator

import pytest

import resp
from conftest import skein_only
from support import harness
from support.admin_tool import Factory, admin, at
from support.module_source import ModuleSource
from support.redis_primary import MakeNode
from support.replicas import caught_up, follow
from support.scripted_primary import await_stop, full_sync, scripted_link
from support.sync_stream import ask, read_bulk, read_change
from support.waits import await_that

pytestmark = skein_only
Command = list[Any]
EXACT = b"[123456789012345678901,-9223372036854775809,100000000000000000000,3.14159265358979323846,1E-400]"
UNSUPPORTED = {b"latin": b'{"name":"caf\xe9"}', b"surrogate": b'["\\udc00"]', b"deep": b"[" * 129 + b"]" * 129,
               b"long": b"0." + b"3" * 5000, b"huge": b"9" * 400}


def string(text: bytes) -> bytes:
    return struct.pack(">H", 0x4000 | len(text)) + text


def module_value(text: bytes) -> bytes:
    return bytes.fromhex("8145e25238df912c03") + b"\x05" + string(text) + b"\0"


def payload(text: bytes) -> bytes:
    return b"\x07" + module_value(text) + struct.pack("<HQ", 12, 0)


def rdb(documents: dict[bytes, bytes], valkey: bool = True, other_keys: bytes = b"") -> bytes:
    head = b"VALKEY080\xfa" + string(b"valkey-ver") + string(b"9.1.0") if valkey else b"REDIS0012"
    keys = b"".join(b"\x07" + string(key) + module_value(text) for key, text in documents.items())
    return head + b"\xfe\0" + keys + other_keys + b"\xff" + bytes(8)


def encoded(commands: list[Command]) -> bytes:
    return b"".join(resp.encode(*command) for command in commands)


def with_file(make_node: MakeNode, name: str, content: bytes, **directives: Any) -> harness.Node:
    node = make_node(**{"cluster_enabled": "no", "appendonly": "yes", **directives})
    node.folder.mkdir(exist_ok=True)
    (node.folder / name).write_bytes(content)
    return node


def replayed(make_node: MakeNode, documents: dict[bytes, bytes], commands: list[Command], valkey: bool = True,
             other_keys: bytes = b"", **directives: Any) -> Iterator[harness.Node]:
    """A node that has loaded the commands as an AOF, and one that has got them as a replica."""
    head, stream = rdb(documents, valkey, other_keys), encoded([*commands, ["SET", "end", 1]])
    yield with_file(make_node, "appendonly.aof", head + stream, **directives).start()
    replica = make_node(cluster_enabled="no", **directives).start()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        replica.call("REPLICAOF", *listener.getsockname())
        with scripted_link(listener, full_sync(head) + stream, valkey):
            await_that(lambda: replica.call("EXISTS", "end"), replica.log_text)
    yield replica


class ValkeySource(ModuleSource):
    """Has these documents, whatever its node holds under their keys."""

    def __init__(self, node: harness.Node, documents: dict[bytes, bytes]) -> None:
        self.documents = documents
        for key in documents:
            node.call("JSON.SET", key, "$", 0)
        super().__init__(node)

    def answer(self, words: list[bytes], backend: resp.Client, peer: socket.socket) -> bytes:
        if words[0] != b"DUMP" or words[1] not in self.documents:
            return super().answer(words, backend, peer)
        dump = payload(self.documents[words[1]])
        return b"$%d\r\n%s\r\n" % (len(dump), dump)


@pytest.mark.core
def test_imported_numbers_keep_their_digits(make_node: MakeNode) -> None:
    node = with_file(make_node, "dump.rdb", rdb({b"file": EXACT, b"short": b"[1.10,1e2]"})).start()
    replica = make_node(cluster_enabled="no").start()
    follow(replica, node)
    node.call("RESTORE", "restored", 0, payload(EXACT))
    # So many edits are logged as the whole result.
    node.call("RESTORE", "edited", 0, payload(b'{"exact":%s,"n":[0%s]}' % (EXACT, b",0" * 5000)))
    node.call("JSON.NUMINCRBY", "edited", "$.n[*]", 1)
    caught_up(node, replica)
    node.kill()
    for copy in (replica, node.start()):
        assert copy.call("JSON.MGET", "file", "restored", "short", ".") == [EXACT, EXACT, b"[1.1,100.0]"]
        assert copy.call("JSON.GET", "edited", "exact") == EXACT


def test_commands_of_redis_are_replayed_with_its_rounding_and_its_filters(make_node: MakeNode) -> None:
    commands: list[Command] = [
        ["JSON.SET", "n", "$", "[123456789012345678901,9007199254740993,7]"], ["JSON.NUMINCRBY", "n", "$[1]", "1.0"],
        ["JSON.DEL", "n", "$[?(@==123456789012345678902)]"], ["JSON.ARRAPPEND", "n", "$", "18446744073709551616"],
        ["JSON.SET", "s", "$", '["a",1]'], ["JSON.DEL", "s", '$[?(@=~"(a")]'], ["JSON.SET", "s", "$[?(!(@=~5))]", 2]]
    for node in replayed(make_node, {}, commands, valkey=False):
        assert node.call("JSON.MGET", "n", "s", ".") == [b"[9007199254740992.0,7,1.8446744073709552e19]", b"[2,2]"]


def test_a_replayed_pattern_that_only_redis_may_understand_makes_its_key_unsupported(make_node: MakeNode) -> None:
    for node in replayed(make_node, {b"k": b'["ab","c"]'}, [["JSON.DEL", "k", '$[?(@=~"(?x) a b")]']], valkey=False,
                         skip_unsupported_keys="yes"):
        assert node.call("EXISTS", "k") == 0 and "regular expression" in node.log_text()


def test_a_stored_index_with_an_invalid_pattern_opens(make_node: MakeNode) -> None:
    create = ["FT.CREATE", "i", "ON", "JSON", "SCHEMA", '$[?(!(@=~"("))]', "AS", "a", "TAG"]
    node = with_file(make_node, "appendonly.aof", encoded([create, ["JSON.SET", "k", "$", '["x"]']])).start()
    node.terminate()
    assert node.start().call("FT.SEARCH", "i", "@a:{x}", "NOCONTENT") == [1, b"k"]


def test_an_aof_of_unknown_origin_names_rounded_keys_and_accepts_valkeys_commands(make_node: MakeNode) -> None:
    commands = [["JSON.SET", "wallet", ".", EXACT], ["JSON.SET", "cart", ".", '[{"id":0.10}]'],
                ["JSON.SET", "cart", "$[?(@.id==2)].n", 5], ["JSON.SET", "cart", "$[*].n", 1]]
    node = with_file(make_node, "appendonly.aof", encoded(commands)).start()
    assert node.call("JSON.GET", "cart") == b'[{"id":0.1,"n":1}]'
    assert node.log_text().count("was rounded") == node.log_text().count("key 'wallet' was rounded") == 1
    assert node.log_text().count("can differ") == node.log_text().count("key 'cart' can differ") == 1


def test_skein_admin_keeps_numbers_and_names_what_it_cannot_copy(
        make_node: MakeNode, start_import: Factory, tmp_path: pathlib.Path) -> None:
    backend, target = (make_node(cluster_enabled="no").start() for _ in range(2))
    documents = {b"wallet": EXACT, b"latin": UNSUPPORTED[b"latin"]}
    with ValkeySource(backend, documents) as source:
        refusal = admin("import", at(source), at(target), "--cutover", code=2)  # type: ignore[arg-type]
        assert "latin" in refusal and "not UTF-8" in refusal and "--skip-unsupported" in refusal
        tool = start_import(source, target, "--replace", "--skip-unsupported", "--cutover")
        report = tool.finish()
    assert (report["keys_verified"], report["keys_skipped"]) == (1, 1) and "latin" in tool.said()
    assert target.call("JSON.MGET", *documents, ".") == [EXACT, None]

    (tmp_path / "dump.rdb").write_bytes(rdb(documents))
    restore = ["restore", tmp_path / "dump.rdb", at(target), "--replace"]
    assert "--skip-unsupported" in admin(*restore, code=2)
    assert "latin" in admin(*restore, "--skip-unsupported")
    assert target.call("JSON.MGET", *documents, ".") == [EXACT, None]


def test_a_document_that_skein_cannot_hold_is_unsupported(make_node: MakeNode) -> None:
    node = with_file(make_node, "dump.rdb", rdb({**UNSUPPORTED, b"fine": b"[1]"}))
    assert node.launch().wait() == 2
    assert "key 'latin' is a JSON document with text that is not UTF-8" in node.log_text()
    assert "skip-unsupported-keys yes" in node.log_text()
    node.directives["skip_unsupported_keys"] = "yes"
    assert node.start().call("KEYS", "*") == [b"fine"]
    for key, text in UNSUPPORTED.items():
        assert "skipped key '%s' in database 0 (a JSON document" % key.decode() in node.log_text()
        with pytest.raises(resp.Error, match="cannot restore key 'k': the value is a JSON document"):
            node.call("RESTORE", "k", 0, payload(text))


def test_a_damaged_document_is_not_skipped(make_node: MakeNode) -> None:
    node = with_file(make_node, "dump.rdb", rdb({b"k": b'{"a":'}), skip_unsupported_keys="yes")
    assert node.launch().wait() == 2 and "restore an intact copy" in node.log_text()


VALKEY_RESULTS: list[tuple[str, list[str], str]] = [
    ('[{"id":1}]', ["SET $[?(@.id==2)].n 5", "SET $[5:].n 5", "SET $..none 5"], '[{"id":1}]'),
    ('[{"n":1},{},7]', ["SET $[*].n 2"], '[{"n":2},{"n":2},7]'),
    ('{"a":{},"b":{"n":1}}', ["SET $..n 2", "SET $.a['x','y'] 1"], '{"a":{},"b":{"n":2}}'),
    ("[{}]", ["SET $[0,0].n 1 NX"], '[{"n":1}]'),
    ('{"a":1}', ["DEL $.a", "SET $.b []", "FORGET $.b", "SET $.c 1"], '{"c":1}'),
    ('["s",true,1.5,7,null,[1],{"a":1}]', ["CLEAR $[*]"], '["",false,0.0,0,null,[],{}]'),
    ("[[1,2,3],[1,2,3],[1,2,3]]", ["ARRTRIM $[0] 1 -1", "ARRTRIM $[1] -1 1", "ARRTRIM $[2] 1 9"], "[[],[1,2],[2,3]]"),
    ("[[],[1,2]]", ["ARRINSERT $[*] -1 0"], "[[0],[1,0,2]]"),
    ("[9223372036854775807,19.99,1.5]", ["NUMINCRBY $[:2] 1", "NUMINCRBY $[2] 1.5"],
     "[9.2233720368547758e+18,20.989999999999998,3]"),
    ("[2,4611686018427387904]", ["NUMMULTBY $[0] 1.5", "NUMMULTBY $[1] 4"], "[3,1.8446744073709552e19]"),
    ('[1,"a",true,[1,2]]', ["NUMINCRBY $[0,0] 1", 'STRAPPEND $[1,1] "b"', "TOGGLE $[2,2]", "ARRPOP $[3,3]",
                            "ARRAPPEND $[3,3] 5"], '[2,"ab",false,[1,5]]'),
    ('{"n":1,"a":{"n":1}}', ["SET $[?(@.n==1)].hit 1", "DEL $.a[?(@.n==2)]"], '{"n":1,"a":{"n":1},"hit":1}'),
    ('{"a":{"n":1},"b":5}', ["DEL $.a[?(@.n)]", "NUMINCRBY $.b[?(@>1)] 1"], '{"b":6}'),
    ('[{"n":1},{"n":2}]', ["NUMINCRBY $[*][?(@.n==2)].n 1", "DEL $.*[?(@.n==1)]"], '[{"n":3}]'),
    ('[{"n":1},{"n":2},{"n":"2"},{}]', ["DEL $[?(@.n!=1)]"], '[{"n":1},{"n":"2"},{}]'),
    ("[null,1]", ["DEL $[?(@<=null||@!=null)]"], "[null,1]"),
    ('[{"t":[1]},{"t":{"a":1}},{"t":[2,3]}]', ["DEL $[?(@.t[?(@==1)]||@.t[-1]==3)]"], '[{"t":{"a":1}}]'),
    ('{"n":1,"a":[{"n":1},{"n":2}]}', ["NUMINCRBY $..[?(@.n==$.n)].n 5"], '{"n":6,"a":[{"n":6},{"n":2}]}'),
    ('{"a/b":1}', ["SET $['a/b'] 2"], '{"a/b":2}'),
    ("true", ["TOGGLE"], "false"),
    ("{}", ["SET $.a " + EXACT.decode(), "ARRAPPEND $.a 0.1000000000000000000001"],
     '{"a":%s,0.1000000000000000000001]}' % EXACT.decode()[:-1]),
]


@pytest.mark.core
def test_valkeys_commands_give_valkeys_results(make_node: MakeNode) -> None:
    documents = {b"%d" % key: before.encode() for key, (before, _, _) in enumerate(VALKEY_RESULTS)}
    commands = [["JSON." + line.split()[0], key, *line.split()[1:]]
                for key, (_, lines, _) in enumerate(VALKEY_RESULTS) for line in lines]
    for node in replayed(make_node, documents, commands):
        assert node.call("JSON.MGET", *documents, ".") == [after.encode() for _, _, after in VALKEY_RESULTS]


def test_arguments_that_redisjson_ignored_do_not_stop_replay(make_node: MakeNode) -> None:
    results = {"ARRPOP $ -1.0": b"[1,2]", "ARRPOP . first": b"[1,2]", "ARRPOP $ 0 surplus": b"[2,3]",
               "ARRPOP FORMAT EXPAND $ 1": b"[1,3]", "ARRPOP FORMAT STRINGS": b"[1,2]", "ARRTRIM $ 1 1 surplus": b"[2]"}
    commands = [["JSON." + line.split()[0], line, *line.split()[1:]] for line in results]
    for node in replayed(make_node, {line.encode(): b"[1,2,3]" for line in results}, commands, valkey=False):
        assert node.call("JSON.MGET", *results, ".") == list(results.values())


def test_a_key_is_unsupported_if_valkeys_result_is_uncertain(make_node: MakeNode) -> None:
    paths = {b"slash": "$.a[0]['text/html']", b"tilde": "$.a[0]['a~1']", b"dot": "$.a[*].[?(@.n)].n",
             b"root": "$.a[?(@.n==1||@.n==$.none)].n", b"union": "$.*[0,1].n[0]", b"itself": "$[?(@.a)]"}
    commands: list[Command] = [["JSON.DEL", key, path] if key == b"itself" else ["JSON.SET", key, path, 2]
                               for key, path in paths.items()]
    for node in replayed(make_node, dict.fromkeys(paths, b'{"a":[{"n":1}]}'), commands, skip_unsupported_keys="yes"):
        assert node.call("KEYS", "*") == [b"end"]
        assert all("skipped key '%s'" % key.decode() in node.log_text() for key in paths)


def test_additions_do_not_recreate_a_skipped_filter(make_node: MakeNode) -> None:
    unknown_encoding = bytes.fromhex("813016e5a289befbff") + b"\0"  # MBbloom--, version 1023
    keys = b"".join(b"\x07" + string(key) + unknown_encoding for key in (b"kept", b"old", b"deleted", b"moved"))
    lines = ["BF.ADD kept a", "RENAME old new", "BF.MADD new a", "BF.ADD old a", "DEL deleted", "BF.ADD deleted a",
             "BF.RESERVE huge 1e-100 1000000000", "BF.INSERT huge ITEMS a", "MOVE moved 1", "COPY kept copy DB 1",
             "SWAPDB 1 2", "SELECT 2", "BF.ADD moved a", "BF.ADD copy a", "SELECT 0"]
    for node in replayed(make_node, {}, [line.split() for line in lines], False, keys, skip_unsupported_keys="yes"):
        assert sorted(node.call("KEYS", "*")) == [b"deleted", b"end", b"old"] and list(node.info("keyspace")) == ["db0"]
        assert all("skipped key '%s'" % key in node.log_text() for key in ("kept", "new", "huge", "moved", "copy"))


def test_a_command_whose_result_skein_cannot_hold_makes_its_key_unsupported(make_node: MakeNode) -> None:
    documents = dict.fromkeys([b"text", b"path", b"one", b"two", b"fine"], b"[1,2]")
    commands: list[Command] = [
        ["JSON.SET", "text", "$[0]", b'"caf\xe9"'], ["JSON.ARRAPPEND", "text", "$", 3], ["JSON.DEL", "path", "$[::-1]"],
        ["JSON.MSET", "one", "$", b'"\xe9"', "fine", "$[0]", 0, "two", "$", b'"\xe9"'], ["JSON.SET", "latin", "$.a", 1]]
    for node in replayed(make_node, {**documents, b"latin": UNSUPPORTED[b"latin"]}, commands,
                         skip_unsupported_keys="yes"):
        assert sorted(node.call("KEYS", "*")) == [b"end", b"fine"] and node.call("JSON.GET", "fine") == b"[0,2]"
        assert all("skipped key '%s'" % key in node.log_text() for key in ("text", "path", "one", "two", "latin"))

    loader = with_file(make_node, "appendonly.aof", rdb(documents) + encoded(commands))
    assert loader.launch().wait() == 2
    assert "cannot load key 'text'" in loader.log_text() and "skip-unsupported-keys yes" in loader.log_text()
    replica = make_node(cluster_enabled="no").start()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        replica.call("REPLICAOF", *listener.getsockname())
        with scripted_link(listener, full_sync(rdb(documents)) + encoded(commands[3:]), valkey=True):
            await_stop(replica, "not UTF-8")
    assert replica.call("JSON.MGET", *documents, ".") == list(documents.values())


JOBS = b'[{"s":"new"},{"s":"running"}]'
ADVANCE = ["JSON.MSET", "jobs", '$[?(@.s=="new")].s', '"running"', "other", "$", 1,
           "jobs", '$[?(@.s=="running")].s', '"done"']


@pytest.mark.core
@pytest.mark.parametrize("valkey", [False, True])
def test_a_replayed_mset_resolves_paths_as_its_source_did(make_node: MakeNode, valkey: bool) -> None:
    commands = [ADVANCE, ["JSON.MSET", "twice", "$.n", 1, "twice", "$.n", 2]]
    expected = [b'[{"s":"%s"},{"s":"done"}]' % (b"done" if valkey else b"running"), b'{"n":%d}' % (2 if valkey else 1)]
    for node in replayed(make_node, {b"jobs": JOBS, b"twice": b"{}"}, commands, valkey):
        assert node.call("JSON.MGET", "jobs", "twice", ".") == expected


def test_an_mset_over_several_storage_shards_keeps_the_paths_of_a_key_together(make_node: MakeNode) -> None:
    assert harness.key_slot("jobs") % 4 != harness.key_slot("other") % 4
    node = with_file(make_node, "appendonly.aof", rdb({b"jobs": JOBS}, valkey=False) + encoded([ADVANCE]),
                     cluster_enabled="yes", storage_shards=4).start()
    node.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    await_that(lambda: node.call("JSON.GET", "jobs") == b'[{"s":"running"},{"s":"done"}]')


def sent_to_replica(node: harness.Node, commands: list[Command], valkey: bool) -> list[list[bytes]]:
    with socket.create_connection(("127.0.0.1", node.port), 30) as connection, connection.makefile("rb") as stream:
        for words in (["listening-port", 1], ["capa", "psync2"], *([["version", "9.1.0"]] if valkey else [])):
            connection.sendall(resp.encode("REPLCONF", *words))
            assert stream.readline() == b"+OK\r\n"
        connection.sendall(resp.encode("PSYNC", "?", -1))
        offset = int(next(line for line in stream if line.startswith(b"+FULLRESYNC")).split()[2])
        stream.read(int(stream.readline()[1:]))
        for command in [*commands, ["SET", "end", 1]]:
            node.call(*command)
        changes = []
        for change in iter(lambda: read_change(stream), [b"SET", b"end", b"1"]):
            offset += len(resp.encode(*change))
            if change[0] == b"REPLCONF":
                connection.sendall(resp.encode("REPLCONF", "ACK", offset))
            elif change[0] == b"JSON.TYPE":  # The node is asking for the module.
                changes.clear()
            elif change[0] not in (b"SELECT", b"PING"):
                changes.append(change)
        return changes[1:]  # without the EXEC that ends the question


@pytest.mark.core
@pytest.mark.parametrize("valkey", [False, True])
def test_a_replica_gets_the_whole_document_unless_the_edit_is_portable(make_node: MakeNode, valkey: bool) -> None:
    node = make_node(cluster_enabled="no").start()
    node.call("JSON.SET", "k", "$", '{"s":"a","nul":"a\\u0000b"}')
    portable = {"a b-c.é": True, "text/html": not valkey, "a~1": not valkey, "": False, 'q\\"': False, "a]": False,
                "n" * 2000: False}
    commands = [["JSON.MERGE", "k", "$", '{"%s":1}' % name] for name in portable]
    commands += [["JSON.STRAPPEND", "k", *words] for words in (["s", '"b"'], ["nul", '"c"'], ["s", '"\\u0000"'])]
    sent = sent_to_replica(node, commands, valkey)
    assert [change[0] != b"RESTORE" for change in sent] == [*portable.values(), True, not valkey, not valkey]


@pytest.mark.core
def test_a_replica_gets_the_value_of_a_copied_filter_or_document(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", enable_debug_command="yes").start()
    for line in ("BF.ADD filter a", "PEXPIREAT filter 4102444800000", "BF.ADD old b", "JSON.SET doc $ [1]", "SET s 1"):
        node.call(*line.split())
    lines = ["COPY filter old REPLACE", "COPY doc doc DB 3", "COPY s t", "MULTI", "COPY filter new", "BF.ADD new c",
             "BF.ADD filter d", "EXEC", "SET end 1"]
    with ask(node, "SYNC") as stream, node.client() as client:
        copy = with_file(make_node, "dump.rdb", read_bulk(stream), enable_debug_command="yes").start()
        client.pipeline([line.split() for line in lines])
        sent = list(iter(lambda: read_change(stream), [b"SET", b"end", b"1"]))
    assert [change[1] for change in sent if change[0] == b"COPY"] == [b"s"]
    with copy.client() as client:
        client.pipeline([*sent, ["SELECT", 0], ["SET", "end", 1]])
    assert copy.call("DEBUG", "DIGEST") == node.call("DEBUG", "DIGEST")
