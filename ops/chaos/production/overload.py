"""Tells whether this machine was too busy for the deadlines of a round to mean anything."""

import collections
import os
import pathlib
import statistics
import threading
import time

from watchdog import WATCHDOG

_INTERVAL = 0.2
_WINDOW = 25  # samples
# A thread that needs a CPU for some time then gets less than a sixth of one.
_MAX_RUNNABLE_PER_CPU = 6


class LoadMeter:
    """Samples the number of runnable threads until close()."""

    def __init__(self) -> None:
        self._began, self._worst = time.monotonic(), 0.0
        self._closed = threading.Event()
        threading.Thread(target=self._run, daemon=True).start()

    def problem(self) -> str:
        """Why timeouts since its creation are inconclusive, or ""."""
        if self._worst > _MAX_RUNNABLE_PER_CPU:
            return "this machine is overloaded: for five seconds, %.0f threads competed for each CPU" % self._worst
        return WATCHDOG.problem(self._began) or WATCHDOG.overload()

    def close(self) -> None:
        self._closed.set()

    def _run(self) -> None:
        recent = collections.deque([0] * _WINDOW, _WINDOW)
        while not self._closed.wait(_INTERVAL):
            recent.append(int(pathlib.Path("/proc/loadavg").read_text("ascii").split()[3].partition("/")[0]))
            self._worst = max(self._worst, statistics.median(recent) / (os.cpu_count() or 1))
