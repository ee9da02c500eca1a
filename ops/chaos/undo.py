"""What has to be put back, however a run ends."""

import contextlib
import signal
from typing import Callable, Iterator

SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


@contextlib.contextmanager
def uninterrupted() -> Iterator[None]:
    """Ctrl-C and its like take effect after the block. Main thread only."""
    caught: list[int] = []
    before = [signal.signal(number, lambda number, frame: caught.append(number)) for number in SIGNALS]
    try:
        yield
    finally:
        for number, handler in zip(SIGNALS, before):
            signal.signal(number, handler)
        if caught:
            signal.raise_signal(caught[0])


class Undo:
    """A step is added before the change that it undoes, so it must do no harm if that change never came.

    `left` receives the steps that fail, in words for the person who has to do them.
    """

    def __init__(self, left: list[str]) -> None:
        self._left = left
        self._steps: dict[str, Callable[[], object]] = {}

    def add(self, words: str, step: Callable[[], object]) -> None:
        self._steps[words] = step

    def drop(self, words: str) -> None:
        self._steps.pop(words, None)

    def run(self) -> None:
        """Last first."""
        with uninterrupted():
            while self._steps:
                words, step = self._steps.popitem()
                try:
                    step()
                except Exception as error:  # The other steps are needed all the same.
                    self._left.append("%s: %s" % (words, error))
