"""Removes a run's keys and the function library from a running cluster, which need not be healthy."""

import re

import steps
from ballast import raise_errors
from errors import NO_ANSWER, await_none
from fleet import Fleet
from node import Node
from slots import SLOTS, in_words

_SCAN_COUNT = 1000
_REPLICATION_MS = 2000


class Cleanup:
    """`prefix` includes the random ID of a run, so that no other key begins with it."""

    def __init__(self, fleet: Fleet, prefix: str) -> None:
        self._fleet = fleet
        self._pattern = re.sub(r"[*?\[\]\\]", r"\\\g<0>", prefix) + "*"
        self._deleted = 0

    def run(self) -> int:
        """Returns the number of keys deleted. Raises Unexpected if some slots have no working primary."""
        await_none(self._sweep, 3 * self._fleet.timeout + 5, 1)
        return self._deleted

    def _sweep(self) -> str:
        missing, errors = set(range(SLOTS)), []
        for node in self._fleet.nodes:
            try:
                if slots := node.slots():
                    self._clean(node)
                    missing -= slots
            except NO_ANSWER as error:
                errors.append("; %s: %s" % (node, error))
        return "slots %s were not cleaned%s" % (in_words(missing), "".join(errors)) if missing else ""

    def _clean(self, primary: Node) -> None:
        with primary.client() as client:
            if primary.accepts("FUNCTION", "LIST") and client.call("FUNCTION", "LIST", "LIBRARYNAME", steps.NAME):
                client.call("FUNCTION", "DELETE", steps.NAME)
            for database in primary.key_counts() if self._fleet.unsharded else [0]:
                if self._fleet.unsharded:
                    client.call("SELECT", database)
                cursor = None
                while cursor != b"0":
                    cursor, keys = client.call("SCAN", cursor or 0, "MATCH", self._pattern, "COUNT", _SCAN_COUNT)
                    replies = client.pipeline([("DEL", key) for key in keys])
                    raise_errors(replies)
                    self._deleted += sum(replies)
            # Otherwise a failover could bring the keys back.
            client.pipeline([("WAIT", primary.info("replication")["connected_slaves"], _REPLICATION_MS)])
