"""What the tests of a node without `appendonly` share."""

from collections.abc import Callable
from typing import Any

from support import harness

Make = Callable[..., harness.Node]


def unset(make_node: Make, **directives: Any) -> harness.Node:
    """A node with neither `appendonly` nor `save`."""
    node = make_node(**{"cluster_enabled": "no", **directives})
    if "save" not in directives:
        del node.directives["save"]
    return node


def setting(node: harness.Node, name: str) -> str:
    return str(node.call("CONFIG", "GET", name)[1].decode())


def set_aside(node: harness.Node) -> list[str]:
    return [path.name.rsplit("-", 1)[0] for path in node.folder.glob("*.*-[0-9]*")]


def check_config(node: harness.Node) -> tuple[int, str]:
    done = harness.run([*node.command(), "--check-config"], check=False)
    return done.returncode, done.stdout
