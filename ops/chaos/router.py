"""A cluster client that follows MOVED and ASK, and never repeats a call that may have run. One thread each.

It finds nodes by their ids, so it connects only to those of the fleet, and works through forwarded ports.
With --proxy it is a plain client instead, which stays with any node until a call fails.
"""

import contextlib
import functools
import random
from typing import Any, Callable

import resp
import steps
from errors import NO_ANSWER, Unexpected
from fleet import Fleet
from judge.history import Outcome
from node import Node, Row, parse_address

ANSWER_SECONDS = 1.0  # after which an answer is not waited for any more
REDIRECTIONS = 16
NOT_PRIMARY = "READONLY (the node is a replica)"
# An outcome that is not ACKNOWLEDGED comes with the text of the error as its reply.
Answer = tuple[Any, Outcome]


def outcome_of(error: resp.Error) -> Outcome:
    """Every error but INDOUBT promises that the write did not happen."""
    return Outcome.UNKNOWN if error.code in ("INDOUBT", steps.BEGUN) else Outcome.REFUSED


def is_primary(role: Any) -> bool:
    """Takes the reply to ROLE. Replicas of an unsharded cluster serve stale reads by design, so a read counts only if
    the node is a primary before and after it."""
    return isinstance(role, list) and role[0] == b"master"


def _on_primary(ask: Callable[[resp.Client], Any], connection: resp.Client) -> Any:
    if is_primary(connection.call("ROLE")):
        reply = ask(connection)
        if is_primary(connection.call("ROLE")):
            return reply
    raise resp.Error(NOT_PRIMARY)


class Router:
    def __init__(self, fleet: Fleet, whole_database: int | None = None, proxy: bool | None = None) -> None:
        """A client of a whole database always uses proxy-port. For others, the fleet decides unless `proxy` does."""
        self._database = whole_database
        self._unsharded = fleet.unsharded
        self._fleet = fleet
        self._proxy = whole_database is not None or (fleet.through_proxy() if proxy is None else proxy)
        self._ranges: list[tuple[int, int, Node]] = []
        self._moved: dict[int, Node] = {}  # since the ranges were read
        self._announced: dict[tuple[str, int], Node] = {}
        self._connections: dict[Node, resp.Client] = {}
        self._last: Node | None = None  # which was asked

    def close(self) -> None:
        for node in list(self._connections):
            self._drop(node)

    def call(self, slot: int, *words: Any, read: bool = False) -> Answer:
        return self._route(slot, lambda connection: connection.call(*words), read)

    def step(self, slot: int, way: steps.Way, commands: steps.Commands, read: bool = False) -> Answer:
        return self._route(slot, lambda connection: way(connection, commands), read)

    def replicated(self) -> bool:
        """Whether a replica has the write that was just acknowledged."""
        assert self._last is not None
        reply, outcome = self._ask(self._last, lambda connection: connection.call("WAIT", 1, 100))
        return outcome is Outcome.ACKNOWLEDGED and reply >= 1

    def _route(self, slot: int, ask: Callable[[resp.Client], Any], read: bool) -> Answer:
        if self._proxy:
            return self._through_proxy(ask)
        if read and self._unsharded:
            ask = functools.partial(_on_primary, ask)
        if self._owner(slot) is None:
            self._refresh()
        node, code = self._owner(slot), ""
        reply, outcome = "unreachable (no node names an owner of slot %d)" % slot, Outcome.REFUSED
        for _ in range(REDIRECTIONS):
            if node is None:
                break
            reply, outcome = self._ask(node, ask, asking=code == "ASK")
            if outcome is Outcome.ACKNOWLEDGED:
                return reply, outcome
            code = reply.split(" ")[0]
            if code not in ("MOVED", "ASK"):
                break
            node = self._announced.get(parse_address(reply.split(" ")[-1]))
            if node is not None and code == "MOVED":
                self._moved[slot] = node
        self._refresh()
        return reply, outcome

    def _through_proxy(self, ask: Callable[[resp.Client], Any]) -> Answer:
        entry = next(iter(self._connections), None) or random.choice(self._fleet.data_nodes)
        reply, outcome = self._ask(entry, ask)
        if outcome is not Outcome.ACKNOWLEDGED:
            if reply.startswith(("MOVED ", "ASK ")):
                raise Unexpected("the proxy-port of %s has answered %s" % (entry, reply))
            self._drop(entry)
        return reply, outcome

    def _ask(self, node: Node, ask: Callable[[resp.Client], Any], asking: bool = False) -> Answer:
        self._last = node
        try:
            if node not in self._connections:
                self._connections[node] = self._fleet.connect(node, ANSWER_SECONDS, self._proxy)
                if self._database:
                    self._connections[node].call("SELECT", self._database)
            if asking:
                self._connections[node].call("ASKING")
        except NO_ANSWER as error:
            self._drop(node)
            return "unreachable (%s: %s)" % (node, error), Outcome.REFUSED  # nothing has been sent
        try:
            return ask(self._connections[node]), Outcome.ACKNOWLEDGED
        except resp.Error as error:
            return str(error), outcome_of(error)
        except NO_ANSWER as error:
            self._drop(node)
            return "%s (%s)" % ("timeout" if isinstance(error, TimeoutError) else "disconnected", node), Outcome.UNKNOWN

    def _drop(self, node: Node) -> None:
        with contextlib.suppress(KeyError):
            self._connections.pop(node).close()

    def _owner(self, slot: int) -> Node | None:
        return self._moved.get(slot) or next((node for low, high, node in self._ranges if low <= slot <= high), None)

    def _refresh(self) -> None:
        query = "NODES" if self._unsharded else "SLOTS"
        nodes = {node.id.encode(): node for node in self._fleet.data_nodes}  # Members may have come or gone.
        for node in random.sample(list(nodes.values()), len(nodes)):
            table, outcome = self._ask(node, lambda connection: connection.call("CLUSTER", query))
            if outcome is Outcome.ACKNOWLEDGED and self._unsharded:
                rows = [row for row in map(Row.parse, table.decode().splitlines()) if row.id.encode() in nodes]
                self._ranges = [(*bounds, nodes[row.id.encode()]) for row in rows for bounds in row.bounds()]
                return
            if outcome is Outcome.ACKNOWLEDGED:
                self._moved.clear()
                self._ranges = [(row[0], row[1], nodes[row[2][2]]) for row in table if row[2][2] in nodes]
                self._announced.update({((host or b"").decode(), port): nodes[name] for row in table
                                        for host, port, name, *_ in row[2:] if name in nodes})
                return
