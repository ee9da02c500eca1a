"""The data in tests/released, and what a node holds of it."""

import hashlib
import pathlib

import resp
from support import harness, typed_keys

RELEASED = harness.ROOT / "tests" / "released"
RELEASES = sorted(path.name for path in RELEASED.iterdir() if path.is_dir())
# {(database, type, name): (digest of the value or result of the function, expiration time)}
Contents = dict[tuple[int, str, bytes], tuple[str, int]]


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
