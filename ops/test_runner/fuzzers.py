"""Runs the libFuzzer targets. The corpus of X_fuzz.cc is the folder X_fuzz_corpus beside it."""

import concurrent.futures
import os
import pathlib
import re
import subprocess
import tempfile

import terminal
from toolchain import bazel

LIMITS = ["-timeout=30", "-rss_limit_mb=2048", "-verbosity=0", "-print_final_stats=1"]


def build(config: str, needs_corpus: bool = False) -> dict[str, pathlib.Path]:
    """The program of each target, by its path in the repository."""
    labels = bazel.query("query", 'attr(tags, "\\bfuzz\\b", //...)')
    targets = {label[2:].replace(":", "/"): label for label in labels}
    names = [name for name in targets if corpus(name).is_dir() or not needs_corpus]
    return dict(zip(names, bazel.programs(bazel.sanitizer_options(config), *(targets[name] for name in names))))


def corpus(name: str) -> pathlib.Path:
    return bazel.ROOT / (name + "_corpus")


def execute(name: str, program: pathlib.Path, arguments: list[str], timeout: int) -> bazel.Counts:
    """Runs a fuzzer in an empty working directory, and prints the inputs that it fails on."""
    with tempfile.TemporaryDirectory(prefix="skein-fuzz-") as work:
        done = subprocess.run([str(program), *LIMITS, *arguments], cwd=work, stdin=subprocess.DEVNULL, errors="replace",
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=timeout, check=False)
        inputs = re.search(r"stat::number_of_executed_units: *([1-9]\d*)", done.stdout)
        if done.returncode == 0 and inputs:
            terminal.say("  %s: %s inputs" % (name, terminal.count(int(inputs[1]))))
            return bazel.Counts(passed=1)
        terminal.say(done.stdout[-6000:])
        for artifact in sorted(pathlib.Path(work).glob("*-*")):
            data = artifact.read_bytes()
            terminal.say("  %s (%d bytes): %s" % (artifact.name, len(data), data[:4096].hex()))
        return bazel.Counts(failures=["fuzz %s: exit code %d" % (name, done.returncode)])


def replay() -> bazel.Counts:
    """Runs each target that has a corpus on it."""
    counts = bazel.Counts()
    for name, program in build("asan", needs_corpus=True).items():
        counts.add(execute(name, program, sorted(map(str, corpus(name).iterdir())), timeout=600))
    return counts


def fuzz(seconds: int) -> bazel.Counts:
    programs = build("fuzz")

    def fuzz_one(name: str) -> bazel.Counts:
        seeds = [str(corpus(name))] if corpus(name).is_dir() else []
        return execute(name, programs[name], ["-max_total_time=%d" % seconds, ".", *seeds], timeout=seconds + 600)

    counts = bazel.Counts()
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for result in pool.map(fuzz_one, programs):
            counts.add(result)
    return counts
