"""Runs the test files that have no valid result, and records each result as soon as its file ends.

Each file has its own pytest process. What that process uses is then what the file uses, including imports, session
fixtures and cached values. observer/ logs it.
"""

import ast
import collections
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import terminal
from test_runner import inputs, remembered
from toolchain import bazel

OBSERVER = pathlib.Path(__file__).resolve().with_name("observer")
RUNNER = [("pattern", "ops/test_runner/observer/*.py"), ("file", "ops/test_runner/pytest_files.py"),
          ("file", "ops/test_runner/inputs.py")]
STOP_SECONDS = 60  # for the fixtures of an interrupted test to stop their servers
FOLDER_PREFIX = "skein-pytest-"
FAILED_FOLDER_SECONDS = 24 * 3600


class _Ended(NamedTuple):
    file: str
    counts: bazel.Counts
    used: set[inputs.Input] | None  # None if the observer could not log everything
    seconds: float


class _Process:
    """One pytest process. If it runs several files, each is taken to use whatever the process has used until then."""

    def __init__(self, stage: str, files: list[str], command: list[str], variables: dict[str, str],
                 programs: list[str]) -> None:
        self._stage, self._files, self._unreported = stage, files, list(files)
        self._folder = pathlib.Path(tempfile.mkdtemp(prefix=FOLDER_PREFIX))
        self._log, self._output = self._folder / "inputs", self._folder / "output"
        self._log.touch()
        self._reader = self._log.open("rb")
        self._partial_line = b""
        self._used: set[inputs.Input] = set(RUNNER)
        self._last: bazel.Counts | None = None
        self._failed = False
        self._since = time.monotonic()
        environment = bazel.environment() | variables
        environment |= {"PYTHONDONTWRITEBYTECODE": "1",
                        "PYTHONPATH": ":".join(filter(None, [str(OBSERVER), environment.get("PYTHONPATH")])),
                        "SKEIN_OBSERVER": ":".join([str(self._log), str(bazel.ROOT), *programs])}
        with self._output.open("wb") as output:
            self._child = subprocess.Popen([*command, "--basetemp=%s/tmp" % self._folder, *files], cwd=bazel.ROOT,
                                           env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                                           process_group=0)
        self.ended = False

    def _counts(self, outcomes: dict[str, str]) -> bazel.Counts:
        def tests(wanted: str) -> list[str]:
            return ["%s %s" % (self._stage, test) for test, outcome in outcomes.items() if outcome == wanted]

        return bazel.Counts(len(tests("passed")), tests("failed"), tests("skipped"))

    def _finish(self, file: str, counts: bazel.Counts) -> _Ended:
        self._unreported.remove(file)
        self._failed |= bool(counts.failed)
        since, self._since = self._since, time.monotonic()
        used = self._used - {("file", other) for other in self._files} | {("file", file)}
        complete = not self._log.with_suffix(".incomplete").exists()
        return _Ended(file, counts, used if complete else None, self._since - since)

    def poll(self) -> Iterator[_Ended]:
        """The files that have ended since the last call."""
        code = self._child.poll()
        *lines, self._partial_line = (self._partial_line + self._reader.read()).split(b"\n")
        for line in lines:
            kind, name, *outcomes = ast.literal_eval(line.decode())
            if kind != "result":
                self._used.add((kind, name))
            elif self._unreported == [name]:
                self._last = self._counts(*outcomes)  # It also answers for the exit code.
            else:
                yield self._finish(name, self._counts(*outcomes))
        if code is None:
            return
        self.ended = True
        self._reader.close()
        for file in list(self._unreported):
            counts = self._last or bazel.Counts()
            # Exit code 5 means that the markers select no test.
            if self._last is None or code not in (0, 5) and not (counts.failed or code == 1 and self._failed):
                counts.fail("%s %s: pytest ended with exit code %d%s"
                            % (self._stage, file, code, "" if self._last else " and without a result"))
            yield self._finish(file, counts)
        if self._failed:
            terminal.say(self._output.read_text("utf-8", errors="replace").rstrip())
            terminal.say("  The files of these tests are in %s." % self._folder)
        else:
            shutil.rmtree(self._folder, ignore_errors=True)

    def send(self, number: int) -> None:
        """Signals pytest and its descendants, as a terminal would."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._child.pid, number)

    def stop(self, deadline: float) -> None:
        try:
            self._child.wait(max(0, deadline - time.monotonic()))
        except subprocess.TimeoutExpired:
            self.send(signal.SIGKILL)
            self._child.wait()
        self._reader.close()
        if self._failed:
            terminal.say(self._output.read_text("utf-8", errors="replace").rstrip())
        shutil.rmtree(self._folder, ignore_errors=True)


def _delete_old_folders() -> None:
    """The folder of a failed file is kept for debugging, but not for ever."""
    for folder in pathlib.Path(tempfile.gettempdir()).glob(FOLDER_PREFIX + "*"):
        with contextlib.suppress(OSError):
            if time.time() - folder.stat().st_mtime > FAILED_FOLDER_SECONDS:
                shutil.rmtree(folder)


def run(stage: str, files: list[str], markers: str, variables: dict[str, str], workers: int,
        wrapper: Sequence[str] = ()) -> bazel.Counts:
    """Variables whose values are absolute paths of files name the built programs.

    With no workers, all files share one process, and therefore their session fixtures."""
    programs = sorted({value for value in variables.values() if os.path.isabs(value) and os.path.isfile(value)})
    command = [*wrapper, "/usr/bin/python3", "-m", "pytest", "-p", "no:cacheprovider", "-p", "file_results", "-q",
               "--tb=short", "--continue-on-collection-errors", "--rootdir=.", "-m", markers]
    results = remembered.Results(stage, (command, sorted(variables.items())), programs)
    total, reasons = bazel.Counts(), {}
    for file in files:
        counts, changed = results.find(file)
        if counts is None:
            reasons[file] = changed
        else:
            total.add(counts)
    terminal.say("  %d of %d files have a result from an earlier run." % (len(files) - len(reasons), len(files)))
    waiting = collections.deque([[file] for file in reasons] if workers or not reasons else [list(reasons)])
    running: list[_Process] = []
    _delete_old_folders()
    bytecode = tempfile.mkdtemp(prefix=FOLDER_PREFIX)
    variables = variables | {"SKEIN_BYTECODE": bytecode}
    try:
        while waiting or running:
            while waiting and len(running) < max(workers, 1):
                running.append(_Process(stage, waiting.popleft(), command, variables, programs))
            time.sleep(0.05)
            for process in running:
                for file, counts, used, seconds in process.poll():
                    total.add(counts)
                    if used is None:
                        terminal.say("  The result of %s is not kept: its inputs could not be logged." % file)
                    else:
                        results.record(file, counts, used)
                    if counts != bazel.Counts():
                        terminal.say("  %-64s %4d passed %3d failed %3d skipped  %s%s" % (
                            file, counts.passed, counts.failed, len(counts.skips), terminal.seconds(seconds),
                            reasons[file] and ", again for " + reasons[file]))
            running = [process for process in running if not process.ended]
    finally:
        running = [process for process in running if not process.ended]
        for process in running:
            process.send(signal.SIGINT)
        deadline = time.monotonic() + STOP_SECONDS
        for process in running:
            process.stop(deadline)
        shutil.rmtree(bytecode, ignore_errors=True)
    return total
