"""What the tests of cluster-shared-state have in common."""

from collections.abc import Sequence
from typing import Any

import resp
from support import harness
from support.logins import SECRET
from support.waits import await_that

SHARED = {"cluster_shared_state": "yes", "cluster_secret": SECRET}
EVERYTHING = ("~*", "&*", "+@all")


def status(node: harness.Node) -> dict[str, str]:
    return dict(resp.fields(node.call("CLUSTER", "SHARED-STATE", "STATUS")))


def await_status(nodes: Sequence[harness.Node], **wanted: Any) -> None:
    expected = {name: str(value) for name, value in wanted.items()}
    await_that(lambda: all(expected.items() <= status(node).items() for node in nodes),
               lambda: [status(node) for node in nodes])
    if expected.get("state") == "off":  # STATUS reports the directive before the node has set its copy aside.
        await_that(lambda: not any((node.folder / "nodes.conf.shared").exists() for node in nodes))
