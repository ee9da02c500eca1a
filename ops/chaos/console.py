"""What a run prints."""

import collections
import contextlib
import os
import re
import statistics
import sys
from typing import Iterator, TextIO

import terminal
from faults import catalogue
from record import Run, Trial

_CONTROL = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]")


@contextlib.contextmanager
def _unless_gone(stream: TextIO) -> Iterator[None]:
    """A terminal or pipe that is gone affects neither the clean-up nor, at Python's last flush, the exit code."""
    try:
        yield
    except OSError:
        with open(os.devnull, "wb") as nowhere:
            os.dup2(nowhere.fileno(), stream.fileno())


def say(text: str, *styles: str) -> None:
    """Servers' text cannot steer the terminal."""
    with _unless_gone(sys.stdout):
        terminal.say(terminal.paint(_CONTROL.sub("?", text), *styles))


def complain(text: str) -> None:
    with _unless_gone(sys.stderr):
        print("skein-chaos: " + _CONTROL.sub("?", text), file=sys.stderr)


def tell_faults() -> None:
    for kind, names in catalogue.KINDS.items():
        say(kind, "bold")
        for name in names:
            say("  %-33s %s" % (name, catalogue.FAULTS[name].about))


def tell_skipped(run: Run) -> None:
    for why, names in run.skipped_by_reason().items():
        say("not possible without %s\n    %s" % (why, " ".join(names)), "dim")


def tell_trial(trial: Trial) -> None:
    line = "  %-25s %s"
    if trial.planted:
        seen = next((one for one in trial.findings if one.kind == trial.planted), None)
        say(line % (trial.name, "detected: %s" % seen if seen else "NOT DETECTED: " + trial.planted))
        if seen:
            return
    else:
        pause = "" if trial.pause is None else "; writers paused %.2f s" % trial.pause
        say(line % (trial.name, (trial.words or "FAILED") + pause))
    if trial.verdict:
        excuse = "; it may lose " + trial.excuse if trial.excuse and trial.verdict.findings else ""
        say(line % ("", trial.verdict.words() + excuse), "dim")
    for finding in trial.examples(3):
        say(line % ("", "FAILED (seed %d): %s" % (trial.seed, finding)), "red")


def tell_pauses(run: Run, timeout: float) -> None:
    """Of each fault, how long writes to the slots that were hit were out."""
    pauses = collections.defaultdict(list)
    for trial in run.trials:
        if trial.pause is not None:
            pauses[trial.name].append(trial.pause)
    if pauses:
        say("  %-32s %6s  %s" % ("writers paused", "rounds", "median, minimum, maximum (in node timeouts)"))
    for name, seconds in pauses.items():
        shown = (statistics.median(seconds), min(seconds), max(seconds))
        say("  %-32s %6d  %s  (%s)" % (name, len(seconds), ", ".join("%.2f s" % value for value in shown),
                                       ", ".join("%.2f" % (value / timeout) for value in shown)))


def tell_verdict(run: Run) -> None:
    for words in run.failures:
        say("FAILED: " + words, "red")
    for words in run.left:
        say("NOT UNDONE: " + words, "red")
    if run.excused:
        say("%d acknowledged writes were lost as the configuration allows; --strict makes this a failure" % run.excused)
    if run.trials or run.failures:
        if run.conclusion:
            say(run.conclusion, "bold")
        say("%d passed, %d failed%s" % (run.count("passed"), run.failed,
                                        ", " + run.verdict if run.exit_code > 1 else ""), "bold")
