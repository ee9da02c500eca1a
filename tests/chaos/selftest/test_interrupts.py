"""Ctrl-C while the harness has a cluster of its own."""

import os
import pathlib
import signal
import subprocess

import pytest

from driver import RUN, environment, output
from errors import await_true

pytestmark = pytest.mark.slow


def processes_in(folder: pathlib.Path) -> list[str]:
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            if os.readlink("/proc/%s/cwd" % pid).startswith("%s/" % folder):
                found.append(pid)
        except OSError:  # It has ended, or is another user's.
            continue
    return found


@pytest.mark.parametrize("line", ["run --loopback", "campaign quorum"])
def test_no_node_or_folder_is_left(tmp_path: pathlib.Path, line: str) -> None:
    program, *words = line.split()
    # A shell script starts background jobs, such as this test suite, with SIGINT ignored.
    command = ["env", "--default-signal=INT", RUN.with_name(program)]
    with subprocess.Popen([*command, *words, "--rounds=9", "--only=kill-primary"], cwd=tmp_path,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          start_new_session=True, env=environment(tmp_path)) as run:
        try:
            await_true(lambda: len(processes_in(tmp_path)) >= 3, 60, "no node starts", 0.1)
        finally:
            os.killpg(run.pid, signal.SIGINT)
        output(run, 130)
    assert not processes_in(tmp_path) and not any(path.is_dir() for path in tmp_path.iterdir())
