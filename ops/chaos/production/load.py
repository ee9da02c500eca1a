"""The clients of the production campaign. They share keys across both ports of every node, at a modest rate."""

from typing import Any, Sequence

from clients import Load
from fleet import Fleet
from judge.history import Outcome, Write
from judge.linear import SharedKey
from meter import Meter
from node import Node
from production.cluster import Cluster
from searching import SearchLoad
from shared import KEYS, Record, SharedLoad
from slots import slot_of

PREFIX = "app:"
RATE = 8  # calls a second of the clients that have their own keys


class BothPorts(SharedLoad):
    """Every machine has pinned clients on both ports, also while it is not a member."""

    gap = 0.6

    def __init__(self, fleet: Fleet, prefix: str, neighbours: Sequence[str], seed: int, meter: Meter) -> None:
        super().__init__(fleet, prefix, neighbours, seed, meter)
        self.in_doubt: list[tuple[SharedKey, Write, str]] = []  # each write that got INDOUBT, with that reply

    def groups(self) -> list[list[SharedKey]]:
        """The keys of each shard, as the shards were at the start."""
        return [self.keys[first:first + KEYS] for first in range(0, len(self.keys), KEYS)]

    def written(self, slots: set[int], since: float) -> bool:
        """A shard that was added later may have none of the keys."""
        return super().written(slots, since) or not any(slot_of(key.key) in slots for key in self.keys)

    def _pins(self) -> list[tuple[Node, bool]]:
        assert isinstance(self._fleet, Cluster)
        return [(node, proxy) for node in self._fleet.machines for proxy in (False, True)]

    def _begin(self, key: SharedKey, writes: bool) -> tuple[tuple[str, ...], Record]:
        words, record = super()._begin(key, writes)

        def note_doubt(reply: Any, outcome: Outcome) -> None:
            record(reply, outcome)
            if outcome is Outcome.UNKNOWN and reply.startswith("INDOUBT"):
                self.in_doubt.append((key, key.writes[int(words[-1]) - 1], reply))
        return words, note_doubt if writes else record


class ModestSearchLoad(SearchLoad):
    gap = 0.15


class ProductionLoad(Load):
    search_class = ModestSearchLoad
    shared_class = BothPorts
    shared: BothPorts
