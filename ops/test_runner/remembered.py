"""Keeps results without failures in .test-results, each with the digests of the inputs that it came from."""

import json
import os
import pathlib
from collections.abc import Callable, Iterable

import terminal
from test_runner import inputs
from toolchain import bazel

MAX_RESULTS = 4000  # `ops/test --full` has fewer than 2,000.


def _folder() -> pathlib.Path:
    return bazel.ROOT / ".test-results"


def forget(stage: str) -> None:
    for path in _folder().glob(stage + "@*"):
        path.unlink()


def trim() -> None:
    """Deletes the results that have been unused for longest."""
    paths = sorted(_folder().glob("*"), key=lambda path: path.stat().st_mtime_ns, reverse=True)
    for path in paths[MAX_RESULTS:]:
        path.unlink()


class Results:
    """The results of a stage, which has one for each `part`, such as a test file. Make this before the stage runs.

    `selection` is whatever chooses and configures the tests. `programs` are the paths of the built programs."""

    def __init__(self, stage: str, selection: object, programs: Iterable[str] = ()) -> None:
        self._stage, self._selection = stage, selection
        self._machine = {name: inputs.digest_of(value) for name, value in inputs.machine(bazel.ROOT).items()}
        self._snapshot = inputs.Snapshot(bazel.ROOT, programs)

    def _path(self, part: str) -> pathlib.Path:
        return _folder() / ("%s@%s" % (self._stage, inputs.digest_of((part, self._selection))))

    def _digest(self, kind: str, name: str) -> str | None:
        return self._machine.get(name) if kind == "machine" else self._snapshot.digest((kind, name))

    def find(self, part: str) -> tuple[bazel.Counts | None, str]:
        """The result if it still holds. Otherwise, the input that has changed, if there was a result."""
        try:
            saved = json.loads(self._path(part).read_text("utf-8"))
            for kind, name, digest in saved["inputs"]:
                if self._digest(kind, name) != digest:
                    return None, ("%s %s" % (kind, name)).strip()
            os.utime(self._path(part))
            return bazel.Counts(saved["passed"], [], saved["skips"]), ""
        except (OSError, ValueError, KeyError, TypeError):  # The run may have been killed while it wrote the file.
            return None, ""

    def record(self, part: str, counts: bazel.Counts, used: Iterable[inputs.Input]) -> None:
        if counts.failed:
            return
        # Tests also skip for lack of something in the kernel, such as IPv6 or a cgroup.
        outside = [("machine", name) for name in self._machine if name != "boot" or counts.skips]
        digests = {one: self._digest(*one) for one in [*outside, *sorted(used)]}
        if unknown := [one for one, digest in digests.items() if digest is None] or self._snapshot.changed(digests):
            terminal.say("  The result of %s is not kept: %s %s has changed during the stage, or git ignores it."
                         % (part, *unknown[0]))
            return
        _folder().mkdir(exist_ok=True)
        saved = {"part": part, "passed": counts.passed, "skips": counts.skips,
                 "inputs": [[*one, digest] for one, digest in digests.items()]}
        self._path(part).write_text(json.dumps(saved), "utf-8")

    def find_or_run(self, part: str, used: list[inputs.Input],
                    run: Callable[[], bazel.Counts]) -> tuple[bazel.Counts, bool]:
        """For a part whose inputs are known in advance. Also returns whether the result is an earlier one."""
        counts, changed = self.find(part)
        if counts is not None:
            return counts, True
        if changed:
            terminal.say("  %s runs again for %s." % (part, changed))
        counts = run()
        # The definition of the inputs is an input too.
        self.record(part, counts, [*used, ("file", "ops/test_runner/run_tests.py"),
                                   ("file", "ops/test_runner/inputs.py")])
        return counts, False
