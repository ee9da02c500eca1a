"""The released commits, and builds of them for upgrade tests."""

import pathlib
import shutil
import subprocess
import tempfile

import bazel

FIRST = "4b1a1fa2d9623da738a465d02f40573bd307b275"
LATEST = "a7601cc6b5f5cf7c6dac779ed9454beefc98aa2c"

CACHE = pathlib.Path.home() / ".cache" / "skein-releases"


def build_node(commit: str) -> pathlib.Path:
    """The skein-node of a commit, built from the git history on first use."""
    node = CACHE / commit / "skein-node"
    if node.exists():
        return node
    with tempfile.TemporaryDirectory(prefix="skein-release-") as work:
        source = pathlib.Path(work, "source")
        subprocess.run(["git", "clone", "--quiet", "--shared", "--no-checkout", bazel.ROOT, source], check=True)
        subprocess.run(["git", "checkout", "--quiet", "--detach", commit], cwd=source, check=True)
        subprocess.run(["bazel", "--batch", "--output_base=%s/output" % work, "build", *bazel.progress_options(),
                        "-c", "opt", "//node:skein-node"],
                       cwd=source, env=bazel.environment(), stdin=subprocess.DEVNULL, check=True)
        node.parent.mkdir(parents=True, exist_ok=True)
        partial = node.with_suffix(".partial")
        partial.unlink(missing_ok=True)
        shutil.copy(source / "bazel-bin" / "node" / "skein-node", partial)
        partial.rename(node)
    return node
