"""Builds the simulator and the node with every mutation of mutation_table.py, and switches them on one at a time."""

import os
import pathlib
import resource
import shutil
import signal
import subprocess
import tempfile
import time

import terminal
from test_runner import checkout, mutation_workloads
from test_runner.mutation_table import CAMPAIGN, MUTATIONS, UNSAFE
from toolchain import bazel, toolchains

KINDS = 8  # see tests/sim/quorum_runs.h
SEEDS_PER_MUTATION = 100
SEED_SECONDS = 900
WORKLOAD_SECONDS = 120  # how long a mutation of the node may take to trigger its assertion
RUNS_PER_MUTATION = 10  # Another assertion may stop the node first.
UNMUTATED_SECONDS = 5  # the shortest run of a workload without a mutation
CAMPAIGN_ROUNDS = 3  # how many rounds may pass before one finds a mutation
PROGRAMS = ("//tests/sim:sim", "//node:skein-node", "//ops/admin:skein-admin")


def _variable(name: str) -> str:
    return "SKEIN_MUTATION_" + name.upper()


def mutated_sources(root: pathlib.Path) -> dict[pathlib.Path, str]:
    """The new text of each file that has mutations. Raises RuntimeError if one no longer applies."""
    sources: dict[pathlib.Path, str] = {}
    for name, mutation in MUTATIONS.items():
        path = root / mutation.file
        text = sources.get(path) or "#include <cstdlib>\n" + path.read_text("utf-8")
        quoted = mutation.after + mutation.original
        if text.count(quoted) != 1:
            raise RuntimeError("update %s in ops/test_runner/mutation_table.py: %s contains %r %d times, not once"
                               % (name, mutation.file, quoted, text.count(quoted)))
        guard = '[] { static const bool on = std::getenv("%s") != nullptr; return on; }()' % _variable(name)
        sources[path] = text.replace(
            quoted, "%s(%s ? (%s) : (%s))" % (mutation.after, guard, mutation.broken, mutation.original))
    return sources


def _build(folder: pathlib.Path) -> None:
    """Leaves `sim`, `skein-node` and `skein-admin` in the folder."""
    source = folder / "source"
    checkout.copy(bazel.ROOT, source)
    if (bazel.ROOT / "user.bazelrc").exists():
        shutil.copy(bazel.ROOT / "user.bazelrc", source)
    for path, text in mutated_sources(source).items():
        path.write_text(text, "utf-8")
    client = [*toolchains.default(bazel.ROOT).bazel, "--output_base=%s" % (folder / "output")]
    try:
        if bazel.run_client([*client, "build", *bazel.progress_options(), *bazel.sanitizer_options("dev"),
                             "--keep_going", *PROGRAMS], source) != 0:
            raise RuntimeError("the build failed")
        for program in PROGRAMS:
            shutil.copy(source / "bazel-bin" / program.removeprefix("//").replace(":", "/"), folder)
    finally:
        bazel.run_client([*client, "clean", "--expunge"], source)  # This also stops the server.


def _simulate(simulator: pathlib.Path, seed: int, name: str = "") -> subprocess.CompletedProcess[str]:
    return subprocess.run([str(simulator), "--seed=%d" % seed], cwd=simulator.parent, stdin=subprocess.DEVNULL,
                          env=os.environ | ({_variable(name): "1"} if name else {}), capture_output=True, text=True,
                          preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_CORE, (0, 0)), timeout=SEED_SECONDS,
                          check=False)


def _find_seed(simulator: pathlib.Path, name: str) -> int | None:
    """The first seed that triggers the mutation's assertion. Other failures do not count."""
    mutation = MUTATIONS[name]
    for seed in range(mutation.runs + mutation.kind, mutation.runs + KINDS * SEEDS_PER_MUTATION, KINDS):
        done = _simulate(simulator, seed, name)
        code, output = (1, done.stdout) if mutation.assertion.startswith(UNSAFE) else (-signal.SIGABRT, done.stderr)
        if done.returncode == code and mutation.assertion in output:
            return seed
    return None


def check_simulator(simulator: pathlib.Path, counts: bazel.Counts) -> None:
    seeds = set()
    for name, mutation in MUTATIONS.items():
        if mutation.workload:
            continue
        seed = _find_seed(simulator, name)
        terminal.say("  %-24s %s" % (name, "seed %d" % seed if seed else terminal.paint("FAILED", "red")))
        if seed:
            seeds.add(seed)
            counts.passed += 1
        else:
            counts.fail("mutations %s: no seed fails with %r" % (name, mutation.assertion))
    for seed in sorted(seeds):
        if _simulate(simulator, seed).returncode == 0:
            counts.passed += 1
        else:
            counts.fail("mutations: `tests/sim/run --seed %d` fails without a mutation" % seed)


def _load(node: pathlib.Path, workload: str, seconds: float, name: str = "") -> mutation_workloads.Outcome:
    with tempfile.TemporaryDirectory(dir=node.parent) as folder:
        return mutation_workloads.run(node, pathlib.Path(folder), mutation_workloads.WORKLOADS[workload],
                                      {_variable(name): "1"} if name else {}, seconds)


def _trigger(node: pathlib.Path, name: str) -> float | None:
    """How long the run took that triggered the mutation's assertion. Other failures do not count."""
    mutation = MUTATIONS[name]
    end = time.monotonic() + WORKLOAD_SECONDS
    for _ in range(RUNS_PER_MUTATION):
        outcome = _load(node, mutation.workload, end - time.monotonic(), name)
        if outcome.exit_code == -signal.SIGABRT and mutation.assertion in outcome.log:
            return outcome.seconds
        if time.monotonic() >= end:
            break
    return None


def check_node(node: pathlib.Path, counts: bazel.Counts) -> None:
    longest: dict[str, float] = {}
    for name, mutation in MUTATIONS.items():
        if mutation.workload in ("", CAMPAIGN):
            continue
        seconds = _trigger(node, name)
        terminal.say("  %-24s %s" % (name, terminal.paint("FAILED", "red") if seconds is None else
                                     "%s, %.1f s" % (mutation.workload, seconds)))
        longest[mutation.workload] = max(longest.get(mutation.workload, UNMUTATED_SECONDS), 2 * (seconds or 0))
        if seconds is None:
            counts.fail("mutations %s: the node does not abort with %r" % (name, mutation.assertion))
        else:
            counts.passed += 1
    for workload, seconds in longest.items():
        outcome = _load(node, workload, seconds)
        if outcome.exit_code is None and outcome.served:
            counts.passed += 1
        else:
            counts.fail("mutations: the workload %s fails without a mutation:\n%s" % (workload, outcome.log[-3000:]))


def _campaign_finds(node: pathlib.Path, finding: str, environment: dict[str, str]) -> bool:
    done = subprocess.run([bazel.ROOT / "tests/chaos/campaign", CAMPAIGN, "--rounds", "1", "--node", node,
                           "--timeout", "3000", "--only", "restart-in-batches"], cwd=node.parent,
                          env=os.environ | environment, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          check=False)
    return done.returncode == 1 and finding in done.stdout


def check_campaign(node: pathlib.Path, counts: bazel.Counts) -> None:
    findings = {name: mutation.assertion for name, mutation in MUTATIONS.items() if mutation.workload == CAMPAIGN}
    if os.geteuid() != 0:
        counts.skips += ["mutations %s: the campaign needs root" % name for name in findings]
        return
    for name, finding in findings.items():
        found = any(_campaign_finds(node, finding, {_variable(name): "1"}) for _ in range(CAMPAIGN_ROUNDS))
        terminal.say("  %-24s %s" % (name, CAMPAIGN if found else terminal.paint("FAILED", "red")))
        if found:
            counts.passed += 1
        else:
            counts.fail("mutations %s: the campaign does not report %r" % (name, finding))
    for finding in set(findings.values()):
        if _campaign_finds(node, finding, {}):
            counts.fail("mutations: the campaign reports %r without a mutation" % finding)
        else:
            counts.passed += 1


def run() -> bazel.Counts:
    counts = bazel.Counts()
    with tempfile.TemporaryDirectory(prefix="skein-mutations-") as name:
        folder = pathlib.Path(name)
        _build(folder)
        check_simulator(folder / "sim", counts)
        check_node(folder / "skein-node", counts)
        check_campaign(folder / "skein-node", counts)
    return counts
