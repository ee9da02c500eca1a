"""Decides whether a trial's findings show a failure of the cluster, or may be caused by the harness."""

import contextlib
import shutil

from errors import NO_ANSWER, CannotRun
from fleet import Fleet
from needs import Need
from record import Trial
from targets.local_node import local
from watchdog import WATCHDOG

# The findings that say nothing about the data.
AVAILABILITY = ("aborted", "not healthy", "unreadable", "error during a move", "error during a switch", "search fails")
# Replies that reject the harness itself: its user, its commands, its data or its connections.
_REJECTIONS = ("NOPERM", "NOAUTH", "WRONGPASS", "ERR unknown", "ACL failure", "OOM ", "max number of clients")
_MIN_FREE_DISK = 16 << 20


def rejection(text: str) -> str:
    """The reason why the harness cannot work, if this error gives one; or ""."""
    if any(word in text for word in _REJECTIONS):
        return "the servers reject a command of the harness (check its permissions and their limits): " + text
    return ""


def client_rejection(trial: Trial) -> str:
    return next(filter(None, map(rejection, list(trial.meter.examples.values()))), "")


class Attribution:
    """Create it before the trial's fault, while all nodes are reachable."""

    def __init__(self, fleet: Fleet, trial: Trial) -> None:
        self._fleet, self._trial = fleet, trial
        self._evicted = {node: int(node.info("stats").get("evicted_keys", 0)) for node in fleet.data_nodes}

    def check(self, nodes_down: bool) -> None:
        """Withdraws the findings that the harness may have caused, and raises CannotRun if there are any.
        `nodes_down`: some nodes that the fault stopped have not returned."""
        trial = self._trial
        if not trial.findings or trial.planted:
            return
        if reason := self._eviction():
            data_too = True
        elif reason := WATCHDOG.problem(trial.began) or self._full_disk():
            data_too = not self._fleet.quorum  # It acts as an extra fault, which only this mode must survive.
        else:
            reason = self._rejection() or WATCHDOG.overload() or ("" if nodes_down else self._no_route())
            data_too = False
        doubtful = [one for one in trial.examples(1) if data_too or one.kind in AVAILABILITY]
        if reason and doubtful:
            trial.findings = [one for one in trial.findings if not data_too and one.kind not in AVAILABILITY]
            trial.verdict = None if data_too else trial.verdict
            raise CannotRun("%s\nInconclusive findings of %s:\n  %s" % (
                reason, trial.name, "\n  ".join(map(str, doubtful))))

    def _rejection(self) -> str:
        # Later lines of a finding quote a node's log.
        texts = (one.words.partition("\n")[0] for one in self._trial.findings if one.kind in AVAILABILITY)
        return next(filter(None, map(rejection, texts)), "")

    def _eviction(self) -> str:
        for node, before in self._evicted.items():
            with contextlib.suppress(*NO_ANSWER):
                if int(node.info("stats").get("evicted_keys", 0)) not in (0, before):
                    return "%s evicted keys, which cannot be told from lost ones: raise maxmemory" % node
        return ""

    def _full_disk(self) -> str:
        if self._fleet.can(Need.LOCAL):
            folder = local(self._fleet.nodes[0]).setup.folder
            if shutil.disk_usage(folder).free < _MIN_FREE_DISK:
                return "the file system of %s is full: free some space, or set TMPDIR" % folder
        return ""

    def _no_route(self) -> str:
        if self._fleet.can(Need.LOCAL):
            return ""
        for node in self._fleet.nodes:
            try:
                node.client(2).close()
                return ""
            except ConnectionRefusedError:  # The host is reachable, and the node is down.
                return ""
            except NO_ANSWER:
                continue
        return "no node is reachable from this machine: check its connection to the cluster"
