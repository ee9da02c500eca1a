"""Linters. Files that the first release already had, under any name, are not linted.

C++: clang-format, clang-tidy and annotated locks. Python: flake8, and mypy for everything but tests.
All product code, old or new: how threads are started and containers shrink. All Markdown pages: links.
"""

import pathlib
import re
import shutil
import subprocess

import terminal
from test_runner import bus_cycles, checkout, clang_tidy, links, releases, remembered
from toolchain import bazel

# The version of Debian 12 and CI. Others format the same code differently.
FORMATTER = "clang-format-14"
# The files that can change the findings of clang-tidy.
ANALYSIS_INPUTS = ("*.cc", "*.h", "*.proto", "*.bazel", ".bazelrc", ".clang-tidy", "ops/bazel/*",
                   "ops/toolchain/*", "ops/test_runner/clang_tidy.py", "ops/test_runner/lint.py")
TEST_SUPPORT = re.compile(r"/tests/|[/_](bench|fuzz|testing)\.(cc|h)$")
# These abort or throw if the system refuses a thread. That includes the calls that use libuv's pool.
THREAD_START = re.compile(r"\b(std::j?thread\b(?!::)|std::async\b|(pthread|thrd)_create\b|getaddrinfo_a\b"
                          r"|uv_(thread_create|queue_work|getaddrinfo|getnameinfo|random|fs_)\w*|MHD_\w*THREAD\w*)")


def files_since(commit: str, changes: str) -> set[str]:
    """The tracked files that differ from the commit, selected as by git diff --diff-filter."""
    done = subprocess.run(["git", "-c", "diff.renameLimit=0", "diff", "--find-renames", "--diff-filter=" + changes,
                           "--name-only", "-z", commit, "--"],
                          cwd=bazel.ROOT, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    if done.returncode != 0:
        raise RuntimeError("git cannot compare with a release: the linters need a clone with its history "
                           "(git fetch --unshallow).\n%s" % done.stderr.decode(errors="replace").strip())
    return {name for name in done.stdout.decode().split("\0") if name and (bazel.ROOT / name).is_file()}


def moved_since(commit: str, *folders: str) -> set[str]:
    """The later names of the commit's files in the folders. A single comparison misses those that also changed much."""
    def git(*arguments: str) -> list[str]:
        return subprocess.check_output(["git", "-c", "diff.renameLimit=0", *arguments], cwd=bazel.ROOT,
                                       stdin=subprocess.DEVNULL, text=True).splitlines()

    original = set(git("ls-tree", "-r", "--name-only", commit))
    moved: set[str] = set()
    for line in git("log", "--reverse", "--topo-order", "--find-renames", "--diff-filter=R", "--name-status",
                    "--format=", commit + "..", "--", *folders):
        _, before, after = line.split("\t")
        if before in original or before in moved:
            moved.add(after)
    return moved


def is_test(name: str) -> bool:
    path = pathlib.PurePath(name)
    return path.parts[0] == "tests" or path.name.startswith("test_") or path.stem.endswith("_test")


def check(names: list[str], tool: str, *options: str) -> bazel.Counts:
    """Runs a tool once for all files. Its findings must begin with `file:line:`."""
    counts = bazel.Counts()
    if not names:
        return counts
    done = subprocess.run([tool, *options, *names], cwd=bazel.ROOT, env=bazel.environment(), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace", check=False)
    failed: set[str] = set()
    if done.returncode != 0:
        terminal.say(done.stdout.rstrip())
        failed = set(re.findall(r"^([^\s:]+):\d+:", done.stdout, re.MULTILINE)) or set(names)
    counts.passed = len(set(names) - failed)
    for name in sorted(failed):
        counts.fail("lint %s %s" % (tool, name))
    return counts


def formatting(sources: list[str]) -> bazel.Counts:
    if not shutil.which(FORMATTER):
        return bazel.Counts(skips=["lint clang-format: %s is not installed" % FORMATTER])
    return check(sources, FORMATTER, "--dry-run", "-Werror")


def analysis(sources: list[str], full: bool) -> bazel.Counts:
    """Unless `full`, clang-tidy reads only the files that have changed since its baseline."""
    if not shutil.which(clang_tidy.PROGRAM):
        return bazel.Counts(skips=["lint clang-tidy: %s is not installed" % clang_tidy.PROGRAM])
    if full:
        used = [("pattern", pattern) for pattern in ANALYSIS_INPUTS]
        return remembered.Results("lint", sources).find_or_run("clang-tidy", used, lambda: clang_tidy.run(sources))[0]
    changed = sorted(checkout.changed_files(bazel.ROOT, clang_tidy.BASELINE).intersection(sources))
    return clang_tidy.run_incrementally(changed)


def prefetches() -> bazel.Counts:
    """GCC can remove a bare prefetch without a warning, so only one header may use it."""
    header = "storage/base/prefetch.h"
    counts = bazel.Counts()
    for name in bazel.tracked_files():
        source = name.endswith((".cc", ".h")) and not is_test(name) and name != header
        if source and b"__builtin_prefetch" in (bazel.ROOT / name).read_bytes():
            counts.fail("lint %s: use %s instead of __builtin_prefetch" % (name, header))
    counts.passed = int(not counts.failed)
    return counts


def locks() -> bazel.Counts:
    """Clang cannot check what a standard mutex guards, so new product code declares none. It may lock an older one."""
    header = "storage/base/mutex.h"
    counts = bazel.Counts()
    for name in sorted(files_since(releases.FIRST, "A") - moved_since(releases.FIRST) - {header}):
        if not name.endswith((".cc", ".h")) or is_test(name) or TEST_SUPPORT.search(name):
            continue
        for number, line in enumerate((bazel.ROOT / name).read_text("utf-8").splitlines(), 1):
            if found := re.search(r"(?<!_lock<)(?<!lock_guard<)\bstd::\w*mutex\b", line.partition("//")[0]):
                counts.fail("lint %s:%d: use storage::Mutex (%s) and ABSL_GUARDED_BY instead of %s"
                            % (name, number, header, found[0]))
    counts.passed = int(not counts.failed)
    return counts


def banned_in_product(pattern: re.Pattern[str], replacement: str, exempt: str = "") -> bazel.Counts:
    counts = bazel.Counts()
    for name in sorted(set(bazel.tracked_files()) - {exempt}):
        if not name.endswith((".cc", ".h")) or is_test(name) or TEST_SUPPORT.search(name):
            continue
        for number, line in enumerate((bazel.ROOT / name).read_text("utf-8").splitlines(), 1):
            if found := pattern.search(line.partition("//")[0]):
                counts.fail("lint %s:%d: use %s instead of %s" % (name, number, replacement, found[0]))
    counts.passed = int(not counts.failed)
    return counts


def threads() -> bazel.Counts:
    """Starting a thread can fail, so product code does it only through the class that returns a status."""
    return banned_in_product(THREAD_START, "storage::Thread (storage/base/thread.h)", exempt="storage/base/thread.cc")


def shrinking() -> bazel.Counts:
    """The standard method keeps the memory in the optimised build, which has no exceptions."""
    return banned_in_product(re.compile(r"\bshrink_to_fit(?=\()"),
                             "storage::ShrinkToFit (storage/base/shrink_to_fit.h)")


def test_imports() -> bazel.Counts:
    """No file imports a test file."""
    counts = bazel.Counts()
    paths = [pathlib.Path(name) for name in bazel.tracked_files() if name.endswith(".py")]
    tests = {path.stem for path in paths if path.name.startswith("test_")}
    for path in paths:
        imported = re.findall(r"(?m)^ *(?:from|import) (\w+)", (bazel.ROOT / path).read_text("utf-8"))
        for module in sorted(tests.intersection(imported)):
            counts.fail("lint %s: move what it imports from %s to tests/support" % (path, module))
    counts.passed = int(not counts.failed)
    return counts


def discarded_waits() -> bazel.Counts:
    """These functions return False after their timeout, so a test must use their result."""
    counts = bazel.Counts()
    for name in bazel.tracked_files():
        if name.startswith("tests/") and name.endswith(".py"):
            for number, line in enumerate((bazel.ROOT / name).read_text("utf-8").splitlines(), 1):
                if found := re.match(r" +process\.(wait_until|holds_for)\(", line):
                    counts.fail("lint %s:%d: the result of %s is discarded" % (name, number, found[1]))
    counts.passed = int(not counts.failed)
    return counts


def changelog() -> bazel.Counts:
    """The first section of the changelog is that of the version in the source."""
    source = re.search(r'kSkeinVersion\W+"([^"]+)"', (bazel.ROOT / "node/util/version.h").read_text("utf-8"))
    section = re.search(r"(?m)^## (\S+)", (bazel.ROOT / "CHANGELOG.md").read_text("utf-8"))
    if source and section and source[1] == section[1]:
        return bazel.Counts(passed=1)
    return bazel.Counts(failures=["lint CHANGELOG.md: the first section must name the version of node/util/version.h"])


def engine_cycles() -> bazel.Counts:
    counts = bazel.Counts()
    for violation in bus_cycles.violations(bus_cycles.headers(bazel.ROOT)):
        counts.fail("lint bus: %s; see bus/engine/README.md" % violation)
    counts.passed = int(not counts.failed)
    return counts


def run(full: bool) -> bazel.Counts:
    moved = moved_since(releases.FIRST, "bus", "node/replication", "ops", "tests")
    new = sorted(files_since(releases.FIRST, "A") - moved)
    sources = [name for name in new if name.endswith((".cc", ".h"))]
    python = [name for name in new if name.endswith(".py")]
    counts = formatting(sources)
    counts.add(check(python, "flake8"))
    counts.add(check([name for name in python if not is_test(name)], "mypy"))
    counts.add(analysis(sources, full))
    counts.add(prefetches())
    counts.add(engine_cycles())
    counts.add(locks())
    counts.add(threads())
    counts.add(shrinking())
    counts.add(test_imports())
    counts.add(discarded_waits())
    counts.add(changelog())
    for page in links.pages():
        broken = links.broken(page)
        for line in broken:
            counts.fail("lint links %s" % line)
        counts.passed += not broken
    return counts


def scripts() -> bazel.Counts:
    """All shell scripts pass shellcheck, and all Python files compile."""
    counts = bazel.Counts()
    shell = []
    for name in bazel.tracked_files():
        text = (bazel.ROOT / name).read_bytes()
        if text.startswith((b"#!/bin/bash", b"#!/bin/sh", b"#!/usr/bin/env bash")):
            shell.append(name)
        elif name.endswith(".py"):
            try:
                compile(text, name, "exec")
                counts.passed += 1
            except SyntaxError as error:
                counts.fail("scripts %s: %s" % (name, error))
    counts.add(check(shell, "shellcheck", "--format=gcc"))
    return counts
