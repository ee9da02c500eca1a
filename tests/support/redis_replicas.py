"""Redis and Valkey as replicas of a node."""

import launcher
from support import harness


def state(node: harness.Node) -> dict[str, str]:
    line = node.info("replication").get("sync_replica0", "")
    return dict(field.split("=") for field in line.split(",") if field)


def await_caught_up(node: harness.Node, replica: launcher.Server) -> None:
    def caught_up() -> bool:
        now = state(node)
        return (now.get("state"), now.get("pending_bytes"), now.get("offset")) == (
            "online", "0", replica.info("replication")["slave_repl_offset"])

    replica.await_condition(caught_up, "does not catch up")
