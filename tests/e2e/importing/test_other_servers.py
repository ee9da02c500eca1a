"""What Redis 6.2 to 7.4 and Valkey 8 left in their folders is served after the first start, in every encoding.

data/other-servers.tar.xz has a folder for each: dump.rdb, the append-only files, and in expected.tsv of each key its
name in hexadecimal, its type, whether it expires, its encoding there, and the SHA-1 of its content.
"""

import hashlib
import tarfile

import pytest
import redis

from conftest import skein_only
from support import harness

pytestmark = skein_only
ARCHIVE = harness.ROOT / "tests" / "e2e" / "data" / "other-servers.tar.xz"
SERVERS = ("redis-6.2", "redis-7.2", "redis-7.4", "valkey-8")


@pytest.fixture(scope="module")
def left(tmp_path_factory):
    folder = tmp_path_factory.mktemp("left")
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(folder, filter="data") if hasattr(tarfile, "data_filter") else archive.extractall(folder)
    return folder


READ = {"string": lambda client, key: client.get(key),
        "hash": lambda client, key: sorted(client.hgetall(key).items()),
        "set": lambda client, key: sorted(client.smembers(key)),
        "list": lambda client, key: client.lrange(key, 0, -1),
        "zset": lambda client, key: client.zrange(key, 0, -1, withscores=True),
        "stream": lambda client, key: (client.xrange(key), client.xinfo_groups(key))}


def check(port, folder):
    """Every key is there, and no other."""
    client = redis.Redis(port=port)
    lines = [line.split("\t") for line in (folder / "expected.tsv").read_text().splitlines()]
    assert client.dbsize() == len(lines)
    for name, kind, expires, encoding, digest in lines:
        key = bytes.fromhex(name)
        assert client.type(key).decode() == kind, key
        content = READ[kind](client, key)
        if kind == "stream" and folder.name == "redis-6.2":
            for group in content[1]:
                del group["entries-read"], group["lag"]
        assert hashlib.sha1(repr(content).encode()).hexdigest() == digest, key
        assert (client.ttl(key) >= 0) == (expires == "True"), key
        if encoding and folder.name in ("redis-7.2", "valkey-8"):
            assert client.object("encoding", key).decode() == encoding, key


@pytest.mark.parametrize("server", SERVERS)
def test_a_dump_is_served(make_node, left, server):
    node = make_node(cluster_enabled="no")
    (node.folder / "dump.rdb").write_bytes((left / server / "dump.rdb").read_bytes())
    node.start()
    check(node.port, left / server)


@pytest.mark.parametrize("server", SERVERS)
def test_append_only_files_are_taken_in(make_node, left, server):
    node = make_node(cluster_enabled="no", appendonly="yes")
    for path in (left / server).rglob("*.*of*"):
        to = node.folder / path.relative_to(left / server)
        to.parent.mkdir(exist_ok=True)
        to.write_bytes(path.read_bytes())
    for path in (left / server / "appendonlydir").glob("*.rdb"):
        (node.folder / "appendonlydir" / path.name).write_bytes(path.read_bytes())
    node.start()
    check(node.port, left / server)
    node.kill()
    node.start()
    check(node.port, left / server)
