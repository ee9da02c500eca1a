"""Faults of Skein that are known and not yet fixed. They are reported, but fail a run only with --strict.

Keep each signature as narrow as the fault, and delete its row with the fix. Lost writes, stale reads, revoked logins
and aborts never belong here.
"""

import dataclasses
import re
from typing import Sequence

from judge.history import Finding


@dataclasses.dataclass(frozen=True)
class Known:
    name: str
    finding: str  # a regular expression for the start of the finding's text
    event: str = ""  # a regular expression that an event of the round must contain


KNOWN: tuple[Known, ...] = ()


def match(finding: Finding, events: Sequence[str]) -> str:
    """The name of the known fault that explains the finding, or ""."""
    return next((one.name for one in KNOWN if re.match(one.finding, str(finding))
                 and (not one.event or any(re.search(one.event, event) for event in events))), "")
