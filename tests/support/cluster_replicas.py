"""Attaches replicas in a cluster, and compares their data with that of the primary."""

from support.replicas import caught_up, linked, replication
from support.waits import await_that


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


def replicate(replica, primary):
    await_that(lambda: replica.call("CLUSTER", "REPLICATE", primary.node_id()) == b"OK")
    await_that(lambda: linked(replica), lambda: "%s\n%s" % (replication(replica), replica.log_text()[-3000:]))
