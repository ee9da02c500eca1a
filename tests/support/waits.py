"""Waits for conditions. All raise on timeout, except happens_within()."""

import threading
from collections.abc import Callable
from typing import Any

import process
import resp
import sanitizers

TIMEOUT = 30 * sanitizers.SLOWDOWN
INTERVAL = 0.02
Message = str | Callable[[], object]  # A function is called only after the timeout.


class TimedOut(AssertionError):
    """The awaited event has not occurred."""


def poll_until(condition: Callable[[], Any], timeout: float = TIMEOUT, message: Message = "the condition is false",
               interval: float = INTERVAL) -> Any:
    """Returns the first true result. Any exception of the condition ends the wait."""
    if result := process.wait_until(condition, timeout, interval):
        return result
    raise TimedOut("after %g s: %s" % (timeout, message() if callable(message) else message))


def await_that(condition: Callable[[], Any], message: Message = "the condition is false", timeout: float = TIMEOUT,
               interval: float = INTERVAL) -> Any:
    """Like poll_until(), but connection errors and error replies count as false."""
    last_error = ""

    def attempt() -> Any:
        nonlocal last_error
        try:
            return condition()
        except (OSError, resp.Error) as error:
            last_error = "\nlast error: %r" % error
            return False

    return poll_until(attempt, timeout, lambda: str(message() if callable(message) else message) + last_error, interval)


def happens_within(condition: Callable[[], object], seconds: float, interval: float = INTERVAL) -> bool:
    """Whether the condition becomes true in time. For an event that must not or need not occur."""
    return bool(process.wait_until(condition, seconds, interval))


def await_thread(thread: threading.Thread, timeout: float = TIMEOUT) -> None:
    thread.join(timeout)
    if thread.is_alive():
        raise TimedOut("after %g s: %r is still running" % (timeout, thread))
