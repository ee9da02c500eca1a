"""The checks that keep a build of joined sources equal to one of separate sources (ops/bazel)."""

import pathlib
import subprocess
import sys

from toolchain import bazel

LOCAL = "namespace skein::%s {\nnamespace {\n\nint %s(int value) { return value; }\n\n}  // namespace\n}\n"


def run(folder: pathlib.Path, tool: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, bazel.ROOT / "ops" / "bazel" / tool, *arguments], cwd=folder,
                          capture_output=True, text=True, check=False)


def test_sources_with_the_same_local_name_get_different_units(tmp_path: pathlib.Path) -> None:
    sources = {"a.cc": "Parse", "b.cc": "Parse", "c.cc": "Print"}
    for source, name in sources.items():
        (tmp_path / source).write_text(LOCAL % ("node", name))
    assert run(tmp_path, "join_sources.py", *sources, "--limit=9", "--to", "0", "1", "2").returncode == 0
    units = [[source for source in sources if source in (tmp_path / unit).read_text()] for unit in "012"]
    assert units == [["a.cc", "c.cc"], ["b.cc"], []]


def test_a_new_source_changes_one_unit(tmp_path: pathlib.Path) -> None:
    def units(names: str) -> list[str]:
        for name in names:
            (tmp_path / name).write_text(LOCAL % ("node", "Parse" if name in "fg" else name))
        assert run(tmp_path, "join_sources.py", *names, "--starts", "d", "f", "--to", "0", "1", "2").returncode == 0
        return ["".join(name for name in names if '"%s"' % name in (tmp_path / unit).read_text()) for unit in "012"]

    # The source g repeats a name of f, so it joins another unit.
    assert units("bcdefg") == ["bcg", "de", "f"]
    assert units("abcdefg") == ["abcg", "de", "f"]


def test_only_identical_aliases_share_a_unit(tmp_path: pathlib.Path) -> None:
    sources = {"a.cc": "using Role = int;", "b.cc": "using Role = long;", "c.cc": "using Role = int;",
               "d.cc": "void Role() {}"}
    for source, line in sources.items():
        (tmp_path / source).write_text("namespace {\n%s\n}  // namespace\n" % line)
    assert run(tmp_path, "join_sources.py", *sources, "--limit=9", "--to", "0", "1", "2").returncode == 0
    assert [(tmp_path / unit).read_text().count("#line") for unit in "012"] == [2, 1, 1]


def test_a_local_name_must_not_overload_a_public_one(tmp_path: pathlib.Path) -> None:
    (tmp_path / "parse.h").write_text("namespace skein::node {\nint Parse(long value);\n}\n")
    for namespace, name, refused in (("node", "Parse", True), ("node", "ParsePort", False), ("bus", "Parse", False)):
        (tmp_path / "a.cc").write_text(LOCAL % (namespace, name))
        done = run(tmp_path, "join_sources.py", "a.cc", "--limit=9", "--headers", "parse.h", "--to", "0")
        assert (done.returncode, "a.cc: rename the file-local skein::node::Parse" in done.stderr) == (refused, refused)


def test_an_include_needs_its_dependency(tmp_path: pathlib.Path) -> None:
    (tmp_path / "a.cc").write_text('#include "bus/api/a.h"\n#include "glog/logging.h"\n#include "node/api/b.h"\n')
    command = ["check_includes.py", "stamp", "a.cc", "--allowed", "bus/api/a.h"]
    done = run(tmp_path, *command)
    assert done.returncode == 1 and done.stderr.startswith("a.cc includes node/api/b.h")
    assert run(tmp_path, *command, "node/api/b.h").returncode == 0 and (tmp_path / "stamp").exists()
