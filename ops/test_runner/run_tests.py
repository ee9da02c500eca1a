"""Builds and runs the tests, and counts the results. docs/testing.md describes the stages."""

import argparse
import dataclasses
import os
import pathlib
import signal
import subprocess
import sys
import time
from collections.abc import Callable

import terminal
from test_runner import (affected_stages, checkout, fuzzers, inputs, lint, mutations, platform_tests, remembered,
                         spin_model, system_tests, unit_tests)
from toolchain import bazel

DISK_CACHE = pathlib.Path.home() / ".cache" / "skein-bazel"
DISK_CACHE_LIMIT = 8 << 30
LINKED_PROGRAM_BYTES = 50 << 20  # larger files in the cache are programs with a sanitizer
# The programs show this instead of the commit, so that a commit changes them only if it changes their sources.
COMMIT_STAMP = "7e577e57"

_BUILD = [("group", "build")]
_UNIT_TESTS = [*_BUILD, ("pattern", "*_test.cc")]
_EVERYTHING = [("pattern", "*"), ("names", "")]
# What the stages use that have one result. The others run pytest, and have a result for each test file.
INPUTS: dict[str, list[inputs.Input]] = {
    **dict.fromkeys(["lint", "scripts", "debian13"], _EVERYTHING),
    **dict.fromkeys(["unit", "sim", "asan", "tsan", "arm64-unit"], _UNIT_TESTS),
    **dict.fromkeys(["corpus", "fuzz", "mutations"], _BUILD),
    "model": [("pattern", "tests/model/*.pml"), ("file", "ops/test_runner/spin_model.py")],
}


@dataclasses.dataclass
class Stage:
    title: str
    run: Callable[[argparse.Namespace], bazel.Counts]
    packages: str = "default"  # the argument of ops/install
    static: bool = False  # checks files without running them, and does not count as tests


def build(_: argparse.Namespace) -> bazel.Counts:
    system_tests.build()
    return bazel.Counts()


def folder_stage(title: str, folder: str) -> Stage:
    return Stage(title, lambda options: system_tests.remainder(folder, options.only), "full")


DEFAULT_STAGES = {
    "lint": Stage("linters", lambda options: lint.run(options.full), static=True),
    "scripts": Stage("shellcheck and Python syntax", lambda _: lint.scripts(), static=True),
    "build": Stage("optimised build", build),
    "unit": Stage("unit tests", lambda options: unit_tests.optimised(options.slow)),
    "sim": Stage("cluster simulator", lambda options: unit_tests.simulator(options.slow)),
    "core": Stage("core system tests", lambda _: system_tests.core()),
    "quick": Stage("other quick system tests", lambda _: system_tests.quick()),
}
STAGES = DEFAULT_STAGES | {
    "asan": Stage("unit tests under ASan and UBSan", lambda options: unit_tests.sanitized("asan", options.full)),
    "corpus": Stage("replay of the fuzz corpora", lambda _: fuzzers.replay()),
    "core-asan": Stage("core system tests on the ASan node", lambda _: system_tests.sanitized_core("asan"), "full"),
    "tsan": Stage("threaded unit tests under TSan", lambda options: unit_tests.sanitized("tsan", options.full)),
    "core-tsan": Stage("core system tests on the TSan node", lambda _: system_tests.sanitized_core("tsan"), "full"),
    "fuzz": Stage("live fuzzing", lambda options: fuzzers.fuzz(options.fuzz_seconds)),
    "model": Stage("Spin model of write-commit quorum", lambda _: spin_model.run(), "all"),
    "mutations": Stage("assertions against broken rules", lambda _: mutations.run()),
    "e2e": folder_stage("end-to-end tests", "tests/e2e"),
    "apps": folder_stage("applications built on Redis", "tests/apps"),
    "crash": folder_stage("crash matrix", "tests/crash"),
    "chaos": folder_stage("chaos harness", "tests/chaos/selftest"),
    "upgrade": Stage("upgrade from the last release, and rollback", lambda _: system_tests.upgrade()),
    "deploy": Stage("packages, images and Kubernetes", lambda _: system_tests.deploy(), "deploy"),
}
ALL_STAGES = STAGES | {
    "debian13": Stage("ops/up and ops/test in a fresh Debian 13", lambda _: platform_tests.debian_13(), "debian13"),
    "conda": Stage("ops/up --conda, and the core system tests on its build", lambda _: platform_tests.conda()),
    "bazel9": Stage("core system tests on a build by Bazel 9", lambda _: platform_tests.bazel_9()),
    "arm64": Stage("core system tests under qemu, and mixed architectures", lambda _: platform_tests.arm64(), "arm64"),
    "arm64-unit": Stage("some unit tests under qemu", lambda _: platform_tests.arm64_units(), "arm64"),
}


def trim_disk_cache():
    """Bazel never deletes from its disk cache: keep the newest files, up to a limit.

    Linked programs are deleted first, because they take most of the space and only seconds to make again."""
    files = []
    for folder, _, names in os.walk(DISK_CACHE):
        for name in names:
            path = os.path.join(folder, name)
            try:
                status = os.stat(path)
            except OSError:
                continue
            files.append((max(status.st_atime, status.st_mtime), status.st_size, path))
    total = sum(size for _, size, _ in files)
    for _, size, path in sorted(files, key=lambda file: (file[1] < LINKED_PROGRAM_BYTES, file)):
        if total <= DISK_CACHE_LIMIT:
            break
        try:
            os.unlink(path)
            total -= size
        except OSError:
            pass


def parse_options(arguments: list[str]) -> argparse.Namespace:
    listing = "".join("\n  %-10s %s%s" % (name, stage.title, "" if name in DEFAULT_STAGES else
                                          " (--full)" if name in STAGES else " (--only)")
                      for name, stage in ALL_STAGES.items())
    parser = argparse.ArgumentParser(prog="ops/test", description=__doc__, epilog="stages:" + listing,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--full", action="store_true",
                        help="all stages for this platform, with slow unit tests and all linted files")
    parser.add_argument("--only", action="append", choices=ALL_STAGES, metavar="STAGE",
                        help="run only this stage (may be repeated)")
    parser.add_argument("--changed", nargs="?", const="HEAD", metavar="COMMIT",
                        help="the stages of --full that the changes since COMMIT need (default: uncommitted changes)")
    earlier = parser.add_mutually_exclusive_group()
    earlier.add_argument("--again", action="store_true", help="discard the remembered results of the chosen stages")
    earlier.add_argument("--resume", action="store_true", help="also use the remembered results of other platforms")
    parser.add_argument("--no-install", action="store_true", help="skip the dependency check")
    parser.add_argument("--optimised", action="store_true", help="add the slow tests of the stages `unit` and `sim`")
    parser.add_argument("--fuzz-seconds", type=int, metavar="N",
                        help="add the stage `fuzz`, with this time for each target (5)")
    options = parser.parse_args(arguments)
    added = {"unit": options.optimised, "sim": options.optimised, "fuzz": options.fuzz_seconds}
    if options.changed:
        try:
            needed = affected_stages.choose(checkout.changed_files(bazel.ROOT, options.changed), list(STAGES))
        except RuntimeError as error:
            parser.error("--changed needs a commit or branch: %s" % error)
        terminal.say("\n".join("%-10s needed for %s" % pair for pair in needed.items())
                     or "No file has changed since %s." % options.changed)
        options.full = True
        options.only = [*needed, *(options.only or []), *filter(added.get, added)]
    elif not options.only:
        options.only = [name for name in STAGES if options.full or name in DEFAULT_STAGES or added.get(name)]
    options.fuzz_seconds = options.fuzz_seconds or 5
    options.slow = options.full or options.optimised
    return options


def install(names: list[str]) -> dict[str, str]:
    """Installs the packages of the stages, and returns the error for each set of packages that is still missing.

    This precedes the first stage, because a new package invalidates all results."""
    errors = {}
    # ops/test has installed the packages of the default stages.
    for packages in dict.fromkeys(ALL_STAGES[name].packages for name in names):
        if packages != "default" and (code := subprocess.call([bazel.ROOT / "ops" / "install", packages])):
            errors[packages] = "`ops/install %s` ended with exit code %d" % (packages, code)
    return errors


def run_stage(name: str, options: argparse.Namespace) -> bazel.Counts:
    try:
        counts = ALL_STAGES[name].run(options)
    except (OSError, RuntimeError, subprocess.SubprocessError) as error:
        return bazel.Counts(failures=["%s: %s" % (name, error)])
    if not counts.passed and not counts.failed and name != "build":
        counts.fail("%s: nothing ran" % name)
    return counts


def run(options: argparse.Namespace) -> int:
    """Runs the chosen stages, prints the summary, and returns the exit code."""
    tests, checks = bazel.Counts(), bazel.Counts()
    names = [name for name in ALL_STAGES if name in options.only]
    missing = {} if options.no_install else install(names)
    for name in names:
        # The compilers and libraries of other platforms are not among the inputs of a result.
        if options.again or name not in STAGES and not options.resume:
            remembered.forget(name)
    summary = []
    for name in names:
        start = time.monotonic()
        terminal.title(ALL_STAGES[name].title)
        if error := missing.get(ALL_STAGES[name].packages):
            counts, earlier = bazel.Counts(failures=["%s: %s" % (name, error)]), False
        elif name in INPUTS:
            results = remembered.Results(name, (options.full, options.slow, name == "fuzz" and options.fuzz_seconds))
            counts, earlier = results.find_or_run(name, INPUTS[name], lambda: run_stage(name, options))
        else:
            counts, earlier = run_stage(name, options), False
        took = "in an earlier run" if earlier else terminal.seconds(time.monotonic() - start)
        (checks if ALL_STAGES[name].static else tests).add(counts)
        summary.append("%-10s %6d passed %4d failed %4d skipped  %s" % (
            name, counts.passed, counts.failed, len(counts.skips), took))
        terminal.say(summary[-1])
    failures = [terminal.paint(name, "red") for name in checks.failures + tests.failures]
    skips = checks.skips + tests.skips
    for title, lines in (("%d skipped" % len(skips), skips), ("failed", failures), ("summary", summary)):
        if lines:
            terminal.title(title)
            terminal.say("\n".join("  " + line for line in lines))
    terminal.say()
    if checks.passed or checks.failed:
        terminal.say("static checks: %d clean, %d with findings" % (checks.passed, checks.failed))
    terminal.say("%d passed, %d failed" % (tests.passed, tests.failed))
    return 1 if failures else 0


def main() -> int:
    options = parse_options(sys.argv[1:])
    os.environ.setdefault("SKEIN_COMMIT", COMMIT_STAMP)
    # Ended from outside, Bazel's server is shut down all the same.
    signal.signal(signal.SIGTERM, lambda *unused: sys.exit(143))
    try:
        return run(options)
    except KeyboardInterrupt:
        terminal.say("Interrupted. To continue, repeat the command.")
        return 130
    except RuntimeError as error:
        terminal.say("ops/test needs a git checkout: %s" % error)
        return 1
    finally:
        bazel.shut_down()
        trim_disk_cache()
        remembered.trim()


if __name__ == "__main__":
    sys.exit(main())
