"""Bloom filters: recorded replies, both vendors' formats, limits and clients. See also test_module_types.py."""

import runpy
import struct
from typing import Any, Iterator

import pytest
import redis

import resp
from conftest import skein_only
from support import harness
from support.module_source import ModuleSource
from support.redis_primary import MakeNode, start_primary
from support.replicas import linked, replication
from support.sync_stream import ask, read_bulk, read_change
from support.waits import await_that

pytestmark = skein_only
RECORDED = harness.ROOT / "tests" / "compat" / "modules"
SEED = bytes(range(32))
# From the library that valkey-bloom uses. It holds the first 20 items.
VALKEY_BLOB = struct.pack("<BQI", 1, 16, 4) + SEED + bytes.fromhex("3d87e084540a3091acc63e4a64e2bb22")
VALKEY_POSITIVES = [*range(20), 102, 120, 123, 134]
VALKEY_DUMP = (struct.pack("<BIddBQQ", 1, 2, 0.05, 0.5, 1, 1, len(VALKEY_BLOB)) + VALKEY_BLOB
               + struct.pack("<QQ", 20, 20))


@pytest.fixture
def node(make_node: MakeNode) -> harness.Node:
    return make_node(cluster_enabled="no", enable_debug_command="yes").start()


def items(count: int, prefix: str = "item") -> list[str]:
    return ["%s:%d" % (prefix, i) for i in range(count)]


def positives(node: harness.Node, key: str, count: int, prefix: str = "item") -> list[int]:
    return [i for i, found in enumerate(node.call("BF.MEXISTS", key, *items(count, prefix))) if found]


def chunks(node: harness.Node, key: str) -> Iterator[list[Any]]:
    chunk = [0]
    while (chunk := node.call("BF.SCANDUMP", key, chunk[0]))[0]:
        yield chunk


def payload(value: bytes) -> bytes:
    """With a version whose checksum is optional."""
    return value + struct.pack("<HQ", 12, 0)


def valkey_value(blob_first: bool, count: int = 20) -> bytes:
    head = b"\x07\x81" + bytes.fromhex("6e5a2899f96dac01") + struct.pack("<5BdBd2B", 2, 1, 2, 2, 4, 0.05, 4, 0.5, 2, 1)
    blob, counts = bytes([5, len(VALKEY_BLOB)]) + VALKEY_BLOB, bytes([2, 20, 2, count])
    return head + (blob + counts if blob_first else counts + blob) + b"\0"


def redis_header(flags: int = 5, size: int = 8, bits: int = 64, hashes: int = 3, exponent: int = 0) -> bytes:
    return struct.pack("<QIIIQQQddIQB", 0, 1, flags, 2, size, bits, 0, 0.01, 9.6, hashes, 5, exponent)


@pytest.mark.parametrize("name", [pytest.param("bloom.txt", marks=pytest.mark.core), "bloom-resp3.txt"])
def test_the_replies_are_those_recorded_from_redis(node: harness.Node, name: str) -> None:
    node.call("CONFIG", "SET", "bf-strict-error-rate", "no")
    record = runpy.run_path(str(RECORDED.parent / "record.py"))  # ops/chaos has a module of that name
    lines = iter((RECORDED / name).read_text(encoding="utf-8").splitlines())
    with node.client() as client:
        for line in lines:
            if line.startswith("! resp "):
                client.call("HELLO", line.split()[2])
            elif line.startswith("> "):
                client.send(*record["split_words"](line[2:]))
                assert record["escape"](client.raw_reply()) == next(lines), line
        assert client.call("DBSIZE") > 1


def test_the_filters_in_a_file_of_redis_answer_and_are_written_the_same(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no")
    file = (RECORDED / "redis-8.8" / "dump.rdb").read_bytes()
    node.folder.mkdir(exist_ok=True)
    (node.folder / "dump.rdb").write_bytes(file)
    node.start()
    rows = (RECORDED / "redis-8.8" / "expected.tsv").read_text(encoding="utf-8").splitlines()
    filters = [row.split("\t") for row in rows if row.startswith("filter:")]
    assert len(filters) == 7
    for key, kind, expiry, content in filters:
        assert (node.call("TYPE", key), node.call("PEXPIRETIME", key)) == (kind.encode(), int(expiry))
        found = ["%s=%d" % (name, node.call("BF.INFO", key, name)[0]) for name in ("capacity", "filters", "items")]
        assert content.split() == [*found, "answers=" + "".join(map(str, node.call("BF.MEXISTS", key, *items(1000))))]
    for key in ("filter:full", "filter:expansion-1"):  # Redis has not compressed these
        assert node.call("DUMP", key)[1:-10] in file


@pytest.mark.parametrize("command", [
    ["RESTORE", "f", 0, payload(valkey_value(True))], ["RESTORE", "f", 0, payload(valkey_value(False))],
    ["BF.LOAD", "f", VALKEY_DUMP],
    ["BF.INSERT", "f", "CAPACITY", 20, "ERROR", "0.1", "TIGHTENING", "0.5", "SEED", SEED, "ITEMS", *items(20)]])
def test_a_filter_of_valkey_keeps_its_hashing(node: harness.Node, command: list[Any]) -> None:
    node.call("CONFIG", "SET", "bf-strict-error-rate", "no")
    node.call(*command)
    assert node.call("TYPE", "f") == b"bloomfltr" and positives(node, "f", 200) == VALKEY_POSITIVES
    # One item is a false positive when it is added, and is not counted.
    assert node.call("DUMP", "f")[:-10] == valkey_value(False, 19 if command[0] == "BF.INSERT" else 20)
    node.call("BF.MADD", "f", *items(5000))
    node.call("DEBUG", "RELOAD")
    assert len(positives(node, "f", 5000)) == 5000


@pytest.mark.parametrize("flags, exponent", [(0, 6), (4, 6), (1, 0)])
def test_a_filter_of_an_early_redisbloom_grows(node: harness.Node, flags: int, exponent: int) -> None:
    node.call("BF.LOADCHUNK", "f", 1, redis_header(flags, exponent=exponent))
    node.call("BF.MADD", "f", *items(3000))
    node.call("DEBUG", "RELOAD")
    assert len(positives(node, "f", 3000)) == 3000 and len(positives(node, "f", 3000, "other")) < 300


@pytest.mark.parametrize("dialect", ["redis", "valkey"])
@pytest.mark.parametrize("error, options",
                         [(0.01, "20000"), (0.001, "20000"), (0.01, "3000"), (0.05, "20000 NONSCALING"),
                          (0.001, "100"), (0.01, "1"), (0.001, "200 EXPANSION 1")])
def test_the_error_rate(node: harness.Node, dialect: str, error: float, options: str) -> None:
    node.call("CONFIG", "SET", "rdb-dialect", dialect)
    node.call("BF.RESERVE", "f", str(error), *options.split())
    node.call("BF.MADD", "f", *items(20000))
    assert len(positives(node, "f", 20000)) == 20000
    rate = len(positives(node, "f", 100000, "other")) / 100000
    print("measured", rate)
    assert rate <= error


@pytest.mark.parametrize("strict", ["yes", "no"])
def test_a_filter_keeps_its_sizing(node: harness.Node, strict: str) -> None:
    node.call("CONFIG", "SET", "bf-strict-error-rate", strict)
    node.call("BF.RESERVE", "f", "0.001", 10)
    empty = node.call("DUMP", "f")
    node.call("BF.MADD", "f", *items(500))
    node.call("CONFIG", "SET", "bf-strict-error-rate", "no" if strict == "yes" else "yes")
    node.call("RESTORE", "copy", 0, empty)
    node.call("BF.MADD", "copy", *items(500))
    assert node.call("DUMP", "copy") == node.call("DUMP", "f")


@pytest.mark.slow
def test_a_redis_replica_gets_the_enlarged_layers(node: harness.Node, make_node: MakeNode) -> None:
    """A node that imports the commands as an AOF sizes layers as Redis does."""
    with ask(node, "SYNC") as stream:
        read_bulk(stream)
        node.call("BF.RESERVE", "small", "0.001", 10)
        node.call("BF.RESERVE", "large", "0.01", 50000)
        for count in (5, 200, 210):
            node.call("BF.MADD", "small", *items(count))
        node.call("BF.MADD", "large", *items(55000))
        node.call("SET", "end", 1)
        commands = list(iter(lambda: read_change(stream), [b"SET", b"end", b"1"]))
    assert [command[1] for command in commands if command[0] == b"RESTORE"] == [b"small"]
    replica = make_node(cluster_enabled="no", appendonly="yes", enable_debug_command="yes")
    replica.folder.mkdir(exist_ok=True)
    (replica.folder / "appendonly.aof").write_bytes(b"".join(resp.encode(*command) for command in commands))
    node.call("DEL", "end")
    assert replica.start().call("DEBUG", "DIGEST") == node.call("DEBUG", "DIGEST")


@pytest.mark.slow
@pytest.mark.parametrize("tightening", ["0.5", "0.9"])
def test_the_error_rate_with_a_seed(node: harness.Node, tightening: str) -> None:
    node.call("BF.INSERT", "f", "CAPACITY", 3000, "TIGHTENING", tightening, "SEED", SEED, "ITEMS", *items(20000))
    assert len(positives(node, "f", 30000, "other")) <= 300


@pytest.mark.parametrize("dialect", ["redis", "valkey"])
def test_a_large_filter_is_copied_in_chunks(node: harness.Node, dialect: str) -> None:
    node.call("CONFIG", "SET", "rdb-dialect", dialect)
    node.call("BF.INSERT", "f", "CAPACITY", 100, "EXPANSION", 20000, "ITEMS", *items(2000))
    for cursor, chunk in chunks(node, "f"):
        assert len(chunk) <= 1 << 20
        node.call("BF.LOADCHUNK", "copy", cursor, chunk)
    assert node.call("DUMP", "copy") == node.call("DUMP", "f") and len(positives(node, "copy", 2000)) == 2000


@pytest.mark.slow
@pytest.mark.unsanitized
def test_writes_to_a_shared_filter_do_not_duplicate_it(node: harness.Node) -> None:
    """COPY shares the pages as a snapshot does. Each of them gets about 20 new bits."""
    node.call("BF.INSERT", "f", "CAPACITY", 40_000_000, "ITEMS", *items(20000))
    before = node.memory()
    node.call("COPY", "f", "copy")
    node.call("BF.MADD", "f", *items(20000, "later"))
    assert node.memory() - before < node.call("MEMORY", "USAGE", "f") / 4
    assert (len(positives(node, "f", 20000, "later")), positives(node, "copy", 20000, "later")) == (20000, [])


def test_a_refused_command_changes_nothing(node: harness.Node) -> None:
    node.call("CONFIG", "SET", "maxmemory", "100mb", "maxmemory-policy", "allkeys-lru")
    node.call("CONFIG", "SET", "bf-strict-error-rate", "no")  # the cursors below depend on the size
    *added, error = node.call("BF.INSERT", "full", "CAPACITY", 2, "NONSCALING", "ITEMS", "a", "a", "b", "c", "d")
    assert (added, str(error)) == ([1, 0, 1], "ERR non scaling filter is full")
    node.call("BF.INSERT", "steep", "CAPACITY", 1000, "ERROR", "1e-20", "EXPANSION", 32768, "ITEMS", *items(1000))
    node.call("BF.INSERT", "exact", "CAPACITY", 1, "ERROR", "1e-300", "EXPANSION", 1, "ITEMS", *items(200))
    digest = node.call("DEBUG", "DIGEST")
    refused: list[tuple[Any, ...]] = [
        ("is full", "BF.ADD", "full", "c"), ("OOM", "BF.ADD", "steep", "c"), ("would exceed", "BF.ADD", "exact", "c"),
        ("OOM", "BF.RESERVE", "new", "0.01", 1 << 30), ("would exceed", "BF.RESERVE", "new", "1e-300", 1 << 30),
        ("item exists", "BF.RESERVE", "full", "0.01", 5), ("range", "BF.RESERVE", "new", "0.1", 5, "EXPANSION", 32769),
        ("halves", "BF.INSERT", "new", "SEED", "s" * 32),
        ("32 bytes", "BF.INSERT", "new", "SEED", "x"), ("BUSYKEY", "BF.LOAD", "full", VALKEY_DUMP),
        ("not found", "BF.LOADCHUNK", "new", 9, "12345678"), ("bad data", "BF.LOADCHUNK", "full", 1, redis_header()),
        *(("does not fit", "BF.LOADCHUNK", "full", cursor, "12345678") for cursor in (10, 100, -1)),
        *(("bad data", "BF.LOADCHUNK", "new", 1, redis_header(**{name: value})) for name, value in (
            ("bits", 0), ("bits", 65), ("exponent", 7), ("exponent", 64), ("size", 1 << 61), ("hashes", 1 << 30))),
        *(("bad data", "BF.LOAD", "new", VALKEY_DUMP[:size]) for size in range(len(VALKEY_DUMP))),
        *(("Bad data", "RESTORE", "new", 0, payload(value[:size]))
          for value in (valkey_value(False), node.call("DUMP", "full")[:-10]) for size in range(len(value)))]
    with node.client() as client:
        for reason, *command in refused:
            with pytest.raises(resp.Error, match=reason):
                client.call(*command)
    node.call("DEBUG", "RELOAD")
    assert node.call("DEBUG", "DIGEST") == digest


def test_the_defaults_apply_only_to_new_filters(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", appendonly="yes").start()
    assert node.call("CONFIG", "GET", "bf-error-rate")[1] == b"0.01"
    node.call("CONFIG", "SET", "bf-initial-size", 1000, "bf-error-rate", "0.1", "bf-expansion-factor", 0)
    node.call("CONFIG", "SET", "bf-strict-error-rate", "no")
    node.call("BF.ADD", "f", "a")
    node.kill()
    assert node.start().call("BF.DEBUG", "f") == [
        b"size:1", b"bytes:600 bits:4800 hashes:4 hashwidth:64 capacity:1000 size:1 ratio:0.1"]


def test_the_commands_that_the_vendors_log_are_imported(make_node: MakeNode) -> None:
    node = make_node(cluster_enabled="no", appendonly="yes", rdb_dialect="valkey")
    node.folder.mkdir(exist_ok=True)
    (node.folder / "appendonly.aof").write_bytes(
        resp.encode("BF.INSERT", "full", "CAPACITY", 1, "NONSCALING", "ITEMS", "a") + resp.encode("BF.ADD", "full", "b")
        + resp.encode("BF.INSERT", "f", "CAPACITY", 20, "ERROR", "0.05", "SEED", SEED, "EXPANSION", 2)
        + resp.encode("BF.MADD", "f", *items(20)) + resp.encode("BF.LOAD", "loaded", VALKEY_DUMP))
    assert node.start().call("TYPE", "full") == b"MBbloom--"
    assert positives(node, "f", 200) == positives(node, "loaded", 200) == VALKEY_POSITIVES


@pytest.mark.extras
def test_a_replica_of_the_other_vendor_is_refused(node: harness.Node, make_node: MakeNode) -> None:
    replica = start_primary(make_node, "valkey-9.1")
    replica.call("REPLICAOF", "127.0.0.1", node.port)
    await_that(lambda: linked(replica))
    node.call("BF.ADD", "f", "a")
    await_that(lambda: "hashing needs Redis" in str(replication(node).get("sync_last_refusal")))


def test_an_import_repeats_additions_to_a_large_filter(node: harness.Node, make_node: MakeNode,
                                                       start_import: Any) -> None:
    target = make_node(cluster_enabled="no", bf_initial_size=7).start()
    node.call("BF.INSERT", "f", "CAPACITY", 20000, "ERROR", "1e-9", "ITEMS", *items(19990))
    with ModuleSource(node) as source:
        def copies_after(*commands: list[Any]) -> int:
            source.write(list(commands))
            await_that(lambda: target.call("DUMP", "f") == node.call("DUMP", "f"))
            return source.dumped.count(b"f")

        start_import(source, target).await_line("In sync")
        copies = copies_after(["BF.ADD", "f", "first"])
        assert copies_after(["BF.ADD", "f", "a"], ["BF.MADD", "f", *items(20, "b")],
                            ["BF.INSERT", "f", "CAPACITY", 5, "ITEMS", "c"]) == copies
        assert copies_after(["DEL", "f"], ["BF.ADD", "f", "a"]) > copies


def test_redis_py(node: harness.Node) -> None:
    client: Any = redis.Redis(port=node.port)
    bloom = client.bf()
    assert bloom.create("f", 0.001, 2, expansion=4) and bloom.add("f", "a") == 1 and bloom.exists("f", "z") == 0
    assert bloom.madd("f", "a", "b") == [0, 1] and bloom.insert("f", ["c"], noCreate=True) == [1]
    info = bloom.info("f")
    assert (info.capacity, info.filterNum, info.insertedNum, info.expansionRate) == (10, 2, 3, 4)
    for cursor, chunk in chunks(node, "f"):
        bloom.loadchunk("copy", cursor, chunk)
    assert bloom.mexists("copy", "a", "c", "z") == [1, 1, 0]
    assert "bf" in [module["name"] for module in client.info("modules")["modules"]]


@pytest.mark.slow
def test_node_redis(make_cluster: Any) -> None:
    harness.run(["node", harness.ROOT / "tests" / "e2e" / "js" / "node_redis_bloom.js",
                 *(node.port for node in make_cluster(2))])


def test_the_sizes_in_the_manual(node: harness.Node) -> None:
    table = (harness.ROOT / "docs" / "bloom.md").read_text().split("| error rate \\ capacity |")[1].split("\n\n")[0]
    capacities, _, *rows = [line.replace(",", "").strip("| ").split(" | ") for line in table.splitlines()]
    assert rows
    for rate, *cells in rows:
        for capacity, cell in zip(capacities, cells, strict=True):
            for strict, size in zip(("yes", "no"), cell.split(" / "), strict=True):
                node.call("CONFIG", "SET", "bf-strict-error-rate", strict)
                node.call("DEL", "k")
                node.call("BF.RESERVE", "k", rate, capacity)
                assert node.call("BF.INFO", "k", "SIZE") == [int(size)], (rate, capacity, strict)


def test_a_filter_with_too_many_layers_is_unsupported(node: harness.Node) -> None:
    one_layer = valkey_value(blob_first=False)
    start, layers = one_layer.index(bytes([2, 20, 2, 20])), 1081
    full_layer = one_layer[start + 2:-1]
    value = one_layer[:11] + struct.pack(">H", 0x4000 | layers) + one_layer[12:start] + full_layer * (layers - 1)
    with pytest.raises(resp.Error, match="cannot restore key 'k': the value is a Bloom filter of more than"):
        node.call("RESTORE", "k", 0, payload(value + one_layer[start:]))
