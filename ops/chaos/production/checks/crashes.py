"""No node aborts."""

import re

import launcher
from judge.history import Finding
from production.plugins import Check

ABORTED = "node aborted"
_CAUSE = re.compile(r"^.*(?:what\(\)|terminate called|Check failed|out of memory|=== CRASH REPORT).*", re.MULTILINE)


class Crashes(Check):
    def judge(self, patience: float) -> list[Finding]:
        """A node that a fault killed while it was writing its crash report is found by its log."""
        stage, found = self.stage, []
        signals = "\n".join(launcher.take_crashes())
        for node in stage.cluster.machines:
            log = node.log_text()
            if "=== CRASH REPORT" in log or "%s crashed" % node.folder in signals:
                cause = " ".join(" ".join(_CAUSE.findall(log)[:2]).split())
                found.append(Finding(ABORTED, str(node), "in or before %s: %s" % (stage.step, cause or "see its log")))
        return found
