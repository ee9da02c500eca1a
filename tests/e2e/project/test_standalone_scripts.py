"""The scripts in tests/ find their modules without the search path that pytest sets."""

import subprocess

import pytest

from support import harness

SCRIPTS = ["apps/failovers", "chaos/campaign", "chaos/run", "cluster/run", "compat/compare.py", "crash/run",
           "failover/run", "model/run"]


@pytest.mark.parametrize("script", SCRIPTS)
def test_a_script_prints_its_help(script: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("PYTHONPATH", raising=False)
    printed = subprocess.check_output([harness.ROOT / "tests" / script, "--help"], cwd="/", text=True, timeout=60)
    assert printed.startswith("usage: ")
