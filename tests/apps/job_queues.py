"""A producer and a worker of Sidekiq, RQ or Celery that find their server through Sentinel.

The producer reads job names such as `work-7`, enqueues each in the queue before the dash, and prints `ok` or the error.
The worker serves only `work`, so every acknowledged job in `held` must still be there at the end. A job adds its name
to the set `results`, and appends `ran` before that and `stored` after it to a journal file.
"""

import collections
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import signal
import subprocess
import time
from collections.abc import Sequence
from typing import Any

import resp

FOLDER = pathlib.Path(__file__).resolve().parent
HANG_SECONDS = 40


@dataclasses.dataclass(frozen=True)
class Library:
    name: str
    database: int
    queue_prefix: str
    producer: str
    worker: str


LIBRARIES = [
    Library("Sidekiq", 1, "queue:", "/usr/bin/ruby ruby/sidekiq_failover.rb",
            "/usr/bin/sidekiq --require ./ruby/sidekiq_failover.rb --queue work --concurrency 2"),
    Library("RQ", 2, "rq:queue:", "/usr/bin/python3 python/rq_failover.py produce",
            "/usr/bin/python3 python/rq_failover.py work"),
    Library("Celery", 3, "", "/usr/bin/python3 python/celery_failover.py produce",
            "/usr/bin/python3 python/celery_failover.py work"),
]


def _job_names(payloads: list[bytes]) -> set[str]:
    return {name.decode() for payload in payloads for name in re.findall(rb"\b(?:held|work)-\d+", payload)}


def _kill_group(child: subprocess.Popen) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(child.pid, signal.SIGKILL)
    child.wait()


class Processes:
    """A producer and a supervised worker, each given as a command line."""

    def __init__(self, name: str, producer: str, worker: str, folder: pathlib.Path, settings: dict[str, str]) -> None:
        self.log = folder / (name + ".log")
        self._journal = folder / (name + ".journal")
        self._journal.write_text("")
        self._environment = {**os.environ, **settings, "JOURNAL": str(self._journal)}
        self._outcomes: dict[str, str] = {}
        self._worker_exits = self._worker_hangs = 0
        self._worker_started = time.time()
        self._producer = self._start(producer, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.worker, self._worker_command = self._start(worker), worker

    def _start(self, command: str, **streams: Any) -> Any:
        with open(self.log, "ab") as log:
            return subprocess.Popen(command.split(), cwd=FOLDER, env=self._environment, text=True, stderr=log,
                                    start_new_session=True, **{"stdin": subprocess.DEVNULL, "stdout": log, **streams})

    def close(self) -> None:
        _kill_group(self._producer)
        _kill_group(self.worker)

    def enqueue(self, job: str) -> str:
        print(job, file=self._producer.stdin, flush=True)
        self._outcomes[job] = self._producer.stdout.readline().strip()
        assert self._outcomes[job], "the producer has exited:\n" + self.log.read_text()[-3000:]
        return self._outcomes[job]

    def supervise(self, hang_seconds: float = HANG_SECONDS) -> None:
        """Restarts a worker that has exited or has stopped taking jobs, as a process supervisor would."""
        if self.worker.poll() is not None:
            self._worker_exits += 1
        elif time.time() - max(self._worker_started, self._journal.stat().st_mtime) > hang_seconds:
            self._worker_hangs += 1
        else:
            return
        self.replace_worker(self._worker_command)

    def replace_worker(self, command: str) -> None:
        _kill_group(self.worker)
        self.worker, self._worker_command, self._worker_started = self._start(command), command, time.time()

    def journal(self, event: str) -> list[str]:
        return re.findall(r"^%s (\S+)\n" % event, self._journal.read_text(), re.MULTILINE)


class Application(Processes):
    def __init__(self, library: Library, sentinels: Sequence[tuple[str, int]], folder: pathlib.Path,
                 timeout: float) -> None:
        """`timeout`: how many seconds the clients wait for a reply."""
        settings = {"SENTINELS": json.dumps(sentinels), "DATABASE": str(library.database), "TIMEOUT": str(timeout)}
        super().__init__(library.name, library.producer, library.worker, folder, settings)
        self.library = library

    def queued(self, primary: resp.Client, queue: str) -> set[str]:
        primary.call("SELECT", self.library.database)
        return _job_names(primary.call("LRANGE", self.library.queue_prefix + queue, 0, -1))

    def count(self, primary: resp.Client) -> dict[str, int]:
        """Compares what was acknowledged with what the primary holds.

        A job that never ran leaves no trace of why. `held-N` is enqueued right after `work-N`, so the server has lost
        the job if it has also lost that one. Otherwise the library has popped and dropped it.
        """
        acknowledged = {job for job, outcome in self._outcomes.items() if outcome == "ok"}
        stored = set(self.journal("stored"))
        held = self.queued(primary, "held")
        # Celery redelivers the jobs in `unacked` after its visibility timeout.
        waiting = self.queued(primary, "work") | _job_names(primary.call("HVALS", "unacked"))
        runs = collections.Counter(self.journal("ran"))
        missing = acknowledged - held - waiting - runs.keys()
        lost = {job for job in missing if job.replace("work", "held") in missing}
        return {"acknowledged writes": len(acknowledged) + len(stored),
                "lost writes": len(lost) + len(stored - _job_names(primary.call("SMEMBERS", "results"))),
                "jobs run": len(runs), "dropped by the library": len(missing - lost),
                "run twice": sum(count > 1 for count in runs.values()), "still queued": len(waiting - runs.keys()),
                "failed enqueues": len(self._outcomes) - len(acknowledged),
                "of them INDOUBT": sum("INDOUBT" in outcome for outcome in self._outcomes.values()),
                "worker exits": self._worker_exits, "worker hangs": self._worker_hangs}
