"""The short form of `tests/crash/run` and of `tests/crash/run --power-loss`: one case per cell."""

import argparse
import os
import pathlib
import secrets

import pytest

import cells
import matrix
from support import harness

pytestmark = pytest.mark.slow

POWER_LOSS = os.environ.get("SKEIN_POWER_LOSS") or harness.ROOT / "bazel-bin" / "tests" / "crash" / "power_loss"
CORE = ("1-always-calm-1", "2-no-rewrite-1", "4-everysec-rewrite-2")
CELLS = [pytest.param(cell, id=cell.name, marks=[pytest.mark.core] if cell.name in CORE else [])
         for cell in cells.matrix()]


@pytest.mark.parametrize("cell", CELLS)
def test_sigkill_loses_no_acknowledged_write(cell: cells.Cell, tmp_path: pathlib.Path) -> None:
    options = argparse.Namespace(rounds=matrix.SHORT_ROUNDS, seconds=matrix.SHORT_SECONDS)
    assert matrix.run_cell(cell, options, secrets.token_hex(4), tmp_path)["failure"] is None


@pytest.mark.unsanitized  # It starts no node.
@pytest.mark.parametrize("cell", CELLS)
def test_power_loss_keeps_what_appendfsync_promises(cell: cells.Cell) -> None:
    options = argparse.Namespace(rounds=matrix.SHORT_POWER_ROUNDS)
    assert matrix.run_power_cell(POWER_LOSS, cell, options, secrets.token_hex(4))["failure"] is None
