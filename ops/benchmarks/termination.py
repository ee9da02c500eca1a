"""Ends a benchmark's processes when it receives SIGTERM."""

import atexit
import contextlib
import os
import pathlib
import signal
import sys


def _kill_children() -> None:
    for children in pathlib.Path("/proc/self/task").glob("*/children"):
        with contextlib.suppress(OSError):  # the thread has ended
            for pid in children.read_text("ascii").split():
                os.kill(int(pid), signal.SIGKILL)


def _terminate(*_: object) -> None:
    # Exiting by an exception stops the servers, but misses a child that is just being started. A redis-benchmark
    # without its server would use a core forever.
    atexit.register(_kill_children)
    sys.exit(143)


def exit_on_sigterm() -> None:
    signal.signal(signal.SIGTERM, _terminate)
