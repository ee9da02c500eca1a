"""An idle local fleet has as many links and descriptors after its faults as before, and little more memory."""

import os
import pathlib
import statistics
from typing import NamedTuple

from errors import await_none
from fleet import Fleet
from targets.local_node import local

# What a node may hold at the end, in what it held at the start: a quarter more, and what the allocator of a process
# keeps that has had threads and has been busy.
GROWTH, SLACK_MIB = 1.25, 4
SLACK_DESCRIPTORS = 4


class Held(NamedTuple):
    descriptors: int
    resident_mib: float


def measure(fleet: Fleet) -> dict[str, Held]:
    """By node, once each has two links to every other."""
    wanted = 2 * (len(fleet.nodes) - 1)

    def objection() -> str:
        links = [len(node.call("CLUSTER", "LINKS")) for node in fleet.nodes]
        return "" if set(links) == {wanted} else "links do not return to %d: %s" % (wanted, links)
    await_none(objection, 60)
    folders = {node.name: pathlib.Path("/proc", str(local(node).pid)) for node in fleet.nodes}
    return {name: Held(len(os.listdir(folder / "fd")),
                       int((folder / "statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE") / 2 ** 20)
            for name, folder in folders.items()}


def in_words(before: dict[str, Held], after: dict[str, Held]) -> str:
    medians = [statistics.median(held[column] for held in when.values())
               for column in (0, 1) for when in (before, after)]
    return "%d links per node, as at the start; descriptors %d -> %d; resident %.1f -> %.1f MiB (medians)" % (
        2 * (len(after) - 1), *medians)


def grown(before: dict[str, Held], after: dict[str, Held]) -> list[str]:
    found = []
    for name, was in before.items():
        now = after[name]
        if now.descriptors > was.descriptors + SLACK_DESCRIPTORS:
            found.append("descriptors of %s have grown: %d -> %d" % (name, was.descriptors, now.descriptors))
        if now.resident_mib > was.resident_mib * GROWTH + SLACK_MIB:
            found.append("memory of %s has grown: %.1f -> %.1f MiB" % (name, was.resident_mib, now.resident_mib))
    return found
