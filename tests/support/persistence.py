"""Waits for snapshots and AOF rewrites."""

from typing import Callable

import launcher
from support import harness
from support.waits import await_that, poll_until

MakeNode = Callable[..., harness.Node]
ALONE = {"cluster_enabled": "no", "appendonly": "yes", "enable_debug_command": "yes"}


def rewrite(server: launcher.Server) -> None:
    server.call("BGREWRITEAOF")
    await_that(lambda: b"aof_rewrite_in_progress:0" in server.call("INFO", "persistence"))


def await_idle(node, timeout=30):
    def idle():
        fields = node.info("persistence")
        return fields["rdb_bgsave_in_progress"] == "0" and fields["aof_rewrite_in_progress"] == "0"

    poll_until(idle, timeout, lambda: node.info("persistence"))
