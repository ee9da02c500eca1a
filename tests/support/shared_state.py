"""What the tests of cluster-shared-state have in common."""

from collections.abc import Sequence
from typing import Any

import resp
from support import harness
from support.logins import SECRET
from support.waits import await_that

SHARED = {"cluster_shared_state": "yes", "cluster_secret": SECRET}
EVERYTHING = ("~*", "&*", "+@all")


def setting(node: harness.Node, name: str) -> str:
    return str(node.call("CONFIG", "GET", name)[1].decode())


def use_file(node: harness.Node, text: str) -> harness.Node:
    """The node reads skein.conf in its folder, which has this text. Its directives stay on the command line."""
    file, command = node.folder / "skein.conf", node.command
    file.write_text(text)
    node.command = lambda: [command()[0], str(file), *command()[1:]]  # type: ignore[method-assign]
    return node


def edit_and_restart(node: harness.Node, text: str) -> None:
    if node.is_running():
        node.terminate()
    (node.folder / "skein.conf").write_text(text)
    node.start()


def status(node: harness.Node) -> dict[str, str]:
    return dict(resp.fields(node.call("CLUSTER", "SHARED-STATE", "STATUS")))


def await_status(nodes: Sequence[harness.Node], **wanted: Any) -> None:
    expected = {name: str(value) for name, value in wanted.items()}
    await_that(lambda: all(expected.items() <= status(node).items() for node in nodes),
               lambda: [status(node) for node in nodes])
    if expected.get("state") == "off":  # STATUS reports the directive before the node has set its copy aside.
        await_that(lambda: not any((node.folder / "nodes.conf.shared").exists() for node in nodes))
