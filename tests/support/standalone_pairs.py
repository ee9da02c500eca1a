"""A standalone primary that loses its data, and the replica that keeps its copy."""

import re
import shutil
from collections.abc import Callable
from typing import Any

from support import harness
from support.lost_data import KEYS, await_following, await_status, write
from support.replicas import linked, replication
from support.waits import await_that

Make = Callable[..., harness.Node]
SNAPSHOTS: dict[str, Any] = {"cluster_enabled": "no", "appendonly": "no", "save": "3600 1"}
AOF: dict[str, Any] = {"cluster_enabled": "no", "appendonly": "yes"}
TRANSIENT: dict[str, Any] = {"cluster_enabled": "no", "appendonly": "no", "save": ""}


def replica_of(make_node: Make, primary: harness.Node, directives: dict[str, Any] = SNAPSHOTS) -> harness.Node:
    """Writes KEYS keys, and returns a replica that has them."""
    replica = make_node(replicaof=("127.0.0.1", primary.port), **directives).start()
    await_following(replica, primary, 0)
    write(primary)
    await_following(replica, primary, KEYS)
    return replica


def wipe(node: harness.Node) -> None:
    node.kill()
    shutil.rmtree(node.folder / "appendonlydir", ignore_errors=True)
    (node.folder / "dump.rdb").unlink(missing_ok=True)


def repoint_as_sentinel(node: harness.Node, primary: harness.Node, named: bool = True) -> None:
    greeting = ("CLIENT", "SETNAME", "sentinel-0a1b2c3d-cmd") if named else ("PUBLISH", "__sentinel__:hello", "")
    with node.client() as client:
        replies = client.pipeline([greeting, ("MULTI",), ("SLAVEOF", "127.0.0.1", primary.port), ("EXEC",)])
    assert replies[-1] == [b"OK"]


def await_refusal(replica: harness.Node, keys: int = KEYS) -> str:
    status = await_status(replica, "keeps its copy")
    assert replication(replica)["holds_last_copy"] == "1" and not linked(replica)
    assert replication(replica)["slave_priority"] == str(2**31 - 1), "Sentinel must prefer any other replica"
    assert replica.call("DBSIZE") == keys and status in replica.log_text()
    return status


def await_inquiries(primary: harness.Node) -> None:
    """Waits until the replica has asked the primary again, and has judged the answer."""
    def connections() -> int:
        return int(client.call("INFO", "stats").split(b"total_connections_received:")[1].split()[0])

    with primary.client() as client:
        before = connections()
        await_that(lambda: connections() >= before + 2)


def discard(replica: harness.Node, status: str) -> None:
    for command in re.findall(r"REPLICAOF \S+ \S+", status.split("To discard")[1]):
        assert replica.call(*command.split()) == b"OK"
