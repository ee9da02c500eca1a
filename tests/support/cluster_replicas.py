"""Compares the data of a cluster replica with that of its primary."""

from support.replicas import caught_up


def contents(node):
    found = {}
    with node.client() as client:
        client.call("READONLY")
        cursor = 0
        while True:
            cursor, keys = client.call("SCAN", cursor, "COUNT", 1000)
            found.update(zip(keys, client.pipeline([("GET", key) for key in keys])))
            cursor = int(cursor)
            if cursor == 0:
                return found


def same(primary, replica):
    caught_up(primary, replica)
    assert contents(primary) == contents(replica)
