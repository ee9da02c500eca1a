"""Which keys must survive a recovery.

With write-commit quorum, every acknowledged key must. In the other modes, those that every copy once had must.
"""

import dataclasses
from typing import Mapping

from judge.history import LOSSES, Finding, Verdict
from judge.linear import VANISHED

COMMON_KEY_LOST = "common key lost"
# What the loss of writes that some copy lacked can cause.
PARTIAL_LOSSES = (*LOSSES, VANISHED, "lost though replicated")


@dataclasses.dataclass
class Entry:
    """An acknowledged key, which never gets another value."""

    value: bytes
    common: bool = False  # every copy of its shard has confirmed it


def judge(entries: Mapping[str, Entry], final: Mapping[str, bytes | None], verdict: Verdict) -> None:
    """Adds to the verdict."""
    missing = [key for key in entries if final[key] is None]
    wrong = {COMMON_KEY_LOST: [key for key in missing if entries[key].common],
             "lost": [key for key in missing if not entries[key].common],
             "unknown value": [key for key in entries if final[key] not in (None, entries[key].value)]}
    verdict.acknowledged += len(entries)
    verdict.lost += len(missing)
    verdict.findings += [Finding(kind, keys[0], "%d of %d keys" % (len(keys), len(entries)))
                         for kind, keys in wrong.items() if keys]


def unexplained(verdict: Verdict, lossless: bool) -> list[Finding]:
    return [one for one in verdict.unexplained(may_lose=False) if lossless or one.kind not in PARTIAL_LOSSES]
