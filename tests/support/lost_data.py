"""A shard whose primary loses its data."""

import shutil
from collections.abc import Callable
from typing import Any

from support import clusters, harness
from support.migrations import tags_of
from support.replicas import caught_up, linked, replication
from support.waits import await_that, poll_until

Make = Callable[..., harness.Node]
KEYS = 300
TAGS = tags_of(range(6))  # the first primary's, in every storage shard


def write(node: harness.Node, count: int = KEYS, prefix: str = "key") -> None:
    with node.client() as client:
        replies = client.pipeline([("SET", "%s%d%s" % (prefix, i, TAGS[i % len(TAGS)]), i) for i in range(count)])
    assert replies == [b"OK"] * count


def origin(node: harness.Node) -> str:
    path = node.folder / "data-origin"
    return path.read_text() if path.exists() else ""


def shard(make_node: Make, primaries: int = 1, replicas: int = 1, **directives: Any) -> list[harness.Node]:
    """A primary with KEYS keys, then its replicas, then the cluster's other primaries."""
    directives = {"client_loops": 2, "storage_shards": 2, "appendonly": "yes", "save": "", **directives}
    roles = "P" * primaries + "0" * replicas
    nodes = clusters.form([make_node(**directives) for _ in roles], roles)
    clusters.await_voters(nodes)
    await_that(lambda: nodes[0].call("DEL", TAGS[0]) == 0)
    write(nodes[0])
    for replica in nodes[primaries:]:
        caught_up(nodes[0], replica)
        if directives["appendonly"] == "yes":
            poll_until(lambda: origin(replica).count(nodes[0].node_id()) == 2, 10)
    return [nodes[0], *nodes[primaries:], *nodes[1:primaries]]


def lose_data(primary: harness.Node) -> None:
    """The primary restarts empty, with its node ID, and stops waiting for its replicas."""
    primary.kill()
    shutil.rmtree(primary.folder / "appendonlydir", ignore_errors=True)
    primary.start()
    await_that(lambda: primary.call("DEL", TAGS[0]) == 0, primary.log_text)
    assert primary.call("DBSIZE") == 0


def await_primary(node: harness.Node) -> None:
    await_that(lambda: replication(node)["role"] == "master" and node.call("DEL", TAGS[0]) == 0,
               lambda: node.log_text()[-3000:])


def await_following(replica: harness.Node, primary: harness.Node, keys: int) -> None:
    await_that(lambda: replication(replica).get("master_port") == str(primary.port) and linked(replica) and
               replica.call("DBSIZE") == keys, lambda: replica.log_text()[-3000:])
    assert primary.call("DBSIZE") == keys


def await_status(replica: harness.Node, text: str) -> str:
    await_that(lambda: text in replication(replica).get("last_copy_status", ""), lambda: replica.log_text()[-3000:])
    return replication(replica)["last_copy_status"]
