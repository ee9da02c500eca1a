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


def test_only_one_file_starts_threads(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    banned = ["std::thread worker;", "std::vector<std::jthread> all;", "std::async(run);", "using std::thread;",
              "pthread_create(&id, nullptr, Run, nullptr);", "uv_queue_work(loop, &work, Run, Done);",
              "uv_getaddrinfo(loop, &lookup, Done, host, port, nullptr);", "uv_fs_open(loop, &file, path, 0, 0, Done);",
              "MHD_start_daemon(MHD_USE_INTERNAL_POLLING_THREAD, 0);"]
    files = {"ops/admin/bad.cc": "\n".join(banned),
             "bus/good.h": "storage::Thread thread;  // not std::thread\nstd::thread::hardware_concurrency();\n"
                           "std::this_thread::yield();\n",
             "storage/base/thread.cc": "pthread_create();",
             **dict.fromkeys(["node/a_test.cc", "node/a_bench.cc", "node/a_testing.h", "node/tests/fixture.h",
                              "tests/sim/sim.cc", "node/README.md"], "std::thread exempt;")}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.setattr(bazel, "ROOT", tmp_path)
    monkeypatch.setattr(bazel, "tracked_files", lambda: list(files))
    assert [failure.partition(": use storage::Thread")[0] for failure in lint.threads().failures] == [
        "lint ops/admin/bad.cc:%d" % number for number in range(1, len(banned) + 1)]


def test_product_code_does_not_call_shrink_to_fit(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "a.cc").write_text('#include "shrink_to_fit.h"\nitems.shrink_to_fit();\nbitmap_shrink_to_fit(bits);\n')
    monkeypatch.setattr(bazel, "ROOT", tmp_path)
    monkeypatch.setattr(bazel, "tracked_files", lambda: ["a.cc"])
    assert [failure.partition(": use")[0] for failure in lint.shrinking().failures] == ["lint a.cc:2"]


def test_no_test_discards_the_result_of_a_wait(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests" / "a.py").write_text("    assert process.wait_until(ready)\n    process.holds_for(ready)\n")
    monkeypatch.setattr(bazel, "ROOT", tmp_path)
    monkeypatch.setattr(bazel, "tracked_files", lambda: ["tests/a.py"])
    assert lint.discarded_waits().failures == ["lint tests/a.py:2: the result of holds_for is discarded"]


def test_the_changelog_starts_with_the_current_version(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "node" / "util").mkdir(parents=True)
    (tmp_path / "node" / "util" / "version.h").write_text('inline constexpr char kSkeinVersion[] = "1.2.0";\n')
    monkeypatch.setattr(bazel, "ROOT", tmp_path)
    for sections, failed in (("## 1.2.0 (unreleased)\n## 1.1.0\n", 0), ("## 1.1.0\n## 1.2.0\n", 1), ("", 1)):
        (tmp_path / "CHANGELOG.md").write_text("# Changelog\n" + sections)
        assert lint.changelog().failed == failed
