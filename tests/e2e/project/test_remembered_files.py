"""ops/test runs a test file again if, and only if, one of its inputs has changed. These tests use a small checkout."""

import dataclasses
import os
import pathlib
import re
import signal

import pytest

from test_runner import checkout, pytest_files, remembered
from toolchain import bazel

pytestmark = pytest.mark.unsanitized

# Each test file notes in the file `ran` that it has run. git ignores that file.
TEST_FILE = """import os, pathlib, shutil, subprocess, sys, time, pytest
%s
def test():
    with open("ran", "a") as file:
        file.write(__name__[5:] + " ")
    %s
"""
NODE = 'subprocess.run([os.environ["SKEIN_NODE"]], check=True)'


@dataclasses.dataclass
class Project:
    root: pathlib.Path
    programs: dict[str, str]
    counts: bazel.Counts = dataclasses.field(default_factory=bazel.Counts)

    def write(self, name: str, text: str = "") -> None:
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)

    def edit(self, name: str) -> None:
        with open(self.root / name, "a") as file:
            file.write("# changed\n")

    def add(self, name: str, body: str = "pass", top: str = "") -> None:
        self.write("tests/test_%s.py" % name, TEST_FILE % (top, body))

    def run(self, markers: str = "", workers: int = 2) -> str:
        """The names of the files that have run, in alphabetical order."""
        self.write("ran")
        files = sorted(str(path.relative_to(self.root)) for path in self.root.glob("tests/test_*.py"))
        self.counts = pytest_files.run("stage", files, markers, self.programs, workers)
        return " ".join(sorted((self.root / "ran").read_text().split()))


@pytest.fixture
def project(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Project:
    made = Project(tmp_path / "a checkout", {"SKEIN_NODE": str(tmp_path / "skein-node"),
                                             "SKEIN_ADMIN": str(tmp_path / "skein-admin")})
    for program in made.programs.values():
        made.write(program, "#!/bin/sh\n")
    made.write(".gitignore", "/ran\n/ignored\n/.test-results/\n")
    made.write("pytest.ini", "[pytest]\npythonpath = lib\nmarkers = slow\n")
    made.write("CHANGELOG.md")
    made.write("docs/page.md")
    checkout.git(made.root, "init")
    monkeypatch.setattr(bazel, "ROOT", made.root)
    monkeypatch.setattr(pytest_files.tempfile, "tempdir", str(tmp_path))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    return made


def test_a_changed_program_reruns_all_its_users(project: Project) -> None:
    project.write("tests/conftest.py", "import os, subprocess, pytest\n@pytest.fixture(scope='session')\n"
                  "def node():\n    " + NODE)
    project.write("ops/up", '#!/bin/sh\nexec "$SKEIN_NODE"\n')
    project.add("direct", NODE)
    project.add("copy", 'open(os.environ["SKEIN_NODE"]).close()')
    project.add("script", 'subprocess.run(["ops/up"], check=True)')
    project.add("none")
    for name in ("fixture1", "fixture2"):
        project.add(name, top="@pytest.mark.usefixtures('node')")
    assert project.run() == "copy direct fixture1 fixture2 none script"
    project.write(project.programs["SKEIN_NODE"], "#!/bin/sh\n")  # It is linked again, with the same bytes.
    assert project.run() == "" and project.counts == bazel.Counts(6)
    project.edit(project.programs["SKEIN_NODE"])
    assert project.run() == "copy direct fixture1 fixture2 script" and project.counts == bazel.Counts(6)
    project.edit(project.programs["SKEIN_ADMIN"])
    assert project.run() == "script"


@pytest.mark.slow
def test_an_edit_reruns_the_files_that_use_it(project: Project) -> None:
    project.write("lib/outer.py", "import inner")
    project.write("lib/inner.py")
    project.add("imports", top="import outer")
    project.add("reads", top="PAGE = open('docs/page.md').read()")
    project.add("lists", "list(pathlib.Path('docs').glob('*.md'))")
    project.add("probes", "os.path.exists('docs/later.txt')")
    project.run()
    for name, expected in (("CHANGELOG.md", ""), ("lib/inner.py", "imports"), ("docs/page.md", "reads"),
                           ("tests/test_reads.py", "reads"), ("docs/new.md", "lists"),
                           ("docs/later.txt", "lists probes"), ("pytest.ini", "imports lists probes reads"),
                           ("tests/conftest.py", "imports lists probes reads")):
        project.edit(name)
        assert project.run() == expected, name
        assert project.counts == bazel.Counts(4)
    project.add("new")
    assert project.run() == "new"
    project.write("tests/inner.py")  # It hides lib/inner.py.
    assert "imports" in project.run()


@pytest.mark.slow
def test_the_inputs_of_child_processes_count(project: Project) -> None:
    project.write("ops/package", '#!/bin/sh\nexec /usr/bin/python3 "$(dirname "$0")/package.py"\n')
    project.write("ops/package.py", "open('docs/page.md').close()")
    project.write("ops/show", "#!/bin/sh\ncat docs/other.md\n")
    project.write("docs/other.md")
    project.write("chart/README.md")
    project.add("python", 'subprocess.run(["ops/package"], check=True)')
    project.add("hidden", 'subprocess.run(["ops/package"], env={}, check=True)')
    project.add("shell", 'subprocess.run(["ops/show"], check=True)')
    project.add("folder", 'subprocess.run(["ls", "-l", os.path.abspath("chart")], check=True)')
    project.add("node", 'subprocess.run([os.environ["SKEIN_NODE"], "--include=docs/other.md"], check=True)')
    project.run()
    for name, expected in (("CHANGELOG.md", ""), ("tests/test_node.py", "node"),
                           ("docs/page.md", "hidden python shell"), ("docs/other.md", "hidden node shell"),
                           ("chart/README.md", "folder hidden shell"), ("ops/any", "folder hidden python shell")):
        project.edit(name)
        assert project.run() == expected, name
        assert project.counts == bazel.Counts(5)


def test_a_module_counts_when_it_is_loaded_from_bytecode(project: Project) -> None:
    project.write("lib/shared.py")
    project.add("first", top="import shared")
    project.add("second", top="import shared")
    project.run(workers=1)
    project.edit("lib/shared.py")
    assert project.run() == "first second"


def test_markers_variables_and_the_machine_count(project: Project, monkeypatch: pytest.MonkeyPatch) -> None:
    project.add("slow", top="@pytest.mark.slow")
    assert project.run("not slow") == "" and project.counts == bazel.Counts()
    assert project.run() == "slow"
    monkeypatch.setenv("OLDPWD", "/elsewhere")
    assert project.run() == ""
    project.write("../peer", "1")
    monkeypatch.setenv("SKEIN_REDIS_SERVER", str(project.root / "../peer"))
    assert project.run() == "slow"
    project.write("../peer", "2")
    assert project.run() == "slow"
    monkeypatch.setattr(os, "uname", lambda: ("another", "machine"))
    assert project.run() == "slow"


def test_a_skip_stays_a_skip_until_the_tool_is_installed(project: Project, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "%s:%s" % (project.root.with_name("bin"), os.environ["PATH"]))
    project.add("tool", "shutil.which('a-tool') or pytest.skip()")
    for expected in ("tool", ""):
        assert project.run() == expected and project.counts == bazel.Counts(skips=["stage tests/test_tool.py::test"])
    project.write("../bin/a-tool")
    assert project.run() == "tool" and project.counts == bazel.Counts(1)


@pytest.mark.parametrize("workers", [2, 0])
def test_no_kind_of_failure_is_remembered(project: Project, workers: int) -> None:
    project.add("a_good")
    project.add("assertion", "assert False")
    project.add("collection", top="import missing")
    project.add("teardown", top="@pytest.fixture(autouse=True)\ndef bad():\n    yield\n    assert False")
    project.add("z_exit", "os._exit(0)")
    for expected in ("a_good assertion teardown z_exit", "assertion teardown z_exit"):
        assert project.run(workers=workers) == expected
        assert project.counts.passed == 1
        assert sorted(re.findall(r"test_(\w+)\.py", " ".join(project.counts.failures))) == [
            "assertion", "collection", "teardown", "z_exit"]


def test_a_bad_exit_code_after_the_last_test_fails_the_file(project: Project) -> None:
    project.add("late", "import atexit; atexit.register(os._exit, 3)")
    assert project.run() == project.run() == "late"
    assert project.counts.failures == ["stage tests/test_late.py: pytest ended with exit code 3"]


@pytest.mark.parametrize("workers", [1, 0])
def test_an_interrupted_stage_continues_with_its_unfinished_files(project: Project, workers: int) -> None:
    project.write("../interrupt")
    project.add("a")
    project.add("b", """if os.path.exists("../interrupt"):
        os.unlink("../interrupt")
        while not os.path.exists(".test-results"):
            time.sleep(0.01)
        time.sleep(0.1)
        os.kill(os.getppid(), %d)
        time.sleep(30)""" % signal.SIGUSR1)
    project.add("c")
    previous = signal.signal(signal.SIGUSR1, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):
            project.run(workers=workers)
    finally:
        signal.signal(signal.SIGUSR1, previous)
    assert project.run(workers=workers) == "b c" and project.counts == bazel.Counts(3)
    project.edit("tests/test_b.py")
    assert project.run(workers=workers) == "b"


def test_a_result_with_uncertain_inputs_is_not_kept(project: Project) -> None:
    project.write("ignored")
    project.add("ignored", "open('ignored').close()")
    project.add("edited", "open('docs/page.md').close(); open('docs/page.md', 'w').close()")
    project.add("unlogged", "os.mkdir(os.environ['SKEIN_OBSERVER'].split(':')[0] + '.incomplete')")
    project.add("other")
    assert project.run() == "edited ignored other unlogged"
    assert project.run() == "edited ignored unlogged" and project.counts == bazel.Counts(4)


def test_the_store_is_bounded_and_survives_damage(project: Project, monkeypatch: pytest.MonkeyPatch) -> None:
    results = remembered.Results("stage", None)
    for part in "abc":
        results.record(part, bazel.Counts(1), [])
    for path in (project.root / ".test-results").iterdir():
        os.utime(path, (0, 0))
    assert results.find("b")[0]
    monkeypatch.setattr(remembered, "MAX_RESULTS", 1)
    remembered.trim()
    assert [part for part in "abc" if results.find(part)[0]] == ["b"]
    path, = (project.root / ".test-results").iterdir()
    path.write_text(path.read_text()[:20])
    assert results.find("b") == (None, "")
