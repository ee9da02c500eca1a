"""`ops/install conda` when micromamba, here a script, does not finish."""

import pathlib
import subprocess

import pytest

from support import harness

pytestmark = [pytest.mark.core, pytest.mark.unsanitized]


def install(home: pathlib.Path, micromamba: str) -> subprocess.CompletedProcess[str]:
    program = home / "micromamba"
    program.write_text('#!/bin/bash\nmkdir -p ~/.cache/skein-conda/tools\n%s\n' % micromamba, encoding="utf-8")
    program.chmod(0o755)
    return subprocess.run(["env", "--default-signal=INT", harness.ROOT / "ops" / "install", "conda"],
                          env={"HOME": str(home), "PATH": "%s:/usr/bin:/bin" % home}, start_new_session=True,
                          capture_output=True, text=True, timeout=60, check=False)


def test_an_interrupted_installation_starts_again(tmp_path: pathlib.Path) -> None:
    for _ in range(2):
        done = install(tmp_path, "trap 'exit 0' INT; kill -INT 0")
        assert done.returncode == 130 and "skein-conda/tools:" in done.stdout


def test_a_failed_installation_shows_the_reason_and_starts_again(tmp_path: pathlib.Path) -> None:
    for _ in range(2):
        done = install(tmp_path, "[[ $* == *--quiet* ]] || echo Download error; exit 1")
        assert done.returncode == 1 and "skein-conda/tools:" in done.stdout
        assert "Download error" in done.stderr and "run the command again" in done.stderr
