"""Job queues that are configured with nothing but REDIS_URL, and that get a steady stream of jobs.

The producer reads job names such as `high-7`, enqueues each in the queue before the dash, and prints `ok` or the error.
A job appends `ran` and its name to a journal file. The worker serves `high` and `low`.

With any server, a worker that loses its connection can drop the jobs that it has just taken, or leave them to a timeout
of up to an hour. So every third job goes to the queue `held`, which gets its worker after the last fault. There, only
the server can lose a job.
"""

import dataclasses
import itertools
import pathlib
import threading
from collections.abc import Callable

from job_queues import HANG_SECONDS, Processes
from support.waits import await_thread, poll_until

SERVED, HELD = ("high", "low"), "held"
GAP = 0.1  # seconds between two jobs
# A worker that cannot keep up would never reach the new jobs of its second queue. Dropped jobs also count.
MAX_BACKLOG = 60
PATIENCE = 120  # seconds
# Celery 5.2 can stop taking jobs after it has reconnected, also to a standalone server.
HANG_SECONDS_AFTER_FAULT = 10


@dataclasses.dataclass(frozen=True)
class Library:
    name: str
    producer: str
    worker: str  # has a placeholder for each of two queues
    in_hand: int  # the most jobs that its worker takes before it has run them


LIBRARIES = [
    Library("Sidekiq", "/usr/bin/ruby ruby/sidekiq_url.rb",
            "/usr/bin/sidekiq --require ./ruby/sidekiq_url.rb --concurrency 1 --queue %s --queue %s", 1),
    Library("RQ", "/usr/bin/python3 python/rq_url.py", "/usr/bin/python3 python/rq_url.py %s %s", 1),
    Library("Celery", "/usr/bin/python3 python/celery_url.py", "/usr/bin/python3 python/celery_url.py %s %s", 4),
    Library("BullMQ", "node js/bull_url.js bullmq", "node js/bull_url.js bullmq %s %s", 2),
    Library("Bull", "node js/bull_url.js bull", "node js/bull_url.js bull %s %s", 2),
]


class Application(Processes):
    def __init__(self, library: Library, url: str, folder: pathlib.Path) -> None:
        super().__init__(library.name, library.producer, library.worker % SERVED, folder, {"REDIS_URL": url})
        self.library = library
        self.expects_faults = False
        self._stop = threading.Event()
        self._feeder = threading.Thread(target=self._feed, daemon=True)
        self._feeder.start()

    def close(self) -> None:
        self._stop.set()
        super().close()

    def accepted(self, *queues: str) -> set[str]:
        return {job for job, outcome in self._outcomes.copy().items()
                if outcome == "ok" and job.startswith(queues)}

    def errors(self) -> set[str]:
        return set(self._outcomes.copy().values()) - {"ok"}

    def worker_restarts(self) -> int:
        return self._worker_exits + self._worker_hangs

    def await_new_jobs(self) -> None:
        """Waits until a job that is accepted from now on has run in each served queue."""
        earlier = self.accepted(*SERVED)
        self._await(lambda ran: all((self.accepted(queue) - earlier) & ran for queue in SERVED), "new jobs do not run")

    def await_jobs(self, jobs: set[str], except_for: int = 0) -> None:
        self._await(lambda ran: len(jobs - ran) <= except_for, "accepted jobs have not run", jobs)

    def stop_feeding(self) -> None:
        self._stop.set()
        await_thread(self._feeder, PATIENCE)

    def serve_held_jobs(self) -> None:
        self.replace_worker(self.library.worker % (HELD, SERVED[0]))

    def _feed(self) -> None:
        for number, queue in enumerate(itertools.cycle((*SERVED, HELD))):
            if self._stop.wait(GAP):
                return
            if len(self.accepted(queue).difference(self.journal("ran"))) < MAX_BACKLOG or queue == HELD:
                self.enqueue("%s-%d" % (queue, number))

    def _await(self, condition: Callable[[set[str]], bool], failure: str, jobs: set[str] | None = None) -> None:
        def reached() -> bool:
            has_worked = self._journal.stat().st_mtime > self._worker_started
            self.supervise(HANG_SECONDS_AFTER_FAULT if self.expects_faults and has_worked else HANG_SECONDS)
            return condition(set(self.journal("ran")))

        poll_until(reached, PATIENCE, lambda: "%s: %s %s\nerrors of the producer: %s\n%s" % (
            self.library.name, failure, sorted(jobs.difference(self.journal("ran"))) if jobs else "", self.errors(),
            self.log.read_text()[-3000:]), GAP)
