"""Which slots ops/rebalance moves where. Pure: owners and weights in, new owners out."""

import collections
from typing import Iterable

Owners = dict[int, str]  # the id of each slot's primary
Weights = dict[int, float]

HEAVY = 0.01  # of a primary's share: a slot above it is placed by itself, not as part of a range
BASE = 0.005  # of the total weight: spread over all slots, so that empty ones are shared out as well


def loads(owners: Owners, weights: Weights) -> dict[str, float]:
    found: dict[str, float] = collections.defaultdict(float)
    for slot, owner in owners.items():
        found[owner] += weights.get(slot, 0)
    return found


def _place_heavy(owners: Owners, heavy: Weights, keepers: list[str], share: float) -> None:
    """The heaviest first, and only where giving light slots away would not do."""
    load = loads(owners, heavy)
    for slot in sorted(heavy, key=lambda slot: (-heavy[slot], -slot)):
        source, target = owners[slot], min(keepers, key=load.__getitem__)
        if source not in keepers or load[source] > max(share, load[target] + heavy[slot] * (1 + 1e-9)):
            owners[slot] = target
            load[source] -= heavy[slot]
            load[target] += heavy[slot]


def _level(total: float, fixed: list[float]) -> float:
    """What each primary gets, apart from those whose heavy slots alone weigh more."""
    fixed = sorted(fixed)
    while len(fixed) > 1 and fixed[-1] > total / len(fixed):
        total -= fixed.pop()
    return total / len(fixed)


def plan(owners: Owners, measured: Weights, keepers: list[str], tolerance: float) -> Owners:
    """The slots that move, with their targets, so that `keepers` own all slots and carry equal weights. Empty if no
    primary is to be emptied and none would change by more than `tolerance` of its share."""
    base = (sum(measured.values()) or 1) * BASE / len(owners)
    weights = {slot: measured.get(slot, 0) + base for slot in owners}
    total = sum(weights.values())
    share = total / len(keepers)
    heavy = {slot: weight for slot, weight in weights.items() if weight > share * HEAVY}
    after = dict(owners)
    _place_heavy(after, heavy, keepers, share)
    fixed, load = loads(after, heavy), loads(after, weights)
    level = _level(total, [fixed[keeper] for keeper in keepers])
    target = min(keepers, key=load.__getitem__)
    for slot in sorted(owners.keys() - heavy.keys(), reverse=True):
        source, weight = after[slot], weights[slot]
        if load[target] + weight / 2 > level:
            target = min(keepers, key=load.__getitem__)
        if source not in keepers or load[source] > max(level + weight / 2, load[target] + weight):
            after[slot] = target
            load[source] -= weight
            load[target] += weight
    before = loads(owners, weights)
    if set(before) <= set(keepers) and all(abs(load[one] - before[one]) <= tolerance * share for one in keepers):
        return {}
    return {slot: owner for slot, owner in after.items() if owner != owners[slot]}


def ranges(slots: Iterable[int]) -> list[int]:
    """First, last, first, last, ..."""
    bounds: list[int] = []
    for slot in sorted(slots):
        if bounds and bounds[-1] == slot - 1:
            bounds[-1] = slot
        else:
            bounds += [slot, slot]
    return bounds


def batches(owners: Owners, moves: Owners, size: int) -> list[tuple[str, list[int]]]:
    """Targets with up to `size` slots of one source. From the highest slot down, as plans are made: an interrupted run
    leaves no gaps."""
    pairs: dict[tuple[str, str], list[int]] = collections.defaultdict(list)
    for slot in sorted(moves, reverse=True):
        pairs[owners[slot], moves[slot]].append(slot)
    return [(target, slots[at:at + size]) for (_, target), slots in pairs.items() for at in range(0, len(slots), size)]
