"""Records the test stages that have passed, so that an interrupted run can continue."""

import dataclasses
import json
import pathlib

from test_runner import checkout
from toolchain import bazel


class PassedStages:
    """A result counts only for the same files and the same `options`."""

    def __init__(self, root: pathlib.Path, options: str) -> None:
        self._folder = root / ".test-results"
        self._root = root
        self._options = options
        self._key = self._current_key()

    def _current_key(self) -> str:
        return "%s %s" % (checkout.fingerprint(self._root), self._options)

    def find(self, stage: str) -> bazel.Counts | None:
        try:
            saved = json.loads((self._folder / stage).read_text("utf-8"))
        except (FileNotFoundError, ValueError):  # The run may have been killed while it wrote the file.
            return None
        return bazel.Counts(**saved[self._key]) if self._key in saved else None

    def record(self, stage: str, counts: bazel.Counts) -> None:
        self._folder.mkdir(exist_ok=True)
        valid = not counts.failed and self._key == self._current_key()
        (self._folder / stage).write_text(json.dumps({self._key: dataclasses.asdict(counts)} if valid else {}), "utf-8")
