"""The project's own lint rules, on a small repository."""

import pathlib
import subprocess

import pytest

from test_runner import lint, releases
from toolchain import bazel

pytestmark = [pytest.mark.core, pytest.mark.unsanitized]


def test_only_new_product_code_must_annotate_its_locks(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def git(*arguments: str) -> str:
        return subprocess.check_output(["git", "-c", "user.name=test", "-c", "user.email=test@localhost",
                                        "-c", "commit.gpgsign=false", *arguments], cwd=tmp_path, text=True).strip()

    def commit(files: dict[str, str]) -> None:
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)
        git("add", ".")
        git("commit", "-m", "change")

    git("init")
    commit({"node/old.h": "std::mutex old;\n", "node/before.h": "std::mutex before;\n"})
    monkeypatch.setattr(bazel, "ROOT", tmp_path)
    monkeypatch.setattr(releases, "FIRST", git("rev-parse", "HEAD"))
    git("mv", "node/before.h", "node/moved.h")
    commit({"node/good.h": "storage::Mutex mutex;  // not std::mutex\nstd::lock_guard<std::mutex> lock(old);\n"})
    commit(dict.fromkeys(["node/moved.h", "storage/base/mutex.h", "node/a_test.cc", "node/a_bench.cc",
                          "node/a_testing.h", "node/tests/fixture.h", "node/README.md"], "std::mutex exempt;\n"))
    assert not lint.locks().failed

    commit({"bus/new.cc": "std::shared_mutex mutex;\n", "node/new.h": "int data;\nmutable std::mutex mutex;\n"})
    assert [failure.partition(": use storage::Mutex")[0] for failure in lint.locks().failures] == [
        "lint bus/new.cc:1", "lint node/new.h:2"]
