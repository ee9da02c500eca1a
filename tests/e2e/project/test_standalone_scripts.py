"""The scripts of the project find their modules without the search path that pytest sets."""

import pathlib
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


@pytest.mark.parametrize("script", ["bench", "down", "image", "package", "screenshots", "status", "test", "up"])
def test_help_works_before_anything_is_installed(script: str, tmp_path: pathlib.Path,
                                                 monkeypatch: pytest.MonkeyPatch) -> None:
    """Python sees only its standard library here, as on a new machine."""
    (tmp_path / "sitecustomize.py").write_text(
        "import sys\nsys.path[:] = [path for path in sys.path if not path.endswith('-packages')]\n", encoding="ascii")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    printed = subprocess.check_output([harness.ROOT / "ops" / script, "--help"], cwd="/", text=True, timeout=60)
    assert printed.startswith("usage: ops/" + script)
