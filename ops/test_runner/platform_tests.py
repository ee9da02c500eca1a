"""The stages of ops/test for other platforms. Each compiles everything again."""

import itertools
import os
import pathlib
import re
import shlex
import shutil
import ssl
import subprocess

import ports
import terminal
from test_runner import checkout, system_tests
from toolchain import architectures, bazel, sysroot, toolchains

# Kept after a run, for debugging and for incremental builds.
FOLDER = pathlib.Path.home() / ".cache" / "skein-platforms"
PRODUCT = {name: system_tests.PROGRAMS[name] for name in ("SKEIN_NODE", "SKEIN_AOF", "SKEIN_ADMIN")}
# The unit tests of the allocator and of the storage code that has separate versions for x86-64.
ARM64_UNITS = ["//storage/base:tests", "//storage/values:tests", "//storage/modules:tests",
               "//storage/search/vector:tests"]


def _run(*command: str | pathlib.Path) -> None:
    subprocess.run(command, stdin=subprocess.DEVNULL, check=True)


def _quick_start(*options: str) -> str:
    """The README's commands as a shell script, on free ports."""
    port = ports.reserve(12)
    return ("trap ops/down EXIT; ops/up --port %d %s; redis-cli -c -p %d SET hello world; "
            "redis-cli -c -p %d GET hello | grep -x world; ops/status; ops/down"
            % (port, shlex.join(options), port, port + 1))


def _newcomer_environment() -> dict[str, str]:
    """This one without the settings for a build."""
    return {name: value for name, value in os.environ.items() if name == "SKEIN_DEBIAN_MIRROR"
            or not name.startswith(("SKEIN_", "BAZEL_", "JAVA_HOME", "TMPDIR"))}


def _make_debian_13(root: pathlib.Path) -> None:
    mirror = next(mirror for mirror, suite in sysroot.debian_sources() if not suite.endswith("-security"))
    _run("rm", "-rf", "--one-file-system", root)
    root.parent.mkdir(parents=True, exist_ok=True)
    _run("unshare", "--mount", "mmdebstrap", "--quiet", "--mode=root", "--variant=minbase",
         "--include=ca-certificates", "--dpkgopt=force-unsafe-io", "trixie", root, mirror)
    # It reaches the package registries as this machine does.
    shutil.copy("/etc/hosts", root / "etc")
    shutil.copy(ssl.get_default_verify_paths().cafile, root / "etc" / "host-ca.crt")
    registry = subprocess.check_output(["npm", "config", "get", "registry"], text=True).strip()
    (root / "root" / ".npmrc").write_text("registry=%s\ncafile=/etc/host-ca.crt\n" % registry, encoding="utf-8")
    checkout.copy(bazel.ROOT, root / "src")


def count_inner_run(stage: str, output: list[str], exit_code: int) -> bazel.Counts:
    """The results in the output of another ops/test. A compiler warning is a failure, as it is with -Werror."""
    def section(title: str) -> list[str]:
        starts = [index for index, line in enumerate(output) if re.fullmatch(title, line)]
        lines = itertools.takewhile(lambda line: line.startswith("  "), output[starts[-1] + 1:]) if starts else []
        return ["%s %s" % (stage, line.strip()) for line in lines]

    total = re.fullmatch(r"(\d+) passed, \d+ failed", output[-1]) if output else None
    counts = bazel.Counts(int(total[1]) if total else 0, section("failed"), section(r"\d+ skipped"))
    if exit_code != 0 and not counts.failed:
        counts.fail("%s: a command ended with exit code %d; its output is above" % (stage, exit_code))
    for warning in dict.fromkeys(line for line in output if re.match(r"\S+:\d+:\d+: warning: ", line)):
        counts.fail("%s %s" % (stage, warning))
    return counts


def debian_13() -> bazel.Counts:
    if os.geteuid() != 0:
        raise RuntimeError("creating a Debian system needs root")
    root = FOLDER / "debian13"
    _make_debian_13(root)
    command = [str(bazel.ROOT / "ops" / "test_runner" / "in-root"), str(root),
               "bash", "-ec", "(%s); ops/test" % _quick_start()]
    output = []
    with subprocess.Popen(command, env=_newcomer_environment(), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, errors="replace") as inner:
        for line in inner.stdout or []:
            output.append(line.rstrip())
            terminal.say("  " + output[-1])
    return count_inner_run("debian13", output, inner.returncode)


def conda() -> bazel.Counts:
    source = FOLDER / "conda"
    checkout.copy(bazel.ROOT, source)
    script = "%s; ops/lib/python toolchain.build %s" % (_quick_start("--conda"), shlex.join(PRODUCT.values()))
    subprocess.run(["bash", "-ec", script], cwd=source, env=_newcomer_environment(), stdin=subprocess.DEVNULL,
                   check=True)
    programs = {name: str(source / "bazel-bin" / target[2:].replace(":", "/")) for name, target in PRODUCT.items()}
    # Packages are made only with Debian's libraries.
    files = [file for file in system_tests.marked_files("core") if file != "tests/e2e/project/test_packaged_node.py"]
    return system_tests.run("conda", files, "core", programs)


def _build(toolchain: toolchains.Toolchain, targets: dict[str, str]) -> dict[str, str]:
    return dict(zip(targets, map(str, bazel.programs(["-c", "opt"], *targets.values(), toolchain=toolchain))))


def bazel_9() -> bazel.Counts:
    prefix = FOLDER / "bazel9"
    if not (prefix / "bin" / "bazel-real").exists():
        _run("micromamba", "create", "--quiet", "--yes", "--prefix", prefix, "--override-channels",
             "--channel", "conda-forge", "bazel=9")
    _run(bazel.ROOT / "ops" / "toolchain" / "date-bazel", prefix)
    toolchain = toolchains.Toolchain(toolchains.conda_bazel(prefix), ["--symlink_prefix=/"])
    # With //..., it would follow the links that Bazel 4 has made.
    patterns = {"//%s/..." % name.split("/")[0] for name in bazel.tracked_files() if name.endswith("/BUILD.bazel")}
    if bazel.build("--nobuild", *sorted(patterns), toolchain=toolchain) != 0:
        raise RuntimeError("the analysis failed. Bazel 9 needs access to a module registry")
    return system_tests.run("bazel9", system_tests.marked_files("core"), "core", _build(toolchain, PRODUCT))


def arm64() -> bazel.Counts:
    if architectures.NATIVE != "amd64":
        raise RuntimeError("this stage needs an x86-64 machine; on arm64, run plain ops/test")
    variables = {"SKEIN_OTHER_NODE": system_tests.build()["SKEIN_NODE"], "SKEIN_EMULATED": "yes"}
    variables |= _build(toolchains.arm64(), system_tests.PROGRAMS)
    counts = system_tests.run("arm64", [*system_tests.marked_files("core"),
                                        "tests/e2e/persistence/test_architectures.py"],
                              "core or architectures", variables, workers=system_tests.WORKERS // 2,
                              wrapper=[str(bazel.ROOT / "ops" / "toolchain" / "with-arm64")])
    counts.add(system_tests.run("arm64", ["tests/deploy/test_image.py"], "architectures", variables, workers=0))
    return counts


def arm64_units() -> bazel.Counts:
    return bazel.test("arm64-unit", "-c", "opt", "--run_under=" + shlex.join(sysroot.EMULATOR), *ARM64_UNITS,
                      toolchain=toolchains.arm64())
