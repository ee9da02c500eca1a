"""The linter of links and source paths in Markdown pages."""

import pathlib

import pytest

from support import harness
from test_runner import links


def test_links_that_lead_nowhere_are_found(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """What the linters ask of all pages."""
    monkeypatch.setattr(links.bazel, "ROOT", tmp_path)
    (tmp_path / "other.md").write_text("# What `this` is, and why\n```sh\n# no heading\n```\n")
    page = tmp_path / "page.md"
    page.write_text("[a](other.md) [`b`](other.md#what-this-is-and-why) [c](https://example.org) `[d](none)`\n"
                    "[e](gone.md) [f](other.md#no-heading)\n")
    assert links.broken(page) == ["page.md: there is no gone.md", "page.md: other.md#no-heading has no such heading"]


def test_missing_source_paths_are_found(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(links.bazel, "ROOT", tmp_path)
    harness.run(["git", "init", "-q", tmp_path])
    for name in ("bus/link/frame_io.h", "bus/tests/rig.h", "node/main.cc", "ops/up", "ops/ignored.py"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / ".gitignore").write_text("ignored.py\n")
    present = ["bus/link/", "main.cc", "../bus/link/frame_io.h", "link/frame_io.*", "bus/NAME/*.h", "ops/up --demo",
               "node/main.cc:12"]
    other = ["appendonlydir/copy-id", "JSON.*", "/console.js", "//bus/gone:tests", "s3://bucket/a.py", ".cc"]
    missing = ["bus/gone/", "bus/frame_io.h", "io.h", "../main.cc", "gone_io.*", "tests/rig.h", "ops/ignored.py"]
    page = tmp_path / "node" / "README.md"
    page.write_text("```\n`bus/fenced.h`\n```\n`%s` `sudo ops/gone -v`" % "`, `".join(present + other + missing))
    assert links.broken(page) == ["node/README.md: the source path %s does not exist" % path
                                  for path in [*missing, "ops/gone"]]
