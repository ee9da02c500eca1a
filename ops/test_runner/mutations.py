"""Builds the simulator with every mutation of mutation_table.py, and switches them on one at a time."""

import os
import pathlib
import resource
import shutil
import signal
import subprocess
import tempfile

import terminal
from test_runner import checkout
from test_runner.mutation_table import MUTATIONS
from toolchain import bazel, toolchains

FIRST_SEED, KINDS = 4_000_000_000, 8  # see tests/sim/quorum_runs.h
SEEDS_PER_MUTATION = 100
SEED_SECONDS = 900


def _variable(name: str) -> str:
    return "SKEIN_MUTATION_" + name.upper()


def mutated_sources(root: pathlib.Path) -> dict[pathlib.Path, str]:
    """The new text of each file that has mutations. Raises RuntimeError if one no longer applies."""
    sources: dict[pathlib.Path, str] = {}
    for name, mutation in MUTATIONS.items():
        path = root / "bus" / mutation.file
        text = sources.get(path) or "#include <cstdlib>\n" + path.read_text("utf-8")
        quoted = mutation.after + mutation.original
        if text.count(quoted) != 1:
            raise RuntimeError("update %s in ops/test_runner/mutation_table.py: bus/%s contains %r %d times, not once"
                               % (name, mutation.file, quoted, text.count(quoted)))
        guard = '[] { static const bool on = std::getenv("%s") != nullptr; return on; }()' % _variable(name)
        sources[path] = text.replace(
            quoted, "%s(%s ? (%s) : (%s))" % (mutation.after, guard, mutation.broken, mutation.original))
    return sources


def _build(folder: pathlib.Path) -> pathlib.Path:
    source, simulator = folder / "source", folder / "sim"
    checkout.copy(bazel.ROOT, source)
    if (bazel.ROOT / "user.bazelrc").exists():
        shutil.copy(bazel.ROOT / "user.bazelrc", source)
    for path, text in mutated_sources(source).items():
        path.write_text(text, "utf-8")
    client = [*toolchains.default(bazel.ROOT).bazel, "--output_base=%s" % (folder / "output")]
    try:
        if bazel.run_client([*client, "build", *bazel.progress_options(), *bazel.sanitizer_options("dev"),
                             "--keep_going", "//tests/sim:sim"], source) != 0:
            raise RuntimeError("the build failed")
        shutil.copy(source / "bazel-bin" / "tests" / "sim" / "sim", simulator)
    finally:
        bazel.run_client([*client, "clean", "--expunge"], source)  # This also stops the server.
    return simulator


def _simulate(simulator: pathlib.Path, seed: int, name: str = "") -> subprocess.CompletedProcess[str]:
    return subprocess.run([str(simulator), "--seed=%d" % seed], cwd=simulator.parent, stdin=subprocess.DEVNULL,
                          env=os.environ | ({_variable(name): "1"} if name else {}), capture_output=True, text=True,
                          preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_CORE, (0, 0)), timeout=SEED_SECONDS,
                          check=False)


def _find_seed(simulator: pathlib.Path, name: str) -> int | None:
    """The first seed that triggers the mutation's assertion. Other failures do not count."""
    mutation = MUTATIONS[name]
    for seed in range(FIRST_SEED + mutation.kind, FIRST_SEED + KINDS * SEEDS_PER_MUTATION, KINDS):
        done = _simulate(simulator, seed, name)
        if done.returncode == -signal.SIGABRT and mutation.assertion in done.stderr:
            return seed
    return None


def check(simulator: pathlib.Path) -> bazel.Counts:
    counts = bazel.Counts()
    seeds = set()
    for name, mutation in MUTATIONS.items():
        seed = _find_seed(simulator, name)
        terminal.say("  %-24s %s" % (name, "seed %d" % seed if seed else terminal.paint("FAILED", "red")))
        if seed:
            seeds.add(seed)
            counts.passed += 1
        else:
            counts.fail("mutations %s: no seed aborts with %r" % (name, mutation.assertion))
    for seed in sorted(seeds):
        if _simulate(simulator, seed).returncode == 0:
            counts.passed += 1
        else:
            counts.fail("mutations: `tests/sim/run --seed %d` fails without a mutation" % seed)
    return counts


def run() -> bazel.Counts:
    with tempfile.TemporaryDirectory(prefix="skein-mutations-") as folder:
        return check(_build(pathlib.Path(folder)))
