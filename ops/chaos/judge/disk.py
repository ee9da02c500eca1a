"""What a restart of a local skein-node would read from its log is what it holds in memory. No load may run."""

import contextlib
import shutil
from typing import Iterator

import launcher
import ports
from errors import await_true
from fleet import Fleet
from judge import replicas
from judge.history import Finding
from node import Node
from targets.local_node import LocalNode, local

# What an opening of a log writes of its own (the record of its reign) is behind what was there.
OPENING_BYTES = 512


def _positions(state: dict[str, str], name: str) -> list[int]:
    """Of each shard's log, from INFO persistence."""
    return [int(dict(part.split("=") for part in row.split(","))[name])
            for field, row in state.items() if field.removeprefix("aof_shard").isdigit()]


def await_durable(node: Node) -> None:
    """Until all of its log is on disk, and no rewrite runs."""
    def durable() -> bool:
        state = node.info("persistence")
        return state["aof_rewrite_in_progress"] == "0" and _positions(state, "durable") == _positions(state, "end")
    await_true(durable, 30, "%s does not sync its AOF" % node)


class Image(Node):
    """A copy of a node's log, opened by a node that knows nobody."""

    def __init__(self, node: LocalNode) -> None:
        super().__init__("the log of %s" % node, ("127.0.0.1", ports.reserve()))
        self._node = node
        self._folder = node.folder.with_name("image-of-" + node.folder.name)

    @contextlib.contextmanager
    def opened(self) -> Iterator["Image"]:
        await_durable(self._node)
        self._ends = _positions(self._node.info("persistence"), "end")
        with contextlib.ExitStack() as stack:
            stack.callback(shutil.rmtree, self._folder, ignore_errors=True)
            shutil.copytree(self._node.folder / "appendonlydir", self._folder / "appendonlydir")
            self._server = launcher.Server(self._node.binary, self._folder, self.address[1], appendonly="yes",
                                           enable_debug_command="yes", client_loops=1, storage_shards=len(self._ends))
            if self._node.setting("cluster-sharding") == "no":  # Only this way does it have all databases.
                self._server.directives["cluster-enabled"] = "no"
            stack.callback(self._server.clean_up)
            self._server.launch()
            yield self

    def difference(self) -> str:
        await_true(lambda: not self._server.is_running() or self.call("DBSIZE") >= 0, 60, "%s is not loaded" % self)
        if not self._server.is_running():
            return "it cannot be loaded:\n" + self._server.log_text()[-2000:]
        words = replicas.difference(self._node, self)
        ends = _positions(self.info("persistence"), "end")
        if not words and any(not 0 <= now - then <= OPENING_BYTES for then, now in zip(self._ends, ends)):
            return "it ends at %s in memory, at %s on disk" % (self._ends, ends)
        return words


def compare(fleet: Fleet) -> list[Finding]:
    with contextlib.ExitStack() as stack:
        images = [stack.enter_context(Image(local(node)).opened()) for node in fleet.data_nodes]
        found = [(image, image.difference()) for image in images]
    return [Finding("disk and memory differ", "", "%s: %s" % (image, words)) for image, words in found if words]
