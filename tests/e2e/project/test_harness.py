"""The test libraries: crashes and sanitizer reports fail a test, ports are exclusive, module names are unique."""

import collections
import os
import pathlib
import shutil
import sys

import pytest

import ports
from support import harness

pytestmark = [pytest.mark.core, pytest.mark.unsanitized]  # They start no skein-node.

FAULTY_PROGRAM = """
#include <stdlib.h>
int main(int count, char** words) {
  char* volatile bytes = malloc(1);
  free(bytes);
  return count > 1 ? bytes[0] : 0;
}
"""
INNER_TESTS = """
import subprocess
import pytest

@pytest.mark.parametrize("signal, expected", [("SEGV", False), ("SEGV", True), ("KILL", False)])
def test_signal(make_node, signal, expected):
    node = make_node()
    node.command, node.expects_crash = lambda: ["sh", "-c", "kill -%s $$" % signal], expected
    node.launch().wait()
    node.command = lambda: ["true"]
    node.launch().wait()

@pytest.mark.parametrize("argument", ["faulty", ""])
def test_report(argument):
    subprocess.run("./program %s 2>/dev/null" % argument, shell=True)

@pytest.mark.unsanitized
def test_deselected():
    assert False
"""


def test_crashes_and_sanitizer_reports_fail_their_test(tmp_path: pathlib.Path) -> None:
    harness.run(["gcc", "-fsanitize=address", "-xc", "-o", tmp_path / "program", "-"], stdin=None, input=FAULTY_PROGRAM)
    shutil.copy(harness.ROOT / "tests" / "conftest.py", tmp_path)
    (tmp_path / "test_inner.py").write_text(INNER_TESTS)
    output = harness.run([sys.executable, "-B", "-m", "pytest", "-c", harness.ROOT / "pytest.ini", "-p",
                          "no:cacheprovider", "--confcutdir=.", "--basetemp=temp", "test_inner.py"], check=False,
                         cwd=tmp_path, env=dict(os.environ, SKEIN_SANITIZER="address")).stdout
    failed = [line.split("::")[1].split()[0] for line in output.splitlines() if line.startswith(("ERROR ", "FAILED "))]
    assert failed == ["test_signal[SEGV-False]", "test_report[faulty]"], output
    assert "crashed with SIGSEGV" in output and "heap-use-after-free" in output


def test_another_process_cannot_reserve_an_unused_reserved_port() -> None:
    first = ports.reserve(3)
    script = "import ports; ports.SINGLES = range(%d, %d); ports.reserve()" % (first, first + 3)
    other = harness.run([sys.executable, "-B", "-c", script], check=False, cwd=harness.ROOT / "ops" / "lib")
    assert "no free port" in other.stdout


def test_many_single_ports_leave_room_for_a_block(monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(ports, "_reservations", collections.deque())
        patch.setattr(ports, "MAX_RESERVATIONS", 0)
        taken = {ports.reserve() for _ in range(5000)}
    monkeypatch.setattr(ports, "is_free", lambda port: port not in taken)
    first = ports.reserve(16)
    assert taken.isdisjoint(range(first, first + 16))


def test_no_module_hides_another(pytestconfig: pytest.Config) -> None:
    folders = [*pytestconfig.getini("pythonpath"), *(harness.ROOT / name for name in pytestconfig.getini("testpaths"))]
    modules = collections.defaultdict(list)
    for folder in {harness.ROOT / "tests", *folders}:
        for path in [*folder.glob("*.py"), *(init.parent for init in folder.glob("*/__init__.py"))]:
            modules[path.stem].append(path)
    assert [paths for paths in modules.values() if len(paths) > 1] == []
