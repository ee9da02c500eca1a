"""ops/test: what it counts, which stages it chooses, and how it continues. The stages are replaced by quick ones."""

import dataclasses
import fnmatch
import functools
import os
import pathlib
import re
import subprocess
import sys

import pytest

from test_runner import affected_stages, checkout, inputs, platform_tests, run_tests
from toolchain import bazel

pytestmark = [pytest.mark.core, pytest.mark.unsanitized]

WORKSPACE_STATUS = bazel.ROOT / "ops" / "bazel" / "workspace_status"


@dataclasses.dataclass
class Runner:
    root: pathlib.Path
    ran: list[str] = dataclasses.field(default_factory=list)
    failing: str = ""
    interrupted: str = ""

    def stage(self, name: str, _: object) -> bazel.Counts:
        if name == self.interrupted:
            raise KeyboardInterrupt
        self.ran.append(name)
        return bazel.Counts(10, [name] if name == self.failing else [])

    def run(self, *arguments: str) -> int:
        self.ran = []
        return run_tests.run(run_tests.parse_options(["--no-install", *arguments]))

    def write(self, name: str, text: str = "") -> None:
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def commit(self) -> None:
        checkout.git(self.root, "add", "--all")
        checkout.git(self.root, "-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "--no-gpg-sign",
                     "--message=test")


@pytest.fixture
def runner(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Runner:
    made = Runner(tmp_path)
    checkout.git(tmp_path, "init")
    made.write(".gitignore", (bazel.ROOT / ".gitignore").read_text())
    made.commit()
    monkeypatch.setattr(bazel, "ROOT", tmp_path)
    for name, stage in run_tests.ALL_STAGES.items():
        monkeypatch.setattr(stage, "run", functools.partial(made.stage, name))
    return made


def test_a_platform_stage_names_what_failed_in_its_inner_run(runner: Runner, capfd: pytest.CaptureFixture[str]) -> None:
    def counts(*earlier_output: str) -> bazel.Counts:
        code = runner.run("--only=unit", "--only=core")
        return platform_tests.count_inner_run("other", [*earlier_output, *capfd.readouterr().out.splitlines()], code)

    assert counts() == bazel.Counts(20)
    runner.failing = "core"
    warning = "node/main.cc:1:2: warning: unused variable"
    assert counts(warning, warning) == bazel.Counts(20, ["other core", "other " + warning])
    assert platform_tests.count_inner_run("other", ["the build failed"], 1).failed == 1


def test_static_checks_are_counted_apart_and_fail_the_run(runner: Runner, capfd: pytest.CaptureFixture[str]) -> None:
    runner.failing = "lint"
    assert runner.run("--only=lint", "--only=scripts", "--only=core") == 1
    assert capfd.readouterr().out.splitlines()[-2:] == ["static checks: 20 clean, 1 with findings",
                                                        "10 passed, 0 failed"]


def repeated(runner: Runner, *arguments: str) -> list[str]:
    """The stages with one result that run. The others look up each of their test files (test_remembered_files.py)."""
    assert runner.run(*arguments) == 0
    return [name for name in runner.ran if name in run_tests.INPUTS]


def test_a_second_run_repeats_only_what_has_not_passed(runner: Runner, capfd: pytest.CaptureFixture[str]) -> None:
    runner.failing, runner.interrupted = "sim", "model"
    with pytest.raises(KeyboardInterrupt):
        runner.run("--full")
    runner.failing = runner.interrupted = ""
    assert repeated(runner, "--full", "--resume") == ["sim", "model", "mutations"]
    assert capfd.readouterr().out.endswith("\n%d passed, 0 failed\n" % (10 * (len(run_tests.STAGES) - 2)))


def test_a_stage_runs_again_only_for_its_own_inputs(runner: Runner) -> None:
    repeated(runner, "--full")
    for name, stages in (("CHANGELOG.md", ""), ("node/README.md", ""), ("tests/e2e/data/test_new.py", ""),
                         ("tests/model/model.pml", "model"), ("node/new_test.cc", "unit sim asan tsan"),
                         ("node/new.cc", "unit sim asan corpus tsan fuzz mutations")):
        runner.write(name)
        assert repeated(runner, "--full") == ["lint", "scripts", *stages.split()], name
    runner.commit()
    assert repeated(runner, "--full") == ["lint", "scripts"]  # They check only the files that git tracks.
    assert repeated(runner, "--full") == []


def test_a_result_holds_only_for_the_same_tier(runner: Runner) -> None:
    assert repeated(runner, "--only=asan") and not repeated(runner, "--only=asan")
    assert repeated(runner, "--only=asan", "--full") and not repeated(runner, "--only=asan")
    assert repeated(runner, "--only=fuzz") and repeated(runner, "--only=fuzz", "--fuzz-seconds=60")
    assert repeated(runner, "--only=debian13") and repeated(runner, "--only=debian13")
    assert not repeated(runner, "--only=debian13", "--resume")


def test_a_failure_replaces_an_earlier_pass(runner: Runner) -> None:
    assert repeated(runner, "--only=asan")
    runner.failing = "asan"
    assert runner.run("--only=asan", "--again") == 1 and runner.run("--only=asan") == 1


def test_bazel_uses_no_file_that_its_stages_ignore() -> None:
    files = bazel.tracked_files()
    ignored = set(filter(inputs.OUTSIDE_BUILD.fullmatch, files))
    for name in files:
        if name.endswith(("BUILD.bazel", ".bzl")):
            assert name not in ignored
            for word in re.findall(r'"([\w*/:.-]+)"', (bazel.ROOT / name).read_text("utf-8")):
                path = word[2:] if word.startswith("//") else os.path.join(os.path.dirname(name), word)
                pattern = path.replace(":", "/").replace("**/", "").lstrip("/")
                if name.endswith(".bazel") or "." in word:
                    assert not fnmatch.filter(ignored, pattern), (name, word)


def test_the_programs_under_test_do_not_name_the_commit(runner: Runner, monkeypatch: pytest.MonkeyPatch) -> None:
    def stamp(_: object) -> bazel.Counts:
        stamps.append(subprocess.check_output([WORKSPACE_STATUS], cwd=runner.root, env=bazel.environment()))
        return bazel.Counts()

    stamps: list[bytes] = []
    monkeypatch.setattr(os, "environ", {name: value for name, value in os.environ.items() if name != "SKEIN_COMMIT"})
    monkeypatch.setattr(run_tests.STAGES["build"], "run", stamp)
    monkeypatch.setattr(sys, "argv", ["ops/test", "--only=build"])
    monkeypatch.setattr(run_tests.signal, "signal", lambda *unused: None)
    monkeypatch.setattr(run_tests, "trim_disk_cache", lambda: None)
    monkeypatch.setattr(bazel, "shut_down", lambda: None)
    stamp(None)
    assert run_tests.main() == 0
    runner.write("README.md")
    runner.commit()
    runner.write("README.md", "changed")
    assert run_tests.main() == 0
    assert stamps[0] != stamps[1] == stamps[2]


def test_changed_files_select_the_stages(runner: Runner) -> None:
    assert runner.run("--changed") == 0 and runner.ran == []
    runner.write("tests/model/quorum.pml")
    assert runner.run("--changed") == 0 and runner.ran == ["lint", "scripts", "model"]
    runner.commit()
    runner.write("deploy/Containerfile")
    assert runner.run("--changed", "HEAD~", "--again") == 0 and runner.ran == ["lint", "scripts", "model", "deploy"]
    runner.write("unknown/file")
    assert runner.run("--changed", "--again") == 0 and runner.ran == list(run_tests.STAGES)
    with pytest.raises(SystemExit, match="2"):
        runner.run("--changed", "no-such-branch")


def test_another_platform_runs_only_by_name(runner: Runner) -> None:
    assert runner.run("--full") == 0 and "arm64" not in runner.ran
    assert runner.run("--only=arm64") == 0 and runner.ran == ["arm64"]


def test_a_copy_has_the_uncommitted_changes(runner: Runner, tmp_path_factory: pytest.TempPathFactory) -> None:
    runner.write("changed")
    runner.write("deleted")
    runner.commit()
    runner.write("changed", "text")
    runner.write("new/file")
    (runner.root / "deleted").unlink()
    copy = tmp_path_factory.mktemp("copy")
    checkout.copy(runner.root, copy)
    assert inputs.Snapshot(copy).digest(("pattern", "*")) == inputs.Snapshot(runner.root).digest(("pattern", "*"))


def test_a_copy_has_its_own_history(runner: Runner, tmp_path_factory: pytest.TempPathFactory) -> None:
    runner.write("file")
    runner.commit()
    borrower, copy = tmp_path_factory.mktemp("borrower"), tmp_path_factory.mktemp("copy")
    checkout.git(runner.root, "clone", "--shared", ".", str(borrower))
    checkout.copy(borrower, copy)
    (runner.root / ".git").rename(runner.root / "out-of-reach")
    assert checkout.git(copy, "ls-tree", "--name-only", "HEAD", "file") == "file\n"


def test_the_rules_name_existing_files_and_stages() -> None:
    files = bazel.tracked_files()
    for patterns, stages in affected_stages.RULES:
        assert [pattern for pattern in patterns.split() if not fnmatch.filter(files, pattern)] == []
        assert set(stages.split()) <= set(run_tests.STAGES)


def test_an_interrupt_lets_the_bazel_client_cancel_its_command() -> None:
    client = "trap 'echo cancelled; exit' TERM; while kill -USR1 $PPID; do sleep 0.1; done"
    script = """if True:
        import signal, sys
        sys.path.append("..")
        from toolchain import bazel
        def interrupt(number, frame):
            if "wait" in frame.f_code.co_name:
                signal.signal(number, signal.SIG_IGN)
                raise KeyboardInterrupt
        signal.signal(signal.SIGUSR1, interrupt)
        bazel.run_client(["sh", "-c", sys.argv[1]])"""
    done = subprocess.run([sys.executable, "-B", "-c", script, client], cwd=bazel.ROOT / "ops" / "lib",
                          capture_output=True, text=True, timeout=60)
    assert done.stdout == "cancelled\n" and "KeyboardInterrupt" in done.stderr


def test_a_full_cache_loses_linked_programs_before_older_objects(tmp_path: pathlib.Path,
                                                                 monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(run_tests, "DISK_CACHE", tmp_path)
    monkeypatch.setattr(run_tests, "LINKED_PROGRAM_BYTES", 100)
    for second, (name, size) in enumerate({"old.o": 10, "new.o": 10, "old": 100, "new": 100}.items()):
        (tmp_path / name).write_bytes(bytes(size))
        os.utime(tmp_path / name, (second, second))
    for limit, kept in ((120, {"old.o", "new.o", "new"}), (10, {"new.o"})):
        monkeypatch.setattr(run_tests, "DISK_CACHE_LIMIT", limit)
        run_tests.trim_disk_cache()
        assert set(os.listdir(tmp_path)) == kept
