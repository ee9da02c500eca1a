"""No wait of the system tests ignores its timeout."""

import threading
from collections.abc import Callable

import pytest

from support import waits

pytestmark = [pytest.mark.core, pytest.mark.unsanitized]


def refuse() -> None:
    raise ConnectionError("gone")


@pytest.mark.parametrize("wait", [waits.poll_until, waits.await_that])
def test_a_wait_returns_the_result_or_raises(wait: Callable[..., object]) -> None:
    results = iter([0, 7])
    assert wait(lambda: next(results)) == 7
    with pytest.raises(waits.TimedOut, match="the log"):
        wait(lambda: False, timeout=0, message=lambda: "the log")


def test_only_await_that_retries_after_an_error() -> None:
    with pytest.raises(waits.TimedOut, match="last error.*gone"):
        waits.await_that(refuse, timeout=0)
    with pytest.raises(ConnectionError):
        waits.poll_until(refuse)


def test_a_thread_that_does_not_end_is_reported() -> None:
    thread = threading.Timer(60, lambda: None)
    thread.start()
    with pytest.raises(waits.TimedOut):
        waits.await_thread(thread, 0)
    thread.cancel()
    waits.await_thread(thread)
