"""skein-admin import follows a write to a large key at the cost of the write."""

import pathlib
import random

import pytest

from benchmarks.mixed_data import FAR_FUTURE_MS, content
from conftest import skein_only
from support import harness, job_queue, redis_primary, unsharded
from support.admin_tool import Factory, admin, at
from support.buckets import peak_so_far
from support.import_sources import single
from support.imports import call_all, empty_target, every_peer
from support.module_source import ModuleSource
from support.spilling import staying_small
from support.waits import await_that

pytestmark = skein_only
ELEMENTS = [job_queue.job(number) for number in range(1500)]


def dumps(node: harness.Node) -> int:
    return int(node.info("commandstats")["cmdstat_dump"].split(",")[0].partition("=")[2])


@pytest.mark.parametrize("peer", [pytest.param("7.0", marks=pytest.mark.core), "redis", "valkey"])
def test_no_write_has_a_large_key_copied_again(make_node: Factory, make_cluster: Factory, start_import: Factory,
                                               peer: str) -> None:
    source, target = single(make_node, peer), make_cluster(2)
    job_queue.prepare(source)
    pairs = [word for pair in enumerate(ELEMENTS) for word in pair]
    for words in (["SADD", "a", *ELEMENTS], ["SADD", "b", *ELEMENTS], ["HSET", "h", *pairs], ["ZADD", "z", *pairs]):
        source.call(*words)
    writes = ["RPOPLPUSH queue active", "BLMOVE active done LEFT RIGHT 1", "LMOVE done queue LEFT LEFT", "DEL active",
              "LMOVE queue queue LEFT RIGHT", "LMPOP 1 queue LEFT", "RPUSH active #", "BRPOPLPUSH active queue 1",
              "SADD a #", "SMOVE a b #", "SPOP b 2", "EXPIRE a 5000 NX", "PERSIST a", "ZMPOP 1 z MIN", "EXPIRE z 100",
              "GEOADD z 1 1 #", "HINCRBYFLOAT h n 0.5", "XADD events MAXLEN ~ 2000 LIMIT 100 * state acked",
              "XREADGROUP GROUP audit c STREAMS events >", "XAUTOCLAIM events audit d 0 0",
              "RENAME b {b}2", "SADD {b}2 x#", "RENAMENX {b}2 b"]
    if peer != "7.0":
        writes += ["HPEXPIREAT h %d FIELDS 2 # n" % FAR_FUTURE_MS, "HINCRBY h new# 1", "HSETEX h EX 5000 FIELDS 1 x #",
                   "HPERSIST h FIELDS 1 x", "HGETDEL h FIELDS 1 10#"]
    if peer == "redis":
        writes += ["XCFGSET events IDMP-DURATION 500#", *["XADD events IDMP p # * f v"] * 2,
                   "XADD events IDMPAUTO p MAXLEN ~ 2000 LIMIT 100 * f #"]
    tool = start_import(source, target[0])
    tool.await_line("In sync")

    def copied_keys(number: int) -> int:
        before = dumps(source)
        call_all(source, "MULTI", *[write.replace("#", str(number)) for write in writes], "EXEC")
        await_that(lambda: content(target) == content([source]))
        return dumps(source) - before

    # The first writes have the keys copied, and show which lists belong together.
    assert [copied_keys(number) for number in range(7)][3:] == [1] * 4  # the DUMP that finds {b}2 gone
    tool.cut_over()
    assert "other clients" not in tool.said()
    if peer != "7.0":
        times = ("HPEXPIRETIME", "h", "FIELDS", 4, 6, "n", "x", 106)
        assert harness.owner(target, "h").call(*times) == source.call(*times)
    if peer == "redis":
        repeated = [harness.owner(target, "events").call("XADD", "events", *words.split())
                    for words in ("IDMPAUTO p * f 6", "IDMP p 6 * f v")]
        assert repeated == [entry[0] for entry in source.call("XREVRANGE", "events", "+", "-", "COUNT", 2)]


@pytest.mark.parametrize("write", ["SORT z ALPHA LIMIT 0 1 STORE result", "GEORADIUS z 1 1 1 km STORE result",
                                   "GEORADIUSBYMEMBER z here 1 km STOREDIST result", "RENAME z result"])
@pytest.mark.extras
def test_the_key_that_a_result_comes_from_is_not_copied(make_node: Factory, start_import: Factory, write: str) -> None:
    source, target = single(make_node), empty_target(make_node)
    source.call("ZADD", "z", *[word for n in range(2000) for word in (n, random.Random(n).randbytes(500).hex())])
    call_all(source, "GEOADD z 1 1 here")
    tool = start_import(source, target)
    tool.await_line("In sync")
    before = int(target.info("stats")["total_net_input_bytes"])
    call_all(source, "MULTI", "PEXPIREAT z %d" % FAR_FUTURE_MS, write, "ZADD z 1 later", "EXEC")
    tool.cut_over()
    assert int(target.info("stats")["total_net_input_bytes"]) - before < 500000
    assert content([target]) == content([source])


@pytest.mark.extras
def test_the_scan_method_leaves_a_busy_large_key_for_the_cutover(make_node: Factory, start_import: Factory) -> None:
    source, target = single(make_node, notify_keyspace_events="EA"), empty_target(make_node)
    source.call("RPUSH", "queue", *ELEMENTS)
    tool = start_import(source, target, "--method", "scan")
    tool.await_line("In sync")
    before = dumps(source)
    for number in range(1, 6):
        source.call("RPOPLPUSH", "queue", "active")
        await_that(lambda: target.call("LLEN", "active") == number)
    assert dumps(source) - before == 5
    assert tool.cut_over()["keys_verified"] == 2 and content([target]) == content([source])


def test_writes_that_redis_refuses_after_7_0(make_node: Factory, start_import: Factory) -> None:
    source, target = single(make_node, "7.0"), empty_target(make_node)
    if not source.info("server")["redis_version"].startswith("7.0."):
        pytest.skip("this system's Redis is newer than 7.0")
    job_queue.prepare(source)
    source.call("RPUSH", "queue", "a", "b", "a")
    for number in range(1, 101):
        source.call("XADD", "s", number, "f", random.Random(number).randbytes(10_000))
    tool = start_import(source, target)
    tool.await_line("In sync")
    assert source.call("LREM", "queue", -2**63, "a") == 2
    call_all(source, "XDEL s 99 100", "XSETID s 98", "XADD s 99 f v")
    tool.cut_over()
    assert content([target]) == content([source])


@pytest.mark.extras
def test_moves_back_and_forth_are_pipelined(make_node: Factory, start_import: Factory) -> None:
    source, target = single(make_node), empty_target(make_node)
    job_queue.prepare(source)
    tool = start_import(source, target)
    tool.await_line("In sync")
    cycle = ["RPOPLPUSH queue active", "LPUSH active x", "RPOPLPUSH active queue", "LREM active -1 x",
             "LMOVE queue queue RIGHT LEFT"]
    for count in (1, 1, 1, 1000):
        copies, reads = dumps(source), int(target.info("stats")["total_reads_processed"])
        call_all(source, "MULTI", *cycle * count, "EXEC")
        if count == 1:
            await_that(lambda: content([target]) == content([source]))
    tool.cut_over()
    assert dumps(source) == copies and int(target.info("stats")["total_reads_processed"]) - reads < 1000
    assert content([target]) == content([source])


@pytest.mark.slow
@every_peer
def test_random_writes_to_large_keys(make_node: Factory, start_import: Factory, peer: str) -> None:
    source, target = single(make_node, peer), empty_target(make_node)
    chance = random.Random(peer)
    choices = {"l": ["big0", "big1", "small0", "small1", "small2"], "w": ["small0", "small1"],
               "side": ["LEFT", "RIGHT"],
               "n": list(map(str, range(1, 30)))}
    writes = ["LMOVE l l side side"] * 12 + [
        "RPUSH l n n", "LREM l 1 n", "LPOP l", "DEL w", "PEXPIRE w n", "PERSIST w", "PERSIST l", "EXPIRE l 5000",
        "HSET h n n", "HINCRBY h n 1", "HPEXPIRE h n FIELDS 1 n", "HPERSIST h FIELDS 2 n n", "HDEL h n",
        "RENAME w w", "RENAMENX big0 big2", "RENAMENX big2 big0", "RENAME big2 big0"]
    for key in ("big0", "big1"):
        source.call("RPUSH", key, *ELEMENTS)
    source.call("HSET", "h", *[word for element in ELEMENTS for word in (element, element)])
    tool = start_import(source, target)
    tool.await_line("In sync")
    with source.client() as client:
        for _ in range(15):
            for _ in range(600):
                client.pipeline([[chance.choice(choices.get(word, [word])) for word in chance.choice(writes).split()]])
            redis_primary.await_same(source, target)
    assert tool.cut_over()["commands_repeated"] > 0


@pytest.mark.extras
def test_an_unsharded_target_takes_16_databases(make_node: Factory, start_import: Factory) -> None:
    source, target = single(make_node), unsharded.form(make_node)
    job_queue.prepare(source)
    for db in range(16):
        call_all(source, "SELECT %d" % db, "MSET a %d b 1" % db)
    with job_queue.Load(source) as load:
        tool = start_import(source, target[1])
        tool.await_line("In sync")
        load.await_more(100)
        target[0].kill()
        call_all(source, "SELECT 15", "RENAME a c", "MOVE c 14")
        tool.await_line("Copying")
        load.await_more(100)
        tool.cut_over()
    primary = unsharded.await_primary(target[1:])
    assert not load.lost(primary) and "one slot" not in tool.said()
    for db in range(16):
        assert content([primary], db) == content([source], db), db


@pytest.mark.parametrize("maxmemory", [0, 1])
def test_the_first_write_is_repeated_unless_the_source_is_full(make_node: Factory, start_import: Factory,
                                                               maxmemory: int) -> None:
    source, target = single(make_node, "7.0"), empty_target(make_node)
    source.call("RPUSH", "queue", *["%01000d" % number for number in range(2000)])
    source.call("CONFIG", "SET", "maxmemory", maxmemory)
    tool = start_import(source, target)
    tool.await_line("In sync")
    source.call("LPOP", "queue")
    # Above maxmemory, only Redis 7.0 refuses the transaction with which the tool reads the key.
    refuses = maxmemory and source.info("server")["redis_version"].startswith("7.0.")
    assert tool.cut_over()["commands_repeated"] == (0 if refuses else 1)
    assert content([target]) == content([source])


def test_writes_to_filters_and_documents_are_repeated(make_node: Factory, start_import: Factory) -> None:
    node, target = empty_target(make_node), empty_target(make_node)
    call_all(node, "BF.RESERVE filter 0.001 100000", 'JSON.SET doc $ {"a":[],"n":1,"s":"%s"}' % ("x" * 100000))
    node.call("BF.MADD", "filter", *range(1000))
    writes = ["BF.INSERT filter CAPACITY 5 ITEMS #", "JSON.ARRAPPEND doc $.a #", "JSON.NUMINCRBY doc $.n 2",
              "JSON.MSET doc $.m #"]
    with ModuleSource(node) as source:
        start_import(source, target).await_line("In sync")
        for number in ("-1", "-2"):
            before = len(source.dumped)
            source.write([write.replace("#", number).split() for write in writes])
            await_that(lambda: all(target.call("DUMP", key) == node.call("DUMP", key) for key in ("filter", "doc")))
        assert len(source.dumped) == before


@pytest.mark.parametrize("early_worker", [False, True])
@pytest.mark.extras
def test_a_job_taken_from_the_target_is_copied_again(make_node: Factory, start_import: Factory,
                                                     early_worker: bool) -> None:
    source, target = single(make_node), empty_target(make_node)
    source.call("RPUSH", "queue", *["%01000d" % number for number in range(2000)])
    tool = start_import(source, target)
    tool.await_line("In sync")
    call_all(source, "LPOP queue", "PEXPIREAT queue %d" % FAR_FUTURE_MS)
    await_that(lambda: target.call("TTL", "queue") > 0)
    if early_worker:
        target.call("LPOP", "queue")
    tool.cut_over()
    assert content([target]) == content([source])
    assert ("other clients have written to the target" in tool.said()) == early_worker


@pytest.mark.slow
@pytest.mark.unsanitized
@pytest.mark.parametrize("peer", ["redis", "skein"])
def test_memory_does_not_depend_on_the_size_of_a_value(make_node: Factory, start_import: Factory, peer: str) -> None:
    source = empty_target(make_node) if peer == "skein" else single(make_node, peer)
    target, piece = empty_target(make_node), random.randbytes(100_000)
    source.call("HSET", "hash", *(word for field in range(900) for word in (field, piece)))
    source.call("SET", "compressible", bytes(90_000_000))
    tool = start_import(source, target)
    tool.await_line("In sync")
    source.call("SET", "string", piece * 900)
    await_that(lambda: target.call("EXISTS", "string"), tool.said)
    peak = peak_so_far(tool.process.pid)
    print("peak MiB:", peak)
    assert tool.cut_over()["keys_verified"] >= 2 and peak < 70
    same = content([source]) == content([target])
    assert same


@pytest.mark.slow
@pytest.mark.unsanitized
@pytest.mark.parametrize("kind", [pytest.param("stream", marks=pytest.mark.extras), "document", "filter"])
def test_values_are_not_held_while_they_are_checked(make_node: Factory, start_import: Factory, kind: str) -> None:
    # The two sides serialize the value differently, so that it must be decoded.
    source = single(make_node, "redis") if kind == "stream" else empty_target(make_node)
    source.call("CONFIG", "SET", "rdbcompression", "no")
    target, piece = empty_target(make_node), "x" * 100_000
    with source.client() as client:
        if kind == "stream":
            client.pipeline([["XADD", "k", "*", "f", piece]] * 900)
        elif kind == "document":
            client.pipeline([["JSON.SET", "k", "$", "[]"], *[["JSON.ARRAPPEND", "k", "$", '"%s"' % piece]] * 900])
        else:
            client.call("BF.RESERVE", "k", 0.001, 45_000_000)
            client.call("BF.MADD", "k", *range(20_000))
    tool = start_import(source, target)
    with staying_small(tool.process.pid):
        tool.await_line("In sync")
    assert tool.cut_over()["keys_verified"] == 1


@pytest.mark.extras
def test_large_values_need_no_temporary_folder(make_node: Factory, monkeypatch: pytest.MonkeyPatch,
                                               tmp_path: pathlib.Path) -> None:
    source, target, value = single(make_node), empty_target(make_node), random.randbytes(5 << 20)
    source.call("SET", "k", value)
    monkeypatch.setenv("TMPDIR", str(tmp_path / "missing"))
    admin("import", at(source), at(target), "--cutover")
    assert target.call("GET", "k") == value
