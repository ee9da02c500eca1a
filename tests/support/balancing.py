"""The state of automatic balancing."""

import resp
from support import harness
from support.waits import poll_until


def status(node: harness.Node) -> dict[str, str]:
    return resp.fields(node.call("CLUSTER", "DRAIN", "STATUS"))


def await_status(node: harness.Node, **wanted: str) -> None:
    poll_until(lambda: wanted.items() <= status(node).items(), 60, lambda: status(node))
