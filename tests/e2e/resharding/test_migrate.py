"""MIGRATE: its words and errors, what waits for keys in flight, and slots that are half moved."""

import contextlib
import pathlib
import select
import socket
from collections.abc import Callable, Iterator
from typing import Any

import pytest

import launcher
import peers
import resp
from conftest import skein_only
from support import clusters, harness, typed_keys
from support.tls_site import Site
from support.waits import await_that

Make = Callable[..., harness.Node]
Pair = tuple[harness.Node, harness.Node]
HOST = "127.0.0.1"
SLOT = harness.key_slot("{b}")  # of the first of two nodes
REFUSED = "ERR Target instance replied with error: "


def said(node: harness.Node, *commands: str) -> list[Any]:
    """The replies on one connection, errors as text. A lone _ is the empty string."""
    with node.client() as client:
        replies = client.pipeline([["" if word == "_" else word for word in line.split()] for line in commands])
    return [str(reply) if isinstance(reply, resp.Error) else reply for reply in replies]


def alone(make_node: Make, **directives: Any) -> harness.Node:
    node = make_node(cluster_enabled="no", client_loops=2, appendonly="yes", **directives)
    node.start()
    return node


def open_slot(source: harness.Node, target: harness.Node) -> None:
    target.call("CLUSTER", "SETSLOT", SLOT, "IMPORTING", source.node_id())
    source.call("CLUSTER", "SETSLOT", SLOT, "MIGRATING", target.node_id())


@pytest.fixture
def pair(make_cluster: Callable[..., Pair]) -> Pair:
    return make_cluster(2, client_loops=2, storage_shards=3, appendonly="yes")


@contextlib.contextmanager
def in_flight(node: harness.Node, *keys: str, timeout: int = 30000) -> Iterator[tuple[resp.Client, socket.socket]]:
    """The client of a MIGRATE whose keys have reached a target that the test plays, and that target's connection."""
    with socket.create_server((HOST, 0)) as listener, node.client() as client:
        listener.settimeout(10)
        client.send("MIGRATE", HOST, listener.getsockname()[1], "", 0, timeout, "KEYS", *keys)
        with listener.accept()[0] as target:
            target.settimeout(10)
            assert b"SELECT" in target.recv(65536)
            target.sendall(b"+OK\r\n")
            assert b"RESTORE" in target.recv(65536)
            yield client, target


def held(node: harness.Node, *commands: str) -> resp.Client:
    """A client whose last command has been read and is not answered."""
    client: resp.Client = node.client()
    client.send_raw("".join(line + "\r\n" for line in ("PING", *commands)).encode())
    for _ in commands:
        client.reply()
    node.call("DBSIZE")  # every loop has had a turn since
    assert not select.select([client.socket], [], [], 0)[0]
    return client


def test_words_and_errors(make_node: Make) -> None:
    source, target = alone(make_node, slowlog_log_slower_than=0), alone(make_node)
    to = "MIGRATE %s %d " % (HOST, target.port)
    source.call("MSET", "a", 1, "b", 2, "keys", 3)
    for words, reply in [
            ("a 0 5000 WHAT", "ERR syntax error"), ("a 0 5000 AUTH2 user", "ERR syntax error"),
            ("a x 5000", "ERR value is not an integer or out of range"),
            ("a 0 5000 KEYS b", "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string"),
            ("none 0 5000", b"NOKEY"), ("_ 0 5000 KEYS", b"NOKEY"), ("a 3 5000 COPY", b"OK"),
            ("a 3 5000", REFUSED + "BUSYKEY Target key name already exists."),
            ("_ 3 5000 KEYS a none keys b", REFUSED.replace("ERR", "INDOUBT Only some keys were transferred:") +
             "BUSYKEY Target key name already exists."),
            ("a 99 5000", REFUSED + "ERR DB index is out of range")]:
        assert said(source, to + words) == [reply], words
    assert source.call("KEYS", "*") == [b"a"]
    assert said(target, "SELECT 3", "MGET a b keys")[1] == [b"1", b"2", b"3"]
    assert said(source, "COMMAND GETKEYS " + to + "_ 0 0 AUTH keys KEYS a keys b") == [[b"a", b"keys", b"b"]]
    assert said(source, "MIGRATE %s %d a 0 5000" % (HOST, harness.free_port())) == [
        "IOERR error or timeout writing to target instance"]
    assert source.info("stats")["migrate_cached_sockets"] == "1"

    # The cached connection is cut, and the next one needs a password.
    said(target, "CLIENT KILL TYPE normal", "CONFIG SET requirepass sesame")
    assert said(source, to + "a 3 5000")[0].startswith(REFUSED + "NOAUTH")
    assert said(source, to + "a 3 5000 AUTH wrong")[0].startswith(REFUSED + "WRONGPASS")
    assert said(source, to + "a 3 5000 COPY REPLACE AUTH sesame", to + "a 3 5000 REPLACE AUTH2 default sesame",
                "DBSIZE") == [b"OK", b"OK", 0]
    assert "sesame" not in str(source.call("SLOWLOG", "GET", 100))


@skein_only
@pytest.mark.extras
def test_every_type_goes_to_redis_and_back(make_node: Make, tmp_path: pathlib.Path) -> None:
    node, keys = alone(make_node), typed_keys.names(1100)
    typed_keys.fill(node, keys)
    before = typed_keys.content(node)
    with launcher.Server(peers.valkey(), tmp_path / "redis") as peer:
        assert node.call("MIGRATE", "localhost", peer.port, "", 0, 5000, "KEYS", *keys) == b"OK"
        node.kill()
        assert node.start().call("DBSIZE") == 0
        assert peer.call("MIGRATE", HOST, node.port, "", 0, 5000, "KEYS", *keys) == b"OK"
    assert typed_keys.content(node) == before


@skein_only
def test_writes_wait_for_keys_in_flight_and_others_do_not(make_node: Make) -> None:
    node = alone(make_node)
    said(node, "SET a 100", "RPUSH list x")
    with in_flight(node, "a", "list") as (client, target):
        # Two of each kind, for both loops.
        kinds = [["INCR a"], ["MULTI", "INCR a", "EXEC"], ["MULTI", "INCR a", "PUBLISH c m", "EXEC"]]
        writers = [held(node, *commands) for commands in kinds for _ in range(2)]
        popper = held(node, "BLPOP list 0")
        assert said(node, "GET a", "SET other 1") == [b"100", b"OK"]
        target.sendall(b"+OK\r\n+OK\r\n")
        assert client.reply() == b"OK"
    assert all(writer.reply() for writer in writers)
    assert said(node, "GET a", "RPUSH list y") == [b"6", 1]
    assert popper.reply() == [b"list", b"y"]


@skein_only
@pytest.mark.parametrize("rest", [b"", b":1\r\n", b"+" * 70000], ids=["silence", "number", "endless"])
def test_only_acknowledged_keys_are_deleted(make_node: Make, rest: bytes) -> None:
    node = alone(make_node)
    node.call("MSET", "a", 1, "b", 1)
    with in_flight(node, "a", "b", timeout=30000 if rest else 700) as (client, target):
        target.sendall(b"+OK\r\n" + rest)
        assert said(node, "INCR b", "GET a") == [2, None]
        with pytest.raises(resp.Error, match="IOERR error or timeout reading to target instance"):
            client.reply()


@skein_only
def test_a_flight_outlives_its_client_and_a_swap_of_databases(make_node: Make) -> None:
    node = alone(make_node)
    said(node, "SET a goes", "SELECT 1", "SET a stays")
    with in_flight(node, "a") as (client, target):
        client.close()
        node.call("SWAPDB", 0, 1)
        target.sendall(b"+OK\r\n")
        assert said(node, "GETDEL a", "SELECT 1", "GET a") == [b"stays", b"OK", None]


@skein_only
def test_a_flight_ends_with_the_role_and_with_the_node(make_node: Make) -> None:
    node = alone(make_node, shutdown_timeout=1)
    node.call("SET", "a", 1)
    with in_flight(node, "a") as (client, _):
        node.call("REPLICAOF", HOST, harness.free_port())
        with pytest.raises(resp.Error, match="^INDOUBT"):
            client.reply()
    assert said(node, "MIGRATE %s %d a 0 0" % (HOST, node.port))[0].startswith("READONLY")
    node.call("REPLICAOF", "NO", "ONE")
    with in_flight(node, "a"):
        assert node.terminate(timeout=10) == 0
    assert node.start().call("GET", "a") == b"1"


@skein_only
def test_nothing_overtakes_it_in_a_transaction(make_node: Make) -> None:
    source, target = alone(make_node), alone(make_node)
    copy = "MIGRATE %s %d a 0 5000 COPY" % (HOST, target.port)
    assert said(source, "MULTI", "HSETEX a EX 1000 FIELDS 1 f v", copy, "EXEC")[-1] == [1, b"OK"]
    assert target.call("HTTL", "a", "FIELDS", 1, "f")[0] > 900
    assert "MIGRATE must come after" in said(source, "MULTI", copy, "DEL a", "EXEC")[-1]


@pytest.mark.core
def test_a_slot_that_is_half_moved(pair: Pair) -> None:
    source, target = pair
    ask, moved = "ASK %d %s:%d" % (SLOT, HOST, target.port), "MOVED %d %s:%d" % (SLOT, HOST, source.port)
    there, back = ("MIGRATE %s %d _ 0 5000 KEYS " % (HOST, node.port) for node in (target, source))
    source.call("MSET", "{b}1", 1, "{b}2", 2)
    assert said(source, there + "{b}1") == [REFUSED + moved]
    assert said(source, there + "{b}1 a")[0].startswith("CROSSSLOT")
    assert said(target, back + "{b}1") == [moved]
    open_slot(source, target)
    assert said(source, there + "{b}1 {b}none", there + "{b}1", "GET {b}1", "WATCH {b}1") == [b"OK", b"NOKEY", ask, ask]
    assert said(target, back + "{b}none") == [b"NOKEY"]

    assert said(target, "ASKING", "MULTI", "INCR {b}3", "INCR {b}3", "EXEC", "GET {b}3")[-2:] == [[1, 2], moved]
    assert said(target, "ASKING", "MULTI", "INCR {b}3", "ECHO x", "EXEC", "GET {b}3")[-2:] == [[3, b"x"], moved]
    assert said(target, "ASKING", "MULTI", "DISCARD", "GET {b}3")[-1] == moved
    assert "TRYAGAIN" in str(said(target, "ASKING", "MULTI", "MSET {b}1 0 {b}2 0", "EXEC"))
    assert said(target, "ASKING", "WATCH {b}1 {b}3") == [b"OK", b"OK"]
    assert said(target, "ASKING", "WATCH {b}1 {b}2")[1].startswith("TRYAGAIN")


@skein_only
def test_a_held_write_follows_its_key(pair: Pair) -> None:
    source, target = pair
    source.call("SET", "{b}1", 1)
    open_slot(source, target)
    with in_flight(source, "{b}1") as (_, connection), held(source, "INCR {b}1") as writer:
        assert "still hold keys" in said(source, "CLUSTER SETSLOT %d NODE %s" % (SLOT, target.node_id()))[0]
        connection.sendall(b"+OK\r\n")
        with pytest.raises(resp.Error, match="ASK"):
            writer.reply()
    assert said(source, "CLUSTER SETSLOT %d STABLE TIMEOUT 100" % SLOT, "GET {b}1") == [b"OK", None]


def test_a_slot_takes_a_write_or_is_given_away_but_not_both(pair: Pair) -> None:
    source, target = pair
    to = target.node_id()
    with source.client() as operator, source.client() as writer:
        for key in [key for key in typed_keys.names(60) if harness.owner(pair, key) is source]:
            operator.send("CLUSTER", "SETSLOT", harness.key_slot(key), "NODE", to)
            written = writer.pipeline([["SET", key, 1]]) == [b"OK"]
            if written:
                with pytest.raises(resp.Error, match="still hold keys"):
                    operator.reply()
            else:
                assert operator.reply() == b"OK"


@pytest.mark.slow
@skein_only
def test_keys_go_with_a_slot_that_is_taken_away(pair: Pair) -> None:
    source, target = pair
    typed_keys.fill(source, ["{b}%d" % index for index in range(1000)] + ["c"])
    open_slot(source, target)
    target.call("CLUSTER", "SETSLOT", SLOT, "NODE", target.node_id())
    clusters.await_whole(pair)
    assert said(source, "DBSIZE", "CLUSTER SETSLOT %d STABLE" % SLOT) == [1001, b"OK"]
    await_that(lambda: source.call("KEYS", "*") == [b"c"])
    source.kill()
    assert source.start().call("DBSIZE") == 1


@pytest.mark.slow
@skein_only
def test_tls(make_node: Make, tmp_path: pathlib.Path) -> None:
    site = Site(tmp_path / "site")
    ports = [harness.free_port() for _ in range(3)]
    source, target = (make_node(**site.directives(port)).start() for port in ports[:2])
    clusters.form([source, target])
    outsider = alone(make_node, **site.directives(ports[2], tls_cluster="yes", rdbcompression="no"))
    value = b"x" * (8 << 20)
    outsider.call("SET", "b", value)
    assert outsider.call("MIGRATE", HOST, ports[0], "b", 0, 5000) == b"OK"
    open_slot(source, target)
    assert source.call("MIGRATE", HOST, ports[1], "b", 0, 5000) == b"OK"
    assert said(target, "ASKING", "GET b")[1] == value
    harness.run(["redis-cli", *site.words(), "-p", ports[1], "--rdb", tmp_path / "tls.rdb"])
    assert "1 keys read" in harness.run(["redis-check-rdb", tmp_path / "tls.rdb"]).stdout
