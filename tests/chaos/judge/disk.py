"""What a restart of a local skein-node would read from its log is what it holds in memory. No load may run."""

import contextlib
import shutil
import subprocess
from typing import Iterator

import servers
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
    await_true(durable, 30, "%s does not get its log to disk" % node)


class Image(Node):
    """A copy of a node's log, opened by a node that knows nobody."""

    def __init__(self, node: LocalNode) -> None:
        super().__init__("the log of %s" % node, ("127.0.0.1", servers.free_port()))
        self._node = node
        self._folder = node.folder.with_name("image-of-" + node.folder.name)

    @contextlib.contextmanager
    def opened(self) -> Iterator["Image"]:
        await_durable(self._node)
        self._ends = _positions(self._node.info("persistence"), "end")
        with contextlib.ExitStack() as stack:
            stack.callback(shutil.rmtree, self._folder, ignore_errors=True)
            shutil.copytree(self._node.folder / "appendonlydir", self._folder / "appendonlydir")
            words = [self._node.binary, "--bind", self.address[0], "--port", self.address[1], "--dir", self._folder,
                     "--appendonly", "yes", "--save", "", "--enable-debug-command", "yes", "--client-loops", 1,
                     "--storage-shards", len(self._ends)]
            log = stack.enter_context(open(self._folder / "node.log", "ab"))
            self._process = stack.enter_context(subprocess.Popen(
                list(map(str, words)), stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT))
            stack.callback(self._process.kill)
            yield self

    def difference(self) -> str:
        await_true(lambda: self._process.poll() is not None or self.call("DBSIZE") >= 0, 60, "%s is not loaded" % self)
        if self._process.poll() is not None:
            return "it is refused:\n" + (self._folder / "node.log").read_text(errors="replace")[-2000:]
        words = replicas.difference(self._node, self)
        ends = _positions(self.info("persistence"), "end")
        if not words and any(not 0 <= now - then <= OPENING_BYTES for then, now in zip(self._ends, ends)):
            return "it ends at %s in memory, at %s on disk" % (self._ends, ends)
        return words


def compare(fleet: Fleet) -> list[Finding]:
    with contextlib.ExitStack() as stack:
        images = [stack.enter_context(Image(local(node)).opened()) for node in fleet.nodes]
        found = [(image, image.difference()) for image in images]
    return [Finding("disk and memory differ", "", "%s: %s" % (image, words)) for image, words in found if words]
