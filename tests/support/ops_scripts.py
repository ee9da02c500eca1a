"""Runs the scripts of ops/ with a test's own ports and folder."""

import os
import pathlib
import subprocess
from typing import Callable, Iterator

import pytest

from support import harness

Ops = Callable[..., tuple[int, str]]


def free_ports(count: int) -> int:
    """The first of so many in a row, each with its bus port and, behind those, one for HTTP."""
    return harness.ports.reserve(2 * count)


def environment_for(tmp_path: pathlib.Path) -> dict[str, str]:
    return dict(os.environ, SKEIN_NODE=harness.BINARY, SKEIN_CLUSTER_DIR=str(tmp_path / "cluster"), NO_COLOR="1")


@pytest.fixture
def ops(tmp_path: pathlib.Path) -> Iterator[Ops]:
    """ops("up", ...) runs a script on a cluster of this test's own; returns (exit code, output)."""
    environment = environment_for(tmp_path)

    def call(name: str, *words: object) -> tuple[int, str]:
        seconds = 1200 if name == "bench" else 300
        # SIGTERM lets the script stop its servers. Python's timeout sends SIGKILL.
        limit = ["timeout", "--foreground", "--verbose", str(seconds)]
        done = subprocess.run([*limit, str(harness.ROOT / "ops" / name), *map(str, words)], env=environment,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=seconds + 60, check=False)
        return done.returncode, done.stdout

    yield call
    call("down")
