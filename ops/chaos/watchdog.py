"""Notices failures of this process that would otherwise look like failures of the cluster."""

import collections
import statistics
import threading
import time

_INTERVAL = 0.25
STALL_SECONDS = 5
_SAMPLES, _MAX_DELAY = 120, 0.05  # recent wake-ups, and their median delay in seconds


class Watchdog:
    """Any thread. Times are those of time.monotonic()."""

    def __init__(self) -> None:
        self._lock = threading.Lock()  # guards the following
        self._ticked: float | None = None
        self._stall_ended = self._stall_seconds = 0.0
        self._crash = ""
        self._delays = collections.deque([0.0], _SAMPLES)

    def start(self) -> None:
        """At most once in a process."""
        self._ticked = time.monotonic()
        threading.excepthook = self._record_crash
        threading.Thread(target=self._run, daemon=True).start()

    def problem(self, since: float) -> str:
        """A stall since that time, or a thread that has ever crashed, such as the proxy's; or ""."""
        self._tick()  # After a stall, the caller may run before the watchdog's thread does.
        with self._lock:
            if self._stall_ended > since:
                return "the harness was suspended or had no CPU time for %.0f s" % self._stall_seconds
            return self._crash

    def overload(self) -> str:
        """Whether this process has lately waited so long for a CPU that its timeouts mean nothing; or ""."""
        with self._lock:
            delay = statistics.median(self._delays)
        if delay <= _MAX_DELAY:
            return ""
        return "this machine is overloaded: the harness waits %.0f ms for a CPU" % (delay * 1000)

    def _record_crash(self, crash: threading.ExceptHookArgs) -> None:
        with self._lock:
            self._crash = self._crash or "a thread of the harness failed: %r" % crash.exc_value

    def _run(self) -> None:
        while True:
            due = time.monotonic() + _INTERVAL
            time.sleep(_INTERVAL)
            with self._lock:
                self._delays.append(time.monotonic() - due)
            self._tick()

    def _tick(self) -> None:
        with self._lock:
            if self._ticked is None:
                return
            before, self._ticked = self._ticked, time.monotonic()
            if self._ticked - before > STALL_SECONDS:
                self._stall_ended, self._stall_seconds = self._ticked, self._ticked - before


WATCHDOG = Watchdog()
