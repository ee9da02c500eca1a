"""Every slot has one owner, and keys lie only in the group that owns their slot."""

import itertools
from typing import Iterable

from ballast import raise_errors
from fleet import Fleet
from judge.history import Finding
from slots import SLOTS, in_words


def owners(fleet: Fleet) -> list[Finding]:
    """Goes by what each node claims for itself, since that is what it serves."""
    rows = {node: node.myself() for node in fleet.nodes}
    claims = {node: row.slots() for node, row in rows.items()}
    found = [Finding("two owners", "", "%s and %s claim slots %s" % (one, other, in_words(both)))
             for one, other in itertools.combinations(claims, 2) if (both := claims[one] & claims[other])]
    orphans = set(range(SLOTS)).difference(*claims.values())
    if orphans:
        found.append(Finding("no owner", "", "slots " + in_words(orphans)))
    return found + [Finding("open slot", "", "%s has %s" % (node, " ".join(row.open_slots[:4])))
                    for node, row in rows.items() if row.open_slots]


def strays(fleet: Fleet, among: Iterable[int] = range(SLOTS), used: Iterable[int] = ()) -> list[Finding]:
    """`used`: slots that may hold all keys there are. If they do, and nobody writes, the others need no look."""
    found = []
    for node in fleet.nodes:
        me = node.myself()
        own = node.view().get(me.primary, me).slots()
        size, *counts = node.pipeline([("DBSIZE",), *_counting(own.intersection(used))])
        raise_errors([size, *counts])
        if size == sum(counts):
            continue
        foreign = sorted(set(among) - own)
        held = {slot: count for slot, count in zip(foreign, node.pipeline(_counting(foreign))) if count}
        if held:
            found.append(Finding("stray keys", "", "%s holds %d keys in slots that its shard does not own: %s" % (
                node, sum(held.values()), in_words(held))))
    return found


def _counting(slots: Iterable[int]) -> list[tuple[str, str, int]]:
    return [("CLUSTER", "COUNTKEYSINSLOT", slot) for slot in slots]
