"""Keys in several databases."""

import resp
from support.migrations import tags_of

TAG, OTHER = tags_of([0, 1])


def run(node, db, *commands):
    """The replies to commands in a database; errors as text."""
    with node.client() as client:
        assert client.call("SELECT", db) == b"OK"
        return [str(reply) if isinstance(reply, resp.Error) else reply for reply in client.pipeline(commands)]


def fill(node, databases, count=40):
    for db in databases:
        run(node, db, *(["SET", "%s%d" % (tag, index), db] for index in range(count) for tag in (TAG, OTHER)))


def sizes(node):
    """{database: keys}, including keys that clients cannot see."""
    return {int(name[2:]): int(value.split(",")[0][5:]) for name, value in node.info("keyspace").items()}


def alone(make_node, **directives):
    node = make_node(cluster_bootstrap="yes", storage_shards=2, **directives).start()
    node.await_state("ok")
    return node
