"""What a released version wrote opens whole, and what it offered by name is still there (tests/released)."""

import hashlib
import pathlib
import shutil

import pytest

import harness
import process
import resp
import typed_keys
from conftest import skein_only
from test_admin import Factory, admin, at

pytestmark = [skein_only, pytest.mark.core]
RELEASED = harness.ROOT / "tests" / "released"
RELEASES = sorted(path.name for path in RELEASED.iterdir() if path.is_dir())

# {(database, type, name): (digest of the value or result of the function, expiration time)}
Contents = dict[tuple[int, str, bytes], tuple[str, int]]


@pytest.fixture(params=RELEASES)
def released(request: pytest.FixtureRequest) -> pathlib.Path:
    return RELEASED / request.param


def digest(value: object) -> str:
    return hashlib.sha1(repr(value).encode()).hexdigest()


def expected(table: pathlib.Path) -> Contents:
    """Reads a table in either of the forms that tests/released/README.md describes."""
    rows = {}
    for line in table.read_text(encoding="ascii").splitlines():
        database, key, *rest = line.split("\t")
        if len(rest) == 2:
            value, expires = bytes.fromhex(rest[0].replace("-", "")), rest[1]
            rows[int(database), "string", bytes.fromhex(key)] = (digest(value), int(expires))
        else:
            kind, expires, result = rest
            rows[int(database), kind, key.encode()] = (result, int(expires))
    return rows


def groups_of(client: resp.Client, key: bytes) -> list[object]:
    """The name, position and pending entries of each consumer group."""
    groups: list[object] = []
    for reply in client.call("XINFO", "GROUPS", key):
        group = dict(zip(reply[::2], reply[1::2]))
        pending = client.call("XPENDING", key, group[b"name"], "-", "+", 1000)
        groups.append((group[b"name"], group[b"last-delivered-id"],
                       [(entry_id, consumer, deliveries) for entry_id, consumer, _, deliveries in pending]))
    return groups


def value_of(client: resp.Client, kind: bytes, key: bytes) -> object:
    """A value in the form whose digest the tables hold."""
    if kind == b"ReJSON-RL":
        return client.call("JSON.GET", key)
    if kind == b"MBbloom--":
        return client.call("BF.CARD", key), client.call("BF.MEXISTS", key, *range(2000))
    command, *arguments = typed_keys.READERS[kind]
    reply = client.call(command, key, *arguments)
    if kind == b"hash":
        return sorted(zip(reply[::2], reply[1::2])), client.call("HPEXPIRETIME", key, "FIELDS", 1, 0)
    if kind == b"zset":
        return list(zip(reply[::2], map(float, reply[1::2])))
    if kind == b"stream":
        entries = [(entry_id, dict(zip(fields[::2], fields[1::2]))) for entry_id, fields in reply]
        groups = groups_of(client, key)
        return (entries, groups) if groups else entries
    return sorted(reply) if kind == b"set" else reply


def held(node: harness.Node, databases: int = 1) -> Contents:
    """The keys and functions of a running node."""
    rows = {}
    with node.client() as client:
        if databases == 1:
            client.call("READONLY")
        for database in range(databases):
            if databases > 1:
                client.call("SELECT", database)
            for key in client.call("KEYS", "*"):
                kind = client.call("TYPE", key)
                rows[database, kind.decode(), key] = (digest(value_of(client, kind, key)),
                                                      client.call("PEXPIRETIME", key))
        for library in client.call("FUNCTION", "LIST", "WITHCODE"):
            # Each library has one function of its own name. A replica refuses to call it, so its code is read.
            result = (client.call("FCALL", library[1], 0) if client.call("ROLE")[0] == b"master"
                      else library[-1].split(b"'")[-2])
            rows[0, "function", library[1]] = (result.decode(), -1)
    return rows


def opened(make_node, folder: pathlib.Path, name: str, **directives) -> harness.Node:
    """A node of its own copy of a released folder."""
    node = make_node(name, appendonly="yes", **directives)
    shutil.copytree(folder / name, node.folder, dirs_exist_ok=True)
    return node


def test_a_single_node_opens_whole(make_node, released):
    node = opened(make_node, released, "single", cluster_enabled="no", databases=16).start()
    want = expected(released / "single.tsv")
    assert len(want) > 50 and held(node, 16) == want
    # It is a data set like any other: written to, and there again.
    node.call("SET", "new", "1")
    node.kill()
    node.start()
    with node.client() as client:
        assert client.call("GET", "new") == b"1"
        assert client.call("DBSIZE") == 1 + sum(database == 0 and kind != "function" for database, kind, _ in want)


def test_a_replica_group_opens_whole_and_goes_on(make_node, released):
    want = expected(released / "cluster.tsv")
    assert len(want) > 50
    primary = opened(make_node, released, "primary", storage_shards=2).start()
    primary.await_state("ok")
    assert held(primary) == want
    assert primary.cluster_info()["cluster_slots_assigned"] == "16384"
    # Both remember each other, at addresses of then; a seed says where they live now.
    replica = opened(make_node, released, "replica", cluster_seeds="127.0.0.1:%d" % (primary.port + 10000)).start()
    assert primary.node_id() != replica.node_id()

    def follows() -> bool:
        info = replica.info("replication")
        return info["role"] == "slave" and info["master_link_status"] == "up"

    assert process.wait_until(follows, 30), replica.info("replication")
    assert held(replica) == want
    with primary.client() as client:
        client.call("SET", "new", "1")
        assert client.call("WAIT", 1, 10000) == 1
    assert (0, "string", b"new") in held(replica)


@pytest.mark.parametrize("release", [name for name in RELEASES if (RELEASED / name / "backup").is_dir()])
def test_a_backup_is_restored_whole(make_cluster: Factory, release: str) -> None:
    nodes = make_cluster(2)
    admin("verify", RELEASED / release / "backup")
    admin("restore", RELEASED / release / "backup", at(nodes[0]))
    assert held(nodes[0]) | held(nodes[1]) == expected(RELEASED / release / "cluster.tsv")


@pytest.mark.unsanitized  # The allocator fields of INFO need jemalloc.
def test_every_name_still_works(make_node, released):
    def names(table: str) -> set[str]:
        return set((released / table).read_text(encoding="ascii").split())

    node = make_node(cluster_bootstrap="yes", appendonly="yes", client_loops=2, storage_shards=2).start()
    with node.client() as client:
        offered = set()
        for row in client.call("COMMAND"):
            offered.add(row[0].decode())
            offered |= {subcommand[0].decode() for subcommand in row[9]}
        settings = client.call("CONFIG", "GET", "*")
        answered = {name.decode() for name in settings[::2]}
    assert names("commands.txt") - offered == set()
    assert names("directives.txt") - answered == set()
    assert names("info-fields.txt") - set(node.info()) - set(node.cluster_info()) == set()
