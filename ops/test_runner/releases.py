"""The released commits, and builds of them for upgrade tests."""

import pathlib
import shutil
import subprocess
import tempfile

from toolchain import bazel

FIRST = "4b1a1fa2d9623da738a465d02f40573bd307b275"
FOURTH = "2f4184e956dae0bbe09da8a2252c9c431eb1672f"
LATEST = "06a72341c4b8cdacaabfb8a5056ac0a5e3d5a7b8"

CACHE = pathlib.Path.home() / ".cache" / "skein-releases"


def clone(commit: str, folder: pathlib.Path) -> None:
    subprocess.run(["git", "clone", "--quiet", "--shared", "--no-checkout", bazel.ROOT, folder], check=True)
    subprocess.run(["git", "checkout", "--quiet", "--detach", commit], cwd=folder, check=True)


def build(commit: str, target: str = "//node:skein-node") -> pathlib.Path:
    """A program of a commit, built from the git history on first use."""
    program = CACHE / commit / target.partition(":")[2]
    if program.exists():
        return program
    with tempfile.TemporaryDirectory(prefix="skein-release-") as work:
        source = pathlib.Path(work, "source")
        clone(commit, source)
        environment = bazel.environment() | {"SKEIN_COMMIT": commit}  # instead of the one that ops/test sets
        subprocess.run(["bazel", "--batch", "--output_base=%s/output" % work, "build", *bazel.progress_options(),
                        "-c", "opt", target],
                       cwd=source, env=environment, stdin=subprocess.DEVNULL, check=True)
        program.parent.mkdir(parents=True, exist_ok=True)
        partial = program.with_suffix(".partial")
        partial.unlink(missing_ok=True)
        shutil.copy(source / "bazel-bin" / target[2:].replace(":", "/"), partial)
        partial.rename(program)
    return program
