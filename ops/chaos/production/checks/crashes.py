"""No node aborts."""

import pathlib
import re

import launcher
from judge.history import Finding
from production.plugins import Check

ABORTED = "node aborted"
_CAUSE = re.compile(r"^.*(?:what\(\)|terminate called|Check failed|out of memory|=== CRASH REPORT).*", re.MULTILINE)


def aborts(folder: pathlib.Path, when: str) -> list[Finding]:
    """Looks at every server in the folder of a round. One that a fault killed while it was writing its crash report
    is found by its log."""
    found, signals = [], "\n".join(launcher.take_crashes())
    for path in sorted(folder.glob("*/node.log")):
        log = path.read_text(encoding="utf-8", errors="replace")
        if "=== CRASH REPORT" in log or "%s crashed" % path.parent in signals:
            cause = " ".join(" ".join(_CAUSE.findall(log)[:2]).split())
            found.append(Finding(ABORTED, path.parent.name, "%s: %s" % (when, cause or "see its log")))
    return found


class Crashes(Check):
    def judge(self, patience: float) -> list[Finding]:
        return aborts(self.stage.site.setup.folder, "in or before " + self.stage.step)
