"""The lines of skein-admin changes are as documented, and suffice to rebuild every type."""

import json
import random
import re
from typing import Any

import pytest

from conftest import skein_only
from support import harness, random_writes
from support.admin_tool import Factory
from support.change_streams import after, changed, differences, once, of_type, reasons, rebuilt, slots_in
from support.cross_shard_writes import make_primary
from support.followers import standalone
from support.typed_keys import call_all
from support.whole_tools import write

pytestmark = skein_only
FORMULAS = [
    "SUNIONSTORE to s0 s1 none", "SINTERSTORE to s0 s1", "SDIFFSTORE to s0 none s1", "ZDIFFSTORE to 2 z0 s1",
    "ZUNIONSTORE to 4 z0 z1 s2 z2 WEIGHTS 0.1 -3 1e-3 7", "ZUNIONSTORE to 2 z0 z1 WEIGHTS inf -inf",
    "ZINTERSTORE to 2 z0 z1 AGGREGATE min", "ZUNIONSTORE to 2 z0 z1 AGGREGATE count", "BITOP NOT to b0",
    "ZRANGESTORE to z0 0.9 (0.2 BYSCORE REV LIMIT 3 200", "PFMERGE to h0 none h1", "SORT z0 ALPHA DESC STORE to",
    "SORT l0 DESC LIMIT 5 590 STORE to", "BITOP OR to b0 none",
    *("BITOP %s to b0 b1 b2" % name for name in ("AND", "XOR", "DIFF", "DIFF1", "ANDOR", "ONE"))]


def test_a_transaction_is_one_line_with_a_stable_id(make_cluster: Factory) -> None:
    (node,) = make_cluster(1, appendonly="yes", client_loops=2, storage_shards=2, cluster_databases=4)
    node.call("SET", "before", 1)
    start = once(node)
    assert start[0] == {"type": "start", "version": 1, "cluster": node.cluster_info()["cluster_id"],
                        "snapshots": False, "slots": [[0, 16383, 1]]}
    assert not of_type(start, "change", "key", "resync") and start[-1]["complete"]
    assert harness.key_slot("a") % 2 != harness.key_slot("b") % 2
    call_all(node, [["SELECT", 3], ["EVAL", "redis.call('INCR', 'a') redis.call('RPUSH', 'b', 'x')", 0]])
    lines = after(start, node)
    (line,) = of_type(lines, "change")
    assert sorted(line["ops"], key=lambda op: op["key"])[1] == {
        "op": "rpush", "db": 3, "slot": harness.key_slot("b"), "key": "b", "args": ["x"], "event": "rpush"}
    assert sorted(op[:3] for op in changed(lines)) == [("rpush", "b", "x"), ("set", "a", "1")]
    for pattern in "a", "b":
        (part,) = of_type(after(start, node, "--match", pattern), "change")
        assert part["id"] == line["id"] and [op["key"] for op in part["ops"]] == [pattern]
    node.call("HSET", b"\xff\n", 'é"\\\t', b"\x00")
    lines = after(lines, node)
    assert changed(lines) == [("hset", {"base64": "/wo="}, 'é"\\\t', {"base64": "AA=="})]
    node.call("FLUSHALL")
    (flush,) = of_type(after(lines, node), "change")
    assert flush["ops"] == [{"op": "flushall", "slots": [[0, 16383, 1]], "args": []}]


def test_the_manual_and_the_example_have_every_operation() -> None:
    def read(path: str) -> str:
        return (harness.ROOT / path).read_text(encoding="utf-8")

    tables = ("shard/effect_rows.cc", "modules/json/effects.cc", "modules/bloom/bloom_type.cc")
    names = {name.lower() for table in tables for name in re.findall(r'\{"([A-Z.]+)", "', read("storage/" + table))}
    assert {"set", "sortstore", "jsonedit", "bf.madd"} < names
    manual, example = read("docs/change-format.md"), read("docs/examples/mirror_ops.py")
    printed = names - {"restore", "libset", "libreset", "libdel", "idxset", "idxdel", "idxclear"}
    assert [name for name in printed if "`%s`" % name not in manual or '"%s"' % name not in example] == []


@pytest.mark.slow
@pytest.mark.parametrize("sharded", [False, True])
def test_random_writes_are_rebuilt(make_node: Factory, stream_changes: Factory, sharded: bool) -> None:
    node = make_primary(make_node, cluster_databases=16) if sharded else standalone(make_node, appendonly="yes")
    writer = random_writes.Writer(node)
    writer.write(2000)
    whole = stream_changes(node, "--snapshot")
    part = stream_changes(node, "--snapshot", "--db", 0, "--exclude", "*1")
    for _ in range(6):
        writer.write(2000)
        whole.await_copy_of(node)
        part.await_copy_of(node, selected=lambda db, key: db == 0 and not key.endswith(b"1"))
        if not sharded:
            node.call("SWAPDB", 0, 1)
    writer.close()
    stream_changes(node, "--snapshot").await_copy_of(node)
    assert not reasons(whole.lines()) and reasons(part.lines()) <= {"unknown-value"}
    ids = [line["id"] for line in of_type(whole.lines(), "change")]
    assert len(set(ids)) == len(ids)


@pytest.mark.slow
def test_results_of_other_keys_are_rebuilt(make_node: Factory) -> None:
    node, chance = standalone(make_node, appendonly="yes"), random.Random(1)
    start = once(node, "--snapshot")
    for index in range(3):
        members = ["member %d" % chance.randrange(1200) for _ in range(600)]
        call_all(node, [
            ["SADD", "s%d" % index, *members], ["SET", "b%d" % index, chance.randbytes(5000 + 100 * index)],
            ["ZADD", "z%d" % index, *(word for member in members for word in (chance.random(), member))],
            ["RPUSH", "l%d" % index, *(str(chance.randrange(100)) + chance.choice(("", ".0")) for _ in members)],
            ["PFADD", "h%d" % index, *(members if index else range(20000))]])
    write(node, 0, *(formula.replace(" to", " to%d" % index) for index, formula in enumerate(FORMULAS)))
    lines = start + after(start, node)
    assert sum("sources" in op for line in of_type(lines, "change") for op in line["ops"]) == len(FORMULAS)
    assert not differences(rebuilt(lines), node) and not reasons(lines)


@pytest.mark.slow
def test_documents_and_filters_are_rebuilt(make_node: Factory) -> None:
    node = standalone(make_node, appendonly="yes")
    start = once(node, "--snapshot")
    document = {"z": [1, {"n": 2}, "é"], "text": 'a"é' * 20000, "many": list(range(20000)), "a": {"b": None}}
    node.call("JSON.SET", "doc", "$", json.dumps(document))
    write(node, 0, "JSON.NUMINCRBY doc $.z[1].n 0.5", 'JSON.STRAPPEND doc $.text "!"', "JSON.ARRINSERT doc $.z 1 true",
          "JSON.ARRTRIM doc $.many 5 19000", "JSON.SET doc $.a.c []", "JSON.DEL doc $.a.b", "JSON.ARRPOP doc $.z 0",
          'JSON.MERGE doc $ {"a":{"d":1},"new":{}}', "JSON.SET nothing $ null", "BF.RESERVE filter 0.01 10")
    node.call("BF.MADD", "filter", *range(100))
    for index, lines in enumerate([start + after(start, node), once(node, "--snapshot")]):
        copy = rebuilt(lines)
        for key in b"doc", b"nothing":
            assert json.dumps(copy[0, key]["value"]["root"]) == json.dumps(json.loads(node.call("JSON.GET", key)))
        # A server adds the layers by itself.
        call_all(node, [[op, index, *args] for op, args in copy[0, b"filter"]["value"] if op != "bf.grow"])
        assert node.call("DUMP", index) == node.call("DUMP", "filter")


@pytest.mark.slow
def test_large_and_restored_values_are_rebuilt(make_node: Factory) -> None:
    node, chance = standalone(make_node, appendonly="yes", aof_retention_seconds=600), random.Random(1)
    start = once(node, "--snapshot", "--exclude", "hidden")
    values: dict[str, list[Any]] = {
        "binary": ["SET", chance.randbytes(5_000_001)], "text": ["SET", "é\n" * 2_000_000], "empty": ["SET", ""],
        "hidden": ["SET", chance.randbytes(3_000_000)], "bits": ["SETBIT", 40_000_000, 1],
        "list": ["RPUSH", *range(300_000)], "stream": ["XADD", "MAXLEN", 0, "5-5", "a", "b"]}
    for key, (name, *words) in values.items():
        node.call(name, key, *words)
        node.call("RPUSH", "copy of " + key, "replaced")
        node.call("RESTORE", "copy of " + key, 1_000_000, node.call("DUMP", key), "REPLACE")
    lines = start + after(start, node, "--exclude", "hidden")
    assert not differences(rebuilt(lines), node, selected=lambda db, key: key != b"hidden").keys()
    assert not reasons(lines)
    lines = once(node, "--snapshot")
    assert not differences(rebuilt(lines), node).keys() and len(slots_in(of_type(lines, "snapshot"))) == harness.SLOTS
    assert sum(line["ops"][0]["key"] == "list" for line in of_type(lines, "key")) > 1
