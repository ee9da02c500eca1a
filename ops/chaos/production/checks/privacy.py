"""The application's user learns no name of a key outside its rules, on any node or port."""

from typing import Iterator

import resp
from ballast import at_owners, tags_of
from errors import NO_ANSWER
from judge.history import Finding
from production.plugins import Check
from production.stage import Stage
from slots import slot_of

SHOWN = "foreign key shown"
PREFIX = "private:"


def _listed(client: resp.Client, slots: list[int]) -> Iterator[tuple[str, object]]:
    """Yields commands that list keys, with their replies, which may be errors."""
    cursor = b"0"
    while isinstance(reply := client.pipeline([("SCAN", cursor, "MATCH", PREFIX + "*", "COUNT", 10000)])[0], list):
        yield "SCAN", reply
        if (cursor := reply[0]) == b"0":
            break
    yield "RANDOMKEY", client.pipeline([("RANDOMKEY",)] * 20)
    yield "CLUSTER GETKEYSINSLOT", client.pipeline([("CLUSTER", "GETKEYSINSLOT", slot, 100) for slot in slots])


class Privacy(Check):
    def __init__(self, stage: Stage) -> None:
        super().__init__(stage)
        self._keys = ["%s{%s}" % (PREFIX, tags_of(primary)[0]) for primary in stage.fleet.roles()]
        at_owners(stage.fleet, [("SET", key, "private") for key in self._keys])

    def judge(self, patience: float) -> list[Finding]:
        cluster, found = self.stage.cluster, []
        for node in cluster.members if patience else ():
            for proxy in (False, True):
                try:
                    with cluster.connect(node, 10, proxy) as client:
                        found += [Finding(SHOWN, command, "%s shows it%s" % (node, " on proxy-port" * proxy))
                                  for command, reply in _listed(client, list(map(slot_of, self._keys)))
                                  if PREFIX in str(reply)]
                except NO_ANSWER as error:
                    found.append(Finding("unreadable", str(node), str(error)))
        return found
