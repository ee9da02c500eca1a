"""The short form."""

import pathlib

import pytest

from driver import chaos

pytestmark = pytest.mark.slow


def test_no_acknowledged_write_is_lost_with_write_commit_replica(tmp_path: pathlib.Path) -> None:
    said = chaos(tmp_path, "--short", "--strict", "--write-commit=replica", "--rate=600")
    assert said.endswith("4 passed, 0 failed\n"), said
    assert "Chaos run: passed" in (tmp_path / "chaos.html").read_text()
    assert not list(tmp_path.glob("skein-chaos-*"))
