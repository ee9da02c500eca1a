"""Which keys must survive a recovery.

With write-commit quorum, every acknowledged key must. In the other modes, those that every copy once had must, and
so must those that WAIT has confirmed if all replicas keep running.
"""

import dataclasses
from typing import Mapping

from judge.history import Finding, Verdict
from judge.linear import VANISHED
from judge.promise import Gone

COMMON_KEY_LOST = "common key lost"


@dataclasses.dataclass
class Entry:
    """An acknowledged key, which never gets another value."""

    value: bytes
    common: bool = False  # every copy of its shard has confirmed it
    replicated: bool = False  # at least one replica has confirmed it


def judge(entries: Mapping[str, Entry], final: Mapping[str, bytes | None], verdict: Verdict) -> None:
    """Adds to the verdict."""
    missing = [key for key in entries if final[key] is None]
    wrong = {COMMON_KEY_LOST: [key for key in missing if entries[key].common],
             "lost": [key for key in missing if not entries[key].common],
             "unknown value": [key for key in entries if final[key] not in (None, entries[key].value)]}
    verdict.acknowledged += len(entries)
    verdict.lost += len(missing)
    verdict.lost_replicated += sum(entries[key].replicated for key in missing)
    verdict.findings += [Finding(kind, keys[0], "%d of %d keys" % (len(keys), len(entries)))
                         for kind, keys in wrong.items() if keys]


def excuse(gone: Gone) -> str:
    """The writes that may be lost; "" if none may."""
    if Gone.UNCOMMON in gone:
        return "writes that some copy lacked"
    return "writes that no replica had" if gone else ""


def unexplained(verdict: Verdict, gone: Gone) -> list[Finding]:
    found = verdict.unexplained(may_lose=bool(gone), replicas_too=Gone.UNCOMMON in gone)
    return [one for one in found if not (gone and one.kind == VANISHED)]
