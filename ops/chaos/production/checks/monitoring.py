"""The doctor and the alerts agree with what the clients saw.

They must report every long outage, and nothing serious once the cluster has recovered. A round is shorter than the
`for` of most alerts, so an alert counts as soon as its condition holds.
"""

import concurrent.futures
import contextlib
import re
import shutil
import threading
import time
from typing import Any, Collection, Iterable, Sequence

import resp
from errors import NO_ANSWER
from judge.history import Finding, Outcome
from judge.linear import SharedKey
from production import alerts, https
from production.cluster import Machine
from production.plugins import Check
from production.stage import Stage
from trials import lasting

UNREPORTED, FALSE_ALARM = "unreported outage", "false alarm"
Span = tuple[float, float]
Said = Sequence[tuple[float, str]]  # when something was reported, and its name or code
_SCRAPE_SECONDS = 2
_FAILURE_MEMORY_SECONDS = 30  # for which the doctor may still report the failures of clients
_PROBLEM = re.compile(r'skein_doctor_findings\{(?=.*severity="problem").*?code="([^"]+)"')


def long_outage(timeout: float) -> float:
    """The seconds after which an outage must have been reported."""
    return 2 * timeout + 2


def outages(groups: Iterable[Sequence[SharedKey]], until: float, seconds: float) -> dict[Span, str]:
    """The spans of at least so many seconds in which clients tried to write a group of keys, and none succeeded."""
    found = {}
    for keys in groups:
        writes = [write for key in keys for write in key.writes]
        done = sorted(write.ended for write in writes if write.outcome is Outcome.ACKNOWLEDGED)
        for first, last in zip(done, [*done[1:], until]):
            if last - first >= seconds and sum(first < write.began < last for write in writes) >= 3:
                found[first, last] = "the shard of " + keys[0].key
    return found


def witnessed(spans: dict[Span, str], answered: Collection[float], seconds: float) -> dict[Span, str]:
    """The outages during which nodes answered scrapes for at least `seconds`. A stopped node reports nothing."""
    return {(first, last): shard for (first, last), shard in spans.items()
            if sum(first <= at <= last for at in answered) >= seconds // _SCRAPE_SECONDS}


def unreported(spans: dict[Span, str], said: Said, silence: str) -> list[Finding]:
    return [Finding(UNREPORTED, silence, "no write to %s succeeded for %.1f s" % (shard, last - first))
            for (first, last), shard in spans.items() if not any(first <= at <= last for at, _ in said)]


def wrong_alerts(spans: dict[Span, str], said: Said, false_alarms: Sequence[str]) -> list[Finding]:
    """An alert that stays raised in a healthy cluster does not count as the report of an outage."""
    return [*unreported(spans, [(at, name) for at, name in said if name not in false_alarms], "no critical alert"),
            *(Finding(FALSE_ALARM, name, "it is raised in a healthy cluster") for name in false_alarms)]


def false_problems(reply: list[Any]) -> list[Finding]:
    """Takes the reply to CLUSTER DOCTOR in a healthy cluster."""
    return [Finding(FALSE_ALARM, one["code"].decode(), "in a healthy cluster, the doctor says: " + one["text"].decode())
            for one in map(resp.as_map, reply) if one["severity"] == b"problem"]


class Monitoring(Check):
    timed = (UNREPORTED, FALSE_ALARM)

    def __init__(self, stage: Stage) -> None:
        super().__init__(stage)
        self._began = time.monotonic()
        self._recording = alerts.Recording(stage.site.manual.alert_files, time.time())
        self._stop = threading.Event()
        self._threads = concurrent.futures.ThreadPoolExecutor(len(stage.cluster.machines))
        self._running = [self._threads.submit(self._scrape, node) for node in stage.cluster.machines]

    def judge(self, patience: float) -> list[Finding]:
        stage, recording = self.stage, self._recording
        found = lasting(self._problems, patience + _FAILURE_MEMORY_SECONDS) if patience else []
        if patience and not found:
            found = lasting(self._cached_problems, patience)
        self.close()
        end = int(time.monotonic() - self._began) + 1
        for node in stage.cluster.machines:
            with contextlib.closing(https.Client(node, 10)) as client:
                self._record(node, client, end)
        seconds = long_outage(stage.fleet.timeout)
        spans = outages(stage.load.shared.groups(), stage.trial.ended, seconds)
        for (first, last), shard in spans.items():
            stage.trial.events.append((first, "outage of %s for %.1f s" % (shard, last - first)))
        doctor = [(second, match[1]) for second, name in recording.positive() if (match := _PROBLEM.match(name))]
        answered = {self._began + second for second, name in recording.positive() if name.startswith("up{")}
        found += unreported(witnessed(spans, answered, seconds), self._on_timeline("the doctor reports", doctor),
                            "the doctor saw no problem")
        if shutil.which("promtool"):
            critical = recording.critical_alerts(stage.site.setup.folder, end)
            false_alarms = [name for second, name in critical if second == end and patience]
            found += wrong_alerts(spans, self._on_timeline("alert", critical), false_alarms)
        return found

    def close(self) -> None:
        self._stop.set()
        self._threads.shutdown()
        for scraper in self._running:
            scraper.result()

    def _on_timeline(self, source: str, reports: Sequence[tuple[int, str]]) -> Said:
        """Converts the seconds of the recording to times, and notes where each report begins."""
        seen, events = set(reports), self.stage.trial.events
        events += [(self._began + second, "%s %s" % (source, name)) for second, name in seen
                   if not any((second - earlier, name) in seen for earlier in range(1, _SCRAPE_SECONDS + 1))]
        events.sort()
        return [(self._began + second, name) for second, name in seen]

    def _problems(self) -> list[Finding]:
        return [found for node in self.stage.fleet.nodes for found in false_problems(node.call("CLUSTER", "DOCTOR"))]

    def _cached_problems(self) -> list[Finding]:
        """The metrics repeat a finding for a moment after it has ended."""
        codes = []
        for node in self.stage.cluster.machines:
            if node in self.stage.cluster.nodes:
                with contextlib.closing(https.Client(node, 10)) as client, contextlib.suppress(*NO_ANSWER):
                    codes += _PROBLEM.findall(client.get("/metrics")[1])
        return [Finding(FALSE_ALARM, code, "the metrics show it in a healthy cluster") for code in codes]

    def _scrape(self, node: Machine) -> None:
        with contextlib.closing(https.Client(node, self.stage.fleet.timeout)) as client:
            while not self._stop.wait(_SCRAPE_SECONDS - (time.monotonic() - self._began) % _SCRAPE_SECONDS):
                self._record(node, client, round(time.monotonic() - self._began))

    def _record(self, node: Machine, client: https.Client, second: int) -> None:
        if node not in self.stage.cluster.nodes:
            self._recording.remove(str(node), second)
            return
        text = None
        with contextlib.suppress(*NO_ANSWER):
            text = client.get("/metrics")[1]
        self._recording.add(str(node), second, text)
