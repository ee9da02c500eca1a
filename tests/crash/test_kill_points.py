"""The short form of `tests/crash/run --kill-points`: one case per kill point."""

import argparse
import pathlib
import secrets
from typing import Iterator

import pytest

import kill_points
import matrix
import tool_kills
from support import runbooks

pytestmark = pytest.mark.slow

CORE = ()


@pytest.fixture(scope="module")
def options(faulty_calls: pathlib.Path) -> Iterator[argparse.Namespace]:
    yield argparse.Namespace(rounds=1, faulty_disk=faulty_calls, aof=runbooks.AOF)
    tool_kills.forget_source()


@pytest.mark.parametrize("point", [*(pytest.param(point, marks=pytest.mark.core) for point in CORE),
                                   *(point for point in kill_points.places() if point not in CORE)])
def test_recovery_after_a_kill(point: str, options: argparse.Namespace, tmp_path: pathlib.Path) -> None:
    assert matrix.run_kill_point(point, options, secrets.token_hex(4), tmp_path)["failure"] is None
