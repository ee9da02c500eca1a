"""The state of automatic balancing."""

import process
import resp
from support import harness


def status(node: harness.Node) -> dict[str, str]:
    return resp.fields(node.call("CLUSTER", "DRAIN", "STATUS"))


def await_status(node: harness.Node, **wanted: str) -> None:
    assert process.wait_until(lambda: wanted.items() <= status(node).items(), 60), status(node)
