"""Checks that the links of Markdown pages, and the source paths in their code spans, exist in this repository."""

import fnmatch
import functools
import os
import pathlib
import re
import subprocess

from toolchain import bazel

FENCED = re.compile(r"^```.*?^```", re.MULTILINE | re.DOTALL)
CODE = re.compile(r"`[^`\n]*`")
LINK = re.compile(r"\[[^\]]*\]\(([^)\s]+)\)")
PATH = re.compile(r"[\w.*][\w.*/-]*")
SOURCE_FOLDERS = ("../", "bus/", "deploy/", "docs/", "node/", "ops/", "proto/", "storage/", "tests/")
SOURCE_FILE = re.compile(r".+\.(bzl|cc|h|js|md|proto|py)|[a-z\d_/]*[_/][a-z\d_]+\.\*")
PLACEHOLDER = re.compile(r"AREA|FAMILY|NAME")


@functools.cache
def source_paths(root: pathlib.Path) -> frozenset[str]:
    """The files of a checkout that Git does not ignore, and their folders, relative to `root`."""
    done = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
                          cwd=root, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=True)
    files = [pathlib.Path(name) for name in done.stdout.split("\0") if (root / name).is_file()]
    return frozenset(str(path) for file in files for path in (file, *file.parents))


def pages() -> list[pathlib.Path]:
    return [bazel.ROOT / name for name in sorted(source_paths(bazel.ROOT)) if name.endswith(".md")]


def cited_paths(page: pathlib.Path) -> list[str]:
    """The words in code spans that start with a source folder or name a source file."""
    spans = CODE.findall(FENCED.sub("", page.read_text(encoding="utf-8")))
    words = [word.partition(":")[0] for span in spans for word in span.strip("`").split()]
    return [word for word in words
            if PATH.fullmatch(word) and (word.startswith(SOURCE_FOLDERS) or SOURCE_FILE.fullmatch(word))]


def exists(cited: str, page: pathlib.Path) -> bool:
    """A path is relative to the root or the page. Unless it starts with a source folder, it may omit leading folders.

    `*` and the words in PLACEHOLDER match any text.
    """
    paths = source_paths(bazel.ROOT)
    pattern = PLACEHOLDER.sub("*", cited).rstrip("/")
    patterns = [pattern, os.path.relpath(page.parent / pattern, bazel.ROOT)]
    if not cited.startswith(SOURCE_FOLDERS):
        patterns.append("*/" + pattern)
    return not paths.isdisjoint(patterns) or any(fnmatch.filter(paths, each) for each in patterns)


def anchors(page: pathlib.Path) -> set[str]:
    """Headings as GitHub names them in addresses."""
    text = FENCED.sub("", page.read_text(encoding="utf-8"))
    titles = [line.lstrip("#").strip().lower() for line in text.splitlines() if line.startswith("#")]
    return {re.sub(r"[^\w\- ]", "", title).replace(" ", "-") for title in titles}


def broken_links(page: pathlib.Path) -> list[str]:
    """One message for each. Needs no git checkout."""
    said = []
    for target in LINK.findall(CODE.sub("", FENCED.sub("", page.read_text(encoding="utf-8")))):
        if re.match(r"[a-z]+:", target):
            continue
        name, _, anchor = target.partition("#")
        path = page.parent / name if name else page
        if not path.exists():
            said.append("%s: there is no %s" % (page.relative_to(bazel.ROOT), target))
        elif anchor and anchor not in anchors(path):
            said.append("%s: %s has no such heading" % (page.relative_to(bazel.ROOT), target))
    return said


def broken(page: pathlib.Path) -> list[str]:
    """One message for each broken link and each missing source path of a page."""
    return broken_links(page) + ["%s: the source path %s does not exist" % (page.relative_to(bazel.ROOT), cited)
                                 for cited in cited_paths(page) if not exists(cited, page)]
