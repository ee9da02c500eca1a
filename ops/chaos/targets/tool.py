"""Runs the programs that targets are driven with."""

import json
import shlex
import subprocess
from typing import Any

from errors import CannotRun


def run(*words: object, text: str = "", seconds: float = 120) -> str:
    """Its output. It has a session of its own, so that Ctrl-C does not stop it halfway through a change."""
    command = list(map(str, words))
    try:
        done = subprocess.run(command, input=text, capture_output=True, text=True, errors="replace", timeout=seconds,
                              start_new_session=True, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise CannotRun("cannot run %s: %s" % (command[0], error)) from None
    if done.returncode != 0:
        raise CannotRun("%s: %s" % (shlex.join(command), done.stderr.strip() or "exit code %d" % done.returncode))
    return done.stdout


def run_json(*words: object) -> Any:
    try:
        return json.loads(run(*words))
    except ValueError:
        raise CannotRun("%s printed no JSON" % shlex.join(map(str, words))) from None
