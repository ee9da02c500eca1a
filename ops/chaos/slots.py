"""Hash slots: of a key, and as ranges."""

import binascii
from typing import Iterable

SLOTS = 16384


def tag_of(key: str) -> str:
    """The part of the key that is hashed."""
    tag, closed, _ = key.partition("{")[2].partition("}")
    return tag if closed and tag else key


def slot_of(key: str) -> int:
    return binascii.crc_hqx(tag_of(key).encode(), 0) % SLOTS


def ranges(slots: Iterable[int]) -> list[tuple[int, int]]:
    """(first, last) of each run."""
    runs: list[tuple[int, int]] = []
    for slot in sorted(slots):
        if runs and runs[-1][1] == slot - 1:
            runs[-1] = (runs[-1][0], slot)
        else:
            runs.append((slot, slot))
    return runs


def in_words(slots: Iterable[int]) -> str:
    runs = [str(first) if first == last else "%d-%d" % (first, last) for first, last in ranges(slots)]
    return ", ".join(runs[:8]) + (" and %d more ranges" % (len(runs) - 8) if len(runs) > 8 else "")
