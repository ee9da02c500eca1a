"""An operator who does what startup errors and CLUSTER DOCTOR say, and has no other knowledge of the data."""

import contextlib
import dataclasses
import pathlib
import re
import time
from typing import Any, Sequence

import resp
from errors import NO_ANSWER, Unexpected, await_none
from node import Node
from scene import Scene
from targets.local_node import local

_MOVE_AWAY = re.compile(r"\b(re)?move [^;]*to start (without|empty)")
_PLACEHOLDER = re.compile(r"\b[A-Z]+_[A-Z_]+\b")
_UNREACHABLE = re.compile(r"\S+ (?:is unreachable|\(unreachable\))|unreachable: [\d.:, ]+")
_QUERIES = ("INFO", "CLUSTER DOCTOR", "CLUSTER EVENTS", "CLUSTER INFO", "CLUSTER NODES")
_MAX_REFUSALS = 3
_WAIT = 2  # node timeouts for which the doctor must repeat a remedy, since some tell the operator to wait that long


@dataclasses.dataclass(frozen=True)
class Remedy:
    code: str
    commands: tuple[tuple[Node, str], ...]
    text: str = dataclasses.field(compare=False)


def remedies(reply: list[Any], nodes: Sequence[Node], lost: Sequence[Node] = ()) -> list[Remedy]:
    """The findings of CLUSTER DOCTOR whose commands change something: problems, or else the removal of `lost` nodes.
    Commands for an address outside `nodes`, or with placeholders, cannot be followed. Nor can those of a finding
    that calls one of `nodes` unreachable: they are meant for nodes that will not return, and these are running."""
    by_host = {node.address[0]: node for node in nodes}
    problems, removals = [], []
    for finding in (dict(zip(fields[::2], fields[1::2])) for fields in reply):
        parsed = [re.fullmatch(r"redis-cli -h (\S+) -p \d+ (.+)", line.decode()) for line in finding[b"commands"]]
        usable = [(by_host[one[1]], one[2]) for one in parsed
                  if one and one[1] in by_host and not _PLACEHOLDER.search(one[2])]
        commands = tuple((node, words) for node, words in usable if not words.startswith(_QUERIES))
        if not commands or len(usable) < len(parsed):
            continue
        text = b" | ".join(finding[name] for name in (b"text", b"fix", b"may-lose")).decode()
        if by_host.keys() & re.findall(r"([\d.]+):\d+", " ".join(_UNREACHABLE.findall(text))):
            continue
        remedy = Remedy(finding[b"code"].decode(), commands, text)
        if finding[b"severity"] == b"problem":
            problems.append(remedy)
        elif any(commands[0][1] == "CLUSTER FORGET " + node.id for node in lost):
            removals.append(remedy)
    return problems or removals


def refused_data(output: str, folder: pathlib.Path) -> pathlib.Path | None:
    """What a startup error says to move away, for an operator without a backup."""
    for line in reversed(output.splitlines()):
        if _MOVE_AWAY.search(line) and (name := re.search(r"appendonlydir|dump\.rdb", line)):
            return folder / name[0]
    return None


class Operator:
    def __init__(self, scene: Scene) -> None:
        self.followed: list[str] = []  # the codes of findings, and "startup error"
        self._scene = scene
        self._since: dict[Remedy, float] = {}

    def start(self, *nodes: Node) -> None:
        """Starts them together. A node that exits without usable advice fails the round."""
        offsets = {node: len(node.log_text()) for node in nodes}
        for node in nodes:
            node.start()
        for node in nodes:
            self._await_start(node, offsets[node])
        self._scene.start(*nodes)

    def _await_start(self, node: Node, offset: int) -> None:
        for attempt in range(_MAX_REFUSALS):
            try:
                node.await_start()
                return
            except Unexpected:
                output = node.log_text()
                path = refused_data(output[offset:], local(node).folder)
                if path is None or local(node).exit_code != 2:
                    raise
            self._scene.note("%s refuses to start; move %s away, as it advises" % (node, path.name))
            path.rename(path.parent.with_suffix(".refused-%d" % attempt))
            self.followed.append("startup error")
            offset = len(output)
            node.start()

    def recover(self, lost: Sequence[Node] = ()) -> str:
        """Consults one node's doctor until the cluster is healthy. The `lost` nodes will not return."""
        scene, fleet = self._scene, self._scene.fleet
        fleet.nodes = fleet.others(*lost)
        asked = scene.random.choice(fleet.nodes)

        def why_not() -> str:
            why = fleet.why_not_well()
            if why:
                self._consult(asked, lost)
            return why
        try:
            seconds = await_none(why_not, fleet.patience, 0.2)
        except Unexpected:
            with contextlib.suppress(*NO_ANSWER):
                scene.note("CLUSTER DOCTOR at %s: %s" % (asked, asked.call("CLUSTER", "DOCTOR")))
            raise
        scene.note("healthy")
        return "".join("followed %s, " % code for code in dict.fromkeys(self.followed)) + (
            "healthy after %.1f s" % seconds)

    def _consult(self, asked: Node, lost: Sequence[Node]) -> None:
        """Applies at most one remedy, since the runbooks say to ask again after each step."""
        fleet, now = self._scene.fleet, time.monotonic()
        self._since = {remedy: self._since.get(remedy, now)
                       for remedy in remedies(asked.call("CLUSTER", "DOCTOR"), fleet.nodes, lost)}
        remedy = next((one for one, since in self._since.items() if now - since >= _WAIT * fleet.timeout), None)
        if remedy is None:
            return
        del self._since[remedy]
        self._scene.note("%s reports %s: %s" % (asked, remedy.code, remedy.text))
        for node, words in remedy.commands:
            try:
                self._scene.note("%s at %s: %r" % (words, node, node.call(*words.split())))
            except resp.Error as error:
                self._scene.note("%s at %s: %s" % (words, node, error))
                return
        self.followed.append(remedy.code)
