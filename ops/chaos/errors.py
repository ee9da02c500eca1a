"""The two ways in which a run goes wrong, and waiting that ends in one of them."""

import time
import traceback
from typing import Callable

import process
import resp

# What a call to a node raises if the node is down, refuses it, or does not speak RESP (see connection.py).
# Any other OSError is a failure of the harness.
NO_ANSWER = (ConnectionError, TimeoutError, resp.Error)


class Unexpected(Exception):
    """The cluster did not do what it must: exit code 1."""


class CannotRun(Exception):
    """The options or a tool keep the harness from working, which says nothing about the cluster: exit code 2."""


def describe(error: Exception) -> str:
    """A failure of the harness, for the user."""
    if isinstance(error, (CannotRun, OSError)):
        return str(error)
    return "internal error, please report it:\n" + "".join(traceback.format_exception(error))


def await_none(objection: Callable[[], str], seconds: float, interval: float = 0.05) -> float:
    """Asks until the objection is "", and returns how long that took. Raises the last one after `seconds`."""
    began, last = time.monotonic(), ""

    def gone() -> bool:
        nonlocal last
        try:
            last = objection()
        except NO_ANSWER as error:
            last = "%s: %s" % (type(error).__name__, error)
        return not last
    if not process.wait_until(gone, seconds, interval):
        raise Unexpected(last)
    return time.monotonic() - began


def await_true(condition: Callable[[], object], seconds: float, complaint: str, interval: float = 0.02) -> float:
    try:
        return await_none(lambda: "" if condition() else complaint, seconds, interval)
    except Unexpected as error:
        raise Unexpected(complaint if str(error) == complaint else "%s (%s)" % (complaint, error)) from None
